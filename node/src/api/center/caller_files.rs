//! The part of `Callers` that takes files, for clients that cannot read them.

use tandem_cluster::limits::REGISTER_PART_NUMBERS_MAX;
use tandem_numbers::{Plan, Reader};
use tandem_proto::api::v1::{self as api, load_register_request::Step};
use tandem_routing::command::ListSpec;
use tonic::Status;

use super::callers::{certain_plan, lists};
use crate::{
    api::{
        Api, IMPORT_BYTES_MAX,
        files::{self, Run},
        name,
    },
    callers::{
        self, CallerFile, Lists,
        register::{self, Earlier, Rules, Unreadable},
    },
    errors::reason::unreadable,
    file_error::{Needs, Question},
    lines,
    saved::SavedAs,
    view::View,
};

/// A file of callers in a request. The command line reads larger ones.
/// At the limit: refused.
const CALLERS_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The lists that such a file names. Each takes a change of its own.
/// At the limit: refused.
const LISTS_PER_FILE_MAX: usize = 1_000;

/// Each step of an import has a key of its own, so that a repeated import repeats none of them.
fn key_of_step(key: &str, step: &str) -> String {
    if key.is_empty() { String::new() } else { format!("{key}/{step}") }
}

fn unchanged(why: &str) -> Status {
    Status::invalid_argument(format!("{why}; nothing was changed"))
}

impl Api {
    async fn known_lists(&self, tenant: &str) -> Result<Vec<api::CallerList>, Status> {
        let consistency = api::Consistency::Linearizable.into();
        Ok(self.survey(tenant, consistency, lists(&self.numbers)).await?.1)
    }

    pub(super) async fn take_callers(
        &self,
        asked: api::ImportCallersRequest,
        run: Run,
    ) -> Result<api::FileReply, Status> {
        let api::ImportCallersRequest {
            file,
            encoding,
            sheet,
            columns,
            tenant,
            list,
            idempotency_key,
        } = asked;
        files::check_size(&file, CALLERS_BYTES_MAX, "callers import")?;
        let saved = files::saved_as(&encoding, &sheet)?;
        let (known, reader) = (self.known_lists(&tenant).await?, self.reader(&tenant).await?);
        let read = move || {
            let text = lines::decode(&file, &saved, CALLERS_BYTES_MAX)?;
            let mut found = if list.is_empty() {
                callers::by_list(
                    &text,
                    &columns,
                    &Vec::from_iter(known.iter().map(|own| &*own.name)),
                )?
            } else {
                callers::one_a_line(&list, &text, &columns, &reader)?
            };
            if found.lists.values().all(Vec::is_empty) {
                return Err("it has no caller".into());
            }
            if found.lists.len() > LISTS_PER_FILE_MAX {
                return Err(format!(
                    "it names more than {LISTS_PER_FILE_MAX} lists; check which column has them"
                )
                .into());
            }
            Ok((callers::drop_doubles(&mut found.lists, &reader), found))
        };
        let (doubles, CallerFile { lists, layout, values, without_number }) =
            files::read(read).await?;
        let mut reply = api::FileReply {
            columns: layout.map(|layout| layout.file_columns()).unwrap_or_default(),
            values,
            left_out: (doubles + without_number) as u64,
            ..api::FileReply::default()
        };
        let changes = self.check_parts(&tenant, &lists, &mut reply).await?;
        if run == Run::Plan {
            return Ok(reply);
        }
        let tenant = self.tenant(&tenant).await?;
        for (at, change) in changes.into_iter().enumerate() {
            let key = key_of_step(&idempotency_key, &at.to_string());
            let changed = self.change_list(tenant, change, key).await;
            changed.map_err(|failure| files::broken_off(failure, at))?;
        }
        Ok(reply)
    }

    /// Refuses the callers unless the cluster would take all of them, and counts them in the reply.
    async fn check_parts(
        &self,
        tenant: &str,
        lists: &Lists,
        reply: &mut api::FileReply,
    ) -> Result<Vec<ListSpec>, Status> {
        let (mut changes, mut as_shown) = (Vec::new(), 0);
        for (list, part) in callers::parts(lists) {
            let request = api::ChangeCallersRequest {
                list: list.clone(),
                add: part.iter().map(|entry| entry.caller.clone()).collect(),
                tenant: tenant.to_owned(),
                ..api::ChangeCallersRequest::default()
            };
            let read = self.read_change(&request).await?.map_err(|(at, error)| {
                unchanged(&format!("line {} {error}", part[at].line.unwrap_or_default()))
            })?;
            reply.added += read.new;
            reply.unchanged += part.len() as u64 - read.new;
            if reply.added > read.room {
                return Err(unchanged(&format!(
                    "all lists together have room for {} more callers, and these are more; take others out first",
                    read.room
                )));
            }
            as_shown += read.as_shown.len();
            changes.push(read.change);
        }
        if as_shown > 0 {
            reply.notes.push(format!(
                "{as_shown} numbers do not begin with +, so they match only callers who are shown in this very form"
            ));
        }
        Ok(changes)
    }

