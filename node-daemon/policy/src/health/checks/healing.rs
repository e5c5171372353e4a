//! The records of self-healing: the next attempts, and what each node reports about its links, agents, disk and alerts.

use std::collections::BTreeMap;

use cib_model::records::{
    AlertFailure, DiskFailure, FailedStop, FencingRetry, NoFailback, Record, Retry, RetryState,
    StuckAgent,
};
use cib_model::self_healing::{OPTION, dead_links};
use cib_model::settings::ClusterOption;
use cib_text::without_number;
use policy_engine::status::{NodeState, Resource};

use super::resources::last_failure;
use super::{Cluster, JOURNAL, listed};
use crate::health::Severity::{Critical, Note, Warning};
use crate::health::{Code, Finding, STANDALONE};

/// Also completes the findings in `out` with what the cluster will try next.
pub(super) fn check(cluster: &Cluster<'_>, out: &mut Vec<Finding>) {
    for finding in out.iter_mut() {
        match finding.code {
            Code::ResourceBlocked => add_stop_retry(cluster, finding),
            Code::ResourceStopped
            | Code::ResourceNotPromoted
            | Code::ResourceDegraded
            | Code::FenceDevice
            | Code::OperationFailed => add_retry(cluster, finding),
            _ => {}
        }
    }
    out.extend(holds(cluster));
    out.extend(links(cluster));
    out.extend(stuck_agents(cluster));
    out.extend(disks(cluster));
    out.extend(alerts(cluster));
    out.extend(offer(cluster));
}

fn next_attempt(cluster: &Cluster<'_>, time: i64) -> String {
    match time.saturating_sub(cluster.facts.now.epoch()) {
        seconds @ 1.. => format!(" The next attempt is in {seconds} s."),
        _ => " The next attempt is due now.".to_owned(),
    }
}

/// What follows the failed fencing of a node, as a sentence with a leading space.
pub(super) fn fencing_retry(cluster: &Cluster<'_>, node: &str) -> Option<String> {
    let retry = FencingRetry::read(cluster.cib).find(|retry| retry.node == node)?;
    let limit = || {
        Some(format!(
            " The cluster has stopped trying, because of {}.",
            cluster.options.configured(ClusterOption::FencingMaxAttempts.name())?.0
        ))
    };
    retry.next_attempt.map(|time| next_attempt(cluster, time)).or_else(limit)
}

fn add_stop_retry(cluster: &Cluster<'_>, finding: &mut Finding) {
    let mut records = FailedStop::read(cluster.cib);
    if let Some(record) =
        records.find(|record| record.primitive == without_number(&finding.subject))
    {
        finding.reason += match (cluster.status.facts.fencing_enabled, record.retried_on.is_empty())
        {
            (false, _) => "",
            (true, true) => {
                " Its node is not fenced yet, because a related stop has just failed too, so all nodes may share the fault."
            }
            (true, false) => " Its node is not fenced, because the stop was part of a retry.",
        };
        finding.reason += " The stop is repeated until it succeeds.";
    }
}

fn add_retry(cluster: &Cluster<'_>, finding: &mut Finding) {
    let parts = cluster.typed.resource(&finding.subject).into_iter().flat_map(Resource::instances);
    let waiting = parts.filter(|part| part.managed);
    let retries = Retry::read(cluster.cib)
        .filter(|retry| waiting.clone().any(|part| part.primitive == retry.primitive));
    let time = |retry: &Retry| match retry.state {
        RetryState::Waiting { until: time } | RetryState::Running { since: time, .. } => time,
        RetryState::Prevented { .. } => i64::MAX,
    };
    let Some(retry) = retries.min_by_key(time) else { return };
    match &retry.state {
        RetryState::Prevented { obstacle } => {
            finding.reason += &format!(" The failures are kept, because {obstacle}.")
        }
        _ if finding.code == Code::OperationFailed => {}
        RetryState::Running { .. } => {
            if finding.code == Code::ResourceStopped {
                finding.severity = Critical;
            }
            finding.reason += " It has failed before, and is being retried.";
            finding.reason.extend(
                last_failure(cluster, &retry.primitive).map(|failure| format!(" {failure}")),
            );
        }
        RetryState::Waiting { until } => {
            // The scheduler's reason is only that failures ban the resource.
            finding.reason = last_failure(cluster, &retry.primitive)
                .unwrap_or(std::mem::take(&mut finding.reason))
                + &next_attempt(cluster, *until);
            *finding = finding.clone().fix(
                "To try at once",
                &[cluster.facts.program, "resource", "cleanup", &retry.primitive],
            );
        }
    }
}

