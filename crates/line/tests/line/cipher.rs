//! One stream for all calls of a line.

use std::collections::BTreeSet;

use proptest::prelude::*;
use tandem_line::cipher::{Cipher, Keys, SESSION_KEYS};
use tandem_rtp::{
    ids::{PayloadType, Ssrc},
    packet::{RtpHeader, RtpPacket, encode_header},
    srtp::Suite,
    time::{MonotonicTime, RtpTime},
};

const LINE: Ssrc = Ssrc(77);
const NOW: MonotonicTime = MonotonicTime::from_millis(0);

/// The relay's end, and one that reads as the browser does.
fn ends(suite: Suite, browsers_keys: Option<PayloadType>) -> (Cipher, Cipher) {
    let exported: Vec<u8> = (0..).take(2 * suite.key_and_salt_len()).collect();
    let keys = || Keys::of_handshake(suite, &exported).unwrap();
    let turned = Keys { sending: keys().receiving, receiving: keys().sending };
    (Cipher::new(NOW, keys(), LINE, browsers_keys), Cipher::new(NOW, turned, Ssrc(1), None))
}

fn packet(payload_type: u8, ssrc: u32, sequence: u16) -> Vec<u8> {
    let timestamp = RtpTime::new(u32::from(sequence) * 160);
    let header = RtpHeader { marker: false, payload_type, sequence, timestamp, ssrc: Ssrc(ssrc) };
    [&encode_header(&header)[..], &[0x55; 160]].concat()
}

/// What the browser reads, if the packet is sent at all.
fn pass((relay, browser): &mut (Cipher, Cipher), packet: &[u8]) -> Option<RtpHeader> {
    let (mut sealed, mut opened) = ([0; 400], [0; 400]);
    let sealed = relay.seal(NOW, packet, &mut sealed)?;
    assert!(!sealed.windows(16).any(|bytes| bytes == [0x55; 16]), "E1: audio is in clear");
    let read = RtpPacket::parse(browser.open(sealed, &mut opened).unwrap()).unwrap();
    assert_eq!(read.payload, [0x55; 160]);
    Some(read.header)
}

// Goal: the browser's decoder sees one stream that goes on, although each call begins with numbers of its own.
#[test]
fn two_calls_are_one_stream() {
    for suite in [Suite::Aes128CmSha1_80, Suite::Aes128Gcm] {
        let mut ends = ends(suite, None);
        let sent = [(5, 65_535), (5, 0), (6, 9), (6, 10)];
        let read =
            sent.map(|(ssrc, sequence)| pass(&mut ends, &packet(0, ssrc, sequence)).unwrap());
        assert_eq!(
            read.map(|header| (header.ssrc, header.sequence, header.marker)),
            [(LINE, 1, true), (LINE, 2, false), (LINE, 3, true), (LINE, 4, false)]
        );
        assert_eq!(read[2].timestamp.samples_since(read[1].timestamp), 160);
    }
}

// Goal: keys have the payload type that the browser has chosen, and go to no browser that has chosen none.
#[test]
fn keys_get_the_browsers_type() {
    for chosen in [Some(126), None] {
        let mut ends =
            ends(Suite::Aes128Gcm, chosen.map(|number| PayloadType::new(number).unwrap()));
        let read = pass(&mut ends, &packet(SESSION_KEYS.value(), 5, 1));
        assert_eq!(read.map(|header| header.payload_type), chosen);
    }
}

proptest! {
    // Goal: no index is used twice under a line's key (E2), and the line has one SSRC (M1), whatever its sessions send.
    #[test]
    fn no_index_is_used_twice(sent in prop::collection::vec((0_u32..2, -70_i16..70, prop::bool::weighted(0.1)), 1..200)) {
        let (mut ends, mut sequence, mut used) = (ends(Suite::Aes128Gcm, None), 65_500_u16, BTreeSet::new());
        for (ssrc, step, is_new_call) in sent {
            if is_new_call {
                ends.0.change_source();
            }
            sequence = sequence.wrapping_add_signed(step);
            if let Some(read) = pass(&mut ends, &packet(0, ssrc, sequence)) {
                prop_assert!(read.ssrc == LINE && used.insert(read.sequence));
            }
        }
        prop_assert!(!used.is_empty());
    }
}
