//! `tandem cluster join` and `replace`: a running node with a new disk is taken in, beside the others or in the place of
//! one that does not come back.

use clap::Args;
use tandem_proto::api::v1::{JoinReply, JoinRequest, Role};

use super::{
    CliError,
    cluster::{CATCH_UP, with_progress},
    connect::{Session, host_and_port},
    members::{Newcomer, Preview, known},
    output,
};
use tandem_node::rpc::cluster_client::ClusterClient;

/// The node that joins.
#[derive(Debug, Args)]
pub(super) struct Join {
    /// Cluster address of the new node (`listen` in its `[cluster]` table).
    #[arg(value_name = "HOST:PORT", value_parser = host_and_port)]
    address: String,
    /// Add the node as a learner: it holds the whole state and serves calls, but does not vote.
    #[arg(long)]
    learner: bool,
    /// Show the new node and the quorum before and after, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

/// The node that replaces another.
#[derive(Debug, Args)]
pub(super) struct Replace {
    /// Number of the node to replace.
    #[arg(value_name = "NODE", value_parser = crate::members::node_number)]
    number: u64,
    /// Cluster address of the new node (`listen` in its `[cluster]` table).
    #[arg(value_name = "HOST:PORT", value_parser = host_and_port)]
    address: String,
    /// Show both nodes and the quorum before and after, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn join(
    session: &Session,
    form: output::Form,
    asked: Join,
) -> Result<(), CliError> {
    let (role, then) = match asked.learner {
        true => (Role::Learner, ""),
        false => (Role::Voter, ", then it votes"),
    };
    let request = JoinRequest { address: asked.address, role: role.into(), ..<_>::default() };
    let who = foresee(session, &request).await?;
    if asked.dry_run {
        let preview = Preview::of_newcomer(&known(session).await?, Newcomer { who, role }, None)?;
        return output::print(form, &preview, Preview::text);
    }
    let address = &request.address;
    output::say(&format!("asking {address} to join: it catches up, which may take minutes{then}"));
    let reply = with_progress(session, ask(session, &request)).await?;
    output::print(form, &reply, joined)
}

pub(super) async fn replace(
    session: &Session,
    form: output::Form,
    asked: Replace,
) -> Result<(), CliError> {
    let before = known(session).await?;
    let does_not_vote = before.nodes.iter().any(|it| it.id == asked.number && it.role == "learner");
    let role = if does_not_vote { Role::Learner } else { Role::Voter };
    let request = JoinRequest {
        address: asked.address,
        role: role.into(),
        replaces: asked.number,
        ..<_>::default()
    };
    let who = foresee(session, &request).await?;
    if asked.dry_run || !asked.yes {
        let newcomer = Newcomer { who, role };
        let preview = Preview::of_newcomer(&before, newcomer, Some(asked.number))?;
        if asked.dry_run {
            return output::print(form, &preview, Preview::text);
        }
        preview.confirm()?;
    }
    output::say(&format!(
        "node {} leaves for ever, and {} catches up in its place, which may take minutes",
        asked.number, request.address
    ));
    let reply = with_progress(session, ask(session, &request)).await?;
    output::print(form, &reply, |reply| {
        format!("node {} is removed; {}", asked.number, joined(reply))
    })
}

fn joined(reply: &JoinReply) -> String {
    format!("node {} ({}) joined; {} nodes vote", reply.node, reply.name, reply.voters)
}

async fn ask(session: &Session, request: &JoinRequest) -> Result<JoinReply, CliError> {
    let mut patient = session.clone();
    patient.allow(CATCH_UP);
    patient.change(request, ClusterClient::join).await
}

/// Asks which node would join; changes nothing. It runs first, so that a wrong address fails at once.
async fn foresee(session: &Session, request: &JoinRequest) -> Result<JoinReply, CliError> {
    let request = JoinRequest { dry_run: true, ..request.clone() };
    session.look(&request, ClusterClient::join).await
}