    pub(super) async fn take_register(
        &self,
        asked: api::ImportRegisterRequest,
        run: Run,
    ) -> Result<api::FileReply, Status> {
        files::check_size(&asked.file, IMPORT_BYTES_MAX, "callers load")?;
        let saved = files::saved_as(&asked.encoding, &asked.sheet)?;
        let list = name("list", &asked.list)?;
        if asked.date_utc_ms == 0 {
            return Err(unchanged("give the day on which the regulator has issued the register"));
        }
        self.check_register_date(asked.date_utc_ms)?;
        let known = self
            .known_lists(&asked.tenant)
            .await?
            .into_iter()
            .find(|own| own.name == list.as_str());
        let api::CallerList { registered, do_not_call, .. } = known.unwrap_or_default();
        let rules = Rules {
            reader: self.reader_of_register(&asked).await?,
            unreadable: if asked.skip_unreadable {
                Unreadable::IsSkipped
            } else {
                Unreadable::Stops
            },
            saved: SavedAs::default(),
            columns: asked.columns.clone(),
            earlier: Earlier::of(registered, asked.keep_earlier),
        };
        let mut notes = Vec::from_iter(
            rules.reader.plan.map(|plan| format!("numbers without + are read as those of {plan}")),
        );
        if !do_not_call {
            notes.push(format!(
                "the register protects nobody until {list} is one of the tenant's do-not-call lists"
            ));
        }
        let earlier = rules.earlier;
        notes.extend(earlier.caveat().map(str::to_owned));
        let file = asked.file.clone();
        let read = move || {
            let (text, mut numbers) = (saved.text(&file, IMPORT_BYTES_MAX)?, Vec::new());
            let found = register::read_one(text.as_bytes(), &rules, &mut numbers)?;
            let all = numbers.len();
            numbers.sort_unstable();
            numbers.dedup();
            Ok((found.skipped + all - numbers.len(), found, numbers))
        };
        let (left_out, found, numbers) = files::read(read).await?;
        if let Some(doubt) = earlier.doubt(list.as_str(), registered, numbers.len()) {
            if run == Run::Real && !asked.yes {
                let why = Question::new(Needs::Yes, doubt)
                    .advise("set keep_earlier to keep them, or yes to replace them");
                return Err(unreadable(format!("{why}; nothing was changed"), &why));
            }
            notes.push(doubt);
        }
        self.check_changed_areas(&asked.tenant, &list, Vec::from_iter(found.changed_areas)).await?;
        match run {
            Run::Real => self.load_all(&asked, &numbers).await?,
            Run::Plan => self.foresee_load(&asked.tenant, &list, numbers.len() as u64).await?,
        }
        Ok(api::FileReply {
            columns: found.layout.file_columns(),
            added: numbers.len() as u64,
            removed: if asked.keep_earlier { 0 } else { registered },
            left_out: left_out as u64,
            notes,
            ..api::FileReply::default()
        })
    }

    /// A register must protect, so no country is taken for it that is only likely.
    async fn reader_of_register(
        &self,
        asked: &api::ImportRegisterRequest,
    ) -> Result<Reader, Status> {
        let plan = if asked.dial_region.is_empty() {
            certain_plan(&self.reader(&asked.tenant).await?)
        } else {
            let named = Plan::named(&asked.dial_region);
            Some(named.map_err(|error| Status::invalid_argument(format!("dial_region: {error}")))?)
        };
        Ok(Reader { plan, ..Reader::default() })
    }

    async fn load_all(
        &self,
        asked: &api::ImportRegisterRequest,
        numbers: &[u64],
    ) -> Result<(), Status> {
        let step = |load, step, key| {
            self.load_step(api::LoadRegisterRequest {
                tenant: asked.tenant.clone(),
                idempotency_key: key_of_step(&asked.idempotency_key, key),
                load,
                step: Some(step),
            })
        };
        let begin = api::RegisterBegin {
            list: asked.list.clone(),
            date_utc_ms: asked.date_utc_ms,
            ..api::RegisterBegin::default()
        };
        let (load, mut after) = (step(0, Step::Begin(begin), "begin").await?.load, 0);
        // A client that has missed the answer asks again, and a finished load takes no more parts.
        let is_finished = |view: View<'_>| {
            Ok(view
                .machine
                .registers_of(view.tenant)
                .any(|row| row.id.0 == load && row.next.is_none()))
        };
        if self.look(&asked.tenant, api::Consistency::Linearizable.into(), is_finished).await?.1 {
            return Ok(());
        }
        for part in numbers.chunks(REGISTER_PART_NUMBERS_MAX) {
            step(load, Step::Part(api::RegisterPart { after, numbers: part.to_vec() }), "part")
                .await?;
            after = part.last().copied().unwrap_or(after);
        }
        let finish = api::RegisterFinish { keep_earlier: asked.keep_earlier };
        step(load, Step::Finish(finish), "finish").await.map(drop)
    }
}
