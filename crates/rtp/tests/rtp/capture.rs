//! What a recording and a supervisor get of a caller's leg.

use tandem_rtp::{
    capture::{CaptureDescription, CaptureState, CapturedPiece, RecordingId},
    g711::Codec,
    ids::{NodeId, Revision},
    packet::RtpPacket,
    pause::PauseDescription,
    session::{
        Channel, MediaSession, OversightDescription, Peer, Sender, SessionDescription, Verdict,
    },
};

use crate::support::{
    PHONE, Record, address, description, leg, ms, peer, peer_packet, phone_packet, session,
};

const SILENCE: u8 = 0xff;
const CALLER: u64 = 1;
const AGENT: u64 = 2;
const SUPERVISOR: u64 = 3;

fn recorded(state: CaptureState, revision: u64) -> SessionDescription {
    let capture = Some(CaptureDescription {
        recording: RecordingId(7),
        elapsed_ms: 0,
        state,
        keepers: vec![NodeId(1)],
    });
    let oversight = OversightDescription { capture, ..OversightDescription::default() };
    SessionDescription {
        oversight,
        revision: Revision(revision),
        ..description(CALLER, peer(AGENT))
    }
}

/// A caller's session, with all that has come out of it.
struct Call {
    session: MediaSession,
    out: Record,
    pieces: Vec<CapturedPiece>,
}

impl Call {
    fn new(description: SessionDescription) -> Self {
        Self { session: session(ms(0), description), out: Record::default(), pieces: Vec::new() }
    }

    /// The frame with this number arrives from the caller (channel 0) or the agent.
    fn arrives(&mut self, at_ms: u64, channel: usize, number: u64, audio: &[u8]) -> Verdict {
        let (sequence, timestamp, sink) =
            (number as u16, (number * 160) as u32, &mut self.out.sink());
        if channel == 0 {
            let packet = phone_packet(0, 11, sequence, timestamp, audio);
            return self.session.handle_packet(
                ms(at_ms),
                Channel::Rtp,
                address(PHONE),
                &packet,
                sink,
            );
        }
        let packet = peer_packet(AGENT, 0, 22, sequence, timestamp, audio);
        self.session.handle_peer_packet(ms(at_ms), Sender::Leg(leg(AGENT)), &packet, sink)
    }

    fn tick(&mut self, at_ms: u64) {
        self.session.handle_tick(ms(at_ms), &mut self.out.sink());
        self.pieces.extend(self.session.take_captured());
    }

    /// Both channels, with silence for what is missing.
    fn end(mut self, at_ms: u64) -> [Vec<u8>; 2] {
        self.session.close(ms(at_ms), &mut self.out.sink());
        let mut channels = [0, 1].map(|_| vec![SILENCE; at_ms as usize * 8]);
        for piece in self.pieces.into_iter().chain(self.session.take_captured()) {
            for (channel, audio) in
                channels.iter_mut().zip(piece.audio.chunks(piece.samples as usize))
            {
                channel[piece.start as usize..][..audio.len()].copy_from_slice(audio);
            }
        }
        channels
    }
}

