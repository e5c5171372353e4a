//! Reads the node states in several passes: the history of a guest or remote node counts only if
//! its connection is up, which the history of other nodes shows.

use super::folded::{self, Folded};
use super::{matching, remote_state, state, status};
use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::task::Task;
use cib_model::Element;
use cib_model::elements::NodeState;

/// What is collected until all node states are read.
#[derive(Debug, Default)]
pub(super) struct Run {
    /// The container resources of bundles that must be stopped because a resource inside them failed.
    pub failed_launchers: Vec<ResourceId>,
    folded: Folded,
}

/// Reads the history of all nodes, once the first pass over node states is done.
pub(in crate::cluster) fn unpack(cluster: &mut Cluster<'_>) {
    let states = status::node_states(cluster.document);
    let mut run = Run::default();
    while pass(cluster, &states, false, &mut run) {}
    let everything = cluster.options.fencing_enabled;
    pass(cluster, &states, everything, &mut run);
    folded::apply(cluster, &run.folded);
    for launcher in run.failed_launchers.into_iter().rev() {
        let node = cluster.current_node(launcher);
        cluster.demand(launcher, Task::Stop, node);
    }
    remote_state::finish(cluster);
}

/// Reads all node states that can be read now. Returns false if there were none.
fn pass<'d>(
    cluster: &mut Cluster<'d>,
    states: &[Element<'d>],
    everything: bool,
    run: &mut Run,
) -> bool {
    let mut progress = false;
    for state in states {
        let (Some(id), Some(name)) = (state.xml_id(), NodeState(*state).uname().text()) else {
            continue;
        };
        let Some(node) = cluster.find_node(Some(id), Some(name)) else { continue };
        if cluster.node(node).unpacked || !(everything || is_due(cluster, node)) {
            continue;
        }
        read_node(cluster, node, *state, run);
        progress = true;
    }
    progress
}

fn is_due(cluster: &Cluster<'_>, node: NodeId) -> bool {
    let n = cluster.node(node);
    let started = |r: ResourceId| cluster.current_role_of(r) == Role::Started;
    let locks = cluster.options.shutdown_lock;
    if !n.is_pacemaker_remote() {
        return cluster.options.fencing_enabled || locks || n.online;
    }
    let Some(connection) = n.connection else { return false };
    match cluster.resource(connection).launcher {
        Some(launcher) => started(connection) && started(launcher),
        None => locks || started(connection),
    }
}

fn read_node<'d>(cluster: &mut Cluster<'d>, node: NodeId, element: Element<'d>, run: &mut Run) {
    if cluster.node(node).is_pacemaker_remote() {
        remote_state::determine_online(cluster, node);
        remote_state::read(cluster, node, element);
    }
    cluster.node_mut(node).unpacked = true;
    let (mut launched_elsewhere, mut recorded) = (false, Vec::new());
    for lrm_resource in status::lrm_resources(element) {
        if let Some(resource) = state::process(cluster, node, lrm_resource, run) {
            launched_elsewhere |= cluster.resource(resource).flags.removed_launched;
            recorded.push(resource);
        }
    }
    run.folded.node_is_read(cluster, node, element, &recorded);
    if launched_elsewhere {
        for lrm_resource in status::lrm_resources(element) {
            matching::link_removed_launched(cluster, lrm_resource);
        }
    }
}
