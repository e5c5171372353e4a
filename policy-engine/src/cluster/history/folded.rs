//! Most of a large status is one probe for each resource on each node where it has never run. Simulations that schedule
//! the same cluster many times replace those histories with one mark on the node, which [`apply`] reads.

use cib_model::{Element, ElementId};
use foldhash::HashSet;

use super::entry::{Entry, rc, status::DONE};
use super::{definition_changes, state, status};
use crate::cluster::Cluster;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;

/// An attribute of `lrm_resources`: each plain primitive without a history here was probed, and did not run. It is no XML
/// name, so no input can have it.
pub const MARK: &str = "probes are folded";

/// Whether a probe that finds it stopped has no other effect than [`apply`].
fn is_plain(cluster: &Cluster<'_>, r: ResourceId) -> bool {
    let resource = cluster.resource(r);
    let flags = resource.flags;
    resource.is_primitive()
        && resource.parent.is_none_or(|it| {
            cluster.resource(it).is_group() && cluster.resource(it).parent.is_none()
        })
        && !(flags.removed || flags.remote_connection || flags.fence_device)
        && resource.launcher.is_none()
        && resource.launched.is_empty()
        && resource.provider.is_none_or(|it| !cib_text::rust::is_provider(it))
}

fn plain(cluster: &Cluster<'_>) -> Vec<ResourceId> {
    (0..cluster.resources.len()).map(ResourceId::from).filter(|r| is_plain(cluster, *r)).collect()
}

/// The lists that can be marked, each with the histories that the mark replaces.
pub fn redundant(cluster: &Cluster<'_>) -> Vec<(ElementId, Vec<ElementId>)> {
    let plain = plain(cluster);
    // Whether a migration has left a copy depends on the times of the probes.
    let migrations = cluster
        .document
        .elements()
        .filter(|it| it.attribute("operation").is_some_and(|it| it.starts_with("migrate_")));
    let migrated = HashSet::from_iter(migrations.filter_map(|it| it.parent()?.xml_id()));
    let of_node = |state: Element<'_>| {
        let node = cluster.find_node(state.xml_id(), state.attribute("uname"))?;
        let is_known = plain.iter().all(|r| cluster.resource(*r).known_on.contains(node));
        if !is_known || cluster.node(node).is_pacemaker_remote() || cluster.options.shutdown_lock {
            return None;
        }
        let is_redundant = |history: &Element<'_>| {
            let resource = history
                .xml_id()
                .filter(|id| !migrated.contains(id))
                .and_then(|id| cluster.find_resource(id))
                .filter(|r| is_plain(cluster, *r));
            let (Some(r), [probe]) = (resource, &Entry::all(*history)[..]) else { return false };
            probe.is_probe()
                && !probe.id.is_empty()
                && !probe.is_last_failure()
                && (probe.status, probe.rc, probe.expected_rc)
                    == (Some(DONE), Some(rc::NOT_RUNNING), rc::NOT_RUNNING)
                && definition_changes::agent_change(cluster, r, *history).is_none()
                && cluster.resource(r).failure_timeout_ms == 0
        };
        let list = status::lrm_resources(state).next()?.parent()?;
        Some((
            list.id(),
            status::lrm_resources(state).filter(is_redundant).map(Element::id).collect(),
        ))
    };
    status::node_states(cluster.document).into_iter().filter_map(of_node).collect()
}

/// The marked nodes that have been read.
#[derive(Debug, Default)]
pub(super) struct Folded {
    nodes: Vec<NodeId>,
    /// The resources whose histories have set the next role, which a later probe resets.
    with_next_role: HashSet<ResourceId>,
}

impl Folded {
    /// `recorded` are the resources that have a history on the node.
    pub fn node_is_read(
        &mut self,
        cluster: &mut Cluster<'_>,
        node: NodeId,
        state: Element<'_>,
        recorded: &[ResourceId],
    ) {
        let list = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
        if list.is_some_and(|it| it.attribute(MARK).is_some()) {
            self.nodes.push(node);
            let recorded = HashSet::from_iter(recorded);
            for r in self.with_next_role.iter().filter(|r| !recorded.contains(r)) {
                cluster.resource_mut(*r).next_role = Role::Unknown;
                state::apply_target_role(cluster, *r);
            }
        }
        let has_role = |r: &&ResourceId| {
            cluster.resource(**r).next_role != Role::Unknown && is_plain(cluster, **r)
        };
        self.with_next_role.extend(recorded.iter().filter(has_role));
    }
}

/// What the probes on all marked nodes would have shown.
pub(super) fn apply(cluster: &mut Cluster<'_>, folded: &Folded) {
    if folded.nodes.is_empty() {
        return;
    }
    for r in plain(cluster) {
        let resource = cluster.resource_mut(r);
        for node in &folded.nodes {
            resource.known_on.insert(*node);
        }
        resource.current_role = resource.current_role.max(Role::Stopped);
        state::apply_target_role(cluster, r);
    }
}
