//! Between call control's media requests and the relay's protocol.

use std::collections::BTreeSet;

use bytes::Bytes;
use tandem_callcontrol::io::{
    LineNews, MediaEvent, MediaReply, Peer, SessionSpec, SignalledKey, Source, SrtpKeys, Tone,
};
use tandem_cluster::{
    calls::leg::{Codec, Endpoint, MediaDirection},
    history::quality::Quality,
    ids::{GroupId, LegEpoch, LegId, Ordinal},
};
use tandem_flow::play::{Audio, Piece, Play, SoundId, Start, Then};
use tandem_proto::relay::v1 as wire;
use tandem_routing::time::ClusterTime;
use tandem_sip::sdp::{MasterKey, Suite};

/// The CNAME of every stream (RFC 3550 section 6.5.1). It is the same in the whole cluster, so it stays when a stream
/// moves to another relay, and it identifies nobody.
const CNAME: &str = "tandem";

/// A session without its owner.
pub(super) fn session(spec: &SessionSpec, now: ClusterTime) -> wire::Session {
    let oversight = spec.monitoring.as_deref();
    let peer = |named: &Peer| wire::Peer {
        one_way: oversight.is_some_and(|oversight| oversight.one_way.contains(&named.leg)),
        ..peer(named)
    };
    wire::Session {
        leg: Some(leg_ref(spec.leg)),
        leg_epoch: spec.epoch.0,
        revision: spec.revision,
        owner_node: 0,
        owner_process: 0,
        local_port: spec.local_port.map_or(0, u32::from),
        remote_rtp: spec.remote.as_ref().map(endpoint),
        remote_rtcp: None,
        rtcp_mux: false,
        codec: match spec.codec {
            Codec::Pcmu => wire::Codec::Pcmu,
            Codec::Pcma => wire::Codec::Pcma,
        }
        .into(),
        payload_type: u32::from(spec.payload_type),
        dtmf_payload_type: spec.dtmf_payload_type.map_or(0, u32::from),
        dtmf_payload_type_received: spec.dtmf_payload_type_received.map_or(0, u32::from),
        packet_ms: spec.packet_ms.unwrap_or(0),
        direction: match spec.direction {
            MediaDirection::SendReceive => wire::Direction::SendReceive,
            MediaDirection::SendOnly => wire::Direction::SendOnly,
            MediaDirection::ReceiveOnly => wire::Direction::ReceiveOnly,
            MediaDirection::Inactive => wire::Direction::Inactive,
        }
        .into(),
        latching: Some(wire::Latching {
            learn: spec.learn_from.is_some() || !spec.networks.is_empty(),
            allowed_address: spec.learn_from.clone().unwrap_or_default(),
            networks: spec.networks.iter().map(ToString::to_string).collect(),
        }),
        origin: Some(wire::StreamOrigin {
            ssrc: spec.origin.ssrc,
            first_sequence: u32::from(spec.origin.first_sequence),
            first_timestamp: spec.origin.first_timestamp,
            elapsed_ms: now.since(spec.origin.began).0,
            takeovers: spec.origin.takeovers,
            cname: CNAME.to_owned(),
        }),
        source: Some(match &spec.source {
            Source::Peers(peers) if let Some(first) = peers.first() => {
                wire::session::Source::Peer(peer(first))
            }
            other => source(other),
        }),
        listeners: oversight.iter().flat_map(|oversight| &oversight.listeners).map(peer).collect(),
        capture: oversight.and_then(|oversight| oversight.capture.as_ref()).map(|capture| {
            wire::Capture {
                recording: capture.contact.ordinal.0,
                elapsed_ms: now.since(capture.began).0,
                paused: capture.is_paused,
                keepers: capture.keepers.iter().map(|node| node.0).collect(),
            }
        }),
        pause: oversight.and_then(|oversight| {
            let pause = oversight.pause?;
            Some(wire::Pause {
                recording: pause.recording.0,
                serial: pause.serial,
                length_ms: pause.length_ms,
                joined: oversight.joined.iter().copied().map(leg_ref).collect(),
            })
        }),
        also: match &spec.source {
            Source::Peers(peers) => peers.iter().skip(1).map(peer).collect(),
            _ => Vec::new(),
        },
        keys_done: Some(spec.keys.done),
        keys_numbered: spec.keys.numbered,
        has_commands: spec.keys.has_commands,
        signalled_keys: spec.keys.signalled.iter().map(signalled_key).collect(),
        play: match &spec.source {
            Source::Play(wanted) => Some(play(wanted)),
            _ => None,
        },
        line: spec.line.as_ref().map(ToString::to_string).unwrap_or_default(),
        recorded_done: spec.recorded.done,
        recorded_numbered: spec.recorded.numbered,
        srtp: spec.srtp.as_ref().map(|srtp| wire::Srtp {
            sending: srtp.keys.sending.as_ref().map(srtp_key),
            receiving: srtp.keys.receiving.as_ref().map(srtp_key),
            continues_in: srtp.continues_in.as_deref().unwrap_or_default().to_owned(),
        }),
    }
}

