//! The way to a relay through a third one, for when the link to it fails.
//!
//! With every ping a relay tells the others which of its links work. So a detour is known before it is needed, and
//! each packet goes directly again as soon as it can. A datagram is passed on once at most, so there are no loops.

use std::{
    sync::{Arc, Weak},
    time::Instant,
};

use parking_lot::Mutex;
use tandem_rtp::link::{Reaches, Route};

use super::peer::LinkPeer;
use crate::limits::DETOUR_LASTS;

/// The best detour to one relay that is on offer.
#[derive(Default)]
pub(super) struct Detour(Mutex<Option<Offer>>);

struct Offer {
    through: Weak<LinkPeer>,
    route: Route,
    /// Of both links together.
    round_trip_us: u64,
    made: Instant,
}

impl Offer {
    /// The third relay, while its offer is recent and our link to it works.
    fn usable(&self) -> Option<Arc<LinkPeer>> {
        self.through
            .upgrade()
            .filter(|through| through.works() && self.made.elapsed() < DETOUR_LASTS)
    }
}

impl Detour {
    /// Takes an offer, unless another relay's is about as short: every change of the way is heard as a click.
    pub(super) fn consider(&self, through: &Arc<LinkPeer>, reaches: &Reaches) {
        let round_trip_us = through.round_trip_us().saturating_add(reaches.round_trip_us);
        let mut best = self.0.lock();
        let other_stays = best.as_ref().is_some_and(|best| {
            best.usable().is_some_and(|other| !Arc::ptr_eq(&other, through))
                && best.round_trip_us / 4 * 3 <= round_trip_us
        });
        if !other_stays {
            let (through, route) = (Arc::downgrade(through), reaches.route);
            *best = Some(Offer { through, route, round_trip_us, made: Instant::now() });
        }
    }

    /// The third relay, and the route that datagrams for it must carry.
    pub(super) fn way(&self) -> Option<(Arc<LinkPeer>, Route)> {
        let best = self.0.lock();
        best.as_ref().and_then(|best| Some((best.usable()?, best.route)))
    }
}
