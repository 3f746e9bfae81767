//! The keys of the objects of recordings and erasures.

use tandem_cluster::{
    ids::Ordinal,
    recording::sent::{Edition, Sent},
};
use tandem_routing::time::UtcMillis;

pub(crate) const CALLS: &str = "calls/";
pub(crate) const ERASURES: &str = "erasures/";
/// Many servers keep a prefix as a folder on a disk, which must not grow for ever.
const ORDINALS_PER_FOLDER: u64 = 100_000;

/// An object of a recording.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Object {
    /// That of the contact.
    pub(crate) call: Ordinal,
    pub(crate) edition: Edition,
    pub(crate) content: Content,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Content {
    Note,
    Part(u32),
}

/// What the keys of one recording begin with. Keys sort as their calls do.
pub(crate) fn of_call(Ordinal(call): Ordinal) -> String {
    format!("{CALLS}{:015}/{:05}.", call / ORDINALS_PER_FOLDER, call % ORDINALS_PER_FOLDER)
}

impl Object {
    pub(crate) fn key(&self) -> String {
        let Self { call, edition, content } = self;
        match content {
            Content::Note => format!("{}{edition}.note", of_call(*call)),
            Content::Part(part) => format!("{}{edition}.{part}", of_call(*call)),
        }
    }

    /// `None` for a key that Tandem has not made. Such an object is left alone.
    pub(crate) fn read(key: &str) -> Option<Self> {
        let (folder, rest) = key.strip_prefix(CALLS)?.split_once('/')?;
        let (call, rest) = rest.split_once('.')?;
        let (edition, content) = rest.split_once('.')?;
        let first = folder.parse::<u64>().ok()?.checked_mul(ORDINALS_PER_FOLDER)?;
        let object = Self {
            call: Ordinal(first.checked_add(call.parse().ok()?)?),
            edition: edition.parse().ok()?,
            content: if content == "note" {
                Content::Note
            } else {
                Content::Part(content.parse().ok()?)
            },
        };
        (object.key() == key).then_some(object)
    }

    /// The objects that make up what was sent.
    pub(crate) fn all_of(call: Ordinal, sent: &Sent) -> impl Iterator<Item = Self> + use<> {
        let parts = sent.audio.into_iter().flat_map(move |audio| {
            (0..audio.parts).map(move |part| Self {
                call,
                edition: audio.edition,
                content: Content::Part(part),
            })
        });
        parts.chain([Self { call, edition: sent.edition, content: Content::Note }])
    }
}

pub(crate) fn of_erasure(edition: Edition, asked: UtcMillis) -> String {
    format!("{ERASURES}{edition}.{}", asked.0)
}

pub(crate) fn read_erasure(key: &str) -> Option<(Edition, UtcMillis)> {
    let (edition, asked) = key.strip_prefix(ERASURES)?.split_once('.')?;
    Some((edition.parse().ok()?, UtcMillis(asked.parse().ok()?)))
}
