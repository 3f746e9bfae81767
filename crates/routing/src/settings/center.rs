//! The settings of tenants, sites and calendars.

use super::{
    Kind, Order, RECORDING_SINCE, Setting, Shape,
    Shape::List,
    Shape::{Hours, Map, Millis, Name, OneOf, Whole},
    queue::HOUR_MS,
};
use crate::limits::SITE_WEIGHT_MAX;

const COUNT: Shape = Whole(0, u32::MAX as u64);
const DIGIT: Shape = OneOf(&["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]);

settings! { TENANT:
    /// The tenant's name. Every cluster has the tenant `default`.
    TENANT_NAME = Setting::new("name", Name(None)).required();
    /// How many queues the tenant may have.
    QUOTA_QUEUES = Setting::new("queues", COUNT).unset_means("no quota").option("queues");
    /// How many called numbers the tenant may have.
    QUOTA_NUMBERS = Setting::new("numbers", COUNT).unset_means("no quota").option("numbers");
    /// How many agents the tenant may have. Agents whom other tenants lend to it do not count.
    QUOTA_AGENTS = Setting::new("agents", COUNT).unset_means("no quota").option("agents");
    /// How many contacts the tenant may have at once, waiting or talking. Further callers hear busy (486). For a caller
    /// who enters a call flow, the callers in flows count too.
    QUOTA_CONTACTS = Setting::new("contacts", COUNT).unset_means("no quota").option("contacts");
    /// How many call flows the tenant may have.
    QUOTA_FLOWS = Setting::new("flows", COUNT).unset_means("no quota").option("flows").since(7);
    /// How long all of the tenant's prompts may be together, in seconds.
    QUOTA_PROMPTS_S = Setting::new("prompts_s", COUNT)
        .unset_means("no quota").option("prompt-seconds").since(7);
    /// How long all of the tenant's voicemails that wait may be together, in seconds. At the quota no further message
    /// begins, and callers take the step's way `otherwise`. A message that has begun is kept whole.
    QUOTA_VOICEMAIL_S = Setting::new("voicemail_s", COUNT)
        .unset_means("no quota").option("voicemail-seconds").since(7);
    /// How long a call that Tandem has made to an outside number may last. After a transfer it holds two of the
    /// carrier's channels, and no agent is there to end it.
    OUTSIDE_CALL_MAX_MS = Setting::new("outside_call_max_ms", Millis(60_000, 168 * HOUR_MS))
        .default(12 * HOUR_MS).option("outside-call-max").since(7);
    /// The not-ready reason that an agent gives by dialling `*51` and a digit, as `1=lunch`.
    BREAK_REASONS = Setting::new("break_reasons", Map(&DIGIT, &Name(None), 10))
        .option_as("break-reason", "DIGIT=REASON").since(6);
    /// How long all of the tenant's recordings may be together, in seconds. At the quota no further one begins.
    QUOTA_RECORDINGS_S = Setting::new("recordings_s", COUNT)
        .unset_means("no quota").option("recording-seconds").since(RECORDING_SINCE);
    /// The sites whose nodes may store the tenant's recordings. Without any, all sites may.
    RECORDING_SITES = Setting::new("recording_sites", List(&Name(Some(Kind::Site)), Order::Unique, 64))
        .option("recording-site").since(RECORDING_SINCE);
    /// Tells agents, by a beep and at their desk, when a supervisor listens.
    TELL_AGENTS = Setting::new("tell_agents", Shape::Flag).option("tell-agents").since(RECORDING_SINCE);
}

settings! { SITE:
    /// The site's name.
    SITE_NAME = Setting::new("name", Name(None)).required();
    /// The site's failure domain: sites that can fail together share a region. A new site needs one. A file that omits
    /// it keeps the present region.
    REGION = Setting::new("region", Name(None)).option("region");
    /// The site's share of contacts in queues whose site choice is `weighted`. 0: its agents get no contacts from any
    /// queue. A file that omits it keeps the present weight.
    SITE_WEIGHT = Setting::new("weight", Whole(0, SITE_WEIGHT_MAX as u64))
        .default(SITE_WEIGHT_MAX as u64).option("weight");
    /// How many contacts the site's agents may have at once, ringing or talking.
    CONTACTS_MAX = Setting::new("contacts_max", COUNT).unset_means("no cap").option("contacts-max");
    /// When the site is lost or cut off, a conversation inside it stays on the site's relay for up to this long, unless
    /// the agent's phone answers another site. That keeps it in a site that is only cut off, but the caller hears
    /// silence if the site has died with its agents. 0: callers are moved to another site at once.
    KEEP_CONVERSATIONS_MS = Setting::new("keep_conversations_ms", Millis(0, 900_000))
        .default(0).option("keep-conversations").since(7);
}

settings! { CALENDAR:
    /// The calendar's name.
    CALENDAR_NAME = Setting::new("name", Name(None)).required();
    /// The time zone, weekly hours and exceptions, written as for `tandem calendar put --file`.
    SOURCE = Setting::new("source", Hours).required();
}
