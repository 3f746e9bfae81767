//! The part of `Callers` that loads a regulator's register into a list.

use std::ops::RangeInclusive;

use tandem_cluster::{
    command::{Command, Reply},
    ids::{Ordinal, TenantId},
    limits::{COMMAND_BYTES_MAX, REGISTER_PART_NUMBERS_MAX},
    outgoing::{
        OutgoingCommand,
        registers::{Block, EarlierLoads, RegisterCommand},
    },
};
use tandem_proto::api::v1::{self as api, load_register_request::Step};
use tandem_routing::{encode::append, name::Name, time::UtcMillis};
use tonic::Status;

use crate::{
    api::{Api, name},
    cluster::{
        consensus::Then,
        storage::{Store, registers::any_covers},
    },
    errors::rejections::{outcome, refusal},
    view::View,
};

/// A register's date may be ahead by this much, because the day has begun earlier in the east.
const DATE_AHEAD_MS_MAX: u64 = 86_400_000;

/// The areas of one list of changes. North America has about 450.
/// At the limit: refused.
const CHANGED_AREAS_MAX: usize = 1_000;
/// The codes of countries, and 1 with an area code.
const AREAS: RangeInclusive<u64> = 1..=1999;

fn command(tenant: TenantId, command: RegisterCommand) -> Command {
    OutgoingCommand::Register { tenant, command }.into()
}

impl Api {
    pub(super) async fn load_step(
        &self,
        asked: api::LoadRegisterRequest,
    ) -> Result<api::LoadRegisterReply, Status> {
        let (tenant, key) = (self.tenant(&asked.tenant).await?, asked.idempotency_key);
        let id = Ordinal(asked.load);
        let step = match asked.step {
            Some(Step::Check(begin)) => {
                let (list, count) = (name("list", &begin.list)?, begin.numbers);
                self.checked_begin(&asked.tenant, begin).await?;
                self.foresee_load(&asked.tenant, &list, count).await?;
                return Ok(api::LoadRegisterReply::default());
            }
            Some(Step::Begin(begin)) => self.checked_begin(&asked.tenant, begin).await?,
            Some(Step::Part(part)) => {
                self.append(tenant, id, &part).await?;
                return Ok(api::LoadRegisterReply { load: id.0 });
            }
            Some(Step::Finish(api::RegisterFinish { keep_earlier })) => {
                let earlier =
                    if keep_earlier { EarlierLoads::Stay } else { EarlierLoads::AreReplaced };
                RegisterCommand::Finish { id, earlier }
            }
            None => {
                return Err(Status::invalid_argument("give one of check, begin, part and finish"));
            }
        };
        let load = match self.propose(command(tenant, step), key).await? {
            Reply::LoadBegun(id) => id,
            _ => id,
        };
        Ok(api::LoadRegisterReply { load: load.0 })
    }

    async fn checked_begin(
        &self,
        tenant: &str,
        begin: api::RegisterBegin,
    ) -> Result<RegisterCommand, Status> {
        let list = name("list", &begin.list)?;
        self.check_register_date(begin.date_utc_ms)?;
        self.check_changed_areas(tenant, &list, begin.changed_areas).await?;
        Ok(RegisterCommand::Begin { list, date: UtcMillis(begin.date_utc_ms) })
    }

