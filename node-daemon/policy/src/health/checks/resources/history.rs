//! Failed operations and fail counts.

use std::collections::{BTreeMap, BTreeSet};

use cib_text::without_number;
use policy_engine::report::monitor::{Failure, failed_resource};

use crate::health::Severity::Warning;
use crate::health::checks::{Cluster, listed};
use crate::health::{Code, Finding};

pub(super) fn resource_of(failure: &Failure) -> &str {
    without_number(failed_resource(failure))
}

pub(super) fn failures<'c>(
    cluster: &'c Cluster<'_>,
    id: &'c str,
) -> impl Iterator<Item = &'c Failure> {
    cluster.status.details.failures.iter().filter(move |failure| resource_of(failure) == id)
}

pub(in crate::health::checks) fn last_failure(cluster: &Cluster<'_>, id: &str) -> Option<String> {
    let last = failures(cluster, id).max_by_key(|failure| failure.last_rc_change)?;
    Some(format!("The {} of {id} on {} failed: {}.", last.task, last.node, last.cause()))
}

pub(super) fn describe(failure: &Failure) -> String {
    format!("Its {} on {} failed: {}.", failure.task, failure.node, failure.cause())
}

/// Failures that count towards `migration-threshold`, of the primitives that have no other finding for them.
pub(super) fn past_failures(cluster: &Cluster<'_>, covered: &BTreeSet<&str>) -> Vec<Finding> {
    let details = &cluster.status.details;
    let mut counts: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    counts.extend(details.failures.iter().map(|failure| (resource_of(failure), Vec::new())));
    for ((id, node), count) in cluster.typed.fail_counts() {
        counts.entry(without_number(id)).or_default().push(format!("{count} on {node}"));
    }
    counts.retain(|id, _| !covered.contains(id));
    let findings = counts.into_iter().map(|(id, counts)| {
        let last = failures(cluster, id).max_by_key(|failure| failure.last_rc_change).map(describe);
        let counts = (!counts.is_empty()).then(|| format!("Fail count: {}.", listed(&counts)));
        let reason = last.into_iter().chain(counts).collect::<Vec<_>>().join(" ");
        let title = format!("Resource {id} has recorded failures");
        Finding::new(Warning, Code::OperationFailed, id, title, reason)
            .fix("Once the cause is fixed", &cleanup(cluster, id))
    });
    findings.collect()
}

pub(super) fn cleanup<'w>(cluster: &Cluster<'w>, id: &'w str) -> [&'w str; 4] {
    [cluster.facts.program, "resource", "cleanup", id]
}
