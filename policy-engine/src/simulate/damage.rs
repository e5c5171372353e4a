//! Follows the instances whose real state differs from the simulated status.

use std::collections::BTreeSet;

use cib_model::agents::AgentKind;
use cib_model::settings::{ClusterOption, Settings};
use cib_text::without_number;

use super::faults::NOT_RUNNING;
use super::{Event, OperationSpec, Places, Step};
use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::basis::Basis;
use crate::model::ids::ResourceId;
use crate::model::impact::{Damage, LeftRunning};
use crate::model::infrastructure::Isolation;
use crate::model::role::Role;

/// The name under which `places` lists a resource of the operation history.
pub fn listed<'n>(places: &Places, name: &'n str) -> &'n str {
    if places.running.contains_key(name) { name } else { without_number(name) }
}

impl Damage {
    /// The names of instances are those of the history, until [`Damage::begin`].
    pub(super) fn note(&mut self, event: &Event) {
        match event {
            Event::NodeFails(node) => drop(self.nodes.insert(node.clone())),
            Event::Result(text) => {
                let death = OperationSpec::parse(text)
                    .ok()
                    .filter(|result| result.task == "monitor" && result.rc == NOT_RUNNING);
                self.killed.extend(death.map(|result| (result.resource, result.node)));
            }
            _ => {}
        }
    }

    pub(super) fn begin(&mut self, places: &Places) {
        let killed = std::mem::take(&mut self.killed).into_iter();
        self.killed = killed.map(|(id, node)| (listed(places, &id).to_owned(), node)).collect();
        self.dead.extend(self.killed.iter().cloned());
    }

    pub(super) fn follow(&mut self, places: &Places, steps: &[Step]) {
        for step in steps {
            if let Step::Resource { resource, op, node, .. } = step
                && matches!(op.as_str(), "start" | "migrate_from")
            {
                self.dead.retain(|(id, on)| on != node || id != listed(places, resource));
            }
        }
    }

    pub(super) fn end(&mut self, cluster: &Cluster<'_>) {
        let failed = cluster.resources.iter().filter(|it| it.is_primitive() && it.flags.failed);
        let instances = failed.flat_map(|resource| {
            let nodes = resource.active_on.iter().map(|node| cluster.node(*node).name.to_string());
            nodes.map(|node| (resource.printable_id().to_owned(), node))
        });
        self.failed = instances.collect();
    }

    /// `cluster` is the state before the transition that has fenced `node`.
    pub(super) fn isolate(&mut self, cluster: &Cluster<'_>, node: &str, isolation: &Isolation) {
        let Some(id) = cluster.find_node(None, Some(node)) else { return };
        // A member is told that it was fenced.
        let options = Settings::at(cluster.document, cluster.now).options();
        let reaction = options.text(ClusterOption::FencingReaction);
        if !self.nodes.contains(node) && reaction.is_some_and(|it| it.eq_ignore_ascii_case("panic"))
        {
            return;
        }
        self.has_isolated = true;
        let guests = cluster.nodes.iter().filter(|guest| {
            let launcher = guest.connection.and_then(|it| cluster.resource(it).launcher);
            launcher.is_some_and(|launcher| cluster.node(id).active.contains(&launcher))
        });
        for &active in guests.chain([cluster.node(id)]).flat_map(|host| &host.active) {
            let resource = cluster.resource(active);
            let is_service = !resource.flags.fence_device && !resource.flags.remote_connection;
            if resource.is_primitive() && is_service && !is_cut_off(cluster, active, isolation) {
                let (node, cause) = (node.to_owned(), isolation.cause.clone());
                let left = LeftRunning { node, cause, peers: peers(cluster, active) };
                self.left_running.insert(resource.printable_id().to_owned(), left);
            }
        }
    }
}

/// The `fstype` of a mount.
pub fn file_system_type<'d>(cluster: &Cluster<'d>, id: ResourceId) -> Option<&'d str> {
    let resource = cluster.resource(id);
    let settings = (AgentKind::of(resource.agent) == AgentKind::FileSystem)
        .then(|| Settings::at(cluster.document, cluster.now))?;
    settings.parameters(&resource.base_id, None).configured("fstype").map(|(_, value)| value)
}

fn is_cut_off(cluster: &Cluster<'_>, id: ResourceId, isolation: &Isolation) -> bool {
    const NETWORK_MOUNTS: [&str; 6] = ["ceph", "cifs", "glusterfs", "nfs", "nfs4", "smbfs"];
    let agent = cluster.resource(id).agent;
    match AgentKind::of(agent) {
        _ if file_system_type(cluster, id).is_some_and(|it| NETWORK_MOUNTS.contains(&it)) => {
            isolation.network
        }
        // It writes to local disks.
        _ if agent == "drbd" => false,
        AgentKind::FileSystem | AgentKind::Volume => isolation.storage,
        AgentKind::RemoteVolume => isolation.storage || isolation.network,
        kind => kind.is_address() && isolation.network,
    }
}

fn peers(cluster: &Cluster<'_>, id: ResourceId) -> BTreeSet<String> {
    let is_promoted = cluster.current_role(id) == Role::Promoted;
    let name = cluster.resource(id).printable_id();
    let others = cluster.leaves(cluster.outermost(id)).into_iter().filter(|other| {
        *other != id && !is_promoted && cluster.resource(*other).printable_id() == name
    });
    let nodes = others.flat_map(|other| &cluster.resource(other).active_on);
    nodes.map(|node| cluster.node(*node).name.to_string()).collect()
}

impl Basis {
    /// Records the harm if a resource that a fenced node still runs has started elsewhere.
    pub(crate) fn find_second_copies(&mut self, after: &Places) {
        self.damage
            .left_running
            .retain(|id, left| after.nodes_of(id).iter().any(|node| !left.peers.contains(*node)));
        if let Some((id, left)) = self.damage.left_running.first_key_value()
            && self.harm.is_none()
        {
            self.harm = Some(left.harm(id));
            self.damage.is_harm_limited = true;
        }
    }
}
