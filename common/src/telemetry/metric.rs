//! The declaration of a metric, and counting by it.

use std::sync::OnceLock;

use metrics::{Counter, Gauge, Key, Label, Level, Metadata, Recorder};
use metrics_exporter_prometheus::{BuildError, Matcher, PrometheusBuilder, PrometheusRecorder};

/// What is counted in this process. Empty while metrics are off: counting then costs one look at it.
static COUNTED: OnceLock<PrometheusRecorder> = OnceLock::new();

pub(super) static METADATA: Metadata<'static> = Metadata::new("tandem", Level::INFO, None);

/// Prometheus's type of a metric.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Kind {
    /// It only rises, from 0 at the start of the process.
    Counter,
    /// Its value now.
    Gauge,
    /// Observations, counted in buckets with these upper bounds.
    Histogram(&'static [f64]),
}

/// Whom a metric describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The process that serves it; its series carry the name and the site of that process.
    Process,
    /// The replicated state; every node serves the same series.
    Cluster,
}

/// One metric.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Metric {
    /// Its name, with the unit last.
    pub name: &'static str,
    pub kind: Kind,
    /// Whom it describes.
    pub scope: Scope,
    /// The names of its own labels.
    pub labels: &'static [&'static str],
    /// What it means and how it is calculated.
    pub help: &'static str,
}

/// Metrics that stand under one heading in the documentation.
#[derive(Debug, Clone, Copy)]
pub struct Group {
    /// The heading.
    pub title: &'static str,
    pub metrics: &'static [Metric],
}

/// Declares a [`Group`](crate::telemetry::Group) of metrics, and a constant for each.
#[macro_export]
macro_rules! declare {
    ($group:ident, $title:literal, $scope:ident {
        $($constant:ident: $kind:ident $(($buckets:expr))? $name:literal [$($label:ident),*] $help:literal;)*
    }) => {
        $(
            #[doc = concat!("`", $name, "`")]
            #[allow(unreachable_pub, reason = "a private module may declare metrics too")]
            pub const $constant: $crate::telemetry::Metric = $crate::telemetry::Metric {
                name: $name,
                kind: $crate::telemetry::Kind::$kind $(($buckets))?,
                scope: $crate::telemetry::Scope::$scope,
                labels: &[$(stringify!($label)),*],
                help: $help,
            };
        )*
        #[doc = $title]
        #[allow(unreachable_pub, reason = "as above")]
        pub const $group: $crate::telemetry::Group =
            $crate::telemetry::Group { title: $title, metrics: &[$($constant),*] };
    };
}

impl Metric {
    /// Counts one more. `values` are those of its labels, in their order.
    pub fn count(&self, values: &[&str]) {
        self.add(values, 1);
    }

    /// Counts `more`. Adding 0 makes the series exist, so that a rate sees its first step.
    pub fn add(&self, values: &[&str], more: u64) {
        self.counter(values).increment(more);
    }

    /// One series, for who counts it often: finding it costs more than counting.
    pub fn counter(&self, values: &[&str]) -> Counter {
        let register = |recorder: &PrometheusRecorder| {
            recorder.register_counter(&self.key(&[], values), &METADATA)
        };
        COUNTED.get().map_or_else(Counter::noop, register)
    }

    /// Adds one observation to a histogram.
    pub fn observe(&self, values: &[&str], observed: f64) {
        if let Some(recorder) = COUNTED.get() {
            recorder.register_histogram(&self.key(&[], values), &METADATA).record(observed);
        }
    }

    /// Makes a histogram exist before its first observation.
    pub fn announce(&self, values: &[&str]) {
        if let Some(recorder) = COUNTED.get() {
            drop(recorder.register_histogram(&self.key(&[], values), &METADATA));
        }
    }

    /// A gauge that keeps its value until it is set again.
    pub fn gauge(&self, values: &[&str]) -> Gauge {
        let register = |recorder: &PrometheusRecorder| {
            recorder.register_gauge(&self.key(&[], values), &METADATA)
        };
        COUNTED.get().map_or_else(Gauge::noop, register)
    }

    pub(super) fn key(&self, first: &[Label], values: &[&str]) -> Key {
        debug_assert_eq!(self.labels.len(), values.len(), "the labels of {}", self.name);
        let own = self.labels.iter().zip(values);
        let own = own.map(|(label, value)| Label::new(*label, (*value).to_owned()));
        Key::from_parts(self.name, first.iter().cloned().chain(own).collect::<Vec<_>>())
    }

    pub(super) fn describe(&self, recorder: &PrometheusRecorder) {
        let (name, help) = (self.name.into(), self.help.into());
        match self.kind {
            Kind::Counter => recorder.describe_counter(name, None, help),
            Kind::Gauge => recorder.describe_gauge(name, None, help),
            Kind::Histogram(_) => recorder.describe_histogram(name, None, help),
        }
    }
}

/// False while metrics are off: what is counted then goes nowhere.
#[must_use]
pub fn is_counting() -> bool {
    COUNTED.get().is_some()
}

/// Begins to count in this process. `own` labels every series.
pub(super) fn begin_counting(
    groups: &[Group],
    own: &[Label],
) -> Result<&'static PrometheusRecorder, BuildError> {
    let metrics = || groups.iter().flat_map(|group| group.metrics);
    let mut builder = PrometheusBuilder::new();
    for label in own {
        builder = builder.add_global_label(label.key(), label.value());
    }
    for metric in metrics() {
        if let Kind::Histogram(bounds) = metric.kind {
            builder = builder.set_buckets_for_metric(Matcher::Full(metric.name.into()), bounds)?;
        }
    }
    let recorder = COUNTED.get_or_init(|| builder.build_recorder());
    metrics().for_each(|metric| metric.describe(recorder));
    Ok(recorder)
}
