//! Input far above its limit is refused before the work, and calls go on.

use std::{fmt::Write, fs, process::Command, time::Instant};

use prost::{Message, bytes::Bytes};
use prost_types::FileDescriptorSet;
use tandem_phone::AnswerPolicy;
use tonic::{
    Code, Status,
    codegen::{Service, http},
};

use crate::support::{Center, Lab, Shift, programs};

/// More than ten times the largest message that the API takes.
const REQUEST_BYTES: u32 = 512 << 20;
/// More than ten times the largest file that a command reads. It has no blocks on the disk.
const FILE_BYTES: u64 = 16 << 30;
/// The memory within which a command must refuse.
const DATA_BYTES_MAX: u64 = 200_000_000;

/// The paths of all calls of the API.
fn calls() -> Vec<String> {
    let files = FileDescriptorSet::decode(tandem_proto::DESCRIPTORS).unwrap().file;
    let mut paths = Vec::new();
    for file in files.iter().filter(|file| file.package() == "tandem.api.v1") {
        for service in &file.service {
            let path = |method: &str| format!("/{}.{}/{method}", file.package(), service.name());
            paths.extend(service.method.iter().map(|method| path(method.name())));
        }
    }
    paths
}

async fn requests_are_refused(lab: &Lab) {
    // The length before a message is all that a node may look at, so the message itself need not be there.
    let start = Bytes::from([&[0], &REQUEST_BYTES.to_be_bytes()[..]].concat());
    let (calls, mut channel) = (calls(), lab.cluster.api(0).unwrap().channel());
    assert!(calls.len() > 80, "{calls:?}");
    for path in calls {
        let body = tonic::body::Body::new(http_body_util::Full::new(start.clone()));
        let request = http::Request::post(&path).header("content-type", "application/grpc");
        std::future::poll_fn(|context| channel.poll_ready(context)).await.unwrap();
        let answer = channel.call(request.body(body).unwrap()).await.unwrap();
        let status = Status::from_header_map(answer.headers()).unwrap();
        assert_eq!(status.code(), Code::OutOfRange, "{path}: {status}");
        assert!(status.message().contains("the limit is"), "{path}: {status}");
    }
}

fn files_are_refused(lab: &Lab) {
    let dir = &lab.cluster.plan().dir;
    fs::File::create(dir.join("huge")).unwrap().set_len(FILE_BYTES).unwrap();
    let mut audio = tandem_node::prompts::wav(&[0xff; 80]);
    // A WAV file that was written to a pipe does not know its length.
    audio[40..44].fill(0xff);
    fs::write(dir.join("huge.wav"), audio).unwrap();
    fs::File::options()
        .write(true)
        .open(dir.join("huge.wav"))
        .unwrap()
        .set_len(FILE_BYTES)
        .unwrap();
    // It is below the limit of size, and leads through far more steps than a flow may have.
    let mut flow = "[[flow]]\nname = 'long'\n".to_owned();
    for step in 0..30_000 {
        writeln!(flow, "[[flow.step]]\nname = 's{step}'\nsay = 'welcome'").unwrap();
    }
    fs::write(dir.join("long.toml"), flow).unwrap();
    let mut wrong = Vec::new();
    for words in [
        "config plan long.toml",
        "config plan huge",
        "config apply huge --yes",
        "flow test 8000 --file huge",
        "agent import huge --yes",
        "agent password agent00 --file huge",
        "agent pin agent00 --file huge",
        "agent passwords --file huge",
        "phone password desk --file huge",
        "trunk password carrier --file huge",
        "user put ada --role viewer --password-file huge",
        "login ada --password-file huge",
        "host put crm.example --token-file huge",
        "calendar put office --file huge",
        "callers import huge",
        "callers add friends --file huge",
        "prompt put huge.wav",
        "node --config huge",
        "cluster restore --from . --config huge --yes",
    ] {
        let began = Instant::now();
        let output = Command::new("prlimit")
            .arg(format!("--data={DATA_BYTES_MAX}"))
            .arg(programs().join("tandem"))
            .args(words.split(' '))
            .envs([("TANDEM_NODE", lab.api_address(0).as_str()), ("TANDEM_CERTS", "certs")])
            .current_dir(dir)
            .output()
            .unwrap();
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        eprintln!("{words}, after {:?}: {said}", began.elapsed());
        let names_a_limit = ["at most", "larger than", "more than", "longer than"]
            .iter()
            .any(|it| said.contains(it));
        if !names_a_limit || output.status.code().is_none_or(|code| code == 0) {
            wrong.push(format!("{words}: {}: {said}", output.status));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

// Goal: every call of the API, and every command that reads a file, refuses such input and names its limit.
#[tokio::test(flavor = "multi_thread")]
async fn huge_input_is_refused_while_calls_go_on() {
    let mut center = Center::start(1, AnswerPolicy::answer_after(50), Shift::Ready).await;
    center.fill(1, 1).await;
    requests_are_refused(&center.lab).await;
    tokio::task::block_in_place(|| files_are_refused(&center.lab));
    center.end_clean().await;
}
