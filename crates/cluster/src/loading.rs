//! Builds a machine from its stored rows, at startup or from a snapshot.

use tandem_routing::table::{RowError, TableTag, table_byte};

use crate::{
    ids::GroupId,
    machine::{MACHINE_VERSION, Machine},
};

impl Machine {
    /// A machine from its stored rows.
    ///
    /// # Errors
    /// [`LoadError`] when a row cannot be read or belongs to no table.
    pub fn load<R, E>(group: GroupId, rows: R) -> Result<Self, LoadError<E>>
    where
        R: Iterator<Item = Result<(Vec<u8>, Vec<u8>), E>>,
    {
        let mut loading = Loading::new(group);
        for row in rows {
            let (key, value) = row.map_err(LoadError::Source)?;
            loading.take(&key, &value)?;
        }
        loading.end()
    }

    /// The key before which a machine's rows are the queue's: what [`Machine::load`] makes of them and of the
    /// others, each by itself, gives one machine with [`Machine::join`].
    #[must_use]
    pub fn middle(group: GroupId) -> Vec<u8> {
        let mut key = group.0.to_be_bytes().to_vec();
        key.push(TableTag::Header as u8);
        key
    }

    /// Joins the two halves that were loaded apart, before and behind [`Machine::middle`].
    #[must_use]
    pub fn join(queue: Self, mut rest: Self) -> Self {
        rest.digest.add(queue.digest.0);
        rest.queue = queue.queue;
        rest.name_those_apart();
        rest.name_former_clocks();
        rest.name_open_quarter();
        let in_force = rest.header().machine_version;
        rest.queue.go_by(in_force);
        rest
    }

    fn load_row<E>(&mut self, key: &[u8], value: &[u8]) -> Result<(), LoadError<E>> {
        let unknown = || LoadError::UnknownRow { key: format!("{key:02x?}") };
        if key.get(..2) != Some(&self.group.0.to_be_bytes()[..]) {
            return Err(unknown());
        }
        let tag = table_byte(key).ok_or_else(unknown)?;
        let loaded = if tag < TableTag::Header as u8 {
            self.queue.load_row(tag, key, value, &mut self.digest)
        } else {
            let mut digest = self.digest;
            let loaded = self.load_into_table(tag, key, value, &mut digest);
            self.digest = digest;
            loaded
        };
        loaded.ok_or_else(unknown)?.map_err(LoadError::Row)
    }
}

/// A machine that is being made of its stored rows, in any order.
#[derive(Debug)]
pub struct Loading(Machine);

impl Loading {
    /// Begins with an empty machine.
    #[must_use]
    pub fn new(group: GroupId) -> Self {
        Self(Machine::new(group))
    }

    /// Takes a row in.
    ///
    /// # Errors
    /// [`LoadError`] when it cannot be read or belongs to no table.
    pub fn take<E>(&mut self, key: &[u8], value: &[u8]) -> Result<(), LoadError<E>> {
        self.0.load_row(key, value)
    }

    /// The machine, when it has all its rows.
    ///
    /// # Errors
    /// [`LoadError::NewerMachine`].
    pub fn end<E>(self) -> Result<Machine, LoadError<E>> {
        let Self(mut machine) = self;
        machine.queue.finish_load();
        machine.forget_journals();
        machine.rebuild();
        let in_force = machine.header().machine_version;
        machine.queue.go_by(in_force);
        match machine.header().machine_version {
            version if version > MACHINE_VERSION => Err(LoadError::NewerMachine { version }),
            _ => Ok(machine),
        }
    }
}

/// Rows from which no machine can be made.
#[derive(Debug, thiserror::Error)]
pub enum LoadError<E> {
    /// Reading them failed.
    #[error("the rows cannot be read: {0}")]
    Source(E),
    /// One of them does not decode.
    #[error(transparent)]
    Row(RowError),
    /// The rows follow rules that this program does not know.
    #[error(
        "the stored state is of machine version {version}, this program knows up to \
         {MACHINE_VERSION}: start the newer Tandem that this node ran before"
    )]
    NewerMachine {
        /// The version in force.
        version: u16,
    },
    /// One of them belongs to no table that this program knows.
    #[error(
        "a stored row belongs to no known table (key {key}): the data was written by a newer \
         Tandem, or the directory holds something else"
    )]
    UnknownRow { key: String },
}
