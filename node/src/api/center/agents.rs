//! `Agents`: who they are, and their states.

use tandem_cluster::{
    calls::phone::{PhoneCommand, pin_context},
    command::Command,
    limits::IDEMPOTENCY_KEY_LEN_MAX,
};
use tandem_proto::api::v1::{
    self as api, AgentStateReply, ExtendWrapUpRequest, ListAgentsReply, ListAgentsRequest,
    LogInRequest, LogOutRequest, PutAgentRequest, PutReply, ReleaseRequest, RemoveAgentRequest,
    SetNotReadyRequest, SetPasswordReply, SetPasswordRequest, SetPinRequest, SetReadyRequest,
};
use tandem_routing::{
    command::{Command as QueueCommand, Readiness, Rejection as QueueRejection, Reply},
    entity::{Agent, Channel, LoginState, NoChannel},
    ids::{AgentId, TenantId},
    name::Name,
    settings::AgentEntry,
    time::Millis,
};
use tonic::{Request, Response, Status};

use crate::{
    api::{
        Api, batch,
        center::queues::put,
        name, name_if_any,
        paging::{Found, Gathering, Look, Page, Seen},
        read::{View, work_words},
        settings,
        telephony::{
            passwords::Holders,
            secrets::{check_password, check_pin},
        },
        tenancy::{phone_user, refused},
    },
    center_config::wire::Wire,
    rpc::agents_server::Agents,
};

/// Makes the key of the second of the two commands that setting an agent with a password takes.
const PASSWORD_KEY: &str = "/password";

#[tonic::async_trait]
impl Agents for Api {
    async fn list(
        &self,
        request: Request<ListAgentsRequest>,
    ) -> Result<Response<ListAgentsReply>, Status> {
        let asked = request.into_inner();
        let filter = Filter {
            only: name_if_any("name", &asked.name)?,
            search: Search::new(&asked.search),
            queue: name_if_any("queue", &asked.queue)?,
            site: name_if_any("site", &asked.site)?,
            state: asked.state,
        };
        let page =
            Page::asked(asked.page_size, &asked.page_token, |id| id.parse().ok().map(AgentId))?;
        let (as_of, found) =
            self.survey(&asked.tenant, asked.consistency, agents(filter, page)).await?;
        Ok(Response::new(ListAgentsReply {
            as_of: Some(as_of),
            agents: found.rows,
            next_page_token: found.next.map(|id| id.0.to_string()).unwrap_or_default(),
        }))
    }

    async fn put(&self, request: Request<PutAgentRequest>) -> Result<Response<PutReply>, Status> {
        let asked = request.into_inner();
        if !asked.password.is_empty() {
            check_password(&asked.password)?;
        }
        if asked.idempotency_key.len() + PASSWORD_KEY.len() > IDEMPOTENCY_KEY_LEN_MAX {
            return Err(Status::invalid_argument(format!(
                "idempotency_key is longer than {} bytes",
                IDEMPOTENCY_KEY_LEN_MAX - PASSWORD_KEY.len()
            )));
        }
        let who = name("name", &asked.name)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let command = put_command(tenant, &asked)?;
        self.check_dialling_of(&asked.tenant, &command).await?;
        let reply = self.change(command, asked.idempotency_key.clone()).await?;
        if !asked.password.is_empty() {
            let user = self.core()?.view(|replica, _| phone_user(&replica.0, tenant, &who))?;
            let key = match asked.idempotency_key.as_str() {
                "" => String::new(),
                key => format!("{key}{PASSWORD_KEY}"),
            };
            self.put_password(tenant, &user, &who, &asked.password, key).await?;
        }
        Ok(put(reply))
    }

    async fn read_sheet(
        &self,
        request: Request<api::ReadSheetRequest>,
    ) -> Result<Response<api::Sheet>, Status> {
        self.documents_of_sheet(request.into_inner()).await.map(Response::new)
    }

    async fn remove(
        &self,
        request: Request<RemoveAgentRequest>,
    ) -> Result<Response<PutReply>, Status> {
        let asked = request.into_inner();
        let agent = name("name", &asked.name)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let command = QueueCommand::RemoveAgent { tenant, agent };
        self.change(command, asked.idempotency_key).await.map(put)
    }

    async fn set_password(
        &self,
        request: Request<SetPasswordRequest>,
    ) -> Result<Response<SetPasswordReply>, Status> {
        let asked = request.into_inner();
        let agent = name("name", &asked.name)?;
        check_password(&asked.password)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let user = self.core()?.view(|replica, _| phone_user(&replica.0, tenant, &agent))?;
        let key = asked.idempotency_key;
        self.put_password(tenant, &user, &agent, &asked.password, key).await?;
        Ok(Response::new(SetPasswordReply {}))
    }

