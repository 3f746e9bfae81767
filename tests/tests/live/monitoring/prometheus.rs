//! Debian's Prometheus with the settings and rules of `deploy/prometheus`, and what its API says.

use std::{
    collections::BTreeSet,
    ffi::{OsStr, OsString},
    fs,
    net::SocketAddr,
    time::{Duration, Instant, SystemTime},
};

use anyhow::{Result, ensure};
use serde_json::Value;
use tandem_chaos::cluster::{LocalCluster, Process};

use super::{RULES, SETTINGS, read};
use crate::support::get;

/// Bounds a hang. The slowest fault is a caller who must wait for a minute.
const PATIENCE: Duration = Duration::from_secs(120);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// What every `for` becomes, and every window: some scrapes.
const FOR: &str = "2s";
pub(super) const WINDOW: &str = "6s";
/// What a window of hours becomes: room for some restarts.
const LONG_WINDOW: &str = "30s";
/// The hosts of the example.
const HOSTS: [&str; 3] = ["192.0.2.10", "192.0.2.20", "192.0.2.30"];
/// No alert fires or is about to, and not for want of data.
const QUIET: &str = "count(min_over_time(up[3s]) == 1) == 6 and count(tandem_node_current == 1) == 3 \
                     unless on () ALERTS";

/// It ends when it is dropped.
pub(super) struct Prometheus {
    process: Process,
    address: SocketAddr,
    /// When it was quiet for the first time, and for the last, as Unix time.
    began_s: f64,
    quiet_s: f64,
    fired: BTreeSet<&'static str>,
    /// Alerts that fired between two times of quiet.
    pub(super) cleared: BTreeSet<&'static str>,
}

impl Prometheus {
    /// Scrapes a cluster of three sites every second, and returns when all is quiet.
    pub(super) async fn start(cluster: &LocalCluster, address: SocketAddr) -> Self {
        let dir = cluster.plan().dir.join("prometheus");
        fs::create_dir(&dir).unwrap();
        let mut settings = read(SETTINGS).replace(": 15s", ": 1s");
        for (site, host) in HOSTS.iter().enumerate() {
            settings = settings.replace(host, &cluster.metrics(site).ip().to_string());
        }
        // An address of the example that stayed would be scraped.
        assert!(!settings.contains("192.0.2."), "{settings}");
        fs::write(dir.join("prometheus.yml"), settings).unwrap();
        fs::write(dir.join("alerts.yml"), shortened(&read(RULES))).unwrap();
        let options: [OsString; 3] = [
            format!("--config.file={}/prometheus.yml", dir.display()).into(),
            format!("--storage.tsdb.path={}/data", dir.display()).into(),
            format!("--web.listen-address={address}").into(),
        ];
        let options: Vec<&OsStr> = options.iter().map(OsString::as_os_str).collect();
        let process = Process::start("prometheus".as_ref(), &options, &dir.join("log"))
            .expect("Debian's package prometheus");
        let (fired, cleared) = Default::default();
        let mut this = Self { process, address, began_s: 0.0, quiet_s: 0.0, fired, cleared };
        this.until_quiet().await;
        this.began_s = this.quiet_s;
        this
    }

    fn ask(&self, path: &str) -> Result<Value> {
        let (status, body) = get(self.address, &format!("/api/v1/{path}"))?;
        assert_ne!(status, 400, "{path}: {body}");
        ensure!(status == 200, "{status}: {body}");
        Ok(serde_json::from_str::<Value>(&body)?["data"].take())
    }

    fn series(&self, path: &str) -> Result<Vec<Value>> {
        Ok(serde_json::from_value(self.ask(path)?["result"].take())?)
    }

    /// The series of a query now.
    pub(super) fn now(&self, query: &str) -> Result<Vec<Value>> {
        self.series(&format!("query?query={}", escaped(query)))
    }

    /// Whether a query had a number at any time of the run.
    pub(super) fn had_data(&self, query: &str) -> Result<bool> {
        let (query, start, end) = (escaped(query), self.began_s, now_s());
        let all =
            self.series(&format!("query_range?query={query}&start={start}&end={end}&step=1"))?;
        let points = all.iter().flat_map(|series| series["values"].as_array().unwrap());
        let mut numbers = points.map(|point| point[1].as_str().unwrap().parse::<f64>().unwrap());
        Ok(numbers.any(f64::is_finite))
    }

