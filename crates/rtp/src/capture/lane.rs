//! One direction of a capture.
//!
//! One late packet does not tell whether the network has held it back or its sender's clock has stood still. The packets
//! behind it do: those that were held back come at once, and end with a punctual one. So it waits for them, and so do
//! the first packets of a new sender.

use super::{
    SILENCE, Stamped,
    clock::{CUT_MAX, SenderClock},
    samples,
};
use crate::{
    g711::Codec,
    key_tones::{KeySet, Suspicion, ToneEraser},
    limits::{AUDIO_PAYLOAD_MAX, CAPTURE_HOLD_MS, CAPTURE_OVERDUE_MS_MAX},
};

/// A sender that is further ahead has jumped.
const AHEAD_MAX: i64 = samples(1_000);
/// A talkspurt that begins later than this may have a sender whose clock stood still in the silence.
const SPURT_LATE_MAX: i64 = samples(150);
/// How long packets wait for those behind them. Their piece is still open then.
const WAIT: i64 = samples(CAPTURE_HOLD_MS - 100);
/// The most audio that a network is believed to hold back.
const BURST_MAX: i64 = samples(CAPTURE_OVERDUE_MS_MAX);
/// The mu-law magnitude of about -38 dB. A line on which nobody speaks stays below.
const VOICE_MIN: u8 = 0x20;

/// Where audio may be written.
#[derive(Clone, Copy)]
pub(super) struct Room {
    pub(super) earliest: i64,
    /// What lies before this position is overdue: its piece has left.
    pub(super) cut: i64,
}

#[derive(Default)]
pub(super) struct Lane {
    /// The samples from the cut on.
    open: Vec<u8>,
    /// Those up to the cut that have come after their piece has left.
    overdue: Vec<u8>,
    /// Where the last audio with a voice ends.
    sound_end: i64,
    clock: Option<SenderClock>,
    waiting: Option<Waiting>,
    tones: ToneEraser,
}

/// Packets whose place is not known yet.
struct Waiting {
    since: i64,
    /// The first of them has set the clock, so none can prove to be punctual.
    has_new_clock: bool,
    least_late: i64,
    length: i64,
    /// Each with its position by the clock as it is.
    packets: Vec<(i64, Vec<u8>)>,
}

impl Waiting {
    fn new(since: i64, has_new_clock: bool) -> Self {
        Self { since, has_new_clock, least_late: i64::MAX, length: 0, packets: Vec::new() }
    }
}

fn is_quiet(audio: &[u8]) -> bool {
    audio.iter().all(|sample| !sample & 0x7f < VOICE_MIN)
}

impl Lane {
    /// Takes audio that would stand at `arrival` if it had no delay but the least. Without room, only its time counts.
    pub(super) fn take(&mut self, arrival: i64, audio: &Stamped<'_>, room: Option<Room>) {
        let mut buffer = [SILENCE; AUDIO_PAYLOAD_MAX];
        let payload = as_mu_law(audio, &mut buffer);
        let early_max = if self.waiting.is_some() { BURST_MAX } else { AHEAD_MAX };
        if !self.clock.is_some_and(|clock| clock.fits(arrival, audio, early_max)) {
            self.settle(room);
            (self.clock, self.waiting) = (None, Some(Waiting::new(arrival, true)));
        }
        let clock = self.clock.get_or_insert_with(|| SenderClock::new(arrival, audio));
        let (start, is_overtaken) = (clock.start_of(audio), clock.is_overtaken(audio));
        let late = arrival - start;
        let late_max = if audio.begins_spurt { SPURT_LATE_MAX } else { samples(CAPTURE_HOLD_MS) };
        let must_wait = match &self.waiting {
            Some(waiting) => waiting.has_new_clock || late > SPURT_LATE_MAX,
            None => !is_overtaken && late > late_max,
        };
        if !must_wait {
            let start =
                if is_overtaken { start } else { clock.follow(arrival, audio, is_quiet(payload)) };
            self.write_waiting(0, room);
            return self.write(start, payload, room);
        }
        if !is_overtaken {
            clock.pass(audio);
        }
        let waiting = self.waiting.get_or_insert_with(|| Waiting::new(arrival, false));
        waiting.least_late = waiting.least_late.min(late);
        waiting.length += payload.len() as i64;
        waiting.packets.push((start, payload.to_vec()));
        if waiting.length > BURST_MAX {
            // To settle now would take a late packet, perhaps of a pause, to be on time.
            let dropped = waiting.packets.drain(..waiting.packets.len().div_ceil(4));
            waiting.length -= dropped.map(|(_, audio)| audio.len() as i64).sum::<i64>();
        }
    }

