//! The settings of a queue.

use super::{
    Kind, Options, Order, Preset, Setting,
    Shape::{Flag, List, Map, Millis, Name, OneOf, Record, Requirement, Text, Whole, Written},
    Syntax,
    definition::words,
    flow::PROMPTS,
    outgoing::{BARRED, GRANTED_CLASSES, PREFIXES, SHORT},
};
use crate::{
    entity::SiteChoice,
    flows::Announced,
    limits::{
        ALSO_MAX, CALLBACK_RING_MS_MAX, CALLBACK_TRIES_MAX, CALLBACK_WITHIN_MS_MAX,
        DISPLAY_NAME_LEN_MAX, HYSTERESIS_PERCENT_MAX, OUTSIDE_NUMBERS_MAX, OVERFLOWS_MAX,
        QUEUE_LENGTH_MAX, QUEUE_WEIGHT_MAX, RESERVE_LEVELS_MAX, RULE_AFTER_MS_MAX, STEPS_MAX,
    },
    rules::Load,
    strategy::Strategy,
};

pub(super) const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = RULE_AFTER_MS_MAX;

pub(super) const SITE_CHOICES: &[(SiteChoice, &str)] = &[
    (SiteChoice::Any, "any"),
    (SiteChoice::Nearest, "nearest"),
    (SiteChoice::Weighted, "weighted"),
    (SiteChoice::Balanced, "balanced"),
];
pub(super) const LOADS: &[(Load, &str)] =
    &[(Load::ExpectedWait, "expected-wait"), (Load::Occupancy, "occupancy")];
