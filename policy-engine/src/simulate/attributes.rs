//! The attributes and promotion scores of agents: those that an input lacks, and those that a result depends on.

use crate::cluster::Cluster;
use crate::cluster::input::generate;
use crate::cluster::options::HealthStrategy;
use crate::cluster::published::{Kind, Published, is_read, read_by, transient};
use crate::cluster::resource::Resource;
use crate::cluster::restrictions::{Restrictions, fixed_attributes};
use crate::cluster::situation::Situation;
use crate::model::basis::{Condition, Topic};
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::simulate::{Working, WorkingError, read};
use cib_model::{DateTime, Document, Score};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Any positive score allows a promotion.
const PRESUMED_SCORE: &str = "100";

/// Sets the attributes that no node has, although our own agent for them runs. With `all_agents`, also gives those of
/// other agents their healthy values, which makes the results conditional.
pub(crate) fn presume(
    working: &mut Working,
    now: DateTime,
    all_agents: bool,
) -> Result<(), WorkingError> {
    if !all_agents && !Published::is_configured(working.document()) {
        return Ok(());
    }
    let cib = working.snapshot();
    let generated = generate(&cib);
    let cluster = read(&cib, &generated, now).with_constraints();
    let (restrictions, mut missing) = (Restrictions::of(&cluster), BTreeMap::new());
    for (id, Published { name, value, kind }) in Published::all(&cluster) {
        let nodes = match kind {
            _ if is_set(&cluster, &name) => continue,
            Kind::Foreign if all_agents && !cluster.is_disabled(id) => {
                Vec::from_iter(restrictions.allowed(id))
            }
            Kind::Foreign | Kind::Score => continue,
            _ => cluster.resource(id).active_on.clone(),
        };
        missing.extend(nodes.iter().map(|node| ((*node, name.clone()), value.clone())));
    }
    for (clone, names) in promotable(&cluster).filter(|_| all_agents) {
        if !names.iter().any(|name| is_set(&cluster, name))
            && !is_promoted_by_constraints(&cluster, clone)
        {
            for name in score_attributes(&cluster, &cluster.resource(clone).id) {
                missing.extend(
                    cluster
                        .node_order
                        .iter()
                        .map(|node| ((*node, name.clone()), PRESUMED_SCORE.to_owned())),
                );
            }
        }
    }
    for ((node, name), value) in missing {
        let state = working.node_state(&cluster.node(node).name, Some(&cluster.node(node).id))?;
        working.presume_transient(state, &name, &value);
    }
    working.commit();
    Ok(())
}

/// The node attributes that hold a resource's promotion score: one, or one per unique instance.
pub(crate) fn score_attributes(cluster: &Cluster<'_>, id: &str) -> Vec<String> {
    let Some(named) = cluster.resource_named(id) else { return Vec::new() };
    let leaves = cluster.leaves(cluster.outermost(named));
    let promotable = || {
        let is_promotable = |r: &&_| cluster.resource(cluster.top(**r)).flags.promotable;
        leaves.iter().filter(is_promotable).map(|r| cluster.resource(*r))
    };
    // The scores of a group's members add up, so only one member gets it.
    let member = promotable().find(|r| r.base_id == id).or_else(|| promotable().next());
    let instances = promotable().filter(|r| member.is_some_and(|m| m.base_id == r.base_id));
    let mut names: Vec<String> =
        instances.map(|r| format!("master-{}", r.printable_id())).collect();
    names.dedup();
    names
}

fn is_set(cluster: &Cluster<'_>, name: &str) -> bool {
    cluster.nodes.iter().any(|node| node.attributes.contains_key(name))
}

