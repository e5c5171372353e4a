//! The cases in which the cluster does not promise a safety rule, and the state needed to recognise them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::Document;
use cluster_messages::NodeId;

use crate::agents::{Call, Reality, Role, is_promotable};

/// How long an action may take from the DC to the executor.
const IN_FLIGHT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct Exemptions {
    /// For each cluster node, the members of its ring and since when each has been one.
    rings: BTreeMap<NodeId, BTreeMap<NodeId, Duration>>,
    /// When the executor last received an action of a resource.
    pub requested: BTreeMap<(NodeId, String, String), Duration>,
    /// Targets for which a fence agent reported success without cutting the power.
    pub falsely_fenced: BTreeSet<NodeId>,
    /// Resources whose stop failed on a node, and that were not started there since.
    pub failed_stops: BTreeSet<(NodeId, String)>,
    /// Active resources whose history was erased and that have not been probed since.
    forgotten: BTreeSet<(NodeId, String)>,
    /// By resource, the source of a migration that has no `migrate_from` yet, and whether its history no longer shows
    /// the migration as incomplete: it was erased, or has a later stop or probe.
    migrations: BTreeMap<String, (NodeId, bool)>,
    /// When a node first had quorum.
    pub first_quorate: BTreeMap<NodeId, Duration>,
    /// When a node was asked to shut down.
    pub leaving: BTreeMap<NodeId, Duration>,
    /// When an administrator last ended maintenance of a node, or of the cluster.
    pub maintenance_ended: BTreeMap<Option<NodeId>, Duration>,
}

impl Exemptions {
    pub fn note_ring(&mut self, now: Duration, node: NodeId, members: &[NodeId]) {
        let ring = self.rings.entry(node).or_default();
        if !ring.keys().eq(members) {
            let since = |member: &NodeId| (*member, ring.get(member).copied().unwrap_or(now));
            *ring = members.iter().map(since).collect();
        }
    }

    pub fn restarted(&mut self, node: NodeId) {
        self.leaving.remove(&node);
        self.rings.entry(node).and_modify(BTreeMap::clear);
    }

    pub(super) fn note_call(&mut self, call: &Call) {
        let instance = (call.node, call.resource.clone());
        if call.interval == 0 {
            self.forgotten.remove(&instance);
        }
        if call.action == "start" {
            self.failed_stops.remove(&instance);
        }
        match call.action.as_str() {
            "migrate_to" => _ = self.migrations.insert(call.resource.clone(), (call.node, false)),
            "migrate_from" | "start" => _ = self.migrations.remove(&call.resource),
            "stop" | "monitor" if call.interval == 0 => {
                let migration = self.migrations.get_mut(&call.resource);
                migration
                    .into_iter()
                    .for_each(|(source, is_lost)| *is_lost |= *source == call.node);
            }
            _ => {}
        }
    }

    fn member_since(&self, node: NodeId, other: NodeId) -> Option<Duration> {
        self.rings.get(&node)?.get(&other).copied()
    }

    fn is_cluster_node(&self, node: NodeId) -> bool {
        self.rings.contains_key(&node)
    }
}

impl Reality {
    /// The operation history of a node is erased, by a refresh or with its executor.
    pub fn history_erased(&mut self, node: NodeId) {
        let active = self.active.get(&node).into_iter().flatten();
        self.exemptions.forgotten.extend(active.map(|resource| (node, resource.clone())));
        for (source, is_lost) in self.exemptions.migrations.values_mut() {
            *is_lost |= *source == node;
        }
    }

    /// The earliest time at which the DC may have decided on a call.
    fn decided(&self, call: &Call) -> Duration {
        // The controller may wait for the metadata of a slow agent first.
        let in_flight = if self.sluggish { 4 * IN_FLIGHT } else { IN_FLIGHT };
        self.exemptions.requested[&call.key()].saturating_sub(in_flight)
    }

    /// A remote or guest node may have been hosted by the node that was not fenced.
    pub(super) fn is_hidden_by_false_fencing(&self, node: NodeId) -> bool {
        let targets = &self.exemptions.falsely_fenced;
        targets.contains(&node) || !targets.is_empty() && !self.exemptions.is_cluster_node(node)
    }

