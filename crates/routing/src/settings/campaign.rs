//! The settings of a campaign, and the rules that they describe (`docs/operating/campaigns.md`).

use super::{
    Kind, Order, Preset, Setting, Shape,
    Shape::{Flag, List, Name as Named, OneOf, Text, Whole},
    Value, Values,
    flow::{PROMPTS, texts},
    queue::PHONE_KEYS,
};
use crate::{name::Name, time::Millis, versions::SAFE_DEFAULTS_SINCE};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
const PAUSE: Shape = Shape::Millis(1_000, 90 * DAY_MS);
const TRIES: Shape = Whole(1, 100);
/// The calls of an agentless campaign at once, unless it says otherwise. Nothing else would bound them.
const AGENTLESS_CALLS: u64 = 10;
const USUAL_DAY: TryWindow =
    TryWindow { tries: DAY_TRIES_MAX.whole() as usize, within: Millis(DAY_MS) };

settings! { CAMPAIGN:
    /// The campaign's name.
    NAME = Setting::new("name", Named(None)).required().in_row();
    /// The queue whose agents take the calls. Its rules for outside numbers, its wrap-up and its recording apply.
    QUEUE = Setting::new("queue", Named(Some(Kind::Queue))).required().option("queue");
    /// How it dials: when the agent says so, for each free agent, ahead of the agents, or without any.
    MODE = Setting::new("mode", OneOf(&["preview", "progressive", "predictive", "agentless"]))
        .default_word("progressive").option("mode");
    /// A note about the campaign.
    DESCRIPTION = Setting::new("description", Text(1_000)).option("description");
    /// The number that its calls show. It must be one of the tenant's.
    SHOWN_NUMBER = Setting::new("shown_number", Named(None)).unset_means("the queue's")
        .option_as("shown-number", "NUMBER");
    /// The calendar within whose hours it calls. They are read on the lead's clock. A campaign starts only with hours, or
    /// with `any_time`.
    HOURS = Setting::new("hours", Named(Some(Kind::Calendar))).option("hours");
    /// Lets a campaign without hours call by day and by night. With hours it has no effect.
    ANY_TIME = Setting::new("any_time", Flag).option("any-time").since(SAFE_DEFAULTS_SINCE);
    /// The time zones in which a lead without one may be, as America/Chicago. The hours must hold in all of them.
    ZONES = Setting::new("zones", List(&Text(64), Order::Unique, 16)).unset_means("the calendar's")
        .option_as("zone", "ZONE");
    /// Calls only the leads whose consent has a source.
    NEEDS_CONSENT = Setting::new("needs_consent", Flag).option("needs-consent");
    /// Calls nobody while none of the tenant's do-not-call lists has a register.
    NEEDS_REGISTER = Setting::new("needs_register", Flag).option("needs-register");
    /// Calls nobody while a register was issued more than so many days ago.
    REGISTER_DAYS_MAX = Setting::new("register_days_max", Whole(1, 3_650)).default(31)
        .option("register-days-max");
    /// The most calls to one lead, over all its numbers.
    TRIES_MAX = Setting::new("tries_max", TRIES).default(3).option("tries-max");
    /// The most calls to one person within 24 hours, counting those of all the tenant's campaigns.
    DAY_TRIES_MAX = Setting::new("day_tries_max", TRIES).default(3).former_default(Preset::Unset("no limit"))
        .option("day-tries-max");
    /// The same within seven days.
    WEEK_TRIES_MAX = Setting::new("week_tries_max", TRIES).unset_means("no limit").option("week-tries-max");
    /// The same within 30 days.
    MONTH_TRIES_MAX = Setting::new("month_tries_max", TRIES).unset_means("no limit").option("month-tries-max");
    /// The pause before the next try, after the lead was busy.
    RETRY_BUSY_MS = Setting::new("retry_busy_ms", PAUSE).default(30 * MINUTE_MS).option("retry-busy");
    /// The same after nobody has answered.
    RETRY_NOT_ANSWERED_MS = Setting::new("retry_not_answered_ms", PAUSE).default(3 * HOUR_MS)
        .option("retry-not-answered");
    /// The same after the carrier has failed.
    RETRY_FAILED_MS = Setting::new("retry_failed_ms", PAUSE).default(30 * MINUTE_MS).option("retry-failed");
    /// The same after an abandoned call, or one whose end is unknown.
    RETRY_ABANDONED_MS = Setting::new("retry_abandoned_ms", PAUSE).default(3 * HOUR_MS)
        .option("retry-abandoned");
    /// The same after an answering machine.
    RETRY_MACHINE_MS = Setting::new("retry_machine_ms", PAUSE).default(27 * HOUR_MS).option("retry-machine");
    /// How long a lead's phone rings.
    RING_MS = Setting::new("ring_ms", Shape::Millis(1_000, 120_000)).default(25_000).option("ring");
    /// The shortest ring. No call is given up sooner, even if its agent or its node is gone.
    RING_MIN_MS = Setting::new("ring_min_ms", Shape::Millis(0, 60_000)).default(15_000).option("ring-min");
    /// For `predictive`: the most abandoned calls among the answered ones. With 0 it dials progressively.
    ABANDONED_PERCENT_MAX = Setting::new("abandoned_percent_max", Whole(0, 10)).default(3)
        .option("abandoned-percent-max");
    /// Abandoned calls are counted anew after so many days.
    ABANDONED_DAYS = Setting::new("abandoned_days", Whole(1, 366)).default(30).option("abandoned-days");
    /// The prompts that an abandoned call hears. They should say who has called, and the key to opt out.
    ABANDONED_MESSAGE = Setting::new("abandoned_message", PROMPTS).unset_means("the shown number and the key")
        .option("abandoned-message");
    /// The prompts that an agent can leave on an answering machine.
    MACHINE_MESSAGE = Setting::new("machine_message", PROMPTS).option("machine-message");
    /// The key by which a person opts out during a message or the flow.
    OPT_OUT_KEY = Setting::new("opt_out_key", OneOf(PHONE_KEYS)).default_word("9").option_as("opt-out-key", "KEY");
    /// For `agentless`: the flow that an answered call runs.
    FLOW = Setting::new("flow", Named(Some(Kind::Flow))).option("flow");
    /// The form that the desk opens with each call.
    SCRIPT = Setting::new("script", Named(Some(Kind::Form))).unset_means("the queue's").option("script");
    /// So many of the queue's free agents are kept for incoming calls.
    KEEP_FREE = Setting::new("keep_free", Whole(0, 200)).default(0).option("keep-free");
    /// For `preview`: how long an agent has to call or skip a lead.
    PREVIEW_MS = Setting::new("preview_ms", Shape::Millis(1_000, HOUR_MS)).default(3 * MINUTE_MS).option("preview");
    /// The most calls at once.
    CALLS_MAX = Setting::new("calls_max", Whole(1, 10_000)).unset_means("10 if agentless, else no limit")
        .option("calls-max");
    /// The most new calls in a second.
    CALLS_PER_SECOND_MAX = Setting::new("calls_per_second_max", Whole(1, 200)).default(10)
        .option("calls-per-second-max");
    /// For how many days its attempts are kept. The most is five years.
    KEEP_DAYS = Setting::new("keep_days", Whole(31, 1_827)).default(1_827).option("keep-days");
}