/// The promotable clones and bundles whose agents are not simulated, with the attributes that may hold their scores.
fn promotable<'c>(
    cluster: &'c Cluster<'_>,
) -> impl Iterator<Item = (ResourceId, BTreeSet<String>)> + 'c {
    cluster.order.iter().filter_map(|top| {
        let mut leaves = cluster.leaves(*top);
        leaves.retain(|leaf| cluster.resource(cluster.top(*leaf)).flags.promotable);
        let is_ours = |leaf: &ResourceId| {
            Published::of(cluster, *leaf, None).is_some_and(|own| own.kind == Kind::Score)
        };
        let ids = leaves
            .iter()
            .map(|leaf| cluster.resource(*leaf))
            .flat_map(|leaf| [&*leaf.id, &*leaf.base_id]);
        (!leaves.is_empty() && !leaves.iter().any(is_ours))
            .then(|| (*top, ids.map(|id| format!("master-{id}")).collect()))
    })
}

/// Such a clone needs no score, not even for a failover.
fn is_promoted_by_constraints(cluster: &Cluster<'_>, clone: ResourceId) -> bool {
    let locations = cluster.locations.iter();
    let own = locations.filter(|location| {
        location.role == Role::Promoted && cluster.outermost(location.resource) == clone
    });
    let preferred =
        own.flat_map(|location| &location.nodes).filter(|(_, score)| *score > Score::ZERO);
    BTreeSet::from_iter(preferred.map(|(node, _)| node)).len() > 1
}

/// What the placement of each resource assumes about agents. `cluster` must have its constraints.
pub(crate) fn dependencies(cluster: &Cluster<'_>) -> Vec<(ResourceId, Condition)> {
    // By name, whether any node's value is presumed.
    let mut known = BTreeMap::<_, bool>::new();
    for pair in transient(cluster.document) {
        *known.entry(pair.name).or_default() |= pair.is_presumed;
    }
    let assumed = |text| Condition::assumed(Topic::Agent, text);
    let missing = |text, key, subject: &str| {
        Condition::missing(
            Topic::Agent,
            text,
            format!("use a CIB with its status, or set assume.{key} in a policy file"),
        )
        .about(subject)
    };

    let scores = promotable(cluster).map(|(clone, names)| {
        let id = &cluster.resource(clone).id;
        let condition = if names.iter().any(|name| known.get(&**name) == Some(&true)) {
            missing(format!("the agent of {id} sets a promotion score on every node"), "promotion", id)
        } else if names.iter().any(|name| is_set(cluster, name)) {
            assumed(format!("the agent of {id} keeps its promotion scores"))
        } else {
            assumed(format!("the agent of {id} sets no promotion score (assume.promotion in a policy file supplies one)"))
        };
        (clone, condition)
    });

    let fixed = fixed_attributes(cluster.document);
    let owners =
        BTreeMap::from_iter(Published::all(cluster).map(|(id, published)| {
            (published.name, (&cluster.resource(id).base_id, published.kind))
        }));
    let attributes = readers(cluster).into_iter().filter_map(|(reader, name)| {
        let condition = match (owners.get(name), known.get(name)) {
            (Some((_, Kind::Attribute(_) | Kind::Score)), _) => return None,
            (Some((id, Kind::Foreign)), Some(true)) => {
                missing(format!("{id} reports a healthy {name} wherever it may run"), "attributes", id)
            }
            (Some((id, _)), Some(true)) => assumed(format!("{id} reports a healthy {name} wherever it runs")),
            (Some((id, _)), Some(false)) => assumed(format!("{id} keeps reporting the same {name}")),
            (None, Some(_)) => assumed(format!("no agent changes the node attribute {name}")),
            (Some((_, Kind::Ping { .. } | Kind::Health)), None) => return None,
            _ if fixed.contains(name) || is_set(cluster, name) => return None,
            _ => assumed(format!("no agent sets the node attribute {name} (assume.attributes in a policy file supplies it)")),
        };
        Some((reader, condition))
    });
    let elections = Published::all(cluster)
        .filter(|(_, published)| published.kind == Kind::Score)
        .map(|(id, _)| {
            (
                id,
                assumed(format!(
                    "enough copies of {} remain to elect a primary",
                    cluster.resource(id).base_id
                )),
            )
        });
    // A simulation cannot start it, so no failure would seem to harm it.
    let is_paused = |top: &&ResourceId| {
        let leaves = cluster.leaves(**top);
        !leaves.is_empty()
            && leaves.iter().all(|leaf| {
                let Resource { flags, active_on, .. } = cluster.resource(*leaf);
                active_on.is_empty()
                    && !(flags.managed
                        || flags.blocked
                        || flags.removed
                        || flags.fence_device
                        || cluster.is_disabled(*leaf))
            })
    };
    let paused = cluster.order.iter().filter(is_paused).map(|top| {
        let text = "the stopped resources that are unmanaged or in maintenance need not run";
        let remedy = "disable them, or end their maintenance";
        (*top, Condition::missing(Topic::Agent, text, remedy).about("maintenance"))
    });
    scores.chain(attributes).chain(elections).chain(paused).collect()
}

