//! What a caller heard and did, for `explain`, `tandem flow test` and the statistics.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::speech::Phrase;

/// Digits or a text about a caller: personal data.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Personal(pub String);

impl fmt::Debug for Personal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Personal({} bytes)", self.0.len())
    }
}

/// One thing that happened to a caller. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mark {
    Entered {
        flow: String,
        step: String,
    },
    /// These phrases began to play.
    Heard(Vec<Phrase>),
    Pressed(char),
    Typed(Personal),
    TypedSecret,
    NoInput,
    WrongInput,
    /// The program's answer, if the step knows it.
    Answered(Option<String>),
    /// The step failed, and the caller takes its way `otherwise`.
    Failed,
    /// A relay or node was lost while they typed.
    Interrupted,
    /// Their step was removed, or they have taken too many.
    SentToQueue,
    Queued {
        queue: String,
    },
    Transferred,
    LeftMessage {
        queue: String,
        length_ms: u32,
    },
    Rated(u8),
    CallerHungUp,
    HungUpOn,
}

impl Mark {
    /// The place in line that the caller heard.
    #[must_use]
    pub fn place(&self) -> Option<u32> {
        let Self::Heard(phrases) = self else { return None };
        phrases
            .iter()
            .find_map(|phrase| if let Phrase::Place(place) = phrase { Some(*place) } else { None })
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Entered { flow, step } => write!(f, "step {step} of flow {flow}"),
            Self::Heard(phrases) => {
                let words: Vec<String> = phrases.iter().map(words).collect();
                write!(f, "hears {}", words.join(", "))
            }
            Self::Pressed(key) => write!(f, "presses {key}"),
            Self::Typed(digits) => write!(f, "types {}", digits.0),
            Self::TypedSecret => f.write_str("types secret digits"),
            Self::NoInput => f.write_str("presses nothing"),
            Self::WrongInput => f.write_str("the input is wrong"),
            Self::Answered(Some(answer)) => write!(f, "the program answers {answer}"),
            Self::Answered(None) => f.write_str("the program answers"),
            Self::Failed => f.write_str("takes the way otherwise"),
            Self::Interrupted => f.write_str("is interrupted by the loss of a relay or node"),
            Self::SentToQueue => f.write_str("cannot go on here, and goes to the number's queue"),
            Self::Queued { queue } => write!(f, "waits in queue {queue}"),
            Self::Transferred => f.write_str("is transferred"),
            Self::LeftMessage { queue, length_ms } => {
                write!(f, "leaves a message of {} s in queue {queue}", length_ms.div_ceil(1_000))
            }
            Self::Rated(rating) => write!(f, "rates the call {rating} of 5"),
            Self::CallerHungUp => f.write_str("hangs up"),
            Self::HungUpOn => f.write_str("Tandem hangs up"),
        }
    }
}

fn words(phrase: &Phrase) -> String {
    match phrase {
        Phrase::Prompt(name) => name.clone(),
        Phrase::Place(place) => format!("place {place}"),
        Phrase::Wait { minutes } => format!("a wait of up to {minutes} min"),
        Phrase::Keys(keys) => format!("{} digits", keys.len()),
        Phrase::CallbackOffer(key) => format!("the offer of a callback by key {key}"),
    }
}
