//! An application of the first release calls today's API: `build.rs` generates its client from the kept `api.proto`.

mod settings;
mod work;

#[allow(clippy::all, clippy::restriction, dead_code, unreachable_pub, reason = "generated")]
mod v1 {
    tonic::include_proto!("tandem.api.v1");
}

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use tandem_chaos::cluster::CLUSTER_PORT;
use tonic::{
    GrpcMethod, Request, Status,
    service::{Interceptor, interceptor::InterceptedService},
    transport::Channel,
};

use super::content::two_new_nodes;
use crate::support::{Lab, programs};

const PROTO: &str = include_str!("../../../../released/1/accepted/api.proto");
const NEWEST: i32 = v1::Consistency::Linearizable as i32;

/// The calls that were made, as `Service/Method`.
#[derive(Clone, Default)]
struct Called(Arc<Mutex<BTreeSet<String>>>);

impl Interceptor for Called {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let method = request.extensions().get::<GrpcMethod<'static>>().unwrap();
        let service = method.service().rsplit('.').next().unwrap();
        self.0.lock().unwrap().insert(format!("{service}/{}", method.method()));
        Ok(request)
    }
}

type Wire = InterceptedService<Channel, Called>;

/// The calls that the kept file declares, in the same form.
fn declared() -> BTreeSet<String> {
    let (mut service, mut calls) = ("", BTreeSet::new());
    for line in PROTO.lines() {
        let mut words = line.trim().split([' ', '(']);
        match (words.next(), words.next()) {
            (Some("service"), Some(name)) => service = name,
            (Some("rpc"), Some(name)) => drop(calls.insert(format!("{service}/{name}"))),
            _ => {}
        }
    }
    calls
}

/// Makes a call that must succeed, and gives its reply. Fields that are not named have their defaults.
macro_rules! ask {
    ($client:ident.$call:ident, $request:ident { $($field:ident: $value:expr),* $(,)? }) => {{
        #[allow(clippy::needless_update, reason = "some requests name every field")]
        let request = v1::$request { $($field: $value,)* ..Default::default() };
        $client.$call(request).await.unwrap().into_inner()
    }};
}
use ask;

async fn found(lab: &Lab, wire: &Wire) {
    let mut cluster = v1::cluster_client::ClusterClient::new(wire.clone());
    let founded = ask!(cluster.init, InitRequest {});
    lab.cluster.until_up(&[0]).await.unwrap();
    let status = ask!(cluster.status, StatusRequest { consistency: NEWEST });
    assert_eq!((status.cluster, founded.node), (founded.cluster, 1));
    assert_eq!((&*status.nodes[0].name, &*status.nodes[0].life), ("lon-1", "up"));
}

/// The second node joins, votes, and is removed again.
async fn members(lab: &mut Lab, wire: &Wire) {
    let mut cluster = v1::cluster_client::ClusterClient::new(wire.clone());
    let address = format!("{}:{CLUSTER_PORT}", lab.cluster.sip(1).ip());
    let (voter, learner) = (v1::Role::Voter.into(), v1::Role::Learner.into());
    let joined = ask!(cluster.join, JoinRequest { address: address, role: learner });
    assert_eq!((joined.node, &*joined.site, joined.voters), (2, "fra", 1));
    lab.cluster.until_up(&[0, 1]).await.unwrap();
    assert_eq!(ask!(cluster.set_role, SetRoleRequest { node: 2, role: voter }).voters, 2);
    assert_eq!(ask!(cluster.transfer_leader, TransferLeaderRequest { to: 1 }).leader, 1);
    assert_eq!(ask!(cluster.set_role, SetRoleRequest { node: 2, role: learner }).voters, 1);
    lab.cluster.stop_node(1).unwrap();
    let is_gone = async || {
        let status = ask!(cluster.status, StatusRequest { consistency: NEWEST });
        Ok(status.nodes[1].life != "up")
    };
    lab.cluster.until("the second node has stopped", is_gone).await.unwrap();
    assert_eq!(ask!(cluster.remove, RemoveNodeRequest { node: 2 }).voters, 1);
    let backup = ask!(cluster.backup, BackupRequest { name: "monday".into() });
    assert!(backup.directory.ends_with("monday") && backup.rows > 0, "{backup:?}");
}

// Goal: a client generated from the first release's api.proto makes every call of that file with success, and reads back
// every setting that it puts.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_client_makes_every_call() {
    let mut lab = two_new_nodes(&programs()).await;
    let called = Called::default();
    let wire = Wire::new(lab.cluster.api(0).unwrap().channel(), called.clone());
    found(&lab, &wire).await;
    settings::put_and_read_back(&wire).await;
    work::serve(&lab, &wire).await;
    work::rebalance(&wire).await;
    settings::documents(&wire).await;
    settings::remove(&wire).await;
    members(&mut lab, &wire).await;
    assert_eq!(*called.0.lock().unwrap(), declared());
    lab.end();
}

// Goal: a client that knows nothing of a newer setting leaves it as it is when it puts a queue or an agent.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_client_keeps_newer_settings() {
    let lab = two_new_nodes(&programs()).await;
    let wire = Wire::new(lab.cluster.api(0).unwrap().channel(), Called::default());
    found(&lab, &wire).await;
    let mut cluster = v1::cluster_client::ClusterClient::new(wire.clone());
    let has_newest_rules = async || {
        let status = ask!(cluster.status, StatusRequest { consistency: NEWEST });
        Ok(status.machine_version == status.nodes[0].supports)
    };
    lab.cluster.until("the newest rules are in force", has_newest_rules).await.unwrap();
    let printed = |words: &[&str]| {
        let output = lab.tandem(&[0], words);
        assert!(output.status.success(), "{words:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let mut queues = v1::queues_client::QueuesClient::new(wire.clone());
    let mut agents = v1::agents_client::AgentsClient::new(wire);
    ask!(queues.put, PutQueueRequest { queue: Some(settings::plain("sales")) });
    ask!(agents.put, PutAgentRequest { name: "amy".into(), site: "lon".into() });
    printed(&["queue", "set", "sales", "--description", "New customers"]);
    printed(&["agent", "set", "amy", "--display-name", "Amy Ö"]);

    let queue = v1::Queue { ring_ms: 23_000, ..settings::plain("sales") };
    ask!(queues.put, PutQueueRequest { queue: Some(queue) });
    let serves = vec!["sales".to_owned()];
    ask!(agents.put, PutAgentRequest { name: "amy".into(), site: "lon".into(), queues: serves });
    let export: toml::Table = printed(&["config", "export"]).parse().unwrap();
    let (sales, amy) = (&export["queue"][0], &export["agent"][0]);
    assert_eq!(sales["ring_ms"].as_integer(), Some(23_000));
    assert_eq!(amy["queues"][0].as_str(), Some("sales"));
    assert!(printed(&["queue", "show", "sales"]).contains("New customers"), "{sales}");
    assert!(amy.to_string().contains("Amy Ö"), "{amy}");
    lab.end();
}
