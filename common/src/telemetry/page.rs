//! The values that are read for one scrape.

use std::collections::HashSet;

use metrics::{Label, Recorder};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusRecorder};

use super::{Kind, Metric, Scope, metric::METADATA};

/// One reading of gauges and of counters that are kept elsewhere.
#[derive(Debug)]
pub struct Page {
    recorder: PrometheusRecorder,
    own: Vec<Label>,
    described: HashSet<&'static str>,
}

impl Page {
    /// An empty page. `own` labels the series of [`Scope::Process`].
    #[must_use]
    pub fn new(own: Vec<Label>) -> Self {
        Self { recorder: PrometheusBuilder::new().build_recorder(), own, described: HashSet::new() }
    }

    /// Sets a series. `values` are those of its labels, in their order. A counter drops fractions.
    pub fn set(&mut self, metric: &Metric, values: &[&str], value: f64) {
        if self.described.insert(metric.name) {
            metric.describe(&self.recorder);
        }
        let key = match metric.scope {
            Scope::Process => metric.key(&self.own, values),
            Scope::Cluster => metric.key(&[], values),
        };
        match metric.kind {
            Kind::Counter => self.recorder.register_counter(&key, &METADATA).absolute(value as u64),
            Kind::Gauge => self.recorder.register_gauge(&key, &METADATA).set(value),
            Kind::Histogram(_) => debug_assert!(false, "{} is observed, not read", metric.name),
        }
    }

    /// Sets a series to a whole number.
    pub fn number(&mut self, metric: &Metric, values: &[&str], number: u64) {
        self.set(metric, values, number as f64);
    }

    /// Sets a series to 1 or 0.
    pub fn flag(&mut self, metric: &Metric, values: &[&str], holds: bool) {
        self.number(metric, values, holds.into());
    }

    /// Sets a series in seconds from milliseconds.
    pub fn millis(&mut self, metric: &Metric, values: &[&str], ms: u64) {
        self.set(metric, values, ms as f64 / 1e3);
    }

    /// Sets a series in seconds from microseconds.
    pub fn micros(&mut self, metric: &Metric, values: &[&str], us: u64) {
        self.set(metric, values, us as f64 / 1e6);
    }

    /// Prometheus's text format.
    #[must_use]
    pub fn render(&self) -> String {
        self.recorder.handle().render()
    }
}