// Goal: over 30 minutes with jitter, loss, silence suppression and two clocks that drift apart, what both say at one
// moment stays within 40 ms in the recording.
#[test]
fn channels_stay_together() {
    const END_MS: u64 = 30 * 60_000;
    const MARK: u8 = 0x10;
    let mut state = 1_u64;
    let mut draw = |below: u64| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % below
    };
    let mut arrivals = Vec::new();
    for (channel, frame_us) in [(0, 20_004), (1, 19_996)] {
        for number in 0..END_MS * 1_000 / frame_us - 10 {
            // Both speak for four seconds of ten, and mark the sample at which the third begins.
            let (spoken_us, mut audio) = (number * frame_us, [0x55; 160]);
            let mark =
                (2_000_000 + 10_000_000 - spoken_us % 10_000_000) % 10_000_000 * 160 / frame_us;
            let has_mark = audio.get_mut(mark as usize..).map(|rest| rest.fill(MARK)).is_some();
            if spoken_us % 10_000_000 < 4_000_000 && (has_mark || draw(100) >= 5) {
                arrivals.push((spoken_us / 1_000 + 20 + draw(80), channel, number, audio));
            }
        }
    }
    arrivals.sort_unstable();
    let (mut call, mut arrivals) =
        (Call::new(recorded(CaptureState::Running, 1)), arrivals.into_iter().peekable());
    for now in (0..END_MS).step_by(20) {
        while let Some((at, channel, number, audio)) = arrivals.next_if(|(at, ..)| *at <= now) {
            // The stream to the phone may refuse a late packet, which the recording still takes.
            let _verdict = call.arrives(at, channel, number, &audio);
        }
        call.tick(now);
        call.out = Record::default();
    }
    let [said, heard] = call.end(END_MS);
    let marks = |channel: &[u8]| -> Vec<_> {
        channel.chunks(80_000).map(|some| some.iter().position(|byte| *byte == MARK)).collect()
    };
    let apart: Vec<_> = marks(&said)
        .into_iter()
        .zip(marks(&heard))
        .filter_map(|(one, other)| Some(one?.abs_diff(other?) / 8))
        .collect();
    assert!(apart.len() >= 170, "only {} of 180 marks are in both channels", apart.len());
    assert!(apart.iter().all(|ms| *ms <= 40), "{apart:?}");
}

// Goal: nothing that is spoken in a pause is captured, also if its packet comes late; the pause's pieces say so.
#[test]
fn a_pause_keeps_everything_out() {
    const SECRET: u8 = 0x01;
    let mut call = Call::new(recorded(CaptureState::Running, 1));
    for number in 0..150 {
        let now = number * 20 + 20;
        let byte = if (50..100).contains(&number) { SECRET } else { 0x55 };
        for channel in 0..if number == 95 { 0 } else { 2 } {
            assert_eq!(call.arrives(now, channel, number, &[byte; 160]), Verdict::Accepted);
        }
        match number {
            49 => call.session.describe(ms(now), recorded(CaptureState::Paused, 2)).unwrap(),
            99 => call.session.describe(ms(now), recorded(CaptureState::Running, 3)).unwrap(),
            102 => assert_eq!(call.arrives(now, 0, 95, &[SECRET; 160]), Verdict::Accepted),
            _ => {}
        }
        call.tick(now);
    }
    let paused = call.pieces.iter().filter(|piece| piece.audio.is_empty());
    assert_eq!(paused.map(|piece| piece.samples).sum::<u32>(), 8_000);
    for channel in call.end(3_000) {
        assert!(!channel.contains(&SECRET));
        assert_eq!(channel.iter().filter(|byte| **byte == 0x55).count(), 16_000);
    }
}

// Goal: an owner who has missed a pause gets nothing recorded or supervised until its time is over. One who has ended it does.
#[test]
fn a_pause_outlasts_an_owner_who_has_missed_it() {
    let pause = |recording, serial, length_ms| {
        Some(PauseDescription { recording: RecordingId(recording), serial, length_ms })
    };
    for (owner, next, frames) in [
        ("has missed it", pause(7, 4, None), 50),
        ("is further behind", pause(7, 2, None), 50),
        ("has ended it", pause(7, 5, None), 100),
        ("has another call", pause(8, 0, None), 100),
        ("is of an older release", None, 100),
    ] {
        let mut paused = recorded(CaptureState::Paused, 1);
        paused.oversight.pause = pause(7, 4, Some(1_000));
        let mut call = Call::new(paused);
        let mut running = recorded(CaptureState::Running, 2);
        running.oversight.pause = next;
        running.oversight.joined = vec![leg(AGENT)];
        running.oversight.listeners = vec![Peer { leg: leg(SUPERVISOR), relay: None }];
        call.session.describe(ms(0), running).unwrap();
        for number in 0..100 {
            assert_eq!(call.arrives(number * 20 + 20, 0, number, &[0x55; 160]), Verdict::Accepted);
            assert_eq!(call.out.to_peer.is_empty(), number < 100 - frames, "who {owner}");
            call.tick(number * 20 + 20);
        }
        let [said, _] = call.end(2_000);
        let samples = said.iter().filter(|byte| **byte == 0x55).count();
        assert_eq!(samples as u64, frames * 160, "who {owner}");
    }
}