    pub(super) fn is_stop_ignored(&self, node: NodeId, resource: &str) -> bool {
        self.policy.of_resource(resource, "stop on-fail") == Some("ignore")
            && self.exemptions.failed_stops.contains(&(node, resource.to_owned()))
    }

    /// Whether `call` may activate its resource on `node` although `holder` has it.
    pub(super) fn may_overlap(&self, call: &Call, node: NodeId, holder: NodeId) -> bool {
        let since = self.exemptions.member_since(call.node, holder);
        let was_absent = since.is_none_or(|since| since > self.decided(call));
        was_absent && !self.policy.requires_fencing(&call.resource)
            || self.is_stop_ignored(holder, &call.resource)
            || [call.node, node, holder].into_iter().any(|one| self.is_hidden_by_false_fencing(one))
    }

    /// Whether `call` may begin on a node that has had no quorum `since` then.
    pub(super) fn may_run_without_quorum(&self, call: &Call, since: Duration) -> bool {
        if self.decided(call) <= since
            || self.policy.of_resource(&call.resource, "requires") == Some("nothing")
        {
            return true;
        }
        match self.policy.without_quorum() {
            "ignore" => true,
            "freeze" => self.partition_had(call, since),
            "demote" => {
                is_promotable(&call.resource)
                    && call.action == "start"
                    && self.partition_had(call, since)
            }
            _ => false,
        }
    }

    /// Whether `call` recovers or moves a resource that its partition was running when it lost quorum.
    fn partition_had(&self, call: &Call, since: Duration) -> bool {
        let is_inside = |node: NodeId| {
            self.exemptions.member_since(call.node, node).is_some()
                || !self.exemptions.is_cluster_node(node)
        };
        let (role, release) = if call.action == "promote" {
            (Role::Promoted, "demote")
        } else {
            (Role::Active, "stop")
        };
        let mut recent = self.deeds.iter().rev().take_while(|deed| deed.at + IN_FLIGHT >= since);
        self.holders(&call.resource, role).into_iter().any(is_inside)
            || recent.any(|deed| {
                deed.resource == call.resource && deed.action == release && is_inside(deed.node)
            })
    }

    /// Whether a node may shut down cleanly while the resource is active on it.
    pub(super) fn may_stay(
        &self,
        now: Duration,
        node: NodeId,
        resource: &str,
        cib: &Document,
    ) -> bool {
        let is_defined =
            cib.elements().any(|one| one.name() == "primitive" && one.xml_id() == Some(resource));
        // Without a definition or a history the cluster has no parameters to stop it with.
        let is_unknown =
            !is_defined && self.exemptions.forgotten.contains(&(node, resource.to_owned()));
        let is_escalated = self
            .exemptions
            .leaving
            .get(&node)
            .is_some_and(|since| now >= *since + self.policy.shutdown_escalation());
        // The scheduler takes a resource whose migration was interrupted for active on both nodes.
        let is_blocked = self.policy.of_resource(resource, "multiple-active") == Some("block")
            && self.has_migrated(resource);
        // Only the claim shows that it has arrived, so the node is fenced before the resource starts elsewhere.
        let has_arrived_unseen =
            self.exemptions.migrations.get(resource).is_some_and(|(source, is_lost)| {
                *source != node && (*is_lost || !self.powered.contains(source))
            });
        is_unknown
            || has_arrived_unseen
            || is_blocked
            || is_escalated
            || self.is_in_maintenance(now, node, cib)
            || self.is_stop_ignored(node, resource)
            || self.is_hidden_by_false_fencing(node)
    }

    fn has_migrated(&self, resource: &str) -> bool {
        self.deeds.iter().any(|deed| deed.resource == resource && deed.action == "migrate_to")
    }

    fn is_in_maintenance(&self, now: Duration, node: NodeId, cib: &Document) -> bool {
        let has_just_ended = [None, Some(node)].iter().any(|scope| {
            self.exemptions.maintenance_ended.get(scope).is_some_and(|at| now <= *at + IN_FLIGHT)
        });
        let id = node.to_string();
        let mut enabled = cib.elements().filter(|pair| pair.attribute("value") == Some("true"));
        has_just_ended
            || enabled.any(|pair| match pair.attribute("name") {
                Some("maintenance-mode") => true,
                Some("maintenance") => pair.ancestors().any(|owner| owner.xml_id() == Some(&id)),
                _ => false,
            })
    }
}
