//! Capacity of nodes and its use by resources.

use super::colocation::apply::{Effect, effect_of_roles};
use super::colocation::lists;
use super::preference::iteration_order;
use super::with_stack;
use crate::cluster::node::Node;
use crate::cluster::options::PlacementStrategy;
use crate::cluster::resource::{Resource, Variant};
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::score_trace::Cause;
use crate::placement::Placement;
use crate::placement::trace::Shortage;
use cib_model::Score;
use cib_model::scalar::parse_integer;
use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// By name of the utilization attribute.
type Needs = BTreeMap<String, i32>;

/// Reads a utilization value. One that is not an integer counts as the smallest 32-bit number.
fn amount(text: &str) -> i32 {
    let clamp = |v: i64| v.clamp(i64::from(i32::MIN), i64::from(i32::MAX)) as i32;
    parse_integer(text).map_or(i32::MIN, clamp)
}

/// The number of primitives assigned to a node, and its remaining capacity.
#[derive(Debug, Clone)]
pub(crate) struct Load<'d> {
    /// Number of primitives.
    pub(super) count: u32,
    /// The utilization attributes, sorted. Nodes with the same ones share the list, which makes their comparison fast.
    names: Arc<[Cow<'d, str>]>,
    /// What is left of each.
    left: Vec<i32>,
    /// How many nodes have a smaller name, byte by byte. It decides between equal loads.
    pub(super) name_rank: u32,
}

