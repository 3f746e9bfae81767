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
    pub text: &'static str,
}

const fn row(
    name: &'static str,
    language: &'static str,
    id: u128,
    start: usize,
    bytes: usize,
    text: &'static str,
) -> Included {
    Included { name, language, id: SoundId(id.to_be_bytes()), start, bytes, text }
}

impl Included {
    /// True when its voice sounds like a machine.
    #[must_use]
    pub fn is_placeholder(&self) -> bool {
        table::PLACEHOLDERS.contains(&self.language)
    }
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::play::Audio;

    // Goal: the table is in the order that the search needs, and keeps the length that apply counts on.
    #[test]
    fn the_table_is_sorted_and_short() {
        assert!(ALL.is_sorted_by(|a, b| (a.name, a.language) < (b.name, b.language)));
        for prompt in ALL {
            let length_ms = prompt.bytes as u64 / Audio::BYTES_PER_MS;
            assert!((100..LENGTH_MS_MAX).contains(&length_ms), "{prompt:?}");
        }
    }

    // Goal: whatever Tandem says by itself, it can say in all three languages.
    #[test]
    fn own_prompts_are_there() {
        let (_, own) = include_str!("../speech.rs").split_once("pub mod own {").unwrap();
        let names: Vec<&str> = own.split('"').skip(1).step_by(2).collect();
        assert!(names.contains(&crate::speech::own::THANK_YOU));
        for name in names {
            let languages: Vec<&str> = named(name).map(|prompt| prompt.language).collect();
            assert_eq!(languages, ["de", "en", "es"], "{name}");
        }
    }
}
