//! Reads a file of history or shifts, and brings it into the log in parts.

use std::collections::BTreeMap;

use jiff::{Timestamp, tz::TimeZone};
use tandem_cluster::{
    command::Reply,
    ids::{Ordinal, TenantId},
    limits::{COMMAND_BYTES_MAX, IDEMPOTENCY_KEY_LEN_MAX},
    planning::{
        PlanningCommand,
        imports::{
            Content, DAY_OF_NAMES, ImportCommand, ImportSpec, Imported, ImportedQuarter,
            ImportedShift, Part,
        },
    },
};
use tandem_planning::{spans::Span, time::SLOTS};
use tandem_proto::api::v1 as api;
use tandem_routing::{command::Rejection, encode::append, name::Name, time::UtcMillis};
use tonic::Status;

use super::{changes::command, some_of, sources::calendar_zone};
use crate::{
    api::{
        Api, change::outcome, name, name_if_any, read::View, settings::documents::aside,
        tenancy::refused,
    },
    cluster::{consensus::Then, storage::figures::DAY_MS},
    lines,
    planning::{
        DateOrder, Reading,
        history::{self, Past},
        shifts::{self, People, Roster},
    },
};

/// A file of history or shifts, in bytes. The command line reads Asterisk's queue log of any size.
/// At the limit: refused.
pub const IMPORT_BYTES_MAX: usize = 16 * 1024 * 1024;
/// So many of the longest names fit half of a command.
const ROWS_PER_PART: usize = 300;
const FILE_NAME_BYTES_MAX: usize = 100;
const MINUTE_MS: u64 = 60_000;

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
        read: impl FnOnce(&str, &Reading) -> Result<T, String> + Send + 'static,
    ) -> Result<T, Status> {
        let dates = DateOrder::named(&asked.dates).map_err(Status::invalid_argument)?;
        let now = Timestamp::from_millisecond(self.core()?.utc().0.cast_signed())
            .unwrap_or(Timestamp::MAX);
        let (file, reading) = (asked.file.clone(), Reading { zone, dates, now });
        let found = aside(move || {
            if file.len() > IMPORT_BYTES_MAX {
                return Err(format!(
                    "it has more than {} MiB; export it in several parts",
                    IMPORT_BYTES_MAX >> 20
                ));
            }
            read(&lines::decode(&file).map_err(|error| error.to_string())?, &reading)
        });
        let name =
            Some(file_name(asked)).filter(|name| !name.is_empty()).unwrap_or("the file".to_owned());
        found
            .await?
            .map_err(|why| Status::invalid_argument(format!("{name}: {why}; nothing was imported")))
    }

    pub(super) async fn take_history(
        &self,
        asked: api::ImportRequest,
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

        let mut notes = Vec::from_iter(past.note.clone());
        if let Some(of_queue) = of_queue.filter(|of_queue| *of_queue != time_zone) {
            notes.push(format!("the forecast of {queue} follows the clocks and the summer time of {of_queue}; if its callers live by those of {time_zone}, give the queue a calendar in that zone"));
        }
        if past.quarters.values().all(|came| came.handled == 0.0) {
            notes.push("the file has no handling times, which staffing needs; name their column handling_s".to_owned());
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
        let import = self
            .load(tenant, spec, parts_of_history(&past), &time_zone, asked.idempotency_key)
            .await?;
        Ok(api::ImportReply { import: Some(import), time_zone, notes })
    }

    pub(super) async fn take_shifts(
        &self,
        asked: api::ImportRequest,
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
                false => Err(format!(
                    "no agent is called {}; correct that, or add --skip-unknown",
                    some_of(&unknown)
                )),
            }
        };
        let (roster, note) = self.read_file(&asked, zone, read).await?;
        let mut notes = Vec::from_iter(note);
        if !roster.away.is_empty() {
            let names: Vec<String> = roster.away.keys().map(Name::to_string).collect();
            notes.push(format!("the file has only time off, which is taken out of the shifts that they have, for {}", some_of(&names)));
        }
        let (from, to) = (UtcMillis(roster.covers.start), UtcMillis(roster.covers.end));
        let count = roster.agents.values().map(|shifts| shifts.len() as u64).sum();
        let spec = ImportSpec { what: Imported::Shifts, file: file_name(&asked), from, to, count };
        let import = self
            .load(tenant, spec, parts_of_roster(&roster), &time_zone, asked.idempotency_key)
            .await?;
        Ok(api::ImportReply { import: Some(import), time_zone, notes })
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

fn parts_of_history(past: &Past) -> Vec<Part> {
    let mut days: BTreeMap<u32, Vec<ImportedQuarter>> = BTreeMap::new();
    let thousandths = |amount: f32| (f64::from(amount) * 1_000.0).round() as u64;
    for (quarter, came) in &past.quarters {
        days.entry(quarter.0 / SLOTS as u32).or_default().push(ImportedQuarter {
            place: (quarter.0 % SLOTS as u32) as u8,
            offered_thousandths: thousandths(came.offered),
            handled_thousandths: thousandths(came.handled),
            handling_ms: thousandths(came.handling_s),
        });
    }
    days.into_iter()
        .map(|(day, quarters)| Part { day, serial: 0, content: Content::Quarters(quarters) })
        .collect()
}

fn parts_of_roster(roster: &Roster) -> Vec<Part> {
    let names: Vec<Name> = roster.agents.keys().cloned().collect();
    let mut days: BTreeMap<u32, Vec<Content>> = BTreeMap::new();
    days.insert(
        DAY_OF_NAMES,
        names.chunks(ROWS_PER_PART).map(|names| Content::Names(names.to_vec())).collect(),
    );
    let mut add = |spans: Vec<(&Name, &Vec<Span>)>, content: fn(Vec<ImportedShift>) -> Content| {
        for (day, rows) in rows_by_day(roster, spans) {
            days.entry(day)
                .or_default()
                .extend(rows.chunks(ROWS_PER_PART).map(|rows| content(rows.to_vec())));
        }
    };
    add(roster.agents.iter().collect(), Content::Shifts);
    add(roster.away.iter().map(|(agent, away)| (agent, &away.hours)).collect(), Content::TimeOff);
    add(roster.away.iter().map(|(agent, away)| (agent, &away.days)).collect(), Content::DaysOff);
    let parts = |(day, contents): (u32, Vec<Content>)| {
        (0..).zip(contents).map(move |(serial, content)| Part { day, serial, content })
    };
    days.into_iter().flat_map(parts).collect()
}

fn rows_by_day(
    roster: &Roster,
    spans: Vec<(&Name, &Vec<Span>)>,
) -> BTreeMap<u32, Vec<ImportedShift>> {
    let mut days: BTreeMap<u32, Vec<ImportedShift>> = BTreeMap::new();
    for (agent, shifts) in spans {
        // Shifts that follow each other without a break are one span, which may last for days.
        let pieces = shifts.iter().flat_map(|shift| {
            shift.clone().step_by(DAY_MS as usize).map(|at| at..shift.end.min(at + DAY_MS))
        });
        for piece in pieces {
            let (from_minute, minutes) =
                (piece.start % DAY_MS / MINUTE_MS, piece.end / MINUTE_MS - piece.start / MINUTE_MS);
            let after_minutes = (piece.start - roster.shift_began(agent, piece.start)) / MINUTE_MS;
            let shift = ImportedShift {
                agent: agent.clone(),
                from_minute: from_minute as u16,
                minutes: minutes as u16,
                after_minutes: after_minutes as u16,
            };
            days.entry((piece.start / DAY_MS) as u32).or_default().push(shift);
        }
    }
    days
}
