//! Nodes that cannot run resources.

use cib_model::records::{Record, StartupReason, StartupWait};
use cib_model::settings::hold::Holder;
use cib_model::settings::{ClusterOption, Settings};
use policy_engine::report::monitor::NoQuorumPolicy;
use policy_engine::report::snapshot::NodeStatus;
use policy_engine::status::{Node, NodeKind, NodeState};

use super::{Cluster, JOURNAL, counted, fencing, quorum};
use crate::health::Severity::{Critical, Warning};
use crate::health::{Code, Facts, FenceState, Finding};

/// `crm_mon` hides attributes whose names start with `#`.
const HEALTH: &str = "//nvpair[starts-with(@name,\"#health\")]";

pub(super) fn check(cluster: &Cluster<'_>, out: &mut Vec<Finding>) {
    let all = cluster.typed.nodes().iter().zip(&cluster.status.snapshot.nodes);
    for (node, details) in all.filter(|(node, _)| node.kind != NodeKind::Guest) {
        out.extend(membership(cluster, node, details.shutdown));
        out.extend(mode(cluster, details));
    }
}

/// Without guest nodes, which are assessed through the resources that launch them.
fn own_nodes<'c>(cluster: &'c Cluster<'_>) -> impl Iterator<Item = &'c Node> {
    cluster.typed.nodes().iter().filter(|node| node.kind != NodeKind::Guest)
}

fn is_member(node: &Node) -> bool {
    matches!(node.state, NodeState::Online | NodeState::Pending)
}

/// The absent nodes of `corosync.conf` that the CIB does not report as such.
pub(super) fn check_absent(facts: &Facts, cluster: Option<&Cluster<'_>>, out: &mut Vec<Finding>) {
    let nodes = facts.membership.known().into_iter().flat_map(|membership| &membership.nodes);
    for node in nodes.filter(|node| node.votes.is_none()) {
        let mut recorded = cluster.into_iter().flat_map(own_nodes);
        if !recorded.any(|n| n.name.eq_ignore_ascii_case(&node.name) && !is_member(n)) {
            out.push(offline(&node.name, "It is in corosync.conf, but not in this partition."));
        }
    }
}

fn offline(name: &str, reason: &str) -> Finding {
    Finding::new(Warning, Code::NodeOffline, name, format!("Node {name} is offline"), reason)
        .fix(format!("On {name}"), &["systemctl", "start", "understudy"])
}

fn membership(cluster: &Cluster<'_>, node: &Node, is_leaving: bool) -> Option<Finding> {
    let name = node.name.as_str();
    let mut voters = cluster.facts.membership.known().into_iter().flat_map(|all| &all.nodes);
    let votes = voters.any(|voter| voter.name.eq_ignore_ascii_case(name) && voter.votes.is_some());
    let pending = |state: &str, reason: &str| {
        Finding::new(Warning, Code::NodePending, name, format!("Node {name} is {state}"), reason)
            .fix(format!("If this lasts, read the log on {name}"), &JOURNAL)
    };
    Some(match node.state {
        NodeState::Unclean => unclean(cluster, name),
        NodeState::Pending => pending("joining", "The DC has not admitted it yet."),
        NodeState::Online if is_leaving => {
            pending("shutting down", "It leaves once its resources have stopped.")
                .fix("If this lasts, see which are left", &["crm_mon", "-1", "--inactive"])
        }
        NodeState::Online => return None,
        _ if node.kind == NodeKind::Remote => {
            offline(name, "Its connection resource is not running.")
                .fix(format!("On {name}"), &["systemctl", "start", "pacemaker_remote"])
        }
        _ if votes => {
            offline(name, "Its messaging runs and votes, but its resource manager does not.")
        }
        _ => offline(name, "It was shut down or fenced, is unreachable, or has never joined."),
    })
}

