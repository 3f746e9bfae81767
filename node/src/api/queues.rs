//! `Queues`: queues, and the numbers that lead to them.

use std::collections::BTreeMap;

use tandem_proto::api::v1::{
    self as api, Consistency, ListNumbersReply, ListNumbersRequest, ListQueuesReply,
    ListQueuesRequest, Number, PutNumberRequest, PutQueueRequest, PutReply, QueueStatus,
    RemoveNumberRequest, RemoveQueueRequest, RetirePreview, RetireQueueReply, RetireQueueRequest,
};
use tandem_routing::{
    command::{Command, NumberRules, NumberSpec, QueueSpec, Rejection, Reply},
    entity::{LoginState, Queue, Site, SiteChoice},
    ids::{QueueId, TenantId},
    name::Name,
    reach::Newcomers,
    requirement::NamedRequirement,
    time::Millis,
};
use tandem_sip::numbering::NumberPlan;
use tonic::{Request, Response, Status};

use super::{
    Api, name, narrow,
    read::{Counts, View},
    retire, rules,
    survey::{Cursor, Gathering, Look, Page, Seen},
    tenancy::refused,
};
use crate::rpc::queues_server::Queues;

#[tonic::async_trait]
impl Queues for Api {
    async fn list(
        &self,
        request: Request<ListQueuesRequest>,
    ) -> Result<Response<ListQueuesReply>, Status> {
        let asked = Self::admit(request)?;
        let page =
            Page::asked(asked.page_size, &asked.page_token, |id| id.parse().ok().map(QueueId))?;
        let (as_of, found) = self.survey(&asked.tenant, asked.consistency, statuses(page)).await?;
        Ok(Response::new(ListQueuesReply {
            as_of: Some(as_of),
            queues: found.rows,
            next_page_token: found.next.map(|id| id.0.to_string()).unwrap_or_default(),
        }))
    }

    async fn put(&self, request: Request<PutQueueRequest>) -> Result<Response<PutReply>, Status> {
        let (asked, within) = Self::admit_change(request)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let command = put_command(tenant, asked.queue)?;
        self.change(command, asked.idempotency_key, within).await.map(put)
    }

    async fn preview_change(
        &self,
        request: Request<api::PreviewChangeRequest>,
    ) -> Result<Response<api::ChangePreview>, Status> {
        self.foresee(Self::admit(request)?).await.map(Response::new)
    }

    async fn remove(
        &self,
        request: Request<RemoveQueueRequest>,
    ) -> Result<Response<PutReply>, Status> {
        let (asked, within) = Self::admit_change(request)?;
        let queue = name("name", &asked.name)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let command = Command::RemoveQueue { tenant, queue };
        self.change(command, asked.idempotency_key, within).await.map(put)
    }

    async fn preview_retire(
        &self,
        request: Request<RetireQueueRequest>,
    ) -> Result<Response<RetirePreview>, Status> {
        let asked = Self::admit(request)?;
        // What would be done now, as well as this node knows it.
        let consistency = Consistency::Linearizable.into();
        let preview = retire::preview(&asked);
        let (as_of, preview) = self.survey(&asked.tenant, consistency, preview).await?;
        Ok(Response::new(RetirePreview { as_of: Some(as_of), ..preview }))
    }

    async fn retire(
        &self,
        request: Request<RetireQueueRequest>,
    ) -> Result<Response<RetireQueueReply>, Status> {
        let (asked, within) = Self::admit_change(request)?;
        let (queue, to) = retire::names(&asked)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let command = Command::RetireQueue { tenant, queue, to };
        self.change(command, asked.idempotency_key, within).await?;
        Ok(Response::new(RetireQueueReply {}))
    }

    async fn list_numbers(
        &self,
        request: Request<ListNumbersRequest>,
    ) -> Result<Response<ListNumbersReply>, Status> {
        let asked = Self::admit(request)?;
        let page = Page::asked(asked.page_size, &asked.page_token, |number| number.parse().ok())?;
        let (as_of, found) = self.survey(&asked.tenant, asked.consistency, numbers(page)).await?;
        Ok(Response::new(ListNumbersReply {
            as_of: Some(as_of),
            numbers: found.rows,
            next_page_token: found.next.map(|number| number.to_string()).unwrap_or_default(),
        }))
    }

