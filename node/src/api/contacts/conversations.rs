//! `Conversations`: holding, consulting and transferring, for a contact's agent.

use std::time::Instant;
use tandem_cluster::{
    calls::{
        conversation::{AgentRequest, Party, Purpose, Stage, Target},
        leg::LegRole,
    },
    command::Command,
    ids::ContactId,
    recording::monitoring::SupervisorRequest,
};
use tandem_proto::api::v1::{
    self as api, ConversationReply, ConversationRequest, ThirdPartyRequest,
    third_party_request::Target as Named,
};
use tandem_routing::name::{CallerNumber, Name};
use tandem_sip::numbering::NumberPlan;
use tonic::{Request, Response, Status};

use crate::{
    api::access::one_of,
    api::{Api, contacts::contact_id, name, read::View},
    rpc::conversations_server::Conversations,
};

type Answer = Result<Response<ConversationReply>, Status>;

#[tonic::async_trait]
impl Conversations for Api {
    async fn transfer(&self, request: Request<ThirdPartyRequest>) -> Answer {
        let asked = request.into_inner();
        let (asked, target) = split(asked, &self.numbers)?;
        self.converse(asked, target.map_or(AgentRequest::Complete, AgentRequest::Transfer)).await
    }

    async fn consult(&self, request: Request<ThirdPartyRequest>) -> Answer {
        let asked = request.into_inner();
        let (asked, target) = split(asked, &self.numbers)?;
        let target = target.ok_or_else(|| {
            Status::invalid_argument("say whom to consult: agent, queue or number")
        })?;
        self.converse(asked, AgentRequest::Consult(target)).await
    }

    async fn join(&self, request: Request<ConversationRequest>) -> Answer {
        self.converse(request.into_inner(), AgentRequest::Join).await
    }

    async fn hold(&self, request: Request<ConversationRequest>) -> Answer {
        self.converse(request.into_inner(), AgentRequest::Hold).await
    }

    async fn resume(&self, request: Request<ConversationRequest>) -> Answer {
        self.converse(request.into_inner(), AgentRequest::Resume).await
    }

    async fn record(&self, request: Request<ConversationRequest>) -> Answer {
        self.converse(request.into_inner(), AgentRequest::Record).await
    }

    async fn pause_recording(&self, request: Request<ConversationRequest>) -> Answer {
        let (asked, began) = (request.into_inner(), Instant::now());
        let contact = contact_id(&asked.id)?;
        let reply = self.converse(asked, AgentRequest::PauseRecording).await?;
        self.until_paused(contact, began + self.within()).await.map(|()| reply)
    }

    async fn resume_recording(&self, request: Request<ConversationRequest>) -> Answer {
        self.converse(request.into_inner(), AgentRequest::ResumeRecording).await
    }

    async fn collect(&self, request: Request<api::CollectDigitsRequest>) -> Answer {
        let api::CollectDigitsRequest { id, flow, idempotency_key, tenant } = request.into_inner();
        self.converse(
            ConversationRequest { id, idempotency_key, tenant },
            AgentRequest::Collect(name("flow", &flow)?),
        )
        .await
    }

    async fn ask_for_help(&self, request: Request<ConversationRequest>) -> Answer {
        self.converse(request.into_inner(), AgentRequest::AskForHelp).await
    }

    async fn supervise(&self, request: Request<api::SuperviseRequest>) -> Answer {
        let asked = request.into_inner();
        let (contact, supervisor) =
            (contact_id(&asked.id)?, name("supervisor", &asked.supervisor)?);
        let ask = one_of("mode", &asked.mode, &SupervisorRequest::ALL, SupervisorRequest::word)?;
        self.must_be_own(&asked.tenant, contact).await?;
        self.propose(Command::Supervise { contact, supervisor, ask }, asked.idempotency_key)
            .await?;
        Ok(Response::new(ConversationReply {}))
    }
}

