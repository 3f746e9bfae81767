//! The settings of an agent. Their phone's password is not a setting, so no file and no export holds it.

use super::{
    Kind, Opt, Options, Order, Setting, Shape,
    Shape::{List, Map, Name, OneOf, Record, Text, Whole, Written},
    Syntax,
    emergency::EMERGENCY_TRUNK_NAMES,
    outgoing::{BARRED, GRANTED_CLASSES, PREFIXES, SHORT},
    trunk::POLICIES,
};
use crate::limits::{
    ATTRIBUTES_PER_AGENT_MAX, CAPACITY_MAX, DISPLAY_NAME_LEN_MAX, LEVEL_MAX, QUEUES_PER_AGENT_MAX,
    RESERVE_LEVELS_MAX, SKILLS_PER_AGENT_MAX, SUPERVISED_TEAMS_MAX, TENANTS_MAX, TIER_LEVEL_MAX,
    TIER_POSITION_MAX,
};

const QUEUE: Shape = Name(Some(Kind::Queue));
const LEVELS: Shape = Map(&Name(None), &Whole(1, LEVEL_MAX as u64), SKILLS_PER_AGENT_MAX);
const CHANNEL: Shape = OneOf(&["voice", "chat", "email", "task"]);
const WRITTEN: Shape = Whole(0, CAPACITY_MAX as u64);