impl<'d> Load<'d> {
    /// The loads of all nodes, by id, before anything is assigned.
    pub(super) fn none(nodes: &[Node<'d>]) -> Vec<Load<'d>> {
        let mut names: Vec<&str> = nodes.iter().map(|node| &*node.name).collect();
        names.sort_unstable();
        let mut lists = BTreeMap::new();
        let load = |node: &Node<'d>| {
            let list = lists.entry(Vec::from_iter(node.capacity.keys().cloned()));
            Load {
                count: 0,
                names: Arc::clone(list.or_insert_with_key(|names| Arc::from(&names[..]))),
                left: node.capacity.values().copied().collect(),
                name_rank: names.partition_point(|name| **name < *node.name) as u32,
            }
        };
        nodes.iter().map(load).collect()
    }

    pub(super) fn capacity(&self) -> impl Iterator<Item = (&str, i32)> {
        self.names.iter().map(|name| &**name).zip(self.left.iter().copied())
    }

    fn position(&self, name: &str) -> Result<usize, usize> {
        self.names.binary_search_by(|other| (**other).cmp(name))
    }

    pub(super) fn add(&mut self, primitive: &Resource<'d>) {
        self.count += 1;
        self.change(primitive, i32::saturating_sub);
    }

    /// The node's load after `primitive` is unassigned from it.
    pub fn without(&self, primitive: &Resource<'d>) -> Load<'d> {
        let mut rest = Load { count: self.count.saturating_sub(1), ..self.clone() };
        rest.change(primitive, i32::saturating_add);
        rest
    }

    /// If the node does not have an attribute, the first change only creates it with 0.
    fn change(&mut self, primitive: &Resource<'d>, by: fn(i32, i32) -> i32) {
        for (name, value) in &primitive.utilization {
            match self.position(name) {
                Ok(at) => self.left[at] = by(self.left[at], amount(value)),
                Err(at) => {
                    self.names = [&self.names[..at], std::slice::from_ref(name), &self.names[at..]]
                        .concat()
                        .into();
                    self.left.insert(at, 0);
                }
            }
        }
    }
}

/// `Less` if the first node has more capacity left.
pub(super) fn compare_capacity(x: &Load<'_>, y: &Load<'_>) -> Ordering {
    let balance: i32 = if Arc::ptr_eq(&x.names, &y.names) {
        x.left.iter().zip(&y.left).map(|(x, y)| y.cmp(x) as i32).sum()
    } else {
        let only_y = y.names.iter().filter(|name| x.position(name).is_err());
        x.names.iter().chain(only_y).map(|name| left(y, name).cmp(&left(x, name)) as i32).sum()
    };
    balance.cmp(&0)
}

/// Bans nodes that cannot hold the resource together with all that must run with it. If no node
/// can, only those are banned that cannot hold the resource alone, and the node with the most
/// capacity is returned as preferred.
pub(super) fn ban_incapable(placement: &mut Placement<'_, '_>, r: ResourceId) -> Option<NodeId> {
    if placement.cluster.options.placement_strategy == PlacementStrategy::Default {
        return None;
    }
    let needs = needs_of_set(placement, r);
    if placement.loads.iter().all(|load| fits(load, &needs)) {
        return None;
    }
    let candidates: Vec<NodeId> = iteration_order(placement, placement.table(r))
        .into_iter()
        .filter(|n| {
            let score = placement.table(r).get(*n).map(|e| e.score);
            placement.presence(*n).available() && score.is_some_and(|s| s >= Score::ZERO)
        })
        .collect();
    let mut most_capable: Option<NodeId> = None;
    let mut some_fits = false;
    for node in &candidates {
        some_fits |= fits(placement.load(*node), &needs);
        let better = most_capable.is_none_or(|m| {
            compare_capacity(placement.load(*node), placement.load(m)) == Ordering::Less
        });
        if better {
            most_capable = Some(*node);
        }
    }
    let needs = if some_fits { needs } else { own_needs(placement, r) };
    for node in candidates {
        if !fits(placement.load(node), &needs) {
            if placement.trace.enabled() {
                let lacking = shortages(placement.load(node), &needs);
                placement.trace.lacks(r, node, lacking);
            }
            placement.add_score(r, node, Score::MINUS_INFINITY, Cause::Utilization);
        }
    }
    most_capable.filter(|_| !some_fits)
}

fn left(node: &Load<'_>, name: &str) -> i32 {
    node.position(name).map_or(0, |at| node.left[at])
}

fn fits(node: &Load<'_>, needs: &Needs) -> bool {
    needs.iter().all(|(name, need)| left(node, name) >= *need)
}

fn shortages(node: &Load<'_>, needs: &Needs) -> Vec<Shortage> {
    let lacking = needs.iter().filter(|(name, need)| left(node, name) < **need);
    lacking
        .map(|(name, need)| Shortage { name: name.clone(), needed: *need, left: left(node, name) })
        .collect()
}

fn own_needs(placement: &Placement<'_, '_>, r: ResourceId) -> Needs {
    let mut needs = Needs::new();
    add_needs(placement, r, &mut needs);
    needs
}

fn add_needs(placement: &Placement<'_, '_>, r: ResourceId, needs: &mut Needs) {
    for (name, value) in &placement.resource(r).utilization {
        let sum = needs.entry(name.to_string()).or_insert(0);
        *sum = sum.saturating_add(amount(value));
    }
}

fn needs_of_set(placement: &Placement<'_, '_>, r: ResourceId) -> Needs {
    let mut set = BTreeSet::new();
    collect(placement, r, r, &mut set);
    let mut needs = Needs::new();
    for member in &set {
        if placement.of(*member).unassigned {
            add_unassigned_needs(placement, *member, &set, &mut needs);
        }
    }
    needs
}

/// Collects the resources that must run on the same node.
fn collect(
    placement: &Placement<'_, '_>,
    x: ResourceId,
    asked: ResourceId,
    set: &mut BTreeSet<ResourceId>,
) {
    if set.contains(&x) {
        return;
    }
    let resource = placement.resource(x);
    let in_clone = resource.parent.is_some_and(|p| placement.resource(p).is_clone());
    set.insert(x);
    if resource.as_group().is_some_and(|g| g.colocated || in_clone) {
        for member in placement.children(x) {
            with_stack(|| collect(placement, *member, asked, set));
        }
        return;
    }
    let together = |dependent: ResourceId, primary: ResourceId, c| {
        placement.colocation(c).score == Score::INFINITY
            && effect_of_roles(placement, dependent, primary, c, true) == Effect::Location
    };
    for c in lists::this_with(placement, x) {
        let primary = placement.colocation(c).primary;
        if primary != asked && together(x, primary, c) {
            with_stack(|| collect(placement, primary, asked, set));
        }
    }
    // A clone may have thousands of dependents, each of which comes here.
    if resource.is_clone() && resource.parent.is_none() && !placement.of(x).has_clone_dependent {
        return;
    }
    for c in lists::with_this(placement, x) {
        let dependent = placement.colocation(c).dependent;
        if resource.is_clone() && !placement.resource(dependent).is_clone() {
            continue;
        }
        if dependent != asked && together(dependent, x, c) {
            with_stack(|| collect(placement, dependent, asked, set));
        }
    }
}

/// Adds what a resource of the set will still use.
fn add_unassigned_needs(
    placement: &Placement<'_, '_>,
    r: ResourceId,
    set: &BTreeSet<ResourceId>,
    needs: &mut Needs,
) {
    let resource = placement.resource(r);
    if !placement.of(r).unassigned {
        return;
    }
    match &resource.variant {
        Variant::Primitive => add_needs(placement, r, needs),
        Variant::Group(group) => {
            let in_clone = resource.parent.is_some_and(|p| placement.resource(p).is_clone());
            if group.colocated || in_clone {
                let others = placement.children(r).iter().filter(|c| !set.contains(c));
                for member in others.filter(|c| placement.of(**c).unassigned) {
                    add_needs(placement, *member, needs);
                }
            } else if let Some(first) = placement.children(r).first()
                && placement.of(*first).unassigned
                && !set.contains(first)
            {
                add_needs(placement, *first, needs);
            }
        }
        Variant::Clone(_) => add_clone_needs(placement, r, set, needs),
        Variant::Bundle(bundle) => {
            if let Some(first) = bundle.replicas.first() {
                add_unassigned_needs(placement, first.container, set, needs);
            }
        }
    }
}

fn add_clone_needs(
    placement: &Placement<'_, '_>,
    r: ResourceId,
    set: &BTreeSet<ResourceId>,
    needs: &mut Needs,
) {
    let instances = placement.children(r);
    for instance in instances {
        if set.contains(instance) {
            return;
        }
        if placement.children(*instance).iter().any(|c| set.contains(c)) {
            add_unassigned_needs(placement, *instance, set, needs);
            return;
        }
    }
    if let Some(first) = instances.first() {
        add_unassigned_needs(placement, *first, set, needs);
    }
}
