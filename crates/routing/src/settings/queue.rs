//! The settings of a queue.

use super::{
    FLOWS_SINCE, Kind, Options, Order, Setting,
    Shape::{Flag, List, Map, Millis, Name, OneOf, Record, Requirement, Text, Whole, Written},
    Syntax,
    definition::words,
    flow::PROMPTS,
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
    NAME = Setting::new("name", Name(None)).required();
    /// The name that people read.
    DISPLAY_NAME = Setting::new("display_name", Text(DISPLAY_NAME_LEN_MAX))
        .option("display-name").since(5);
    /// What the queue is for.
    DESCRIPTION = Setting::new("description", Text(1_000)).option("description").since(5);
    /// What an agent must meet, as `spanish>=5 and (billing or sales)`.
    REQUIREMENT = Setting::new("requirement", Requirement)
        .default_word("anybody").option("requirement");
    /// Which of the suitable agents is asked first.
    STRATEGY = Setting::new("strategy", OneOf(&STRATEGY_WORDS))
        .default_word("longest-idle").option("strategy");
    /// Importance against queues that share agents. One step counts as 10 s of waiting.
    WEIGHT = Setting::new("weight", Whole(0, QUEUE_WEIGHT_MAX as u64)).default(0).option("weight");
    /// Whose agents are preferred: nobody's, those of the caller's site, sites by their weights, or the caller's site
    /// unless another has less load.
    SITE_CHOICE = Setting::new("site_choice", OneOf(&SITE_CHOICE_WORDS))
        .default_word("any").option("site-choice");
    /// For how long only the preferred site's agents are asked.
    WIDEN_AFTER_MS = Setting::new("widen_after_ms", Millis(0, HOUR_MS))
        .default(0).option("widen-after");
    /// How long an agent's phone rings.
    RING_MS = Setting::new("ring_ms", Millis(1_000, 300_000)).default(15_000).option("ring");
    /// After-contact work.
    WRAP_UP_MS = Setting::new("wrap_up_ms", Millis(0, HOUR_MS)).default(10_000).option("wrap-up");
    /// After-contact work with all extensions. 0: it cannot be extended.
    WRAP_UP_MAX_MS = Setting::new("wrap_up_max_ms", Millis(0, DAY_MS))
        .default(0).option("wrap-up-max");
    /// How many contacts may wait. Further callers hear busy.
    LENGTH_MAX = Setting::new("length_max", Whole(1, QUEUE_LENGTH_MAX as u64))
        .default(1_000).option("length-max");
    /// The longest wait; the contact then ends. 0: no limit.
    WAIT_MAX_MS = Setting::new("wait_max_ms", Millis(0, DAY_MS)).default(0).option("wait-max");
    /// The service level's threshold.
    ANSWER_WITHIN_MS = Setting::new("answer_within_ms", Millis(1, DAY_MS))
        .default(20_000).option("answer-within");
    /// How long an agent who did not take an offer is not ready. 0: until they say so.
    AFTER_DECLINE = Setting::new("after_decline", Record(AFTER_DECLINE_FIELDS))
        .options(Options::PerField);
    /// When agents of reserve level 1, 2, … are asked too.
    RESERVE_AFTER_MS = Setting::new(
        "reserve_after_ms", List(&Millis(1, DAY_MS), Order::Rising, RESERVE_LEVELS_MAX),
    ).option("reserve-after");
    /// After the first time, a contact counts as if it had arrived earlier by the second.
    URGENCY = Setting::new("urgency", Record(URGENCY_FIELDS)).option_as("urgent", "SECONDS:SECONDS");
    /// A returning caller waits for their last agent: how long, and how long that agent is remembered.
    LAST_AGENT = Setting::new("last_agent", Record(LAST_AGENT_FIELDS))
        .option_as("last-agent", "SECONDS:SECONDS");
    /// What is asked of agents instead, after a wait. A final `!` drops the number's requirement too.
    STEP = Setting::new("step", List(&Record(STEP_FIELDS), Order::Rising, STEPS_MAX))
        .option_as("step", "SECONDS:REQUIREMENT");
    /// When a contact leaves for another queue or is sent away: `waited:SECONDS`, `length:N`, `expected:SECONDS`,
    /// `unstaffed` or `closed`. The first rule that applies counts.
    OVERFLOW = Setting::new("overflow", List(&Record(OVERFLOW_FIELDS), Order::Unique, OVERFLOWS_MAX))
        .option_as("overflow", "WHEN=QUEUE|away");
    /// Opening hours. Outside them callers go by the overflow rule `closed`, or are refused (480).
    HOURS = Setting::new("hours", Record(HOURS_FIELDS))
        .unset_means("always open").options(Options::PerField);
    /// How the site choice `balanced` spreads load, as `expected-wait:20` or `occupancy:10:60`.
    BALANCE = Setting::new("balance", Record(BALANCE_FIELDS))
        .option_as("balance", "BY[:PERCENT[:MOVES]]");
    /// Further queues in which a contact waits too. It goes to the first agent of any.
    ALSO = Setting::new("also", List(&Record(ALSO_FIELDS), Order::Unique, ALSO_MAX))
        .option_as("also", "QUEUE[:SECONDS]");
    /// How callers are called back.
    CALLBACK = Setting::new("callback", Record(CALLBACK_FIELDS)).options(Options::PerField);
    /// A caller on hold for longer is listed.
    HOLD_MAX_MS = Setting::new("hold_max_ms", Millis(1_000, HOUR_MS))
        .default(120_000).option("hold-max").since(6);
    /// Its callers may be transferred to numbers that begin so, as `+49`.
    OUTSIDE_NUMBERS = Setting::new(
        "outside_numbers", List(&Written(Syntax::Prefix), Order::Unique, OUTSIDE_NUMBERS_MAX),
    ).option("outside-number").since(6);
    /// The Alert-Info header, by which phones choose a ring tone.
    ALERT_INFO = Setting::new("alert_info", Text(200)).option("alert-info").since(6);
    /// Prompts that callers hear first.
    GREETING = Setting::new("greeting", PROMPTS).option("greeting").since(FLOWS_SINCE);
    /// Prompts that play in place of the tune, also on hold.
    MUSIC = Setting::new("music", PROMPTS).option("music").since(FLOWS_SINCE);
    /// What waiting callers are told.
    ANNOUNCE = Setting::new("announce", List(&OneOf(&ANNOUNCED), Order::Unique, ANNOUNCED.len()))
        .option("announce").since(FLOWS_SINCE);
    /// How often.
    ANNOUNCE_EVERY_MS = Setting::new("announce_every_ms", Millis(5_000, HOUR_MS))
        .default(60_000).option("announce-every").since(FLOWS_SINCE);
    /// Prompts of which one follows each announcement.
    MESSAGES = Setting::new("messages", PROMPTS).option("message").since(FLOWS_SINCE);
    /// Keys by which callers leave for a flow.
    EXIT_KEYS = Setting::new("exit_keys", Map(&OneOf(PHONE_KEYS), &Name(Some(Kind::Flow)), PHONE_KEYS.len()))
        .option_as("exit-key", "KEY=FLOW").since(FLOWS_SINCE);
    /// Callers rate the call after the agent has hung up.
    RATING = Setting::new("rating", Flag).option("rating").since(FLOWS_SINCE);
}

