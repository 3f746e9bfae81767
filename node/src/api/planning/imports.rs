//! Reads a file of history or shifts, and brings it into the log in parts.

use std::sync::Arc;

use jiff::{Timestamp, tz::TimeZone};
use tandem_cluster::{
    command::Reply,
    ids::{Ordinal, TenantId},
    limits::{COMMAND_BYTES_MAX, IDEMPOTENCY_KEY_LEN_MAX},
    planning::{
        PlanningCommand,
        imports::{Content, ImportCommand, ImportSpec, Imported, Part},
    },
};
use tandem_proto::api::v1 as api;
use tandem_reports::planning::{
    difference::Difference,
    parts::{Earlier, parts_of_history, parts_of_roster},
    some_of,
    sources::calendar_zone,
};
use tandem_routing::{
    command::Rejection, encode::append, entity::Channel, name::Name, time::UtcMillis,
    versions::SAFE_DEFAULTS_SINCE,
};
use tonic::Status;

use super::{
    changes::command,
    jobs::{Wanted, Weight},
};
use crate::{
    api::{Api, files::Run, name, name_if_any, settings::documents::aside},
    cluster::consensus::Then,
    errors::{
        reason::unreadable,
        rejections::{outcome, refused},
    },
    file_error::{FileError, Needs, Question},
    lines,
    planning::{
        DateOrder, Reading, Unit, history,
        shifts::{self, People},
    },
    saved::SavedAs,
    view::View,
};

/// A file of history or shifts, and one of leads, articles or a register in a request, in bytes. The command line reads Asterisk's queue log of any size.
/// At the limit: refused.
pub const IMPORT_BYTES_MAX: usize = 16 * 1024 * 1024;
const FILE_NAME_BYTES_MAX: usize = 100;

/// The number of an import that is only planned.
const PLANNED: Ordinal = Ordinal(0);

pub(super) fn shown(id: Ordinal, spec: &ImportSpec) -> api::PlanningImport {
    let queue = match &spec.what {
        Imported::History { queue } => queue.to_string(),
        Imported::Shifts => String::new(),
    };
    api::PlanningImport {
        id: id.0,
        queue,
        file: spec.file.clone(),
        from_utc_ms: spec.from.0,
        to_utc_ms: spec.to.0,
        count: spec.count,
    }
}

fn file_name(asked: &api::ImportRequest) -> String {
    let name = asked.file_name.rsplit(['/', '\\']).next().unwrap_or_default();
    name[..name.floor_char_boundary(FILE_NAME_BYTES_MAX)].to_owned()
}