const fn suite(suite: Suite) -> wire::SrtpSuite {
    match suite {
        Suite::AesCm128Sha80 => wire::SrtpSuite::AesCm128HmacSha180,
        Suite::AesCm128Sha32 => wire::SrtpSuite::AesCm128HmacSha132,
        Suite::AesCm256Sha80 => wire::SrtpSuite::Aes256CmHmacSha180,
        Suite::AesCm256Sha32 => wire::SrtpSuite::Aes256CmHmacSha132,
        Suite::Aes128Gcm => wire::SrtpSuite::AeadAes128Gcm,
        Suite::Aes256Gcm => wire::SrtpSuite::AeadAes256Gcm,
    }
}

fn srtp_key(key: &MasterKey) -> wire::SrtpKey {
    wire::SrtpKey {
        suite: suite(key.suite).into(),
        key: key.bytes.clone(),
        mki: key.mki.clone(),
        further: key.further.iter().map(srtp_key).collect(),
        derivation_rate_log2: key.derivation_rate_log2.into(),
        plain_rtcp: key.has_plain_rtcp,
    }
}

fn srtp_key_from(key: wire::SrtpKey) -> Option<MasterKey> {
    let suite = Suite::ALL.into_iter().find(|ours| suite(*ours) == key.suite())?;
    Some(MasterKey {
        further: key.further.into_iter().map(srtp_key_from).collect::<Option<_>>()?,
        derivation_rate_log2: key.derivation_rate_log2.try_into().ok()?,
        has_plain_rtcp: key.plain_rtcp,
        ..MasterKey::new(suite, key.key, key.mki)
    })
}

fn play(play: &Play) -> wire::Play {
    use wire::piece::Piece as To;
    let sound = |id: &SoundId| Bytes::copy_from_slice(&id.0);
    let piece = |piece: &Piece| wire::Piece {
        piece: Some(match piece {
            Piece::Sound(id) => To::Sound(sound(id)),
            Piece::Pause { ms } => To::PauseMs(*ms),
            Piece::Beep => To::Beep(wire::PlainBeep {}),
            Piece::Record { ms } => To::RecordMs(*ms),
            Piece::Greeting { ms } => To::GreetingMs(*ms),
        }),
    };
    let (then, music) = match &play.then {
        Then::Silence => (wire::PlayThen::Unspecified, Vec::new()),
        Then::Tune => (wire::PlayThen::Tune, Vec::new()),
        Then::Music(list) => (wire::PlayThen::Music, list.iter().map(sound).collect()),
    };
    wire::Play {
        serial: play.serial,
        after_last: play.start == Start::AfterLast,
        pieces: play.pieces.iter().map(piece).collect(),
        lead_ms: play.lead_ms,
        then: then.into(),
        music,
    }
}

/// What a leg without peers hears.
fn source(source: &Source) -> wire::session::Source {
    use wire::session::Source as To;
    match source {
        Source::Silence | Source::Peers(_) => To::Silence(wire::Silence {}),
        // For a relay that knows no playings.
        Source::Play(play) if play.then == Then::Silence => To::Silence(wire::Silence {}),
        Source::Music | Source::Play(_) => To::Music(wire::Music { name: "default".to_owned() }),
        Source::Beep => To::Beep(wire::Beep::default()),
        Source::Tone(tone) => {
            let tone = match tone {
                Tone::Done => wire::Tone::Unspecified,
                Tone::Refused => wire::Tone::Refused,
                Tone::RingBack => wire::Tone::Ringing,
                Tone::Busy => wire::Tone::Busy,
                Tone::WrongNumber => wire::Tone::WrongNumber,
            };
            // The serial tells it from the plain beep, which may have come just before.
            To::Beep(wire::Beep { tone: tone.into(), serial: 1 })
        }
    }
}