    async fn put_number(
        &self,
        request: Request<PutNumberRequest>,
    ) -> Result<Response<PutReply>, Status> {
        let (asked, within) = Self::admit_change(request)?;
        let (spec, rules) = number_of(asked.number)?;
        let tenant = self.tenant(&asked.tenant).await?;
        if !rules.lists.is_empty() {
            // One that is named for the first time is mostly a spelling mistake.
            let consistency = Consistency::Linearizable.into();
            self.look(&asked.tenant, consistency, |view| known_lists(view, &rules)).await?;
        }
        let command = Command::ConfigureNumber { tenant, number: spec, rules };
        self.change(command, asked.idempotency_key, within).await.map(put)
    }

    async fn remove_number(
        &self,
        request: Request<RemoveNumberRequest>,
    ) -> Result<Response<PutReply>, Status> {
        let (asked, within) = Self::admit_change(request)?;
        let number = called(&asked.number)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let command = Command::RemoveNumber { tenant, number };
        self.change(command, asked.idempotency_key, within).await.map(put)
    }
}

/// What sets a queue.
pub(super) fn put_command(tenant: TenantId, queue: Option<api::Queue>) -> Result<Command, Status> {
    let queue = queue.ok_or_else(|| Status::invalid_argument("queue is missing"))?;
    let spec = QueueSpec {
        name: name("name", &queue.name)?,
        requirement: requirement(&queue.requirement)?,
        weight: narrow("weight", queue.weight)?,
        site_choice: match queue.site_choice.as_str() {
            "any" | "" => SiteChoice::Any,
            "nearest" => SiteChoice::Nearest,
            "weighted" => SiteChoice::Weighted,
            "balanced" => SiteChoice::Balanced,
            other => {
                return Err(Status::invalid_argument(format!(
                    "site_choice {other:?} is none of any, nearest, weighted, balanced"
                )));
            }
        },
        widen_after: Millis(queue.widen_after_ms),
        ring: Millis(queue.ring_ms),
        wrap_up: Millis(queue.wrap_up_ms),
        length_max: queue.length_max,
        wait_max: Millis(queue.wait_max_ms),
    };
    let rules = Box::new(rules::queue(&queue)?);
    Ok(Command::ConfigureQueue { tenant, queue: spec, rules })
}

/// Refuses a list that nobody is in and no number goes by yet.
fn known_lists(view: View<'_>, rules: &NumberRules) -> Result<(), Status> {
    let state = view.machine.queue();
    let used = |list: &Name| {
        let mut own = state.numbers().iter().filter(|row| row.tenant == view.tenant);
        own.any(|row| row.lists.iter().any(|(known, _)| known == list))
    };
    let known = |list: &Name| state.has_list(view.tenant, list) || used(list);
    match rules.lists.iter().find(|(list, _)| !known(list)) {
        Some((list, _)) => Err(refused(Rejection::ListMustExist(list.clone()))),
        None => Ok(()),
    }
}

/// What is called: a name, or a telephone number with its blanks and brackets.
fn called(text: &str) -> Result<Name, Status> {
    name("number", text).or_else(|refusal| match NumberPlan::default().read(text) {
        Ok(read) => name("number", read.number.expose()),
        Err(_) => Err(refusal),
    })
}

/// A called number as the queue takes it.
pub(super) fn number_of(number: Option<Number>) -> Result<(NumberSpec, NumberRules), Status> {
    let number = number.ok_or_else(|| Status::invalid_argument("number is missing"))?;
    let spec = NumberSpec {
        number: called(&number.number)?,
        queue: name("queue", &number.queue)?,
        requirement: requirement(&number.requirement)?,
        priority: narrow("priority", number.priority)?,
    };
    let prefers = match number.prefers_agent.as_str() {
        "" => None,
        agent => Some((name("prefers_agent", agent)?, Millis(number.prefers_patience_ms))),
    };
    let rules = NumberRules {
        prefers,
        lists: number.lists.iter().map(rules::list_rule).collect::<Result<_, _>>()?,
    };
    Ok((spec, rules))
}

/// A page of a tenant's numbers.
pub(super) fn numbers(page: Page<Name>) -> impl FnMut(View<'_>, &Look) -> Seen<Number, Name> {
    let mut found = Gathering::new(page);
    move |view, look| {
        let show = |row: &tandem_routing::entity::Number| {
            (row.tenant == view.tenant).then(|| Number {
                number: row.number.to_string(),
                queue: view.queue_name(row.queue),
                requirement: view.requirement(&row.requirement),
                priority: u32::from(row.priority),
                prefers_agent: row
                    .prefers
                    .map(|(agent, _)| view.agent_name(agent))
                    .unwrap_or_default(),
                prefers_patience_ms: row.prefers.map_or(0, |(_, patience)| patience.0),
                lists: row.lists.iter().map(rules::show_list_rule).collect(),
            })
        };
        Ok(found.go_on(look, view.machine.queue().numbers(), show))
    }
}

