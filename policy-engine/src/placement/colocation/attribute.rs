//! Node attributes by which colocations compare nodes (`node-attribute`, by default the name).
//!
//! The values of each attribute are numbered, without regard to letter case, so that two nodes are
//! compared by two small integers. These numbers are called classes; 0 is a missing value.

use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::placement::Placement;
use cib_model::settings::MetaAttribute;
use foldhash::{HashMap, HashMapExt};
use std::borrow::Cow;
use std::rc::Rc;

/// For each colocation node attribute, an integer per node that represents the node's value. Nodes with equal values
/// (ignoring case) get the same integer.
#[derive(Debug, Default)]
pub(crate) struct AttributeClasses {
    by_name: Vec<(String, Rc<[u32]>)>,
}

/// The class of an attribute's value on each node, by node id.
pub(in crate::placement) fn classes(
    placement: &mut Placement<'_, '_>,
    attribute: &str,
) -> Rc<[u32]> {
    let known = &placement.attribute_classes.by_name;
    if let Some((_, classes)) = known.iter().find(|(name, _)| name == attribute) {
        return Rc::clone(classes);
    }
    let mut numbers: HashMap<String, u32> = HashMap::new();
    let classes: Rc<[u32]> = placement
        .cluster
        .nodes
        .iter()
        .map(|n| match n.attributes.get(attribute) {
            None => 0,
            Some(value) => {
                let next = numbers.len() as u32 + 1;
                *numbers.entry(value.to_ascii_lowercase()).or_insert(next)
            }
        })
        .collect();
    placement.attribute_classes.by_name.push((attribute.to_owned(), Rc::clone(&classes)));
    classes
}

/// Class of a node's value. Some resources see the value of a guest's host instead of the guest's
/// own.
#[inline]
pub(crate) fn class_of(
    placement: &Placement<'_, '_>,
    classes: &[u32],
    node: Option<NodeId>,
    seen_from: ResourceId,
) -> u32 {
    match node {
        Some(node) if !placement.cluster.has_remote_nodes() => classes[node.index()],
        node => class_seen(placement, classes, node, seen_from),
    }
}

/// The classes of all nodes' values, as seen from a resource.
pub(crate) fn seen_from<'c>(
    placement: &Placement<'_, '_>,
    classes: &'c [u32],
    seen_from: ResourceId,
) -> Cow<'c, [u32]> {
    if !placement.cluster.has_remote_nodes() {
        return Cow::Borrowed(classes);
    }
    let ids = (0..classes.len()).map(NodeId::from);
    ids.map(|node| class_seen(placement, classes, Some(node), seen_from)).collect()
}

/// As [`seen_from`], for a cluster with guest or bundle nodes.
fn class_seen(
    placement: &Placement<'_, '_>,
    classes: &[u32],
    node: Option<NodeId>,
    seen_from: ResourceId,
) -> u32 {
    let Some(node) = node else { return 0 };
    if placement.node(node).is_pacemaker_remote() && looks_at_host(placement, node, seen_from) {
        let launcher = placement.cluster.launcher_of(node);
        let host = launcher.and_then(|l| placement.assigned_node(l));
        return host.map_or(0, |h| classes[h.index()]);
    }
    classes[node.index()]
}

fn looks_at_host(placement: &Placement<'_, '_>, node: NodeId, r: ResourceId) -> bool {
    if !placement.cluster.is_guest(node) {
        return false;
    }
    let resource = placement.resource(r);
    let in_inner_clone = || {
        let bundle = placement.cluster.bundle_of(r)?;
        let inner = placement.resource(bundle).as_bundle()?.inner?;
        Some(inner == r || placement.cluster.is_ancestor(inner, r))
    };
    (placement.cluster.is_bundle_node(node) && in_inner_clone() == Some(true))
        || resource
            .meta(MetaAttribute::ContainerAttributeTarget)
            .is_some_and(|t| t.eq_ignore_ascii_case("host"))
}