impl Api {
    /// Reads the request's file on another thread.
    async fn read_file<T: Send + 'static>(
        &self,
        asked: &api::ImportRequest,
        zone: TimeZone,
        read: impl FnOnce(&str, &Reading) -> Result<T, FileError> + Send + 'static,
    ) -> Result<T, Status> {
        let dates = DateOrder::named(&asked.dates).map_err(Status::invalid_argument)?;
        let now = Timestamp::from_millisecond(self.core()?.utc().0.cast_signed())
            .unwrap_or(Timestamp::MAX);
        let file = asked.file.clone();
        let reading = Reading {
            zone,
            dates,
            now,
            columns: asked.columns.clone(),
            values: asked.values.clone(),
            handling_unit: Unit::named(&asked.handling_unit).map_err(Status::invalid_argument)?,
        };
        let saved =
            SavedAs::named(&asked.encoding, &asked.sheet).map_err(Status::invalid_argument)?;
        let found = aside(move || {
            if file.len() > IMPORT_BYTES_MAX {
                return Err(format!(
                    "it has more than {} MiB; export it in several parts",
                    IMPORT_BYTES_MAX >> 20
                )
                .into());
            }
            read(&lines::decode(&file, &saved, IMPORT_BYTES_MAX)?, &reading)
        });
        let name =
            Some(file_name(asked)).filter(|name| !name.is_empty()).unwrap_or("the file".to_owned());
        found.await?.map_err(|why| unreadable(format!("{name}: {why}; nothing was imported"), &why))
    }

    pub(super) async fn take_history(
        &self,
        asked: api::ImportRequest,
        run: Run,
    ) -> Result<api::ImportReply, Status> {
        let queue = name("queue", &asked.queue)?;
        let look = |view: View<'_>| {
            let state = view.machine.queue();
            let row = state
                .queue_named(view.tenant, &queue)
                .ok_or_else(|| refused(Rejection::QueueMustExist(queue.clone())))?;
            let of_queue =
                calendar_zone(state, row).or(view.machine.planning_settings(view.tenant).zone);
            Ok((view.tenant, of_queue, row.wrap_up.0 as f32 / 1_000.0))
        };
        let (_, (tenant, of_queue, wrap_up_s)) =
            self.look(&asked.tenant, api::Consistency::Linearizable.into(), look).await?;
        let wanted = if asked.time_zone.is_empty() {
            of_queue.as_deref().unwrap_or_default()
        } else {
            &asked.time_zone
        };
        let (time_zone, zone) = self.zone_for(&asked.tenant, wanted, &asked.own_time_zone).await?;
        let named = if asked.named.is_empty() { asked.queue.clone() } else { asked.named.clone() };
        let past = self
            .read_file(&asked, zone, move |text, reading| {
                history::read(text, &named, wrap_up_s, reading)
            })
            .await?;

        let mut notes = past.account.notes.clone();
        if let Some(of_queue) = of_queue.filter(|of_queue| *of_queue != time_zone) {
            notes.push(format!("the forecast of {queue} follows the clocks and the summer time of {of_queue}; if its callers live by those of {time_zone}, give the queue a calendar in that zone"));
        }
        if past.mean_handling_s().is_none() {
            notes.push("the file has no handling times, which staffing needs; name their column with --column handling=TITLE".to_owned());
        }
        let contacts: f64 = past.quarters.values().map(|came| f64::from(came.offered)).sum();
        let [from, to] =
            [past.covers.start, past.covers.end].map(|quarter| UtcMillis(quarter.utc_ms()));
        let spec = ImportSpec {
            what: Imported::History { queue },
            file: file_name(&asked),
            from,
            to,
            count: contacts.round() as u64,
        };
        notes.extend(self.replaced_history(&asked.tenant, &spec).await?);
        let import = match run {
            Run::Plan => shown(PLANNED, &spec),
            Run::Real => {
                let mut parts = parts_of_history(&past);
                let channel = past.channel.filter(|channel| *channel != Channel::Voice);
                let version = self.core()?.view(|replica, _| replica.0.header().machine_version);
                match channel {
                    Some(channel) if version >= SAFE_DEFAULTS_SINCE => {
                        parts.push(Part { day: 0, serial: 0, content: Content::Channel(channel) });
                    }
                    Some(channel) => notes.push(format!(
                        "import it again after the upgrade, because staffing can only then go by its channel {channel}"
                    )),
                    None => {}
                }
                self.load(tenant, spec, parts, &time_zone, asked.idempotency_key).await?
            }
        };
        Ok(api::ImportReply { import: Some(import), time_zone, notes, ..past.account.as_reply() })
    }

    /// A note on the earlier imports of a queue that have a part of the same time.
    async fn replaced_history(
        &self,
        tenant: &str,
        new: &ImportSpec,
    ) -> Result<Option<String>, Status> {
        let look = |view: View<'_>| {
            let replaced = view.machine.imports_of(view.tenant).filter(|row| {
                row.spec.what == new.what
                    && row.spec.from.0 < new.to.0
                    && new.from.0 < row.spec.to.0
            });
            Ok(Vec::from_iter(
                replaced.map(|row| format!("import {} ({:?})", row.id.0, row.spec.file)),
            ))
        };
        let (_, replaced) = self.look(tenant, api::Consistency::Linearizable.into(), look).await?;
        Ok((!replaced.is_empty()).then(|| {
            format!("for the time that it covers, the file replaces {}", some_of(&replaced))
        }))
    }

    pub(super) async fn take_shifts(
        &self,
        asked: api::ImportRequest,
        earlier: Earlier,
        run: Run,
    ) -> Result<api::ImportReply, Status> {
        let only = name_if_any("agent", &asked.agent)?;
        let copy = |view: View<'_>| match &only {
            Some(name) if view.agent_named(name).is_none() => {
                Err(refused(Rejection::AgentMustExist(name.clone())))
            }
            _ => Ok((view.tenant, view.machine.queue().rows())),
        };
        let (_, (tenant, rows)) =
            self.look(&asked.tenant, api::Consistency::Linearizable.into(), copy).await?;
        let (time_zone, zone) =
            self.zone_for(&asked.tenant, &asked.time_zone, &asked.own_time_zone).await?;
        let skips_unknown = asked.skip_unknown;
        let read = move |text: &str, reading: &Reading| {
            let state = rows.into_state();
            let own = state.agents().iter().filter(|row| row.tenant == tenant);
            let agents: Vec<_> = own
                .map(|row| (row.name.clone(), state.display_name(row).map(str::to_owned)))
                .collect();
            let roster = shifts::read(text, &People::new(&agents, only), reading)?;
            let unknown: Vec<String> = roster
                .unknown
                .iter()
                .map(|name| format!("{:?}", &name[..name.floor_char_boundary(60)]))
                .collect();
            match unknown.is_empty() {
                true => Ok((roster, None)),
                false if skips_unknown => Ok((
                    roster,
                    Some(format!("left out, because no agent is called so: {}", some_of(&unknown))),
                )),
                false => {
                    let cause = format!("no agent is called {}", some_of(&unknown));
                    Err(Question::new(Needs::SkipUnknown, cause)
                        .advise("correct that, or add --skip-unknown"))
                }
            }
        };
        let (roster, note) = self.read_file(&asked, zone, read).await?;
        let reply = roster.account.as_reply();
        let mut notes = roster.account.notes.clone();
        notes.extend(note);
        if earlier == Earlier::Kept && roster.has_cancelled {
            notes.push(
                "the file's cancelled shifts remove nothing, because its shifts are only added"
                    .to_owned(),
            );
        }
        if !roster.away.is_empty() {
            let names: Vec<String> = roster.away.keys().map(Name::to_string).collect();
            notes.push(format!("the file has only time off, which is taken out of the shifts that they have, for {}", some_of(&names)));
        }
        let (from, to) = (UtcMillis(roster.covers.start), UtcMillis(roster.covers.end));
        let count = roster.agents.values().map(|shifts| shifts.len() as u64).sum();
        let spec = ImportSpec { what: Imported::Shifts, file: file_name(&asked), from, to, count };
        let parts = Arc::new(parts_of_roster(&roster, earlier));
        let compare = {
            let spec = spec.clone();
            let parts = Arc::clone(&parts);
            move |sources: &_| Difference::of(sources, &spec, &parts, &roster, earlier)
        };
        let difference =
            match self.in_turn(&asked.tenant, Weight::Light, Wanted::Always, compare).await {
                Ok(difference) => difference,
                // An earlier import that cannot be read is repaired by importing its file again, so that must stay possible.
                Err(error) if run == Run::Real => Difference::unknown(error.message(), earlier),
                Err(error) => return Err(error),
            };
        if let Some(doubt) = difference.doubt.filter(|_| run == Run::Real && !asked.yes) {
            let why = Question::new(Needs::Yes, doubt).advise(
                "give --add to keep the shifts that the agents have, or --yes to replace them",
            );
            return Err(unreadable(format!("{why}; nothing was imported"), &why));
        }
        notes.extend(difference.notes);
        let import = match run {
            Run::Plan => shown(PLANNED, &spec),
            Run::Real => {
                let parts = Arc::unwrap_or_clone(parts);
                self.load(tenant, spec, parts, &time_zone, asked.idempotency_key).await?
            }
        };
        Ok(api::ImportReply {
            import: Some(import),
            time_zone,
            notes,
            added_ms: difference.added_ms,
            removed_ms: difference.removed_ms,
            ..reply
        })
    }

    /// One command follows the other, so that calls find room in the log between them. The audit has only the last.
    async fn load(
        &self,
        tenant: TenantId,
        spec: ImportSpec,
        parts: Vec<Part>,
        zone: &str,
        key: String,
    ) -> Result<api::PlanningImport, Status> {
        let step = |step| command(tenant, PlanningCommand::Import(step));
        let core = self.core()?;
        // A repeat of the call gets the same import, and so has the same last command.
        let first_key = self.own_key(key.clone())?.map(|key| {
            format!("{}.", &key[..key.floor_char_boundary(IDEMPOTENCY_KEY_LEN_MAX - 1)])
        });
        let begin = core.decide(
            step(ImportCommand::Begin(spec.clone())),
            first_key,
            self.within(),
            Then::Forget,
        );
        let Reply::Numbered(id) = outcome(begin.await)? else {
            return Err(Status::internal("the log has given the import no number"));
        };
        let (mut parts, mut bytes) = (parts.into_iter().peekable(), Vec::new());
        while parts.peek().is_some() {
            bytes.clear();
            let mut has_room = |part: &Part| {
                let is_first = bytes.is_empty();
                append(part, &mut bytes);
                is_first || bytes.len() < COMMAND_BYTES_MAX / 2
            };

            let parts = std::iter::from_fn(|| parts.next_if(&mut has_room)).collect();
            outcome(
                core.decide(
                    step(ImportCommand::Append { id, parts }),
                    None,
                    self.within(),
                    Then::Forget,
                )
                .await,
            )?;
        }
        self.propose(step(ImportCommand::Finish { id, zone: zone.to_owned() }), key).await?;
        Ok(shown(id, &spec))
    }
}
