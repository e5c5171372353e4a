//! Derives the status from the scheduler's model of the cluster.

use super::{
    Action, Instance, InstanceKind, Node, NodeKind, NodeState, Resource, Role, State, Status,
};
use crate::cluster::history::status::node_states;
use crate::cluster::resource::NodeSet;
use crate::cluster::situation::Situation;
use crate::cluster::{Cluster, Switches, has_fail_counts, input};
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role as Recorded;
use cib_model::elements::{self, Presence};
use cib_model::settings::MetaAttribute;
use cib_model::{DateTime, Document, Score};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Status {
    /// Reads a CIB of the current major schema version.
    pub fn of(cib: &Document, now: DateTime) -> Status {
        Status::read(cib, now, true)
    }

    /// Like [`Status::of`], for a CIB that is up to date even if it names no DC, such as the result of a simulation.
    pub fn of_current(cib: &Document, now: DateTime) -> Status {
        Status::read(cib, now, false)
    }

    fn read(cib: &Document, now: DateTime, needs_dc: bool) -> Status {
        let generated = input::generate(cib);
        let cluster = Cluster::read(cib, &generated, now, Switches::default());
        Status::of_cluster(cluster.with_constraints(), needs_dc)
    }

    pub(crate) fn of_cluster(cluster: Cluster<'_>, needs_dc: bool) -> Status {
        let cluster = &cluster.with_discovery();
        let reader = Reader::new(cluster, needs_dc);
        let mut resources = BTreeMap::new();
        for leaf in cluster.order.iter().flat_map(|top| listed_leaves(cluster, *top)) {
            let instance = Arc::new(reader.instance(leaf));
            let lineage = std::iter::successors(Some(leaf), |id| cluster.resource(*id).parent);
            for whole in lineage.map(|id| cluster.resource(id)) {
                for id in BTreeSet::from([&*whole.id, &*whole.base_id]) {
                    let resource = resources.entry(id.to_owned()).or_insert_with(|| Resource {
                        id: id.to_owned(),
                        target_role: whole.meta(MetaAttribute::TargetRole).and_then(Role::parse),
                        managed: whole.flags.managed,
                        instances: Vec::new(),
                    });
                    resource.instances.push(Arc::clone(&instance));
                }
            }
        }
        Status {
            dc: cluster.dc.map(|dc| reader.name(dc)),
            is_known: reader.is_known,
            quorate: cluster.quorate,
            maintenance: cluster.options.maintenance_mode,
            nodes: cluster.node_order.iter().map(|node| reader.node(*node)).collect(),
            top_level: cluster
                .order
                .iter()
                .map(|id| cluster.resource(*id).id.to_string())
                .collect(),
            resources,
            fail_counts: reader.fail_counts(),
        }
    }
}

fn listed_leaves(cluster: &Cluster<'_>, top: ResourceId) -> Vec<ResourceId> {
    if let Some(bundle) = cluster.resource(top).as_bundle() {
        return bundle.replicas.iter().flat_map(|replica| replica.parts()).collect();
    }
    let is_listed = |id: &ResourceId| {
        let leaf = cluster.resource(*id);
        let is_gone = leaf.flags.removed && leaf.active_on.is_empty();
        !is_gone && !cib_model::scalar::is_true(leaf.meta(MetaAttribute::InternalRsc))
    };
    cluster.leaves(top).into_iter().filter(is_listed).collect()
}

struct Reader<'c, 'd> {
    cluster: &'c Cluster<'d>,
    is_known: bool,
    /// Without fencing, the scheduler takes these nodes for offline and skips their history.
    joining: BTreeSet<NodeId>,
    /// By [`Instance::name`], because one probe covers all instances of an anonymous clone.
    probed: BTreeMap<&'c str, NodeSet>,
}

impl<'c, 'd> Reader<'c, 'd> {
    fn new(cluster: &'c Cluster<'d>, needs_dc: bool) -> Self {
        // ACLs hide all attributes of the root, or none.
        let root = cluster.document.root();
        let may_see_dc = root.attribute("epoch").or(root.attribute("have-quorum")).is_some();
        let is_known = match needs_dc && may_see_dc {
            // Only a DC admits a node, so a CIB that was put together by hand need not name it.
            true => match cluster.dc {
                Some(dc) => cluster.node(dc).seen,
                None => node_states(cluster.document)
                    .into_iter()
                    .any(|it| it.attribute("join") == Some("member")),
            },
            false => cluster.nodes.iter().any(|node| node.seen),
        };
        let states = node_states(cluster.document).into_iter().map(elements::NodeState);
        let joining = states.filter_map(|state| {
            let node = cluster.find_node(state.xml_id(), state.uname().text())?;
            let layers = [state.in_ccm().get()?.0, state.crmd().get()?.0];
            let is_up =
                !layers.iter().any(|it| matches!(it, Presence::Absent | Presence::Since(0)));
            let found = cluster.node(node);
            (is_up && !found.online && !found.is_pacemaker_remote()).then_some(node)
        });
        let mut probed = BTreeMap::<_, NodeSet>::new();
        for resource in &cluster.resources {
            probed.entry(resource.printable_id()).or_default().add_all(&resource.known_on);
        }
        Reader { cluster, is_known, joining: joining.collect(), probed }
    }

    fn name(&self, node: NodeId) -> String {
        self.cluster.node(node).name.to_string()
    }

