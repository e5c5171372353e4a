//! Divides the configured resources into sets that do not affect each other.

use crate::cluster::constraint::Ordered;
use crate::cluster::demand::Demand;
use crate::cluster::dependencies::{Dependencies, Primitives};
use crate::cluster::options::PlacementStrategy;
use crate::cluster::{Cluster, input};
use crate::model::ids::ResourceId;
use crate::start_rules::upgraded_configuration;
use cib_model::{DateTime, Document};
use std::collections::{BTreeMap, BTreeSet};

/// The number of each resource's set, by its id without an instance number.
///
/// Resources are in one set if a group, clone, bundle, guest node, ordering or colocation links them, directly or not,
/// whatever its direction and score. With a `placement-strategy`, so are all resources that use capacity.
pub fn related_resources(cib: &Document, now: DateTime) -> BTreeMap<String, usize> {
    let document = upgraded_configuration(cib);
    let generated = input::generate(&document);
    let cluster = Cluster::read_configuration(&document, &generated, now).with_constraints();
    sets(&cluster)
}

/// Each primitive other than a fence device, with those that are ordered directly after it.
pub fn followers(cib: &Document, now: DateTime) -> BTreeMap<String, Vec<String>> {
    let document = upgraded_configuration(cib);
    let generated = input::generate(&document);
    let cluster = Cluster::read_configuration(&document, &generated, now).with_constraints();
    let dependencies = Dependencies::of(&cluster);
    let primitives =
        cluster.resources.iter().filter(|it| it.is_primitive() && !it.flags.fence_device);
    let followers = |id| dependencies.followers(id).map(str::to_owned).collect();
    primitives.map(|it| (it.base_id.to_string(), followers(&it.base_id))).collect()
}

/// What must wait while an action of a primitive is in flight, if it may leave that primitive running.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Conflicts {
    /// The resources that depend on it, with all else in their groups and clones. None of their actions may run.
    pub dependents: BTreeSet<String>,
    /// The primitives among them that do depend on it, including itself.
    pub followers: BTreeSet<String>,
    /// None of their actions may run either.
    pub serialized: BTreeSet<String>,
    /// These may not stop or be demoted.
    pub needs: BTreeSet<String>,
    /// The clones among them that it needs only on its own node.
    pub clones: BTreeSet<String>,
    /// These may not start or be promoted on its node.
    pub rivals: BTreeSet<String>,
    /// Whether it is an instance whose start the rest of the cluster can disregard: its clone has one on every node, and
    /// neither notifies nor orders them, and they use no capacity.
    pub is_separable: bool,
}

/// The conflicts of these primitives. Those on which a Pacemaker Remote node or a bundle depends are left out, because
/// that affects resources without any constraint.
///
/// Also returns sets like [`related_resources`], in which neither capacity nor a clone without a primary links anything.
pub fn conflicts(
    cib: &Document,
    now: DateTime,
    ids: &BTreeSet<&str>,
) -> (BTreeMap<String, Conflicts>, BTreeMap<String, usize>) {
    let document = upgraded_configuration(cib);
    let generated = input::generate(&document);
    let cluster = Cluster::read_configuration(&document, &generated, now).with_constraints();
    let dependencies = Dependencies::of(&cluster);
    let outermost = |id: &str| Some(cluster.outermost(cluster.resource_named(id)?));
    let owned = |ids: Primitives<'_>| ids.into_iter().map(str::to_owned).collect();
    let of = |id: &&str| {
        let id = &*cluster.resource(cluster.resource_named(id)?).base_id;
        let tops = dependencies.dependents(id).into_iter().filter_map(outermost);
        let (mut open, mut dependents) =
            (Vec::from_iter(BTreeSet::from_iter(tops)), BTreeSet::new());
        while let Some(part) = open.pop().map(|part| cluster.resource(part)) {
            if part.is_bundle() || part.flags.remote_connection {
                return None;
            }
            dependents.insert(part.base_id.to_string());
            open.extend(&part.children);
        }
        let needs = dependencies.needs(id);
        let is_local = |need: &&str| {
            outermost(need)
                .map(|top| cluster.resource(top))
                .is_some_and(|top| top.is_clone() && !top.flags.unique)
        };
        let conflicts = Conflicts {
            dependents,
            followers: owned(dependencies.dependents(id)),
            is_separable: is_separable(&cluster, id),
            serialized: owned(dependencies.serialized_with(id)),
            clones: owned(needs.iter().copied().filter(is_local).collect()),
            needs: owned(needs),
            rivals: owned(dependencies.rivals(id)),
        };
        Some((id.to_owned(), conflicts))
    };
    (ids.iter().filter_map(of).collect(), connected(&cluster, links(&cluster, false)))
}

fn is_separable(cluster: &Cluster<'_>, id: &str) -> bool {
    let Some(leaf) = cluster.resource_named(id).map(|leaf| cluster.resource(leaf)) else {
        return false;
    };
    let parent = leaf.parent.map(|parent| cluster.resource(parent));
    parent.and_then(|parent| Some((parent, parent.as_clone()?))).is_some_and(|(parent, clone)| {
        !(parent.flags.unique || parent.flags.notify || clone.ordered)
            && clone.clone_node_max == 1
            && parent.children.len() >= cluster.nodes.len()
            && leaf.utilization.is_empty()
    })
}

