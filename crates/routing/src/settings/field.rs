//! The typed fields of rows and commands as values of settings. Extras need nothing here.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Value, Values, agent, number,
    queue::{self, LOADS, SITE_CHOICES},
};
use crate::{
    command::ServiceAbroad,
    entity::{Channel, InterruptibleBy, ListUse, Most, SiteChoice, Tier},
    name::Name,
    requirement::NamedRequirement,
    rules::{
        AfterDecline, Also, AtClose, Balance, CallbackRule, Hours, LastAgentRule, Load, Overflow,
        OwnRequirement, Step, Target, Trigger, Urgency,
    },
    strategy::Strategy,
    time::Millis,
};

/// A typed field.
pub(super) trait Field: Sized {
    /// `None` when leaving it out says the same.
    fn to_value(&self) -> Option<Value>;
    /// `None` when the value has another shape.
    fn from_value(value: &Value) -> Option<Self>;
}

/// Makes a [`Field`] of a record: what it is before anything is said, and the field of each setting.
macro_rules! record {
    ($type:ty, $blank:expr, { $($setting:path => $($field:tt).+;)+ }) => {
        impl Field for $type {
            fn to_value(&self) -> Option<Value> {
                let all = [$(($setting.key, self.$($field).+.to_value())),+];
                Some(Value::table(all.into_iter().filter_map(|(key, value)| Some((key, value?)))))
            }

            fn from_value(value: &Value) -> Option<Self> {
                let (values, mut record): (_, Self) = (value.as_table()?, $blank);
                $(if let Some(value) = values.get($setting.key) {
                    record.$($field).+ = Field::from_value(value)?;
                })+
                Some(record)
            }
        }
    };
}
pub(super) use record;

/// Stands for a required name until it is read.
pub(super) fn unnamed() -> Name {
    "-".parse().expect("a name of one character")
}

macro_rules! whole {
    ($($type:ty),*) => {$(
        impl Field for $type {
            fn to_value(&self) -> Option<Value> {
                Some(Value::Whole((*self).into()))
            }

            fn from_value(value: &Value) -> Option<Self> {
                value.as_whole()?.try_into().ok()
            }
        }
    )*};
}
whole!(u8, u16, u32);

macro_rules! text {
    ($($type:ty),*) => {$(
        impl Field for $type {
            fn to_value(&self) -> Option<Value> {
                Some(Value::Text(self.to_string()))
            }

            fn from_value(value: &Value) -> Option<Self> {
                value.as_text()?.parse().ok()
            }
        }
    )*};
}
text!(Name, String, char, Channel);

macro_rules! word {
    ($($type:ty: $words:expr),*) => {$(
        impl Field for $type {
            fn to_value(&self) -> Option<Value> {
                $words.iter().find(|(one, _)| one == self).map(|(_, word)| (*word).into())
            }

            fn from_value(value: &Value) -> Option<Self> {
                $words.iter().find(|(_, word)| Some(*word) == value.as_text()).map(|(one, _)| *one)
            }
        }
    )*};
}
word!(Strategy: Strategy::ALL, SiteChoice: SITE_CHOICES, Load: LOADS);

macro_rules! flag {
    ($($type:ty: $off:expr, $on:expr;)*) => {$(
        impl Field for $type {
            fn to_value(&self) -> Option<Value> {
                (*self != $off).then_some(Value::Flag(true))
            }

            fn from_value(value: &Value) -> Option<Self> {
                match value {
                    Value::Flag(true) => Some($on),
                    Value::Flag(false) => Some($off),
                    _ => None,
                }
            }
        }
    )*};
}
flag! {
    OwnRequirement: OwnRequirement::Kept, OwnRequirement::Dropped;
    AtClose: AtClose::Stay, AtClose::Leave;
}

impl Field for Millis {
    fn to_value(&self) -> Option<Value> {
        Some(Value::Whole(self.0))
    }

    fn from_value(value: &Value) -> Option<Self> {
        value.as_whole().map(Self)
    }
}

impl Field for NamedRequirement {
    fn to_value(&self) -> Option<Value> {
        Some(Value::Text(self.to_string()))
    }

