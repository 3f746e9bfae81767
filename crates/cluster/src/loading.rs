//! Builds a machine from its stored rows, at startup or from a snapshot.

use tandem_routing::table::{RowError, TableTag, table_byte};

use crate::{
    ids::GroupId,
    machine::{MACHINE_VERSION, Machine, each_table},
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

    /// See [`Machine::middle`].
    #[must_use]
    pub fn join(queue: Self, mut rest: Self) -> Self {
        rest.digest.add(queue.digest.0);
        rest.queue = queue.queue;
        rest
    }

    fn load_row<E>(&mut self, key: &[u8], value: &[u8]) -> Result<(), LoadError<E>> {
        const HEADER: u8 = TableTag::Header as u8;
        const NODE: u8 = TableTag::Node as u8;
        const WINDOW: u8 = TableTag::Window as u8;
        const REPLY: u8 = TableTag::Reply as u8;
        const IDEMPOTENCY: u8 = TableTag::Idempotency as u8;
        const CHECKPOINT: u8 = TableTag::Checkpoint as u8;
        const LEG: u8 = TableTag::Leg as u8;
        const BINDING: u8 = TableTag::Binding as u8;
        const CREDENTIAL: u8 = TableTag::Credential as u8;
        const CONFIGURATION: u8 = TableTag::Configuration as u8;
        const FEED_HEAD: u8 = TableTag::FeedHead as u8;
        const OUTBOUND_TRUNK: u8 = TableTag::OutboundTrunk as u8;
        const CONVERSION: u8 = TableTag::Conversion as u8;
        const CONVERSATION: u8 = TableTag::Conversation as u8;
        const SEAT: u8 = TableTag::Seat as u8;
        const PIN: u8 = TableTag::Pin as u8;
        const TRUNK_LEG: u8 = TableTag::TrunkLeg as u8;
        const TRUNK_REPORT: u8 = TableTag::TrunkReport as u8;
        const TRUNK_PASSWORD: u8 = TableTag::TrunkPassword as u8;
        const PASSED: u8 = TableTag::Passed as u8;
        const PROMPT: u8 = TableTag::Prompt as u8;
        const SOUND: u8 = TableTag::Sound as u8;
        const SOUND_PART: u8 = TableTag::SoundPart as u8;
        const VISIT: u8 = TableTag::Visit as u8;
        const RECORDED_PART: u8 = TableTag::RecordedPart as u8;
        const ANNOUNCEMENT: u8 = TableTag::Announcement as u8;
        const VISIT_INTERVAL: u8 = TableTag::VisitInterval as u8;
        let unknown = || LoadError::UnknownRow { key: format!("{key:02x?}") };
        if key.get(..2) != Some(&self.group.0.to_be_bytes()[..]) {
            return Err(unknown());
        }
        let tag = table_byte(key).ok_or_else(unknown)?;
        let digest = &mut self.digest;
        let loaded = match tag {
            HEADER => self.header.load(key, value, digest),
            NODE => self.nodes.load(key, value, digest),
            WINDOW => self.windows.load(key, value, digest),
            REPLY => self.replies.load(key, value, digest),
            IDEMPOTENCY => self.idempotency.load(key, value, digest),
            CHECKPOINT => self.checkpoints.load(key, value, digest),
            LEG => self.legs.load(key, value, digest),
            BINDING => self.bindings.load(key, value, digest),
            CREDENTIAL => self.credentials.load(key, value, digest),
            CONFIGURATION => self.configuration.load(key, value, digest),
            FEED_HEAD => self.feed_head.load(key, value, digest),
            OUTBOUND_TRUNK => self.outbound_trunks.load(key, value, digest),
            CONVERSION => self.conversion.load(key, value, digest),
            CONVERSATION => self.conversations.load(key, value, digest),
            SEAT => self.seats.load(key, value, digest),
            PIN => self.pins.load(key, value, digest),
            TRUNK_LEG => self.trunk_legs.load(key, value, digest),
            TRUNK_REPORT => self.trunk_reports.load(key, value, digest),
            TRUNK_PASSWORD => self.trunk_passwords.load(key, value, digest),
            PASSED => self.passed.load(key, value, digest),
            PROMPT => self.prompts.load(key, value, digest),
            SOUND => self.sounds.load(key, value, digest),
            SOUND_PART => self.sound_parts.load(key, value, digest),
            VISIT => self.visits.load(key, value, digest),
            RECORDED_PART => self.recorded.load(key, value, digest),
            ANNOUNCEMENT => self.announcements.load(key, value, digest),
            VISIT_INTERVAL => self.visit_intervals.load(key, value, digest),
            other => self.queue.load_row(other, key, value, digest).ok_or_else(unknown)?,
        };
        loaded.map_err(LoadError::Row)
    }
}

/// A machine that is being made of its stored rows, in any order.
#[derive(Debug)]
pub struct Loading(Machine);

impl Loading {
    /// Without rows yet.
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
        each_table!(machine, |table| table.forget_journal());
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
