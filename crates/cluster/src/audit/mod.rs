//! The audit: one record for each command that a person or a program has had carried out (X3).
//!
//! The record is made while the command is applied, so it exists exactly if the change does, and is the same on every
//! node. Records are rows of the history. They hold no caller's number and no secret.

mod campaigns;
mod forms;
mod planning;
mod subject;
mod values;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::{Command as QueueCommand, Event},
    name::Name,
    settings::{Kind, Value, Values},
    table::{RowChange, Was},
    time::{ClusterTime, UtcMillis},
};

use self::subject::Subject;
use crate::{
    access::{
        AccessCommand, AccessRejection, Attributed, Origin,
        bounds::{host_of, hosts_in},
    },
    command::{Command, Envelope, Outcome},
    history::shelves::Shelf,
    ids::{GroupId, Ordinal, TenantId},
    limits::{AUDIT_FIELDS_BYTES_MAX, AUDIT_THINGS_COMPARED_MAX},
    machine::Machine,
};

/// Format of [`Record`] that this program writes.
const FORMAT: u8 = 1;

/// One thing that somebody did, or tried.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub time: ClusterTime,
    /// Its `utc` is the log's wall time, where the log had one.
    pub origin: Origin,
    /// Whose things it is about. The name is kept, because the tenant may be removed.
    pub tenant: (TenantId, Option<Name>),
    pub verdict: Verdict,
    pub things: Vec<Thing>,
}

/// What came of a call. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    Done,
    /// Personal data was handed out.
    Read,
    /// So many calls like this one were refused since the last such record.
    Refused {
        why: String,
        count: u64,
    },
    /// It was recorded beforehand, because Raft itself makes the change. It may have failed afterwards.
    Begun,
}

/// Something that a call was about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Thing {
    /// As `queue`.
    pub kind: String,
    pub name: String,
    pub fate: Fate,
    pub fields: Vec<Field>,
}

/// What became of a thing. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// It was named; its fields say what was asked for.
    Named,
    Added,
    Changed,
    Removed,
    /// The change was too large for its fields to be kept.
    NotCompared,
}

/// A value before and after.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Field {
    pub key: String,
    pub before: Option<Value>,
    pub after: Option<Value>,
}

/// A record of something that is no command: a reading, a refusal, or a change that Raft itself makes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    pub tenant: TenantId,
    pub verdict: Verdict,
    pub things: Vec<Thing>,
}

impl Thing {
    /// A thing, and what was asked of it.
    #[must_use]
    pub fn named<'a>(
        kind: &str,
        name: impl ToString,
        asked: impl IntoIterator<Item = (&'a str, Value)>,
    ) -> Self {
        let field = |(key, value): (&str, Value)| Field {
            key: key.to_owned(),
            before: None,
            after: Some(value),
        };
        let fields = asked.into_iter().map(field).collect();
        Self { kind: kind.to_owned(), name: name.to_string(), fate: Fate::Named, fields }
    }

    /// Adds how the thing differs from before.
    fn compare(&mut self, before: Option<Values>, after: Option<Values>) {
        self.fate = match (&before, &after) {
            (None, None) => return,
            (None, Some(_)) => Fate::Added,
            (Some(_), None) => Fate::Removed,
            (Some(_), Some(_)) => Fate::Changed,
        };
        let (mut before, after) = (before.unwrap_or_default(), after.unwrap_or_default());
        for (key, after) in after {
            let before = before.remove(&key);
            if before.as_ref() != Some(&after) {
                self.fields.push(Field { key, before, after: Some(after) });
            }
        }
        let gone = |(key, before)| Field { key, before: Some(before), after: None };
        self.fields.extend(before.into_iter().map(gone));
    }
}

impl Record {
    /// The key of a record. Records are in the order of wall time, which is how people ask for them.
    #[must_use]
    pub fn key(group: GroupId, utc: UtcMillis, ordinal: Ordinal) -> Vec<u8> {
        let id = [utc.0.to_be_bytes(), ordinal.0.to_be_bytes()].concat();
        Shelf::Audit.key(group, &id)
    }

    /// The time and the ordinal in a record's key; `None` for the key of another row.
    #[must_use]
    pub fn read_key(group: GroupId, key: &[u8]) -> Option<(UtcMillis, Ordinal)> {
        let (utc, ordinal) = Shelf::Audit.id_in(group, key)?.split_first_chunk()?;
        let ordinal = Ordinal(u64::from_be_bytes(ordinal.try_into().ok()?));
        Some((UtcMillis(u64::from_be_bytes(*utc)), ordinal))
    }

    /// The key and the value of its row.
    #[must_use]
    pub fn stored(&self, group: GroupId, ordinal: Ordinal) -> (Vec<u8>, Vec<u8>) {
        let mut value = vec![FORMAT];
        tandem_routing::encode::append(self, &mut value);
        (Self::key(group, self.origin.utc, ordinal), value)
    }

    /// Reads a stored row; `None` if it is damaged, or of a format that this program does not know.
    #[must_use]
    pub fn read(value: &[u8]) -> Option<Self> {
        postcard::from_bytes(value.strip_prefix(&[FORMAT])?).ok()
    }

