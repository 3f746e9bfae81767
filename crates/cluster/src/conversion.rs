//! Converts stored rows after the machine version rises, a few in each entry. A replicated row records the
//! progress, so a node that restarts halfway continues like all others.

use std::fmt::Debug;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    row_map::Ordered,
    table::{Pass, Place, Row, RowChange, TableTag},
};

use crate::{
    ids::TenantId,
    limits::{CONVERTED_BYTES_MAX, CONVERTED_ROWS_MAX},
    machine::Machine,
};

/// A conversion that is under way: one row, and none when there is nothing to convert.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Conversion {
    /// The machine version whose rows are converted; to that in force.
    pub from: u16,
    /// Where the next entry goes on.
    pub next: Place,
}

impl Row for Conversion {
    type Key = ();
    type RowMap<V: Clone + Debug> = Ordered<(), V>;
    const TABLE: TableTag = TableTag::Conversion;
    const VERSION: u8 = 1;

    fn key(&self) {}
    fn tenant(&self) -> TenantId {
        TenantId::CLUSTER
    }
    fn write_key((): &(), _to: &mut Vec<u8>) {}
}

impl Machine {
    /// True while stored rows follow a raise of the machine version.
    #[must_use]
    pub fn is_converting(&self) -> bool {
        !self.conversion.is_empty()
    }

    /// Ends an entry that began under a machine version: converts some rows behind its own changes, if there are any to
    /// convert. That is no change of a value: no leg has changed, and nothing has happened.
    pub(crate) fn go_on_converting(&mut self, began_under: u16, changes: &mut Vec<RowChange>) {
        let in_force = self.header().machine_version;
        let risen = || {
            (began_under < in_force)
                .then(|| Conversion { from: began_under, next: Place::default() })
        };
        let Some(Conversion { from, next }) = self.conversion.get(&()).cloned().or_else(risen)
        else {
            return;
        };
        let mut pass = Pass::new(from, in_force, next, CONVERTED_ROWS_MAX, CONVERTED_BYTES_MAX);
        self.convert(&mut pass, changes);
        match pass.rest() {
            Some(next) => self.conversion.insert(Conversion { from, next }),
            None => _ = self.conversion.remove(&()),
        }
        self.conversion.commit();
        self.conversion.take_changes(self.group, in_force, &mut self.digest, changes);
    }

    /// For a state that is written anew as a whole: each row as the machine version in force has it.
    pub(crate) fn convert_all(&mut self) {
        let in_force = self.header().machine_version;
        self.convert(&mut Pass::whole(in_force), &mut Vec::new());
        self.conversion.remove(&());
        self.conversion.commit();
        self.conversion.take_changes(self.group, in_force, &mut self.digest, &mut Vec::new());
    }

    fn convert(&mut self, pass: &mut Pass, changes: &mut Vec<RowChange>) {
        let mut digest = self.digest;
        self.queue.convert(self.group, pass, &mut digest, changes);
        self.convert_tables(self.group, pass, &mut digest, changes);
        self.digest = digest;
    }
}
