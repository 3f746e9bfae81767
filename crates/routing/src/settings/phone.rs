//! The settings of a phone. Its password is none: no file and no export holds it.

use super::{
    Kind, Setting,
    Shape::{Name, Text},
    TELEPHONY_SINCE as SINCE,
};
use crate::limits::DISPLAY_NAME_LEN_MAX;

settings! { PHONE:
    /// The user that registers.
    NAME = Setting::new("name", Name(None)).required();
    /// Where it stands.
    SITE = Setting::new("site", Name(Some(Kind::Site))).required().option("site").since(SINCE);
    /// The name that people read.
    DISPLAY_NAME = Setting::new("display_name", Text(DISPLAY_NAME_LEN_MAX))
        .option("display-name").since(SINCE);
    /// Its street address.
    ADDRESS = Setting::new("address", Text(300)).option("address").since(SINCE);
}
