//! The settings of tenants, sites and calendars.

use super::{
    Setting, Shape,
    Shape::{Hours, Map, Name, OneOf, Whole},
};
use crate::limits::SITE_WEIGHT_MAX;

const COUNT: Shape = Whole(0, u32::MAX as u64);
const DIGIT: Shape = OneOf(&["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]);

settings! { TENANT:
    /// The tenant's name. Every cluster has `default`.
    TENANT_NAME = Setting::new("name", Name(None)).required();
    /// How many queues it may have.
    QUOTA_QUEUES = Setting::new("queues", COUNT).unset_means("no quota").option("queues");
    /// How many called numbers.
    QUOTA_NUMBERS = Setting::new("numbers", COUNT).unset_means("no quota").option("numbers");
    /// How many agents of its own.
    QUOTA_AGENTS = Setting::new("agents", COUNT).unset_means("no quota").option("agents");
    /// How many contacts, waiting or talking. Further callers hear busy (486). Before a call flow, those in flows count too.
    QUOTA_CONTACTS = Setting::new("contacts", COUNT).unset_means("no quota").option("contacts");
    /// The not-ready reason for each digit after `*51`.
    BREAK_REASONS = Setting::new("break_reasons", Map(&DIGIT, &Name(None), 10))
        .option_as("break-reason", "DIGIT=REASON").since(6);
}

settings! { SITE:
    /// The site's name.
    SITE_NAME = Setting::new("name", Name(None)).required();
    /// Its failure domain. A new site needs one; a file that omits it leaves it as it is.
    REGION = Setting::new("region", Name(None)).option("region");
    /// Its share in queues with the site choice `weighted`. 0 takes no contact. A file that omits it leaves it as it is.
    SITE_WEIGHT = Setting::new("weight", Whole(0, SITE_WEIGHT_MAX as u64))
        .default(SITE_WEIGHT_MAX as u64).option("weight");
    /// How many contacts its agents may have at once, ringing or talking.
    CONTACTS_MAX = Setting::new("contacts_max", COUNT).unset_means("no cap").option("contacts-max");
}

settings! { CALENDAR:
    /// The calendar's name.
    CALENDAR_NAME = Setting::new("name", Name(None)).required();
    /// Time zone, weekly hours and exceptions, as `tandem calendar put --file` takes them.
    SOURCE = Setting::new("source", Hours).required();
}
