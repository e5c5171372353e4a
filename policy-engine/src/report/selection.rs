//! Limits a status listing to some nodes or resources.

use super::status::{bundle_parts, is_masked_probe};
use crate::cluster::Cluster;
use crate::cluster::excerpt::{Excerpt, Filtered};
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use std::collections::BTreeSet;

/// Limits a status listing to a node and a resource, each given by name or tag. An empty filter shows everything.
#[derive(Debug, Clone, Copy, Default)]
pub struct Filter<'f> {
    /// Show only this node, or the nodes with this tag.
    pub node: Option<&'f str>,
    /// Show only this resource, or the resources with this tag.
    pub resource: Option<&'f str>,
}

/// The nodes and resources of a cluster that a filter selects.
#[derive(Debug, Clone, Default)]
pub(crate) struct Selection {
    nodes: Option<BTreeSet<NodeId>>,
    resources: Option<BTreeSet<ResourceId>>,
    /// Resources that the filter names, without what is in them or around them.
    named: BTreeSet<ResourceId>,
}

impl Selection {
    /// Finds the selected nodes and resources.
    pub fn of(cluster: &Cluster<'_>, filter: Filter<'_>) -> Selection {
        let named = filter.resource.map(|name| matching_or_tagged(cluster, name));
        Selection {
            nodes: filter.node.map(|name| nodes(cluster, name)),
            resources: named.as_ref().map(|named| with_relatives(cluster, named)),
            named: named.unwrap_or_default(),
        }
    }

    /// Is the node selected?
    pub fn has_node(&self, node: NodeId) -> bool {
        self.nodes.as_ref().is_none_or(|nodes| nodes.contains(&node))
    }

    /// Is the resource, or a part of it, selected?
    pub fn has_resource(&self, resource: ResourceId) -> bool {
        self.resources.as_ref().is_none_or(|resources| resources.contains(&resource))
    }

    /// Whether the filter selects the resource's operation history. Clone instances and bundle replicas share one id in
    /// the history.
    pub fn has_history(&self, cluster: &Cluster<'_>, r: ResourceId) -> bool {
        let top = cluster.outermost(r);
        let several =
            matches!(cluster.resource(top).variant, Variant::Clone(_) | Variant::Bundle(_));
        self.has_resource(if several { top } else { r })
    }

    /// The nodes and resources of `cluster` that a filtered status listing shows.
    pub fn narrow<'d>(&self, cluster: &Cluster<'d>) -> Excerpt<'d> {
        let fails = |r: ResourceId| self.resources.is_none() || self.named.contains(&r);
        // Masked probes stay: they say why a resource is stopped, and are not listed as failures.
        let failed = cluster
            .failed_operations
            .iter()
            .filter(|f| is_masked_probe(f.element) || self.has_node(f.node) && fails(f.resource));
        let locations = cluster.locations.iter().filter(|l| self.has_resource(l.resource));
        let mut unlisted = BTreeSet::new();
        let resources = cluster.order.iter().filter(|r| self.lists(cluster, **r, &mut unlisted));
        Excerpt {
            nodes: cluster.node_order.iter().copied().filter(|node| self.has_node(*node)).collect(),
            resources: resources.copied().collect(),
            filtered: Filtered { unlisted, named: self.named.clone() },
            failed_operations: failed.copied().collect(),
            locations: locations.cloned().collect(),
        }
    }

    /// Whether a resource, or a part of it, is listed; notes what is not.
    fn lists(
        &self,
        cluster: &Cluster<'_>,
        r: ResourceId,
        unlisted: &mut BTreeSet<ResourceId>,
    ) -> bool {
        let resource = cluster.resource(r);
        let bundle = resource.as_bundle();
        let parts =
            if bundle.is_some() { bundle_parts(cluster, r) } else { cluster.leaves(r).to_vec() };
        let mut listed = self.has_resource(r) && !self.is_elsewhere(cluster, &parts);
        if let Some(bundle) = bundle.filter(|_| listed) {
            for replica in &bundle.replicas {
                let parts: Vec<ResourceId> = replica.parts().collect();
                let elsewhere = self.is_elsewhere(cluster, &parts);
                unlisted.extend(parts.iter().filter(|p| elsewhere || !self.has_resource(**p)));
            }
        } else if listed && !resource.children.is_empty() {
            let children = resource.children.iter();
            listed = children.filter(|child| self.lists(cluster, **child, unlisted)).count() > 0;
        }
        if !listed {
            unlisted.insert(r);
        }
        listed
    }

    /// Whether these primitives are active, but on none of the selected nodes.
    fn is_elsewhere(&self, cluster: &Cluster<'_>, primitives: &[ResourceId]) -> bool {
        let mut places = primitives.iter().flat_map(|r| &cluster.resource(*r).active_on).peekable();
        places.peek().is_some() && !places.any(|node| self.has_node(*node))
    }
}

/// The node of that name, or those whose ids have the tag.
fn nodes(cluster: &Cluster<'_>, name: &str) -> BTreeSet<NodeId> {
    let all = || cluster.node_order.iter().copied();
    let named = all().find(|n| cluster.node(*n).name.eq_ignore_ascii_case(name));
    if let Some(node) = named {
        return BTreeSet::from([node]);
    }
    let members = cluster.tags.get(name).into_iter().flatten();
    members.flat_map(|member| all().filter(|n| *cluster.node(*n).id == **member)).collect()
}

fn matching_or_tagged(cluster: &Cluster<'_>, name: &str) -> BTreeSet<ResourceId> {
    let found = matching(cluster, name);
    if found.is_empty() {
        let members = cluster.tags.get(name).into_iter().flatten();
        return members.flat_map(|member| matching(cluster, member)).collect();
    }
    found.into_iter().collect()
}

/// Resources with what they are in and what is in them.
fn with_relatives(cluster: &Cluster<'_>, named: &BTreeSet<ResourceId>) -> BTreeSet<ResourceId> {
    let mut all = BTreeSet::new();
    for &r in named {
        let mut at = Some(r);
        while let Some(outer) = at {
            all.insert(outer);
            at = cluster.resource(outer).parent;
        }
        let mut inside = vec![r];
        while let Some(r) = inside.pop() {
            all.insert(r);
            let resource = cluster.resource(r);
            inside.extend(&resource.children);
            if matches!(resource.variant, Variant::Bundle(_)) {
                inside.extend(bundle_parts(cluster, r));
            }
        }
    }
    all
}

/// The first resource of that name.
pub(super) fn named(cluster: &Cluster<'_>, name: &str) -> Option<ResourceId> {
    cluster.find_resource(name).or_else(|| matching(cluster, name).pop())
}

/// Resources of that name, the last first; with an instance number, only that instance.
fn matching(cluster: &Cluster<'_>, name: &str) -> Vec<ResourceId> {
    let exact = name.contains(':');
    let is_it = |r: &ResourceId| {
        let resource = cluster.resource(*r);
        *resource.id == *name
            || !exact && (*resource.base_id == *name || resource.history_name() == name)
    };
    let mut inside: Vec<ResourceId> = cluster.order.clone();
    let mut found = Vec::new();
    while let Some(r) = inside.pop() {
        if is_it(&r) {
            found.push(r);
            if exact {
                break;
            }
        } else {
            let resource = cluster.resource(r);
            match resource.variant {
                Variant::Bundle(_) => inside.extend(bundle_parts(cluster, r)),
                _ => inside.extend(&resource.children),
            }
        }
    }
    found
}