    pub(super) fn settle_when_due(&mut self, position: i64, room: Option<Room>) {
        if self.waiting.as_ref().is_some_and(|waiting| waiting.since + WAIT <= position) {
            self.settle(room);
        }
    }

    /// Takes the most punctual of the waiting packets to be on time, as far as that writes over no voice.
    fn settle(&mut self, room: Option<Room>) {
        let (Some(waiting), Some(clock)) = (&self.waiting, &mut self.clock) else { return };
        let first = waiting.packets.iter().map(|(start, _)| *start).fold(i64::MAX, i64::min);
        let least = match self.sound_end.saturating_sub(first) {
            // Where one sender follows another, their packets overlap a little.
            1..=CUT_MAX => 0,
            overlap => overlap.min(AHEAD_MAX),
        };
        let shift = waiting.least_late.max(least);
        clock.set_delay(shift);
        self.write_waiting(shift, room);
    }

    fn write_waiting(&mut self, shift: i64, room: Option<Room>) {
        for (start, audio) in self.waiting.take().into_iter().flat_map(|waiting| waiting.packets) {
            self.write(start + shift, &audio, room);
        }
    }

    fn write(&mut self, start: i64, audio: &[u8], room: Option<Room>) {
        let Some(Room { earliest, cut }) = room else { return };
        let is_quiet = is_quiet(audio);
        let before = |position: i64| (position - start).clamp(0, audio.len() as i64) as usize;
        let (overdue, open) = (&audio[before(earliest)..before(cut)], &audio[before(cut)..]);
        if !overdue.is_empty() {
            let back = (cut - start.max(earliest)) as usize;
            self.lengthen_overdue(back);
            let from = self.overdue.len() - back;
            overlay(&mut self.overdue[from..], overdue, is_quiet);
        }
        if !open.is_empty() {
            let from = (start - cut).max(0) as usize;
            self.open.resize(self.open.len().max(from + open.len()), SILENCE);
            overlay(&mut self.open[from..], open, is_quiet);
        }
        if !is_quiet {
            self.sound_end = self.sound_end.max(start + audio.len() as i64);
        }
    }

    fn lengthen_overdue(&mut self, length: usize) {
        let missing = length.saturating_sub(self.overdue.len());
        self.overdue.splice(..0, std::iter::repeat_n(SILENCE, missing));
    }

    pub(super) fn sound_end(&self) -> i64 {
        self.sound_end
    }

    pub(super) fn overdue_len(&self) -> usize {
        self.overdue.len()
    }

    /// The overdue audio, as so many samples up to the cut.
    pub(super) fn take_overdue(&mut self, length: usize) -> Vec<u8> {
        self.lengthen_overdue(length);
        let mut audio = std::mem::take(&mut self.overdue);
        let mut whole = [&audio[..], &self.open].concat();
        whole.resize(whole.len().max(length + ToneEraser::LOOKS_AHEAD), SILENCE);
        // A tone may have begun in a piece that has left, so only its end may be here.
        let mut eraser = ToneEraser::default();
        eraser.erase(&mut audio, &whole, Suspicion::High(KeySet::default()));
        self.tones.carry_on_from(&eraser);
        audio
    }

    pub(super) fn cut(&mut self, length: usize, suspicion: Suspicion, piece: &mut Vec<u8>) {
        self.open.resize(self.open.len().max(length + ToneEraser::LOOKS_AHEAD), SILENCE);
        let from = piece.len();
        piece.extend_from_slice(&self.open[..length]);
        self.tones.erase(&mut piece[from..], &self.open, suspicion);
        self.open.drain(..length);
    }

    /// Forgets the audio that lies ahead of the cut.
    pub(super) fn clear(&mut self) {
        self.open.clear();
        self.sound_end = 0;
    }
}

fn as_mu_law<'a>(audio: &Stamped<'a>, buffer: &'a mut [u8]) -> &'a [u8] {
    let Some(table) = audio.codec.table_to(Codec::Pcmu) else { return audio.payload };
    buffer.iter_mut().zip(audio.payload).for_each(|(to, byte)| *to = table[usize::from(*byte)]);
    &buffer[..audio.payload.len().min(buffer.len())]
}

/// Quiet audio only fills silence, so that it takes no word away.
fn overlay(room: &mut [u8], audio: &[u8], is_quiet: bool) {
    for (to, sample) in room.iter_mut().zip(audio) {
        if !is_quiet || *to == SILENCE {
            *to = *sample;
        }
    }
}