settings! { AFTER_DECLINE_FIELDS:
    /// They did not answer.
    NOT_ANSWERED_MS = Setting::new("not_answered_ms", Millis(0, HOUR_MS))
        .default(0).option("after-rona");
    /// They refused.
    REFUSED_MS = Setting::new("refused_ms", Millis(0, HOUR_MS)).default(0).option("after-refused");
    /// Their phone was busy.
    BUSY_MS = Setting::new("busy_ms", Millis(0, HOUR_MS)).default(0).option("after-busy");
    /// Their phone failed.
    UNREACHABLE_MS = Setting::new("unreachable_ms", Millis(0, HOUR_MS))
        .default(0).option("after-unreachable");
}

settings! { URGENCY_FIELDS:
    /// The wait.
    URGENCY_AFTER_MS = Setting::new("after_ms", Millis(1, DAY_MS)).required();
    /// How far it moves forward.
    URGENCY_ADVANCE_MS = Setting::new("advance_ms", Millis(1, DAY_MS)).required();
}

settings! { LAST_AGENT_FIELDS:
    /// The wait for that agent alone.
    LAST_AGENT_PATIENCE_MS = Setting::new("patience_ms", Millis(1, HOUR_MS)).required();
    /// From the conversation's start.
    LAST_AGENT_REMEMBERED_MS = Setting::new("remembered_ms", Millis(1, 366 * DAY_MS)).required();
}

