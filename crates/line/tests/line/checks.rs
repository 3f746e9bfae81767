//! The connectivity checks of ICE.

use std::net::SocketAddr;

use hmac::{Hmac, KeyInit, Mac};
use proptest::prelude::*;
use sha1::Sha1;
use tandem_line::stun::Check;

const PASSWORD: &str = "twenty-two-characters-";
const USER: (u16, &[u8]) = (0x0006, b"relay:browser");
const NOMINATION: (u16, &[u8]) = (0x0025, b"");

fn append(message: &mut Vec<u8>, (kind, value): (u16, &[u8])) {
    message.extend(kind.to_be_bytes());
    message.extend(u16::try_from(value.len()).unwrap().to_be_bytes());
    message.extend(value);
    message.resize(message.len().next_multiple_of(4), 0);
    state_length(message, 0);
}

fn state_length(message: &mut [u8], still_to_come: usize) {
    let len = u16::try_from(message.len() - 20 + still_to_come).unwrap();
    message[2..4].copy_from_slice(&len.to_be_bytes());
}

fn sign(message: &mut Vec<u8>) {
    state_length(message, 24);
    let signature = Hmac::<Sha1>::new_from_slice(PASSWORD.as_bytes())
        .unwrap()
        .chain_update(&message)
        .finalize();
    append(message, (0x0008, signature.as_bytes()));
}

fn with_checksum(mut message: Vec<u8>) -> Vec<u8> {
    state_length(&mut message, 8);
    let checksum = crc32fast::hash(&message) ^ u32::from_be_bytes(*b"STUN");
    append(&mut message, (0x8028, &checksum.to_be_bytes()));
    message
}

fn signed(kind: [u8; 2], attributes: &[(u16, &[u8])]) -> Vec<u8> {
    let mut message = [&kind[..], &[0, 0, 0x21, 0x12, 0xa4, 0x42], b"transaction!"].concat();
    for attribute in attributes {
        append(&mut message, *attribute);
    }
    sign(&mut message);
    message
}

fn request(attributes: &[(u16, &[u8])]) -> Vec<u8> {
    signed([0, 1], attributes)
}

// Goal: a check is believed with its line's password only, and its response tells the browser its own address.
#[test]
fn a_signed_check_is_answered() {
    let packet = with_checksum(request(&[USER, (0x0024, b"prio"), NOMINATION]));
    let check = Check::read(&packet).unwrap();
    assert_eq!((check.ice_name, check.nominates), ("relay", true));
    assert!(check.is_signed_with(PASSWORD) && !check.is_signed_with("another"));
    let masked_v4 = [0, 1, 0x21, 0x13, 0x21 ^ 192, 0x12, 0xa4 ^ 2, 0x42 ^ 7];
    let masked_v6 = [&[0, 2, 0x21, 0x13, 0x21, 0x12, 0xa4, 0x42][..], b"transaction "].concat();
    for (source, masked) in [
        ("192.0.2.7:1", &masked_v4[..]),
        ("[::ffff:192.0.2.7]:1", &masked_v4),
        ("[::1]:1", &masked_v6),
    ] {
        let response = check.response(source.parse::<SocketAddr>().unwrap(), PASSWORD);
        assert_eq!(response, with_checksum(signed([1, 1], &[(0x0020, masked)])), "{source}");
    }
}

// Goal: nobody on the way can make a check nominate a path.
#[test]
fn what_follows_the_signature_does_not_count() {
    let mut packet = request(&[USER]);
    append(&mut packet, NOMINATION);
    let check = Check::read(&packet).unwrap();
    assert!(check.is_signed_with(PASSWORD) && !check.nominates);
}

proptest! {
    // Goal: no change to a signed check is believed, and none makes the reader panic.
    #[test]
    fn a_changed_check_is_not_believed(at in any::<prop::sample::Index>(), mask in 1_u8.., cut in any::<bool>()) {
        let mut packet = request(&[USER, NOMINATION]);
        let at = at.index(packet.len());
        packet[at] ^= mask;
        if cut {
            packet.truncate(at);
        }
        prop_assert!(!Check::read(&packet).is_some_and(|check| check.is_signed_with(PASSWORD)));
    }

    // Goal: attributes that the relay does not know are passed over, whatever their length.
    #[test]
    fn unknown_attributes_do_no_harm(others in prop::collection::vec((0xc000_u16.., prop::collection::vec(any::<u8>(), 0..40)), 0..8)) {
        let attributes: Vec<_> = others.iter().map(|(kind, value)| (*kind, &value[..])).chain([USER]).collect();
        let packet = with_checksum(request(&attributes));
        prop_assert!(Check::read(&packet).is_some_and(|check| check.is_signed_with(PASSWORD)));
    }

    // Goal: any bytes behind a right header are refused without a panic.
    #[test]
    fn any_body_is_refused(body in prop::collection::vec(prop_oneof![0_u8..10, any::<u8>()], 0..120)) {
        let mut packet = [&request(&[])[..20], &body].concat();
        state_length(&mut packet, 0);
        prop_assert!(!Check::read(&packet).is_some_and(|check| check.is_signed_with(PASSWORD)));
    }
}
