//! Telephone events (RFC 4733): reading a key press out of its many packets.
//!
//! A press is a run of packets with one timestamp; its end comes three times. [`DtmfReceiver`]
//! reports each press once: from its end, or, when all ends are lost, from the next press or from
//! silence. Senders and media proxies get timestamps wrong in many ways, so sequence number, marker, duration and
//! time of arrival have a say too. What does not live here: how events travel on to the peer ([`crate::stream`]).

use std::fmt;

use crate::{
    ids::Ssrc,
    limits::{DTMF_LATE_US_MAX, DTMF_LOST_END_US, FRAME_SAMPLES},
    packet::RtpHeader,
    time::{MonotonicTime, RtpTime, micros_of_samples},
};

/// RFC 3550 appendix A.1.
const MISORDER_MAX: i16 = 100;
/// By telephone-event code.
const KEYS: &[u8; 16] = b"0123456789*#ABCD";

/// A key of a phone. Its `Debug` form hides which one: keys are card numbers and PINs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digit(u8);

impl Digit {
    pub const STAR: Self = Self(10);

    /// The key of a telephone-event code, 0-15 (RFC 4733 table 3); others are not keys.
    pub const fn from_event(event: u8) -> Option<Self> {
        if event < 16 { Some(Self(event)) } else { None }
    }

    /// The key as a caller knows it: `0`-`9`, `*`, `#`, `A`-`D`.
    pub const fn as_char(self) -> char {
        KEYS[(self.0 & 0x0f) as usize] as char
    }

    /// The key that [`as_char`](Self::as_char) writes so.
    pub fn from_char(key: char) -> Option<Self> {
        (0..).zip(KEYS).find(|(_, known)| char::from(**known) == key).map(|(event, _)| Self(event))
    }

    /// Its telephone-event code.
    pub const fn event(self) -> u8 {
        self.0
    }
}

impl fmt::Debug for Digit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Digit(hidden)")
    }
}

/// One key press.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DtmfEvent {
    pub digit: Digit,
    /// How long it was held, in milliseconds, as far as it was heard.
    pub duration_ms: u32,
}

/// The four bytes of an event packet (RFC 4733 section 2.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EventPayload {
    /// Event code.
    pub event: u8,
    /// True in the last packets of an event.
    pub end: bool,
    /// Level, 0-63, in -dBm0.
    pub volume: u8,
    /// Samples since the timestamp of the packet.
    pub duration: u16,
}

impl EventPayload {
    /// Reads the first event of a payload; `None` when it is too short.
    pub fn parse(payload: &[u8]) -> Option<Self> {
        let [event, flags, high, low] = *payload.first_chunk::<4>()?;
        Some(Self {
            event,
            end: flags & 0x80 != 0,
            volume: flags & 0x3f,
            duration: u16::from_be_bytes([high, low]),
        })
    }

    /// The bytes for a packet.
    pub const fn encode(self) -> [u8; 4] {
        let [high, low] = self.duration.to_be_bytes();
        let end = if self.end { 0x80 } else { 0 };
        [self.event, end | (self.volume & 0x3f), high, low]
    }
}

/// Reads key presses out of one phone's event packets.
#[derive(Debug, Default)]
pub struct DtmfReceiver {
    pressed: Option<Press>,
}

#[derive(Debug, Clone, Copy)]
struct Press {
    ssrc: Ssrc,
    /// Where the current segment begins.
    began: RtpTime,
    /// Of its newest packet.
    timestamp: RtpTime,
    sequence: u16,
    event: u8,
    duration: u16,
    has_ended: bool,
    /// Samples of finished segments before this one (RFC 4733 section 2.5.1.3).
    before: u64,
    reported: Reported,
    heard_at: MonotonicTime,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reported {
    No,
    Yes,
}

/// What a packet is to the latest press.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Belongs {
    /// It is a part of it. The packet should have had this timestamp.
    ToPress(RtpTime),
    /// It goes on with a key that has been held for more than 8 s.
    ToNextSegment,
    /// It is late, and of a press before.
    ToEarlier,
    /// It is the first that is heard of another press.
    ToNew,
}