settings! { STEP_FIELDS:
    /// The wait.
    STEP_AFTER_MS = Setting::new("after_ms", Millis(1, DAY_MS)).required();
    /// Replaces the queue's.
    STEP_REQUIREMENT = Setting::new("requirement", Requirement).required();
    /// Drops the number's requirement.
    STEP_DROP_OWN = Setting::new("drop_own", Flag);
}

settings! { OVERFLOW_FIELDS:
    /// It has waited so long here.
    OVERFLOW_WAITED_MS = Setting::new("waited_ms", Millis(1, DAY_MS)).one_for("when");
    /// So many wait when it arrives.
    OVERFLOW_LENGTH = Setting::new("length", Whole(1, QUEUE_LENGTH_MAX as u64)).one_for("when");
    /// It would wait longer than this.
    OVERFLOW_EXPECTED_WAIT_MS = Setting::new("expected_wait_ms", Millis(1, DAY_MS)).one_for("when");
    /// No suitable agent is at work.
    OVERFLOW_UNSTAFFED = Setting::new("unstaffed", Flag).one_for("when");
    /// The queue is closed.
    OVERFLOW_CLOSED = Setting::new("closed", Flag).one_for("when");
    /// It goes there.
    OVERFLOW_TO = Setting::new("to", Name(Some(Kind::Queue))).one_for("where");
    /// It is refused or ended.
    OVERFLOW_AWAY = Setting::new("away", Flag).one_for("where");
}

settings! { HOURS_FIELDS:
    /// The calendar that has them.
    HOURS_CALENDAR = Setting::new("calendar", Name(Some(Kind::Calendar))).required().option("hours");
    /// Waiting contacts leave at closing time too. Otherwise they are served.
    LEAVE_AT_CLOSE = Setting::new("leave_at_close", Flag).option("leave-at-close");
}

settings! { BALANCE_FIELDS:
    /// What is kept equal.
    BALANCE_BY = Setting::new("by", OneOf(&LOAD_WORDS)).default_word("expected-wait");
    /// By how much the own site's load must exceed another's.
    HYSTERESIS_PERCENT = Setting::new("hysteresis_percent", Whole(0, HYSTERESIS_PERCENT_MAX as u64))
        .default(20);
    /// Contacts that go elsewhere. 0: no limit.
    MOVES_PER_MINUTE_MAX = Setting::new("moves_per_minute_max", Whole(0, u32::MAX as u64)).default(0);
}

settings! { ALSO_FIELDS:
    /// The further queue.
    ALSO_QUEUE = Setting::new("queue", Name(Some(Kind::Queue))).required();
    /// The wait in this queue before.
    ALSO_AFTER_MS = Setting::new("after_ms", Millis(0, DAY_MS)).default(0);
}

settings! { CALLBACK_FIELDS:
    /// The key that a waiting caller presses to ask for it. Needs a trunk with `calls_to`.
    CALLBACK_KEY = Setting::new("key", OneOf(PHONE_KEYS)).option_as("callback-key", "KEY");
    /// Calls before the contact ends.
    CALLBACK_TRIES = Setting::new("tries", Whole(1, CALLBACK_TRIES_MAX as u64))
        .default(3).option("callback-tries");
    /// Time between two calls.
    CALLBACK_PAUSE_MS = Setting::new("pause_ms", Millis(1_000, DAY_MS))
        .default(300_000).option("callback-pause");
    /// How long the caller's phone rings.
    CALLBACK_RING_MS = Setting::new("ring_ms", Millis(1_000, CALLBACK_RING_MS_MAX))
        .default(30_000).option("callback-ring");
    /// How long after the request it is given up.
    CALLBACK_WITHIN_MS = Setting::new("within_ms", Millis(1_000, CALLBACK_WITHIN_MS_MAX))
        .default(DAY_MS).option("callback-within");
}