/// A page of a tenant's queues, with who waits and who works in them.
pub(super) fn statuses(
    page: Page<QueueId>,
) -> impl FnMut(View<'_>, &Look) -> Seen<QueueStatus, QueueId> {
    let (mut gathering, mut queues) = (Gathering::new(page), None);
    let (mut numbers, mut contacts, mut agents) = (Cursor::Begin, Cursor::Begin, Cursor::Begin);
    let mut newcomers = Newcomers::default();
    let mut counts: BTreeMap<QueueId, Counts> = BTreeMap::new();
    let mut staff: BTreeMap<QueueId, Staff> = BTreeMap::new();
    move |view, look| {
        let state = view.machine.queue();
        if queues.is_none() {
            let show = |row: &Queue| (row.tenant == view.tenant).then(|| status(view, row));
            queues = gathering.go_on(look, state.queues(), show);
        }
        let seen = queues.is_some()
            && numbers.each(look, state.numbers(), |row| newcomers.come_by(state, row))
            && contacts.each(look, state.contacts(), |row| {
                counts.entry(row.queue).or_default().add(row, view.now);
            })
            && agents.each(look, state.agents(), |agent| {
                let logged_in = agent.login != LoginState::LoggedOut;
                let is_ready = state.is_available(agent);
                let is_asked = state.sites().get(&agent.site).is_some_and(Site::may_get_contacts);
                for queue in agent.queues.iter().filter(|_| logged_in) {
                    let of_queue = staff.entry(*queue).or_default();
                    let helps = newcomers.may_come_to(state, agent, *queue);
                    of_queue.logged_in += 1;
                    of_queue.able += u64::from(helps && is_asked);
                    of_queue.ready += u64::from(is_ready && helps);
                }
            });
        let Some(mut found) = queues.take_if(|_| seen) else { return Ok(None) };
        for status in &mut found.rows {
            let name = status.queue.as_ref().and_then(|queue| queue.name.parse::<Name>().ok());
            let Some(row) = name.and_then(|name| state.queue_named(view.tenant, &name)) else {
                continue;
            };
            let counts = counts.get(&row.id).copied().unwrap_or_default();
            status.waiting = counts.waiting();
            status.offered = counts.offered;
            status.connected = counts.connected;
            status.longest_wait_ms = counts.longest_wait_ms;
            status.callbacks = counts.callbacks;
            let staff = staff.get(&row.id).copied().unwrap_or_default();
            (status.agents_logged_in, status.agents_ready) = (staff.logged_in, staff.ready);
            if staff.able == 0 {
                status.expected_wait_ms = None;
            }
        }
        Ok(Some(found))
    }
}

/// Who works for a queue.
#[derive(Debug, Clone, Copy, Default)]
struct Staff {
    logged_in: u64,
    /// Of them, who may take some of those who come.
    able: u64,
    /// Of them, who may take one now.
    ready: u64,
}

/// What a queue's own row says of it.
fn status(view: View<'_>, row: &Queue) -> QueueStatus {
    let (state, retires_to) = retire::state(view, row);
    QueueStatus {
        queue: Some(view.queue(row)),
        expected_wait_ms: view.machine.queue().expected_wait(row).map(|wait| wait.0),
        state: state.to_owned(),
        retires_to,
        ..QueueStatus::default()
    }
}

/// A requirement as people write it; empty: anybody.
pub(super) fn requirement(text: &str) -> Result<NamedRequirement, Status> {
    if text.trim().is_empty() {
        return Ok(NamedRequirement::anybody());
    }
    text.parse().map_err(|error: tandem_routing::requirement::RequirementError| {
        Status::invalid_argument(error.to_string())
    })
}

/// The reply to changed configuration.
pub(super) fn put(reply: Reply) -> Response<PutReply> {
    let new_skills = match reply {
        Reply::Put { new_skills } => new_skills.iter().map(ToString::to_string).collect(),
        _ => Vec::new(),
    };
    Response::new(PutReply { new_skills })
}
