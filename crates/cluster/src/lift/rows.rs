//! Rewrites the rows of a release before the previous one. Nothing else names a machine version below the floor.

use tandem_routing::versions::FLOOR;

use crate::{machine::Machine, node::Header};

/// The first machine version with the settings `offer_messages` and `pass_private`. Release 0.2.0 ends below it.
const HAS_MESSAGE_SETTINGS: u16 = 8;

impl Machine {
    /// Does to the rows what a raise to the floor would have done, and writes each in the floor's form. It takes no ordinal,
    /// because the tail must give out the ids that the older program has acknowledged.
    pub(super) fn lift_rows(&mut self) {
        let header = self.header();
        if header.machine_version < HAS_MESSAGE_SETTINGS {
            self.queue.inherit_from_second_release();
        }
        // Release 0.3.0 kept the credentials of an agent who was removed.
        self.end_grants_without_agent();
        self.put_header(Header { machine_version: FLOOR, ..header });
        self.seal_refounded();
    }
}
