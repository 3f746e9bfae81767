//! Audio that the relay generates itself: music, tones, prompts, the mix of several peers, what it keeps playing until a new peer is heard,
//! and silence that fills gaps.

use std::net::SocketAddr;

use super::{Channel, MediaSession, Output, Sink, Source};
use crate::{
    limits::{CATCH_UP_FRAMES_MAX, FRAME_US, PLAY_ON_US},
    sounds::{Frame, Music, Tone},
    time::MonotonicTime,
};

/// What this relay plays by itself, and when its next frame is due.
#[derive(Debug, Clone, Copy)]
pub(super) struct Generator {
    pub(super) next_frame_at: Option<MonotonicTime>,
    pub(super) beep_position: u64,
    /// When the peer, or the change to it, was heard last.
    pub(super) peer_heard_at: MonotonicTime,
    /// What was played when the peer took its place, while nothing of the peer has come.
    pub(super) plays_on: Option<Playback>,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Playback {
    Music(Music),
    Beep(Tone),
    Silence,
    Play,
    Mix,
}

impl MediaSession {
    pub(super) fn play(&mut self, now: MonotonicTime, sink: &mut impl Sink) {
        let (to, played) = (self.target(), self.played(now));
        if to.is_none() || played.is_none() {
            if let Some(mixer) = &mut self.mixer {
                // What waits would be stale when the phone listens again.
                mixer.keep_only(|_| false);
            }
            self.player.iter_mut().for_each(|player| player.skip_fade());
        }
        // A playing's time runs also while nobody hears it, so that it ends.
        let Some(played) = played.filter(|played| to.is_some() || matches!(played, Playback::Play))
        else {
            self.generator.next_frame_at = None;
            return;
        };
        let mut due = self.generator.next_frame_at.unwrap_or(now);
        // Ticks swing around their grid: a frame that is due before the next tick is sent now.
        let horizon = now.plus_micros(FRAME_US / 2);
        let mut frames = 0;
        while due <= horizon && frames < CATCH_UP_FRAMES_MAX {
            if let Some(to) = to {
                self.send_frame(now, to, played, sink);
            }
            match (played, &mut self.player) {
                (Playback::Play, Some(player)) => player.advance(now),
                (Playback::Beep(_), _) => self.generator.beep_position += 1,
                _ => {}
            }
            due = due.plus_micros(FRAME_US);
            frames += 1;
        }
        // What could not be made up for is skipped.
        let resumed = if due <= horizon { now.plus_micros(FRAME_US) } else { due };
        self.generator.next_frame_at = Some(resumed);
    }

    /// True while the owner names a playing.
    pub(super) fn has_play(&self) -> bool {
        self.player.as_ref().is_some_and(|player| player.is_described())
    }

    /// What the owner wants the relay to play by itself.
    pub(super) fn own_sound(&self) -> Option<Playback> {
        match &self.source {
            _ if self.has_play() => Some(Playback::Play),
            Source::Music(music) => Some(Playback::Music(*music)),
            Source::Beep(beep) => Some(Playback::Beep(beep.tone)),
            Source::Silence => Some(Playback::Silence),
            Source::Peer(_) => None,
        }
    }

    /// The frame that the relay would play next, unless the phone hears its peers.
    pub(super) fn frame_due(&self, now: MonotonicTime) -> Option<Frame> {
        self.frame_of(now, self.played(now)?)
    }

    /// Avoids the click where a description has put something else in place of the frame that was `due`.
    pub(super) fn fade_if_cut(&mut self, now: MonotonicTime, due: Option<Frame>) {
        let next = self.frame_due(now);
        if let (Some(player), Some(due)) = (&mut self.player, due.filter(|due| Some(*due) != next))
        {
            player.fade_out(self.format.codec, &due);
        }
    }

    /// What the relay itself has to play now; `None` while its one peer is heard.
    fn played(&self, now: MonotonicTime) -> Option<Playback> {
        if let Some(played) = self.own_sound() {
            return Some(played);
        }
        let Generator { peer_heard_at, plays_on, .. } = self.generator;
        let silent_us = now.micros_since(peer_heard_at);
        // The other leg's owner may learn of the bridge later than ours: when the leader that told
        // ours has died, only from the next one.
        plays_on
            .filter(|_| silent_us < PLAY_ON_US)
            .or(self.mixer.is_some().then_some(Playback::Mix))
            .or((silent_us >= self.times.fill_after_us).then_some(Playback::Silence))
    }

    /// `None` for a mix, whose frames can be taken only once.
    fn frame_of(&self, now: MonotonicTime, played: Playback) -> Option<Frame> {
        let (sounds, codec) = (&self.shared.sounds, self.format.codec);
        let position = self.stream.frame_position(now);
        match played {
            Playback::Music(music) => Some(*sounds.music(music, codec, position)),
            Playback::Beep(tone) => Some(*sounds.tone(tone, codec, self.generator.beep_position)),
            Playback::Silence => Some(*sounds.silence(codec)),
            Playback::Play => Some(self.player.as_ref()?.frame(sounds, codec, position)),
            Playback::Mix => None,
        }
    }

    fn send_frame(
        &mut self,
        now: MonotonicTime,
        to: SocketAddr,
        played: Playback,
        sink: &mut impl Sink,
    ) {
        let codec = self.format.codec;
        let frame = self.frame_of(now, played).or_else(|| self.mixer.as_mut()?.next_frame(codec));
        let Some(mut frame) = frame else { return self.stream.skip_frame(now) };
        if let Some(player) = &mut self.player {
            player.fade(codec, &mut frame);
        }
        if let Some(oversight) = &mut self.oversight {
            oversight.take_frame(now, codec, &frame);
        }
        let sent = &mut self.sent;
        self.stream.push_frame(now, self.format.payload_type, &frame, &mut |packet: &[u8]| {
            *sent += 1;
            sink.put(Output::Transmit { channel: Channel::Rtp, to, packet });
        });
    }
}