    fn node(&self, id: NodeId) -> Node {
        let (node, launcher) = (self.cluster.node(id), self.cluster.launcher_of(id));
        Node {
            name: self.name(id),
            id: node.id.to_string(),
            kind: match launcher {
                Some(_) => NodeKind::Guest,
                None if node.is_pacemaker_remote() => NodeKind::Remote,
                None => NodeKind::Cluster,
            },
            host: launcher.and_then(|it| self.cluster.current_node(it)).map(|it| self.name(it)),
            state: match node.online {
                _ if !self.is_known => NodeState::Unknown,
                _ if node.unclean => NodeState::Unclean,
                _ if node.pending || self.joining.contains(&id) => NodeState::Pending,
                true => NodeState::Online,
                false => NodeState::Offline,
            },
            // The scheduler also puts a joining node in standby.
            standby: node.standby && !node.pending,
            maintenance: node.maintenance,
        }
    }

    fn unprobed_on(&self, id: ResourceId) -> Vec<String> {
        let (cluster, resource) = (self.cluster, self.cluster.resource(id));
        // A connection is not probed before its container runs.
        if resource.launcher.is_some_and(|it| cluster.resource(it).active_on.is_empty()) {
            return Vec::new();
        }
        let may_run = |id: &NodeId| match cluster.node(*id) {
            node if node.is_pacemaker_remote() => node.online && node.probes_allowed,
            node if node.online || node.unclean || self.joining.contains(id) => true,
            // A node leaves unmanaged resources running when it shuts down.
            node => node.seen && !node.unpacked && (node.maintenance || !resource.flags.managed),
        };
        let probed = &self.probed[resource.printable_id()];
        let nodes = cluster.node_order.iter().copied().filter(|node| !probed.contains(*node));
        let nodes = nodes.filter(may_run).filter(|node| cluster.needs_probe(id, *node));
        nodes.map(|node| self.name(node)).collect()
    }

    fn instance(&self, id: ResourceId) -> Instance {
        let (cluster, resource) = (self.cluster, self.cluster.resource(id));
        let (flags, unprobed_on) = (resource.flags, self.unprobed_on(id));
        let is_sound = |node: &NodeId| self.is_known && cluster.presence(*node).is_sound();
        let in_flight = resource.pending.and_then(|it| Some((action(it.task)?, it.node)));
        // The entry of an action in flight may have replaced the only one that showed the resource as active.
        let implied = in_flight.map(|(_, node)| node).filter(|_| resource.active_on.is_empty());
        let (nodes, lost): (Vec<_>, Vec<_>) =
            resource.active_on.iter().copied().chain(implied).partition(is_sound);
        let pending = in_flight.filter(|(_, node)| nodes.contains(node)).map(|(action, _)| action);
        let pending = pending.or(resource.partial_migration.map(|_| Action::Migrate));
        let is_inactive = nodes.is_empty() && lost.is_empty();
        let bundle = cluster.bundle_of(id).map(|bundle| cluster.resource(bundle));
        let replica = bundle.and_then(|bundle| {
            bundle.as_bundle()?.replicas.iter().find(|it| it.parts().any(|part| part == id))
        });
        Instance {
            id: resource.id.to_string(),
            primitive: resource.base_id.to_string(),
            number: replica.map(|replica| replica.offset).or(resource.instance),
            anonymous: !flags.unique,
            bundle: bundle.map(|bundle| bundle.id.to_string()),
            kind: match replica {
                Some(replica) if replica.container == id => InstanceKind::Container,
                Some(replica) if replica.ip == Some(id) => InstanceKind::Address,
                _ if flags.remote_connection => InstanceKind::Connection,
                _ if flags.fence_device => InstanceKind::FenceDevice,
                _ => InstanceKind::Ordinary,
            },
            state: match pending {
                _ if is_inactive && self.is_known && unprobed_on.is_empty() => State::Stopped,
                _ if nodes.is_empty() => State::Unknown,
                _ if flags.failed => State::Failed,
                Some(Action::Start) => State::Starting,
                Some(Action::Stop) => State::Stopping,
                _ => State::Running,
            },
            role: match (resource.current_role, pending) {
                _ if is_inactive => Role::Stopped,
                (Recorded::Promoted, _) | (_, Some(Action::Demote)) => Role::Promoted,
                _ if cluster.resource(cluster.top(id)).flags.promotable => Role::Unpromoted,
                _ => Role::Started,
            },
            pending,
            nodes: nodes.into_iter().map(|node| self.name(node)).collect(),
            lost_on: lost.into_iter().map(|node| self.name(node)).collect(),
            unprobed_on,
            target_role: resource.meta(MetaAttribute::TargetRole).and_then(Role::parse),
            failed: flags.failed,
            blocked: flags.blocked,
            managed: flags.managed,
            maintenance: flags.maintenance,
            removed: flags.removed,
        }
    }

    fn fail_counts(&self) -> BTreeMap<(String, String), Score> {
        let (cluster, mut counts) = (self.cluster, BTreeMap::new());
        let online = cluster.node_order.iter().copied().filter(|node| cluster.node(*node).online);
        for node in online.filter(|node| has_fail_counts(cluster, *node)) {
            for leaf in cluster.order.iter().flat_map(|top| cluster.leaves(*top)) {
                let count = cluster.recorded_failures(leaf, node).count;
                let key = || (cluster.resource(leaf).printable_id().to_owned(), self.name(node));
                counts.extend((count > Score::ZERO).then(|| (key(), count)));
            }
        }
        counts
    }
}

fn action(task: &str) -> Option<Action> {
    Some(match task {
        "start" => Action::Start,
        "stop" => Action::Stop,
        "promote" => Action::Promote,
        "demote" => Action::Demote,
        "migrate_to" | "migrate_from" => Action::Migrate,
        _ => return None,
    })
}