    /// Only for plans. A load leaves its limits to the log, which knows a step that is repeated.
    pub(super) async fn foresee_load(
        &self,
        tenant: &str,
        list: &Name,
        count: u64,
    ) -> Result<(), Status> {
        let foresee = |view: View<'_>| {
            let foreseen = view.machine.foresee_load(view.tenant, list, count);
            foreseen.map_err(|rejection| refusal(&rejection))
        };
        self.look(tenant, api::Consistency::Linearizable.into(), foresee).await.map(drop)
    }

    pub(super) fn check_register_date(&self, date_utc_ms: u64) -> Result<(), Status> {
        if date_utc_ms > self.core()?.utc().0 + DATE_AHEAD_MS_MAX {
            return Err(Status::invalid_argument("the register's date is in the future"));
        }
        Ok(())
    }

    /// A load makes each area count as loaded in which it has a number. So a list of changes may only add to an area whose
    /// whole register the list has.
    pub(super) async fn check_changed_areas(
        &self,
        tenant: &str,
        list: &Name,
        areas: Vec<u64>,
    ) -> Result<(), Status> {
        if areas.is_empty() {
            return Ok(());
        }
        if areas.len() > CHANGED_AREAS_MAX || areas.iter().any(|area| !AREAS.contains(area)) {
            return Err(Status::invalid_argument(format!(
                "changed_areas has at most {CHANGED_AREAS_MAX} areas, each such as 1202 or 44"
            )));
        }
        let whole_loads = |view: View<'_>| {
            let loads = view.machine.registers_of(view.tenant);
            let whole = loads.filter(|row| row.list == *list && row.next.is_none());
            Ok(Vec::from_iter(whole.map(|row| row.id)))
        };
        let (_, loads) =
            self.look(tenant, api::Consistency::Linearizable.into(), whole_loads).await?;
        let first_missing = move |store: &Store| {
            for area in areas {
                if !any_covers(store, &loads, area)? {
                    return Ok(Some(area));
                }
            }
            Ok(None)
        };
        match self.read_history(first_missing).await? {
            (None, _) => Ok(()),
            (Some(_), true) => {
                Err(Status::unavailable("this node still fetches its history; ask another node"))
            }
            (Some(area), false) => Err(Status::invalid_argument(format!(
                "a list of changes has numbers that begin with +{area}, and would pass for their whole register: load the full register of that area first; nothing was changed"
            ))),
        }
    }

    /// One command follows the other, so that calls find room in the log between them.
    async fn append(
        &self,
        tenant: TenantId,
        id: Ordinal,
        part: &api::RegisterPart,
    ) -> Result<(), Status> {
        if part.numbers.len() > REGISTER_PART_NUMBERS_MAX {
            return Err(Status::invalid_argument(format!(
                "a part has at most {REGISTER_PART_NUMBERS_MAX} numbers"
            )));
        }
        if let Some(at) = part
            .numbers
            .iter()
            .position(|number| !tandem_numbers::has_its_length(&number.to_string()))
        {
            return Err(Status::invalid_argument(format!(
                "number {} of this part has no country's code and length; write +442079460089 as 442079460089",
                at + 1
            )));
        }
        let first = if part.after == 0 { 0 } else { part.after.saturating_add(1) };
        let blocks = Block::of_numbers(first, &part.numbers).ok_or_else(|| {
            Status::invalid_argument("the numbers must rise, beginning above `after`")
        })?;
        let (mut commands, mut bytes): (Vec<Vec<Block>>, _) = (Vec::new(), Vec::new());
        for block in blocks {
            append(&block, &mut bytes);
            match commands.last_mut() {
                Some(blocks) if bytes.len() < COMMAND_BYTES_MAX / 2 => blocks.push(block),
                _ => {
                    bytes.clear();
                    append(&block, &mut bytes);
                    commands.push(vec![block]);
                }
            }
        }
        let core = self.core()?;
        for blocks in commands {
            // The audit has the load's beginning and end, and needs none of its parts.
            let append = command(tenant, RegisterCommand::Append { id, blocks });
            outcome(core.decide(append, None, self.within(), Then::Forget).await)?;
        }
        Ok(())
    }

    pub(super) async fn unload(&self, asked: api::UnloadRegisterRequest) -> Result<(), Status> {
        let remove = RegisterCommand::Remove { list: name("list", &asked.list)? };
        self.propose(command(self.tenant(&asked.tenant).await?, remove), asked.idempotency_key)
            .await
            .map(drop)
    }
}
