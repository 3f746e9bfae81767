//! Decides whose packets are accepted and where ours are sent (invariant M2).
//!
//! Audio is accepted from the signalled address on any port, from the source address of the peer's
//! signalling, and from its trunk's networks. Nobody else can inject audio or redirect it ("RTP bleed"). One
//! source is active at a time. Another replaces it after a short silence, as happens when a NAT drops its
//! mapping or a gateway passes a call on. After a new description it replaces it at once, although the old
//! gateway may send a few more packets.
//!
//! We send to the address in the description (RFC 3264 section 5.1), because devices may send from another
//! one. The exception is a peer behind a NAT, whose audio comes from its signalling source instead of the
//! address that it names. We send to that source.
//!
//! An encrypted leg shows the latch only authentic packets. Such a packet proves its sender, so it may also come from a
//! stranger's address, where a phone is then answered. [`crate::rate`] limits packet rates.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use crate::{limits::SOURCE_SILENT_US, network::Network, time::MonotonicTime};

/// Where a phone or trunk says that it is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Remote {
    /// Address for RTP.
    pub rtp: SocketAddr,
    /// Address for RTCP; the same as `rtp` where both share a port (RFC 5761).
    pub rtcp: SocketAddr,
}

/// From where packets are taken besides the signalled address.
#[derive(Clone, PartialEq, Eq)]
pub struct Origins {
    /// Where the peer's signalling comes from. What speaks from there is answered there.
    pub signalling: Option<IpAddr>,
    /// Networks of its trunk.
    pub networks: Arc<[Network]>,
}

impl Origins {
    /// Nowhere else.
    pub fn none() -> Self {
        Self { signalling: None, networks: Arc::default() }
    }

    fn contain(&self, address: IpAddr) -> bool {
        self.signalling == Some(address)
            || self.networks.iter().any(|network| network.contains(address))
    }
}

/// Whether the payload type is one that was negotiated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PayloadFit {
    /// It is.
    Expected,
    /// It is not.
    Unexpected,
}

/// Answer of the latch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceVerdict {
    /// Take the packet.
    Accepted,
    /// Drop it: not from whom we talk to.
    Refused,
}

/// The source check of one session.
#[derive(Clone)]
pub struct SourceLatch {
    remote: Remote,
    origins: Origins,
    heard: Option<Heard>,
    /// Where a peer behind a NAT speaks from: it is answered there.
    outer: Option<SocketAddr>,
    /// The port of RTCP behind a NAT, where it is not signalled.
    heard_rtcp: Option<SocketAddr>,
}

/// Who is heard.
#[derive(Clone, Copy)]
struct Heard {
    from: SocketAddr,
    last: MonotonicTime,
    /// From before the newest description: another source that fits takes its place at once.
    is_left: bool,
    /// Only its key has vouched for it. A source at a known address takes its place at once too.
    is_stranger: bool,
}

impl SourceLatch {
    /// A latch that has heard nobody.
    pub const fn new(remote: Remote, origins: Origins) -> Self {
        Self { remote, origins, heard: None, outer: None, heard_rtcp: None }
    }

    /// Applies a new description. Who was heard is heard on until somebody else is.
    pub fn update(&mut self, remote: Remote, origins: Origins) {
        if remote == self.remote && origins == self.origins {
            return;
        }
        if let Some(heard) = &mut self.heard {
            heard.is_left = true;
        }
        if remote != self.remote {
            (self.outer, self.heard_rtcp) = (None, None);
        }
        self.remote = remote;
        self.origins = origins;
    }

    /// Judges an RTP packet, and follows its source where it may.
    pub fn judge_rtp(
        &mut self,
        now: MonotonicTime,
        from: SocketAddr,
        payload: PayloadFit,
    ) -> SourceVerdict {
        if let Some(heard) = self.heard.as_mut().filter(|heard| heard.from == from) {
            heard.last = heard.last.max(now);
            // A trunk's gateways send from other addresses than they listen at.
            let is_phones = heard.is_stranger && self.origins.networks.is_empty();
            self.outer = if is_phones { Some(from) } else { self.outer.or(self.outer_of(from)) };
            return SourceVerdict::Accepted;
        }
        if !self.takes_rtp_from(now, from) {
            return SourceVerdict::Refused;
        }
        if payload == PayloadFit::Expected {
            self.heard = Some(Heard { from, last: now, is_left: false, is_stranger: false });
            (self.outer, self.heard_rtcp) = (self.outer_of(from), None);
        }
        SourceVerdict::Accepted
    }

