//! Rate limits, scheduled backups, `tandem top`, completions and manual pages.

use std::{
    fs,
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use tandem_chaos::cluster::API_PORT;
use tandem_phone::AnswerPolicy;

use super::{page, said, sum, until_is};
use crate::{
    configuration::json,
    support::{Center, Lab, NUMBER, PATIENCE_MS, Shift, programs},
};

/// Sends a new request, or a copy of an earlier one, and returns its final answer.
fn ask(socket: &UdpSocket, to: SocketAddr, method: &str, number: usize) -> String {
    let own = socket.local_addr().unwrap();
    let request = format!(
        "{method} sip:{NUMBER}@tandem SIP/2.0\r\nVia: SIP/2.0/UDP {own};branch=z9hG4bK{method}{number}\r\n\
         From: <sip:eve@tandem>;tag={number}\r\nTo: <sip:eve@tandem>\r\nCall-ID: {method}{number}.\r\nCSeq: 1 {method}\r\n\
         Contact: <sip:eve@{own}>\r\nContent-Length: 0\r\n\r\n"
    );
    socket.send_to(request.as_bytes(), to).unwrap();
    socket.set_read_timeout(Some(Duration::from_millis(PATIENCE_MS))).unwrap();
    let mut buffer = [0; 4_096];
    loop {
        let len = socket.recv(&mut buffer).unwrap();
        let answer = String::from_utf8_lossy(&buffer[..len]).into_owned();
        if answer.contains(&format!("Call-ID: {method}{number}."))
            && !answer.starts_with("SIP/2.0 1")
        {
            return answer;
        }
    }
}

// Goal: an address that sends too many REGISTERs or INVITEs gets 503 with Retry-After beyond its burst, with one line in the log
// and a count; a copy of a request that was let in gets its old answer; callers and phones at other addresses notice nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_flood_is_refused() {
    let mut lab = Lab::prepare();
    lab.put("sip", "invite_rate_max = 2\nregister_rate_max = 2");
    lab.cluster.found().await.unwrap();
    let mut center = Center::start_in(lab, 1, AnswerPolicy::answer_after(100), Shift::Ready).await;
    let (sip, metrics) = (center.lab.cluster.sip(0), center.lab.cluster.metrics(0));
    let [a, b, ..] = center.lab.cluster.plan().sites[0].address.octets();
    let socket = UdpSocket::bind((Ipv4Addr::new(a, b, 77, 1), 0)).unwrap();
    for (method, usual) in [("REGISTER", "SIP/2.0 401"), ("INVITE", "SIP/2.0 403")] {
        let began = Instant::now();
        let answers: Vec<String> =
            (0..100).map(|number| ask(&socket, sip, method, number)).collect();
        let (let_in, refused): (Vec<_>, Vec<_>) =
            answers.iter().partition(|it| it.starts_with(usual));
        let allowed = 20..=22 + 2 * began.elapsed().as_secs() as usize;
        assert!(allowed.contains(&let_in.len()), "{} were let in: {}", let_in.len(), answers[0]);
        assert!(
            refused.iter().all(|it| it.starts_with("SIP/2.0 503") && it.contains("Retry-After"))
        );
        assert!(ask(&socket, sip, method, 0).starts_with(usual));
        let (label, count) = (format!("method=\"{method}\""), Some(refused.len() as f64));
        until_is(&center.lab, metrics, "tandem_sip_rate_limited_total", &[&label], count).await;
    }
    let log = center.lab.log(0);
    let lines: Vec<&str> = log.lines().filter(|line| line.contains("sends too many")).collect();
    assert!(lines.len() == 2 && lines[0].contains(&format!("{a}.{b}.77.1")), "{log}");
    center.fill(1, 0).await;
    center.end_clean().await;
}