const STRATEGY_WORDS: [&str; Strategy::ALL.len()] = words(Strategy::ALL);
const SITE_CHOICE_WORDS: [&str; SITE_CHOICES.len()] = words(SITE_CHOICES);
const LOAD_WORDS: [&str; LOADS.len()] = words(LOADS);
const ANNOUNCED: [&str; Announced::ALL.len()] = words(Announced::ALL);
pub(super) const PHONE_KEYS: &[&str] =
    &["0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "*", "#"];

settings! { QUEUE:
    /// The queue's name.
    NAME = Setting::new("name", Name(None)).required().in_row();
    /// A name for people to read. It may have spaces and accents.
    DISPLAY_NAME = Setting::new("display_name", Text(DISPLAY_NAME_LEN_MAX))
        .option("display-name");
    /// A note on what the queue is for.
    DESCRIPTION = Setting::new("description", Text(1_000)).option("description");
    /// What an agent must meet to take the queue's contacts, as `spanish>=5 and (billing or sales)`.
    REQUIREMENT = Setting::new("requirement", Requirement)
        .default_word("anybody").option("requirement").in_row();
    /// Which of the suitable agents is asked first.
    STRATEGY = Setting::new("strategy", OneOf(&STRATEGY_WORDS))
        .default_word("longest-idle").option("strategy").in_row();
    /// The queue's importance against other queues that share its agents. Each step counts as 10 s more of waiting.
    WEIGHT = Setting::new("weight", Whole(0, QUEUE_WEIGHT_MAX as u64)).default(0).option("weight").in_row();
    /// Which site's agents are asked first. `any` prefers no site, `nearest` prefers the one where the call arrived,
    /// `weighted` chooses by the sites' weights, and `balanced` is like `nearest` unless another site has less load.
    SITE_CHOICE = Setting::new("site_choice", OneOf(&SITE_CHOICE_WORDS))
        .default_word("any").option("site-choice").in_row();
    /// How long a contact waits for the preferred site alone before agents of other sites are asked too. 0: they are
    /// asked at once.
    WIDEN_AFTER_MS = Setting::new("widen_after_ms", Millis(0, HOUR_MS))
        .default(0).option("widen-after").in_row();
    /// How long an agent's phone rings before the offer counts as not answered.
    RING_MS = Setting::new("ring_ms", Millis(1_000, 300_000)).default(15_000).option("ring").in_row();
    /// How long an agent has for wrap-up (after-contact work) before the next contact. 0: no wrap-up.
    WRAP_UP_MS = Setting::new("wrap_up_ms", Millis(0, HOUR_MS)).default(10_000).option("wrap-up").in_row();
    /// How long wrap-up may last in all when the agent extends it. 0: it cannot be extended.
    WRAP_UP_MAX_MS = Setting::new("wrap_up_max_ms", Millis(0, DAY_MS))
        .default(0).option("wrap-up-max").in_row();
    /// How many contacts may wait. Further callers hear busy (486).
    LENGTH_MAX = Setting::new("length_max", Whole(1, QUEUE_LENGTH_MAX as u64))
        .default(1_000).option("length-max").in_row();
    /// How long a contact may wait in this queue before Tandem ends it. 0: no limit.
    WAIT_MAX_MS = Setting::new("wait_max_ms", Millis(0, DAY_MS)).default(0).option("wait-max").in_row();
    /// The target of the service level: a contact that is answered within this time counts as answered in time.
    ANSWER_WITHIN_MS = Setting::new("answer_within_ms", Millis(1, DAY_MS))
        .default(20_000).option("answer-within").in_row();
    /// The share of callers who should be answered in that time. Staffing plans for it.
    SERVICE_LEVEL_PERCENT = Setting::new("service_level_percent", Whole(1, 99))
        .default(80).option("service-level");
    /// The mean time after which staffing expects a waiting caller to hang up. Without it, that is measured.
    PATIENCE_MS = Setting::new("patience_ms", Millis(1_000, DAY_MS)).option("patience");
    /// How long an agent pauses after missing an offer, for each cause.
    AFTER_DECLINE = Setting::new("after_decline", Record(AFTER_DECLINE_FIELDS))
        .options(Options::PerField).in_row();
    /// How long a contact waits before reserve agents are asked too. The first time is for reserve level 1, the second
    /// for level 2, and so on. A level without a time is never asked.
    RESERVE_AFTER_MS = Setting::new(
        "reserve_after_ms", List(&Millis(1, DAY_MS), Order::Rising, RESERVE_LEVELS_MAX),
    ).option("reserve-after").in_row();
    /// Moves a contact forward once it has waited long. As an option, `60:600` treats a contact that has waited 60 s as
    /// if it had arrived 600 s earlier.
    URGENCY = Setting::new("urgency", Record(URGENCY_FIELDS)).option_as("urgent", "SECONDS:SECONDS").in_row();
    /// Makes a returning caller wait for the agent whom they last spoke to. As an option, `20:3600` waits 20 s for that
    /// agent if the conversation began within the last 3600 s.
    LAST_AGENT = Setting::new("last_agent", Record(LAST_AGENT_FIELDS))
        .option_as("last-agent", "SECONDS:SECONDS").in_row();
    /// Replaces the queue's requirement after a contact has waited for some time. As an option, `30:spanish>=3` does so
    /// after 30 s, and a final `!` drops the number's requirement too.
    STEP = Setting::new("step", List(&Record(STEP_FIELDS), Order::Rising, STEPS_MAX))
        .option_as("step", "SECONDS:REQUIREMENT").in_row();
    /// Rules that move a contact to another queue or send it away. The first rule that applies counts. As an option,
    /// WHEN is `waited:SECONDS`, `length:N`, `expected:SECONDS`, `unstaffed` or `closed`.
    OVERFLOW = Setting::new("overflow", List(&Record(OVERFLOW_FIELDS), Order::Unique, OVERFLOWS_MAX))
        .option_as("overflow", "WHEN=QUEUE|away").in_row();
    /// The queue's opening hours.
    HOURS = Setting::new("hours", Record(HOURS_FIELDS))
        .unset_means("always open").options(Options::PerField).in_row();
    /// How the site choice `balanced` spreads load. As an option, `occupancy:10:60` gives the measure of load
    /// (`expected-wait` or `occupancy`), the percentage by which sites must differ, and the most contacts a minute that
    /// go elsewhere.
    BALANCE = Setting::new("balance", Record(BALANCE_FIELDS))
        .option_as("balance", "BY[:PERCENT[:MOVES]]").in_row();
    /// Further queues in which a contact waits at the same time, at once or after a wait. The first agent to answer
    /// from any of them gets it.
    ALSO = Setting::new("also", List(&Record(ALSO_FIELDS), Order::Unique, ALSO_MAX))
        .option_as("also", "QUEUE[:SECONDS]").in_row();
    /// How callers ask for a callback, and how Tandem calls them.
    CALLBACK = Setting::new("callback", Record(CALLBACK_FIELDS)).options(Options::PerField).in_row();
    /// How long a caller may be on hold before `tandem contact list --held-too-long` shows them.
    HOLD_MAX_MS = Setting::new("hold_max_ms", Millis(1_000, HOUR_MS))
        .default(120_000).option("hold-max");
    /// The prefixes of outside numbers that agents may call for this queue, and transfer its callers to, as `+49`.
    OUTSIDE_NUMBERS = Setting::new(
        "outside_numbers", List(&Written(Syntax::Prefix), Order::Unique, OUTSIDE_NUMBERS_MAX),
    ).option("outside-number");
    /// The Alert-Info header that is sent to agents' phones, which can choose a ring tone by it.
    ALERT_INFO = Setting::new("alert_info", Text(200)).option("alert-info");
    /// A phone in the browser answers the queue's calls by itself. The agent hears a beep.
    AUTO_ANSWER = Setting::new("auto_answer", Flag).option("auto-answer");
    /// The prompts that an agent hears after answering, such as the queue's name. The caller waits meanwhile, for 10 s at most.
    BRIEFING = Setting::new("briefing", PROMPTS).option("briefing");
    /// The prompts that callers hear once, when they begin to wait.
    GREETING = Setting::new("greeting", PROMPTS).option("greeting");
    /// The prompts that callers hear as music while they wait or are on hold. Without any, they hear the built-in tune.
    MUSIC = Setting::new("music", PROMPTS).option("music");
    /// What is announced to waiting callers: their `place` in line, their expected `wait`, or the `callback` key.
    ANNOUNCE = Setting::new("announce", List(&OneOf(&ANNOUNCED), Order::Unique, ANNOUNCED.len()))
        .option("announce");
    /// Announces the place also to callers whom others can still pass, so a later announcement may name a higher one.
    PLACE_MAY_RISE = Setting::new("place_may_rise", Flag).option("place-may-rise");
    /// Offers voicemail to agents like any other task, for a program that watches offers. An agent then gets no call
    /// until they have answered the offer. Without this, a message waits until an agent takes it.
    OFFER_MESSAGES = Setting::new("offer_messages", Flag).option("offer-messages");
    /// The time between two announcements to a waiting caller.
    ANNOUNCE_EVERY_MS = Setting::new("announce_every_ms", Millis(5_000, HOUR_MS))
        .default(60_000).option("announce-every");
    /// Prompts for waiting callers. Each announcement ends with one of them, in turn.
    MESSAGES = Setting::new("messages", PROMPTS).option("message");
    /// The keys by which a waiting caller gives up their place and enters a call flow, as `9=leave-message`.
    EXIT_KEYS = Setting::new("exit_keys", Map(&OneOf(PHONE_KEYS), &Name(Some(Kind::Flow)), PHONE_KEYS.len()))
        .option_as("exit-key", "KEY=FLOW");
    /// Asks callers to rate the call after the agent has hung up.
    RATING = Setting::new("rating", Flag).option("rating");
    /// The form that the desk opens with each contact.
    SCRIPT = Setting::new("script", Name(Some(Kind::Form))).option("script");
    /// The form whose questions callers answer by their keys, after the agent has hung up and after the rating.
    SURVEY = Setting::new("survey", Name(Some(Kind::Form))).option("survey");
    /// The codes from which agents choose the outcome of a contact, as `sold`. Without any, every code is taken.
    OUTCOMES = Setting::new("outcomes", List(&Name(None), Order::Unique, 100))
        .option("outcome");
    /// The address of the customer's record, which the desk shows as a link. `{caller}`, `{called}`, `{contact}` and
    /// the names of a flow's attributes, as `{account}`, stand for their values.
    RECORD_URL = Setting::new("record_url", Written(Syntax::Url))
        .option("record-url");
    /// Which conversations are recorded. With `on-request`, the agent begins the recording. With `never`, a recording
    /// that has begun in another queue pauses here. With `continue` it goes on, but none begins.
    RECORD = Setting::new("record", OneOf(&["never", "always", "on-request", super::recording::CONTINUE]))
        .default_word("never").option("record");
    /// The share of conversations that `always` records, in percent. Agents can begin to record the others.
    RECORD_PERCENT = Setting::new("record_percent", Whole(1, 100))
        .default(100).option("record-percent");
    /// The prompts that tell callers of the recording. Every caller of a queue that records hears them to their end,
    /// before the conversation begins. With `none`, callers are not told.
    RECORD_NOTICE = Setting::new("record_notice", PROMPTS).unset_means("the built-in notice")
        .option("record-notice");
    /// The key by which a caller declines the recording, during the notice or while they wait.
    RECORD_DECLINE_KEY = Setting::new("record_decline_key", OneOf(PHONE_KEYS))
        .option_as("record-decline-key", "KEY");
    /// Refuses new callers (503), and ends conversations, while their recording cannot be stored. Without this, they
    /// go on unrecorded.
    RECORD_REQUIRED = Setting::new("record_required", Flag).option("record-required");
    /// How many days a recording is kept, unless it is under a legal hold. A change applies to later recordings. 0 is refused, unless the queue has it already.
    RECORD_KEEP_DAYS = Setting::new("record_keep_days", Whole(0, 3_660))
        .default(90).option("record-keep-days");
    /// How long a pause of the recording lasts if nobody ends it.
    RECORD_PAUSE_MAX_MS = Setting::new("record_pause_max_ms", Millis(1_000, HOUR_MS))
        .default(180_000).option("record-pause-max");
    /// The classes of numbers that agents may call for this queue, besides national ones.
    OUTSIDE_CLASSES = Setting::new("outside_classes", GRANTED_CLASSES).option("outside-class");
    /// Prefixes that are never called for this queue, whatever allows them: not by transfers or callbacks either.
    BARRED_NUMBERS = Setting::new("barred_numbers", PREFIXES).option("barred-number");
    /// Classes of numbers that are never called for this queue, whatever allows them.
    BARRED_CLASSES = Setting::new("barred_classes", BARRED).option("barred-class");
    /// The number that agents' calls for this queue show. It must be one of the tenant's.
    SHOWN_NUMBER = Setting::new("shown_number", Name(None))
        .unset_means("the first number that leads to it").option("shown-number");
    /// The short numbers that agents may call for this queue, as `116123`. They go to the carrier as they are dialled.
    SHORT_NUMBERS = Setting::new("short_numbers", SHORT).option("short-number");
    /// Records nothing while a caller is in this queue, also if their recording has begun in another. It overrules `record`.
    RECORD_FORBIDDEN = Setting::new("record_forbidden", Flag).option("record-forbidden");
    /// Keeps a caller out of the recording and away from supervisors while they talk with nobody of the center: on hold,
    /// during a consultation, in line after a transfer, and after a transfer to an outside number.
    RECORD_PRIVATE_HOLD = Setting::new("record_private_hold", Flag).on_by_default().former_default(Preset::Unset(""))
        .option("record-private-hold");
}

settings! { AFTER_DECLINE_FIELDS:
    /// How long an agent pauses after letting the phone ring unanswered. 0: not ready until made ready again.
    NOT_ANSWERED_MS = Setting::new("not_answered_ms", Millis(0, HOUR_MS))
        .default(0).option("after-rona");
    /// How long an agent pauses after refusing an offer. 0: not ready until made ready again.
    REFUSED_MS = Setting::new("refused_ms", Millis(0, HOUR_MS)).default(0).option("after-refused");
    /// How long an agent pauses after their phone was busy. 0: not ready until made ready again.
    BUSY_MS = Setting::new("busy_ms", Millis(0, HOUR_MS)).default(0).option("after-busy");
    /// How long an agent pauses after their phone was unreachable or gave an error. 0: not ready until the phone
    /// answers again.
    UNREACHABLE_MS = Setting::new("unreachable_ms", Millis(0, HOUR_MS))
        .default(0).option("after-unreachable");
}

settings! { URGENCY_FIELDS:
    /// How long a contact waits before it becomes urgent.
    URGENCY_AFTER_MS = Setting::new("after_ms", Millis(1, DAY_MS)).required();
    /// How much earlier an urgent contact counts as having arrived.
    URGENCY_ADVANCE_MS = Setting::new("advance_ms", Millis(1, DAY_MS)).required();
}

settings! { LAST_AGENT_FIELDS:
    /// How long the caller waits for that agent alone.
    LAST_AGENT_PATIENCE_MS = Setting::new("patience_ms", Millis(1, HOUR_MS)).required();
    /// How long that agent is remembered, from the start of the conversation.
    LAST_AGENT_REMEMBERED_MS = Setting::new("remembered_ms", Millis(1, 366 * DAY_MS)).required();
}

settings! { STEP_FIELDS:
    /// How long a contact waits before the step applies.
    STEP_AFTER_MS = Setting::new("after_ms", Millis(1, DAY_MS)).required();
    /// The requirement that replaces the queue's.
    STEP_REQUIREMENT = Setting::new("requirement", Requirement).required();
    /// Drops the number's requirement too.
    STEP_DROP_OWN = Setting::new("drop_own", Flag);
}

settings! { OVERFLOW_FIELDS:
    /// Applies when a contact has waited this long in this queue.
    OVERFLOW_WAITED_MS = Setting::new("waited_ms", Millis(1, DAY_MS)).one_for("condition");
    /// Applies on arrival, if this many contacts wait and no suitable agent is free.
    OVERFLOW_LENGTH = Setting::new("length", Whole(1, QUEUE_LENGTH_MAX as u64)).one_for("condition");
    /// Applies on arrival, if a longer wait than this is expected and no suitable agent is free.
    OVERFLOW_EXPECTED_WAIT_MS = Setting::new("expected_wait_ms", Millis(1, DAY_MS)).one_for("condition");
    /// Applies when no suitable agent is at work.
    OVERFLOW_UNSTAFFED = Setting::new("unstaffed", Flag).one_for("condition");
    /// Applies outside the queue's opening hours.
    OVERFLOW_CLOSED = Setting::new("closed", Flag).one_for("condition");
    /// Moves the contact to this queue.
    OVERFLOW_TO = Setting::new("to", Name(Some(Kind::Queue))).one_for("destination");
    /// Refuses a new caller (480), or hangs up on one who waits.
    OVERFLOW_AWAY = Setting::new("away", Flag).one_for("destination");
}

settings! { HOURS_FIELDS:
    /// The calendar with the queue's opening hours. Outside them, new callers follow the overflow rule `closed`, or are
    /// refused (480). Without a calendar, the queue is always open.
    HOURS_CALENDAR = Setting::new("calendar", Name(Some(Kind::Calendar))).required().option("hours");
    /// At closing time, contacts that still wait follow the overflow rule `closed`, or are ended. Without this, they
    /// are still served.
    LEAVE_AT_CLOSE = Setting::new("leave_at_close", Flag).option("leave-at-close");
}

settings! { BALANCE_FIELDS:
    /// The measure of load that is kept equal among sites.
    BALANCE_BY = Setting::new("by", OneOf(&LOAD_WORDS)).default_word("expected-wait");
    /// By how many percent the load where the call arrived must exceed another site's before the contact goes there.
    HYSTERESIS_PERCENT = Setting::new("hysteresis_percent", Whole(0, HYSTERESIS_PERCENT_MAX as u64))
        .default(20);
    /// How many contacts a minute may go to another site. 0: no limit.
    MOVES_PER_MINUTE_MAX = Setting::new("moves_per_minute_max", Whole(0, u32::MAX as u64)).default(0);
}

settings! { ALSO_FIELDS:
    /// The further queue.
    ALSO_QUEUE = Setting::new("queue", Name(Some(Kind::Queue))).required();
    /// How long a contact waits before it enters the further queue too. 0: it enters at once.
    ALSO_AFTER_MS = Setting::new("after_ms", Millis(0, DAY_MS)).default(0);
}

settings! { CALLBACK_FIELDS:
    /// The key that a waiting caller presses to be called back. It needs an outbound trunk. Without a key, callers
    /// cannot ask for a callback themselves.
    CALLBACK_KEY = Setting::new("key", OneOf(PHONE_KEYS)).option_as("callback-key", "KEY");
    /// How many times Tandem calls a caller back before it gives up.
    CALLBACK_TRIES = Setting::new("tries", Whole(1, CALLBACK_TRIES_MAX as u64))
        .default(3).option("callback-tries");
    /// The time between two tries of a callback.
    CALLBACK_PAUSE_MS = Setting::new("pause_ms", Millis(1_000, DAY_MS))
        .default(300_000).option("callback-pause");
    /// How long the caller's phone rings at each try of a callback.
    CALLBACK_RING_MS = Setting::new("ring_ms", Millis(1_000, CALLBACK_RING_MS_MAX))
        .default(30_000).option("callback-ring");
    /// How long after the caller's request Tandem gives a callback up.
    CALLBACK_WITHIN_MS = Setting::new("within_ms", Millis(1_000, CALLBACK_WITHIN_MS_MAX))
        .default(DAY_MS).option("callback-within");
}