/// [`related_resources`] for a cluster with its constraints.
pub(crate) fn sets(cluster: &Cluster<'_>) -> BTreeMap<String, usize> {
    connected(cluster, links(cluster, true))
}

fn connected(cluster: &Cluster<'_>, mut links: Vec<Vec<usize>>) -> BTreeMap<String, usize> {
    let mut sets = BTreeMap::new();
    for (set, resource) in cluster.resources.iter().enumerate() {
        sets.entry(resource.base_id.to_string()).or_insert(set);
        let mut open = std::mem::take(&mut links[set]);
        while let Some(member) = open.pop() {
            if !links[member].is_empty() {
                sets.insert(cluster.resources[member].base_id.to_string(), set);
                open.append(&mut links[member]);
            }
        }
    }
    sets
}

/// For each resource, the indices of those that it is linked with directly. `counts_sharing` includes the links through
/// capacity, and through the constraints of clones without a primary.
fn links(cluster: &Cluster<'_>, counts_sharing: bool) -> Vec<Vec<usize>> {
    let mut links = vec![Vec::new(); cluster.resources.len()];
    let mut link = |one: usize, other: usize| {
        links[one].push(other);
        links[other].push(one);
    };
    let is_linked = |id: ResourceId| {
        let top = cluster.resource(cluster.top(id));
        counts_sharing || !top.is_clone() || top.flags.promotable || top.flags.unique
    };
    let counts_capacity =
        counts_sharing && cluster.options.placement_strategy != PlacementStrategy::Default;
    let mut first_consumer = None;
    for (index, resource) in cluster.resources.iter().enumerate() {
        for outer in resource.parent.into_iter().chain(resource.launcher) {
            link(index, outer.index());
        }
        if counts_capacity && !resource.utilization.is_empty() {
            link(index, *first_consumer.get_or_insert(index));
        }
    }
    for colocation in cluster.colocations.iter().filter(|it| is_linked(it.primary)) {
        link(colocation.dependent.index(), colocation.primary.index());
    }
    for demand in &cluster.demands {
        let Demand::Ordering(ordering) = demand else { continue };
        let members = match &ordering.ordered {
            Ordered::Pair { first, then, .. } => vec![first.0, then.0],
            Ordered::Sets(sets) => sets.iter().flat_map(|set| &set.members).copied().collect(),
        };
        let members = Vec::from_iter(members.into_iter().filter(|member| is_linked(*member)));
        for member in &members {
            link(members[0].index(), member.index());
        }
    }
    links
}

#[cfg(test)]
mod tests {
    use super::*;

    const CIB: &str = "<cib validate-with='pacemaker-4.0'><configuration><crm_config>
        <cluster_property_set id='o'><nvpair id='p' name='placement-strategy' value='STRATEGY'/></cluster_property_set>
        </crm_config><nodes><node id='1' uname='anna'/></nodes><resources>
          <template id='large' AGENT><utilization id='u'><nvpair id='cpu' name='cpu' value='2'/></utilization></template>
          <group id='g'><primitive id='ip' AGENT/><primitive id='web' AGENT/></group>
          <clone id='dbs'><primitive id='db' AGENT/></clone>
          <primitive id='x' template='large'/><primitive id='y' template='large'/>
          <bundle id='b'><podman image='i'/><network control-port='1'/><primitive id='inner' AGENT/></bundle>
          <primitive id='vm' AGENT><meta_attributes id='m'><nvpair id='r' name='remote-node' value='guest'/>
          </meta_attributes></primitive><primitive id='rival' AGENT/>
        </resources><constraints>
          <rsc_order id='c1' first='data' then='g' kind='Optional'/>
          <rsc_colocation id='c2' rsc='rival' with-rsc='vm' score='-1'/>
          <rsc_location id='c3' rsc='all' node='anna' score='1'/>
        </constraints><tags><tag id='data'><obj_ref id='dbs'/></tag>
          <tag id='all'><obj_ref id='dbs'/><obj_ref id='x'/></tag></tags></configuration><status/></cib>";

    #[test]
    fn nesting_constraints_and_capacity_link_resources() {
        for (strategy, resource, expected) in [
            ("default", "web", "db dbs g ip web"),
            ("default", "guest", "guest rival vm"),
            ("default", "inner", "b b-0 b-clone b-podman-0 inner"),
            ("default", "x", "x"),
            ("balanced", "x", "x y"),
        ] {
            let text = CIB.replace("STRATEGY", strategy).replace("AGENT", "class='lsb' type='t'");
            let now = DateTime::from_epoch(1_790_000_000, 0);
            let sets = related_resources(&Document::parse(&text).unwrap(), now);
            let related = sets.iter().filter(|(_, set)| **set == sets[resource]);
            assert_eq!(Vec::from_iter(related.map(|(id, _)| &**id)).join(" "), expected);
        }
    }
}
