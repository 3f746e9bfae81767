//! The prompts that come with Tandem. `prompts/make.py` writes the table; the node has the audio.

#[rustfmt::skip]
mod table;

use crate::{play::SoundId, speech::Language};

/// No prompt of the first set is as long, in any release.
pub const LENGTH_MS_MAX: u64 = 10_000;

/// One prompt in one language.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Included {
    pub name: &'static str,
    pub language: &'static str,
    pub id: SoundId,
    /// Where it begins in its language's packed audio.
    pub start: usize,
    pub bytes: usize,
}

/// All of them, by name and language.
pub static ALL: &[Included] = table::ALL;

/// The prompts of this name, in every language that has it.
pub fn named(name: &str) -> impl Iterator<Item = &'static Included> {
    let first = ALL.partition_point(|prompt| prompt.name < name);
    ALL.iter().skip(first).take_while(move |prompt| prompt.name == name)
}

/// The prompt in this language, whatever its region.
#[must_use]
pub fn sound(language: &Language, name: &str) -> Option<SoundId> {
    named(name).find(|prompt| prompt.language == language.primary()).map(|prompt| prompt.id)
}
