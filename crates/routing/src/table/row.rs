//! One row: what its type says about it, and how it is stored.

use std::fmt::Debug;

use serde::{Serialize, de::DeserializeOwned};

use crate::{
    encode,
    ids::{GroupId, TenantId},
    row_map::RowMap,
};

/// An entity of the replicated state that is kept as one row.
///
/// The value is stored as one version byte and the postcard form of the fields in order. Changing the fields of a row
/// type means a new [`Row::VERSION`], written from a new machine version on ([`Row::version_under`]); until then, and by
/// members that are upgraded later, the old one is written ([`Row::encode_as`]), and it is read for ever
/// ([`Row::decode_older`]). `docs/changing-later.md` has the steps. Rows of a newer version than ours are refused.
pub trait Row: Clone + Debug + PartialEq + Serialize + DeserializeOwned {
    /// Identifies the entity within its table.
    type Key: Clone + Debug + Ord + Serialize + DeserializeOwned;
    /// Where the rows stand: [`Numbered`](crate::row_map::Numbered) for keys that are numbers, else
    /// [`Ordered`](crate::row_map::Ordered).
    type RowMap<V: Clone + Debug>: RowMap<Self::Key, V>;

    /// Which table; part of every row key. Never reused for another meaning.
    const TABLE: TableTag;
    /// The newest version of the encoding that this program knows.
    const VERSION: u8;

    /// The entity's key in memory.
    fn key(&self) -> Self::Key;
    /// The tenant that owns the row, [`TenantId::CLUSTER`] for rows of the cluster itself.
    fn tenant(&self) -> TenantId;
    /// Appends the id part of the row key on disk: big-endian integers, so that order is kept.
    fn write_key(key: &Self::Key, to: &mut Vec<u8>);

    /// The version that is written while this machine version is in force: what all members of the cluster read.
    #[must_use]
    fn version_under(_machine_version: u16) -> u8 {
        Self::VERSION
    }

    /// Appends the fields as a version has them; `None` for one that this program only reads.
    #[must_use]
    fn encode_as(&self, version: u8, to: &mut Vec<u8>) -> Option<()> {
        (version == Self::VERSION).then(|| encode::append(self, to))
    }

    /// Reads a row of the newest version: its fields, and the bytes behind them, of which there should be none.
    ///
    /// # Errors
    /// What the decoder says.
    fn decode(body: &[u8]) -> postcard::Result<(Self, &[u8])> {
        postcard::take_from_bytes(body)
    }

    /// Reads a row of an older version.
    ///
    /// # Errors
    /// `None` when this program does not know the version.
    fn decode_older(_version: u8, _body: &[u8]) -> Option<Self> {
        None
    }
}

/// Number of a table, the third byte of every row key on disk. Append only; a retired number stays
/// retired. The history numbers its tables by itself (`crates/cluster/src/history/shelves.rs`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum TableTag {
    // crates/routing
    Counters = 1,
    Site = 2,
    Skill = 3,
    Queue = 4,
    Number = 5,
    Agent = 6,
    Contact = 7,
    Offer = 8,
    Reservation = 9,
    Work = 10,
    LastAgent = 11,
    QueueInterval = 12,
    SiteInterval = 13,
    Plan = 14,
    AgentInterval = 15,
    Calendar = 16,
    Tenant = 17,
    ListedCaller = 18,
    Extras = 19,
    Phone = 20,
    Colleague = 24,
    BreakInterval = 25,
    Guest = 26,
    // crates/cluster
    Header = 32,
    Node = 33,
    Leg = 34,
    Binding = 35,
    Credential = 36,
    Reply = 37,
    Idempotency = 38,
    Checkpoint = 39,
    Window = 40,
    Configuration = 41,
    FeedHead = 42,
    OutboundTrunk = 44,
    Conversion = 45,
    Conversation = 48,
    Seat = 49,
    Pin = 50,
    TrunkLeg = 51,
    TrunkReport = 52,
    TrunkPassword = 53,
    Passed = 54,
    Prompt = 55,
    Sound = 56,
    SoundPart = 57,
    Visit = 59,
    RecordedPart = 60,
    Announcement = 61,
    VisitInterval = 62,
    User = 63,
    Token = 64,
    Provider = 65,
    AllowedHost = 66,
    Webhook = 67,
    WebAddress = 68,
    VersionAuthors = 69,
    OpenQuarter = 71,
    NumberInterval = 72,
    Passage = 73,
    Erasure = 74,
    Schedule = 75,
    FormerClock = 78,
    Drill = 79,
    StepReport = 80,
    DrillSchedule = 81,
    TestCalls = 82,
    CallMonitoring = 83,
    Supervisor = 84,
    Recording = 85,
    RecordedDay = 86,
    UnfitStore = 87,
    StoredMessage = 88,
    Outgoing = 90,
    InternalLeg = 91,
    OutsideLeg = 92,
    Usage = 93,
    OutgoingInterval = 94,
    Promise = 95,
    EmergencyCall = 96,
    Standby = 97,
    AwayAgent = 98,
    Contest = 99,
    /// Rows of a lone site's copy, never of the cluster's state.
    Stint = 100,
    EarlierBinding = 101,
    RefusedCalls = 102,
    FormerStandby = 103,
    ContestOrigin = 104,
    /// Rows of a lone site's copy, never of the cluster's state.
    HourBefore = 105,
    Ranges = 106,
    Register = 107,
    RunningEmergency = 109,
    ConsultedEmergency = 110,
    RegisteredCaller = 111,
    Hire = 112,
    FormerTenant = 113,
    WrongCodes = 114,
    WebhookHeader = 115,
    LegStreams = 116,
    EncryptedTestCalls = 117,
    Storage = 118,
    UnsentErasure = 119,
    TeamInterval = 120,
    PassedTeams = 121,
    AlertRule = 122,
    Alert = 123,
    SavedReport = 124,
    MailServer = 125,
    FormerCluster = 126,
    LatestQuality = 127,
    Conference = 129,
    PlanningSettings = 130,
    Import = 131,
    Mark = 133,
    Pattern = 134,
    Downtime = 135,
    Campaign = 136,
    Attempt = 137,
    LastDial = 138,
    Library = 141,
    ReviewTask = 142,
    DrawnWeek = 143,
    Restored = 144,
    CountedEnds = 145,
    /// Rows of a lone site's copy, never of the cluster's state.
    TimeOff = 146,
    SupervisionAuthor = 147,
    TokenCreator = 148,
    AgentGaps = 149,
    Charges = 150,
    PartialRefusal = 151,
}

