//! Changes the state of one agent, or of all agents of a site or queue.

use clap::{Args, builder::NonEmptyStringValueParser};
use serde::Serialize;
use tandem_node::rpc::agents_client::AgentsClient;
use tandem_proto::api::v1::{
    Agent, AgentStateReply, ExtendWrapUpRequest, LogInRequest, LogOutRequest, ReleaseRequest,
    SetNotReadyRequest, SetReadyRequest, preview_change_request::Change,
};

use super::{CliError, Consistency, Form, agent, connect::Session, output, warnings};

/// The agents whom a command is for.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(super) struct Who {
    /// Name of the agent.
    #[arg(conflicts_with_all = ["site", "queue", "if_reason"])]
    name: Option<String>,
    /// In place of a name: all agents of this site.
    #[arg(long)]
    site: Option<String>,
    /// In place of a name: all agents of this queue.
    #[arg(long)]
    queue: Option<String>,
    /// In place of a name: the agents who are not ready for this reason, such as "rona".
    #[arg(long, value_name = "REASON", value_parser = NonEmptyStringValueParser::new())]
    if_reason: Option<String>,
}

/// What an agent should do.
#[derive(Debug)]
pub(super) enum Wish {
    /// As not ready, if there is a reason.
    LogIn(Option<String>),
    LogOut,
    Ready,
    NotReady(String),
    Extend {
        by_ms: u64,
    },
    /// As not ready, if there is a reason.
    Release(Option<String>),
}

/// What a command for many agents has done.
#[derive(Debug, Default, Serialize)]
struct Changed {
    agents: Vec<String>,
    /// Those of them who finish a contact first.
    after_contact: Vec<String>,
}

impl Who {
    pub(super) async fn change(
        self,
        session: &Session,
        form: Form,
        wish: &Wish,
    ) -> Result<(), CliError> {
        if let Some(name) = self.name {
            return change_one(session, form, name, wish).await;
        }
        let all = agent::list(session, String::new(), Consistency::Linearizable).await?.agents;
        let chosen: Vec<Agent> = all.into_iter().filter(|agent| self.has_place_of(agent)).collect();
        if chosen.is_empty() {
            let site = self.site.map(|site| format!(" at site {site:?}")).unwrap_or_default();
            let queue = self.queue.map(|queue| format!(" in queue {queue:?}")).unwrap_or_default();
            return Err(CliError::Refused(format!(
                "there is no agent{site}{queue}; `tandem agent list` shows where agents belong"
            )));
        }
        let is_meant = |agent: &Agent| match (&self.if_reason, wish) {
            (Some(old), Wish::NotReady(new)) => agent.reason == *old && old != new,
            (Some(reason), _) => agent.reason == *reason && wish.changes(agent),
            (None, _) => wish.changes(agent),
        };
        let mut changed = Changed::default();
        for Agent { name, .. } in chosen.into_iter().filter(is_meant) {
            let key = format!("{}-{}", session.key(), changed.agents.len());
            let reply = wish.ask(session, name.clone(), key).await.inspect_err(|_| {
                let count = changed.agents.len();
                eprintln!("{count} agents were changed before {name}; the same command goes on with the rest");
            })?;
            changed.after_contact.extend(reply.after_contact.then(|| name.clone()));
            changed.agents.push(name);
        }
        output::print(form, &changed, |changed| {
            match (changed.agents.len(), changed.after_contact.len()) {
                (0, _) => "nothing to do: this changes none of those agents".to_owned(),
                (1, 0) => "done for 1 agent".to_owned(),
                (count, 0) => format!("done for {count} agents"),
                (count, later) => format!(
                    "done for {} of {count} agents; for the rest when their contact has ended",
                    count - later
                ),
            }
        })
    }

    fn has_place_of(&self, agent: &Agent) -> bool {
        self.site.as_ref().is_none_or(|site| agent.site == *site)
            && self.queue.as_ref().is_none_or(|queue| agent.queues.contains(queue))
    }
}

pub(super) async fn change_one(
    session: &Session,
    form: Form,
    name: String,
    wish: &Wish,
) -> Result<(), CliError> {
    if matches!(wish, Wish::LogOut) {
        let request = LogOutRequest {
            name: name.clone(),
            idempotency_key: String::new(),
            tenant: session.tenant(),
        };
        warnings::warn(session, Change::LogOut(request)).await?;
    }
    let reply = wish.ask(session, name, session.key()).await?;
    output::print(form, &reply, |reply| {
        let text = if reply.after_contact {
            "done; takes effect when their contact has ended"
        } else {
            "done"
        };
        text.to_owned()
    })
}

impl Wish {
    /// Whether a command for many is meant for this agent. It cuts nobody's wrap-up short, and keeps the reason of a break.
    fn changes(&self, agent: &Agent) -> bool {
        let is_logged_in = agent.login == "logged-in";
        match self {
            Self::LogIn(_) => !is_logged_in,
            Self::Ready => {
                is_logged_in
                    && (["not-ready", "paused"].contains(&&*agent.work)
                        || agent.then == "not-ready")
            }
            Self::NotReady(_) => {
                is_logged_in && (agent.work != "not-ready" || agent.reason == "phone-failed")
            }
            Self::LogOut | Self::Extend { .. } | Self::Release(_) => is_logged_in,
        }
    }

    async fn ask(
        &self,
        session: &Session,
        name: String,
        idempotency_key: String,
    ) -> Result<AgentStateReply, CliError> {
        let tenant = session.tenant();
        let state = |not_ready: &Option<String>| {
            (not_ready.is_none(), not_ready.clone().unwrap_or_default())
        };
        match self {
            Self::LogIn(not_ready) => {
                let (ready, reason) = state(not_ready);
                let request = LogInRequest { name, ready, reason, idempotency_key, tenant };
                session.change(&request, AgentsClient::log_in).await
            }
            Self::LogOut => {
                session
                    .change(&LogOutRequest { name, idempotency_key, tenant }, AgentsClient::log_out)
                    .await
            }
            Self::Ready => {
                session
                    .change(
                        &SetReadyRequest { name, idempotency_key, tenant },
                        AgentsClient::set_ready,
                    )
                    .await
            }
            Self::NotReady(reason) => {
                let request =
                    SetNotReadyRequest { name, reason: reason.clone(), idempotency_key, tenant };
                session.change(&request, AgentsClient::set_not_ready).await
            }
            Self::Extend { by_ms } => {
                let request = ExtendWrapUpRequest { name, by_ms: *by_ms, idempotency_key, tenant };
                session.change(&request, AgentsClient::extend_wrap_up).await
            }
            Self::Release(not_ready) => {
                let (ready, reason) = state(not_ready);
                let request = ReleaseRequest { name, ready, reason, idempotency_key, tenant };
                session.change(&request, AgentsClient::release).await
            }
        }
    }
}
