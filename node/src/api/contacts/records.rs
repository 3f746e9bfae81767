//! The records of ended contacts: searching them, and giving them an outcome.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{ControlFlow, Range},
    sync::Arc,
};

use prost::Message;
use tandem_cluster::{
    access::{Right, Role},
    audit::Thing,
    history::{EndedContact, HistoryCommand, outcome::Outcome, record::Record},
    ids::{ContactId, TenantId},
    outgoing::CallKind,
};
use tandem_form::form::Purpose;
use tandem_proto::api::v1 as api;
use tandem_raft_store::StoreError;
use tandem_reports::visible::{Visible, shown_agent};
use tandem_routing::{
    entity::{ContactState, EndReason},
    name::Name,
    time::ClusterTime,
};
use tonic::Status;

use super::{
    history_row,
    wanted::{Matching, WantedCaller, range_ms},
};
use crate::{
    access::notes::Refused,
    api::{Api, access::one_of, name_if_any},
    cluster::{
        consensus::Core,
        storage::{GROUP, Store, forms::Versions, row_at},
    },
    errors::rejections::no_contact,
    view::{
        View, contact_id, direction, end_reason,
        explain::Subject,
        paging::{PAGE_BYTES_MAX, Page},
        tenants::tenant_names,
    },
};

/// Records in a page, when nothing else is asked for.
const PAGE_RECORDS: usize = 1_000;

/// Which records a search wants, and how it shows them.
pub(super) struct Wanted {
    tenants: BTreeMap<TenantId, String>,
    queue: Option<Name>,
    agent: Option<Name>,
    outcome: Option<Name>,
    direction: Option<&'static str>,
    caller: Option<WantedCaller>,
    waited_ms: Range<u64>,
    talked_ms: Range<u64>,
    numbers: api::CallerNumbers,
    ended_utc_ms: Range<u64>,
    /// What has ended before was a former agent's.
    since: ClusterTime,
    visible: Option<Arc<Visible>>,
    versions: Versions,
    /// The forms whose answers are shown. Agents do not see what one caller has said of them.
    purposes: &'static [Purpose],
}

fn is_like(wanted: &Name, name: &str) -> bool {
    wanted.as_str().eq_ignore_ascii_case(name)
}

impl Wanted {
    /// All records of one caller, with their notes.
    pub(super) fn of_caller(
        tenants: BTreeMap<TenantId, String>,
        caller: WantedCaller,
        visible: Option<Arc<Visible>>,
    ) -> Self {
        Self {
            tenants,
            queue: None,
            agent: None,
            outcome: None,
            direction: None,
            caller: Some(caller),
            waited_ms: range_ms(None),
            talked_ms: range_ms(None),
            numbers: api::CallerNumbers::Shown,
            ended_utc_ms: 0..u64::MAX,
            since: ClusterTime(0),
            visible,
            versions: Versions::default(),
            purposes: &[Purpose::Script],
        }
    }

