//! Records on each node when its server is writable. It uses neither the network nor the cluster's status.

use std::collections::BTreeMap;

use crate::postgresql::binaries;
use crate::{Machine, now};

/// The time of the sample, and the server's start time, in seconds since 1970. All machines have the host's clock.
const SAMPLE: &str = r"select extract(epoch from clock_timestamp()), extract(epoch from pg_postmaster_start_time())
    where not pg_is_in_recovery() \watch 0.1";

/// A promoted server stays writable until it exits, so its first and last samples bound one period.
#[derive(Debug)]
struct Period {
    first: f64,
    last: f64,
}

pub(super) fn install(node: &Machine) {
    let psql = format!("{}/psql -XqAt", binaries().display());
    let script = format!("while sleep 0.2; do echo '{SAMPLE}' | {psql}; done");
    super::record(node, "witness", "postgres", &script);
}

fn periods(node: &Machine) -> Vec<Period> {
    let text = std::fs::read_to_string(node.folder().join("witness.log")).unwrap();
    let mut servers = BTreeMap::new();
    for (at, server) in text.lines().filter_map(|line| line.split_once('|')) {
        let at = at.parse().unwrap();
        servers.entry(server).or_insert(Period { first: at, last: at }).last = at;
    }
    servers.into_values().collect()
}

/// Whether the node's server was writable in the last two seconds.
pub(super) fn is_writable(node: &Machine) -> bool {
    periods(node).iter().any(|period| period.last > now() as f64 / 1e9 - 2.0)
}

/// Panics if two servers were ever writable at once. Returns the number of writable periods.
pub(super) fn check(nodes: &[Machine]) -> usize {
    let named = nodes.iter().flat_map(|node| periods(node).into_iter().map(|it| (node.name(), it)));
    let mut all: Vec<_> = named.collect();
    all.sort_by(|a, b| a.1.first.total_cmp(&b.1.first));
    for pair in all.windows(2) {
        assert!(pair[0].1.last < pair[1].1.first, "two writable primaries: {pair:?}");
    }
    all.len()
}
