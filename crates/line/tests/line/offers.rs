//! A browser's offer, and the relay's answer.

use proptest::prelude::*;
use tandem_line::{
    limits::OFFER_BYTES_MAX,
    offer::{Fingerprint, Offer, OfferRefused, RelayEnd},
};
use tandem_rtp::ids::{PayloadType, Ssrc};

fn offer() -> String {
    let fingerprint = ["A7"; 32].join(":");
    format!(
        "v=0\no=- 1 2 IN IP4 127.0.0.1\ns=-\nt=0 0\na=group:BUNDLE 0\nm=audio 9 UDP/TLS/RTP/SAVPF 111 0 110 126\n\
         c=IN IP4 0.0.0.0\na=fingerprint:sha-256 {fingerprint}\na=setup:actpass\na=mid:0\na=rtcp-mux\n\
         a=rtpmap:111 opus/48000/2\na=rtpmap:110 telephone-event/48000\na=rtpmap:126 telephone-event/8000\n"
    )
    .replace('\n', "\r\n")
}

fn answer(offer: &Offer) -> String {
    offer.answer(&RelayEnd {
        ice_name: "name",
        password: "password",
        fingerprint: Fingerprint([1; 32]),
        ssrc: Ssrc(7),
        udp: "192.0.2.1:7500".parse().ok(),
        tcp: "192.0.2.1:443".parse().ok(),
    })
}

// Goal: the answer has G.711, the keys at its rate, and both ways to the relay.
#[test]
fn an_offer_is_answered() {
    let offer = Offer::read(&offer()).unwrap();
    assert_eq!(
        (offer.fingerprint, offer.keys.map(PayloadType::value)),
        (Fingerprint([0xa7; 32]), Some(126))
    );
    let answer = answer(&offer);
    for part in [
        "a=ice-lite\r\n",
        "SAVPF 0 126\r\n",
        "192.0.2.1 7500 typ host\r\n",
        "192.0.2.1 443 typ host tcptype passive\r\n",
    ] {
        assert!(answer.contains(part), "{part} is not in {answer}");
    }
}

// Goal: each refusal names its cause. A line without encryption is among them (E1).
#[test]
fn what_is_no_line_is_refused() {
    let long = format!("s={}", "-".repeat(OFFER_BYTES_MAX));
    for (good, bad, why) in [
        ("s=-", long.as_str(), OfferRefused::TooLong),
        ("v=0", "hello", OfferRefused::NoSdp),
        ("UDP/TLS/RTP/SAVPF", "RTP/AVP", OfferRefused::Streams),
        ("a=mid:0", "m=video 9 UDP/TLS/RTP/SAVPF 96", OfferRefused::Streams),
        ("111 0 110", "111 110", OfferRefused::NoCodec),
        ("sha-256", "md5", OfferRefused::Lacks("fingerprint:sha-256")),
        ("actpass", "passive", OfferRefused::Lacks("setup")),
        ("a=mid:0", "a=mid:0 1", OfferRefused::Lacks("mid")),
        ("a=rtcp-mux", "a=sendrecv", OfferRefused::Lacks("rtcp-mux")),
    ] {
        assert_eq!(Offer::read(&offer().replace(good, bad)), Err(why), "{good}");
    }
}

proptest! {
    // Goal: no damage to an offer makes the reader panic, or adds a line to the answer.
    #[test]
    fn a_damaged_offer_adds_nothing(damages in prop::collection::vec((any::<prop::sample::Index>(), 0_usize..6, "[ :=/\r\na0-9é]{0,5}"), 1..4)) {
        let lines_max = answer(&Offer::read(&offer()).unwrap()).lines().count();
        let mut text: Vec<char> = offer().chars().collect();
        for (at, len, new) in damages {
            let at = at.index(text.len());
            text.splice(at..text.len().min(at + len), new.chars());
        }
        if let Ok(offer) = Offer::read(&String::from_iter(text)) {
            let answer = answer(&offer);
            prop_assert!(answer.lines().count() <= lines_max && sdp_types::Session::parse(answer.as_bytes()).is_ok());
        }
    }
}
