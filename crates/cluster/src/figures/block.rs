//! How figures are stored in the history: one block for each kind of subject and each period in which something
//! was counted.
//!
//! A block's entries have names, because a queue or an agent may be gone when its figures are read. Most of an entry's
//! sums are zero, so zero bytes are left out.

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tandem_routing::{
    encode::append,
    entity::{AgentInterval, QueueInterval, SiteInterval},
    limits::INTERVAL_MS,
    time::{ClusterTime, Millis, UtcMillis},
};

use crate::{
    history::shelves::Shelf,
    ids::{GroupId, TenantId},
};

const FORMAT: u8 = 1;
/// A block takes no further entry once it has so many bytes, and another one goes on.
const BLOCK_BYTES_ENOUGH: usize = 256 * 1024;

/// What figures are about. The numbers stand in keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    Queue = 0,
    Site = 1,
    Agent = 2,
    /// A called number.
    Number = 3,
    /// The calls that agents have placed for a queue.
    QueuesCalls = 4,
    /// The same by agent.
    AgentsCalls = 5,
    /// An agent's breaks of one reason.
    Break = 6,
    /// A step of a flow, or an agent's ratings. These come when they leave the state (`visits/old_figures.rs`), and are
    /// not added up to days.
    Visit = 7,
    /// A tenant's ended contacts ([`super::bills`]).
    Bill = 8,
}

impl Subject {
    /// Those that are written when their quarter is over.
    pub const ALL: [Self; 7] = [
        Self::Queue,
        Self::Site,
        Self::Agent,
        Self::Number,
        Self::QueuesCalls,
        Self::AgentsCalls,
        Self::Break,
    ];

    /// True when each agent at work can have an entry in each quarter, which makes them too many to keep for long.
    #[must_use]
    pub const fn is_kept_by_hours(self) -> bool {
        matches!(self, Self::Agent | Self::Break)
    }
}

/// How long a block's period is. Hours and days are those of UTC. The numbers stand in keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Grain {
    Quarter = 0,
    Hour = 1,
    Day = 2,
    /// What is to be taken off a quarter ([`super::corrections`]).
    Correction = 3,
}

impl Grain {
    pub const ALL: [Self; 4] = [Self::Quarter, Self::Hour, Self::Day, Self::Correction];

    #[must_use]
    pub const fn ms(self) -> u64 {
        match self {
            Self::Quarter | Self::Correction => INTERVAL_MS,
            Self::Hour => 3_600_000,
            Self::Day => 86_400_000,
        }
    }
}

/// The sums of one queue, site, agent or number. They are stored as the rows of the state are, in their first version. A number may
/// be appended.
pub trait Sums: Default + PartialEq + Serialize + DeserializeOwned {
    fn add(&mut self, other: &Self);
}

macro_rules! sums {
    ($($row:ty),+) => {$(
        impl Sums for $row {
            fn add(&mut self, other: &Self) {
                Self::add(self, other);
            }
        }
    )+};
}
sums!(QueueInterval, SiteInterval, AgentInterval);

/// The sums of a [`Subject::Break`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BreakSums {
    pub time: Millis,
}

impl Sums for BreakSums {
    fn add(&mut self, other: &Self) {
        self.time += other.time;
    }
}

/// Where blocks stand in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    pub subject: Subject,
    pub grain: Grain,
    pub begins: UtcMillis,
    /// The interval of the state that a quarter comes from. A clock that was set makes two of one quarter.
    pub start: ClusterTime,
}

impl Place {
    /// The place before all blocks of a period.
    #[must_use]
    pub fn first(subject: Subject, grain: Grain, begins: UtcMillis) -> Self {
        Self { subject, grain, begins, start: ClusterTime(0) }
    }

    /// What the keys of its blocks begin with.
    #[must_use]
    pub fn key(self, group: GroupId) -> Vec<u8> {
        let kind = [self.subject as u8, self.grain as u8];
        let id = [&kind[..], &self.begins.0.to_be_bytes(), &self.start.0.to_be_bytes()].concat();
        Shelf::Figures.key(group, &id)
    }

    /// When the period of a block begins; `None` for the key of another row.
    #[must_use]
    pub fn begins_of(group: GroupId, key: &[u8]) -> Option<UtcMillis> {
        let id = Shelf::Figures.id_in(group, key)?;
        Some(UtcMillis(u64::from_be_bytes(*id.get(2..)?.first_chunk()?)))
    }