// Goal: backups come by themselves, can be read, and only the newest are kept, beside an operator's own; a folder that cannot be
// written is logged and counted, and the node goes on.
#[tokio::test(flavor = "multi_thread")]
async fn backups_come_by_themselves() {
    let mut lab = Lab::prepare();
    lab.put("backup", "every_hours = 0.001\nkeep = 2");
    let [good, bad] = [0, 1].map(|site| lab.cluster.places()[site].dir.join("data-backups"));
    fs::write(&bad, "a file in the folder's place").unwrap();
    lab.cluster.found().await.unwrap();
    json(&lab, &[0], &["cluster", "backup", "mine"]);
    let scheduled = || {
        let names =
            fs::read_dir(&good).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<String> = names.filter(|name| name.starts_with("scheduled-")).collect();
        names.sort();
        names
    };
    lab.cluster.until("there is one", async || Ok(!scheduled().is_empty())).await.unwrap();
    let first = scheduled().remove(0);
    let rotated =
        async || Ok(Some(scheduled()).is_some_and(|now| now.len() == 2 && now[0] > first));
    lab.cluster.until("the first has made room", rotated).await.unwrap();

    let of = |site, name| sum(&page(lab.cluster.metrics(site)), name, &[]).unwrap();
    let (last, failures) =
        ("tandem_backup_last_success_timestamp_seconds", "tandem_backup_failures_total");
    assert!(of(0, last) > 1.7e9 && of(0, failures) == 0.0);
    assert!(of(1, last) == 0.0 && of(1, failures) >= 1.0);
    assert!(lab.log(1).contains("a scheduled backup failed, and the node goes on"));
    lab.cluster.stop_node(0).unwrap();
    for name in [scheduled().pop().unwrap().as_str(), "mine"] {
        let text = said(&lab, &[1], &["cluster", "inspect", good.join(name).to_str().unwrap()]);
        assert!(text.starts_with("backup of node 1"), "{text}");
    }
    lab.end();
}

// Goal: `top` shows who waits where, follows changes in a terminal, ends with q and gives the terminal back; without a majority it
// says so and shows what is remembered.
#[tokio::test(flavor = "multi_thread")]
async fn top_shows_the_center() {
    let mut center = Center::start(1, AnswerPolicy::answer_after(100), Shift::Ready).await;
    center.fill(1, 2).await;
    let once = said(&center.lab, &[0], &["top"]);
    println!("{once}");
    assert!(
        once.contains("2 waiting") && once.contains("1 talking; 0 of 1 agents ready"),
        "{once}"
    );
    let row = once.lines().find(|line| line.contains("sales")).unwrap();
    assert_eq!(row.split_whitespace().skip(3).take(2).collect::<Vec<_>>(), ["1", "0/1"], "{once}");
    assert!(once.lines().all(|line| line.len() <= 80), "{once}");

    let cluster = &center.lab.cluster;
    let (node, certs) =
        (SocketAddr::new(cluster.sip(0).ip(), API_PORT), cluster.plan().dir.join("certs"));
    // `script` lends it a terminal; `timeout` bounds the reading below.
    let mut top = Command::new("timeout")
        .args([
            "60",
            "script",
            "--quiet",
            "--return",
            "--command",
            "\"$TANDEM\" top --every 1",
            "/dev/null",
        ])
        .env("TANDEM", programs().join("tandem"))
        .env("TANDEM_NODE", node.to_string())
        .env("TANDEM_CERTS", certs)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut keys, mut screen) = (top.stdin.take().unwrap(), top.stdout.take().unwrap());
    let mut until_shown = |words: &str| {
        let (mut shown, mut buffer) = (String::new(), [0; 4_096]);
        while !shown.contains(words) {
            let len = tokio::task::block_in_place(|| screen.read(&mut buffer)).unwrap();
            assert!(len > 0, "{words:?} is not in {shown:?}");
            shown += &String::from_utf8_lossy(&buffer[..len]);
        }
    };
    until_shown("2 waiting");
    center.caller(2).await;
    until_shown("3 waiting");
    for other in [1, 2] {
        center.lab.cluster.kill_node(other).unwrap();
    }
    until_shown("No node that answers hears a majority");
    keys.write_all(b"q").unwrap();
    until_shown("\u{1b}[?1049l");
    assert!(top.wait().unwrap().success());
    center.lab.cluster.end();
}

// Goal: both programs write completions that the shell can read, and a manual page for every command, without settings.
#[test]
fn completions_and_manual_pages() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().to_str().unwrap();
    let run = |program: &str, words: &[&str]| {
        let output = Command::new(programs().join(program)).args(words).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    };
    let script = dir.path().join("completions");
    fs::write(
        &script,
        [run("tandem", &["completions", "bash"]), run("tandem-relay", &["--completions", "bash"])]
            .concat(),
    )
    .unwrap();
    let completes = format!(
        "source {}; COMP_WORDS=(tandem site dr); COMP_CWORD=2; _tandem tandem dr site; echo $COMPREPLY; complete -p tandem-relay",
        script.display()
    );
    let output = Command::new("bash").args(["-c", &completes]).output().unwrap();
    assert!(output.status.success() && output.stdout.starts_with(b"drain\n"), "{output:?}");
    run("tandem", &["manual", "--to", folder]);
    run("tandem-relay", &["--manual", folder]);
    for name in ["tandem.1", "tandem-site-drain.1", "tandem-trace.1", "tandem-relay.1"] {
        assert!(
            fs::read_to_string(dir.path().join(name)).unwrap().contains(".SH SYNOPSIS"),
            "{name}"
        );
    }
}