    /// When a stored record was made, without reading the rest of it.
    #[must_use]
    pub fn time_of(value: &[u8]) -> Option<ClusterTime> {
        postcard::from_bytes(value.strip_prefix(&[FORMAT])?).ok()
    }
}

impl Machine {
    /// Carries out a command of a person or a program within their bounds, and records it.
    pub(crate) fn run_attributed(
        &mut self,
        envelope: &Envelope,
        Attributed { origin, command }: &Attributed,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let (tenant, subjects) = self.subjects(command);
        if let Some(limit) = origin.author.limit() {
            self.check_bounds(limit, tenant, command)?;
        }
        self.check_removed_purviews(command)?;
        let compared = &subjects[..subjects.len().min(AUDIT_THINGS_COMPARED_MAX)];
        let before: Vec<_> = compared.iter().map(|subject| self.values_of(subject)).collect();
        let tenant = (tenant, self.tenant_name(tenant));
        let (version, ordinal) = (self.configuration_version(), self.queue.counters().ordinal);
        let utc = self.queue.utc().unwrap_or(origin.utc);

        let reply = match command {
            Command::Access(access) => self.run_access(envelope.node, access, utc),
            _ => self.run(envelope, command, events),
        }?;
        if matches!(command, Command::Supervise { .. }) {
            self.note_supervision_author(&origin.author);
        }
        if let Command::Access(access) = command
            && let AccessCommand::PutToken(token) = &**access
        {
            self.note_token_creator(token, &origin.author);
        }

        let (verdict, things) = if let Command::Access(access) = command
            && let AccessCommand::Note(note) = &**access
        {
            (note.verdict.clone(), note.things.clone())
        } else {
            (Verdict::Done, self.things(subjects, before, &reply))
        };
        if self.configuration_version() != version {
            self.add_version_author(&origin.author);
        }
        let origin = Origin { utc, ..origin.clone() };
        let record = Record { time: self.now(), origin, tenant, verdict, things };
        let (key, value) = record.stored(self.group, ordinal);
        self.history_rows.push(RowChange { key, value: Some(value), was: Was::Present });
        Ok(reply)
    }

    /// The node has bound the call to the tenant already. This is the check that no handler can forget.
    fn check_bounds(
        &self,
        limit: TenantId,
        tenant: TenantId,
        command: &Command,
    ) -> Result<(), AccessRejection> {
        if tenant != limit && !self.is_about_nothing(command) {
            return Err(AccessRejection::ChangeMustStayInTenant);
        }
        let changes = match command {
            Command::Queue(change @ QueueCommand::ChangeList { .. }) => {
                return self.bounds(limit).check(&self.queue, change);
            }
            Command::Queue(change) if crate::configuration::subject(change).is_some() => {
                std::slice::from_ref(change)
            }
            Command::ApplyConfiguration(apply) => &apply.changes[..],
            Command::Access(access) => {
                let host = match &**access {
                    AccessCommand::PutHost(row) => row.host.clone(),
                    AccessCommand::PutWebhook(spec)
                    | AccessCommand::PutWebhookWithHeader(spec, _) => {
                        host_of(&spec.url).unwrap_or_default()
                    }
                    _ => return Ok(()),
                };
                return self.bounds(limit).check_host(host);
            }
            _ => return Ok(()),
        };
        let bounds = self.bounds(limit);
        changes.iter().try_for_each(|change| {
            if crate::configuration::owner(change) != limit {
                return Err(AccessRejection::ChangeMustStayInTenant);
            }
            bounds.check(&self.queue, change)
        })
    }

    /// Compares what a command was about with how it was before.
    fn things(
        &mut self,
        subjects: Vec<Subject>,
        before: Vec<Option<Values>>,
        reply: &crate::command::Reply,
    ) -> Vec<Thing> {
        let (mut before, mut bytes) = (before.into_iter(), 0);
        let mut things = Vec::with_capacity(subjects.len());
        for subject in subjects {
            let mut thing = subject.thing(reply);
            let Some(before) = before.next() else {
                things.push(Thing { fate: Fate::NotCompared, ..thing });
                continue;
            };
            let after = self.values_of(&subject);
            if let Subject::Settings(Kind::Flow | Kind::Form, tenant, _) = subject {
                for host in before.iter().chain(&after).flat_map(hosts_in) {
                    self.remember_host(tenant, host);
                }
            }
            thing.compare(before, after);
            bytes += crate::batch::encoded_len(&thing.fields);
            if bytes > AUDIT_FIELDS_BYTES_MAX {
                (thing.fate, thing.fields) = (Fate::NotCompared, Vec::new());
            }
            things.push(thing);
        }
        things
    }

    /// The name of a tenant; `None` for the cluster.
    #[must_use]
    pub fn tenant_name(&self, tenant: TenantId) -> Option<Name> {
        match self.queue.tenants().get(&tenant) {
            Some(row) => Some(row.name.clone()),
            None if tenant == TenantId::DEFAULT => TenantId::DEFAULT_NAME.parse().ok(),
            None => None,
        }
    }
}
