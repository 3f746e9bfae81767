//! `tandem contact`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use tandem_proto::api::v1::{
    AddContactRequest, AnswerContactReply, AnswerContactRequest, CallBackRequest, Callback,
    Contact, EndContactRequest, ListContactsReply, ListContactsRequest, PlaceContactRequest,
    SetPriorityRequest, ShowContactRequest,
};

use super::{
    CliError, Connection, Reading, calling,
    connect::{ApiChannel, Session, block_on},
    conversation, flow,
    output::{self, duration, or_dash},
    records, voicemail,
};
use tandem_node::rpc::contacts_client::ContactsClient;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List live contacts in queue order. Callers' numbers are partly hidden.
    #[command(
        after_help = "Examples:\n  tandem contact list --queue sales\n  tandem contact list --held-too-long"
    )]
    List {
        /// Show only contacts of this queue.
        #[arg(long, default_value = "", hide_default_value = true)]
        queue: String,
        /// Show only callers who have been on hold for longer than their queue's --hold-max.
        #[arg(long)]
        held_too_long: bool,
        /// Show at most this many contacts.
        #[arg(long, default_value_t = 1_000)]
        limit: u32,
        #[command(flatten)]
        reading: Reading,
    },
    /// Show a live or ended contact and its call legs.
    #[command(after_help = "Example:\n  tandem contact show contact_0_123")]
    Show {
        /// ID of the contact, such as contact_0_123.
        id: String,
        #[command(flatten)]
        reading: Reading,
    },
    /// List the voicemail that is not dealt with yet.
    #[command(after_help = "Example:\n  tandem contact messages --agent amy")]
    Messages {
        /// Show only messages that this agent has, or may take.
        #[arg(long, default_value = "", hide_default_value = true)]
        agent: String,
        /// Show at most this many messages.
        #[arg(long, default_value_t = 1_000)]
        limit: u32,
        #[command(flatten)]
        reading: Reading,
    },
    /// Save a caller's voicemail and show their number. This also works after the contact has
    /// ended.
    #[command(after_help = "Example:\n  tandem contact voicemail contact_0_123 --to message.wav")]
    Voicemail {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// WAV file to write, readable only by you. An existing file is replaced.
        #[arg(long, value_name = "FILE")]
        to: PathBuf,
        #[command(flatten)]
        reading: Reading,
    },
    /// Change the priority of a waiting contact. This undoes an earlier `tandem contact place`.
    #[command(after_help = "Example:\n  tandem contact priority contact_0_123 5")]
    Priority {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// New priority, from 0 to 10. Higher priorities are served first.
        priority: u32,
    },
    /// Move a waiting contact ahead of another one in its queue, or to the front.
    #[command(
        after_help = "Examples:\n  tandem contact place contact_0_123 --before contact_0_120\n  tandem contact place contact_0_123 --front"
    )]
    Place {
        /// ID of the contact, such as contact_0_123.
        id: String,
        #[command(flatten)]
        place: Place,
    },
    /// Hang up on a waiting caller and call them back later. They keep their place in line.
    #[command(
        after_help = "Examples:\n  tandem contact callback contact_0_123\n  tandem contact callback contact_0_123 --to +442071838750"
    )]
    Callback {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// Number to call back, 4 to 15 digits. Without this option, the caller's own number is
        /// called.
        #[arg(long, value_name = "NUMBER", default_value = "", hide_default_value = true)]
        to: String,
    },
    #[command(flatten)]
    Conversation(conversation::Command),
    #[command(flatten)]
    Calling(calling::Command),
    #[command(flatten)]
    Records(records::Command),
    /// Add a chat, an e-mail or a task. It waits in the queue that its address leads to.
    #[command(
        after_help = "Examples:\n  tandem queue number support-chat --queue support\n  tandem contact add --to support-chat --channel chat --from web-4711"
    )]
    Add {
        /// Address that the contact was sent to, as set up with `tandem queue number`.
        #[arg(long, value_name = "NUMBER")]
        to: String,
        /// Channel on which the contact arrived.
        #[arg(long, value_enum)]
        channel: Written,
        /// Sender of the contact. It is used like a caller's number.
        #[arg(long, default_value = "", hide_default_value = true)]
        from: String,
        /// Site at which the contact arrived [default: the site of the node that answers].
        #[arg(long, default_value = "", hide_default_value = true)]
        site: String,
    },
    /// Accept a chat, an e-mail or a task for the agent to whom it is offered. A voicemail needs no offer.
    #[command(after_help = "Example:\n  tandem contact accept contact_0_123 --agent amy")]
    Accept(Answer),
    /// Decline a chat, an e-mail or a task for the agent to whom it is offered.
    #[command(after_help = "Example:\n  tandem contact decline contact_0_123 --agent amy")]
    Decline(Answer),
    /// Return an agent's chat, e-mail or task to its old place in line.
    #[command(after_help = "Example:\n  tandem contact give-back contact_0_123 --agent amy")]
    GiveBack(Answer),
    /// End a contact. For a call, this hangs up both sides.
    #[command(
        after_help = "Examples:\n  tandem contact end contact_0_123\n  tandem contact end contact_0_124 --by customer   (a chat that the customer has left)"
    )]
    End {
        /// ID of the contact, such as contact_0_123.
        id: String,
        /// Who ended the contact. Use customer or agent to report the end of a chat, an e-mail or a task.
        #[arg(long, value_enum, default_value_t = By::Operator)]
        by: By,
    },
}

