//! Asks the log to erase a caller, and tells how far the nodes are with that.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
    time::{Duration, Instant},
};

use tandem_cluster::{
    access::Right,
    history::HistoryCommand,
    ids::{ContactId, TenantId},
};
use tandem_proto::api::v1 as api;
use tandem_raft_store::Order;
use tandem_routing::{limits::NUMBER_LEN_MAX, name::CallerNumber};
use tonic::Status;

use crate::{
    api::Api,
    cluster::storage::{Store, catalog, leads},
    view::{
        View,
        paging::{Cursor, Look},
        tenants::tenant_text,
    },
};

/// How long an erasure looks for a record of its caller.
const LOOK_WITHIN: Duration = Duration::from_secs(3);
/// The places that no erasure changes, as its reply names them.
const NOT_REACHED: [&str; 3] = ["earlier-backups", "registers", "emergency-calls"];

/// What the catalog of recordings has of a caller.
#[derive(Debug, Default)]
struct Recorded {
    is_found: bool,
    held: Vec<ContactId>,
    /// The time was over, or this node lacks a part of the catalog.
    is_partial: bool,
}

impl Api {
    /// The forms in which a caller may be stored: carriers differ, and `[sip] country` may have been set since. The first is
    /// as it was asked for.
    pub(in crate::api) async fn spellings_of(
        &self,
        tenant: &str,
        caller: &str,
    ) -> Result<Vec<CallerNumber>, Status> {
        let mut all = BTreeSet::new();
        let reader = self.reader(tenant).await?;
        if let Ok(read) = reader.read(caller) {
            all.extend(
                [&reader, &self.numbers]
                    .into_iter()
                    .flat_map(|reader| reader.spellings(&read.number)),
            );
            all.insert(read.number.expose().to_owned());
        }
        all.remove(caller.trim());
        let fitting = [caller.trim()]
            .into_iter()
            .chain(all.iter().map(String::as_str))
            .filter(|text| text.len() <= NUMBER_LEN_MAX)
            .map(CallerNumber::new);
        let all: Vec<_> = fitting.filter(|number| !number.is_withheld()).collect();
        if all.is_empty() {
            return Err(Status::invalid_argument(format!(
                "caller must be one caller's number or address, of at most {NUMBER_LEN_MAX} bytes"
            )));
        }
        Ok(all)
    }

    pub(super) async fn erase_caller(
        &self,
        asked: api::EraseCallerRequest,
    ) -> Result<api::EraseCallerReply, Status> {
        let mut spellings = self.spellings_of(&asked.tenant, &asked.caller).await?;
        // A refusal stays after an erasure. In the list, the reply names it, and somebody can remove it.
        self.move_refusals_to_list(self.tenant(&asked.tenant).await?, spellings.clone()).await?;
        let (mut contacts, mut visits, mut listed) = (Cursor::Begin, Cursor::Begin, Cursor::Begin);
        let (mut last_agents, mut reservations) = (Cursor::Begin, Cursor::Begin);
        // Rows of the state are erased by their keys, so the log must be told how those spell the caller.
        let (mut live, mut lists, mut in_keys) =
            (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        let (mut attempts, mut calling) = (Cursor::Begin, Vec::new());
        let (mut conversations, mut outside) = (Cursor::Begin, Vec::new());
        let find = |view: View<'_>, look: &Look| {
            let is_theirs = |tenant, number: &CallerNumber| {
                tenant == view.tenant && number.is_among(&spellings)
            };
            let seen = contacts.each(look, view.machine.queue().contacts(), |row| {
                let mut numbers =
                    row.callback.iter().map(|callback| &callback.to).chain([&row.caller]);
                live.extend(numbers.any(|number| is_theirs(row.tenant, number)).then_some(row.id));
            }) && visits.each(look, view.machine.visits(), |row| {
                live.extend(is_theirs(row.tenant, &row.caller).then_some(row.contact));
            }) && conversations.each(look, view.machine.conversations(), |row| {
                if row.tenant == view.tenant && view.machine.talks_outside(row, &spellings) {
                    outside.push(row.contact);
                }
            }) && attempts.each(look, view.machine.attempts(), |row| {
                calling.extend(
                    row.lead
                        .numbers
                        .iter()
                        .any(|number| is_theirs(row.tenant, number))
                        .then(|| row.campaign.clone()),
                );
            }) && listed.each(look, view.machine.queue().listed(), |row| {
                lists.extend(is_theirs(row.tenant, &row.caller).then(|| row.list.to_string()));
            }) && last_agents.each(look, view.machine.queue().last_agents(), |row| {
                in_keys.extend(is_theirs(row.tenant, &row.caller).then(|| row.caller.clone()));
            }) && reservations.each(look, view.machine.queue().reservations(), |row| {
                in_keys.extend(is_theirs(row.tenant, &row.caller).then(|| row.caller.clone()));
            });
            Ok(seen.then(|| (view.tenant, tenant_text(view.machine, view.tenant))))
        };
        let (_, (tenant, tenant_name)) =
            self.survey(&asked.tenant, api::Consistency::Linearizable.into(), find).await?;
        if let Some(id) = live.first() {
            return Err(Status::failed_precondition(format!(
                "nothing was erased, because this caller's {id} is not over; wait for its end, or run `tandem contact end {id}`"
            )));
        }
        if let Some(id) = outside.first() {
            return Err(Status::failed_precondition(format!(
                "nothing was erased, because this caller still talks with the outside party to whom {id} was transferred; try again when that is over"
            )));
        }
        if let Some(campaign) = calling.first() {
            return Err(Status::failed_precondition(format!(
                "nothing was erased, because campaign {campaign} is calling this person, or an agent has them in a preview; try again when that is over"
            )));
        }
        in_keys.retain(|stored| !spellings.contains(stored));
        spellings.extend(in_keys);
        let (had_records, recorded, other_numbers) = tokio::try_join!(
            self.has_records(tenant, spellings.clone()),
            self.recordings_of_caller(tenant, spellings.clone()),
            self.other_numbers(tenant, spellings.clone()),
        )?;
        // A recording usually outlasts its contact's record.
        let had_records = match had_records {
            _ if recorded.is_found => Some(true),
            Some(false) if recorded.is_partial => None,
            known => known,
        };
        self.propose(
            HistoryCommand::EraseCaller { tenant, spellings }.into(),
            asked.idempotency_key,
        )
        .await?;
        Ok(api::EraseCallerReply {
            lists: lists.into_iter().collect(),
            tenant: tenant_name,
            had_records,
            held_recordings: recorded.held.iter().map(ToString::to_string).collect(),
            more_may_be_held: recorded.is_partial,
            not_reached: NOT_REACHED.map(str::to_owned).into(),
            other_numbers,
        })
    }

