//! The settings of an agent. The password of their phone is none: no file and no export holds it.

use super::{
    Kind, Opt, Options, Order, Setting, Shape,
    Shape::{List, Map, Name, OneOf, Record, Text, Whole, Written},
    Syntax,
};
use crate::limits::{
    ATTRIBUTES_PER_AGENT_MAX, CAPACITY_MAX, DISPLAY_NAME_LEN_MAX, LEVEL_MAX, QUEUES_PER_AGENT_MAX,
    RESERVE_LEVELS_MAX, SKILLS_PER_AGENT_MAX, TENANTS_MAX, TIER_LEVEL_MAX, TIER_POSITION_MAX,
};

const QUEUE: Shape = Name(Some(Kind::Queue));
const LEVELS: Shape = Map(&Name(None), &Whole(1, LEVEL_MAX as u64), SKILLS_PER_AGENT_MAX);
const CHANNEL: Shape = OneOf(&["voice", "chat", "email", "task"]);
const WRITTEN: Shape = Whole(0, CAPACITY_MAX as u64);

settings! { AGENT:
    /// The agent's name, and the user of their phone.
    NAME = Setting::new("name", Name(None)).required();
    /// The name that people read.
    DISPLAY_NAME = Setting::new("display_name", Text(DISPLAY_NAME_LEN_MAX))
        .option("display-name").since(5);
    /// A note about the agent.
    DESCRIPTION = Setting::new("description", Text(1_000)).option("description").since(5);
    /// Where they sit.
    SITE = Setting::new("site", Name(Some(Kind::Site))).required().option("site");
    /// The queues that they serve.
    QUEUES = Setting::new("queues", List(&QUEUE, Order::Unique, QUEUES_PER_AGENT_MAX))
        .option("queue");
    /// Their skills, each with a level.
    SKILLS = Setting::new("skills", LEVELS).option_as("skill", "SKILL=LEVEL");
    /// Their place in queues with the strategy `linear`.
    TIERS = Setting::new("tiers", Map(&QUEUE, &Record(TIER_FIELDS), QUEUES_PER_AGENT_MAX))
        .option_as("tier", "QUEUE=LEVEL[:POSITION]");
    /// Their reserve level in queues that ask them only after a wait.
    RESERVE = Setting::new(
        "reserve", Map(&QUEUE, &Whole(1, RESERVE_LEVELS_MAX as u64), QUEUES_PER_AGENT_MAX),
    ).option_as("reserve", "QUEUE=LEVEL");
    /// Other facts that requirements may ask for, as `team=red`.
    ATTRIBUTES = Setting::new("attributes", Map(&Name(None), &Name(None), ATTRIBUTES_PER_AGENT_MAX))
        .option_as("attribute", "NAME=VALUE");
    /// The queues and skills that they have at other tenants.
    ABROAD = Setting::new("abroad", Map(&Name(None), &Record(ABROAD_FIELDS), TENANTS_MAX))
        .options(Options::Several(&[
            Opt { name: "abroad", form: "TENANT:QUEUE" },
            Opt { name: "abroad-skill", form: "TENANT:SKILL=LEVEL" },
        ]));
    /// How many contacts of each channel they handle at once.
    CAPACITY = Setting::new("capacity", Record(CAPACITY_FIELDS)).option_as("capacity", "CHANNEL=N");
    /// Which other channels may interrupt a channel, as `chat=voice`.
    INTERRUPTIBLE_BY = Setting::new(
        "interruptible_by", Map(&CHANNEL, &List(&CHANNEL, Order::AsGiven, 16), 4),
    ).option_as("interruptible-by", "CHANNEL=CHANNEL[,CHANNEL]").formerly("beside");
    /// Colleagues dial it, and the agent signs in with it. Unique in the tenant.
    NUMBER = Setting::new("number", Written(Syntax::Digits)).option("number").since(6);
}

settings! { TIER_FIELDS:
    /// Lower levels first.
    TIER_LEVEL = Setting::new("level", Whole(1, TIER_LEVEL_MAX as u64)).default(1);
    /// Within a level, lower first.
    TIER_POSITION = Setting::new("position", Whole(1, TIER_POSITION_MAX as u64)).default(1);
}

settings! { ABROAD_FIELDS:
    /// That tenant's queues.
    ABROAD_QUEUES = Setting::new("queues", List(&Name(None), Order::Unique, QUEUES_PER_AGENT_MAX));
    /// That tenant's skills.
    ABROAD_SKILLS = Setting::new("skills", LEVELS);
}

settings! { CAPACITY_FIELDS:
    /// Calls.
    VOICE = Setting::new("voice", Whole(0, 1)).default(1);
    /// Chats.
    CHAT = Setting::new("chat", WRITTEN).default(0);
    /// E-mails.
    EMAIL = Setting::new("email", WRITTEN).default(0);
    /// Tasks.
    TASK = Setting::new("task", WRITTEN).default(0);
}