    async fn set_passwords(
        &self,
        request: Request<api::SetPasswordsRequest>,
    ) -> Result<Response<api::BatchReply>, Status> {
        self.put_passwords(Holders::Agents, request.into_inner()).await.map(Response::new)
    }

    async fn set_pin(
        &self,
        request: Request<SetPinRequest>,
    ) -> Result<Response<SetPasswordReply>, Status> {
        let asked = request.into_inner();
        let agent = name("name", &asked.name)?;
        check_pin(&asked.pin)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let sealed = self.seal(&pin_context(tenant, &agent), asked.pin.as_bytes())?;
        let command = Command::Phone(PhoneCommand::PutPin { tenant, agent, sealed });
        self.propose(command, asked.idempotency_key).await?;
        Ok(Response::new(SetPasswordReply {}))
    }

    async fn log_in(
        &self,
        request: Request<LogInRequest>,
    ) -> Result<Response<AgentStateReply>, Status> {
        let asked = request.into_inner();
        let as_state = if asked.ready {
            Readiness::Ready
        } else {
            Readiness::NotReady(reason(&asked.reason)?)
        };
        let agent = name("name", &asked.name)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let command = QueueCommand::LogIn { tenant, agent, as_state };
        self.change(command, asked.idempotency_key).await.map(state)
    }

    async fn log_out(
        &self,
        request: Request<LogOutRequest>,
    ) -> Result<Response<AgentStateReply>, Status> {
        let asked = request.into_inner();
        let agent = name("name", &asked.name)?;
        let tenant = self.tenant(&asked.tenant).await?;
        let command = QueueCommand::LogOut { tenant, agent };
        self.change(command, asked.idempotency_key).await.map(state)
    }

    async fn set_ready(
        &self,
        request: Request<SetReadyRequest>,
    ) -> Result<Response<AgentStateReply>, Status> {
        let asked = request.into_inner();
        let tenant = self.tenant(&asked.tenant).await?;
        let to = Readiness::Ready;
        self.set_readiness(tenant, &asked.name, to, asked.idempotency_key).await
    }

    async fn set_not_ready(
        &self,
        request: Request<SetNotReadyRequest>,
    ) -> Result<Response<AgentStateReply>, Status> {
        let asked = request.into_inner();
        let to = Readiness::NotReady(reason(&asked.reason)?);
        let tenant = self.tenant(&asked.tenant).await?;
        self.set_readiness(tenant, &asked.name, to, asked.idempotency_key).await
    }

    async fn set_states(
        &self,
        request: Request<api::SetAgentStatesRequest>,
    ) -> Result<Response<api::BatchReply>, Status> {
        let asked = request.into_inner();
        batch::check_size("names", asked.names.len())?;
        let tenant = self.tenant(&asked.tenant).await?;
        let mut commands = Vec::with_capacity(asked.names.len());
        for agent in &asked.names {
            commands.push(Command::Queue(state_command(tenant, name("names", agent)?, &asked)?));
        }
        self.propose_batch(commands).await.map(Response::new)
    }

    async fn extend_wrap_up(
        &self,
        request: Request<ExtendWrapUpRequest>,
    ) -> Result<Response<AgentStateReply>, Status> {
        let asked = request.into_inner();
        let agent = name("name", &asked.name)?;
        let by = Millis(asked.by_ms);
        let tenant = self.tenant(&asked.tenant).await?;
        let command = QueueCommand::ExtendWrapUp { tenant, agent, by };
        self.change(command, asked.idempotency_key).await.map(state)
    }

    async fn release(
        &self,
        request: Request<ReleaseRequest>,
    ) -> Result<Response<AgentStateReply>, Status> {
        let asked = request.into_inner();
        let agent = name("name", &asked.name)?;
        let to = if asked.ready {
            Readiness::Ready
        } else {
            Readiness::NotReady(reason(&asked.reason)?)
        };
        let tenant = self.tenant(&asked.tenant).await?;
        let command = QueueCommand::Release { tenant, agent, to };
        self.change(command, asked.idempotency_key).await.map(state)
    }
}

/// What sets an agent.
pub(crate) fn put_command(
    tenant: TenantId,
    asked: &PutAgentRequest,
) -> Result<QueueCommand, Status> {
    let mut asked = asked.clone();
    asked.beside.append(&mut asked.interruptible_by);
    let plain = |AgentEntry { spec, rules, .. }| QueueCommand::ConfigureAgent {
        tenant,
        agent: spec,
        rules,
    };
    settings::put_command(tenant, &asked.values(), &asked.settings, plain)
}