impl DtmfReceiver {
    /// Takes one event packet. Returns the press that it ends: its own at the first end packet, or
    /// the one before when that lost all its ends.
    pub fn handle(
        &mut self,
        now: MonotonicTime,
        header: &RtpHeader,
        payload: EventPayload,
    ) -> Option<DtmfEvent> {
        let new = Press::start(now, header, payload);
        let (press, lost) = match (self.pressed, self.judge(now, header, payload)) {
            (Some(press), Belongs::ToPress(_)) => (press.advance(new), None),
            (Some(press), Belongs::ToNextSegment) => {
                (Press { before: press.before + u64::from(press.duration), ..new }, None)
            }
            (_, Belongs::ToEarlier) => return None,
            (earlier, _) => (new, earlier.and_then(Press::report)),
        };
        if lost.is_some() || !payload.end {
            // A press that begins with its end waits behind the lost one: its other ends, or
            // silence, report it.
            self.pressed = Some(press);
            return lost;
        }
        self.pressed = Some(Press { reported: Reported::Yes, ..press });
        press.report()
    }

    /// Says what a packet is, without taking it.
    pub fn judge(&self, now: MonotonicTime, header: &RtpHeader, payload: EventPayload) -> Belongs {
        let press = self.pressed.filter(|press| press.ssrc == header.ssrc);
        press.map_or(Belongs::ToNew, |press| press.judge(now, header, payload))
    }

    /// Takes the first packet of a press that is not to be reported. Returns the one before when that lost all
    /// its ends.
    pub fn pass_over(
        &mut self,
        now: MonotonicTime,
        header: &RtpHeader,
        payload: EventPayload,
    ) -> Option<DtmfEvent> {
        let press = Press { reported: Reported::Yes, ..Press::start(now, header, payload) };
        self.pressed.replace(press).and_then(Press::report)
    }

    /// When [`Self::handle_tick`] stops waiting for the end of a press.
    pub(crate) fn gives_up_at(&self) -> Option<MonotonicTime> {
        let press = self.pressed.filter(|press| press.reported == Reported::No)?;
        Some(press.heard_at.plus_micros(DTMF_LOST_END_US))
    }

    /// Returns the press whose ends never came, once it has been silent for long enough.
    pub fn handle_tick(&mut self, now: MonotonicTime) -> Option<DtmfEvent> {
        let press = self.pressed?;
        if now.micros_since(press.heard_at) < DTMF_LOST_END_US {
            return None;
        }
        let ended = press.report();
        self.pressed = Some(Press { reported: Reported::Yes, ..press });
        ended
    }
}

impl Press {
    fn start(now: MonotonicTime, header: &RtpHeader, payload: EventPayload) -> Self {
        Self {
            ssrc: header.ssrc,
            began: header.timestamp,
            timestamp: header.timestamp,
            sequence: header.sequence,
            event: payload.event,
            duration: payload.duration,
            has_ended: payload.end,
            before: 0,
            reported: Reported::No,
            heard_at: now,
        }
    }

    fn judge(&self, now: MonotonicTime, header: &RtpHeader, payload: EventPayload) -> Belongs {
        let newer = header.sequence.wrapping_sub(self.sequence) as i16;
        let step = header.timestamp.samples_since(self.timestamp);
        let longer = i32::from(payload.duration) - i32::from(self.duration);
        let silent_us = now.micros_since(self.heard_at);
        let is_same_key = self.event == payload.event;
        if is_same_key && step == 0 {
            // Some senders give all their presses one timestamp.
            let begins_again = self.has_ended && !payload.end && newer > 0 && longer < 0;
            return if begins_again { Belongs::ToNew } else { Belongs::ToPress(self.began) };
        }
        // A sender's clock may step back, so the timestamp alone cannot say what is late (RFC 3550 appendix A.1). But an
        // end may be repeated when the next press has begun (RFC 4733 section 2.5.1.4).
        let is_earlier_end = step < 0 && payload.end && !header.marker;
        // Far back, the sender has only begun to count anew.
        let is_late = newer < 0 && (newer > -MISORDER_MAX || step <= 0);
        if (is_late || is_earlier_end) && silent_us < DTMF_LATE_US_MAX {
            return Belongs::ToEarlier;
        }
        if !is_same_key {
            return Belongs::ToNew;
        }
        let is_full = self.duration >= LONG_SEGMENT && self.reported == Reported::No;
        if is_full && step == i32::from(self.duration) {
            return Belongs::ToNextSegment;
        }
        // No hand presses a key again within a frame of letting it go.
        let held = if payload.end && !header.marker { i32::from(payload.duration) } else { longer };
        let is_same_press = (payload.end || !self.has_ended)
            && (longer > 0 || longer == 0 && !header.marker)
            && step.unsigned_abs() <= held.unsigned_abs() + FRAME_SAMPLES as u32
            && silent_us < DTMF_LOST_END_US;
        if is_same_press { Belongs::ToPress(self.began) } else { Belongs::ToNew }
    }