fn peer(peer: &Peer) -> wire::Peer {
    wire::Peer {
        leg: Some(leg_ref(peer.leg)),
        relay_id: peer.link.as_ref().map_or_else(String::new, |_| peer.relay.to_string()),
        link: peer.link.as_ref().map(endpoint),
        one_way: false,
    }
}

fn signalled_key(key: &SignalledKey) -> wire::SignalledKey {
    wire::SignalledKey { cseq: key.cseq, digit: key.key.to_string(), duration_ms: key.duration_ms }
}

pub(super) fn leg_ref(leg: LegId) -> wire::LegRef {
    wire::LegRef { group: u32::from(leg.group.0), ordinal: leg.ordinal.0 }
}

fn leg_id(leg: Option<wire::LegRef>) -> Option<LegId> {
    let leg = leg?;
    let group = GroupId(leg.group.try_into().ok()?);
    Some(LegId { group, ordinal: Ordinal(leg.ordinal) })
}

fn endpoint(endpoint: &Endpoint) -> wire::Endpoint {
    wire::Endpoint { address: endpoint.address.clone(), port: u32::from(endpoint.port) }
}

fn endpoint_from(endpoint: wire::Endpoint) -> Option<Endpoint> {
    Some(Endpoint { port: endpoint.port.try_into().ok()?, address: endpoint.address })
}

/// What a relay's result means.
pub(super) fn put_reply(result: wire::PutResult) -> MediaReply {
    use wire::PutOutcome;
    let outcome = result.outcome();
    match outcome {
        PutOutcome::Done => match result.local_rtp.and_then(endpoint_from) {
            Some(local) if result.is_encrypted => {
                let wire::Srtp { sending, receiving, .. } = result.srtp.unwrap_or_default();
                let keys = SrtpKeys {
                    sending: sending.and_then(srtp_key_from),
                    receiving: receiving.and_then(srtp_key_from),
                };
                MediaReply::Encrypted(local, Box::new(keys))
            }
            Some(local) => MediaReply::Ready(local),
            None => MediaReply::Refused("the relay named no socket".to_owned()),
        },
        PutOutcome::Invalid if result.is_encrypted => MediaReply::IsEncrypted,
        PutOutcome::RefusedEpoch => MediaReply::Fenced,
        PutOutcome::StaleRevision => MediaReply::Stale,
        PutOutcome::NoLine => MediaReply::NoLine,
        // The relay's own words name the setting.
        PutOutcome::NoPortFree | PutOutcome::Full => MediaReply::Refused(result.detail),
        PutOutcome::PortTaken
        | PutOutcome::Invalid
        | PutOutcome::Retiring
        | PutOutcome::MissingSounds
        | PutOutcome::Unspecified => {
            MediaReply::Refused(format!("{} {}", outcome.as_str_name(), result.detail))
        }
    }
}

pub(super) fn quality(figures: &wire::LegStatistics) -> Quality {
    let wire::LegStatistics { received, lost, jitter_us, round_trip_us, .. } = *figures;
    Quality { received, lost, jitter_us, round_trip_us: Some(round_trip_us).filter(|us| *us > 0) }
}

pub(super) fn line_news(changed: &wire::LineChanged) -> Option<LineNews> {
    let line = changed.line.parse().ok()?;
    Some(match changed.source.clone().and_then(endpoint_from) {
        Some(source) => LineNews::Connected(line, source.to_string()),
        None => LineNews::Closed(line),
    })
}

/// The sounds that a relay asks for.
pub(super) fn missing_sounds(result: &wire::PutResult) -> BTreeSet<SoundId> {
    result.missing_sounds.iter().filter_map(|id| id[..].try_into().ok().map(SoundId)).collect()
}