    pub(super) fn shown(
        &self,
        store: &Store,
        row: &EndedContact,
        record: Record,
    ) -> Result<Option<api::ContactRecord>, StoreError> {
        let (contact, way) = (&row.contact, &record.way);
        let (outgoing, direction) = (record.outgoing.as_ref(), direction(record.outgoing.as_ref()));
        let (visible, teams) = (self.visible.as_deref(), &record.teams);
        let placer = outgoing.and_then(|about| about.agent.as_ref());
        let placed_by =
            placer.map(|agent| shown_agent(visible, Some(agent), teams.of_placer.as_ref()));
        let agents = || {
            let talks = way.talks.iter().enumerate();
            talks.map(|(at, talk)| shown_agent(visible, talk.agent.as_ref(), teams.of_talk(at)))
        };
        // An agent who has waited for a colleague is no caller.
        let is_wanted = row.reason != EndReason::Consultation
            && row.ended >= self.since
            && self.ended_utc_ms.contains(&record.ended.0)
            && self
                .queue
                .as_ref()
                .is_none_or(|queue| way.queues.iter().any(|own| is_like(queue, own.as_str())))
            && self
                .agent
                .as_ref()
                .is_none_or(|agent| agents().chain(placed_by).any(|own| own == agent.as_str()))
            && self.direction.is_none_or(|wanted| wanted == direction)
            && self.waited_ms.contains(&contact.wait_and_talk(row.ended).0.0)
            && self.talked_ms.contains(&way.talked().0)
            && self.caller.as_ref().is_none_or(|wanted| wanted.fits(&contact.caller))
            && visible.is_none_or(|visible| visible.has_record(&record));
        let Some(tenant) = self.tenants.get(&contact.tenant).filter(|_| is_wanted) else {
            return Ok(None);
        };
        let given = row_at(store, &Outcome::key(GROUP, contact.id), Outcome::read)?;
        let (code, note) = given.map(|(_, given)| (given.code, given.note)).unwrap_or_default();
        let reason = end_reason(row.reason);
        let result = outgoing.and_then(|about| about.result).map(|result| result.word());
        if self.outcome.as_ref().is_some_and(|wanted| {
            !code
                .iter()
                .map(Name::as_str)
                .chain([reason])
                .chain(result)
                .any(|own| is_like(wanted, own))
        }) {
            return Ok(None);
        }
        let is_shown = self.numbers == api::CallerNumbers::Shown;
        let teams =
            teams.all().filter(|team| visible.is_none_or(|visible| visible.has_team(Some(team))));
        Ok(Some(api::ContactRecord {
            id: contact.id.to_string(),
            tenant: tenant.clone(),
            began_utc_ms: record.began.0,
            ended_utc_ms: record.ended.0,
            channel: contact.channel.to_string(),
            // A colleague's name is no caller's number.
            caller: if outgoing.is_some_and(|about| about.kind == CallKind::Internal) {
                let callee = contact.caller.expose();
                visible.map_or(callee, |visible| visible.callee(callee)).to_owned()
            } else if is_shown {
                contact.caller.expose().to_owned()
            } else {
                contact.caller.to_string()
            },
            called: contact.called.to_string(),
            site: record.site.as_ref().map(Name::to_string).unwrap_or_default(),
            queues: way.queues.iter().map(Name::to_string).collect(),
            agents: agents().map(str::to_owned).collect(),
            teams: teams.collect::<BTreeSet<_>>().into_iter().map(Name::to_string).collect(),
            waited_ms: contact.wait_and_talk(row.ended).0.0,
            talked_ms: way.talked().0,
            billable_s: way.billable_s(),
            end_reason: reason.to_owned(),
            outcome: code.map(|code| code.to_string()).unwrap_or_default(),
            direction: direction.to_owned(),
            result: result.unwrap_or_default().to_owned(),
            placed_by: placed_by.unwrap_or_default().to_owned(),
            has_note: !note.is_empty(),
            note: if is_shown { note } else { String::new() },
            answers: if is_shown {
                self.versions.answers_of(store, contact.tenant, contact.id, self.purposes)?
            } else {
                BTreeMap::new()
            },
        }))
    }
}

