//! Gives one spelling to the titles and cells that people read as the same.

use std::{borrow::Cow, ops::RangeInclusive};

use icu_normalizer::DecomposingNormalizerBorrowed;

/// The marks that strike a letter out come later in Unicode. They stay, because they may take a word back.
const ACCENTS: RangeInclusive<char> = '\u{300}'..='\u{328}';

/// Without accents, and with plain letters for wide ones. The Cyrillic й becomes и.
pub(super) fn unaccented(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    // This sign would become the word "No".
    let signs = text.chars().filter(|sign| *sign != '№');
    let apart = DecomposingNormalizerBorrowed::new_nfkd().normalize_iter(signs);
    Cow::Owned(apart.filter(|sign| !ACCENTS.contains(sign)).collect::<String>())
}

/// The same in lower case. The lists of known words are written like this.
pub(super) fn folded(text: &str) -> String {
    unaccented(text).to_lowercase()
}