/// A row as it is stored: key and, unless it was deleted, value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowChange {
    /// See [`row_key`].
    pub key: Vec<u8>,
    /// `None`: the row is deleted.
    pub value: Option<Vec<u8>>,
    /// Whether there was a row under this key before the entry.
    pub was: Was,
}

/// See [`RowChange::was`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Was {
    /// None stood there: if this one goes soon, no disk need ever hear of it.
    Absent,
    /// One may stand there.
    Present,
}

/// A stored row that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    /// The version byte is not known to this program.
    #[error(
        "a row of table {table:?} has format version {version}, this program knows up to {known}: \
         the data was written by a newer Tandem; start that version, or let this node join anew"
    )]
    NewerVersion {
        /// Whose row.
        table: TableTag,
        /// What was found.
        version: u8,
        /// The newest that we know.
        known: u8,
    },
    /// The bytes do not decode.
    #[error(
        "a row of table {table:?} is damaged ({detail}): the disk or a copy of it is faulty; \
         remove this node at another member (tandem cluster remove NODE) and let it join anew from its \
         peers"
    )]
    Damaged {
        /// Whose row.
        table: TableTag,
        /// What the decoder said.
        detail: String,
    },
}

/// Longest id part that a key is made ready for: two numbers, or a caller's.
const KEY_ID_LEN: usize = 24;

/// The key of a row on disk: group (2 bytes), table (1), tenant (4), id, all big-endian.
#[must_use]
pub fn row_key(group: GroupId, table: TableTag, tenant: TenantId, id: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(7 + id.len().max(KEY_ID_LEN));
    key.extend_from_slice(&group.0.to_be_bytes());
    key.push(table as u8);
    key.extend_from_slice(&tenant.0.to_be_bytes());
    key.extend_from_slice(id);
    key
}

/// The key of a row on disk.
pub(super) fn key_of<R: Row>(group: GroupId, tenant: TenantId, id: &R::Key) -> Vec<u8> {
    let mut key = row_key(group, R::TABLE, tenant, &[]);
    R::write_key(id, &mut key);
    key
}

/// The table number of a stored key; `None` if the key is too short to have one.
#[must_use]
pub fn table_byte(key: &[u8]) -> Option<u8> {
    key.get(2).copied()
}

/// Encodes a row in its newest version: version byte, then the fields.
#[must_use]
pub fn encode_row<R: Row>(row: &R) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_into(row, R::VERSION, &mut bytes);
    bytes
}

/// Encodes a row in the version that all members read under this machine version.
#[must_use]
pub fn encode_row_under<R: Row>(row: &R, machine_version: u16) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_into(row, R::version_under(machine_version), &mut bytes);
    bytes
}

/// Encodes a row into a buffer, in the place of what it held: one that is used again need not grow. Returns the
/// version, which is the newest where this program only reads the one that was asked for.
pub(super) fn encode_into<R: Row>(row: &R, version: u8, buffer: &mut Vec<u8>) -> u8 {
    for version in [version, R::VERSION] {
        buffer.clear();
        buffer.push(version);
        if row.encode_as(version, buffer).is_some() {
            return version;
        }
    }
    unreachable!("a row of table {:?} has no newest version", R::TABLE)
}

/// Reads a row of any version that this program knows.
///
/// # Errors
/// [`RowError`]: a newer version, or damage (also trailing bytes).
pub fn decode_row<R: Row>(value: &[u8]) -> Result<R, RowError> {
    let (&version, body) = value.split_first().ok_or_else(|| damaged::<R>("empty value"))?;
    if version == R::VERSION {
        whole(R::decode(body))
    } else {
        let newer = RowError::NewerVersion { table: R::TABLE, version, known: R::VERSION };
        R::decode_older(version, body).ok_or(newer)
    }
}

/// A row behind which nothing stands.
pub(super) fn whole<R: Row>(read: postcard::Result<(R, &[u8])>) -> Result<R, RowError> {
    match read {
        Ok((row, [])) => Ok(row),
        Ok(_) => Err(damaged::<R>("trailing bytes")),
        Err(error) => Err(damaged::<R>(&error.to_string())),
    }
}

fn damaged<R: Row>(detail: &str) -> RowError {
    RowError::Damaged { table: R::TABLE, detail: detail.to_owned() }
}
