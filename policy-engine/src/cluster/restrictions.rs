//! The nodes that location constraints allow a resource, whatever happens at run time.

use super::Cluster;
use super::constraint::Location;
use super::published::read_by;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::table::ProbeMode;
use cib_model::{Document, Element, Score};
use std::collections::{BTreeMap, BTreeSet};

/// Node attributes that follow from the configuration.
const BUILT_IN: [&str; 5] = ["#uname", "#id", "#kind", "#cluster-name", "#site-name"];

/// The names of the node attributes that the configuration sets.
pub fn fixed_attributes(document: &Document) -> BTreeSet<&str> {
    let nodes = document.root().child("configuration").and_then(|c| c.child("nodes"));
    let pairs = nodes.into_iter().flat_map(Element::descendants);
    pairs.filter_map(|pair| pair.attribute("name")).chain(BUILT_IN).collect()
}

/// May the constraint depend on the time, or on attributes that agents set?
pub fn is_volatile(constraint: Element<'_>, fixed: &BTreeSet<&str>) -> bool {
    let is_opaque =
        |e: Element<'_>| e.name() == "date_expression" || e.attribute("id-ref").is_some();
    read_by(constraint).any(|name| !fixed.contains(name)) || constraint.descendants().any(is_opaque)
}

/// The location constraints of each resource, without the volatile ones and those left from a manual move or ban.
pub(crate) struct Restrictions<'c, 'd> {
    cluster: &'c Cluster<'d>,
    locations: BTreeMap<ResourceId, Vec<&'c Location<'d>>>,
}

impl<'c, 'd> Restrictions<'c, 'd> {
    /// `cluster` must have its constraints.
    pub fn of(cluster: &'c Cluster<'d>) -> Self {
        let (fixed, mut locations) =
            (fixed_attributes(cluster.document), BTreeMap::<_, Vec<_>>::new());
        for location in &cluster.locations {
            let element = cluster.lookups.location(&location.id);
            if location.role == Role::Unknown
                && !location.id.starts_with("cli-")
                && element.is_some_and(|element| !is_volatile(element, &fixed))
            {
                locations.entry(location.resource).or_default().push(location);
            }
        }
        Restrictions { cluster, locations }
    }

    /// The cluster nodes and remote nodes that the resource and its ancestors allow.
    pub fn allowed(&self, id: ResourceId) -> BTreeSet<NodeId> {
        let locations = || self.on(id);
        let is_opt_in = !self.cluster.options.symmetric
            || locations().any(|location| location.probe == ProbeMode::Exclusive);
        let mut nodes = self.not_banned(id);
        if is_opt_in {
            let listed = BTreeSet::from_iter(
                locations().flat_map(|location| &location.nodes).map(|entry| entry.0),
            );
            nodes.retain(|node| listed.contains(node));
        }
        nodes
    }

    /// The same, together with the nodes that an opt-in merely leaves out.
    pub fn not_banned(&self, id: ResourceId) -> BTreeSet<NodeId> {
        let all = self.cluster.node_order.iter().copied();
        let mut nodes = BTreeSet::from_iter(all.filter(|node| !self.cluster.is_guest(*node)));
        for (node, score) in self.on(id).flat_map(|location| &location.nodes) {
            if *score == Score::MINUS_INFINITY {
                nodes.remove(node);
            }
        }
        nodes
    }

    pub fn on(&self, id: ResourceId) -> impl Iterator<Item = &'c Location<'d>> {
        let lineage = std::iter::successors(Some(id), |id| self.cluster.resource(*id).parent);
        lineage.filter_map(|id| self.locations.get(&id)).flatten().copied()
    }
}
