//! The settings of a called number.

use super::{
    Kind, Opt, Options, Order, Setting,
    Shape::{Flag, List, Millis, Name, OneOf, Record, Requirement, Whole, Written},
    Syntax,
    center::ORIGINS,
    queue::HOUR_MS,
};
use crate::limits::{LISTS_PER_NUMBER_MAX, PRIORITY_MAX};

pub(super) const BY_AGENT: &str = "by-agent";
/// The default of [`WIDGET_CALLS_MAX`].
pub const WIDGET_CALLS: u64 = 20;
/// Leaves room to change the keys of several sites.
const WIDGET_KEYS_MAX: usize = 4;

settings! { NUMBER:
    /// The number that callers dial, or the address of chats, e-mails or tasks.
    CALLED = Setting::new("number", Name(None)).required().in_row();
    /// The queue in which the number's callers wait.
    QUEUE = Setting::new("queue", Name(Some(Kind::Queue))).required().option("queue").in_row();
    /// What an agent must meet to take the number's callers, in addition to the queue's requirement.
    REQUIREMENT = Setting::new("requirement", Requirement)
        .default_word("anybody").option("requirement").in_row();
    /// The priority of the number's callers. Each step counts as one more hour of waiting.
    PRIORITY = Setting::new("priority", Whole(0, PRIORITY_MAX as u64)).default(0).option("priority").in_row();
    /// Makes callers wait for one agent alone before others are asked. As an option, `amy:20` waits 20 s for amy.
    PREFER = Setting::new("prefer", Record(PREFER_FIELDS)).option_as("prefer", "AGENT:SECONDS").in_row();
    /// The lists of callers that the number refuses, admits exclusively, or gives a priority.
    LIST = Setting::new("list", List(&Record(LIST_FIELDS), Order::AsGiven, LISTS_PER_NUMBER_MAX))
        .options(Options::Several(&[
            Opt { name: "refuse", form: "LIST", help: LIST_REFUSE.help },
            Opt { name: "only", form: "LIST", help: LIST_ONLY.help },
            Opt { name: "list-priority", form: "LIST=PRIORITY", help: LIST_PRIORITY.help },
        ])).in_row();
    /// When Tandem answers the call. With `by-agent`, the caller waits unanswered and hears early media until an agent
    /// picks up.
    ANSWER = Setting::new("answer", OneOf(&["at-once", BY_AGENT]))
        .default_word("at-once").option("answer");
    /// The call flow that callers go through first. Without one, they enter the queue at once.
    FLOW = Setting::new("flow", Name(Some(Kind::Flow))).option("flow");
    /// The language in which callers hear prompts and announcements, as `de`.
    LANGUAGE = Setting::new("language", Written(Syntax::Language))
        .default_word("en").option("language");
    /// Makes this an agent's direct number. If they are not free or do not answer, the caller goes on to the number's flow
    /// or queue. The agent must serve that queue.
    DIRECT = Setting::new("direct", Name(None)).option_as("direct", "AGENT");
    /// The sites whose visitors can call the number from their browser, as `https://www.example.net`. With any, the number has a widget.
    WIDGET_ORIGINS = Setting::new("widget_origins", ORIGINS).option("widget-origin");
    /// How many calls of the number's widget one node has at once. Further callers are told to try later.
    WIDGET_CALLS_MAX = Setting::new("widget_calls_max", Whole(1, 1_000))
        .default(WIDGET_CALLS).option("widget-calls-max");
    /// The public keys by which those sites sign what they know of a visitor. Each is the text between the two marks of a PEM file.
    WIDGET_KEYS = Setting::new("widget_keys", List(&Written(Syntax::Key), Order::Unique, WIDGET_KEYS_MAX))
        .option("widget-key");
}

settings! { PREFER_FIELDS:
    /// The preferred agent.
    PREFER_AGENT = Setting::new("agent", Name(Some(Kind::Agent))).required();
    /// How long a caller waits for that agent alone.
    PREFER_PATIENCE_MS = Setting::new("patience_ms", Millis(1, HOUR_MS)).required();
}

settings! { LIST_FIELDS:
    /// The name of a list that `tandem callers add` has filled.
    LIST_NAME = Setting::new("list", Name(None)).required();
    /// Refuses the callers on this list (603).
    LIST_REFUSE = Setting::new("refuse", Flag).one_for("effect");
    /// Refuses all callers who are not on this list, including those who withhold their number.
    LIST_ONLY = Setting::new("only", Flag).one_for("effect");
    /// Gives the callers on this list a priority in place of the number's. If several lists match, the last one counts.
    LIST_PRIORITY = Setting::new("priority", Whole(0, PRIORITY_MAX as u64)).one_for("effect");
}
