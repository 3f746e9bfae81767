//! Whether a call can have reached the person. A lead gets back the try of a call that surely has not (invariant K1).

use tandem_routing::command::DeclineCause;
use tandem_sip::message::Response;

use super::Leg;

/// What has become of all INVITEs of a leg. Only a known refusal of each shows that no phone has rung.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Delivery {
    /// None has left, or the trunk has refused each before any ringing.
    #[default]
    Undelivered,
    /// The latest has had no response but 100.
    Open,
    MayHaveRung,
}

/// True when the trunk refuses our account or has no service. A 500, a 502 or a 504 may come from behind a phone that rings.
pub(super) const fn is_refusal_by_trunk(status: u16) -> bool {
    matches!(status, 401..=403 | 407 | 503)
}

impl Delivery {
    /// An earlier INVITE that is still open was given up in silence, and may yet ring.
    pub(super) const fn note_invite(&mut self) {
        *self = match *self {
            Self::Undelivered => Self::Open,
            Self::Open | Self::MayHaveRung => Self::MayHaveRung,
        };
    }

    /// Notes a response to the latest INVITE, or its timeout (`None`).
    pub(crate) fn note_response(&mut self, response: Option<&Response>) {
        if *self != Self::Open {
            return;
        }
        *self = match response.map(|response| response.status.code()) {
            Some(100) => Self::Open,
            // These ask for another INVITE.
            Some(300..=302 | 422) => Self::Undelivered,
            Some(status) if is_refusal_by_trunk(status) => Self::Undelivered,
            Some(_) | None => Self::MayHaveRung,
        };
    }
}

impl Leg {
    /// The cause to report for a fault of this node or of a trunk. For a lead's leg, the log takes
    /// [`DeclineCause::NodeFailed`] to mean that nobody was called.
    pub(super) fn cause_of_fault(&self, usual: DeclineCause) -> DeclineCause {
        match self.trunk.delivery {
            _ if self.shortest_ring().is_none() => usual,
            Delivery::Undelivered => DeclineCause::NodeFailed,
            Delivery::Open | Delivery::MayHaveRung => DeclineCause::DeviceFailed,
        }
    }
}
