//! Tests of the files, without a cluster.

use std::fs;

use tandem_cluster::{
    ids::{ContactId, Ordinal},
    recording::Stretch,
    seal::ClusterKey,
};
use tandem_proto::cluster::v1::{StoredCopy, StoredPiece, StoredSpan};
use tandem_routing::time::Millis;
use tandem_rtp::g711::Codec;

use super::{
    compacting::{compact_pieces, is_compact},
    file::{Files, Resealing},
    render::{self, Stereo},
    spans,
};
use crate::recording_folder::{FileId, Folder, Kind};

const SILENCE: u8 = 0xff;

fn id() -> FileId {
    Kind::Call.of(ContactId { ordinal: Ordinal(70_000), ..ContactId::default() })
}

fn files(root: &tempfile::TempDir, key: ClusterKey) -> Files {
    Files::new(Folder(root.path().to_owned()), key)
}

/// The half second with this number. The caller says its number, and hears 100 more.
fn piece(number: u8) -> StoredPiece {
    let audio = [[number; 4_000], [number + 100; 4_000]].concat();
    StoredPiece { take: 1, start: u64::from(number) * 4_000, samples: 4_000, audio: audio.into() }
}

fn stretch(from: u64, to: u64) -> Stretch {
    Stretch { from: Millis(from), to: Millis(to) }
}

fn played(files: &Files, length_ms: u64) -> Vec<u8> {
    let (mut stereo, mut audio) = (Stereo::new(Millis(length_ms), Vec::new()), Vec::new());
    let contents = files.contents(id()).unwrap().unwrap();
    for piece in contents.read().map(Result::unwrap) {
        audio.extend(std::iter::from_fn(|| stereo.chunk_before(piece.start)).flatten());
        stereo.add(piece).unwrap();
    }
    audio.extend(std::iter::from_fn(|| stereo.chunk_before(u64::MAX)).flatten());
    audio
}

fn gaps(files: &Files, length_ms: u64) -> Vec<Stretch> {
    spans::stored(
        &spans::copy_of(&files.contents(id()).unwrap().unwrap()),
        Millis(length_ms),
        Vec::new(),
    )
    .gaps
}

// Goal: pieces in any order and twice give each sample its place, and every moment is audio, a pause or a gap (V1).
#[test]
fn every_moment_is_accounted_for() {
    let root = tempfile::tempdir().unwrap();
    let files = files(&root, ClusterKey::new([1; 32]));
    let pause = StoredPiece { audio: Default::default(), ..piece(2) };
    files.append(id(), b"about", vec![piece(30), piece(1), piece(0), pause, piece(1)]).unwrap();
    let audio = played(&files, 17_000);
    assert_eq!(audio.len(), 17_000 * 16);
    let at = |ms: usize| [audio[ms * 16], audio[ms * 16 + 1]];
    assert_eq!(
        [at(499), at(500), at(1_000), at(15_499), at(15_500)],
        [[0, 100], [1, 101], [SILENCE; 2], [30, 130], [SILENCE; 2]]
    );
    let stored = spans::stored(
        &spans::copy_of(&files.contents(id()).unwrap().unwrap()),
        Millis(17_000),
        Vec::new(),
    );
    assert_eq!(stored.pauses, [stretch(1_000, 1_500)]);
    assert_eq!(stored.gaps, [stretch(1_500, 15_000), stretch(15_500, 17_000)]);
    assert_eq!(gaps(&files, 15_900).len(), 1, "the log hears of the end a moment later");
}

// Goal: the silence of a relay that was cut off is a gap, and that of people who pause is none (V1).
#[test]
fn a_relay_that_was_cut_off_hides_no_gap() {
    let root = tempfile::tempdir().unwrap();
    let files = files(&root, ClusterKey::new([1; 32]));
    let silent = |number| StoredPiece {
        audio: [[SILENCE; 4_000], [0xfe; 4_000]].concat().into(),
        ..piece(number)
    };
    let former = [piece(0), silent(1), piece(2)].into_iter().chain((3..9).map(silent));
    let next = [piece(6), silent(7), silent(8)].map(|piece| StoredPiece { take: 2, ..piece });
    files.append(id(), b"about", former.chain(next).collect()).unwrap();
    assert_eq!(gaps(&files, 4_500), [stretch(1_500, 3_000)]);
}