/// The settings that protect the people whom a campaign calls, as a country's profile gives them. Neither a `put` that omits
/// one nor a restore takes it away.
pub const PROTECTIONS: [&Setting; 11] = [
    &NEEDS_CONSENT,
    &NEEDS_REGISTER,
    &REGISTER_DAYS_MAX,
    &TRIES_MAX,
    &DAY_TRIES_MAX,
    &WEEK_TRIES_MAX,
    &MONTH_TRIES_MAX,
    &RETRY_ABANDONED_MS,
    &RING_MIN_MS,
    &ABANDONED_PERCENT_MAX,
    &ABANDONED_DAYS,
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Preview,
    Progressive,
    Predictive,
    Agentless,
}

impl Mode {
    const ALL: [Self; 4] = [Self::Preview, Self::Progressive, Self::Predictive, Self::Agentless];

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Preview => "preview",
            Self::Progressive => "progressive",
            Self::Predictive => "predictive",
            Self::Agentless => "agentless",
        }
    }
}

/// The most calls to one person within a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TryWindow {
    pub tries: usize,
    pub within: Millis,
}

/// The pause before the next try, by the result of the last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retries {
    pub busy: Millis,
    pub not_answered: Millis,
    pub failed: Millis,
    pub abandoned: Millis,
    pub machine: Millis,
}

/// A campaign's settings, with their defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CampaignRules {
    pub queue: Name,
    pub mode: Mode,
    pub shown_number: Option<Name>,
    pub hours: Option<Name>,
    pub any_time: bool,
    pub zones: Vec<String>,
    pub needs_consent: bool,
    pub needs_register: bool,
    pub register_age_max: Millis,
    pub tries_max: u64,
    /// Those that it has written. [`Self::windows_under`] gives all that hold.
    pub windows: Vec<TryWindow>,
    pub retries: Retries,
    pub ring: Millis,
    pub ring_min: Millis,
    pub abandoned_percent_max: u64,
    pub abandoned_period: Millis,
    pub abandoned_message: Vec<String>,
    pub machine_message: Vec<String>,
    pub opt_out_key: char,
    pub flow: Option<Name>,
    pub keep_free: usize,
    pub preview: Millis,
    pub calls_max: Option<usize>,
    pub calls_per_second_max: u64,
    pub kept: Millis,
}

/// The list of callers that has the numbers of those who have opted out of a tenant's campaigns.
pub const OPTED_OUT: &str = "opted-out";

