//! The services of a cluster: which resources do the same work, and which losses the user has accepted.

use super::Fewer;
use super::replication::Replication;
use crate::cluster::Cluster;
use crate::cluster::restrictions::Restrictions;
use crate::cluster::situation::Situation;
use crate::lint::{Code, Suppression};
use crate::model::ids::{NodeId, ResourceId};
use crate::simulate::Places;
use crate::simulate::damage::file_system_type;
use cib_model::Score;
use cib_model::agents::AgentKind;
use std::collections::{BTreeMap, BTreeSet};

/// Resources have the names under which [`Places`] lists them.
#[derive(Debug, Default)]
pub(crate) struct Services {
    /// Resources that do the same work: the instances of a unique clone, or the same part of a bundle's replicas.
    families: Vec<Family>,
    family_of: BTreeMap<String, usize>,
    /// A fence device can be used while its resource is stopped.
    fence_devices: BTreeSet<String>,
    pub(super) pinned: BTreeMap<String, Pin>,
    /// The resources whose loss the user has accepted.
    accepted: BTreeSet<String>,
    /// For each guest node, the resource that runs it.
    pub(super) launchers: BTreeMap<String, String>,
    /// The address of each bundle replica, by its container and by its guest node.
    pub(super) addresses: BTreeMap<String, String>,
    /// The resources that need DLM, which blocks until a lost node is fenced.
    pub(super) lock_users: BTreeSet<String>,
    pub(super) replication: Replication,
}

#[derive(Debug)]
struct Family {
    /// `None` for the auxiliary parts of a bundle.
    id: Option<String>,
    members: Vec<String>,
}

/// The only node that the constraints of a resource allow.
#[derive(Debug, Clone)]
pub(super) struct Pin {
    pub node: String,
    /// A clause that can follow "because".
    pub cause: String,
}

/// The resources that serve the same clients.
pub(super) struct Service<'s> {
    /// `None` for the auxiliary parts of a bundle.
    pub id: Option<&'s str>,
    pub members: &'s [String],
}

impl Services {
    /// `cluster` must have its constraints.
    pub fn of(cluster: &Cluster<'_>) -> Services {
        let name = |id: ResourceId| cluster.resource(id).printable_id().to_owned();
        let mut services =
            Services { replication: Replication::read(cluster.document), ..Services::default() };
        let mut families = BTreeMap::<_, BTreeSet<_>>::new();
        for leaf in leaves(cluster) {
            let (resource, top) =
                (cluster.resource(leaf), cluster.resource(cluster.outermost(leaf)));
            if resource.flags.fence_device {
                services.fence_devices.insert(name(leaf));
            }
            if matches!(resource.agent, "controld" | "lvmlockd")
                || matches!(file_system_type(cluster, leaf), Some("gfs2" | "ocfs2"))
            {
                services.lock_users.insert(name(leaf));
            }
            let key = match top.as_bundle() {
                Some(bundle) if cluster.top(leaf) == leaf => (
                    &top.base_id,
                    resource.agent,
                    bundle.inner.is_none() && resource.agent == bundle.agent.name(),
                ),
                // The connection to a guest follows its machine.
                _ if resource.flags.remote_connection && resource.launcher.is_some() => {
                    (&resource.base_id, "", false)
                }
                // Each instance may have an address of its own.
                _ if AgentKind::of(resource.agent).is_address() => continue,
                _ if resource.printable_id() != resource.base_id => (&resource.base_id, "", true),
                _ => continue,
            };
            families.entry(key).or_default().insert(name(leaf));
        }
        for ((id, _, is_service), members) in families {
            services
                .family_of
                .extend(members.iter().map(|member| (member.clone(), services.families.len())));
            let (id, members) = (is_service.then(|| id.to_string()), Vec::from_iter(members));
            services.families.push(Family { id, members });
        }
        services.pinned = pinned(cluster).map(|(id, pin)| (name(id), pin)).collect();
        services.accepted = accepted(cluster).map(name).collect();
        services.launchers = BTreeMap::from_iter(cluster.nodes.iter().filter_map(|node| {
            Some((node.name.to_string(), name(cluster.resource(node.connection?).launcher?)))
        }));
        let bundles = cluster.order.iter().filter_map(|top| cluster.resource(*top).as_bundle());
        for replica in bundles.flat_map(|bundle| &bundle.replicas) {
            let guest = replica.node.map(|node| cluster.node(node).name.to_string());
            for user in guest.into_iter().chain([name(replica.container)]) {
                services.addresses.extend(replica.ip.map(|address| (user, name(address))));
            }
        }
        services
    }

    /// Each service of a placement, whether it runs or not.
    pub(super) fn all<'s>(&'s self, places: &'s Places) -> impl Iterator<Item = Service<'s>> {
        let mut seen = BTreeSet::new();
        let names = places.running.keys().filter(|name| !self.is_fence_device(name));
        names.filter_map(move |name| match self.family_of.get(name) {
            Some(index) => seen.insert(index).then(|| {
                let Family { id, members } = &self.families[*index];
                Service { id: id.as_deref(), members }
            }),
            None => Some(Service { id: Some(name), members: std::slice::from_ref(name) }),
        })
    }