// Goal: nothing that a former relay has captured behind its end is stored (V2).
#[test]
fn a_former_relay_has_an_end() {
    let kept = spans::up_to((0..3).map(piece).collect(), Millis(750));
    let cut = [[1; 2_000], [SILENCE; 2_000], [101; 2_000], [SILENCE; 2_000]].concat();
    assert_eq!(kept, [piece(0), StoredPiece { audio: cut.into(), ..piece(1) }]);
}

// Goal: a torn or rotten frame costs that one piece, and it can be added again.
#[test]
fn damage_costs_one_piece() {
    let root = tempfile::tempdir().unwrap();
    let files = files(&root, ClusterKey::new([1; 32]));
    files.append(id(), b"about", (0..4).map(piece).collect()).unwrap();
    let path = files.folder.path(id());
    let mut bytes = fs::read(&path).unwrap();
    bytes[12_000] ^= 1;
    bytes.truncate(bytes.len() - 100);
    fs::write(&path, bytes).unwrap();
    files.append(id(), b"about", vec![piece(4)]).unwrap();
    assert_eq!(gaps(&files, 2_500), [stretch(500, 1_000), stretch(1_500, 2_000)]);
    files.append(id(), b"about", vec![piece(1), piece(3)]).unwrap();
    assert_eq!(gaps(&files, 2_500), []);
}

// Goal: an erased stretch leaves the file, and no later copy brings it back (V2).
#[test]
fn an_erased_stretch_stays_away() {
    let root = tempfile::tempdir().unwrap();
    let files = files(&root, ClusterKey::new([1; 32]));
    files.append(id(), b"about", vec![piece(0), piece(1)]).unwrap();
    files.erase(id(), &[stretch(250, 1_250)]).unwrap();
    files.append(id(), b"about", vec![piece(1), piece(2)]).unwrap();
    let audio = played(&files, 1_500);
    assert!(audio[250 * 16..1_250 * 16].iter().all(|byte| *byte == SILENCE));
    assert_eq!([audio[250 * 16 - 1], audio[1_250 * 16]], [100, 2]);
    files.erase(id(), &[Stretch::WHOLE]).unwrap();
    files.append(id(), b"about", vec![piece(3)]).unwrap();
    assert!(!files.folder.has(id()));
}

// Goal: a file holds nothing in clear, opens only with the cluster key, and follows a new one.
#[test]
fn only_the_cluster_key_opens_a_file() {
    let (root, old, new) = (tempfile::tempdir().unwrap(), [1; 32], [2; 32]);
    files(&root, ClusterKey::new(old)).append(id(), b"queue sales", vec![piece(7)]).unwrap();
    let (both, only_new) = (
        files(&root, ClusterKey::new(new).with_others(vec![old])),
        files(&root, ClusterKey::new(new)),
    );
    let bytes = fs::read(both.folder.path(id())).unwrap();
    assert!(!bytes.windows(5).any(|some| some == [7; 5] || some == b"sales"));
    assert!(only_new.contents(id()).is_err());
    assert_eq!(only_new.reseal(id()).unwrap(), Resealing::Unreadable);
    assert_eq!(
        [both.reseal(id()).unwrap(), both.reseal(id()).unwrap()],
        [Resealing::Done, Resealing::NotNeeded]
    );
    assert_eq!(only_new.contents(id()).unwrap().unwrap().about, b"queue sales");
}

// Goal: a caller's second try replaces the first, and the committed length ends the message.
#[test]
fn the_latest_take_of_a_message_counts() {
    let part =
        |take, start, byte| StoredPiece { take, start, samples: 8, audio: vec![byte; 8].into() };
    let audio = render::message(
        vec![part(3, 0, 30), part(1, 0, 10), part(4, 8, 40), part(2, 8, 20), part(5, 16, 50)],
        Millis(2),
    );
    assert_eq!(audio, [[30; 8], [40; 8]].concat());
}

