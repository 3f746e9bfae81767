//! `tandem contact transfer`, `consult`, `join`, `drop`, `hold`, `resume`, `collect` and `ask-for-help`.

use clap::{Args, Subcommand};
use tandem_proto::api::v1::DropPartyRequest;
use tandem_proto::api::v1::{
    Conversation, ConversationRequest, ThirdPartyRequest, third_party_request::Target as Named,
};

use super::{
    CliError, Form,
    connect::{ApiChannel, Session},
    output,
};
use tandem_node::rpc::conversations_client::ConversationsClient;

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Transfer a caller. Without --agent, --queue or --number, the caller goes to the party that
    /// the agent is consulting. If nobody answers, the caller returns to the agent.
    #[command(
        after_help = "Examples:\n  tandem contact transfer contact_0_123 --queue billing\n  tandem contact transfer contact_0_123 --number +442071838750\n  tandem contact transfer contact_0_123      (completes a consultation)"
    )]
    Transfer {
        /// ID of the contact, such as contact_0_123.
        id: String,
        #[command(flatten)]
        target: Target,
    },
    /// Put a caller on hold while their agent consults somebody else. In a three-way call, call one
    /// more party while the others go on talking.
    #[command(
        after_help = "Example:\n  tandem contact consult contact_0_123 --agent bob\n\nThen: tandem contact transfer, join or resume.",
        mut_group("target", |group| group.required(true))
    )]
    Consult {
        /// ID of the contact, such as contact_0_123.
        id: String,
        #[command(flatten)]
        target: Target,
    },
    /// Let the caller, their agent and all who were consulted hear each other. A call has up to five parties.
    #[command(after_help = "Example:\n  tandem contact join contact_0_123")]
    Join {
        /// ID of the contact, such as contact_0_123.
        id: String,
    },
    /// Hang up on one party of a call, other than the caller and their agent.
    #[command(after_help = "Example:\n  tandem contact drop contact_0_123 bob")]
    Drop {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// Name of a colleague, or the ID that `tandem contact show` gives an outside party.
        party: String,
    },
    /// Put a caller on hold, with music.
    #[command(after_help = "Example:\n  tandem contact hold contact_0_123")]
    Hold {
        /// ID of the contact, such as contact_0_123.
        id: String,
    },
    /// End a hold or a consultation, and reconnect the agent with the caller.
    #[command(after_help = "Example:\n  tandem contact resume contact_0_123")]
    Resume {
        /// ID of the contact, such as contact_0_123.
        id: String,
    },
    /// Take a caller through a call flow, unheard and unrecorded, while their agent waits. With a
    /// step `collect secret` and a step `ask`, a card number goes to your program and nowhere else.
    #[command(
        after_help = "Example:\n  tandem contact collect contact_0_123 --flow payment\n\n`tandem contact resume` breaks it off."
    )]
    Collect {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// The flow. Every way out of it returns the caller to the agent.
        #[arg(long)]
        flow: String,
    },
    /// Show supervisors that a contact's agent wants help.
    #[command(after_help = "Example:\n  tandem contact ask-for-help contact_0_123")]
    AskForHelp {
        /// ID of the contact, such as contact_0_123.
        id: String,
    },
}

#[derive(Debug, Args)]
#[group(id = "target", multiple = false)]
pub(super) struct Target {
    /// Call this agent.
    #[arg(long)]
    agent: Option<String>,
    /// Call the next free agent of this queue.
    #[arg(long)]
    queue: Option<String>,
    /// Call this number: an agent's number, a number of the center, or an outside number that the
    /// queue's --outside-number allows.
    #[arg(long)]
    number: Option<String>,
}

impl Target {
    fn named(&self) -> Option<Named> {
        let (agent, queue) =
            (self.agent.clone().map(Named::Agent), self.queue.clone().map(Named::Queue));
        agent.or(queue).or(self.number.clone().map(Named::Number))
    }
}

pub(super) async fn run(session: &Session, form: Form, command: &Command) -> Result<(), CliError> {
    let plain = |id: &String| ConversationRequest {
        id: id.clone(),
        idempotency_key: session.key(),
        tenant: session.tenant(),
    };
    let third = |id: &String, target: &Target| ThirdPartyRequest {
        id: id.clone(),
        target: target.named(),
        idempotency_key: session.key(),
        tenant: session.tenant(),
    };
    let reply = session
        .change(&(), async |client: &mut ConversationsClient<ApiChannel>, ()| match command {
            Command::Transfer { id, target } => client.transfer(third(id, target)).await,
            Command::Consult { id, target } => client.consult(third(id, target)).await,
            Command::Join { id } => client.join(plain(id)).await,
            Command::Hold { id } => client.hold(plain(id)).await,
            Command::Resume { id } => client.resume(plain(id)).await,
            Command::AskForHelp { id } => client.ask_for_help(plain(id)).await,
            Command::Drop { id, party } => {
                let ConversationRequest { id, idempotency_key, tenant } = plain(id);
                ConversationsClient::drop(
                    client,
                    DropPartyRequest { id, party: party.clone(), idempotency_key, tenant },
                )
                .await
            }
            Command::Collect { id, flow } => {
                let ConversationRequest { id, idempotency_key, tenant } = plain(id);
                client
                    .collect(tandem_proto::api::v1::CollectDigitsRequest {
                        id,
                        flow: flow.clone(),
                        idempotency_key,
                        tenant,
                    })
                    .await
            }
        })
        .await?;
    output::print(form, &reply, |_| "done".to_owned())
}

/// `consulting bob (ringing)`; `None` without a third party.
pub(super) fn third_party(conversation: &Conversation) -> Option<String> {
    let whom = match conversation {
        Conversation { outside: true, party, guests, .. } if !guests.is_empty() => {
            format!("an outside number ({party})")
        }
        Conversation { outside: true, .. } => "an outside number".to_owned(),
        Conversation { queue, .. } if !queue.is_empty() => format!("queue {queue}"),
        Conversation { agent, .. } => agent.clone(),
    };
    let what = match conversation.state.as_str() {
        "holding" | "briefing" => return None,
        "three-way" if !conversation.guests.is_empty() => "conference with",
        "three-way" => "three-way with",
        "transferring" => "transferring to",
        other => other,
    };
    let mut text = match conversation.party_state.as_str() {
        "answered" => format!("{what} {whom}"),
        state => format!("{what} {whom} ({state})"),
    };
    for guest in &conversation.guests {
        text += &match guest.agent.as_str() {
            "" => format!(", with an outside number ({})", guest.party),
            agent => format!(", with {agent}"),
        };
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use crate::Arguments;

    // Goal: a consultation needs one target, and a transfer takes one at most.
    #[test]
    fn targets_are_counted() {
        let parses = |verb: &str, target: &str| {
            let line = format!("tandem contact {verb} contact_0_1 {target}");
            Arguments::try_parse_from(line.split_whitespace()).is_ok()
        };
        let targets = ["", "--number +4930123", "--agent bob --queue sales"];
        assert_eq!(targets.map(|target| parses("consult", target)), [false, true, false]);
        assert_eq!(targets.map(|target| parses("transfer", target)), [true, true, false]);
    }
}
