//! The settings of a called number.

use super::{
    FLOWS_SINCE, Kind, Opt, Options, Order, Setting,
    Shape::{Flag, List, Millis, Name, OneOf, Record, Requirement, Whole, Written},
    Syntax,
    queue::HOUR_MS,
};
use crate::limits::{LISTS_PER_NUMBER_MAX, PRIORITY_MAX};

pub(super) const BY_AGENT: &str = "by-agent";

settings! { NUMBER:
    /// The number as it is called.
    CALLED = Setting::new("number", Name(None)).required();
    /// Where its callers wait.
    QUEUE = Setting::new("queue", Name(Some(Kind::Queue))).required().option("queue");
    /// What an agent must meet besides the queue's requirement.
    REQUIREMENT = Setting::new("requirement", Requirement)
        .default_word("anybody").option("requirement");
    /// Higher priorities are served first.
    PRIORITY = Setting::new("priority", Whole(0, PRIORITY_MAX as u64)).default(0).option("priority");
    /// The agent that its callers want, and how long they wait for that agent alone.
    PREFER = Setting::new("prefer", Record(PREFER_FIELDS)).option_as("prefer", "AGENT:SECONDS");
    /// Lists of callers who are refused (603), who alone are let in, or who get a priority.
    LIST = Setting::new("list", List(&Record(LIST_FIELDS), Order::AsGiven, LISTS_PER_NUMBER_MAX))
        .options(Options::Several(&[
            Opt { name: "refuse", form: "LIST" },
            Opt { name: "only", form: "LIST" },
            Opt { name: "list-priority", form: "LIST=PRIORITY" },
        ]));
    /// When its calls are answered. With `by-agent`, callers wait in early media.
    ANSWER = Setting::new("answer", OneOf(&["at-once", BY_AGENT]))
        .default_word("at-once").option("answer").since(6);
    /// The call flow that its callers go through first.
    FLOW = Setting::new("flow", Name(Some(Kind::Flow))).option("flow").since(FLOWS_SINCE);
    /// The language of its prompts.
    LANGUAGE = Setting::new("language", Written(Syntax::Language))
        .default_word("en").option("language").since(FLOWS_SINCE);
}

settings! { PREFER_FIELDS:
    /// The wanted agent.
    PREFER_AGENT = Setting::new("agent", Name(Some(Kind::Agent))).required();
    /// The wait.
    PREFER_PATIENCE_MS = Setting::new("patience_ms", Millis(1, HOUR_MS)).required();
}

settings! { LIST_FIELDS:
    /// A list of `tandem callers`.
    LIST_NAME = Setting::new("list", Name(None)).required();
    /// Its callers are refused.
    LIST_REFUSE = Setting::new("refuse", Flag).one_for("what for");
    /// All others are refused, withheld numbers too.
    LIST_ONLY = Setting::new("only", Flag).one_for("what for");
    /// Its callers' priority. The last match counts.
    LIST_PRIORITY = Setting::new("priority", Whole(0, PRIORITY_MAX as u64)).one_for("what for");
}