// Goal: a relay that was cut off, and went on with music, does not overwrite what its successor has recorded.
#[test]
fn a_former_relay_gives_way() {
    let mut stereo = Stereo::new(Millis(5_000), Vec::new());
    for number in 0..20 {
        let (take, byte) = if number % 2 == 0 { (1, 0x10) } else { (2, 0x20) };
        stereo
            .add(StoredPiece {
                take,
                start: number * 2_000,
                samples: 4_000,
                audio: vec![byte; 8_000].into(),
            })
            .unwrap();
    }
    let audio = stereo.chunk_before(u64::MAX).unwrap();
    assert!(audio[2 * 24_000..].iter().all(|byte| *byte == 0x20));
}

// Goal: a later session that never hears the caller does not hide their conversation at a lone site (V1).
#[test]
fn the_relay_that_hears_the_caller_has_the_call() {
    let mut stereo = Stereo::new(Millis(5_000), Vec::new());
    stereo.add(piece(0)).unwrap();
    for number in 1..10 {
        stereo.add(piece(number)).unwrap();
        let audio = [[SILENCE; 4_000], [0x20; 4_000]].concat().into();
        stereo.add(StoredPiece { take: 2, audio, ..piece(number) }).unwrap();
    }
    let audio = stereo.chunk_before(u64::MAX).unwrap();
    assert_eq!(audio[audio.len() - 2..], [9, 109]);
}

// Goal: the pause of a later session hides a former relay that has missed it, but not one that a lone site has resumed.
#[test]
fn only_a_missed_pause_hides_a_former_relay() {
    for (former_pause, last_byte) in [(0..0, SILENCE), (0..4, 9)] {
        let mut stereo = Stereo::new(Millis(5_000), Vec::new());
        let pause = |take, number| StoredPiece { take, audio: <_>::default(), ..piece(number) };
        for number in 0..10 {
            stereo
                .add(if former_pause.contains(&number) { pause(1, number) } else { piece(number) })
                .unwrap();
            if number > 0 {
                stereo.add(pause(2, number)).unwrap();
            }
        }
        let audio = stereo.chunk_before(u64::MAX).unwrap();
        assert_eq!(audio[audio.len() - 2], last_byte, "{former_pause:?}");
    }
}

// Goal: a recording outlasts the log's time only as far as its audio and the wall clock both reach.
#[test]
fn a_recording_has_its_true_length() {
    let covered = vec![StoredSpan { from: 0, to: 60_000 * spans::SAMPLES_PER_MS }];
    let copy = StoredCopy { covered, ..<_>::default() };
    for (noted_ms, lasted_ms, length_ms) in [
        (5_000, 59_000, 59_000),
        (5_000, 90_000, 60_000),
        (5_000, 5_100, 5_000),
        (70_000, 90_000, 70_000),
    ] {
        let length = spans::true_length(&copy, Millis(noted_ms), Millis(lasted_ms));
        assert_eq!(length, Millis(length_ms), "{noted_ms} {lasted_ms}");
    }
}

/// The half second with this number of a call in which the caller makes this sound, and hears nothing.
fn sound(number: u64, mut sample_at: impl FnMut(u64) -> f64) -> StoredPiece {
    let start = number * 4_000;
    let said = (start..start + 4_000).map(|at| Codec::Pcmu.encode(sample_at(at) as i16));
    let audio: Vec<u8> = said.chain([SILENCE; 4_000]).collect();
    StoredPiece { take: 1, start, samples: 4_000, audio: audio.into() }
}

/// A voice whose pitch and loudness move.
fn voice(at: u64) -> f64 {
    let seconds = at as f64 / 8_000.0;
    let phase = std::f64::consts::TAU * (190.0 * seconds + 6.0 * (3.0 * seconds).sin());
    (3_000.0 + 1_500.0 * (5.0 * seconds).sin()) * ((2.0 * phase).sin() + (3.0 * phase).sin())
}

fn compact(files: &Files, length_ms: u64) {
    let contents = files.contents(id()).unwrap().unwrap();
    let pieces = compact_pieces(&contents, Millis(length_ms)).unwrap().unwrap();
    files.replace(id(), &contents, pieces).unwrap();
}

/// The mean square of what the caller says between two times.
fn power(audio: &[u8], ms: std::ops::Range<usize>) -> f64 {
    let said = audio[ms.start * 16..ms.end * 16].iter().step_by(2);
    said.map(|byte| f64::from(Codec::Pcmu.decode(*byte)).powi(2)).sum::<f64>()
        / (ms.len() * 8) as f64
}

