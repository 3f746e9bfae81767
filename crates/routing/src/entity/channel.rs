//! Channels, and how many contacts of each an agent takes at once.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// By what a contact came. Calls have legs and need a phone; the others are answered in writing, by whatever
/// program the agent uses.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[repr(u8)]
pub enum Channel {
    /// A call.
    #[default]
    Voice,
    /// A conversation in writing.
    Chat,
    /// An e-mail.
    Email,
    /// Any other piece of work.
    Task,
}

impl Channel {
    /// How many there are.
    pub const COUNT: usize = Self::ALL.len();
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Voice, Self::Chat, Self::Email, Self::Task];

    /// The word by which people write the channel.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Voice => "voice",
            Self::Chat => "chat",
            Self::Email => "email",
            Self::Task => "task",
        }
    }
}

impl fmt::Display for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The channels without a phone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Written {
    Chat,
    Email,
    Task,
}

impl From<Written> for Channel {
    fn from(written: Written) -> Self {
        match written {
            Written::Chat => Self::Chat,
            Written::Email => Self::Email,
            Written::Task => Self::Task,
        }
    }
}

impl Channel {
    /// The channel as a written one; `None` for calls.
    #[must_use]
    pub const fn written(self) -> Option<Written> {
        match self {
            Self::Voice => None,
            Self::Chat => Some(Written::Chat),
            Self::Email => Some(Written::Email),
            Self::Task => Some(Written::Task),
        }
    }
}

/// A word that is no channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoChannel(String);

impl fmt::Display for NoChannel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} is not a channel; the channels are voice, chat, email and task", self.0)
    }
}

impl std::error::Error for NoChannel {}

impl FromStr for Channel {
    type Err = NoChannel;

    fn from_str(text: &str) -> Result<Self, NoChannel> {
        let named = Self::ALL.into_iter().find(|channel| channel.name() == text);
        named.ok_or_else(|| NoChannel(text.to_owned()))
    }
}

/// A set of channels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Channels(u8);

impl Channels {
    /// No channel.
    pub const NONE: Self = Self(0);

    /// One channel.
    #[must_use]
    pub const fn only(channel: Channel) -> Self {
        Self(1 << channel as u8)
    }

    /// True when this one is among them.
    #[must_use]
    pub const fn has(self, channel: Channel) -> bool {
        self.0 & Self::only(channel).0 != 0
    }

    /// True when there is none.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// True when all of these are among the others.
    #[must_use]
    pub const fn are_within(self, others: Self) -> bool {
        self.0 & !others.0 == 0
    }

    /// Each of them.
    pub fn iter(self) -> impl Iterator<Item = Channel> {
        Channel::ALL.into_iter().filter(move |channel| self.has(*channel))
    }
}

impl FromIterator<Channel> for Channels {
    fn from_iter<T: IntoIterator<Item = Channel>>(channels: T) -> Self {
        Self(channels.into_iter().fold(0, |all, one| all | Self::only(one).0))
    }
}

/// How many contacts of each channel somebody has at most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Most([u8; Channel::COUNT]);

impl Default for Most {
    /// One call at a time, and nothing else.
    fn default() -> Self {
        Self([1, 0, 0, 0])
    }
}

impl Most {
    #[must_use]
    pub const fn of(self, channel: Channel) -> u8 {
        self.0[channel as usize]
    }

    /// Sets that of one channel.
    pub fn set(&mut self, channel: Channel, most: u8) {
        self.0[channel as usize] = most;
    }
}

/// For each channel, the other channels that may interrupt an agent who has a contact of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct InterruptibleBy([Channels; Channel::COUNT]);

impl InterruptibleBy {
    /// The channels that may interrupt this one.
    #[must_use]
    pub const fn of(self, channel: Channel) -> Channels {
        self.0[channel as usize]
    }

    /// Sets the channels that may interrupt this one. [`Most`] limits contacts of the same channel.
    pub fn set(&mut self, channel: Channel, others: Channels) {
        self.0[channel as usize] = others.iter().filter(|other| *other != channel).collect();
    }
}

/// How many contacts of each channel an agent has at once, and which channels may interrupt which.
///
/// One rule: *an agent is offered a contact while they have fewer of its channel than their capacity, and while
/// its channel may interrupt every other channel that they have contacts of.*
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Capacity {
    /// How many of each.
    pub most: Most,
    pub interruptible_by: InterruptibleBy,
}

impl Capacity {
    /// How many contacts of a channel they have at most.
    #[must_use]
    pub const fn most(&self, channel: Channel) -> u8 {
        self.most.of(channel)
    }

    /// The other channels that may interrupt a contact of this one.
    #[must_use]
    pub const fn interruptible_by(&self, channel: Channel) -> Channels {
        self.interruptible_by.of(channel)
    }

    /// Channels of which they take contacts.
    #[must_use]
    pub fn channels(&self) -> Channels {
        Channel::ALL.into_iter().filter(|channel| self.most(*channel) > 0).collect()
    }

    /// True when they take calls alone, as most do.
    #[must_use]
    pub(crate) const fn is_calls_alone(&self) -> bool {
        matches!(self.most.0, [_, 0, 0, 0])
    }
}
