//! One contact's story, on the command line and at a collector, and what must be in neither.

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use opentelemetry_proto::tonic::{
    collector::trace::v1::{
        ExportTraceServiceRequest, ExportTraceServiceResponse,
        trace_service_server::{TraceService, TraceServiceServer},
    },
    trace::v1::Span,
};
use serde_json::Value;
use tandem_chaos::{center::PASSWORD, faults::FaultKind};
use tandem_phone::{AnswerPolicy, CallPlan, PhoneConfig, Server as Registrar};
use tonic::{
    Request, Response, Status,
    transport::{Server, server::TcpIncoming},
};

use super::{page, said, sum};
use crate::{
    configuration::json,
    support::{Center, Lab, NUMBER, PATIENCE_MS, Shift, get},
};

#[derive(Clone, Default)]
pub(crate) struct Collector(Arc<Mutex<Vec<ExportTraceServiceRequest>>>);

#[tonic::async_trait]
impl TraceService for Collector {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        self.0.lock().unwrap().push(request.into_inner());
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

impl Collector {
    /// Starts one, to which a cluster will send that is not started yet.
    pub(crate) fn start(lab: &Lab) -> Self {
        let incoming = TcpIncoming::bind(SocketAddr::new(lab.cluster.sip(0).ip(), 0)).unwrap();
        let url = format!("otlp_endpoint = \"http://{}\"", incoming.local_addr().unwrap());
        let collector = Self::default();
        let service = TraceServiceServer::new(collector.clone());
        tokio::spawn(Server::builder().serve_with_incoming(service, incoming));
        lab.put("telemetry", &url);
        collector
    }

    /// Starts one, and a cluster that sends to it.
    async fn with(mut lab: Lab) -> (Self, Lab) {
        let collector = Self::start(&lab);
        lab.cluster.found().await.unwrap();
        (collector, lab)
    }

    /// All that it has got.
    pub(crate) fn text(&self) -> String {
        format!("{:?}", self.0.lock().unwrap())
    }

    fn spans(&self) -> Vec<Span> {
        let requests = self.0.lock().unwrap().clone();
        let resources = requests.into_iter().flat_map(|request| request.resource_spans);
        resources.flat_map(|it| it.scope_spans).flat_map(|it| it.spans).collect()
    }
}

fn only_contact(lab: &Lab) -> String {
    json(lab, &[0], &["contact", "list"])["contacts"][0]["id"].as_str().unwrap().to_owned()
}

/// The SIP messages of a party at a node, without copies.
fn ladder(trace: &Value, node: &str, agent: &str) -> Vec<String> {
    let mut ladder = Vec::new();
    for step in trace["steps"].as_array().unwrap() {
        let [direction, text, cseq] =
            ["direction", "text", "cseq"].map(|key| step[key].as_str().unwrap());
        let line = format!("{direction} {text} {}", cseq.split(' ').next_back().unwrap());
        let is_its = step["kind"] == "sip" && step["node"] == node && step["agent"] == agent;
        if is_its && !text.starts_with('1') && !ladder.contains(&line) {
            ladder.push(line);
        }
    }
    ladder
}

// Goal: any node tells a call's SIP messages at two other nodes, its entries of the log and its audio, while it goes on and
// afterwards; a collector gets the same as one trace; what a killed node knew is said to be missing; other tenants see nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_contacts_story() {
    let (collector, lab) = Collector::with(Lab::prepare()).await;
    let mut center = Center::start_in(lab, 1, AnswerPolicy::answer_after(100), Shift::Ready).await;
    let call = center.caller(1).await;
    let agent = center.phones[0].wait_call(PATIENCE_MS).await.unwrap();
    agent.wait_hears_more(call.sender_tag(), 50, PATIENCE_MS).await.unwrap();
    let (lab, id) = (&center.lab, only_contact(&center.lab));
    let trace = json(lab, &[2], &["trace", &id]);
    let media = trace["media"].as_array().unwrap();
    assert_eq!(
        (media.len(), &media[0]["relay"], &media[0]["goes_on"]),
        (2, &"fra-1".into(), &true.into()),
        "{trace}"
    );
    assert!(
        media[0]["received"].as_u64() >= Some(50) && media[0]["mos"].as_f64() > Some(1.0),
        "{trace}"
    );

