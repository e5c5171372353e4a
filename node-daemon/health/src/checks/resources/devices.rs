//! Nodes that cannot be fenced because their fence devices have failed.

use cluster_infrastructure::{Fencers, Reach};
use policy_engine::forecast::infrastructure::{Decision, FenceRequest};
use policy_engine::status::{NodeKind, State};

use super::history::{cause, failures};
use crate::Severity::Critical;
use crate::checks::Cluster;
use crate::{Code, Finding};

/// A device that has failed and runs nowhere is taken to fail on every node.
pub(super) fn unfenceable(cluster: &Cluster<'_>) -> Vec<Finding> {
    let (status, facts) = (&cluster.typed, cluster.facts);
    let targets = || status.nodes().iter().filter(|node| node.kind != NodeKind::Guest);
    let members = || targets().filter(|node| node.kind == NodeKind::Cluster).map(|it| &it.name);
    let mut tested = facts.environment.clone();
    for id in status.instances().filter(|it| it.is_fence_device()).map(|it| &it.primitive) {
        let last = failures(cluster, id).max_by_key(|failure| failure.last_rc_change);
        let is_down = status.resource(id).is_some_and(|it| it.state() != State::Running);
        let Some(last) = last.filter(|_| is_down) else { continue };
        let reason = format!("the {} of {id} on {} failed: {}", last.task, last.node, cause(last));
        for target in targets() {
            let keys = members().map(|node| (node.clone(), id.clone(), target.name.clone()));
            tested.devices.extend(keys.map(|key| (key, Reach::Fails(reason.clone()))));
        }
    }
    if tested == facts.environment || !cluster.status.facts.fencing_enabled {
        return Vec::new();
    }
    let fencers = [&facts.environment, &tested].map(|it| Fencers::read(cluster.cib, facts.now, it));
    let findings = targets().filter_map(|node| {
        let target = node.name.as_str();
        let members = &Vec::from_iter(members().filter(|it| *it != target).cloned());
        let request = FenceRequest { target, action: "off", members, has_quorum: true };
        let [configured, actual] = fencers.each_ref().map(|it| it.fence(&request).answer.decision);
        // A fault of the configuration has its own finding.
        let (true, Decision::No(reason)) = (configured.is_possible(), actual) else { return None };
        let title = format!("Node {target} cannot be fenced");
        let reason = format!("If it is lost, its resources are not recovered, because {reason}.");
        let finding = Finding::new(Critical, Code::UnfenceableNode, target, title, reason);
        Some(finding.fix("Test the devices", &[facts.program, "drill"]))
    });
    findings.collect()
}
