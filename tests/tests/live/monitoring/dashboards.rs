//! The dashboards of `deploy/grafana`, asked as Grafana would ask them.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::{
    RULES, alerts, names_in,
    prometheus::{Prometheus, WINDOW},
    read,
};

const FOLDER: &str = "deploy/grafana/dashboards";

fn dashboards() -> Vec<Value> {
    let parsed = |name| serde_json::from_str(&read(&format!("{FOLDER}/{name}.json"))).unwrap();
    names_in(FOLDER).into_iter().map(parsed).collect()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn queries(dashboard: &Value) -> impl Iterator<Item = &str> {
    let targets = list(&dashboard["panels"]).iter().flat_map(|panel| list(&panel["targets"]));
    targets.map(|target| text(&target["expr"]))
}

/// The metrics in a query. Their names have an underscore, and those of labels have none.
fn metrics_in(query: &str) -> BTreeSet<String> {
    let outside_quotes = query.split('"').step_by(2).collect::<Vec<_>>().join(" ");
    let in_word = |letter: char| letter.is_ascii_alphanumeric() || "_$(".contains(letter);
    let spaced = outside_quotes.replace('(', "( ");
    let words = spaced.split(|letter| !in_word(letter));
    let is_metric = |word: &&str| word.contains('_') && !word.contains(['$', '(']);
    words.filter(is_metric).map(str::to_owned).collect()
}

/// A dashboard's queries, with what its variables are when it is opened.
fn as_opened(dashboard: &Value, prometheus: &Prometheus) -> Result<Vec<String>> {
    let mut values = vec![
        ("$__rate_interval".to_owned(), WINDOW.to_owned()),
        ("$__range".to_owned(), prometheus.range()),
    ];
    let filled = |query: &str, values: &[(String, String)]| {
        values.iter().fold(query.to_owned(), |query, (name, value)| query.replace(name, value))
    };
    let variables = list(&dashboard["templating"]["list"]);
    for variable in variables.iter().filter(|variable| variable["type"] == "query") {
        let query = filled(text(&variable["query"]), &values);
        let inner = query.strip_prefix("label_values(").and_then(|rest| rest.strip_suffix(')'));
        let (series, label) = inner.and_then(|inner| inner.rsplit_once(", ")).unwrap();
        let series = prometheus.now(series)?;
        let first = series.first().and_then(|series| series["metric"][label].as_str());
        let first = first.with_context(|| format!("no value of {query}"))?;
        let value = variable["allValue"].as_str().unwrap_or(first);
        values.push((format!("${}", text(&variable["name"])), value.to_owned()));
    }
    Ok(queries(dashboard).map(|query| filled(query, &values)).collect())
}

/// Waits until every query has had data in this run; then all metrics that queries and rules name must have been served.
pub(super) async fn until_all_have_data(prometheus: &Prometheus) {
    let dashboards = dashboards();
    for dashboard in &dashboards {
        let all_have_data = || {
            let mut empty = Vec::new();
            for query in as_opened(dashboard, prometheus)? {
                if !prometheus.had_data(&query)? {
                    empty.push(query);
                }
            }
            ensure!(empty.is_empty(), "{} has no data of {empty:#?}", dashboard["title"]);
            Ok(())
        };
        prometheus.until_well(all_have_data).await;
    }
    for planted in ["tandem_queue_wating", "0 * tandem_queue_waiting / 0"] {
        assert!(!prometheus.had_data(planted).unwrap(), "{planted}");
    }

    assert_served(prometheus, |metric| !metric.starts_with(OF_STORAGES));
}

/// These metrics exist only in a cluster with a storage, so the test of its alert checks them.
pub(super) const OF_STORAGES: &str = "tandem_storage_";

/// One side of an `or` or `unless` may be misspelt, and the query have data.
pub(super) fn assert_served(prometheus: &Prometheus, is_chosen: impl Fn(&str) -> bool) {
    let (dashboards, rules) = (dashboards(), read(RULES));
    let expressions = alerts(&rules).map(|(_, rule)| rule.split_once("labels:").unwrap().0);
    let all: Vec<&str> = dashboards.iter().flat_map(queries).chain(expressions).collect();
    let named: BTreeSet<String> =
        all.iter().flat_map(|query| metrics_in(query)).filter(|metric| is_chosen(metric)).collect();
    assert!(!named.is_empty());
    let served = prometheus.metrics();
    let unknown: Vec<&String> = named.difference(&served).collect();
    assert!(unknown.is_empty(), "no program serves {unknown:?}");
    println!("{} queries and rules name {} metrics", all.len(), named.len());
}

// Goal: metrics are told from functions, labels, texts and Grafana's variables.
#[test]
fn metrics_are_found_in_queries() {
    let query = r#"sum by (le) (max_over_time(a_b{c="d_e"}[$__range])) unless on (f) g_h > 1"#;
    assert_eq!(metrics_in(query), BTreeSet::from(["a_b".to_owned(), "g_h".to_owned()]));
}

// Goal: each of the five dashboards links to the others and lets its data source be chosen, and every panel says what it
// shows, and in which unit.
#[test]
fn panels_explain_themselves() {
    let dashboards = dashboards();
    let ids: BTreeSet<&str> = dashboards.iter().map(|dashboard| text(&dashboard["uid"])).collect();
    assert_eq!(ids.len(), 5);
    for dashboard in &dashboards {
        assert_eq!(dashboard["links"][0]["tags"], dashboard["tags"]);
        assert_eq!(dashboard["templating"]["list"][0]["name"], "datasource");
        for panel in list(&dashboard["panels"]) {
            let shown = &panel["fieldConfig"]["defaults"];
            assert!(shown["unit"].is_string() || shown["mappings"].is_array(), "{panel}");
            assert!(text(&panel["description"]).ends_with('.'), "{panel}");
            assert_eq!(panel["datasource"]["uid"], "${datasource}", "{panel}");
        }
    }
}