    fn from_value(value: &Value) -> Option<Self> {
        match value.as_text()? {
            text if text.trim().is_empty() => Some(Self::anybody()),
            text => text.parse::<Self>().ok(),
        }
    }
}

impl<T: Field> Field for Option<T> {
    fn to_value(&self) -> Option<Value> {
        self.as_ref()?.to_value()
    }

    fn from_value(value: &Value) -> Option<Self> {
        T::from_value(value).map(Some)
    }
}

fn list(items: impl Iterator<Item = Option<Value>>) -> Option<Value> {
    Some(Value::List(items.flatten().collect())).filter(|list| !list.is_empty())
}

fn map<K: ToString>(pairs: impl Iterator<Item = (K, Option<Value>)>) -> Option<Value> {
    let pairs: Values = pairs.filter_map(|(key, value)| Some((key.to_string(), value?))).collect();
    (!pairs.is_empty()).then_some(Value::Table(pairs))
}

impl<T: Field> Field for Vec<T> {
    fn to_value(&self) -> Option<Value> {
        list(self.iter().map(T::to_value))
    }

    fn from_value(value: &Value) -> Option<Self> {
        value.as_list()?.iter().map(T::from_value).collect()
    }
}

impl Field for BTreeSet<Name> {
    fn to_value(&self) -> Option<Value> {
        list(self.iter().map(Name::to_value))
    }

    fn from_value(value: &Value) -> Option<Self> {
        value.as_list()?.iter().map(Name::from_value).collect()
    }
}

impl<T: Field> Field for BTreeMap<Name, T> {
    fn to_value(&self) -> Option<Value> {
        map(self.iter().map(|(name, value)| (name, value.to_value())))
    }

    fn from_value(value: &Value) -> Option<Self> {
        let pair = |(key, value): (&String, _)| Some((key.parse().ok()?, T::from_value(value)?));
        value.as_table()?.iter().map(pair).collect()
    }
}

/// Only the channels that differ from the default, which is one call and nothing else, are written.
impl Field for Most {
    fn to_value(&self) -> Option<Value> {
        let differs = |channel: &Channel| self.of(*channel) != Self::default().of(*channel);
        map(Channel::ALL.into_iter().filter(differs).map(|by| (by, self.of(by).to_value())))
    }

    fn from_value(value: &Value) -> Option<Self> {
        let mut all = Self::default();
        for (channel, most) in value.as_table()? {
            all.set(channel.parse().ok()?, u8::from_value(most)?);
        }
        Some(all)
    }
}

impl Field for InterruptibleBy {
    fn to_value(&self) -> Option<Value> {
        let others = |by: Channel| list(self.of(by).iter().map(|other| other.to_value()));
        map(Channel::ALL.into_iter().map(|by| (by, others(by))))
    }

    fn from_value(value: &Value) -> Option<Self> {
        let mut all = Self::default();
        for (channel, others) in value.as_table()? {
            let others = Vec::<Channel>::from_value(others)?;
            all.set(channel.parse().ok()?, others.into_iter().collect());
        }
        Some(all)
    }
}

