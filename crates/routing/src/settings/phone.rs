//! The settings of a phone. The password is not a setting, so no file and no export holds it.

use super::{
    ENCRYPTION_SINCE, Kind, Setting,
    Shape::{Name, OneOf, Text},
    TELEPHONY_SINCE as SINCE,
    trunk::POLICIES,
};
use crate::limits::DISPLAY_NAME_LEN_MAX;

settings! { PHONE:
    /// The phone's name, which is also the SIP user that it registers as.
    NAME = Setting::new("name", Name(None)).required();
    /// The site where the phone stands.
    SITE = Setting::new("site", Name(Some(Kind::Site))).required().option("site").since(SINCE);
    /// A name for people to read. It may have spaces and accents.
    DISPLAY_NAME = Setting::new("display_name", Text(DISPLAY_NAME_LEN_MAX))
        .option("display-name").since(SINCE);
    /// The street address where the phone stands.
    ADDRESS = Setting::new("address", Text(300)).option("address").since(SINCE);
    /// Whether audio is encrypted by SRTP, which is possible only over TLS. With `always`, the phone cannot register or call
    /// in clear.
    ENCRYPTION = Setting::new("encryption", OneOf(&POLICIES))
        .default_word("if-offered").option("encryption").since(ENCRYPTION_SINCE);
}