    /// Hears a source at an unknown address from now on, whose packet the leg's key has opened.
    pub fn admit_stranger(&mut self, now: MonotonicTime, from: SocketAddr) {
        self.heard = Some(Heard { from, last: now, is_left: false, is_stranger: true });
        self.heard_rtcp = None;
    }

    /// A known address has sent what a stranger has brought first. So the stranger only copies, and is no longer heard.
    pub fn leave_stranger_for(&mut self, from: SocketAddr) {
        if self.heard.take_if(|heard| heard.is_stranger && heard.from != from).is_some() {
            (self.outer, self.heard_rtcp) = (None, None);
        }
    }

    /// Judges an RTCP packet: from whom RTP is heard, or from where the description says.
    pub fn judge_rtcp(&mut self, from: SocketAddr) -> SourceVerdict {
        if !self.takes_rtcp_from(from) {
            return SourceVerdict::Refused;
        }
        if self.outer.is_some_and(|outer| outer.ip() == from.ip()) {
            self.heard_rtcp = Some(from);
        }
        SourceVerdict::Accepted
    }

    /// True when [`Self::judge_rtp`] would accept this source. Nothing is learned.
    pub fn takes_rtp_from(&self, now: MonotonicTime, from: SocketAddr) -> bool {
        if self.heard.is_some_and(|heard| heard.from == from) {
            return true;
        }
        // Where the description says that audio comes from, nobody else can be in the way.
        let is_taken = from != self.remote.rtp
            && self.heard.is_some_and(|heard| {
                !heard.is_left
                    && !heard.is_stranger
                    && now.micros_since(heard.last) < SOURCE_SILENT_US
            });
        !is_taken && (from.ip() == self.remote.rtp.ip() || self.origins.contain(from.ip()))
    }

    /// True when [`Self::judge_rtcp`] would accept this source. Nothing is learned.
    pub fn takes_rtcp_from(&self, from: SocketAddr) -> bool {
        self.heard.is_some_and(|heard| heard.from.ip() == from.ip())
            || from.ip() == self.remote.rtcp.ip()
    }

    /// Where RTP goes.
    pub fn rtp_target(&self) -> SocketAddr {
        self.outer.unwrap_or(self.remote.rtp)
    }

    /// Where RTCP goes. `None` behind a NAT as long as none came from there: the signalled address is a private one.
    pub fn rtcp_target(&self) -> Option<SocketAddr> {
        match self.outer {
            None => Some(self.remote.rtcp),
            Some(outer) if self.is_mux() => Some(outer),
            Some(_) => self.heard_rtcp,
        }
    }

    /// The source, if it is that of a peer behind a NAT.
    fn outer_of(&self, from: SocketAddr) -> Option<SocketAddr> {
        let is_outer =
            from.ip() != self.remote.rtp.ip() && self.origins.signalling == Some(from.ip());
        is_outer.then_some(from)
    }

    fn is_mux(&self) -> bool {
        self.remote.rtp == self.remote.rtcp
    }
}

#[cfg(test)]
mod tests {
    use super::{PayloadFit::*, SourceVerdict::*, *};

    fn address(text: &str) -> SocketAddr {
        text.parse().expect("test address")
    }

    fn ms(millis: u64) -> MonotonicTime {
        MonotonicTime::from_millis(millis)
    }

    const PHONE: &str = "192.0.2.1:4000";
    const PHONE_OTHER_PORT: &str = "192.0.2.1:5000";
    const NAT: &str = "198.51.100.7:61000";
    const NAT_OTHER_PORT: &str = "198.51.100.7:61002";
    const GATEWAY: &str = "203.0.113.20:7000";
    const STRANGER: &str = "203.0.113.9:4000";