    /// The erasure ends the only link between a lead's numbers, so its reply is the last that can name them.
    async fn other_numbers(
        &self,
        tenant: TenantId,
        spellings: Vec<CallerNumber>,
    ) -> Result<Vec<String>, Status> {
        let campaigns = self.core()?.view(|replica, _| replica.0.campaigns_of(tenant));
        let has_campaigns = !campaigns.is_empty();
        let search =
            move |store: &Store| leads::other_numbers(store, tenant, &campaigns, &spellings);
        let (numbers, is_fetching) = self.read_history(search).await?;
        if is_fetching && has_campaigns {
            return Err(Status::unavailable(
                "nothing was erased, because this node is still fetching its history, and may lack the person's other numbers; ask another node",
            ));
        }
        let shown = |number: &CallerNumber| match self.caller.has(Right::CallerNumbers) {
            true => number.expose().to_owned(),
            false => number.to_string(),
        };
        Ok(numbers.iter().map(shown).collect())
    }

    async fn recordings_of_caller(
        &self,
        tenant: TenantId,
        spellings: Vec<CallerNumber>,
    ) -> Result<Recorded, Status> {
        let search = move |store: &Store| {
            let (began, mut found) = (Instant::now(), Recorded::default());
            catalog::scan(store, 0..u64::MAX, Order::Rising, |contact, entry| {
                let is_theirs = entry.made.as_ref().is_some_and(|made| {
                    made.about.tenant == tenant && made.about.caller.is_among(&spellings)
                });
                found.is_found |= is_theirs;
                if is_theirs && entry.is_held {
                    found.held.push(contact);
                }
                found.is_partial = began.elapsed() >= LOOK_WITHIN;
                if found.is_partial { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
            Ok(found)
        };
        let (mut found, is_incomplete) = self.read_history(search).await?;
        found.is_partial |= is_incomplete;
        Ok(found)
    }

    /// So that a misspelt number, or the wrong tenant, does not pass for an erasure.
    async fn has_records(
        &self,
        tenant: TenantId,
        spellings: Vec<CallerNumber>,
    ) -> Result<Option<bool>, Status> {
        let scan = self.ended_contacts(0..u64::MAX)?;
        let campaigns = self.core()?.view(|replica, _| replica.0.campaigns_of(tenant));
        let search = move |store: &Store| {
            for number in &spellings {
                if leads::has_rows_of(store, tenant, &campaigns, number)? {
                    return Ok(Some(true));
                }
            }
            let (began, mut unread, mut is_found) = (Instant::now(), None, false);
            while began.elapsed() < LOOK_WITHIN {
                unread = scan.run(store, unread, |row, _| {
                    is_found =
                        row.contact.tenant == tenant && row.contact.caller.is_among(&spellings);
                    if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
                })?;
                if is_found || unread.is_none() {
                    return Ok(Some(is_found));
                }
            }
            Ok(None)
        };
        Ok(self.read_history(search).await?.0)
    }

    pub(super) async fn erasures(
        &self,
        asked: api::ListErasuresRequest,
    ) -> Result<api::ListErasuresReply, Status> {
        let list = |view: View<'_>| {
            let machine = view.machine;
            let own = machine.erasures().iter().filter(|row| row.tenant == view.tenant);
            let shown = own.map(|row| {
                let behind = machine.nodes_behind(row).filter(|_| self.caller.limit().is_none());
                let names = behind
                    .filter_map(|node| machine.nodes().get(&node))
                    .map(|node| node.name.to_string());
                api::Erasure {
                    id: row.id.0,
                    ago_ms: view.now.since(row.asked).0,
                    nodes_behind: names.collect(),
                    storages_behind: Vec::new(),
                }
            });
            let mut shown: BTreeMap<u64, api::Erasure> = shown.map(|row| (row.id, row)).collect();
            for storage in machine.storages().iter() {
                for row in
                    machine.unsent_erasures(storage.id()).filter(|row| row.tenant == view.tenant)
                {
                    let (id, ago_ms) = (row.id.0, view.now.since(row.note.asked).0);
                    let erasure = shown.entry(id).or_insert_with(|| api::Erasure {
                        id,
                        ago_ms,
                        ..<_>::default()
                    });
                    if self.caller.limit().is_none() {
                        erasure.storages_behind.push(storage.settings.name.to_string());
                    }
                }
            }
            Ok(shown.into_values().collect())
        };
        let (as_of, erasures) = self.look(&asked.tenant, asked.consistency, list).await?;
        Ok(api::ListErasuresReply { as_of: Some(as_of), erasures })
    }
}
