//! The safety rules that are checked at every agent call. Their exceptions are in [`exemptions`].

mod claims;
mod dependencies;
mod exemptions;
mod policy;

use std::time::Duration;

use cib_model::Document;
use cluster_messages::NodeId;

pub use claims::assert_claimed;
pub use dependencies::Dependencies;
pub use exemptions::Exemptions;
pub use policy::Policy;

use crate::agents::{Call, Reality, Role, is_promotable};

fn is_clone(resource: &str) -> bool {
    resource.contains(':') || resource.starts_with("clone") || is_promotable(resource)
}

impl Reality {
    /// Checks ordering and quorum when an agent starts.
    pub fn check_call(&mut self, at: Duration, call: &Call) {
        let (node, resource, action) = (call.node, call.resource.as_str(), call.action.as_str());
        self.exemptions.note_call(call);
        let is_active = |other: &str| self.holds(node, other, Role::Active);
        if let Some((first, then)) = self.dependencies.begin(node, resource, action, is_active)
            && !self.is_hidden_by_false_fencing(node)
        {
            self.violations.push(format!(
                "{at:?}: order broken by {action} of {resource} on node {node}: {then} needs {first}"
            ));
        }
        if matches!(action, "start" | "promote" | "migrate_to")
            && let Some(since) = self.without_quorum.get(&node)
            && !self.may_run_without_quorum(call, *since)
        {
            let text = format!("{at:?}: {action} of {resource} on node {node} without quorum");
            self.violations.push(text);
        }
    }

    /// Checks that no other node holds the role that `call` gives the resource on `node`.
    pub fn check_exclusion(&mut self, at: Duration, call: &Call, node: NodeId, role: Role) {
        let resource = call.resource.as_str();
        if role == Role::Active && (is_clone(resource) || self.clones.contains(resource)) {
            return;
        }
        let conflicts = |holder: &NodeId| *holder != node && !self.may_overlap(call, node, *holder);
        let live: Vec<NodeId> =
            self.holders(resource, role).into_iter().filter(conflicts).collect();
        let lost = self.lost.iter().filter(|(_, other, held)| other == resource && *held == role);
        let lost: Vec<NodeId> = lost.map(|(holder, ..)| *holder).filter(conflicts).collect();
        let action = if call.action == "migrate_to" { "arrival" } else { &call.action };
        let event = format!("{at:?}: double {action} of {resource} on node {node}");
        if !live.is_empty() {
            self.violations.push(format!("{event} while it is active on {live:?}"));
        }
        if !lost.is_empty() {
            self.violations.push(format!("{event}; {lost:?} had it and was not fenced"));
        }
    }

    /// The resources that a node should have stopped before it shut down cleanly.
    pub fn left_behind(&self, now: Duration, node: NodeId, cib: &Document) -> Vec<String> {
        let active = self.active.get(&node).into_iter().flatten();
        active.filter(|resource| !self.may_stay(now, node, resource, cib)).cloned().collect()
    }
}