settings! { AGENT:
    /// The agent's name, which is also the SIP user that their own phone registers as.
    NAME = Setting::new("name", Name(None)).required().in_row();
    /// A name for people to read. It may have spaces and accents.
    DISPLAY_NAME = Setting::new("display_name", Text(DISPLAY_NAME_LEN_MAX))
        .option("display-name");
    /// A note about the agent.
    DESCRIPTION = Setting::new("description", Text(1_000)).option("description");
    /// The site where the agent works.
    SITE = Setting::new("site", Name(Some(Kind::Site))).required().option("site").in_row();
    /// The queues that the agent serves.
    QUEUES = Setting::new("queues", List(&QUEUE, Order::Unique, QUEUES_PER_AGENT_MAX))
        .option("queue").in_row();
    /// The agent's skills, each with a level, as `spanish=7`. A higher level is better.
    SKILLS = Setting::new("skills", LEVELS).option_as("skill", "SKILL=LEVEL").in_row();
    /// The agent's rank in a queue whose strategy is `linear`. The lowest level is asked first, and within a level the
    /// lowest position. Without a tier, both are 1.
    TIERS = Setting::new("tiers", Map(&QUEUE, &Record(TIER_FIELDS), QUEUES_PER_AGENT_MAX))
        .option_as("tier", "QUEUE=LEVEL[:POSITION]").in_row();
    /// Makes the agent a reserve of this level in a queue that they serve. They are asked only after a contact has
    /// waited for the queue's reserve time of that level.
    RESERVE = Setting::new(
        "reserve", Map(&QUEUE, &Whole(1, RESERVE_LEVELS_MAX as u64), QUEUES_PER_AGENT_MAX),
    ).option_as("reserve", "QUEUE=LEVEL").in_row();
    /// Facts about the agent that a requirement can ask for, as `team=red`.
    ATTRIBUTES = Setting::new("attributes", Map(&Name(None), &Name(None), ATTRIBUTES_PER_AGENT_MAX))
        .option_as("attribute", "NAME=VALUE").in_row();
    /// The other tenants that the agent also works for, each with the agent's queues and skills there.
    ABROAD = Setting::new("abroad", Map(&Name(None), &Record(ABROAD_FIELDS), TENANTS_MAX))
        .options(Options::Several(&[
            Opt { name: "abroad", form: "TENANT:QUEUE", help: ABROAD_QUEUES.help },
            Opt { name: "abroad-skill", form: "TENANT:SKILL=LEVEL", help: ABROAD_SKILLS.help },
        ])).in_row();
    /// How many contacts of a channel (`voice`, `chat`, `email` or `task`) the agent handles at once. Unless set, that
    /// is one call and nothing else.
    CAPACITY = Setting::new("capacity", Record(CAPACITY_FIELDS)).option_as("capacity", "CHANNEL=N").in_row();
    /// The channels that may interrupt another: with `chat=voice`, the agent gets calls while chatting. Unless set, the
    /// agent works on one channel at a time.
    INTERRUPTIBLE_BY = Setting::new(
        "interruptible_by", Map(&CHANNEL, &List(&CHANNEL, Order::AsGiven, 16), 4),
    ).option_as("interruptible-by", "CHANNEL=CHANNEL[,CHANNEL]").formerly("beside").in_row();
    /// The agent's extension. Colleagues dial it, and the agent signs in with it at a shared phone. It is unique within
    /// the tenant.
    NUMBER = Setting::new("number", Written(Syntax::Digits)).option("number");
    /// Whether the audio of the agent's calls is encrypted by SRTP, which is possible only over TLS. With `always`, their
    /// phones cannot register or call in clear.
    ENCRYPTION = Setting::new("encryption", OneOf(&POLICIES))
        .default_word("if-offered").option("encryption");
    /// Lets the agent listen to a colleague, by dialling `*56` and that colleague's number.
    MAY_SUPERVISE = Setting::new("may_supervise", Shape::Flag).option("may-supervise");
    /// The prefixes of outside numbers that the agent may call, as `+49`. A premium number needs a prefix inside its range.
    OUTSIDE_NUMBERS = Setting::new("outside_numbers", PREFIXES).option("outside-number");
    /// The classes of numbers that the agent may call, besides national ones.
    OUTSIDE_CLASSES = Setting::new("outside_classes", GRANTED_CLASSES).option("outside-class");
    /// Prefixes that are never called for this agent, whatever allows them: not by transfers, callbacks or flows either.
    BARRED_NUMBERS = Setting::new("barred_numbers", PREFIXES).option("barred-number");
    /// Classes of numbers that are never called for this agent, whatever allows them.
    BARRED_CLASSES = Setting::new("barred_classes", BARRED).option("barred-class");
    /// How many calls to outside numbers the agent may have at once, transfers and callbacks included.
    OUTSIDE_CALLS_MAX = Setting::new("outside_calls_max", Whole(0, 1_000_000))
        .unset_means("no limit").option("outside-calls-max");
    /// How many minutes those calls may last together in one day of UTC.
    OUTSIDE_MINUTES_MAX = Setting::new("outside_minutes_max", Whole(0, 100_000_000))
        .unset_means("no limit").option("outside-minutes-max");
    /// The queue for which the agent calls when they dial at their phone.
    CALLS_FOR = Setting::new("calls_for", Name(None))
        .unset_means("that of their wrap-up, or their oldest").option("calls-for");
    /// The street address where the agent's own phone stands, for emergency calls.
    ADDRESS = Setting::new("address", Text(300)).unset_means("the site's").option("address");
    /// The trunks that carry emergency calls from the agent's own phone, in the order in which they are tried.
    EMERGENCY_TRUNKS = Setting::new("emergency_trunks", EMERGENCY_TRUNK_NAMES)
        .unset_means("the site's").option("emergency-trunk");
    /// The number that those calls show. The carrier must know the address by it. A return call to it rings the phone.
    EMERGENCY_SHOWN_NUMBER = Setting::new("emergency_shown_number", Written(Syntax::Number))
        .unset_means("the site's").option("emergency-shown-number");
    /// The short numbers that the agent may call, as `116123`. They go to the carrier as they are dialled.
    SHORT_NUMBERS = Setting::new("short_numbers", SHORT).option("short-number");
    /// The number that the agent's calls show, such as their direct one. It must be one of the tenant's.
    SHOWN_NUMBER = Setting::new("shown_number", Name(None))
        .unset_means("that of the call's queue").option("shown-number");
    /// The name by which the identity provider knows the agent, as `amy.jones@example.net`. Letter case does not count.
    SIGN_ON_NAME = Setting::new("sign_on_name", Text(255))
        .unset_means("the agent's name").option("sign-on-name");
    /// The agent's team. Figures and records keep the team that the agent had at the time.
    TEAM = Setting::new("team", Name(Some(Kind::Team))).option("team");
    /// The teams to whose agents `may_supervise` lets this one listen. Each includes the teams below it.
    SUPERVISED_TEAMS = Setting::new("supervised_teams", List(&Name(Some(Kind::Team)), Order::Unique, SUPERVISED_TEAMS_MAX))
        .unset_means("all colleagues").option("supervised-team");
    /// Their SIP phone is asked to answer a campaign's calls by itself (RFC 5373). Predictive dialling needs this, or a browser.
    AUTO_ANSWER = Setting::new("auto_answer", Shape::Flag).option("auto-answer");
    /// Lets the agent's own phones register without TLS from any address. Otherwise they may do so only from private
    /// addresses, and from the sites' `own_networks`.
    REGISTER_IN_CLEAR = Setting::new("register_in_clear", Shape::Flag).option("register-in-clear")
        .since(crate::versions::SAFE_DEFAULTS_SINCE);
}

settings! { TIER_FIELDS:
    /// Agents of a lower level are asked first.
    TIER_LEVEL = Setting::new("level", Whole(1, TIER_LEVEL_MAX as u64)).default(1);
    /// Within a level, agents of a lower position are asked first.
    TIER_POSITION = Setting::new("position", Whole(1, TIER_POSITION_MAX as u64)).default(1);
}

settings! { ABROAD_FIELDS:
    /// The queues of another tenant that the agent also serves.
    ABROAD_QUEUES = Setting::new("queues", List(&Name(None), Order::Unique, QUEUES_PER_AGENT_MAX));
    /// The skills of another tenant that the agent has, each with a level.
    ABROAD_SKILLS = Setting::new("skills", LEVELS);
}

settings! { CAPACITY_FIELDS:
    /// How many calls the agent handles at once. 0: the agent gets no calls.
    VOICE = Setting::new("voice", Whole(0, 1)).default(1);
    /// How many chats the agent handles at once.
    CHAT = Setting::new("chat", WRITTEN).default(0);
    /// How many e-mails the agent handles at once.
    EMAIL = Setting::new("email", WRITTEN).default(0);
    /// How many tasks the agent handles at once. A voicemail is a task.
    TASK = Setting::new("task", WRITTEN).default(0);
}
