//! Between the control protocol's playings and the pure types: sounds are looked up here.

use std::collections::BTreeSet;

use tandem_proto::relay::v1::{self as wire, piece::Piece as PieceProto};
use tandem_rtp::play::{Audio, Piece, Play, Start, Then};

use crate::sounds::{SoundId, SoundStore};

/// A playing, and the sounds that it lacks because the store does.
pub(super) fn play(
    store: &SoundStore,
    play: &wire::Play,
) -> Result<(Play, BTreeSet<SoundId>), String> {
    let mut missing = BTreeSet::new();
    let mut sound = |field, id: &[u8]| {
        let id = sound_id(field, id)?;
        Ok::<_, String>(store.get(id).unwrap_or_else(|| {
            missing.insert(id);
            Audio::from(Vec::new())
        }))
    };
    let mut pieces = Vec::new();
    for piece in &play.pieces {
        pieces.push(match piece.piece.as_ref().ok_or("play.pieces has one of no known kind")? {
            PieceProto::Sound(id) => Piece::Sound(sound("play.pieces.sound", id)?),
            PieceProto::PauseMs(ms) => Piece::Pause { ms: *ms },
            PieceProto::Beep(_) => Piece::Beep,
            PieceProto::RecordMs(ms) => Piece::Record { ms: *ms },
            PieceProto::GreetingMs(ms) => Piece::Greeting { ms: *ms },
        });
    }
    let then = match play.then() {
        wire::PlayThen::Unspecified => Then::Silence,
        wire::PlayThen::Tune => Then::Tune,
        wire::PlayThen::Music => {
            let list = play.music.iter().map(|id| sound("play.music", id));
            Then::Music(list.collect::<Result<_, _>>()?)
        }
    };
    let start = if play.after_last { Start::AfterLast } else { Start::AtOnce };
    Ok((Play { serial: play.serial, start, pieces, lead_ms: play.lead_ms, then }, missing))
}

pub(super) fn sound_id(field: &str, id: &[u8]) -> Result<SoundId, String> {
    id.try_into().map(SoundId).map_err(|_| format!("{field} is no id of a sound: it has 16 bytes"))
}
