//! The settings of a call flow, and the flow that they describe.

use std::collections::BTreeMap;

use tandem_flow::{
    check::Flaw,
    graph::{Action, Announce, AskStep, Collect, Flow, Secrecy, Set, Step, Tries},
    limits::{
        ANSWERS_MAX, ATTRIBUTE_LEN_MAX, ATTRIBUTES_MAX, DIGITS_MAX, PROMPTS_MAX, STEPS_MAX,
        TRIES_MAX, USUAL_TRIES,
    },
};

use super::{
    Kind, Order, Setting, Shape,
    Shape::{Flag, List, Map, Millis, Name, OneOf, Record, Requirement, Text, Whole, Written},
    Syntax, Value, Values,
    queue::PHONE_KEYS,
};
use crate::{limits::PRIORITY_MAX, versions::SAFE_DEFAULTS_SINCE};

pub(super) const PROMPTS: Shape = List(&Written(Syntax::Prompt), Order::AsGiven, PROMPTS_MAX);
const ACTION: &str = "action";
const DIGITS: Shape = Whole(1, DIGITS_MAX as u64);
const KEYS_WITHIN_MS: u32 = 5_000;
const ANSWER_WITHIN_MS: u32 = 3_000;
const RING_MS: u32 = 30_000;

settings! { FLOW:
    /// The flow's name.
    NAME = Setting::new("name", Name(None)).required().in_row();
    /// The flow's steps. Callers begin at the first.
    STEP = Setting::new("step", List(&Record(STEP_FIELDS), Order::Unique, STEPS_MAX))
        .required();
}

settings! { STEP_FIELDS:
    /// The step's name, by which other steps lead to it.
    STEP_NAME = Setting::new("name", Name(None)).required();
    /// Plays these prompts, and ignores keys.
    SAY = Setting::new("say", PROMPTS).one_for(ACTION);
    /// Says nothing for this long, and ignores keys.
    PAUSE_MS = Setting::new("pause_ms", Millis(100, 10_000)).one_for(ACTION);
    /// Plays these prompts, and goes to the step that `keys` gives for the caller's key.
    MENU = Setting::new("menu", PROMPTS).one_for(ACTION);
    /// Plays these prompts, and collects digits into an attribute with the step's name.
    COLLECT = Setting::new("collect", PROMPTS).one_for(ACTION);
    /// Goes to `next` while this calendar is open, and to `otherwise` while it is closed.
    HOURS = Setting::new("hours", Name(Some(Kind::Calendar))).one_for(ACTION);
    /// Goes to `next` if the caller is on this list of callers, and to `otherwise` if not.
    LIST = Setting::new("list", Name(None)).one_for(ACTION);
    /// Sets the call's language, requirement, priority or attributes.
    SET = Setting::new("set", Record(SET_FIELDS)).one_for(ACTION);
    /// Posts the call's details to this HTTPS address, and goes to the step that `answers` gives for the reply.
    ASK = Setting::new("ask", Written(Syntax::Url)).one_for(ACTION);
    /// Puts the caller into this queue.
    QUEUE = Setting::new("queue", Name(Some(Kind::Queue))).one_for(ACTION);
    /// Sends the caller to another number of the center, or to an outside number through a trunk.
    TRANSFER = Setting::new("transfer", Name(None)).one_for(ACTION);
    /// Sends the caller to the agent, or the number of the center, that this attribute holds. Usually a `collect` step
    /// of this name has asked for the extension.
    DIAL = Setting::new("dial", Name(None)).one_for(ACTION);
    /// Records a message, which then waits in this queue as a task.
    VOICEMAIL = Setting::new("voicemail", Name(Some(Kind::Queue))).one_for(ACTION);
    /// Ends the call.
    HANG_UP = Setting::new("hang_up", Flag).one_for(ACTION);
    /// Lets the caller record the announcement that all callers hear, or switches it off.
    ANNOUNCE = Setting::new("announce", OneOf(&["record", "off"])).one_for(ACTION);
    /// The step that follows when this one succeeds.
    NEXT = Setting::new("next", Name(None)).unset_means("the step below");
    /// The step that follows when this one fails.
    OTHERWISE = Setting::new("otherwise", Name(None)).unset_means("the number's queue");
    /// For `menu`, `collect` and `voicemail`: how often the caller is asked.
    TRIES = Setting::new("tries", Whole(1, TRIES_MAX as u64)).default(USUAL_TRIES as u64);
    /// For `menu` and `collect`: the step that follows if the caller pressed nothing in the last try.
    NO_INPUT = Setting::new("no_input", Name(None)).unset_means("as otherwise");
    /// For `menu` and `collect`: the step that follows if the caller's last try was wrong.
    WRONG_INPUT = Setting::new("wrong_input", Name(None)).unset_means("as otherwise");
    /// For `menu`: the step to which each key leads.
    KEYS = Setting::new("keys", Map(&OneOf(PHONE_KEYS), &Name(None), PHONE_KEYS.len()));
    /// For `ask`: the step to which each answer leads.
    ANSWERS = Setting::new("answers", Map(&Name(None), &Name(None), ANSWERS_MAX));
    /// For `collect`: the fewest digits that are a valid entry.
    DIGITS_MIN = Setting::new("digits_min", DIGITS).default(1);
    /// For `collect`: the entry ends by itself after this many digits.
    DIGITS_MOST = Setting::new("digits_max", DIGITS).default(DIGITS_MAX as u64);
    /// For `collect`: the digits are not stored, and go only to the next `ask`.
    SECRET = Setting::new("secret", Flag);
    /// For `collect` and `ask`: keeps digits and attributes that look like the number of a payment card. Without it, such
    /// digits are a wrong input, and such an attribute is dropped.
    TAKES_CARD_LIKE = Setting::new("takes_card_like", Flag).since(SAFE_DEFAULTS_SINCE);
    /// How long the step waits. Unless set, `menu` and `collect` wait 5 s for a key, `ask` 3 s for the reply,
    /// `transfer` 30 s for an answer, and `dial` 30 s for the agent.
    TIMEOUT_MS = Setting::new("timeout_ms", Millis(500, 60_000));
    /// For `voicemail`: the prompts that play before the beep.
    GREETING = Setting::new("greeting", PROMPTS);
}

