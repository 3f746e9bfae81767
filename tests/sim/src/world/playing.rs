//! A fake relay's playings, by the contract of `relay.proto`. Every sound lasts a second, and a caller who is recorded
//! talks without a pause.

use std::collections::VecDeque;

use tandem_callcontrol::io::{MediaEvent, RecordedSpec, Source};
use tandem_cluster::ids::LegEpoch;
use tandem_flow::play::{Audio, Piece, Play, Start};

/// Length of every sound, in ms.
pub const SOUND_MS: u64 = 1_000;
const BEEP_MS: u64 = 240;
pub(super) const PART_MS: u64 = 500;
const KEPT_MS_MAX: u64 = 60_000;

/// A playing that a relay began.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Began {
    pub at: u64,
    pub play: Play,
    /// Tells the sessions of a leg apart: the relay, and when it made this one.
    pub session: (usize, u64),
    pub epoch: LegEpoch,
    /// The node that has asked for it.
    pub node: u64,
    /// It was withdrawn before its end, and is named again.
    pub has_come_back: bool,
}

/// One session's way through its playings.
#[derive(Debug, Clone, Default)]
pub(super) struct Player {
    serial: Option<u32>,
    /// The playing that was last withdrawn before its end.
    pub(super) withdrawn: Option<u32>,
    is_described: bool,
    /// The current playing, until it begins.
    waiting: Option<Play>,
    pieces: VecDeque<Piece>,
    /// When the first of them begins; without any, when the last one ended.
    since: u64,
    lead_ms: u64,
    end: End,
    /// Of the recording under way, what is in parts.
    recorded_ms: u64,
    numbered: u64,
    /// Every sample of a part is the low byte of its number.
    parts: Vec<(u64, Audio)>,
    /// A recording ends after so long, as when the caller has fallen silent.
    pub(super) speech_ms: Option<u32>,
    /// Playings that began, until the relay takes them.
    pub(super) began: Vec<(u64, Play)>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum End {
    #[default]
    Never,
    Ahead,
    Reported,
}

impl Player {
    /// Only a new owner gets a playing again that was withdrawn.
    pub(super) fn owner_changes(&mut self) {
        if !self.is_described && self.withdrawn == self.serial {
            self.serial = None;
        }
    }

    pub(super) fn follow(&mut self, now: u64, source: &Source, recorded: RecordedSpec) {
        self.run(now);
        self.numbered = self.numbered.max(recorded.numbered).max(recorded.done);
        self.parts.retain(|(number, _)| *number > recorded.done);
        let Source::Play(play) = source else {
            self.is_described = false;
            if self.end == End::Ahead {
                self.withdrawn = self.serial;
            }
            return self.cut(now);
        };
        self.is_described = true;
        if self.serial.replace(play.serial) == Some(play.serial) {
            return;
        }
        if play.start == Start::AtOnce || self.end == End::Ahead {
            self.cut(now);
        }
        self.since = self.ends_at().max(now);
        let spoken = |piece: &Piece| match *piece {
            Piece::Record { ms } => Piece::Record { ms: ms.min(self.speech_ms.unwrap_or(ms)) },
            other => other,
        };
        self.pieces = play.pieces.iter().map(spoken).collect();
        self.lead_ms = play.lead_ms.into();
        self.end = if play.pieces.is_empty() { End::Never } else { End::Ahead };
        self.waiting = Some(Play::clone(play));
        self.run(now);
    }

    pub(super) fn key_pressed(&mut self, now: u64) {
        self.run(now);
        if self.records(now) {
            self.cut(now);
            self.end = End::Reported;
        }
    }

    /// The session ends. True when that gives the owner news.
    pub(super) fn close(&mut self, now: u64) -> bool {
        self.run(now);
        let records = self.pieces.iter().any(|piece| matches!(piece, Piece::Record { .. }));
        if records {
            self.cut(now);
            self.end = End::Reported;
        }
        records
    }

    /// Does what is due up to `now`.
    pub(super) fn run(&mut self, now: u64) {
        if now < self.since {
            return;
        }
        self.began.extend(self.waiting.take().map(|play| (self.since, play)));
        while let Some(&piece) = self.pieces.front() {
            let mut ends = self.since + length_ms(piece);
            if self.records(now) {
                let whole_parts = (now - self.since) / PART_MS * PART_MS;
                if !self.record(if now < ends { whole_parts } else { length_ms(piece) }) {
                    ends = ends.min(now);
                }
            }
            if now < ends {
                break;
            }
            self.pieces.pop_front();
            (self.since, self.recorded_ms) = (ends, 0);
        }
        if self.reports_at().is_some_and(|at| at <= now) {
            self.end = End::Reported;
        }
    }

    /// When [`Self::run`] has something to do next.
    pub(super) fn due_at(&self) -> Option<u64> {
        if self.waiting.is_some() {
            return Some(self.since);
        }
        let next_step = |piece: &Piece| match piece {
            Piece::Record { ms } => self.since + (self.recorded_ms + PART_MS).min((*ms).into()),
            _ => self.since + length_ms(*piece),
        };
        self.reports_at().or(self.pieces.front().filter(|_| self.end == End::Ahead).map(next_step))
    }

