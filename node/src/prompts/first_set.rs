//! The audio of the prompts that come with Tandem (`prompts/README.md`).

use tandem_flow::{
    first_set::{ALL, Included},
    play::SoundId,
};

static PACKS: [(&str, &[u8]); 3] = [
    ("en", include_bytes!("../../../prompts/en.ulaw")),
    ("de", include_bytes!("../../../prompts/de.ulaw")),
    ("es", include_bytes!("../../../prompts/es.ulaw")),
];

pub(super) fn audio(id: SoundId) -> Option<&'static [u8]> {
    ALL.iter().find(|prompt| prompt.id == id).and_then(samples)
}

fn samples(prompt: &Included) -> Option<&'static [u8]> {
    let (_, pack) = PACKS.iter().find(|(language, _)| *language == prompt.language)?;
    pack.get(prompt.start..prompt.start + prompt.bytes)
}