/// What changes the state of one agent of a batch.
fn state_command(
    tenant: TenantId,
    agent: Name,
    asked: &api::SetAgentStatesRequest,
) -> Result<QueueCommand, Status> {
    let not_ready = Readiness::NotReady(reason(&asked.reason)?);
    match asked.change.as_str() {
        "login" => Ok(QueueCommand::LogIn { tenant, agent, as_state: Readiness::Ready }),
        "login-not-ready" => Ok(QueueCommand::LogIn { tenant, agent, as_state: not_ready }),
        "logout" => Ok(QueueCommand::LogOut { tenant, agent }),
        "ready" => Ok(QueueCommand::SetReadiness { tenant, agent, to: Readiness::Ready }),
        "not-ready" => Ok(QueueCommand::SetReadiness { tenant, agent, to: not_ready }),
        _ => Err(Status::invalid_argument(
            "change must be login, login-not-ready, logout, ready or not-ready",
        )),
    }
}

impl Api {
    async fn set_readiness(
        &self,
        tenant: TenantId,
        agent: &str,
        to: Readiness,
        idempotency_key: String,
    ) -> Result<Response<AgentStateReply>, Status> {
        let agent = name("name", agent)?;
        let command = QueueCommand::SetReadiness { tenant, agent, to };
        self.change(command, idempotency_key).await.map(state)
    }

    /// Only digests of the password leave this function, sealed.
    async fn put_password(
        &self,
        tenant: TenantId,
        user: &Name,
        agent: &Name,
        password: &str,
        idempotency_key: String,
    ) -> Result<(), Status> {
        let sealed = self.seal_credential(user, password)?;
        let command = Command::PutCredential {
            tenant,
            agent: agent.clone(),
            realm: self.realm.clone(),
            sealed,
        };
        self.propose(command, idempotency_key).await.map(|_| ())
    }
}

/// A part of a name that somebody has typed. Letter case does not count.
#[derive(Debug, Default)]
pub(crate) struct Search(String);

impl Search {
    pub(crate) fn new(text: &str) -> Self {
        Self(text.trim().to_lowercase())
    }

    pub(crate) fn finds(&self, name: &str) -> bool {
        self.0.is_empty() || name.to_lowercase().contains(&self.0)
    }

    pub(crate) fn finds_agent(&self, view: View<'_>, row: &Agent) -> bool {
        self.finds(row.name.as_str())
            || self.finds(view.display_name(row))
            || view.machine.queue().number_of_agent(row).is_some_and(|number| self.finds(number))
    }
}

/// Which agents a list has.
#[derive(Debug, Default)]
pub(crate) struct Filter {
    pub(crate) only: Option<Name>,
    pub(crate) search: Search,
    pub(crate) queue: Option<Name>,
    pub(crate) site: Option<Name>,
    pub(crate) state: String,
}

/// A page of a tenant's agents, or one of them.
pub(crate) fn agents(
    filter: Filter,
    page: Page<AgentId>,
) -> impl FnMut(View<'_>, &Look) -> Seen<api::Agent, AgentId> {
    let mut found = Gathering::new(page);
    move |view, look| {
        let state = view.machine.queue();
        if let Some(name) = &filter.only {
            let agent = state.agent_named(view.tenant, name);
            let agent =
                agent.ok_or_else(|| refused(QueueRejection::AgentMustExist(name.clone())))?;
            return Ok(Some(Found { rows: vec![view.agent(agent)], next: None }));
        }
        let queue = filter
            .queue
            .as_ref()
            .map(|name| state.queue_named(view.tenant, name).map(|row| row.id));
        let site = filter.site.as_ref().map(|name| state.site_named(name).map(|row| row.id));
        let is_in_state = |row: &Agent| match (filter.state.as_str(), row.login) {
            ("", _) | ("logged-out", LoginState::LoggedOut) => true,
            (_, LoginState::LoggedOut) => false,
            (state, LoginState::LoggedIn(_)) => {
                state == "logged-in" || state == work_words(&row.work).0
            }
        };
        let show = |row: &Agent| {
            let is_wanted = row.tenant == view.tenant
                && queue.is_none_or(|queue| queue.is_some_and(|queue| row.queues.contains(&queue)))
                && site.is_none_or(|site| site == Some(row.site))
                && is_in_state(row)
                && filter.search.finds_agent(view, row);
            is_wanted.then(|| view.agent(row))
        };
        Ok(found.go_on(look, state.agents(), show))
    }
}

/// A channel in a request.
pub(crate) fn channel(text: &str) -> Result<Channel, Status> {
    text.parse().map_err(|error: NoChannel| Status::invalid_argument(error.to_string()))
}

fn reason(text: &str) -> Result<Option<Name>, Status> {
    name_if_any("reason", text)
}

fn state(reply: Reply) -> Response<AgentStateReply> {
    Response::new(AgentStateReply { after_contact: reply == Reply::AfterContact })
}