    const SILENT_MS: u64 = SOURCE_SILENT_US / 1_000;

    fn remote(rtp: &str, rtcp: &str) -> Remote {
        Remote { rtp: address(rtp), rtcp: address(rtcp) }
    }

    fn phone() -> Remote {
        remote(PHONE, "192.0.2.1:4001")
    }

    /// Of a phone whose signalling comes from there.
    fn signalled_from(from: &str) -> Origins {
        Origins { signalling: Some(address(from).ip()), ..Origins::none() }
    }

    /// Of a trunk with this network.
    fn trunk() -> Origins {
        Origins { signalling: None, networks: ["203.0.113.16/28".parse().expect("literal")].into() }
    }

    /// When, from where, with which payload type; the verdict, and where audio goes then.
    type Step = (u64, &'static str, PayloadFit, SourceVerdict, &'static str);

    // Goal: M2 as a table: for each kind of peer, who is heard and where audio goes after each packet.
    #[test]
    fn invariant_m2_table() {
        let steps: [(&str, Origins, &[Step]); 6] = [
            (
                "nothing but the signalled address: its port may be another one, ours goes where it says",
                Origins::none(),
                &[
                    (0, STRANGER, Expected, Refused, PHONE),
                    (0, PHONE_OTHER_PORT, Expected, Accepted, PHONE),
                    (0, PHONE, Expected, Accepted, PHONE),
                    (0, PHONE_OTHER_PORT, Expected, Refused, PHONE),
                    (0, NAT, Expected, Refused, PHONE),
                ],
            ),
            (
                "a phone behind a NAT is answered where it speaks from",
                signalled_from(NAT),
                &[
                    (0, STRANGER, Expected, Refused, PHONE),
                    (0, NAT, Expected, Accepted, NAT),
                    (0, STRANGER, Expected, Refused, NAT),
                    (0, NAT_OTHER_PORT, Expected, Refused, NAT),
                    (0, NAT, Expected, Accepted, NAT),
                ],
            ),
            (
                "a NAT that forgets: another port, once the first is silent",
                signalled_from(NAT),
                &[
                    (0, NAT, Expected, Accepted, NAT),
                    (SILENT_MS - 1, NAT_OTHER_PORT, Expected, Refused, NAT),
                    (SILENT_MS, NAT_OTHER_PORT, Expected, Accepted, NAT_OTHER_PORT),
                    (SILENT_MS, NAT, Expected, Refused, NAT_OTHER_PORT),
                    (9_000, STRANGER, Expected, Refused, NAT_OTHER_PORT),
                ],
            ),
            (
                "a trunk's gateway speaks for the one that the description names",
                trunk(),
                &[
                    (0, GATEWAY, Expected, Accepted, PHONE),
                    (0, STRANGER, Expected, Refused, PHONE),
                    (0, PHONE, Expected, Accepted, PHONE),
                    (0, GATEWAY, Expected, Refused, PHONE),
                ],
            ),
            (
                "an unexpected payload type is heard (and dropped later), not followed",
                signalled_from(NAT),
                &[
                    (0, NAT, Unexpected, Accepted, PHONE),
                    (0, NAT_OTHER_PORT, Expected, Accepted, NAT_OTHER_PORT),
                    (0, NAT, Expected, Refused, NAT_OTHER_PORT),
                ],
            ),
            ("nobody yet", signalled_from(NAT), &[]),
        ];
        for (name, origins, packets) in steps {
            let mut latch = SourceLatch::new(phone(), origins);
            assert_eq!(latch.rtp_target(), address(PHONE), "{name}");
            for (i, &(at, from, payload, verdict, target)) in packets.iter().enumerate() {
                let judged = latch.judge_rtp(ms(at), address(from), payload);
                assert_eq!(judged, verdict, "{name}, packet {i}");
                assert_eq!(latch.rtp_target(), address(target), "{name}, packet {i}");
            }
        }
    }

