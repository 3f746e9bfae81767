//! Who may do what, who has done what, and the API as JSON.

mod alerts;
mod apart;
mod audit;
mod matrix;
mod opt_outs;
mod outside;
mod people;
mod programs;
pub(crate) mod sign_on;
mod teams;

use std::{
    io::Write,
    process::{Command, Output, Stdio},
};

use prost_reflect::{DescriptorPool, MethodDescriptor};
use serde_json::Value;
use tandem_chaos::cluster::Plan;

use crate::{
    configuration::json,
    support::{Block, Lab, programs, steady},
};

/// A cluster that serves JSON; nothing runs yet.
pub(crate) fn prepare() -> Lab {
    Lab::prepare_at(Block::take(), |dir, block| {
        let plan = Plan::three_sites(dir, &programs(), block).with_web();
        Plan { timing: steady(plan.timing), ..plan }
    })
}

/// The same, founded and up.
pub(crate) async fn start() -> Lab {
    prepare().found().await
}

/// What the operator's command answers, at any node that runs. Spaces part its words.
pub(crate) fn operator(lab: &Lab, words: &str) -> Value {
    json(lab, &lab.cluster.running().collect::<Vec<_>>(), &words.split(' ').collect::<Vec<_>>())
}

/// A new token: `token(lab, "crm --role viewer")`.
pub(crate) fn token(lab: &Lab, words: &str) -> String {
    let words: Vec<&str> = ["token", "create"].into_iter().chain(words.split(' ')).collect();
    let made = lab.tandem(&[0], &words);
    assert!(made.status.success(), "{words:?}: {made:?}");
    String::from_utf8(made.stdout).unwrap().strip_suffix('\n').unwrap().to_owned()
}

/// The HTTP status and the JSON of a call's answer.
pub(crate) async fn call(
    lab: &Lab,
    node: usize,
    name: &str,
    token: &str,
    request: Value,
) -> (u16, Value) {
    let (status, text) =
        lab.cluster.web(node, None).unwrap().post(name, token, &request).await.unwrap();
    (status, serde_json::from_str(&text).unwrap())
}

/// Every call of the API, with its name as `Queues/List`.
fn calls() -> Vec<(String, MethodDescriptor)> {
    let pool = DescriptorPool::decode(tandem_proto::DESCRIPTORS).unwrap();
    let services = pool.services().filter(|service| service.package_name() == "tandem.api.v1");
    let methods = services.flat_map(|service| service.methods().collect::<Vec<_>>());
    methods
        .map(|method| (format!("{}/{}", method.parent_service().name(), method.name()), method))
        .collect()
}

/// The command line of somebody who has only the authority's certificate, and a home of their own.
pub(crate) fn at_desk(lab: &Lab, node: usize, words: &str) -> Command {
    let desk = lab.cluster.plan().dir.join("desk");
    std::fs::create_dir_all(&desk).unwrap();
    std::fs::copy(lab.cluster.plan().dir.join("certs/ca.pem"), desk.join("ca.pem")).unwrap();
    let mut command = Command::new(programs().join("tandem"));
    command.args(words.split(' ')).env("TANDEM_NODE", lab.api_address(node));
    command.envs([("TANDEM_CERTS", &desk), ("XDG_STATE_HOME", &desk)]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Runs a command while somebody types this.
fn typing(mut command: Command, typed: &str) -> Output {
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(typed.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

/// All that a program has written.
pub(crate) fn said(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}
