//! The audit and the end of a token, across failures.

use std::{
    fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Bytes, Frame};
use serde_json::{Value, json};
use tandem_chaos::cluster::Web;
use tandem_node::rpc::cluster_client::ClusterClient;
use tandem_proto::api::v1::StatusRequest;
use tonic::{
    Code, Status,
    body::Body,
    codegen::{Service, http},
};

use super::{at_desk, call, operator, said, start, token, typing};
use crate::{
    configuration::json,
    recovery::found_anew,
    support::{Lab, PATIENCE_MS},
};

const AUTHORS: [&str; 3] = ["ada", "bea", "cid"];
const CHANGES_EACH: usize = 30;

/// Makes queues with the author's name. What gets no clear answer is repeated at the next node, with the same key.
async fn change(author: &str, token: String, nodes: Vec<Web>, made: Arc<AtomicUsize>) {
    for number in 0..CHANGES_EACH {
        let name = format!("{author}-{number}");
        let request = json!({"queue": {"name": name}, "idempotency_key": name});
        // Each is taken twice, as when the first answer is lost.
        let mut taken = 0;
        for node in nodes.iter().cycle().skip(number) {
            match node.post("Queues/Put", &token, &request).await {
                Ok((200, _)) if taken == 1 => break,
                Ok((200, _)) => taken += 1,
                Ok((500 | 503 | 504, _)) | Err(_) => {
                    tokio::time::sleep(Duration::from_millis(20)).await
                }
                Ok(refusal) => panic!("{name}: {refusal:?}"),
            }
        }
        made.fetch_add(1, Relaxed);
    }
}

fn records(lab: &Lab, node: usize, filter: &[&str]) -> Vec<Value> {
    json(lab, &[node], &[&["audit"], filter].concat())["records"].as_array().unwrap().clone()
}

// Goal (X3): three programs make changes at all nodes, and repeat them, while the leader is killed. Every node has each
// change once, with its author. A restore keeps the backup's records, and says that later ones are missing.
#[tokio::test(flavor = "multi_thread")]
async fn each_change_is_in_the_audit_once() {
    let mut lab = start().await;
    let (leader, made) = (lab.cluster.leader().await.unwrap(), Arc::new(AtomicUsize::new(0)));
    let tokens = AUTHORS.map(|author| token(&lab, &format!("{author} --role admin")));
    let nodes: Vec<Web> = (0..3).map(|node| lab.cluster.web(node, None).unwrap()).collect();
    let spawn = |(author, token): (_, &String)| {
        tokio::spawn(change(author, token.clone(), nodes.clone(), Arc::clone(&made)))
    };
    let writers: Vec<_> = AUTHORS.into_iter().zip(&tokens).map(spawn).collect();
    lab.cluster.until("some changes are made", async || Ok(made.load(Relaxed) >= 6)).await.unwrap();
    lab.cluster.kill_node(leader).unwrap();
    assert!(
        made.load(Relaxed) < AUTHORS.len() * CHANGES_EACH,
        "all was done before: this proves nothing"
    );
    futures_util::future::try_join_all(writers).await.unwrap();
    lab.bring_back(leader).await;

    let of_queues = records(&lab, 0, &["--object", "queue"]);
    for author in AUTHORS {
        let own = of_queues.iter().filter(|record| record["author"] == format!("token {author}"));
        let names: Vec<_> =
            own.map(|record| record["objects"][0]["name"].as_str().unwrap()).collect();
        assert_eq!(
            names,
            (0..CHANGES_EACH).map(|number| format!("{author}-{number}")).collect::<Vec<_>>()
        );
    }
    assert_eq!(of_queues.len(), AUTHORS.len() * CHANGES_EACH);
    for node in [1, 2] {
        assert_eq!(records(&lab, node, &["--object", "queue"]), of_queues);
    }

    let mut by_token = at_desk(&lab, 1, "queue set ada-0 --ring 45");
    by_token.env("TANDEM_TOKEN", &tokens[1]);
    assert!(typing(by_token, "").status.success());
    let table =
        said(&lab.tandem(&[2], &["audit", "--user", "bea", "--object", "queue/ada-0", "--csv"]));
    assert!(
        table.contains("token bea") && table.contains("45") && !table.contains("bea-0"),
        "{table}"
    );
    assert!(operator(&lab, "config history")["versions"][0].to_string().contains("token bea"));

    let kept = records(&lab, 0, &["--object", "queue"]);
    let backup = json(&lab, &[0], &["cluster", "backup", "monday"]);
    operator(&lab, "queue put later");
    for node in 0..3 {
        lab.cluster.kill_node(node).unwrap();
    }
    fs::remove_dir_all(lab.cluster.places()[0].dir.join("data")).unwrap();
    found_anew(&mut lab, "restore", Path::new(backup["directory"].as_str().unwrap())).await;
    assert_eq!(records(&lab, 0, &["--object", "queue"]), kept);
    assert!(records(&lab, 0, &[]).iter().any(|record| record["call"] == "cluster restore"));
    lab.end();
}