#[derive(Debug, Args)]
struct Answer {
    /// ID of the contact, such as contact_0_123.
    id: String,
    /// Name of the agent for whom you act.
    #[arg(long)]
    agent: String,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Written {
    Chat,
    Email,
    Task,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum By {
    Operator,
    Customer,
    Agent,
}

/// The word for a value, as it is written.
pub(super) fn word(value: impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

#[derive(Debug, Args)]
#[group(id = "where", required = true, multiple = false)]
struct Place {
    /// Move the contact ahead of the contact with this ID.
    #[arg(long, value_name = "ID")]
    before: Option<String>,
    /// Move the contact to the front of its queue.
    #[arg(long)]
    front: bool,
}

pub(super) fn run(arguments: Arguments) -> Result<(), CliError> {
    let form = arguments.connection.output;
    let session = Session::new(&arguments.connection)?;
    block_on(async {
        match arguments.command {
            Command::List { queue, held_too_long, limit, reading } => {
                let consistency = reading.consistency.into();
                let request = ListContactsRequest {
                    consistency,
                    queue,
                    limit,
                    held_too_long,
                    ..<_>::default()
                };
                output::print(form, &list(&session, request).await?, table)
            }
            Command::Messages { agent, limit, reading } => {
                let (consistency, voicemail_for) = (reading.consistency.into(), agent);
                let request = ListContactsRequest {
                    consistency,
                    limit,
                    voicemail: true,
                    voicemail_for,
                    ..<_>::default()
                };
                output::print(form, &list(&session, request).await?, voicemail::table)
            }
            Command::Show { id, reading } => {
                let request = ShowContactRequest {
                    consistency: reading.consistency.into(),
                    id,
                    tenant: session.tenant(),
                };
                let reply = session.look(&request, ContactsClient::show).await?;
                output::print(form, &reply, show)
            }
            Command::Voicemail { id, to, reading } => {
                voicemail::save(&session, form, id, &to, reading).await
            }
            Command::Priority { id, priority } => {
                let request = SetPriorityRequest {
                    id,
                    priority,
                    idempotency_key: session.key(),
                    tenant: session.tenant(),
                };
                let reply = session.change(&request, ContactsClient::set_priority).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
            Command::Place { id, place } => {
                let before = place.before.unwrap_or_default();
                let request = PlaceContactRequest {
                    id,
                    before,
                    idempotency_key: session.key(),
                    tenant: session.tenant(),
                };
                let reply = session.change(&request, ContactsClient::place).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
            Command::Callback { id, to } => {
                let request = CallBackRequest {
                    id,
                    to,
                    idempotency_key: session.key(),
                    tenant: session.tenant(),
                };
                let reply = session.change(&request, ContactsClient::call_back).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
            Command::Conversation(command) => conversation::run(&session, form, &command).await,
            Command::Calling(command) => calling::run(&session, form, command).await,
            Command::Records(command) => records::run(&session, form, command).await,
            Command::Add { to, channel, from, site } => {
                let request = AddContactRequest {
                    to,
                    channel: word(channel),
                    from,
                    site,
                    idempotency_key: session.key(),
                    tenant: session.tenant(),
                };
                let reply = session.change(&request, ContactsClient::add).await?;
                output::print(form, &reply, |reply| reply.id.clone())
            }
            answer @ (Command::Accept(_) | Command::Decline(_) | Command::GiveBack(_)) => {
                let reply = say(&session, answer).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
            Command::End { id, by } => {
                let request = EndContactRequest {
                    by: word(by),
                    id,
                    idempotency_key: session.key(),
                    tenant: session.tenant(),
                };
                let reply = session.change(&request, ContactsClient::end).await?;
                output::print(form, &reply, |_| "done".to_owned())
            }
        }
    })
}

/// Asks for page after page, up to the request's limit.
async fn list(
    session: &Session,
    request: ListContactsRequest,
) -> Result<ListContactsReply, CliError> {
    let mut request = ListContactsRequest { tenant: session.tenant(), ..request };
    let (limit, mut whole) = (request.limit, ListContactsReply::default());
    loop {
        let page = session.look(&request, ContactsClient::list).await?;
        whole.as_of = whole.as_of.or(page.as_of);
        whole.more = page.more;
        whole.contacts.extend(page.contacts);
        request.page_token = page.next_page_token;
        let listed = u32::try_from(whole.contacts.len()).unwrap_or(u32::MAX);
        request.limit = limit.saturating_sub(listed);
        if request.page_token.is_empty() || request.limit == 0 {
            return Ok(whole);
        }
    }
}

/// What an agent says to a contact in writing.
async fn say(session: &Session, command: Command) -> Result<AnswerContactReply, CliError> {
    let command = &command;
    let request = |answer: &Answer| AnswerContactRequest {
        id: answer.id.clone(),
        agent: answer.agent.clone(),
        idempotency_key: session.key(),
        tenant: session.tenant(),
    };
    session
        .change(&(), async |client: &mut ContactsClient<ApiChannel>, ()| match command {
            Command::Accept(answer) => client.accept(request(answer)).await,
            Command::Decline(answer) => client.decline(request(answer)).await,
            Command::GiveBack(answer) => client.give_back(request(answer)).await,
            _ => Err(tonic::Status::internal("not an answer")),
        })
        .await
}

fn table(reply: &ListContactsReply) -> String {
    let head = [
        "contact", "channel", "queue", "state", "agent", "waited", "talked", "in at", "prefers",
        "caller",
    ];
    let rows = reply.contacts.iter().map(|contact| {
        [
            contact.id.clone(),
            contact.channel.clone(),
            contact.queue.clone(),
            match besides_talking(contact) {
                Some(what) if contact.on_hold_ms.is_none() && third_party(contact).is_none() => {
                    format!("{}, {what}", contact.state)
                }
                Some(what) => what,
                None if contact.callback.is_some() => format!("{}, callback", contact.state),
                None if is_placed(contact) => format!("{}, {}", contact.state, contact.direction),
                None => contact.state.clone(),
            },
            or_dash(&contact.agent),
            duration(contact.waited_ms),
            duration(contact.talked_ms),
            contact.ingress_site.clone(),
            contact.serving_site.clone(),
            contact.caller.clone(),
        ]
    });
    let mut text = output::table(head, rows);
    if reply.more {
        text.push_str("\nthere are more: raise --limit");
    }
    text
}

fn show(contact: &Contact) -> String {
    let facts = [
        ("contact", contact.id.clone()),
        ("channel", contact.channel.clone()),
        ("direction", if is_placed(contact) { contact.direction.clone() } else { String::new() }),
        ("queue", contact.queue.clone()),
        ("state", contact.state.clone()),
        ("ended because", contact.end_reason.clone()),
        ("on hold", hold(contact).unwrap_or_default()),
        ("third party", third_party(contact).unwrap_or_default()),
        (
            "oversight",
            contact
                .oversight
                .iter()
                .flat_map(crate::supervise::notes)
                .collect::<Vec<_>>()
                .join(", "),
        ),
        ("agent", contact.agent.clone()),
        ("caller", contact.caller.clone()),
        ("called", contact.called.clone()),
        ("requirement", contact.requirement.clone()),
        ("priority", contact.priority.to_string()),
        ("waited", duration(contact.waited_ms)),
        ("talked", duration(contact.talked_ms)),
        ("came in at", contact.ingress_site.clone()),
        ("prefers", contact.serving_site.clone()),
        ("offers", contact.offers.to_string()),
        ("step", number(contact.step)),
        ("reserve levels", number(contact.reserve_levels)),
        ("urgent", yes(contact.urgent)),
        ("waits for", contact.waits_for.clone()),
        ("placed by hand", yes(contact.placed)),
        ("left", contact.visited.join(", ")),
        ("waits in too", contact.also.join(", ")),
        ("to be called", contact.callback.as_ref().map(callback).unwrap_or_default()),
    ];
    let rows = facts
        .into_iter()
        .chain(contact.visit.iter().flat_map(flow::facts))
        .filter(|(_, value)| !value.is_empty())
        .map(|(fact, value)| [fact.to_owned(), value]);
    let mut text = output::table(["", ""], rows);
    if !contact.legs.is_empty() {
        let legs = contact.legs.iter().map(|leg| {
            [
                leg.id.clone(),
                leg.role.clone(),
                leg.phase.clone(),
                // In the API's word it reads as if somebody was on hold.
                if leg.control == "held" { "has a node".to_owned() } else { leg.control.clone() },
                format!("node {}", leg.owner),
                leg.epoch.to_string(),
                or_dash(&leg.relay),
                or_dash(&leg.codec),
                match (leg.transport == "tls", leg.is_audio_encrypted) {
                    (_, true) => "TLS, SRTP",
                    (true, false) => "TLS",
                    (false, false) => "no",
                }
                .to_owned(),
            ]
        });
        let head =
            ["leg", "role", "phase", "signalling", "owner", "epoch", "relay", "codec", "encrypted"];
        text = format!("{text}\n\n{}", output::table(head, legs));
    }
    text
}

/// `on hold 20s, consulting bob`; `None` when the caller only talks or waits.
pub(super) fn besides_talking(contact: &Contact) -> Option<String> {
    let held = hold(contact).map(|hold| format!("on hold {hold}"));
    held.into_iter()
        .chain(third_party(contact))
        .chain(contact.oversight.iter().flat_map(crate::supervise::notes))
        .reduce(|held, third| format!("{held}, {third}"))
}

fn is_placed(contact: &Contact) -> bool {
    !matches!(contact.direction.as_str(), "" | "incoming")
}

fn third_party(contact: &Contact) -> Option<String> {
    conversation::third_party(contact.conversation.as_ref()?)
}

/// `2m10s (too long)`, while the caller is on hold.
fn hold(contact: &Contact) -> Option<String> {
    let note = if contact.held_too_long { " (too long)" } else { "" };
    Some(format!("{}{note}", duration(contact.on_hold_ms?)))
}

/// `at …50, asked 5 min ago, called in vain: 1, the next try in 3 min`.
fn callback(callback: &Callback) -> String {
    let mut text = format!("at {}, asked {} ago", callback.to, duration(callback.asked_ago_ms));
    if callback.tries > 0 {
        text.push_str(&format!(", called in vain: {}", callback.tries));
    }
    if callback.next_in_ms > 0 {
        text.push_str(&format!(", the next try in {}", duration(callback.next_in_ms)));
    }
    text
}

/// A number that is worth showing.
fn number(number: u32) -> String {
    if number == 0 { String::new() } else { number.to_string() }
}

fn yes(is: bool) -> String {
    if is { "yes".to_owned() } else { String::new() }
}
