//! `tandem cluster drain` and `serve`: a node is emptied before maintenance, and takes calls again.

use std::time::{Duration, Instant};

use clap::Args;
use tandem_proto::api::v1::{DrainReply, DrainRequest, Duty};

use super::{CliError, Form, connect::Session, output};
use tandem_node::rpc::cluster_client::ClusterClient;

/// How often a drain's progress is checked.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Calls that can move have done so after this time.
const MOVED_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub(super) struct Drain {
    /// Number of the node.
    #[arg(value_name = "NODE", value_parser = crate::members::node_number)]
    number: u64,
    /// Wait until the node has no calls left, and show how many remain.
    #[arg(long)]
    wait: bool,
}

pub(super) async fn drain(session: &Session, form: Form, asked: Drain) -> Result<(), CliError> {
    let mut reply = set(session, asked.number, Duty::Draining).await?;
    let (mut said, mut explains_at) = (None, Some(Instant::now() + MOVED_WITHIN));
    while asked.wait && (reply.legs, reply.sessions) != (0, Some(0)) {
        let left = left(&reply);
        if said.as_ref() != Some(&left) {
            output::say(&left);
            said = Some(left);
        }
        if explains_at
            .take_if(|at| reply.legs > 2 * reply.emergency_calls && *at <= Instant::now())
            .is_some()
        {
            output::say(
                "calls of phones that registered there over TCP stay until the node stops, and so do their next ones. To go \
                 on, interrupt this and stop the node: other nodes then connect to these phones",
            );
        }
        tokio::time::sleep(LOOK_EVERY).await;
        reply = set(session, asked.number, Duty::Draining).await?;
    }
    output::print(form, &reply, left)
}

pub(super) async fn serve(session: &Session, form: Form, node: u64) -> Result<(), CliError> {
    let reply = set(session, node, Duty::Serving).await?;
    output::print(form, &reply, |reply| format!("node {} takes calls", reply.node))
}

async fn set(session: &Session, node: u64, duty: Duty) -> Result<DrainReply, CliError> {
    let request = DrainRequest { node, duty: duty.into() };
    session.change(&request, ClusterClient::drain).await
}

fn left(reply: &DrainReply) -> String {
    let node = reply.node;
    match (reply.legs, reply.sessions) {
        (0, Some(0)) => format!("node {node} is empty: it and its relay can be stopped"),
        (legs, _) if reply.emergency_calls > 0 => format!(
            "node {node} drains: it looks after {legs} legs, and keeps its {} emergency calls until they end; do not stop it",
            reply.emergency_calls
        ),
        (legs, Some(sessions)) => {
            format!("node {node} drains: it looks after {legs} legs, its relay carries {sessions}")
        }
        (legs, None) => {
            format!("node {node} drains: it looks after {legs} legs, its relay does not answer")
        }
    }
}