// Goal: once a token is revoked, its streams end at every node with the reason, and every node refuses it. The time that
// this takes is printed.
#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_token_ends_everywhere() {
    let lab = start().await;
    let (admin, doomed) = (token(&lab, "root --role admin"), token(&lab, "crm --role viewer"));
    let mut streams = Vec::new();
    for node in 0..3 {
        let stream = lab
            .cluster
            .web(node, None)
            .unwrap()
            .open("Events/Watch", &doomed, &json!({}))
            .await
            .unwrap();
        assert_eq!(stream.status(), 200);
        streams.push(stream.into_body().collect());
    }
    let mut by_grpc = at_desk(&lab, 2, "events --from oldest");
    let by_grpc = by_grpc.env("TANDEM_TOKEN", &doomed).spawn().unwrap();
    lab.until_readers(2, 2).await;

    // A call that has passed the gate with its head, and holds its body back.
    let (send, sent) = tokio::sync::oneshot::channel::<()>();
    let frame = async { sent.await.map(|()| Frame::data(Bytes::from_static(&[0; 5]))) };
    let head = http::Request::post("/tandem.api.v1.Queues/List")
        .header("authorization", format!("Bearer {doomed}"));
    let request = head.body(Body::new(StreamBody::new(futures_util::stream::once(frame)))).unwrap();
    let mut channel = lab.cluster.api(0).unwrap().channel();
    std::future::poll_fn(|context| channel.poll_ready(context)).await.unwrap();
    let held_back = tokio::spawn(channel.call(request));
    // It is answered on the same connection, so behind that head.
    ClusterClient::new(channel).status(StatusRequest::default()).await.unwrap();

    let began = Instant::now();
    assert_eq!(call(&lab, 0, "Tokens/Revoke", &admin, json!({"name": "crm"})).await.0, 200);
    let ended = tokio::time::timeout(
        Duration::from_millis(PATIENCE_MS),
        futures_util::future::try_join_all(streams),
    );
    for (node, stream) in ended.await.unwrap().unwrap().into_iter().enumerate() {
        let text = String::from_utf8(stream.to_bytes().into()).unwrap();
        assert!(text.contains("event: error\ndata: {\"code\":\"unauthenticated\""), "{text}");
        assert_eq!(call(&lab, node, "Queues/List", &doomed, json!({})).await.0, 401);
    }
    println!("all streams had ended, and all nodes refused the token, after {:?}", began.elapsed());
    send.send(()).unwrap();
    let late = Status::from_header_map(held_back.await.unwrap().unwrap().headers());
    assert_eq!(late.map(|status| status.code()), Some(Code::Unauthenticated));
    let ended = by_grpc.wait_with_output().unwrap();
    assert_eq!(ended.status.code(), Some(4), "{ended:?}");
    lab.end();
}
