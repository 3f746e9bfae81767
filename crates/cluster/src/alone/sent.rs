//! Rows of a lone site's copy, on their way to the cluster.

use std::fmt;

use serde::{Deserialize, Serialize};
use tandem_routing::table::{Row, decode_row, encode_row_under};

use crate::command::Rejection;

/// Rows of any tables, as they are stored. So a command that carries them stays readable when a row gets a new version.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rows {
    machine_version: u16,
    rows: Vec<(u8, Vec<u8>)>,
}

impl fmt::Debug for Rows {
    /// Without their contents, which are personal data.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rows({})", self.rows.len())
    }
}

impl Rows {
    pub(super) const fn under(machine_version: u16) -> Self {
        Self { machine_version, rows: Vec::new() }
    }

    pub(crate) fn put<'a, R: Row + 'a>(&mut self, rows: impl IntoIterator<Item = &'a R>) {
        let version = self.machine_version;
        self.rows
            .extend(rows.into_iter().map(|row| (R::TABLE as u8, encode_row_under(row, version))));
    }

    pub(super) fn with<'a, R: Row + 'a>(mut self, rows: impl IntoIterator<Item = &'a R>) -> Self {
        self.put(rows);
        self
    }

    pub(crate) fn all<R: Row>(&self) -> Result<Vec<R>, Rejection> {
        let of_table = self.rows.iter().filter(|(table, _)| *table == R::TABLE as u8);
        let read: Result<_, _> = of_table.map(|(_, value)| decode_row(value)).collect();
        read.map_err(|_| Rejection::Malformed("a row of a lone site cannot be read".into()))
    }

    pub(super) fn one<R: Row>(&self) -> Result<Option<R>, Rejection> {
        Ok(self.all()?.pop())
    }
}