    call.hang_up().await.unwrap();
    agent.wait_ended(PATIENCE_MS).await.unwrap();
    let exported = async || Ok(collector.spans().len() >= 3);
    lab.cluster.until("the collector has the contact and both legs", exported).await.unwrap();
    let trace = json(lab, &[2], &["trace", &id]);
    assert_eq!(
        ladder(&trace, "fra-1", ""),
        ["in INVITE INVITE", "out 200 OK INVITE", "in ACK ACK", "in BYE BYE", "out 200 OK BYE"]
    );
    assert_eq!(
        ladder(&trace, "lon-1", "agent00"),
        ["out INVITE INVITE", "in 200 OK INVITE", "out ACK ACK", "out BYE BYE", "in 200 OK BYE"]
    );
    assert_eq!(trace["missing"], serde_json::json!([]));
    let text = said(lab, &[2], &["trace", &id]);
    println!("{text}");
    for words in [
        "--> INVITE (1, body)",
        "* contact-connected",
        "bridges to leg_",
        "at relay lon-1",
        "AUDIO OF",
    ] {
        assert!(text.contains(words), "{words}:\n{text}");
    }
    let spans = collector.spans();
    let root = spans.iter().find(|span| span.name == "contact").unwrap();
    for name in ["caller leg", "agent leg"] {
        let span = spans.iter().find(|span| span.name == name).unwrap();
        assert_eq!((&span.trace_id, &span.parent_span_id), (&root.trace_id, &root.span_id));
        assert!(span.events.iter().any(|event| event.name.contains("BYE")), "{span:?}");
    }
    json(lab, &[0], &["tenant", "put", "other"]);
    assert!(said(lab, &[0], &["trace", &id, "--tenant", "other"]).contains("there is no contact"));

    center.caller(1).await;
    center.until_talking(2).await;
    let id = only_contact(&center.lab);
    center.fault(FaultKind::KillNode, 1).await;
    let lab = &center.lab;
    let told = async || {
        let text = said(lab, &[0], &["trace", &id]);
        Ok(text.contains("the leg is kept, after") && text.contains("node fra-1 does not answer"))
    };
    lab.cluster.until("the takeover is in the trace", told).await.unwrap();
    center.restart(1).await;
    assert!(said(&center.lab, &[0], &["trace", &id]).contains("node fra-1 remembers the last"));
    center.end().await;
}