// Goal: a compact recording has its sound, pauses and gaps where they were, and neither channel leaks into the other (V1).
#[test]
fn a_compact_recording_keeps_its_places() {
    let root = tempfile::tempdir().unwrap();
    let files = files(&root, ClusterKey::new([1; 32]));
    let pause = StoredPiece { audio: Default::default(), ..sound(19, voice) };
    let pieces = (0..19).chain(20..24).chain(27..50).map(|number| sound(number, voice));
    files.append(id(), b"about", pieces.chain([pause]).collect()).unwrap();
    let stored = || {
        let copy = spans::copy_of(&files.contents(id()).unwrap().unwrap());
        spans::stored(&copy, Millis(25_000), Vec::new())
    };
    let (stored_before, before) = (stored(), played(&files, 25_000));
    compact(&files, 25_000);
    let after = played(&files, 25_000);
    assert_eq!((stored(), after.len()), (stored_before, before.len()));
    assert!(after.iter().skip(1).step_by(2).all(|byte| *byte == SILENCE));
    for from in (0..25_000).step_by(500) {
        let [before, after] = [&before, &after].map(|audio| power(audio, from + 40..from + 460));
        // Opus keeps the loudness to within 3 dB.
        assert!(after <= 2.0 * before && before <= 2.0 * after, "{from} ms: {before} {after}");
    }
    assert!(power(&after, 13_480..13_500) == 0.0 && power(&after, 13_500..13_520) > 0.0);

    // Another node's copy brings the same audio again, and fills the gap.
    files.append(id(), b"about", (20..30).map(|number| sound(number, voice)).collect()).unwrap();
    compact(&files, 25_000);
    assert_eq!(stored().gaps, []);
    assert!(played(&files, 25_000)[..12_000 * 16] == after[..12_000 * 16], "it was encoded twice");
}

// Goal: even noise on both channels takes less than 12 MB an hour.
#[test]
fn any_sound_is_compact() {
    let root = tempfile::tempdir().unwrap();
    let files = files(&root, ClusterKey::new([1; 32]));
    let noise = |number: u64| {
        let byte =
            |at: u64| tandem_routing::digest::row_hash(&at.to_be_bytes(), &[number as u8]) as u8;
        StoredPiece { audio: (0..8_000).map(byte).collect(), ..sound(number, |_| 0.0) }
    };
    files.append(id(), b"about", (0..120).map(noise).collect()).unwrap();
    let bytes = || fs::metadata(files.folder.path(id())).unwrap().len();
    assert!(!is_compact(bytes(), Millis(60_000)));
    compact(&files, 60_000);
    assert!(bytes() * 60 <= 12_000_000 && is_compact(bytes(), Millis(60_000)), "{}", bytes());
}

// Goal: an erased stretch leaves a compact file too, and little around it goes with it (V2).
#[test]
fn an_erased_stretch_leaves_a_compact_file() {
    let root = tempfile::tempdir().unwrap();
    let files = files(&root, ClusterKey::new([1; 32]));
    files.append(id(), b"about", (0..30).map(|number| sound(number, voice)).collect()).unwrap();
    compact(&files, 15_000);
    files.erase(id(), &[stretch(9_010, 11_010)]).unwrap();
    let audio = played(&files, 15_000);
    assert_eq!(power(&audio, 9_010..11_010), 0.0);
    assert!(power(&audio, 8_900..8_980) > 1e6 && power(&audio, 11_150..11_250) > 1e6);
}

// Goal: an erasure that comes while a file is compacted is not undone (V2).
#[test]
fn compacting_gives_way_to_an_erasure() {
    let root = tempfile::tempdir().unwrap();
    let files = files(&root, ClusterKey::new([1; 32]));
    files.append(id(), b"about", (0..4).map(|number| sound(number, voice)).collect()).unwrap();
    let contents = files.contents(id()).unwrap().unwrap();
    let pieces = compact_pieces(&contents, Millis(2_000)).unwrap().unwrap();
    files.erase(id(), &[stretch(500, 1_500)]).unwrap();
    files.replace(id(), &contents, pieces).unwrap();
    assert_eq!(power(&played(&files, 2_000), 500..1_500), 0.0);
}