// Goal: a key's tones are in no recording, wherever they fall between its pieces, and the sound around them stays.
#[test]
fn key_tones_are_left_out() {
    for begins in (3_400..4_200).step_by(37) {
        let sample = |at: usize| {
            let wave = |hz: f32| (at as f32 * hz * std::f32::consts::TAU / 8_000.0).sin() * 6_000.0;
            Codec::Pcmu.encode(if (begins..begins + 400).contains(&at) {
                wave(770.0) + wave(1_336.0)
            } else {
                900.0
            } as i16)
        };
        let mut call = Call::new(recorded(CaptureState::Running, 1));
        for number in 0..75 {
            let audio: Vec<u8> = (number * 160..number * 160 + 160).map(sample).collect();
            assert_eq!(
                call.arrives(number as u64 * 20 + 20, 0, number as u64, &audio),
                Verdict::Accepted
            );
            call.tick(number as u64 * 20 + 20);
        }
        let [said, _] = call.end(1_500);
        assert!(said[begins..begins + 400].iter().all(|byte| *byte == SILENCE), "at {begins}");
        assert!(said.iter().filter(|byte| **byte == SILENCE).count() < 1_200, "at {begins}");
    }
}

// Goal: a listener gets the sum of both directions and is not heard; a leg sends nothing to a peer that it only hears.
#[test]
fn one_way_is_one_way() {
    let oversight = OversightDescription {
        listeners: vec![Peer { leg: leg(SUPERVISOR), relay: None }],
        one_way: vec![leg(AGENT)],
        ..OversightDescription::default()
    };
    let mut call = Call::new(SessionDescription { oversight, ..description(CALLER, peer(AGENT)) });
    let [said, heard] = [1_000, 3_000].map(|level| Codec::Pcmu.encode(level));
    for number in 0..20 {
        assert_eq!(call.arrives(number * 20, 0, number, &[said; 160]), Verdict::Accepted);
        assert_eq!(call.arrives(number * 20, 1, number, &[heard; 160]), Verdict::Accepted);
        call.tick(number * 20);
    }
    assert_eq!(call.out.to_peer.len(), 20, "one packet each tick, and none of the phone's own");
    let mix =
        Codec::Pcmu.decode(RtpPacket::parse(call.out.to_peer.last().unwrap()).unwrap().payload[0]);
    assert!((3_800..4_200).contains(&mix), "{mix}");
    let whisper = peer_packet(SUPERVISOR, 0, 33, 1, 160, &[0; 160]);
    let verdict = call.session.handle_peer_packet(
        ms(400),
        Sender::Leg(leg(SUPERVISOR)),
        &whisper,
        &mut call.out.sink(),
    );
    assert_ne!(verdict, Verdict::Accepted);
}

// Goal: a sender whose timestamps jump by less than a second, as those of some switches do, loses no frame.
#[test]
fn a_jump_of_timestamps_costs_no_audio() {
    for jump_ms in [900_i64, 200, -300] {
        let mut call = Call::new(recorded(CaptureState::Running, 1));
        for number in 0..200_u8 {
            let at_ms = 20 * u64::from(number) + 20;
            let timestamp = 160 * i64::from(number) + if number < 100 { 0 } else { 8 * jump_ms };
            let packet = phone_packet(0, 11, number.into(), timestamp as u32, &[number; 160]);
            let verdict = call.session.handle_packet(
                ms(at_ms),
                Channel::Rtp,
                address(PHONE),
                &packet,
                &mut call.out.sink(),
            );
            assert_eq!(verdict, Verdict::Accepted);
            call.tick(at_ms);
        }
        let [said, _] = call.end(5_000);
        let is_whole = |number: &u8| said.windows(160).any(|frame| frame == [*number; 160]);
        let missing: Vec<u8> = (0..200).filter(|number| !is_whole(number)).collect();
        assert!(missing.is_empty(), "{jump_ms}: {missing:?}");
    }
}