impl Api {
    pub(in crate::api) async fn find_records(
        &self,
        asked: api::SearchContactsRequest,
    ) -> Result<api::SearchContactsReply, Status> {
        if asked.all_tenants && self.caller.limit().is_some() {
            return Err(self.deny(
                Refused::OtherTenant,
                "this credential is limited to one tenant; leave all_tenants out",
            ));
        }
        if asked.expired_totals {
            return self.expired_totals(&asked).await;
        }
        let [to_ms, ended_to_ms] = [asked.to_utc_ms, asked.ended_to_utc_ms]
            .map(|to_ms| if to_ms == 0 { u64::MAX } else { to_ms });
        let scan = self.ended_contacts(asked.from_utc_ms..to_ms.min(ended_to_ms))?;
        let page =
            Page::asked(asked.page_size, &asked.page_token, |token| scan.lanes.after(token))?;
        let look = |view: View<'_>| {
            let mut tenants = tenant_names(view.machine);
            tenants.retain(|id, _| asked.all_tenants || *id == view.tenant);
            Ok((view.tenant, tenants))
        };
        let (as_of, (tenant, tenants)) = self.look(&asked.tenant, asked.consistency, look).await?;
        let matching =
            if asked.match_last_digits { Matching::LastDigitsToo } else { Matching::Whole };
        let wanted = Wanted {
            tenants,
            queue: name_if_any("queue", &asked.queue)?,
            agent: name_if_any("agent", &asked.agent)?,
            outcome: name_if_any("outcome", &asked.outcome)?,
            direction: (!asked.direction.is_empty())
                .then(|| {
                    one_of(
                        "direction",
                        &asked.direction,
                        &["incoming", "outgoing", "internal", "promised"],
                        |word| word,
                    )
                })
                .transpose()?,
            caller: self.wanted_caller(&asked.tenant, &asked.caller, matching).await?,
            waited_ms: range_ms(asked.waited),
            talked_ms: range_ms(asked.talked),
            numbers: asked.caller_numbers(),
            ended_utc_ms: asked.ended_from_utc_ms..ended_to_ms,
            since: self.own_since()?,
            visible: self.visible.clone(),
            versions: Versions::default(),
            purposes: if self.caller.role() == Some(Role::Agent) {
                &[Purpose::Script]
            } else {
                &[Purpose::Script, Purpose::Survey]
            },
        };
        if wanted.caller.is_some() || wanted.numbers == api::CallerNumbers::Shown {
            self.require(Right::CallerNumbers)?;
            let what = if wanted.caller.is_some() { "of one caller" } else { "shown" };
            let tenant = if asked.all_tenants { TenantId::CLUSTER } else { tenant };
            self.note_reading(
                tenant,
                Thing::named("contact-records", "", [("caller_numbers", what.into())]),
            )
            .await?;
        }
        let search = move |store: &Store| {
            let (mut found, mut bytes) = (Vec::new(), 0);
            let next = scan.run(store, page.from, |row, record| {
                let Some(shown) = wanted.shown(store, &row, record).transpose() else {
                    return ControlFlow::Continue(());
                };
                bytes += shown.as_ref().map_or(PAGE_BYTES_MAX, Message::encoded_len);
                found.push(shown);
                // Half, because the last record may be large and JSON is larger still.
                let is_full =
                    found.len() >= page.size.unwrap_or(PAGE_RECORDS) || bytes > PAGE_BYTES_MAX / 2;
                if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
            Ok((found.into_iter().collect::<Result<_, _>>()?, next))
        };
        let ((records, next), incomplete) = self.read_history(search).await?;
        let next_page_token = next.map(|unread| unread.to_string()).unwrap_or_default();
        let kept_ms = self.membership.config().node.history_days * 86_400_000;
        // A cluster that is younger than that has lost no record.
        let has_expired = as_of.cluster_time_ms >= kept_ms;
        let kept_from_utc_ms =
            if has_expired { self.core()?.utc().0.saturating_sub(kept_ms) } else { 0 };
        Ok(api::SearchContactsReply {
            as_of: Some(as_of),
            records,
            next_page_token,
            incomplete,
            kept_from_utc_ms,
            ..api::SearchContactsReply::default()
        })
    }

    pub(super) async fn give_outcome(&self, asked: api::SetOutcomeRequest) -> Result<(), Status> {
        let id = contact_id(&asked.id)?;
        let (code, agent) = (
            name_if_any("code", asked.code.as_deref().unwrap_or_default())?,
            name_if_any("agent", &asked.agent)?,
        );
        let (_, subject) =
            self.subject(&asked.tenant, api::Consistency::Linearizable.into(), id).await?;
        let (subject, _) = subject.ok_or_else(|| no_contact(id))?;
        let ended = match &subject {
            Subject::Live(_) => None,
            Subject::Ended(row) => Some(row),
        };
        let check = |view: View<'_>| {
            let (contact, state) = (view.own_contact(subject.contact())?, view.machine.queue());
            let way = match &subject {
                Subject::Live(row) => view.machine.way_of(row, view.now),
                Subject::Ended(row) => view.machine.record_of(row).way,
            };
            if view.machine.refuses_cards() {
                use crate::api::typed::refuse_card;
                refuse_card("the code", asked.code.as_deref().unwrap_or_default())?;
                refuse_card("the note", asked.note.as_deref().unwrap_or_default())?;
                refuse_card("the note", &asked.added_note)?;
            }
            let is_calling = |name| matches!(contact.state, ContactState::Calling { agent, .. } if view.agent_name(agent) == name);
            if let Some(agent) = agent
                .as_ref()
                .filter(|agent| !subject.has_had(view, agent) && !is_calling(agent.as_str()))
            {
                let text = format!(
                    "agent {agent} has not had {id}, and may give an outcome only to their own contacts"
                );
                return Err(self.deny(Refused::NoRole, text));
            }
            // An agent who has handed the caller on chooses from the codes of the earlier queue.
            let queues = way.queues.iter().filter_map(|name| state.queue_named(view.tenant, name));
            let codes: Vec<&str> = queues.flat_map(|queue| state.outcomes(queue)).collect();
            match &code {
                Some(code) if !codes.is_empty() && !codes.contains(&code.as_str()) => {
                    Err(Status::invalid_argument(format!(
                        "{code} is no outcome of this contact's queue; use one of {}",
                        codes.join(", ")
                    )))
                }
                _ => {
                    let last_agent = way.talks.last().and_then(|talk| talk.agent.clone());

                    Ok((
                        view.tenant,
                        ended.is_some_and(|row| view.machine.is_erased(row)),
                        last_agent,
                    ))
                }
            }
        };
        let (_, (tenant, is_erased, last_agent)) = self.look(&asked.tenant, 0, check).await?;
        let known = outcome_of(&*self.core()?, id).await?.map(|known| (known.code, known.note));
        let (known_code, known_note) = known.unwrap_or_default();
        let code = if asked.code.is_some() { code } else { known_code };
        let kept_note = if is_erased { String::new() } else { known_note };
        let note = with_paragraph(asked.note.unwrap_or(kept_note), asked.added_note.trim());
        if is_erased && !note.is_empty() {
            return Err(Status::failed_precondition(format!(
                "the caller of {id} was erased, so it takes no note; give only the code"
            )));
        }
        let (outcome, ended) =
            (Outcome { contact: id, tenant, code, note }, ended.map(|row| row.ended));
        let command = HistoryCommand::GiveOutcome { outcome, ended, agent: agent.or(last_agent) };
        self.propose(command.into(), asked.idempotency_key).await.map(drop)
    }
}