    /// The serial of the playing, until its end is due to be reported.
    pub(super) fn playing(&self, now: u64) -> Option<u32> {
        self.serial.filter(|_| self.reports_at().is_some_and(|at| now < at))
    }

    pub(super) fn kept_parts(&self) -> impl Iterator<Item = MediaEvent> {
        self.parts.iter().cloned().map(|(number, audio)| MediaEvent::Recorded { number, audio })
    }

    pub(super) fn kept_end(&self, now: u64) -> Option<MediaEvent> {
        let serial = self.serial.filter(|_| self.is_described && self.end == End::Reported)?;
        let left_ms = u32::try_from(self.ends_at().saturating_sub(now)).unwrap_or(u32::MAX);
        Some(MediaEvent::Played { serial, left_ms })
    }

    fn cut(&mut self, now: u64) {
        if self.records(now) {
            self.record(now - self.since);
        }
        self.pieces.clear();
        (self.since, self.recorded_ms, self.waiting) = (now, 0, None);
        if self.end == End::Ahead {
            self.end = End::Never;
        }
    }

    fn records(&self, now: u64) -> bool {
        self.since <= now && matches!(self.pieces.front(), Some(Piece::Record { .. }))
    }

    /// Makes parts until the recording is so long. False when there is no room.
    fn record(&mut self, length_ms: u64) -> bool {
        while self.recorded_ms < length_ms {
            let part_ms = PART_MS.min(length_ms - self.recorded_ms);
            let kept_ms: u64 = self.parts.iter().map(|(_, audio)| audio.length_ms()).sum();
            if kept_ms + part_ms > KEPT_MS_MAX {
                return false;
            }
            self.recorded_ms += part_ms;
            self.numbered += 1;
            let samples = vec![self.numbered as u8; (part_ms * Audio::BYTES_PER_MS) as usize];
            self.parts.push((self.numbered, Audio(samples)));
        }
        true
    }

    fn ends_at(&self) -> u64 {
        self.since + self.pieces.iter().copied().map(length_ms).sum::<u64>()
    }

    /// `None` also while a recording is to come.
    fn reports_at(&self) -> Option<u64> {
        let records = self.pieces.iter().any(|piece| matches!(piece, Piece::Record { .. }));
        (self.end == End::Ahead && !records).then(|| self.ends_at().saturating_sub(self.lead_ms))
    }
}

fn length_ms(piece: Piece) -> u64 {
    match piece {
        Piece::Sound(_) | Piece::Greeting { .. } => SOUND_MS,
        Piece::Beep => BEEP_MS,
        Piece::Pause { ms } | Piece::Record { ms } => ms.into(),
    }
}

#[cfg(test)]
mod tests {
    use tandem_flow::play::{SoundId, Then};

    use super::*;

    const WORD: Piece = Piece::Sound(SoundId([1; 16]));

    fn play(player: &mut Player, now: u64, serial: u32, pieces: &[Piece]) {
        let (start, pieces) = (Start::AfterLast, pieces.to_vec());
        let play = Play { serial, start, pieces, lead_ms: 300, then: Then::Silence };
        player.follow(now, &Source::Play(Box::new(play)), RecordedSpec { done: 0, numbered: 4 });
    }

    /// Runs until nothing is due; returns when that was.
    fn run_out(player: &mut Player) -> u64 {
        std::iter::from_fn(|| player.due_at().inspect(|at| player.run(*at))).last().unwrap_or(0)
    }

    // Goal: an end is reported ahead, the next playing begins at that end or cuts an unreported one, and a serial plays once.
    #[test]
    fn playings_follow_each_other() {
        let mut player = Player::default();
        play(&mut player, 0, 1, &[WORD, WORD]);
        play(&mut player, 500, 1, &[WORD]);
        assert_eq!(run_out(&mut player), 1_700);
        assert_eq!(player.kept_end(1_700), Some(MediaEvent::Played { serial: 1, left_ms: 300 }));
        play(&mut player, 1_750, 2, &[WORD]);
        play(&mut player, 2_100, 3, &[WORD]);
        player.follow(2_200, &Source::Beep, RecordedSpec::default());
        play(&mut player, 2_300, 3, &[WORD]);
        assert_eq!((player.due_at(), player.kept_end(9_000)), (None, None));
        let began: Vec<_> = player.began.iter().map(|(at, play)| (*at, play.serial)).collect();
        assert_eq!(began, [(0, 1), (2_000, 2), (2_100, 3)]);
    }

    // Goal: a recording ends at its length, at a key, or when nobody takes its parts; the end is reported only then.
    #[test]
    fn recordings_end() {
        for (ms, key_at, recorded_ms) in
            [(1_200, None, 1_200), (9_000, Some(1_700), 700), (90_000, None, KEPT_MS_MAX)]
        {
            let mut player = Player::default();
            play(&mut player, 0, 1, &[WORD, Piece::Record { ms }]);
            player.key_pressed(900);
            assert_eq!(player.kept_end(900), None);
            key_at.into_iter().for_each(|at| player.key_pressed(at));
            run_out(&mut player);
            let lengths = player.parts.iter().map(|(_, audio)| audio.length_ms());
            assert_eq!((player.parts[0].0, lengths.sum()), (5, recorded_ms));
            assert_eq!(player.kept_end(99_000), Some(MediaEvent::Played { serial: 1, left_ms: 0 }));
        }
    }
}