    /// The id of the service that a resource is part of; `None` for a fence device or an auxiliary part of a bundle.
    pub fn id_of<'s>(&'s self, name: &'s str) -> Option<&'s str> {
        match self.family_of.get(name) {
            Some(index) => self.families[*index].id.as_deref(),
            None => Some(name).filter(|name| !self.is_fence_device(name)),
        }
    }

    /// The unique clones and plain bundles that have lost some instances, but not all.
    pub fn fewer(&self, before: &Places, after: &Places) -> impl Iterator<Item = Fewer> {
        self.families.iter().filter_map(move |Family { id, members }| {
            let [before, after] = [before, after]
                .map(|places| members.iter().map(|id| count(places, id, false)).sum());
            Some(Fewer {
                resource: id.as_ref().filter(|_| (1..before).contains(&after))?.clone(),
                before,
                after,
            })
        })
    }

    pub fn is_fence_device(&self, id: &str) -> bool {
        self.fence_devices.contains(id)
    }

    pub fn is_accepted(&self, name: &str) -> bool {
        self.accepted.contains(name)
    }

    /// Whether the resource, or another that does the same work, runs or is promoted.
    pub fn is_served(&self, places: &Places, id: &str, promoted: bool) -> bool {
        let mut family =
            self.family_of.get(id).into_iter().flat_map(|index| &self.families[*index].members);
        count(places, id, promoted) > 0 || family.any(|member| count(places, member, promoted) > 0)
    }
}

fn count(places: &Places, id: &str, promoted: bool) -> usize {
    let instances = places.running.get(id).into_iter().flatten();
    instances.filter(|place| !promoted || place.is_promoted()).count()
}

fn leaves<'c>(cluster: &'c Cluster<'_>) -> impl Iterator<Item = ResourceId> + 'c {
    cluster.order.iter().flat_map(|top| cluster.leaves(*top))
}

/// A suppression covers all that its resource contains, and the whole bundle that contains it.
fn accepted<'c>(cluster: &'c Cluster<'_>) -> impl Iterator<Item = ResourceId> + 'c {
    let subjects = Suppression::subjects(cluster.document, Code::ServiceDown);
    let all = (0..cluster.resources.len()).map(ResourceId::from);
    let named = all.filter(move |id| subjects.contains(&*cluster.resource(*id).base_id));
    named.flat_map(|id| {
        let whole = cluster.outermost(id);
        cluster.leaves(if cluster.resource(whole).is_bundle() { whole } else { id })
    })
}

/// The primitives that location constraints confine to one node, and those that must run with them. The parts of a
/// bundle run on nodes of their own, and are left out.
fn pinned<'c>(cluster: &'c Cluster<'_>) -> impl Iterator<Item = (ResourceId, Pin)> + 'c {
    let restrictions = Restrictions::of(cluster);
    let only = |nodes: BTreeSet<NodeId>| nodes.first().copied().filter(|_| nodes.len() == 1);
    let restricted = leaves(cluster).filter(|leaf| restrictions.on(*leaf).next().is_some());
    let mut confined = BTreeMap::from_iter(restricted.filter_map(|leaf| {
        let node = cluster.node(only(restrictions.allowed(leaf))?).name.to_string();
        let ids = BTreeSet::from_iter(restrictions.on(leaf).map(|location| &*location.id));
        let more = if ids.len() > 2 { ", ..." } else { "" };
        let ids = Vec::from_iter(ids.into_iter().take(2)).join(", ");
        let opt_in = if cluster.options.symmetric { "" } else { " in an opt-in cluster" };
        let cause = format!("its constraints ({ids}{more}) allow only {node}{opt_in}");
        Some((cluster.outermost(leaf), Pin { node, cause }))
    }));
    let mut dependents = BTreeMap::<_, Vec<_>>::new();
    for colocation in &cluster.colocations {
        if colocation.score == Score::INFINITY && colocation.node_attribute == "#uname" {
            let own = dependents.entry(cluster.outermost(colocation.primary)).or_default();
            own.push(cluster.outermost(colocation.dependent));
        }
    }
    let mut open = Vec::from_iter(confined.iter().map(|(id, pin)| (*id, pin.node.clone())));
    while let Some((primary, node)) = open.pop() {
        for dependent in dependents.remove(&primary).unwrap_or_default() {
            confined.entry(dependent).or_insert_with(|| {
                open.push((dependent, node.clone()));
                let primary = &cluster.resource(primary).id;
                let cause = format!("it is colocated with {primary}, which can run only on {node}");
                Pin { node: node.clone(), cause }
            });
        }
    }
    confined.retain(|top, _| !cluster.resource(*top).is_bundle());
    leaves(cluster)
        .filter_map(move |leaf| Some((leaf, confined.get(&cluster.outermost(leaf))?.clone())))
}