impl Api {
    async fn converse(&self, asked: ConversationRequest, ask: AgentRequest) -> Answer {
        let contact = contact_id(&asked.id)?;
        self.must_be_own(&asked.tenant, contact).await?;
        self.propose(Command::Converse { contact, ask }, asked.idempotency_key).await?;
        Ok(Response::new(ConversationReply {}))
    }
}

/// A request's target, and the rest of it.
fn split(
    asked: ThirdPartyRequest,
    numbers: &NumberPlan,
) -> Result<(ConversationRequest, Option<Target>), Status> {
    let ThirdPartyRequest { id, target, idempotency_key, tenant } = asked;
    let read = |target| match target {
        Named::Agent(agent) => name("agent", &agent).map(Target::Agent),
        Named::Queue(queue) => name("queue", &queue).map(Target::Queue),
        Named::Number(text) => dialled(&text, numbers),
    };
    Ok((ConversationRequest { id, idempotency_key, tenant }, target.map(read).transpose()?))
}

/// A number as a phone would dial it.
pub(in crate::api) fn dialled(text: &str, numbers: &NumberPlan) -> Result<Target, Status> {
    let number = match numbers.read(text) {
        Ok(read) => CallerNumber::new(read.number.expose()),
        // A number of the center may be any name.
        Err(_) if text.parse::<Name>().is_ok() => CallerNumber::default(),
        Err(error) => return Err(Status::invalid_argument(format!("number {error}"))),
    };
    Ok(Target::Dialled { text: CallerNumber::new(text), number })
}

impl View<'_> {
    /// What a contact's agent does besides talking with the caller.
    pub(crate) fn conversation(&self, contact: ContactId) -> Option<api::Conversation> {
        let third = match self.machine.conversations().get(&contact)?.stage {
            Stage::Talking | Stage::Outside(_) => return None,
            Stage::Holding => {
                return Some(api::Conversation { state: "holding".to_owned(), ..<_>::default() });
            }
            Stage::Returning(_) => {
                let (state, party_state) = ("transferring".to_owned(), "returning".to_owned());
                return Some(api::Conversation {
                    state,
                    party_state,
                    outside: true,
                    ..<_>::default()
                });
            }
            Stage::Third(third) => third,
        };
        let state = match third.purpose {
            Purpose::Consult => "consulting",
            Purpose::ThreeWay => "three-way",
            Purpose::Transfer => "transferring",
        };
        let (party_state, waits) = match third.party {
            Party::Queued(waiting) => ("queued", self.machine.queue().contacts().get(&waiting)),
            Party::Ringing { .. } => ("ringing", None),
            Party::Answered(_) => ("answered", None),
        };
        let role =
            third.party.leg().and_then(|leg| self.machine.legs().get(&leg)).map(|leg| leg.role);
        Some(api::Conversation {
            state: state.to_owned(),
            agent: match role {
                Some(LegRole::Agent { agent, .. }) => self.agent_name(agent),
                _ => String::new(),
            },
            outside: role == Some(LegRole::Outside),
            queue: waits.map(|waiting| self.queue_name(waiting.queue)).unwrap_or_default(),
            party_state: party_state.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: an outside number reaches the log in international form, however it was written, because the queue's
    // prefixes are compared with that. An agent's number stays as it was typed.
    #[test]
    fn numbers_go_by_the_number_plan() {
        let plan = NumberPlan { country: Some("49".into()), ..NumberPlan::default() };
        for (typed, expected) in [
            ("030 1234567", "+49301234567"),
            ("0044 20 7946 0893", "+442079460893"),
            ("1001", "1001"),
            ("hotline", ""),
        ] {
            let (text, number) = (CallerNumber::new(typed), CallerNumber::new(expected));
            assert_eq!(dialled(typed, &plan).unwrap(), Target::Dialled { text, number }, "{typed}");
        }
        for bad in ["", "who knows"] {
            assert_eq!(dialled(bad, &plan).unwrap_err().code(), tonic::Code::InvalidArgument);
        }
    }
}
