//! How each language puts numbers together from the prompts of the first set.

use crate::speech::Language;

/// The prompts that say a number from 1 to 999. Languages without a grammar of their own use the English one.
pub(crate) fn number(language: &Language, number: u32) -> Vec<String> {
    let word = |number: u32| format!("number-{number}");
    // "einund", "treinta y", "ciento": the form that something follows.
    let leading = |number: u32| format!("number-{number}-and");
    let (rest, ones) = (number % 100, number % 10);
    let (hundreds, tens) = (number - rest, rest - ones);
    let mut words = match (language.primary(), hundreds) {
        (_, 0) => vec![],
        ("es", 100) if rest > 0 => vec![leading(100)],
        _ => vec![word(hundreds)],
    };
    words.extend(match (language.primary(), rest) {
        (_, 0) => vec![],
        (_, ..20) | ("es", ..30) => vec![word(rest)],
        _ if ones == 0 => vec![word(tens)],
        ("de", _) => vec![leading(ones), word(tens)],
        ("es", _) => vec![leading(tens), word(ones)],
        _ => vec![word(tens), word(ones)],
    });
    words
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::{
        first_set,
        speech::{PLACE_MAX, Phrase, WAIT_MINUTES},
    };

    /// The words of a phrase; fails if the language lacks a prompt.
    fn said(tag: &str, phrase: &Phrase) -> String {
        let text = |name: &String| {
            let found = first_set::named(name).find(|prompt| tag.starts_with(prompt.language));
            found.expect(name).text
        };
        phrase.prompts(&tag.parse().unwrap()).iter().map(text).collect::<Vec<_>>().join(" ")
    }

    // Goal: each language says a place as its speakers do.
    #[test]
    fn places() {
        for (place, en, de, es) in [
            (2, "two", "zwei", "dos"),
            (16, "sixteen", "sechzehn", "dieciséis"),
            (20, "twenty", "zwanzig", "veinte"),
            (21, "twenty one", "einund zwanzig", "veintiuno"),
            (30, "thirty", "dreißig", "treinta"),
            (31, "thirty one", "einund dreißig", "treinta y uno"),
            (67, "sixty seven", "siebenund sechzig", "sesenta y siete"),
            (100, "one hundred", "einhundert", "cien"),
            (101, "one hundred one", "einhundert eins", "ciento uno"),
            (122, "one hundred twenty two", "einhundert zweiund zwanzig", "ciento veintidós"),
            (500, "five hundred", "fünfhundert", "quinientos"),
            (713, "seven hundred thirteen", "siebenhundert dreizehn", "setecientos trece"),
            (
                999,
                "nine hundred ninety nine",
                "neunhundert neunund neunzig",
                "novecientos noventa y nueve",
            ),
        ] {
            let place = Phrase::Place(place);
            assert_eq!(said("en", &place), format!("You are number {en} in line."));
            assert_eq!(
                said("de-at", &place),
                format!("Sie sind auf Platz {de} der Warteschlange.")
            );
            assert_eq!(said("es", &place), format!("Su llamada ocupa el puesto {es} de la cola."));
            assert_eq!(place.prompts(&"fr".parse().unwrap()), place.prompts(&<_>::default()));
        }
    }

    // Goal: singular, plural and gender fit; a wait is rounded up; what cannot be said truly is not said.
    #[test]
    fn other_phrases() {
        let wait = |minutes| Phrase::Wait { minutes };
        for (tag, phrase, words) in [
            ("en", Phrase::Place(1), "You are next in line."),
            ("en", Phrase::Place(0), ""),
            ("en", Phrase::Place(PLACE_MAX + 1), ""),
            ("en", wait(1), "We expect to answer within one minute."),
            ("en", wait(4), "We expect to answer within five minutes."),
            ("en", wait(31), ""),
            ("de", wait(1), "Wir sind voraussichtlich innerhalb einer Minute für Sie da."),
            ("de", wait(2), "Wir sind voraussichtlich innerhalb von zwei Minuten für Sie da."),
            ("es", wait(1), "Esperamos atenderle en menos de un minuto."),
            ("es", wait(30), "Esperamos atenderle en menos de treinta minutos."),
            ("en", Phrase::Keys("1000*#".into()), "one zero zero zero star hash"),
            ("de", Phrase::Keys("21A#".into()), "zwei eins Raute"),
            ("en", Phrase::CallbackOffer('9'), "To keep your place and be called back, press nine"),
            ("en", Phrase::CallbackOffer('A'), ""),
        ] {
            assert_eq!(said(tag, &phrase), words, "{phrase:?}");
        }
    }

    // Goal: the first set has every prompt that a grammar can ask for, and no two phrases sound alike.
    #[test]
    fn everything_can_be_said() {
        let keys = "0123456789*#".chars();
        let phrases: Vec<Phrase> = (1..=PLACE_MAX)
            .map(Phrase::Place)
            .chain(WAIT_MINUTES.map(|minutes| Phrase::Wait { minutes }))
            .chain(keys.flat_map(|key| [Phrase::Keys(key.into()), Phrase::CallbackOffer(key)]))
            .collect();
        for tag in ["en", "de", "es"] {
            let all: BTreeSet<String> = phrases.iter().map(|phrase| said(tag, phrase)).collect();
            assert!(all.len() == phrases.len() && !all.contains(""), "{tag}");
        }
    }
}