settings! { SET_FIELDS:
    /// The language of the prompts that follow, as `de`.
    LANGUAGE = Setting::new("language", Written(Syntax::Language));
    /// A requirement that the agent must meet in addition to the queue's.
    SKILL = Setting::new("skill", Requirement);
    /// The caller's priority, in place of the number's.
    PRIORITY = Setting::new("priority", Whole(0, PRIORITY_MAX as u64));
    /// Names and values that go with the call, for agents and programs to read.
    ATTRIBUTES = Setting::new("attributes", Map(&Name(None), &Text(ATTRIBUTE_LEN_MAX), ATTRIBUTES_MAX));
}

/// The settings that only some steps have, and those steps.
const BELONGS_TO: &[(&Setting, &[&str])] = &[
    (&NEXT, &["say", "pause_ms", "collect", "hours", "list", "set", "ask"]),
    (
        &OTHERWISE,
        &["menu", "collect", "hours", "list", "ask", "queue", "transfer", "dial", "voicemail"],
    ),
    (&TRIES, &["menu", "collect", "voicemail"]),
    (&NO_INPUT, &["menu", "collect"]),
    (&WRONG_INPUT, &["menu", "collect"]),
    (&KEYS, &["menu"]),
    (&ANSWERS, &["ask"]),
    (&DIGITS_MIN, &["collect"]),
    (&DIGITS_MOST, &["collect"]),
    (&SECRET, &["collect"]),
    (&TAKES_CARD_LIKE, &["collect", "ask"]),
    (&TIMEOUT_MS, &["menu", "collect", "ask", "transfer", "dial"]),
    (&GREETING, &["voicemail"]),
];

/// The flow that checked values describe.
#[must_use]
pub fn flow_of(values: &Values) -> Flow {
    Flow { steps: steps(values).iter().map(step_of).collect() }
}

/// What is wrong with a flow whose single values fit.
#[must_use]
pub fn flaws(values: &Values) -> Vec<Flaw> {
    let flow = flow_of(values);
    let mut flaws = flow.flaws();
    for (at, (step, said)) in flow.steps.iter().zip(steps(values)).enumerate() {
        let word = step.action.word();
        for (setting, owners) in BELONGS_TO {
            if said.get(setting.key).is_some() && !owners.contains(&word) {
                let (name, key, owners) = (&step.name, setting.key, owners.join(", "));
                let text = format!("step {name}: {word} has no {key}; that belongs to {owners}");
                flaws.push(Flaw { step: at, key, entry: None, text });
            }
        }
    }
    flaws
}

/// # Errors
/// The first flaw.
pub(super) fn check(values: &Values) -> Result<(), String> {
    if steps(values).is_empty() {
        return Err("a flow needs at least one step".to_owned());
    }
    flaws(values).into_iter().next().map_or(Ok(()), |flaw| Err(flaw.text))
}