    /// Takes in a further packet.
    fn advance(self, packet: Self) -> Self {
        let is_newer = packet.sequence.wrapping_sub(self.sequence) as i16 > 0;
        Self {
            timestamp: packet.timestamp,
            sequence: if is_newer { packet.sequence } else { self.sequence },
            duration: self.duration.max(packet.duration),
            has_ended: self.has_ended || packet.has_ended,
            heard_at: packet.heard_at,
            ..self
        }
    }

    fn report(self) -> Option<DtmfEvent> {
        let digit = Digit::from_event(self.event).filter(|_| self.reported == Reported::No)?;
        let micros = micros_of_samples(self.before + u64::from(self.duration));
        Some(DtmfEvent { digit, duration_ms: u32::try_from(micros / 1_000).unwrap_or(u32::MAX) })
    }
}

/// A segment is only followed by another when its 16-bit duration is nearly used up: 7 s.
const LONG_SEGMENT: u16 = 56_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ids::PayloadType, packet::outgoing_header};

    /// A packet of a test: milliseconds, timestamp, key, duration in samples, end.
    type Row = (u64, u32, u8, u16, bool);
    /// Name, packets, presses that come out of them.
    type Case = (&'static str, &'static [Row], &'static [(char, u32)]);

    fn presses(packets: &[Row]) -> Vec<(char, u32)> {
        // The sender numbers them in this order, whenever they arrive.
        let mut sent = packets.to_vec();
        sent.sort_by_key(|(_, timestamp, ..)| *timestamp);
        let number = |row: &Row| sent.iter().position(|it| it == row).unwrap() as u16;
        presses_of(packets.iter().map(|row| (number(row), false, *row)))
    }

    /// Each packet has its sequence number and its marker.
    fn presses_of(packets: impl Iterator<Item = (u16, bool, Row)>) -> Vec<(char, u32)> {
        let mut receiver = DtmfReceiver::default();
        let mut presses = Vec::new();
        for (sequence, marker, (at_ms, timestamp, event, duration, end)) in packets {
            let now = MonotonicTime::from_millis(at_ms);
            presses.extend(receiver.handle_tick(now));
            let payload = EventPayload { event, end, volume: 10, duration };
            let (kind, timestamp) = (PayloadType::TELEPHONE_EVENT, RtpTime::new(timestamp));
            let header = outgoing_header(kind, marker, sequence, timestamp, Ssrc(1));
            presses.extend(receiver.handle(now, &header, payload));
        }
        presses.extend(receiver.handle_tick(MonotonicTime::from_millis(1_000_000)));
        presses.extend(receiver.handle_tick(MonotonicTime::from_millis(2_000_000)));
        presses.iter().map(|press| (press.digit.as_char(), press.duration_ms)).collect()
    }

    // Goal: one press is reported once, whichever of its packets are lost, repeated or late.
    #[test]
    fn each_press_once() {
        let table: [Case; 9] = [
            (
                "whole, three ends",
                &[
                    (0, 0, 5, 160, false),
                    (20, 0, 5, 320, false),
                    (40, 0, 5, 480, true),
                    (40, 0, 5, 480, true),
                    (40, 0, 5, 480, true),
                ],
                &[('5', 60)],
            ),
            ("only the last end", &[(40, 0, 11, 480, true)], &[('#', 60)]),
            ("start lost", &[(20, 0, 10, 320, false), (40, 0, 10, 480, true)], &[('*', 60)]),
            ("all ends lost", &[(0, 0, 1, 160, false), (20, 0, 1, 320, false)], &[('1', 40)]),
            (
                "ends lost, next press",
                &[(0, 0, 1, 160, false), (300, 2_400, 2, 160, false), (320, 2_400, 2, 320, true)],
                &[('1', 20), ('2', 40)],
            ),
            (
                "ends lost, next press is one end packet",
                &[(0, 0, 1, 160, false), (300, 2_400, 2, 160, true)],
                &[('1', 20), ('2', 20)],
            ),
            (
                "a late packet of the press before",
                &[
                    (0, 0, 1, 160, true),
                    (100, 800, 2, 160, false),
                    (105, 0, 1, 160, true),
                    (120, 800, 2, 320, true),
                ],
                &[('1', 20), ('2', 40)],
            ),
            (
                "the same key twice",
                &[(0, 0, 7, 160, true), (200, 1_600, 7, 160, true)],
                &[('7', 20), ('7', 20)],
            ),
            ("flash is no key", &[(0, 0, 16, 160, true)], &[]),
        ];
        for (name, packets, expected) in table {
            assert_eq!(presses(packets), expected, "{name}");
        }
    }

    // Goal: each press counts once, whatever the sender does with its timestamps and whichever packet is lost.
    #[test]
    fn timestamps_go_wrong() {
        /// The timestamp of a press's packet. The sixth to eighth are its ends.
        type Clock = fn(u32, u32) -> u32;
        let clocks: [(&str, Clock); 7] = [
            ("right", |press, _| press * 1_600),
            ("later ends differ", |press, packet| press * 1_600 + u32::from(packet > 5) * 160),
            ("ends name the end", |press, packet| press * 1_600 + u32::from(packet > 4) * 800),
            ("rises", |press, packet| press * 1_600 + packet * 160),
            ("stands still", |_, _| 7),
            ("steps back", |press, _| 0_u32.wrapping_sub(press * 1_000_000)),
            ("wraps", |press, _| (u32::MAX - 2_000).wrapping_add(press * 1_600)),
        ];
        for (name, clock) in clocks {
            for lost in 0..9 {
                let packets = (0..32_u32).filter(|at| at % 8 != lost).map(|at| {
                    let (press, packet) = (at / 8, at % 8);
                    let at_ms = u64::from(press * 200 + packet * 20);
                    let (key, duration) = ([1, 1, 2, 2][press as usize], (packet + 1).min(5) * 160);
                    let row = (at_ms, clock(press, packet), key, duration as u16, packet > 4);
                    (65_520_u16.wrapping_add(at as u16), packet == 0, row)
                });
                let expected = ['1', '1', '2', '2'].map(|key| (key, 100));
                assert_eq!(presses_of(packets), expected, "{name}, without packet {lost}");
            }
        }
    }

    // Goal: the end of a press that is repeated amid the next one makes neither count twice.
    #[test]
    fn ends_overlap_the_next_press() {
        let packets = [
            (0, 0, 1, 480, true),
            (40, 800, 2, 160, false),
            (50, 0, 1, 480, true),
            (60, 800, 2, 320, true),
        ];
        let numbered = (0..).zip(packets).map(|(number, row)| (number, number == 1, row));
        assert_eq!(presses_of(numbered), [('1', 60), ('2', 40)]);
    }

    // Goal: a sender that numbers each press anew loses none.
    #[test]
    fn sequence_numbers_jump_back() {
        let packets =
            [(5_000, true, (0, 0, 1, 480, true)), (4_000, true, (100, 800, 2, 480, true))];
        assert_eq!(presses_of(packets.into_iter()), [('1', 60), ('2', 60)]);
    }

    // Goal: a key held beyond the 16-bit duration is one press with the whole duration.
    #[test]
    fn long_press_spans_segments() {
        let packets = [
            (8_000, 0, 3, 65_535, false),
            (8_020, 65_535, 3, 160, false),
            (8_040, 65_535, 3, 320, true),
        ];
        assert_eq!(presses(&packets), [('3', (65_535 + 320) / 8)]);
    }

    // Goal: which key was pressed never shows in debug output.
    #[test]
    fn debug_hides_the_key() {
        let shown: Vec<_> =
            (0..16).map(|e| format!("{:?}", Digit::from_event(e).expect("a key"))).collect();
        assert!(shown.iter().all(|text| text == &shown[0]));
    }

    // Goal: the payload stands bit for bit as RFC 4733 section 2.3 draws it.
    #[test]
    fn payload_layout() {
        let payload = EventPayload { event: 9, end: true, volume: 10, duration: 0x0320 };
        assert_eq!(payload.encode(), [9, 0x8a, 3, 0x20]);
        assert_eq!(EventPayload::parse(&payload.encode()), Some(payload));
        assert_eq!(EventPayload::parse(&[9, 0, 0]), None);
    }
}
