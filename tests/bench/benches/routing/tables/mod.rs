//! What the steps of a call cost in the whole machine when its other tables are nearly full, beside a small center.

mod cluster;
mod filling;

use tandem_bench::{
    clock::{cpu_time, per},
    report::{Bound, Report, number},
};

use self::cluster::Cluster;

const RATIO_MAX: f64 = 1.3;
const BLOCKS: usize = 15;
const PER_BLOCK: usize = 300;

/// A name, and all log entries of one such thing.
type Case = (&'static str, fn(&mut Cluster));

const CASES: [Case; 3] = [
    ("a call", Cluster::take_call),
    ("an outgoing call", Cluster::call_out),
    ("a REGISTER", Cluster::register),
];

pub(crate) fn run(report: &mut Report) {
    report.heading("Calls beside full tables");
    let (mut small, mut large) = (Cluster::found(), Cluster::found());
    filling::fill(&mut large);
    small.open();
    large.open();
    let mut rows = Vec::new();
    for (what, case) in CASES {
        let (mut small_ns, mut large_ns) = (f64::MAX, f64::MAX);
        // They take turns, so that whatever else the machine does meets both.
        for _ in 0..BLOCKS {
            small_ns = small_ns.min(block_ns(&mut small, case));
            large_ns = large_ns.min(block_ns(&mut large, case));
        }
        let ratio = large_ns / small_ns;
        let numbers = [small_ns / 1e3, large_ns / 1e3, ratio].map(number);
        rows.push([vec![what.to_owned()], numbers.to_vec()].concat());
        report.judge(
            &format!("{what} beside full tables"),
            ratio,
            Bound::AtMost,
            RATIO_MAX,
            "times",
        );
    }
    report.table(&["", "small center: µs", "tables at 90 %: µs", "times"], &rows);
}

fn block_ns(cluster: &mut Cluster, case: fn(&mut Cluster)) -> f64 {
    let began = cpu_time();
    for _ in 0..PER_BLOCK {
        case(cluster);
    }
    per(cpu_time() - began, PER_BLOCK)
}
