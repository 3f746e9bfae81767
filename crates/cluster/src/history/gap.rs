//! Which rows a node may lack when it has caught up by a snapshot, which has the state but no history.

use tandem_routing::{limits::INTERVAL_MS, time::ClusterTime};

use super::shelves::{Kept, Merging, Shelf};
use crate::{alone::lane, ids::SiteId, limits::MERGE_STEP_BYTES};

/// The key of the row that says when a gap begins. It sorts after all groups.
pub const MARKER: &[u8] = b"\xff\xffgap";
/// A lift writes this one, so that an earlier gap keeps its beginning.
pub const LIFT_MARKER: &[u8] = b"\xff\xffgap of a lift";

/// The entries that a node has skipped.
#[derive(Debug, Clone, Copy)]
pub struct Gap {
    /// The time of the last entry before them.
    pub begins: ClusterTime,
    /// The same, or later if the node's `history_days` would drop the rows of that time at once.
    pub kept_from: ClusterTime,
    /// A merge among them may have brought rows that a lone site had written earlier.
    pub has_merge: bool,
}

impl Gap {
    /// True for a row that must be sent to that node. So is one that this program cannot read.
    #[must_use]
    pub fn may_lack(&self, key: &[u8], value: &[u8]) -> bool {
        let Some(shelf) = Shelf::of(key) else { return true };
        let from = match shelf.kept() {
            Kept::HistoryDays | Kept::HistoryDaysOrRoom | Kept::AsEvents => self.kept_from,
            Kept::FiguresDays
            | Kept::Until(_)
            | Kept::WithOwner(_)
            | Kept::WithTenant
            | Kept::WithRecording
            | Kept::AsAudit => self.begins,
            // A corrected clock closes the open quarter, with the time at which the running one has begun.
            Kept::AsFigures => ClusterTime(self.begins.0.saturating_sub(INTERVAL_MS)),
        };
        self.has_merge && may_be_copied(shelf, key, value)
            || shelf.time_of(value).is_none_or(|time| time >= from)
    }
}

/// True for a row that a merge may have taken from a lone site, with the time that it had there.
fn may_be_copied(shelf: Shelf, key: &[u8], value: &[u8]) -> bool {
    match shelf.merge() {
        Merging::Copied => true,
        // A visit that began in the cluster may end at a lone site, and no event need name it. Only its size can rule it out.
        Merging::Shortened(_) if value.len() <= MERGE_STEP_BYTES => true,
        Merging::CopiedInLane | Merging::WithContact | Merging::Shortened(_) => {
            let ordinal = key.last_chunk().copied().map_or(0, u64::from_be_bytes);
            !lane(SiteId(0)).contains(&ordinal)
        }
        Merging::Unwritten | Merging::AsEvents | Merging::AsFigures | Merging::AsRecordings => {
            false
        }
    }
}