/// Converts an event of a session; `None` for other events and for unknown ones.
pub(super) fn event(event: wire::RelayEvent) -> Option<(LegId, LegEpoch, MediaEvent)> {
    use wire::relay_event::Event;
    let leg = leg_id(event.leg)?;
    let what = match event.event? {
        Event::Flowing(flowing) => {
            MediaEvent::Flowing { from: flowing.source.and_then(endpoint_from) }
        }
        Event::Refused(refused) => {
            MediaEvent::Refused { from: refused.source.and_then(endpoint_from)? }
        }
        Event::Unreadable(unreadable) => {
            MediaEvent::Unreadable { from: unreadable.source.and_then(endpoint_from)? }
        }
        Event::Stopped(_) => MediaEvent::Stopped,
        Event::Dtmf(dtmf) => {
            MediaEvent::Dtmf { key: dtmf.digit.chars().next()?, number: dtmf.number }
        }
        Event::Played(end) => MediaEvent::Played { serial: end.serial, left_ms: end.left_ms },
        Event::Recorded(part) => {
            MediaEvent::Recorded { number: part.number, audio: Audio(part.samples.into()) }
        }
        Event::Gone(_) => MediaEvent::Gone,
        Event::Restarted(stream) => MediaEvent::Restarted {
            ssrc: stream.ssrc,
            first_sequence: stream.first_sequence.try_into().ok()?,
            first_timestamp: stream.first_timestamp,
        },
        Event::LineGone(gone) => MediaEvent::LineGone(gone.line.parse().ok()?),
        Event::Opened(_) | Event::Leaving(_) | Event::LineChanged(_) => return None,
    };
    Some((leg, LegEpoch(event.leg_epoch), what))
}

#[cfg(test)]
pub(super) mod tests {
    use tandem_cluster::calls::leg::StreamOrigin;

    use super::*;

    pub(in crate::edge) fn spec() -> SessionSpec {
        let (began, epoch) = (ClusterTime(0), LegEpoch(1));
        SessionSpec {
            line: None,
            leg: LegId::default(),
            epoch,
            revision: 1,
            local_port: None,
            remote: None,
            learn_from: None,
            networks: ["198.51.100.0/24".parse().expect("a network")].into(),
            codec: Codec::Pcma,
            payload_type: 8,
            dtmf_payload_type: Some(96),
            dtmf_payload_type_received: Some(101),
            packet_ms: Some(30),
            direction: MediaDirection::SendReceive,
            origin: StreamOrigin {
                ssrc: 1,
                first_sequence: 0,
                first_timestamp: 0,
                began,
                takeovers: 0,
                taken_over: began,
                told_by: epoch,
            },
            source: Source::Silence,
            srtp: None,
            message: None,
            monitoring: None,
            keys: Default::default(),
            recorded: Default::default(),
        }
    }

    // Goal: a playing reaches the relay whole, beside what an older relay is to play in its place.
    #[test]
    fn a_playing_has_a_source_for_older_relays() {
        let id = SoundId([7; 16]);
        let told = |then| {
            let pieces = vec![Piece::Sound(id), Piece::Record { ms: 5 }];
            let play = Play { serial: 3, start: Start::AfterLast, pieces, lead_ms: 200, then };
            session(&SessionSpec { source: Source::Play(Box::new(play)), ..spec() }, ClusterTime(0))
        };
        assert_eq!(told(Then::Silence).source, Some(source(&Source::Silence)));
        let music = told(Then::Music(vec![id]));
        assert_eq!(music.source, Some(source(&Source::Music)));
        let play = music.play.expect("a playing");
        assert_eq!((play.serial, play.after_last, play.lead_ms), (3, true, 200));
        assert_eq!((play.then(), &play.music[0][..]), (wire::PlayThen::Music, &id.0[..]));
        assert_eq!(play.pieces[1].piece, Some(wire::piece::Piece::RecordMs(5)));
    }

    // Goal: the media settings that call control learned from a device reach its relay.
    #[test]
    fn a_devices_habits_reach_the_relay() {
        let told = session(&spec(), ClusterTime(0));
        assert_eq!((told.dtmf_payload_type, told.dtmf_payload_type_received), (96, 101));
        assert_eq!(told.packet_ms, 30);
        let latching = told.latching.expect("rules");
        assert!(latching.learn && latching.networks == ["198.51.100.0/24"], "{latching:?}");
    }
}
