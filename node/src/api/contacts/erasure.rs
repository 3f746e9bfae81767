//! Asks the log to erase a caller, and tells how far the nodes are with that.

use std::{
    collections::BTreeSet,
    ops::ControlFlow,
    time::{Duration, Instant},
};

use tandem_cluster::{history::HistoryCommand, ids::TenantId};
use tandem_proto::api::v1 as api;
use tandem_routing::{limits::NUMBER_LEN_MAX, name::CallerNumber};
use tonic::Status;

use super::records::Scan;
use crate::{
    api::{
        Api,
        access::tenant_text,
        paging::{Cursor, Look},
        read::View,
    },
    cluster::storage::Store,
};

/// How long an erasure looks for a record of its caller.
const LOOK_WITHIN: Duration = Duration::from_secs(3);

impl Api {
    /// The forms in which a caller may be stored: carriers differ, and `[sip] country` may have been set since.
    pub(in crate::api) async fn spellings_of(
        &self,
        tenant: &str,
        caller: &str,
    ) -> Result<Vec<CallerNumber>, Status> {
        let mut all = BTreeSet::from([caller.trim().to_owned()]);
        let reader = self.reader(tenant).await?;
        if let Ok(read) = reader.read(caller) {
            all.extend(
                [&reader, &self.numbers]
                    .into_iter()
                    .flat_map(|reader| reader.spellings(&read.number)),
            );
            all.insert(read.number.expose().to_owned());
        }
        let fitting = all
            .iter()
            .filter(|text| text.len() <= NUMBER_LEN_MAX)
            .map(|text| CallerNumber::new(text));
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
        let spellings = self.spellings_of(&asked.tenant, &asked.caller).await?;
        let (mut contacts, mut visits, mut listed) = (Cursor::Begin, Cursor::Begin, Cursor::Begin);
        let (mut live, mut lists) = (BTreeSet::new(), BTreeSet::new());
        let find = |view: View<'_>, look: &Look| {
            let is_theirs =
                |tenant, number: &CallerNumber| tenant == view.tenant && spellings.contains(number);
            let seen = contacts.each(look, view.machine.queue().contacts(), |row| {
                let mut numbers =
                    row.callback.iter().map(|callback| &callback.to).chain([&row.caller]);
                live.extend(numbers.any(|number| is_theirs(row.tenant, number)).then_some(row.id));
            }) && visits.each(look, view.machine.visits(), |row| {
                live.extend(is_theirs(row.tenant, &row.caller).then_some(row.contact));
            }) && listed.each(look, view.machine.queue().listed(), |row| {
                lists.extend(is_theirs(row.tenant, &row.caller).then(|| row.list.to_string()));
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
        let had_records = self.has_records(tenant, spellings.clone()).await?;
        self.propose(
            HistoryCommand::EraseCaller { tenant, spellings }.into(),
            asked.idempotency_key,
        )
        .await?;
        Ok(api::EraseCallerReply {
            lists: lists.into_iter().collect(),
            tenant: tenant_name,
            had_records,
        })
    }

    /// So that a misspelt number, or the wrong tenant, does not pass for an erasure.
    async fn has_records(
        &self,
        tenant: TenantId,
        spellings: Vec<CallerNumber>,
    ) -> Result<Option<bool>, Status> {
        let scan = Scan::new(self, 0..u64::MAX)?;
        let search = move |store: &Store| {
            let (began, mut unread, mut is_found) = (Instant::now(), None, false);
            while began.elapsed() < LOOK_WITHIN {
                unread = scan.run(store, unread, |row, _| {
                    is_found =
                        row.contact.tenant == tenant && spellings.contains(&row.contact.caller);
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
                }
            });
            Ok(shown.collect())
        };
        let (as_of, erasures) = self.look(&asked.tenant, asked.consistency, list).await?;
        Ok(api::ListErasuresReply { as_of: Some(as_of), erasures })
    }
}