fn steps(values: &Values) -> &[Value] {
    values.get(STEP.key).and_then(Value::as_list).unwrap_or_default()
}

/// The texts of a list.
pub(crate) fn texts(list: Option<&Value>) -> Vec<String> {
    let items = list.and_then(Value::as_list).into_iter().flatten();
    items.filter_map(Value::as_text).map(str::to_owned).collect()
}

/// The texts of a table, by their keys.
pub(crate) fn pairs<K: std::str::FromStr + Ord>(table: Option<&Value>) -> BTreeMap<K, String> {
    let pairs = table.and_then(Value::as_table).into_iter().flatten();
    pairs.filter_map(|(key, text)| Some((key.parse().ok()?, text.as_text()?.to_owned()))).collect()
}

pub(super) fn text(record: &Value, setting: &Setting) -> Option<String> {
    record.get(setting.key)?.as_text().map(str::to_owned)
}

pub(super) fn whole<T: TryFrom<u64>>(record: &Value, setting: &Setting) -> Option<T> {
    record.get(setting.key)?.as_whole()?.try_into().ok()
}

fn step_of(said: &Value) -> Step {
    Step {
        name: text(said, &STEP_NAME).unwrap_or_default(),
        action: action_of(said).unwrap_or(Action::HangUp),
        next: text(said, &NEXT),
        otherwise: text(said, &OTHERWISE),
        tries: Tries {
            count: whole(said, &TRIES).unwrap_or(USUAL_TRIES),
            no_input: text(said, &NO_INPUT),
            wrong_input: text(said, &WRONG_INPUT),
        },
        takes_card_like: said.get(TAKES_CARD_LIKE.key) == Some(&Value::Flag(true)),
    }
}

fn action_of(said: &Value) -> Option<Action> {
    let prompts = |setting: &Setting| said.get(setting.key).map(|list| texts(Some(list)));
    let timeout_ms = |usual| whole(said, &TIMEOUT_MS).unwrap_or(usual);
    let menu = |prompts| Action::Menu {
        prompts,
        keys: pairs(said.get(KEYS.key)),
        timeout_ms: timeout_ms(KEYS_WITHIN_MS),
    };
    let collect = |prompts| {
        let is_secret = said.get(SECRET.key) == Some(&Value::Flag(true));
        Action::Collect(Collect {
            prompts,
            digits_min: whole(said, &DIGITS_MIN).unwrap_or(1),
            digits_max: whole(said, &DIGITS_MOST).unwrap_or(DIGITS_MAX),
            timeout_ms: timeout_ms(KEYS_WITHIN_MS),
            secrecy: if is_secret { Secrecy::Secret } else { Secrecy::Open },
        })
    };
    let set = |set: &Value| {
        Action::Set(Set {
            language: text(set, &LANGUAGE).and_then(|tag| tag.parse().ok()),
            requirement: text(set, &SKILL),
            priority: whole(set, &PRIORITY),
            attributes: pairs(set.get(ATTRIBUTES.key)),
        })
    };
    let ask = |url| {
        let answers = pairs(said.get(ANSWERS.key));
        Action::Ask(AskStep { url, timeout_ms: timeout_ms(ANSWER_WITHIN_MS), answers })
    };
    let transfer = |to| Action::Transfer { to, ring_ms: timeout_ms(RING_MS) };
    let dial = |attribute| Action::Dial { attribute, wait_ms: timeout_ms(RING_MS) };
    let voicemail = |queue| Action::Voicemail { queue, prompts: texts(said.get(GREETING.key)) };
    let announce =
        |word| Action::Announce(if word == "off" { Announce::Off } else { Announce::Record });
    prompts(&SAY)
        .map(Action::Say)
        .or_else(|| whole(said, &PAUSE_MS).map(|ms| Action::Pause { ms }))
        .or_else(|| prompts(&MENU).map(menu))
        .or_else(|| prompts(&COLLECT).map(collect))
        .or_else(|| text(said, &HOURS).map(Action::Hours))
        .or_else(|| text(said, &LIST).map(Action::List))
        .or_else(|| said.get(SET.key).map(set))
        .or_else(|| text(said, &ASK).map(ask))
        .or_else(|| text(said, &QUEUE).map(Action::Queue))
        .or_else(|| text(said, &TRANSFER).map(transfer))
        .or_else(|| text(said, &DIAL).map(dial))
        .or_else(|| text(said, &VOICEMAIL).map(voicemail))
        .or_else(|| text(said, &ANNOUNCE).map(announce))
}
