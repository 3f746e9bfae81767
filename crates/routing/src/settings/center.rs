//! The settings of tenants, sites and calendars.

use super::{
    Kind, Order, Preset, Setting, Shape,
    Shape::{Hours, List, Map, Millis, Name, OneOf, Text, Whole, Written},
    Syntax,
    emergency::EMERGENCY_TRUNK_NAMES,
    outgoing::{BARRED, GRANTED_CLASSES, PREFIXES, SHORT},
    queue::HOUR_MS,
};
use crate::limits::{ORIGINS_MAX, SITE_WEIGHT_MAX};

pub(super) const ORIGINS: Shape = List(&Written(Syntax::Origin), Order::Unique, ORIGINS_MAX);
const COUNT: Shape = Whole(0, u32::MAX as u64);
const SERVICE: Shape = OneOf(&[
    "general",
    "police",
    "fire",
    "ambulance",
    "marine",
    "mountain",
    "poison",
    "physician",
    "gas",
]);
const DIGIT: Shape = OneOf(&["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]);

settings! { TENANT:
    /// The tenant's name. Every cluster has the tenant `default`.
    TENANT_NAME = Setting::new("name", Name(None)).required().in_row();
    /// How many queues the tenant may have.
    QUOTA_QUEUES = Setting::new("queues", COUNT).unset_means("no quota").option("queues").in_row();
    /// How many called numbers the tenant may have.
    QUOTA_NUMBERS = Setting::new("numbers", COUNT).unset_means("no quota").option("numbers").in_row();
    /// How many agents the tenant may have. Agents whom other tenants lend to it do not count.
    QUOTA_AGENTS = Setting::new("agents", COUNT).unset_means("no quota").option("agents").in_row();
    /// How many contacts the tenant may have at once, waiting or talking. Further callers hear busy (486). For a caller
    /// who enters a call flow, the callers in flows count too.
    QUOTA_CONTACTS = Setting::new("contacts", COUNT).unset_means("no quota").option("contacts").in_row();
    /// How many call flows the tenant may have.
    QUOTA_FLOWS = Setting::new("flows", COUNT).unset_means("no quota").option("flows");
    /// How long all of the tenant's prompts may be together, in seconds.
    QUOTA_PROMPTS_S = Setting::new("prompts_s", COUNT)
        .unset_means("no quota").option("prompt-seconds");
    /// How long all of the tenant's voicemails that wait may be together, in seconds. At the quota no further message
    /// begins, and callers take the step's way `otherwise`. A message that has begun is kept whole.
    QUOTA_VOICEMAIL_S = Setting::new("voicemail_s", COUNT)
        .unset_means("no quota").option("voicemail-seconds");
    /// How long a call that Tandem has made to an outside number may last. After a transfer it holds two of the
    /// carrier's channels, and no agent is there to end it.
    OUTSIDE_CALL_MAX_MS = Setting::new("outside_call_max_ms", Millis(60_000, 168 * HOUR_MS))
        .default(12 * HOUR_MS).option("outside-call-max");
    /// The not-ready reason that an agent gives by dialling `*51` and a digit, as `1=lunch`.
    BREAK_REASONS = Setting::new("break_reasons", Map(&DIGIT, &Name(None), 10))
        .option_as("break-reason", "DIGIT=REASON");
    /// How long all of the tenant's recordings may be together, in seconds. At the quota no further one begins.
    QUOTA_RECORDINGS_S = Setting::new("recordings_s", COUNT)
        .unset_means("no quota").option("recording-seconds");
    /// The sites whose nodes and storages may keep the tenant's recordings. Without any, all sites may.
    RECORDING_SITES = Setting::new("recording_sites", List(&Name(Some(Kind::Site)), Order::Unique, 64))
        .option("recording-site");
    /// Compacts the tenant's recordings with Opus, from 58 MB an hour to less than 12. That cannot be undone. It also
    /// applies to earlier ones that are on the nodes' disks and under no legal hold.
    COMPACT_RECORDINGS = Setting::new("compact_recordings", Shape::Flag)
        .option("compact-recordings");
    /// Tells agents, by a beep and at their desk, when a supervisor listens.
    TELL_AGENTS = Setting::new("tell_agents", Shape::Flag).on_by_default().former_default(Preset::Unset(""))
        .option("tell-agents");
    /// Shows scores, ratings and the figures of work only for teams and queues. Agents still see their own.
    HIDE_AGENT_FIGURES = Setting::new("hide_agent_figures", Shape::Flag).option("hide-agent-figures");
    /// The countries whose numbers are national, as `+44`. Agents may call those, except premium numbers. Without a
    /// country, every number is foreign.
    COUNTRIES = Setting::new("countries", PREFIXES).option("country");
    /// The prefixes of outside numbers that the tenant's agents may call, as `+49`. A premium number needs a prefix inside its range.
    OUTSIDE_NUMBERS = Setting::new("outside_numbers", PREFIXES).option("outside-number");
    /// The classes of numbers that the tenant's agents may call, besides national ones.
    OUTSIDE_CLASSES = Setting::new("outside_classes", GRANTED_CLASSES).option("outside-class");
    /// Prefixes that are never called for this tenant, whatever allows them: not by transfers, callbacks or flows either.
    BARRED_NUMBERS = Setting::new("barred_numbers", PREFIXES).option("barred-number");
    /// Classes of numbers that are never called for this tenant, whatever allows them.
    BARRED_CLASSES = Setting::new("barred_classes", BARRED).option("barred-class");
    /// A list of callers that are never called. `tandem callers add` fills it.
    DO_NOT_CALL = Setting::new("do_not_call", Name(None)).option("do-not-call");
    /// The calendar within whose hours promised callbacks may go to a prefix, as `+1=us-hours`. The longest prefix counts.
    CALLING_HOURS = Setting::new("calling_hours", Map(&Written(Syntax::Prefix), &Name(None), 1_000))
        .option_as("calling-hours", "PREFIX=CALENDAR");
    /// How many calls to outside numbers the tenant may have at once, transfers and callbacks included.
    OUTSIDE_CALLS_MAX = Setting::new("outside_calls_max", Whole(0, 1_000_000))
        .unset_means("no limit").option("outside-calls-max");
    /// How many minutes those calls may last together in one day of UTC.
    OUTSIDE_MINUTES_MAX = Setting::new("outside_minutes_max", Whole(0, 100_000_000))
        .unset_means("no limit").option("outside-minutes-max");
    /// The country by whose rules the tenant's numbers without `+` are read, as `DE`. It allows no calls, as `--country` does.
    DIAL_REGION = Setting::new("dial_region", Written(Syntax::Region))
        .unset_means("that of the agent's site, or else the node's country").option("dial-region");
    /// The short numbers that the tenant's agents may call, as `116123`. They go to the carrier as they are dialled.
    SHORT_NUMBERS = Setting::new("short_numbers", SHORT).option("short-number");
    /// Lists whose numbers are never called, besides that of `--do-not-call`. Each must have a caller or a register.
    DO_NOT_CALL_LISTS = Setting::new("do_not_call_lists", List(&Name(None), Order::Unique, 16))
        .option("do-not-call-list");
    /// The sites that may show the tenant's desks in a frame, as a CRM at `https://crm.example.net`.
    DESK_ORIGINS = Setting::new("desk_origins", ORIGINS).option("desk-origin");
}

settings! { SITE:
    /// The site's name.
    SITE_NAME = Setting::new("name", Name(None)).required().in_row();
    /// The site's failure domain: sites that can fail together share a region. A new site needs one. A file that omits
    /// it keeps the present region.
    REGION = Setting::new("region", Name(None)).option("region").in_row();
    /// The site's share of contacts in queues whose site choice is `weighted`. 0: its agents get no contacts from any
    /// queue. A file that omits it keeps the present weight.
    SITE_WEIGHT = Setting::new("weight", Whole(0, SITE_WEIGHT_MAX as u64))
        .default(SITE_WEIGHT_MAX as u64).option("weight").in_row();
    /// How many contacts the site's agents may have at once, ringing or talking.
    CONTACTS_MAX = Setting::new("contacts_max", COUNT).unset_means("no cap").option("contacts-max").in_row();
    /// When the site is lost or cut off, a conversation inside it stays on the site's relay for up to this long, unless
    /// the agent's phone answers another site. That keeps it in a site that is only cut off, but the caller hears
    /// silence if the site has died with its agents. 0: callers are moved to another site at once.
    KEEP_CONVERSATIONS_MS = Setting::new("keep_conversations_ms", Millis(0, 900_000))
        .unset_means("15 min if the site serves when it is cut off, and else 0").former_default(Preset::Whole(0))
        .option("keep-conversations");
    /// What the site does when it cannot reach a majority. With `refuse`, new callers get 503, so that the carrier tries
    /// another site. With `serve`, it goes on with its own agents, and merges afterwards. Other sites then do not ring
    /// those agents.
    WHEN_CUT_OFF = Setting::new("when_cut_off", OneOf(&["refuse", "serve"]))
        .default_word("refuse").option("when-cut-off");
    /// The site's street address. It is reported with an emergency call from a phone that has none of its own.
    ADDRESS = Setting::new("address", Text(300)).option("address");
    /// The emergency numbers of the site's phones, besides those of its country and 112, 911 and 999.
    EMERGENCY_NUMBERS = Setting::new("emergency_numbers", List(&Written(Syntax::Digits), Order::Unique, 32))
        .option("emergency-number");
    /// The carrier's number for testing emergency calls, as `933`. It takes the same way, and raises no alert.
    EMERGENCY_TEST_NUMBER = Setting::new("emergency_test_number", Written(Syntax::Digits))
        .option("emergency-test-number");
    /// The trunks that carry emergency calls from the site's phones, in the order in which they are tried.
    EMERGENCY_TRUNKS = Setting::new("emergency_trunks", EMERGENCY_TRUNK_NAMES)
        .unset_means("the site's outbound trunks").option("emergency-trunk");
    /// The number that those calls show. The carrier must know the address by it. A return call to it rings the phone.
    EMERGENCY_SHOWN_NUMBER = Setting::new("emergency_shown_number", Written(Syntax::Number))
        .unset_means("the trunk's").option("emergency-shown-number");
    /// The country in which the site's phones stand, as `DE`. It gives them their emergency numbers. Their other numbers
    /// without `+` are read by its rules, unless their tenant has a dial region.
    SITE_DIAL_REGION = Setting::new("dial_region", Written(Syntax::Region))
        .unset_means("the node's country").option("dial-region");
    /// The number of a service that a phone asks for by name (`urn:service:sos.fire`), as `fire=118`. `general` takes the others.
    EMERGENCY_SERVICES = Setting::new("emergency_services", Map(&SERVICE, &Written(Syntax::Digits), 9))
        .option_as("emergency-service", "SERVICE=DIGITS");
    /// The public addresses or networks of the site's own phones, as `192.0.2.0/24`. From these, as from private addresses,
    /// any phone may register without TLS.
    OWN_NETWORKS = Setting::new("own_networks", List(&Written(Syntax::Network), Order::Unique, 32))
        .option("own-network").since(crate::versions::SAFE_DEFAULTS_SINCE);
}

settings! { CALENDAR:
    /// The calendar's name.
    CALENDAR_NAME = Setting::new("name", Name(None)).required().in_row();
    /// The time zone, weekly hours and exceptions, written as for `tandem calendar put --file`.
    SOURCE = Setting::new("source", Hours).required().in_row();
}