    /// The keys and values of the blocks that hold these entries, without those of test calls. `closed` is when the last of them was counted.
    pub fn blocks<'a, T: Sums>(
        self,
        group: GroupId,
        closed: ClusterTime,
        entries: impl IntoIterator<Item = (TenantId, &'a str, T)>,
    ) -> Vec<(Vec<u8>, Vec<u8>)> {
        let (mut blocks, mut plain, mut packed) = (Vec::<Vec<u8>>::new(), Vec::new(), Vec::new());
        for (tenant, name, row) in entries {
            // Adding leaves the row's own ids and time out.
            let mut sums = T::default();
            sums.add(&row);
            if sums == T::default() || tenant == TenantId::TESTS {
                continue;
            }
            plain.clear();
            append(&sums, &mut plain);
            pack(&plain, &mut packed);
            let mut block = blocks
                .pop_if(|block| block.len() < BLOCK_BYTES_ENOUGH)
                .unwrap_or_else(|| head(closed));
            append(&(tenant, name, &packed), &mut block);
            blocks.push(block);
        }
        (0..).map(|part| self.key_of_part(group, part)).zip(blocks).collect()
    }

    /// A first block without entries, which replaces one that was stored before.
    pub(super) fn empty_block(self, group: GroupId, closed: ClusterTime) -> (Vec<u8>, Vec<u8>) {
        (self.key_of_part(group, 0), head(closed))
    }

    fn key_of_part(self, group: GroupId, part: u16) -> Vec<u8> {
        [&self.key(group)[..], &part.to_be_bytes()].concat()
    }
}

fn head(closed: ClusterTime) -> Vec<u8> {
    let mut head = vec![FORMAT];
    append(&closed, &mut head);
    head
}

/// A block that is damaged, or of a format that this program does not know.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("stored figures cannot be read: they are damaged, or were written by a newer Tandem")]
pub struct Unreadable;

fn split(block: &[u8]) -> Option<(ClusterTime, &[u8])> {
    postcard::take_from_bytes(block.strip_prefix(&[FORMAT])?).ok()
}

/// When the last of a block's figures was counted.
#[must_use]
pub fn closed_at(block: &[u8]) -> Option<ClusterTime> {
    split(block).map(|(closed, _)| closed)
}

/// Hands out the entries of a block that are wanted. The others are skipped without being unpacked.
///
/// # Errors
/// [`Unreadable`].
pub fn read<T: Sums>(
    block: &[u8],
    is_wanted: impl Fn(TenantId, &str) -> bool,
    mut each: impl FnMut(TenantId, &str, &T),
) -> Result<(), Unreadable> {
    let (mut rest, mut plain) = (split(block).ok_or(Unreadable)?.1, Vec::new());
    while !rest.is_empty() {
        let ((tenant, name, packed), more): ((_, _, &[u8]), _) =
            postcard::take_from_bytes(rest).map_err(|_| Unreadable)?;
        rest = more;
        if is_wanted(tenant, name) {
            unpack(packed, &mut plain).ok_or(Unreadable)?;
            each(tenant, name, &postcard::from_bytes(&plain).map_err(|_| Unreadable)?);
        }
    }
    Ok(())
}

/// A copy of a block in which each entry is changed. It leaves out the entries of which nothing is left.
pub(super) fn changed<T: Sums + Clone>(
    block: &[u8],
    mut change: impl FnMut(TenantId, &str, &mut T),
) -> Result<Vec<u8>, Unreadable> {
    let mut copy = head(closed_at(block).ok_or(Unreadable)?);
    let (mut plain, mut packed) = (Vec::new(), Vec::new());
    let add = |tenant: TenantId, name: &str, sums: &T| {
        let mut sums = sums.clone();
        change(tenant, name, &mut sums);
        if sums != T::default() {
            plain.clear();
            append(&sums, &mut plain);
            pack(&plain, &mut packed);
            append(&(tenant, name, &packed), &mut copy);
        }
    };
    read(block, |_, _| true, add)?;
    Ok(copy)
}

/// Each eight bytes become a byte that says which of them are not zero, and those.
fn pack(plain: &[u8], packed: &mut Vec<u8>) {
    packed.clear();
    for word in plain.chunks(8) {
        packed.push(word.iter().rev().fold(0, |bits, byte| bits << 1 | u8::from(*byte != 0)));
        packed.extend(word.iter().filter(|byte| **byte != 0));
    }
}

fn unpack(packed: &[u8], plain: &mut Vec<u8>) -> Option<()> {
    plain.clear();
    let mut packed = packed.iter();
    while let Some(bits) = packed.next() {
        let mut word = [0; 8];
        for (at, byte) in word.iter_mut().enumerate() {
            if bits >> at & 1 == 1 {
                *byte = *packed.next()?;
            }
        }
        plain.extend(word);
    }
    // A field that was appended to the sums after this entry was written reads as zero.
    plain.push(0);
    Some(())
}