/// A request that is repeated finds its paragraph at the end, and so proposes the same command as before.
fn with_paragraph(note: String, added: &str) -> String {
    if added.is_empty() || note == added || note.ends_with(&format!("\n\n{added}")) {
        return note;
    }
    if note.is_empty() { added.to_owned() } else { format!("{note}\n\n{added}") }
}

pub(crate) async fn outcome_of(core: &Core, id: ContactId) -> Result<Option<Outcome>, Status> {
    let row = history_row(core, Outcome::key, id).await?;
    Ok(row.and_then(|value| Outcome::read(&value)).map(|(_, outcome)| outcome))
}

impl Subject {
    /// True when this agent has talked with the contact, or has placed it.
    pub(crate) fn has_had(&self, view: View<'_>, agent: &Name) -> bool {
        let (way, outgoing) = match self {
            Self::Live(row) => (
                view.machine.way_of(row, view.now),
                view.machine.outgoing().get(&row.id).map(|row| row.about.clone()),
            ),
            Self::Ended(row) if row.ended < view.machine.hired_at(view.tenant, agent) => {
                return false;
            }
            Self::Ended(row) => {
                let record = view.machine.record_of(row);
                (record.way, record.outgoing)
            }
        };
        way.has_agent(agent.as_str())
            || outgoing.is_some_and(|about| about.agent.as_ref() == Some(agent))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a paragraph is added once, also when its request comes twice.
    #[test]
    fn a_note_grows_by_paragraphs() {
        let added = ["no refund", "no refund", "refund", "refund", ""];
        assert_eq!(added.into_iter().fold(String::new(), with_paragraph), "no refund\n\nrefund");
    }
}