    /// The time of the run, as a window.
    pub(super) fn range(&self) -> String {
        since(self.began_s)
    }

    /// The names of all metrics that it has had.
    pub(super) fn metrics(&self) -> BTreeSet<String> {
        serde_json::from_value(self.ask("label/__name__/values").unwrap()).unwrap()
    }

    /// Waits until a look finds nothing amiss.
    pub(super) async fn until_well(&self, mut look: impl FnMut() -> Result<()>) {
        let began = Instant::now();
        while let Err(amiss) = look() {
            assert!(self.process.is_running(), "Prometheus has ended: see its log");
            let alerts = || self.now("ALERTS or up == 0").map(Value::from).unwrap_or_default();
            assert!(began.elapsed() < PATIENCE, "waited in vain: {amiss:#}\n{}", alerts());
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Waits until a query has a result.
    pub(super) async fn until(&self, query: &str) {
        self.until_well(|| {
            ensure!(!self.now(query)?.is_empty(), "no result of {query}");
            Ok(())
        })
        .await;
    }

    /// Waits until an alert with these labels has fired since all was quiet.
    pub(super) async fn until_fired(&mut self, alert: &'static str, labels: &str) {
        let series = format!(r#"ALERTS{{alertname="{alert}", alertstate="firing", {labels}}}"#);
        self.until_well(|| {
            let fired = self.now(&format!("count_over_time({series}[{}])", since(self.quiet_s)))?;
            ensure!(!fired.is_empty(), "{series} has not fired");
            Ok(())
        })
        .await;
        println!("{:>4.0} s  {alert} has fired", now_s() - self.began_s);
        self.fired.insert(alert);
    }

    /// Waits until these alerts fire, once each, and no other does or is about to. They are given by the alphabet.
    pub(super) async fn until_only(&self, expected: &[&str]) {
        self.until_well(|| {
            let all = self.now("ALERTS")?;
            let names = all.iter().map(|alert| alert["metric"]["alertname"].as_str().unwrap());
            let mut names: Vec<&str> = names.collect();
            names.sort_unstable();
            ensure!(names == expected, "{names:?} instead of {expected:?}");
            Ok(())
        })
        .await;
    }

    /// Waits until all alerts have cleared while all nodes and relays are scraped.
    pub(super) async fn until_quiet(&mut self) {
        self.until(QUIET).await;
        self.quiet_s = now_s();
        if !self.fired.is_empty() {
            println!("{:>4.0} s  all have cleared", self.quiet_s - self.began_s);
        }
        self.cleared.append(&mut self.fired);
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        // It may have ended by itself.
        self.process.kill().ok();
    }
}

fn now_s() -> f64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs_f64()
}

/// A window that reaches back to a Unix time.
fn since(time_s: f64) -> String {
    format!("{:.0}ms", ((now_s() - time_s) * 1e3).max(1.0))
}

fn escaped(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

/// Rules in which every `for` and every window is some seconds.
fn shortened(rules: &str) -> String {
    let line = |line: &str| {
        if let Some(indent) = line.split_once("for: ").filter(|parts| parts.0.trim().is_empty()) {
            return format!("{}for: {FOR}\n", indent.0);
        }
        let mut parts = line.split('[');
        let first = parts.next().unwrap_or_default();
        let window = |part: &str| match part.split_once(']') {
            Some((time, rest)) if time.starts_with(|first: char| first.is_ascii_digit()) => {
                format!("[{}]{rest}", if time.ends_with('h') { LONG_WINDOW } else { WINDOW })
            }
            _ => format!("[{part}"),
        };
        format!("{first}{}\n", parts.map(window).collect::<String>())
    };
    rules.lines().map(line).collect()
}

// Goal: rules are run with other times and nothing else: thresholds and words stay.
#[test]
fn only_times_are_shortened() {
    let rule = "  expr: rate(a[10m]) / rate(b{c=~\"[de]\"}[1h]) > 60\n  for: 5m\n  summary: asked for: 5m\n";
    let short = "  expr: rate(a[6s]) / rate(b{c=~\"[de]\"}[30s]) > 60\n  for: 2s\n  summary: asked for: 5m\n";
    assert_eq!(shortened(rule), short);
}