fn holds(cluster: &Cluster<'_>) -> impl Iterator<Item = Finding> {
    let holds = NoFailback::read(cluster.cib).filter(|hold| hold.lead.is_none_or(|lead| lead > 0));
    let all = BTreeMap::from_iter(holds.map(|hold| (hold.resource, hold.home)));
    all.into_iter().map(|(id, node)| {
        let reason = "After failures on another node, it does not move back by itself. `resource move` moves it.";
        Finding::new(Note, Code::OperationFailed, &id, format!("Resource {id} stays on {node}"), reason)
    })
}

fn is_online(cluster: &Cluster<'_>, node: &str) -> bool {
    cluster.typed.node(node).is_some_and(|node| node.state == NodeState::Online)
}

fn links(cluster: &Cluster<'_>) -> Vec<Finding> {
    let dead = dead_links(cluster.cib, cluster.facts.now)
        .into_iter()
        .filter(|(_, link)| is_online(cluster, &link.node));
    let findings = dead.filter_map(|(id, link)| {
        let (node, name) = (&link.node, &link.link);
        let mut instances = cluster.typed.resource(id)?.instances().filter(|instance| !instance.is_disabled()).peekable();
        instances.peek()?;
        let (severity, reason) = match (instances.any(|instance| instance.nodes.contains(node)), cluster.options.flag(ClusterOption::SelfHealing)) {
            (false, _) => (Warning, "Clients could not reach the address there."),
            (true, true) => (Critical, "Clients cannot reach the address. It moves once a node with a working link can take it."),
            (true, false) => (Critical, "Clients cannot reach the address. It stays there, because self-healing is off."),
        };
        let finding = Finding::new(severity, Code::AddressLinkDown, id, format!("Link {name} of {id} is down on {node}"), reason);
        Some(finding.fix(format!("On {node}, show the link"), &["ip", "link", "show", "dev", name]))
    });
    findings.collect()
}

fn stuck_agents(cluster: &Cluster<'_>) -> impl Iterator<Item = Finding> {
    let stuck = StuckAgent::read(cluster.cib).filter(|agent| is_online(cluster, &agent.node));
    stuck.map(|StuckAgent { resource, node, description }| {
        let title = format!("An agent of {resource} on {node} cannot be killed");
        let reason =
            format!("Its {description} was killed, but waits in the kernel, usually for storage.");
        Finding::new(Critical, Code::AgentStuck, &resource, title, reason)
            .fix(format!("On {node}, see what it waits for"), &["ps", "-eo", "pid,stat,wchan,args"])
    })
}

fn disks(cluster: &Cluster<'_>) -> impl Iterator<Item = Finding> {
    let failing = DiskFailure::read(cluster.cib).filter(|disk| is_online(cluster, &disk.node));
    failing.map(|DiskFailure { node }| {
        let title = format!("Node {node} cannot save the configuration");
        let reason = "Its state disk is full, read-only or does not respond. Changes that are requested there fail.";
        Finding::new(Warning, Code::DiskFailing, &node, title, reason)
            .fix(format!("On {node}, read the log"), &JOURNAL)
    })
}

fn alerts(cluster: &Cluster<'_>) -> Vec<Finding> {
    let configured = cluster.configured("alerts").filter(|element| element.name() == "alert");
    let findings = configured.filter_map(|alert| {
        let id = alert.xml_id()?;
        let failures = AlertFailure::read(cluster.cib)
            .filter(|failure| failure.alert == id && is_online(cluster, &failure.node));
        let failures = Vec::from_iter(failures);
        let latest = failures.iter().max_by_key(|failure| failure.time)?;
        let nodes = listed(&Vec::from_iter(failures.iter().map(|failure| &failure.node)));
        let (title, reason) = (
            format!("Alert {id} was not delivered"),
            format!("It has failed on {nodes}: {}.", latest.reason),
        );
        Some(
            Finding::new(Warning, Code::AlertFailed, id, title, reason)
                .fix("Once the cause is fixed", &[cluster.facts.program, "alert", "test"]),
        )
    });
    findings.collect()
}

fn offer(cluster: &Cluster<'_>) -> Option<Finding> {
    let program = cluster.facts.program;
    let is_available = policy_engine::is_native(cluster.cib) && program != STANDALONE;
    let has_services = cluster.typed.instances().any(|instance| !instance.is_fence_device());
    (is_available && has_services && cluster.options.get(OPTION).is_none()).then(|| {
        let reason = "With it, a resource that has failed on all nodes is tried again. `self-healing off` hides this note.";
        Finding::new(Note, Code::NoSelfHealing, "cluster", "Self-healing is available", reason)
            .fix("Turn it on", &[program, "self-healing", "on"])
    })
}