record!(AfterDecline, Self::default(), {
    queue::NOT_ANSWERED_MS => not_answered;
    queue::REFUSED_MS => refused;
    queue::BUSY_MS => busy;
    queue::UNREACHABLE_MS => unreachable;
});
record!(Urgency, Self { after: Millis(1), advance: Millis(1) }, {
    queue::URGENCY_AFTER_MS => after;
    queue::URGENCY_ADVANCE_MS => advance;
});
record!(LastAgentRule, Self { patience: Millis(1), remembered: Millis(1) }, {
    queue::LAST_AGENT_PATIENCE_MS => patience;
    queue::LAST_AGENT_REMEMBERED_MS => remembered;
});
record!(
    Step<NamedRequirement>,
    Self { after: Millis(1), requirement: NamedRequirement::anybody(), own: OwnRequirement::Kept },
    {
        queue::STEP_AFTER_MS => after;
        queue::STEP_REQUIREMENT => requirement;
        queue::STEP_DROP_OWN => own;
    }
);
record!(Hours<Name>, Self { calendar: unnamed(), at_close: AtClose::Stay }, {
    queue::HOURS_CALENDAR => calendar;
    queue::LEAVE_AT_CLOSE => at_close;
});
record!(Balance, Self::default(), {
    queue::BALANCE_BY => by;
    queue::HYSTERESIS_PERCENT => hysteresis_percent;
    queue::MOVES_PER_MINUTE_MAX => moves_per_minute_max;
});
record!(Also<Name>, Self { queue: unnamed(), after: queue::ALSO_AFTER_MS.millis() }, {
    queue::ALSO_QUEUE => queue;
    queue::ALSO_AFTER_MS => after;
});
record!(CallbackRule, Self::default(), {
    queue::CALLBACK_KEY => key;
    queue::CALLBACK_TRIES => tries;
    queue::CALLBACK_PAUSE_MS => pause;
    queue::CALLBACK_RING_MS => ring;
    queue::CALLBACK_WITHIN_MS => within;
});
record!((Name, Millis), (unnamed(), Millis(1)), {
    number::PREFER_AGENT => 0;
    number::PREFER_PATIENCE_MS => 1;
});
record!(ServiceAbroad, Self::default(), {
    agent::ABROAD_QUEUES => queues;
    agent::ABROAD_SKILLS => skills;
});
record!(Tier, Self::default(), {
    agent::TIER_LEVEL => level;
    agent::TIER_POSITION => position;
});

const SET: Value = Value::Flag(true);

impl Field for Overflow<Name> {
    fn to_value(&self) -> Option<Value> {
        let when = match self.when {
            Trigger::Waited(after) => (queue::OVERFLOW_WAITED_MS.key, after.to_value()?),
            Trigger::Length(length) => (queue::OVERFLOW_LENGTH.key, length.to_value()?),
            Trigger::ExpectedWait(wait) => (queue::OVERFLOW_EXPECTED_WAIT_MS.key, wait.to_value()?),
            Trigger::Unstaffed => (queue::OVERFLOW_UNSTAFFED.key, SET),
            Trigger::Closed => (queue::OVERFLOW_CLOSED.key, SET),
        };
        let to = match &self.to {
            Target::Queue(to) => (queue::OVERFLOW_TO.key, to.to_value()?),
            Target::Away => (queue::OVERFLOW_AWAY.key, SET),
        };
        Some(Value::table([when, to]))
    }

    fn from_value(value: &Value) -> Option<Self> {
        let when = if let Some(after) = value.get(queue::OVERFLOW_WAITED_MS.key) {
            Trigger::Waited(Field::from_value(after)?)
        } else if let Some(length) = value.get(queue::OVERFLOW_LENGTH.key) {
            Trigger::Length(Field::from_value(length)?)
        } else if let Some(wait) = value.get(queue::OVERFLOW_EXPECTED_WAIT_MS.key) {
            Trigger::ExpectedWait(Field::from_value(wait)?)
        } else if value.get(queue::OVERFLOW_UNSTAFFED.key) == Some(&SET) {
            Trigger::Unstaffed
        } else {
            Trigger::Closed
        };
        let to = match value.get(queue::OVERFLOW_TO.key) {
            Some(to) => Target::Queue(Field::from_value(to)?),
            None => Target::Away,
        };
        Some(Self { when, to })
    }
}

impl Field for (Name, ListUse) {
    fn to_value(&self) -> Option<Value> {
        let rule = match self.1 {
            ListUse::Refuse => (number::LIST_REFUSE.key, SET),
            ListUse::Only => (number::LIST_ONLY.key, SET),
            ListUse::Priority(priority) => (number::LIST_PRIORITY.key, priority.to_value()?),
        };
        Some(Value::table([(number::LIST_NAME.key, self.0.to_value()?), rule]))
    }

    fn from_value(value: &Value) -> Option<Self> {
        let rule = match value.get(number::LIST_PRIORITY.key) {
            Some(priority) => ListUse::Priority(Field::from_value(priority)?),
            None if value.get(number::LIST_ONLY.key) == Some(&SET) => ListUse::Only,
            None => ListUse::Refuse,
        };
        let list = value.get(number::LIST_NAME.key).map_or(Some(unnamed()), Field::from_value)?;
        Some((list, rule))
    }
}