fn unclean(cluster: &Cluster<'_>, name: &str) -> Finding {
    let facts = &cluster.status.facts;
    let finding = |reason: &str| {
        Finding::new(Critical, Code::NodeUnclean, name, format!("Node {name} is unclean"), reason)
    };
    if !facts.fencing_enabled {
        return finding("Fencing is disabled, so it may still be running resources.")
            .fix(format!("Read the log on {name}"), &JOURNAL);
    }
    let program = cluster.facts.program;
    if let Some(wait) = StartupWait::read(cluster.cib).find(|wait| wait.node == name) {
        let cause = match wait.reason {
            StartupReason::NewCluster => "this new cluster has never started anything",
            StartupReason::AllStopped => "stop-all-resources is set",
        };
        let reason = format!(
            "It has not been seen since the cluster started, and is not fenced while {cause}. No resource starts until it \
             joins, is fenced with `{program} node fence {name}`, or is confirmed down."
        );
        let advice = format!("After you have verified that {name} is powered off");
        let severity = if wait.reason == StartupReason::AllStopped { Warning } else { Critical };
        return Finding { severity, ..finding(&reason) }
            .fix(advice, &[program, "node", "confirm-down", name]);
    }
    let history = cluster.facts.fencing.known().into_iter().flatten();
    let own = history.filter(|op| op.target.eq_ignore_ascii_case(name) && op.action != "on");
    let (pending, completed): (Vec<_>, Vec<_>) =
        own.map(|op| &op.state).partition(|state| **state == FenceState::Pending);
    let failure = match completed.first() {
        Some(FenceState::Failed(Some(cause))) => {
            Some(format!(" The last attempt failed: {cause}."))
        }
        Some(FenceState::Failed(None)) => {
            Some(" The last attempt failed. `why` shows the fence agent's error.".to_owned())
        }
        _ => None,
    };
    // The CIB may still have the quorum of an earlier membership.
    let quorate = facts.quorate && cluster.facts.membership.known().is_none_or(|it| it.quorate);
    let needs_quorum = !quorate && facts.no_quorum_policy != NoQuorumPolicy::Ignore;
    let progress = match (pending.is_empty(), needs_quorum) {
        (false, _) => " Fencing is in progress.",
        (true, true) => " This partition has no quorum.",
        (true, false) => "",
    };
    let reason = format!(
        "Its resources cannot be recovered until it is fenced.{progress}{}",
        failure.as_deref().unwrap_or_default()
    );
    let is_paused = failure.is_some() && progress.is_empty();
    let next = super::healing::fencing_retry(cluster, name).filter(|_| is_paused);
    let finding = finding(&(reason + &next.unwrap_or_default()));
    if needs_quorum {
        return finding.fix(
            "Restore quorum first. Show the votes",
            &quorum::ring_status(cluster.facts.program),
        );
    }
    if failure.is_none() && !fencing::has_no_means(cluster) {
        return finding
            .fix("Follow its fencing", &["stonith_admin", "--history", name, "--verbose"]);
    }
    let advice = format!(
        "Repair fencing. As a last resort, after you have verified that {name} is powered off"
    );
    finding.fix(advice, &[cluster.facts.program, "node", "confirm-down", name])
}

fn mode(cluster: &Cluster<'_>, node: &NodeStatus) -> Option<Finding> {
    let name = node.name.as_str();
    let finding = |code, state: &str, reason: &str| {
        Finding::new(Warning, code, name, format!("Node {name} is {state}"), reason)
    };
    let program = cluster.facts.program;
    let end = |finding: Finding, noun, verb| {
        finding.fix("When the work is done", &[program, noun, verb, name])
    };
    let is_rolled = || {
        let source = Settings::at(cluster.cib, cluster.facts.now).node(name).source("standby");
        source.and_then(Holder::of) == Some(Holder::Roll)
            && cluster.options.get(super::ROLL_SUMMARY).is_some()
    };
    Some(match node {
        NodeStatus { maintenance: true, .. } => {
            let reason = "Its resources are neither monitored nor recovered.";
            end(finding(Code::Maintenance, "in maintenance", reason), "maintenance", "off")
        }
        NodeStatus { standby_onfail: true, .. } => {
            finding(Code::NodeStandby, "in standby", "An operation with on-fail=standby failed.")
                .fix("Once the cause is fixed", &[program, "resource", "cleanup", "--node", name])
        }
        NodeStatus { standby: true, .. } if is_rolled() => finding(
            Code::NodeStandby,
            "in standby",
            "A roll holds it, and ends the standby when it goes on or is aborted.",
        )
        .fix("Show the roll", &[program, "roll", "--status"]),
        // The scheduler also puts a joining node in standby.
        NodeStatus { standby: true, pending: false, .. } => end(
            finding(Code::NodeStandby, "in standby", "It may not run resources."),
            "node",
            "online",
        ),
        NodeStatus { online: true, health: "red", .. } => finding(
            Code::NodeUnhealthy,
            "unhealthy",
            "Its #health attributes ban resources from it.",
        )
        .fix("Show the attributes", &["cibadmin", "--query", "--xpath", HEALTH]),
        _ => return None,
    })
}

pub(super) fn summary(facts: &Facts, cluster: Option<&Cluster<'_>>) -> Option<String> {
    let membership = facts.membership.known();
    let name = cluster.and_then(|cluster| cluster.options.text(ClusterOption::ClusterName));
    let name = name.or_else(|| membership?.cluster.as_deref());
    let mut parts: Vec<String> = name.map(str::to_owned).into_iter().collect();
    if let Some(cluster) = cluster {
        let online = own_nodes(cluster).filter(|node| is_member(node)).count();
        parts.push(format!("{online} of {} online", counted(own_nodes(cluster).count(), "node")));
        parts.extend(cluster.status.facts.dc.as_ref().map(|dc| format!("DC {}", dc.name)));
    } else {
        let nodes = &membership?.nodes;
        let members = nodes.iter().filter(|node| node.votes.is_some()).count();
        parts.push(format!("{members} of {} in this partition", counted(nodes.len(), "node")));
    }
    parts.extend(membership.map(|membership| format!("seen from {}", membership.local)));
    Some(parts.join(", "))
}