// Goal: a caller's number, name and keys and an agent's password, right or wrong, are in no metric, trace, log or error, with
// everything of ours logged, through refusals, malformed messages and a takeover.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_planted_is_told() {
    const CALLER: &str = "+441632961234567";
    const NAME: &str = "Quirinus";
    const WRONG_PASSWORD: &str = "sesame-xyzzy";
    const KEYS: &str = "7391#";
    let lab = Lab::prepare();
    lab.put("log", "level = \"info,tandem=trace,openraft=warn\"");
    lab.put("telemetry", "agent_metrics = true");
    let (collector, lab) = Collector::with(lab).await;
    let mut center = Center::start_in(lab, 1, AnswerPolicy::answer_after(100), Shift::Ready).await;
    let plan = |number| CallPlan {
        from_name: Some(NAME.to_owned()),
        headers: vec![("P-Asserted-Identity".to_owned(), format!("\"{NAME}\" <tel:{CALLER}>"))],
        ..CallPlan::to(number).from(CALLER)
    };
    let call = center.trunks[1].call(plan(NUMBER)).await.unwrap();
    let agent = center.phones[0].wait_call(PATIENCE_MS).await.unwrap();
    agent.wait_hears_more(call.sender_tag(), 20, PATIENCE_MS).await.unwrap();
    call.send_digits(KEYS).await.unwrap();
    let refused = center.trunks[1].call(plan("999")).await.unwrap();
    refused.wait_ended(PATIENCE_MS).await.unwrap();
    let sip = center.lab.cluster.sip(0);
    let intruder = PhoneConfig::new("wrong", "agent00", SocketAddr::new(sip.ip(), 6_900));
    let intruder = intruder.registering(WRONG_PASSWORD, vec![Registrar::udp(sip)]);
    let _intruder = center.world.phone(intruder).await.unwrap();
    let socket = std::net::UdpSocket::bind((sip.ip(), 0)).unwrap();
    for message in [
        format!(
            "INVITE sip:{CALLER}@h SIP/2.0\r\nVia: SIP/2.0/UDP h;branch=z9hG4bK1\r\nFrom: <{NAME} {CALLER}\r\n\r\n"
        ),
        format!(
            "{CALLER} sip:1@h SIP/2.0\r\nVia: SIP/2.0/UDP h;branch=z9hG4bK2\r\nFrom: <sip:{CALLER}@h>;tag=1\r\nTo: <sip:1@h>\r\n\
             Call-ID: {CALLER}\r\nCSeq: 1 {CALLER}\r\n\r\n"
        ),
    ] {
        socket.send_to(message.as_bytes(), sip).unwrap();
    }

    let (lab, id) = (&center.lab, only_contact(&center.lab));
    let mut told = Vec::new();
    let has_all = async || {
        let page = page(lab.cluster.metrics(0));
        let counted = |name, labels: &[&str]| sum(&page, name, labels) >= Some(1.0);
        Ok(said(lab, &[0], &["trace", &id]).matches("a key is pressed").count() == KEYS.len()
            && counted("tandem_registrations_refused_total", &[])
            && counted("tandem_sip_malformed_total", &[])
            && counted("tandem_sip_requests_total", &["method=\"other\""]))
    };
    lab.cluster.until("all of it has arrived", has_all).await.unwrap();
    for site in 0..3 {
        for at in [lab.cluster.metrics(site), lab.cluster.relay_metrics(site)] {
            told.extend([page(at), get(at, "/readyz").unwrap().1]);
        }
    }
    told.push(said(lab, &[0], &["trace", &id]));
    center.fault(FaultKind::KillNode, 1).await;
    call.wait_for(PATIENCE_MS, "a takeover", |report| report.takeovers > 0).await.unwrap();
    call.hang_up().await.unwrap();
    let lab = &center.lab;
    let exported = async || Ok(collector.spans().len() >= 3);
    lab.cluster.until("the collector has the contact and its legs", exported).await.unwrap();
    for words in [
        &["trace", &id][..],
        &["trace", &id, "--output", "json"],
        &["top", "--output", "json"],
        &["agent", "put", "nobody", "--site", "nowhere", "--password", WRONG_PASSWORD],
    ] {
        told.push(said(lab, &[0], words));
    }
    told.push(collector.text());
    told.extend((0..3).map(|node| lab.log(node)));
    assert!(lab.log(0).contains("TRACE"), "everything is logged");
    // The number is there for whoever asks for it, so the search can find one.
    assert!(
        said(lab, &[0], &["events", "--until-now", "--from", "oldest", "--callers", "shown"])
            .contains(CALLER)
    );
    for line in told.iter().flat_map(|text| text.lines()) {
        for secret in [&CALLER[5..], NAME, WRONG_PASSWORD, PASSWORD, KEYS, "key: '", "digit:"] {
            assert!(!line.contains(secret), "{secret} is in: {line}");
        }
    }
    center.end().await;
}

// Goal: a collector that takes connections and never answers changes nothing for calls; the loss is counted and logged once.
#[tokio::test(flavor = "multi_thread")]
async fn a_collector_hangs() {
    let mut lab = Lab::prepare();
    let silent = std::net::TcpListener::bind((lab.cluster.sip(0).ip(), 0)).unwrap();
    lab.put("telemetry", &format!("otlp_endpoint = \"http://{}\"", silent.local_addr().unwrap()));
    lab.cluster.found().await.unwrap();
    let mut center = Center::start_in(lab, 1, AnswerPolicy::answer_after(100), Shift::Ready).await;
    let (at, mut calls) = (center.lab.cluster.metrics(1), 0);
    while sum(&page(at), "tandem_otlp_spans_total", &["dropped"]) == Some(0.0) {
        assert!(calls < 100, "nothing is dropped");
        let call = center.caller(1).await;
        let agent = center.phones[0].wait_call(PATIENCE_MS).await.unwrap();
        agent.wait_hears_more(call.sender_tag(), 50, PATIENCE_MS).await.unwrap();
        call.hang_up().await.unwrap();
        agent.wait_ended(PATIENCE_MS).await.unwrap();
        calls += 1;
    }
    assert_eq!(center.lab.log(1).matches("collector takes no traces").count(), 1);
    assert_eq!(center.end_clean().await.answered, calls);
}