/// Each resource with the node attributes that its constraints and rules read.
fn readers<'c>(cluster: &'c Cluster<'_>) -> BTreeSet<(ResourceId, &'c str)> {
    let mut all = BTreeSet::new();
    for location in &cluster.locations {
        let rule = cluster
            .lookups
            .location(&location.id)
            .and_then(|element| cluster.lookups.rule_of(element));
        all.extend(rule.into_iter().flat_map(read_by).map(|name| (location.resource, name)));
    }
    all.extend(
        cluster
            .colocations
            .iter()
            .map(|colocation| (colocation.dependent, &*colocation.node_attribute)),
    );
    let counts = |name: &&str| {
        name.starts_with("#health") && cluster.options.health_strategy != HealthStrategy::None
    };
    let health =
        BTreeSet::from_iter(transient(cluster.document).map(|pair| pair.name).filter(counts));
    for top in &cluster.order {
        all.extend(read_by(cluster.definition(*top).element).map(|name| (*top, name)));
        all.extend(health.iter().map(|name| (*top, *name)));
    }
    all
}

/// The transient attributes that a simulation of the configuration alone would lack: node, name and value.
pub fn recorded_attributes(cib: &Document, now: DateTime) -> Vec<[&str; 3]> {
    let generated = generate(cib);
    let cluster = read(cib, &generated, now);
    let mut names = BTreeSet::from_iter(transient(cib).map(|pair| pair.name));
    names.retain(|name| is_read(cib, name));
    // A value that our own agent's start yields would outlive the deletion of that resource from the policy.
    let own = BTreeMap::from_iter(
        Published::all(&cluster).map(|(_, own)| (own.name, (own.kind, own.value))),
    );
    let is_simulated = |name, value| match own.get(name) {
        Some((Kind::Attribute(_), _)) => true,
        Some((Kind::Ping { .. } | Kind::Health, healthy)) => healthy == value,
        _ => false,
    };
    let relevant = transient(cib).filter(|pair| {
        !pair.is_presumed
            && !is_simulated(pair.name, pair.value)
            && names.contains(pair.name)
            && cluster.find_node(None, Some(pair.node)).is_some()
    });
    relevant.map(|pair| [pair.node, pair.name, pair.value]).collect()
}

/// The longest dampening of an attribute that our own agents have set or deleted, but the CIB does not show so yet.
pub fn pending_dampening(cib: &Document, now: DateTime) -> Option<Duration> {
    if !Published::is_configured(cib) {
        return None;
    }
    let generated = generate(cib);
    let cluster = read(cib, &generated, now);
    let mut pings = BTreeMap::<_, BTreeSet<NodeId>>::new();
    for (id, Published { name, kind, .. }) in Published::all(&cluster) {
        if let Kind::Ping { dampen, .. } = kind {
            pings.entry((name, dampen)).or_default().extend(&cluster.resource(id).active_on);
        }
    }
    pings.retain(|(name, _), active| {
        let is_outdated = |node: &NodeId| {
            active.contains(node) != cluster.node(*node).attributes.contains_key(&**name)
        };
        is_read(cib, name)
            && cluster
                .node_order
                .iter()
                .filter(|node| cluster.presence(**node).is_sound())
                .any(is_outdated)
    });
    pings.into_keys().map(|(_, dampen)| dampen).max()
}