    // Goal: a gateway that a call has left sends some packets more: it is heard, and so is the new one, from whatever port,
    // which then has the call for itself.
    #[test]
    fn a_gateway_that_was_left_gives_way_at_once() {
        for new in ["192.0.2.1:4010", "192.0.2.1:5555"] {
            let mut latch = SourceLatch::new(phone(), Origins::none());
            assert_eq!(latch.judge_rtp(ms(0), address(PHONE), Expected), Accepted);
            latch.update(remote("192.0.2.1:4010", "192.0.2.1:4011"), Origins::none());
            assert_eq!(latch.rtp_target(), address("192.0.2.1:4010"));
            assert_eq!(latch.judge_rtp(ms(1), address(PHONE), Expected), Accepted);
            assert_eq!(latch.judge_rtp(ms(1), address(STRANGER), Expected), Refused);
            assert_eq!(latch.judge_rtp(ms(1), address(new), Expected), Accepted);
            assert_eq!(latch.judge_rtp(ms(2), address(PHONE), Expected), Refused);
        }
    }

    // Goal: the same description again changes nothing: who is heard has the call.
    #[test]
    fn a_repeated_description_leaves_nobody() {
        let mut latch = SourceLatch::new(phone(), signalled_from(NAT));
        assert_eq!(latch.judge_rtp(ms(0), address(NAT), Expected), Accepted);
        latch.update(phone(), signalled_from(NAT));
        assert_eq!(latch.judge_rtp(ms(1), address(NAT_OTHER_PORT), Expected), Refused);
        assert_eq!(latch.rtp_target(), address(NAT));
    }

    // Goal: a phone whose signalling comes from elsewhere is heard where it was until it speaks from there; strangers are not.
    #[test]
    fn a_phone_that_moves_is_followed() {
        const ELSEWHERE: &str = "198.51.100.99:7000";
        let mut latch = SourceLatch::new(phone(), signalled_from(NAT));
        assert_eq!(latch.judge_rtp(ms(0), address(NAT), Expected), Accepted);
        assert_eq!(latch.judge_rtp(ms(0), address(ELSEWHERE), Expected), Refused);
        latch.update(phone(), signalled_from(ELSEWHERE));
        assert_eq!(latch.judge_rtp(ms(1), address(STRANGER), Expected), Refused);
        assert_eq!(latch.judge_rtp(ms(1), address(NAT), Expected), Accepted);
        assert_eq!(latch.rtp_target(), address(NAT));
        assert_eq!(latch.judge_rtp(ms(1), address(ELSEWHERE), Expected), Accepted);
        assert_eq!(latch.rtp_target(), address(ELSEWHERE));
        assert_eq!(latch.judge_rtp(ms(1), address(NAT), Expected), Refused);
    }

    // Goal: RTCP follows RTP: signalled until the peer proves to be behind a NAT, then from there, one port.
    #[test]
    fn rtcp_follows_rtp() {
        let mut latch = SourceLatch::new(phone(), signalled_from(NAT));
        assert_eq!(latch.rtcp_target(), Some(address("192.0.2.1:4001")));
        assert_eq!(latch.judge_rtcp(address(STRANGER)), Refused);
        assert_eq!(latch.judge_rtcp(address("192.0.2.1:4001")), Accepted);
        assert_eq!(latch.judge_rtp(ms(0), address(NAT), Expected), Accepted);
        assert_eq!(latch.rtcp_target(), None);
        assert_eq!(latch.judge_rtcp(address(STRANGER)), Refused);
        assert_eq!(latch.judge_rtcp(address(NAT_OTHER_PORT)), Accepted);
        assert_eq!(latch.rtcp_target(), Some(address(NAT_OTHER_PORT)));
    }

    // Goal: on a shared port RTCP goes where RTP goes.
    #[test]
    fn rtcp_on_the_same_port() {
        let mut latch = SourceLatch::new(remote(PHONE, PHONE), signalled_from(NAT));
        assert_eq!(latch.judge_rtcp(address(PHONE)), Accepted);
        assert_eq!(latch.rtcp_target(), Some(address(PHONE)));
        assert_eq!(latch.judge_rtp(ms(0), address(NAT), Expected), Accepted);
        assert_eq!(latch.judge_rtcp(address(NAT)), Accepted);
        assert_eq!(latch.rtcp_target(), Some(address(NAT)));
    }
}
