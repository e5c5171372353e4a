//! Decides whether a resource that stops is the loss of a service.

use super::Fewer;
use crate::cluster::Cluster;
use crate::cluster::restrictions::Restrictions;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::table::ProbeMode;
use crate::simulate::Places;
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
    /// The resources that belong to one node, with that node.
    pinned: BTreeMap<String, String>,
}

#[derive(Debug)]
struct Family {
    /// `None` for the auxiliary parts of a bundle.
    id: Option<String>,
    members: BTreeSet<String>,
}

/// The difference between two placements.
#[derive(Debug, Clone, Default)]
pub struct Losses {
    /// Resources that ran, and of which no instance or replica runs any more.
    pub lost: Vec<String>,
    /// Resources that had a promoted instance, and have none any more.
    pub unpromoted: Vec<String>,
    /// Resources that have stopped with the node that they belong to, with that node. They are not in `lost`.
    pub pinned: BTreeMap<String, String>,
}

impl Services {
    /// `cluster` must have its constraints.
    pub fn of(cluster: &Cluster<'_>) -> Services {
        let name = |id: ResourceId| cluster.resource(id).printable_id().to_owned();
        let mut services = Services::default();
        let mut families = BTreeMap::<_, BTreeSet<_>>::new();
        for leaf in leaves(cluster) {
            let (resource, top) =
                (cluster.resource(leaf), cluster.resource(cluster.outermost(leaf)));
            if resource.flags.fence_device {
                services.fence_devices.insert(name(leaf));
            }
            let key = match top.as_bundle() {
                Some(bundle) if cluster.top(leaf) == leaf => (
                    &top.base_id,
                    resource.agent,
                    bundle.inner.is_none() && resource.agent == bundle.agent.name(),
                ),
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
            services.families.push(Family { id: is_service.then(|| id.to_string()), members });
        }
        services.pinned = pinned(cluster)
            .map(|(id, node)| (name(id), cluster.node(node).name.to_string()))
            .collect();
        services
    }

    /// The connection to a remote node has that node's name, and is no loss if the node is among the `failed`.
    pub fn losses(&self, before: &Places, after: &Places, failed: &[&str]) -> Losses {
        let mut losses = Losses::default();
        for id in before
            .running
            .keys()
            .filter(|id| !self.is_fence_device(id) && !failed.contains(&id.as_str()))
        {
            let is_lost =
                |promoted| count(before, id, promoted) > 0 && !self.is_served(after, id, promoted);
            if is_lost(false) {
                match self.absent_node(id, after) {
                    Some(node) => drop(losses.pinned.insert(id.clone(), node.clone())),
                    None => losses.lost.push(id.clone()),
                }
            }
            if is_lost(true) {
                losses.unpromoted.push(id.clone());
            }
        }
        losses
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

    /// Whether the resource, or another that does the same work, runs or is promoted.
    pub fn is_served(&self, places: &Places, id: &str, promoted: bool) -> bool {
        let mut family =
            self.family_of.get(id).into_iter().flat_map(|index| &self.families[*index].members);
        count(places, id, promoted) > 0 || family.any(|member| count(places, member, promoted) > 0)
    }

    /// The node that the resource belongs to, if that is down.
    pub fn absent_node(&self, id: &str, places: &Places) -> Option<&String> {
        self.pinned.get(id).filter(|node| !places.up.contains(node))
    }
}

fn count(places: &Places, id: &str, promoted: bool) -> usize {
    let instances = places.running.get(id).into_iter().flatten();
    instances.filter(|place| !promoted || place.role == Role::Promoted.name()).count()
}

fn leaves<'c>(cluster: &'c Cluster<'_>) -> impl Iterator<Item = ResourceId> + 'c {
    cluster.order.iter().flat_map(|top| cluster.leaves(*top))
}

/// A resource that can run on only one node may be meant for it, or be the victim of a mistake. It is taken to be meant
/// if another node has a counterpart with the same agents, or if it is banned from all other nodes and is no floating
/// address. A promotable clone, a bundle or a group with a floating address is never meant for one node.
fn pinned<'c>(cluster: &'c Cluster<'_>) -> impl Iterator<Item = (ResourceId, NodeId)> + 'c {
    let restrictions = Restrictions::of(cluster);
    let only = |nodes: BTreeSet<NodeId>| nodes.first().copied().filter(|_| nodes.len() == 1);
    let restricted = leaves(cluster).filter(|leaf| restrictions.on(*leaf).next().is_some());
    let mut confined = BTreeMap::from_iter(
        restricted
            .filter_map(|leaf| Some((cluster.outermost(leaf), only(restrictions.allowed(leaf))?))),
    );
    let mut open = Vec::from_iter(confined.clone());
    while let Some((primary, node)) = open.pop() {
        for colocation in cluster
            .colocations
            .iter()
            .filter(|colocation| cluster.outermost(colocation.primary) == primary)
        {
            let dependent = cluster.outermost(colocation.dependent);
            if colocation.score == Score::INFINITY
                && colocation.node_attribute == "#uname"
                && !confined.contains_key(&dependent)
            {
                confined.insert(dependent, node);
                open.push((dependent, node));
            }
        }
    }
    confined.retain(|top, _| {
        !cluster.resource(*top).flags.promotable && !cluster.resource(*top).is_bundle()
    });

    let candidates = Vec::from_iter(
        leaves(cluster).filter_map(|leaf| Some((leaf, *confined.get(&cluster.outermost(leaf))?))),
    );
    let kind = move |leaf: ResourceId, restrictions: &Restrictions<'_, '_>| {
        let agents = cluster
            .leaves(cluster.outermost(leaf))
            .into_iter()
            .map(|member| cluster.resource(member).agent);
        (BTreeSet::from_iter(agents), restrictions.allowed(leaf).len() == 1)
    };
    let mut nodes_of_kind = BTreeMap::<_, BTreeSet<_>>::new();
    for (leaf, node) in &candidates {
        nodes_of_kind.entry(kind(*leaf, &restrictions)).or_default().insert(*node);
    }
    candidates.into_iter().filter(move |(leaf, _)| {
        let members = cluster.leaves(cluster.outermost(*leaf));
        let has_counterpart = nodes_of_kind[&kind(*leaf, &restrictions)].len() > 1;
        let is_exclusive = restrictions
            .on(*leaf)
            .any(|location| location.probe == ProbeMode::Exclusive && location.nodes.len() == 1);
        let is_explicit =
            cluster.nodes.len() > 1 && (is_exclusive || restrictions.not_banned(*leaf).len() == 1);
        match members
            .iter()
            .any(|member| AgentKind::of(cluster.resource(*member).agent).is_address())
        {
            true => has_counterpart && is_explicit && members.len() == 1,
            false => has_counterpart || is_explicit,
        }
    })
}
