//! The settings of a phone. The password is not a setting, so no file and no export holds it.

use super::{
    Kind, Setting,
    Shape::{Flag, Name, OneOf, Text, Written},
    Syntax,
    emergency::EMERGENCY_TRUNK_NAMES,
    trunk::POLICIES,
};
use crate::{limits::DISPLAY_NAME_LEN_MAX, versions::SAFE_DEFAULTS_SINCE};

settings! { PHONE:
    /// The phone's name, which is also the SIP user that it registers as.
    NAME = Setting::new("name", Name(None)).required().in_row();
    /// The site where the phone stands.
    SITE = Setting::new("site", Name(Some(Kind::Site))).required().option("site");
    /// A name for people to read. It may have spaces and accents.
    DISPLAY_NAME = Setting::new("display_name", Text(DISPLAY_NAME_LEN_MAX))
        .option("display-name");
    /// The street address where the phone stands, with floor and room. It is reported with an emergency call.
    ADDRESS = Setting::new("address", Text(300)).option("address");
    /// Whether audio is encrypted by SRTP, which is possible only over TLS. With `always`, the phone cannot register or call
    /// in clear.
    ENCRYPTION = Setting::new("encryption", OneOf(&POLICIES))
        .default_word("if-offered").option("encryption");
    /// The trunks that carry emergency calls from this phone, in the order in which they are tried.
    EMERGENCY_TRUNKS = Setting::new("emergency_trunks", EMERGENCY_TRUNK_NAMES)
        .unset_means("the site's").option("emergency-trunk");
    /// The number that those calls show. The carrier must know the address by it. A return call to it rings the phone.
    EMERGENCY_SHOWN_NUMBER = Setting::new("emergency_shown_number", Written(Syntax::Number))
        .unset_means("the site's").option("emergency-shown-number");
    /// Lets the phone register without TLS from any address. Otherwise it may do so only from private addresses, and from
    /// the sites' `own_networks`.
    REGISTER_IN_CLEAR = Setting::new("register_in_clear", Flag).option("register-in-clear").since(SAFE_DEFAULTS_SINCE);
}
