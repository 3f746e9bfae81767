//! Options of the first release whose notation does not follow from their shape. Each function gives `None` for all
//! other options.

use tandem_routing::settings::{Setting, Shape, Value, agent, number, queue};

use super::{Unread, write};

const SET: Value = Value::Flag(true);

/// When a contact overflows, by the word for it.
const TRIGGERS: [(&str, &Setting); 5] = [
    ("waited", &queue::OVERFLOW_WAITED_MS),
    ("length", &queue::OVERFLOW_LENGTH),
    ("expected", &queue::OVERFLOW_EXPECTED_WAIT_MS),
    ("unstaffed", &queue::OVERFLOW_UNSTAFFED),
    ("closed", &queue::OVERFLOW_CLOSED),
];

fn field(setting: &'static Setting, text: &str) -> Result<(&'static str, Value), Unread> {
    Ok((setting.key, super::read(&setting.shape, text)?))
}

fn item(fields: impl IntoIterator<Item = (&'static str, Value)>) -> Value {
    Value::List(vec![Value::table(fields)])
}

pub(super) fn read(option: &str, text: &str) -> Option<Result<Value, Unread>> {
    let list = |name: &str, rule| item([(number::LIST_NAME.key, name.into()), rule]);
    let split = |sign| text.split_once(sign).ok_or(Unread::Form);
    let abroad = |part| {
        let (tenant, rest) = split(':')?;
        Ok(Value::table([(tenant, Value::table([field(part, rest)?]))]))
    };
    Some(match option {
        "step" => split(':').and_then(step),
        "overflow" => split('=').and_then(overflow),
        "refuse" => Ok(list(text, (number::LIST_REFUSE.key, SET))),
        "only" => Ok(list(text, (number::LIST_ONLY.key, SET))),
        "list-priority" => split('=')
            .and_then(|(name, level)| Ok(list(name, field(&number::LIST_PRIORITY, level)?))),
        "abroad" => abroad(&agent::ABROAD_QUEUES),
        "abroad-skill" => abroad(&agent::ABROAD_SKILLS),
        _ => return None,
    })
}

fn step((after, asked): (&str, &str)) -> Result<Value, Unread> {
    let kept = asked.strip_suffix('!');
    let fields = [
        field(&queue::STEP_AFTER_MS, after)?,
        field(&queue::STEP_REQUIREMENT, kept.unwrap_or(asked))?,
    ];
    Ok(item(fields.into_iter().chain(kept.map(|_| (queue::STEP_DROP_OWN.key, SET)))))
}

fn overflow((when, to): (&str, &str)) -> Result<Value, Unread> {
    let unknown = || {
        let form = "write it as waited:20=other, length:50=other, expected:300=other, closed=other or unstaffed=away";
        Unread::Because(form.to_owned())
    };
    let (word, amount) =
        when.split_once(':').map_or((when, None), |(word, rest)| (word, Some(rest)));
    let (_, trigger) =
        TRIGGERS.into_iter().find(|(known, _)| *known == word).ok_or_else(unknown)?;
    let when = match (trigger.shape, amount) {
        (Shape::Flag, None) => (trigger.key, SET),
        (Shape::Flag, Some(_)) | (_, None) => return Err(unknown()),
        (_, Some(amount)) => field(trigger, amount)?,
    };
    let to = match to {
        "away" | "" => (queue::OVERFLOW_AWAY.key, SET),
        to => field(&queue::OVERFLOW_TO, to)?,
    };
    Ok(item([when, to]))
}

/// A step is known by its time, a skill by its name.
pub(super) fn read_removal(option: &str, text: &str) -> Option<Value> {
    let before = |text: &str, sign| text.split(sign).next().unwrap_or(text).to_owned();
    match option {
        "step" => Some(item([field(&queue::STEP_AFTER_MS, &before(text, ':')).ok()?])),
        "abroad" => read(option, text)?.ok(),
        "abroad-skill" => {
            let (tenant, skill) = text.split_once(':')?;
            let skills = Value::List(vec![Value::Text(before(skill, '='))]);
            Some(Value::table([(tenant, Value::table([(agent::ABROAD_SKILLS.key, skills)]))]))
        }
        _ => None,
    }
}

pub(super) fn items(option: &str, value: &Value) -> Option<Vec<String>> {
    let text =
        |item: &Value, setting: &Setting| Some(write(&setting.shape, item.get(setting.key)?));
    let each = |show: &dyn Fn(&Value) -> Option<String>| {
        Some(value.as_list()?.iter().filter_map(show).collect())
    };
    let list =
        |rule: &Setting| each(&|item| item.get(rule.key).and(text(item, &number::LIST_NAME)));
    let tenants = value.as_table().into_iter().flatten();
    match option {
        "step" => each(&|step| {
            let drop = if step.get(queue::STEP_DROP_OWN.key).is_some() { "!" } else { "" };
            Some(format!(
                "{}:{}{drop}",
                text(step, &queue::STEP_AFTER_MS)?,
                text(step, &queue::STEP_REQUIREMENT)?
            ))
        }),
        "overflow" => each(&|rule| {
            let (word, trigger) =
                TRIGGERS.into_iter().find(|(_, it)| rule.get(it.key).is_some())?;
            let to = text(rule, &queue::OVERFLOW_TO).unwrap_or_else(|| "away".to_owned());
            Some(match trigger.shape {
                Shape::Flag => format!("{word}={to}"),
                _ => format!("{word}:{}={to}", text(rule, trigger)?),
            })
        }),
        "refuse" => list(&number::LIST_REFUSE),
        "only" => list(&number::LIST_ONLY),
        "list-priority" => each(&|rule| {
            Some(format!(
                "{}={}",
                text(rule, &number::LIST_NAME)?,
                text(rule, &number::LIST_PRIORITY)?
            ))
        }),
        "abroad" => {
            let queues = tenants.flat_map(|(tenant, service)| {
                let queues = service.get(agent::ABROAD_QUEUES.key).and_then(Value::as_list);
                queues
                    .into_iter()
                    .flatten()
                    .filter_map(move |it| Some(format!("{tenant}:{}", it.as_text()?)))
            });
            Some(queues.collect())
        }
        "abroad-skill" => {
            let skills = tenants.flat_map(|(tenant, service)| {
                let skills = service.get(agent::ABROAD_SKILLS.key).and_then(Value::as_table);
                let skills = skills.into_iter().flatten();
                skills.filter_map(move |(skill, level)| {
                    Some(format!("{tenant}:{skill}={}", level.as_whole()?))
                })
            });
            Some(skills.collect())
        }
        _ => None,
    }
}