impl CampaignRules {
    /// `None` if the values name no queue, which checked ones do.
    #[must_use]
    pub fn of(values: &Values) -> Option<Self> {
        let get = |setting: &Setting| values.get(setting.key).cloned().or(setting.default_value());
        let given = |setting: &Setting| get(setting)?.as_whole();
        let whole = |setting: &Setting| given(setting).unwrap_or_default();
        let time = |setting: &Setting| Millis(whole(setting));
        let days = |setting: &Setting| Millis(whole(setting) * DAY_MS);
        let name = |setting: &Setting| get(setting)?.as_text()?.parse::<Name>().ok();
        let is_set = |setting: &Setting| get(setting) == Some(Value::Flag(true));
        let mode = Mode::ALL.into_iter().find(|mode| get(&MODE) == Some(mode.word().into()))?;
        let window = |(setting, days): (&Setting, u64)| {
            let tries = values.get(setting.key)?.as_whole()? as usize;
            Some(TryWindow { tries, within: Millis(days * DAY_MS) })
        };
        let windows = [(&DAY_TRIES_MAX, 1), (&WEEK_TRIES_MAX, 7), (&MONTH_TRIES_MAX, 30)];
        let usual_calls = (mode == Mode::Agentless).then_some(AGENTLESS_CALLS);
        Some(Self {
            queue: name(&QUEUE)?,
            mode,
            shown_number: name(&SHOWN_NUMBER),
            hours: name(&HOURS),
            any_time: is_set(&ANY_TIME),
            zones: texts(values.get(ZONES.key)),
            needs_consent: is_set(&NEEDS_CONSENT),
            needs_register: is_set(&NEEDS_REGISTER),
            register_age_max: days(&REGISTER_DAYS_MAX),
            tries_max: whole(&TRIES_MAX),
            windows: windows.into_iter().filter_map(window).collect(),
            retries: Retries {
                busy: time(&RETRY_BUSY_MS),
                not_answered: time(&RETRY_NOT_ANSWERED_MS),
                failed: time(&RETRY_FAILED_MS),
                abandoned: time(&RETRY_ABANDONED_MS),
                machine: time(&RETRY_MACHINE_MS),
            },
            ring: time(&RING_MS),
            ring_min: time(&RING_MIN_MS),
            abandoned_percent_max: whole(&ABANDONED_PERCENT_MAX),
            abandoned_period: days(&ABANDONED_DAYS),
            abandoned_message: texts(values.get(ABANDONED_MESSAGE.key)),
            machine_message: texts(values.get(MACHINE_MESSAGE.key)),
            opt_out_key: get(&OPT_OUT_KEY)?.as_text()?.parse().ok()?,
            flow: name(&FLOW),
            keep_free: whole(&KEEP_FREE) as usize,
            preview: time(&PREVIEW_MS),
            calls_max: given(&CALLS_MAX).or(usual_calls).map(|calls| calls as usize),
            calls_per_second_max: whole(&CALLS_PER_SECOND_MAX),
            kept: days(&KEEP_DAYS),
        })
    }

    /// True when nobody has said at what times it may call, and this machine version demands that.
    #[must_use]
    pub const fn lacks_hours_under(&self, machine_version: u16) -> bool {
        machine_version >= SAFE_DEFAULTS_SINCE && self.hours.is_none() && !self.any_time
    }

    /// The limits of one person's tries that hold under a machine version.
    #[must_use]
    pub fn windows_under(&self, machine_version: u16) -> Vec<TryWindow> {
        let has_own = self.windows.iter().any(|window| window.within == USUAL_DAY.within);
        let usual = (machine_version >= SAFE_DEFAULTS_SINCE && !has_own).then_some(USUAL_DAY);
        self.windows.iter().copied().chain(usual).collect()
    }

    pub fn prompts(&self) -> impl Iterator<Item = &String> {
        self.abandoned_message.iter().chain(&self.machine_message)
    }

    /// The queue, the calendar or the flow that it needs.
    pub(crate) fn named(&self, kind: Kind) -> Option<&Name> {
        match kind {
            Kind::Queue => Some(&self.queue),
            Kind::Calendar => self.hours.as_ref(),
            Kind::Flow => self.flow.as_ref(),
            _ => None,
        }
    }
}

/// # Errors
/// What contradicts itself in a campaign whose single values fit.
pub(super) fn check(values: &Values) -> Result<(), String> {
    let rules = CampaignRules::of(values).ok_or("queue is missing")?;
    if rules.ring < rules.ring_min {
        return Err(format!(
            "the ring of {} ms is below the shortest ring of {} ms; raise ring_ms (--ring), or lower ring_min_ms (--ring-min)",
            rules.ring.0, rules.ring_min.0
        ));
    }
    if rules.mode == Mode::Agentless && rules.flow.is_none() {
        return Err("an agentless campaign needs a flow, which its answered calls run".to_owned());
    }
    if rules.hours.is_none() && !rules.zones.is_empty() {
        return Err("zones have no effect without hours; name a calendar".to_owned());
    }
    Ok(())
}
