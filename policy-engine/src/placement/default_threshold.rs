//! The `migration-threshold` that comes with self-healing. It moves a resource that keeps failing, unless less would run
//! or more would be interrupted than with a restart in place. Comparing the two placements decides that.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::Score;

use super::{Placement, assign_with};
use crate::cluster::Cluster;
use crate::cluster::dependencies::{Dependencies, Primitives};
use crate::cluster::history::entry::{Entry, rc};
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;

/// How often the bans that do harm are looked for, before all are dropped.
const ROUNDS: usize = 4;
/// For how many seconds after a primary's failure its role may move because of it.
const RECOVERY: i64 = 120;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Ban {
    /// A top-level resource. For a clone, only the promoted role is banned.
    pub resource: ResourceId,
    pub node: NodeId,
    /// The primitive that has failed there.
    pub cause: ResourceId,
}

/// The bans that the failures of one primitive ask for.
struct Candidate<'c> {
    id: &'c str,
    /// Those that only keep it from going back to where it has failed.
    staying: Vec<Ban>,
    /// Those that send it to the best nodes, if something has to be started or promoted again anyway.
    leaving: Option<Vec<Ban>>,
    /// Those that were found to be harmless.
    chosen: Vec<Ban>,
    /// The primitives that the bans may move.
    reach: Primitives<'c>,
}

/// How bad a node's failures are. A primitive that has reached the threshold everywhere goes on to the best nodes, since
/// one of them may be repaired.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Level {
    /// An attempt there would only prolong the outage.
    has_failed_to_take_over: bool,
    /// How often it has reached the threshold.
    rounds: i32,
}

impl Level {
    fn of(cluster: &Cluster<'_>, leaf: ResourceId, node: NodeId) -> Level {
        // It is zero after a `failure-timeout`.
        let total = cluster.counted_failures(leaf, node).value();
        let of = |name| cluster.failures_of_operation(leaf, node, name).value().min(total);
        Level {
            has_failed_to_take_over: of("start") > 0 || of("promote") > 0,
            // The demotion of a primary that has crashed often fails too.
            rounds: (total - of("demote")) / cluster.resource(leaf).migration_threshold.value(),
        }
    }
}

/// For each primitive, its nodes, each with whether it is promoted there.
type Outcome<'c> = BTreeMap<&'c str, Vec<(NodeId, bool)>>;

pub(super) fn assign<'c, 'd>(cluster: &'c Cluster<'d>) -> Placement<'c, 'd> {
    let dependencies = Dependencies::of(cluster);
    let mut known = BTreeSet::new();
    // The instances of an anonymous clone share their fail counts.
    let leaves =
        cluster.crashing.iter().filter(|it| known.insert(cluster.resource(**it).printable_id()));
    let mut open = Vec::from_iter(leaves.map(|leaf| candidate(cluster, &dependencies, *leaf)));
    let plain = assign_with(cluster, Vec::new());
    let in_place = improve(plain, &dependencies, &mut open, |it| Some(&it.staying));
    improve(in_place, &dependencies, &mut open, |it| it.leaving.as_ref())
}

/// Gives the candidates their `wanted` bans, as far as the result is no worse than `best`, which has their chosen ones.
fn improve<'c, 'd>(
    best: Placement<'c, 'd>,
    dependencies: &Dependencies<'c>,
    all: &mut [Candidate<'c>],
    wanted: impl for<'a> Fn(&'a Candidate<'c>) -> Option<&'a Vec<Ban>>,
) -> Placement<'c, 'd> {
    let (cluster, expected) = (best.cluster, outcome(&best));
    let changed = all.iter().filter(|it| wanted(it).is_some_and(|bans| *bans != it.chosen));
    let mut open = Primitives::from_iter(changed.map(|it| it.id));
    for _ in 0..ROUNDS {
        if open.is_empty() {
            break;
        }
        let bans_of = |it: &Candidate<'c>| {
            wanted(it).filter(|_| open.contains(it.id)).unwrap_or(&it.chosen).clone()
        };
        let placement = assign_with(cluster, all.iter().flat_map(bans_of).collect());
        let suspects = Vec::from_iter(all.iter().filter(|it| open.contains(it.id)));
        let harmful = harmful(cluster, dependencies, &suspects, [&expected, &outcome(&placement)]);
        if harmful.is_empty() {
            all.iter_mut().for_each(|it| it.chosen = bans_of(it));
            return placement;
        }
        open = &open - &harmful;
    }
    best
}

fn is_replicated(cluster: &Cluster<'_>, id: ResourceId) -> bool {
    let top = cluster.top(id);
    cluster.resource(top).is_clone() || cluster.bundle_of(top).is_some()
}

/// Whether the last failure of a primitive on a node is that of a primary which is still being recovered. In any other
/// failover, the agent's scores must choose the primary: they may say which replica has the most data.
fn has_just_failed_as_primary(cluster: &Cluster<'_>, leaf: ResourceId, node: NodeId) -> bool {
    let mut entries = cluster.failed_operations.iter().filter(|failed| {
        failed.node == node
            && cluster.resource(failed.resource).base_id == cluster.resource(leaf).base_id
    });
    let was_primary = entries.any(|failed| {
        let entry = Entry::read(failed.element);
        matches!(entry.task, "promote" | "demote") || entry.expected_rc == rc::PROMOTED
    });
    was_primary
        && cluster.now_epoch() < cluster.recorded_failures(leaf, node).last_failure + RECOVERY
}

fn candidate<'c>(
    cluster: &'c Cluster<'_>,
    dependencies: &Dependencies<'c>,
    leaf: ResourceId,
) -> Candidate<'c> {
    let id = &*cluster.resource(leaf).base_id;
    let top_of = |id: &str| Some(cluster.top(cluster.resource_named(id)?));
    // An instance has nowhere to go, but its promoted role and what is colocated with it do.
    let moved =
        if is_replicated(cluster, leaf) { dependencies.placed_with(id) } else { [id].into() };
    let tops = moved.into_iter().filter_map(top_of);
    let tops =
        BTreeSet::from_iter(tops.filter(|top| {
            !is_replicated(cluster, *top) || cluster.resource(*top).flags.promotable
        }));
    let hosts = dependencies.hosts(id).into_iter().filter_map(top_of);
    let hosts = Vec::from_iter(hosts.filter(|top| !is_replicated(cluster, *top)));

    let reach = dependencies.moved_with(id);
    let moves = cluster.locations.iter().filter(|location| {
        location.id.starts_with("cli-prefer-")
            && cluster
                .leaves(location.resource)
                .iter()
                .any(|it| reach.contains(&*cluster.resource(*it).base_id))
    });
    let requested = BTreeSet::from_iter(moves.flat_map(|it| &it.nodes).map(|(node, _)| *node));
    let level = |node| Level::of(cluster, leaf, node);
    let is_on = |top: ResourceId, node: NodeId| {
        let mut parts = cluster.leaves(top).into_iter().map(|part| cluster.resource(part));
        parts.any(|part| {
            part.active_on.contains(&node)
                && (!is_replicated(cluster, top) || part.current_role == Role::Promoted)
        })
    };

    let (mut staying, mut leaving, mut is_recovering) = (Vec::new(), Vec::new(), false);
    for top in tops {
        let usable = Vec::from_iter(cluster.node_order.iter().copied().filter(|node| {
            cluster.presence(*node).available()
                && cluster.table(top).get(*node).is_some_and(|entry| entry.score >= Score::ZERO)
        }));
        let bans = |is_banned: &dyn Fn(NodeId) -> bool| {
            let nodes =
                usable.iter().copied().filter(|it| is_banned(*it) && !requested.contains(it));
            Vec::from_iter(nodes.map(|node| Ban { resource: top, node, cause: leaf }))
        };
        let is_home = |node| hosts.iter().chain([&top]).any(|it| is_on(*it, node));
        let has_home = usable.iter().any(|node| is_home(*node));
        let own = bans(&|node| has_home && !is_home(node) && level(node) > Level::default());
        staying.extend(&own);
        if usable.iter().any(|node| is_on(top, *node) && cluster.running_on(leaf, *node).is_some())
        {
            leaving.extend(own);
            continue;
        }
        is_recovering = true;
        let is_own_role = is_replicated(cluster, top) && top == cluster.top(leaf);
        let lowest = usable.iter().map(|node| level(*node)).min().unwrap_or_default();
        leaving.extend(bans(&|node| {
            let level = level(node);
            level > lowest
                && (!is_own_role
                    || level.has_failed_to_take_over
                    || has_just_failed_as_primary(cluster, leaf, node))
        }));
    }
    Candidate { id, staying, leaving: is_recovering.then_some(leaving), chosen: Vec::new(), reach }
}

fn outcome<'c>(placement: &Placement<'c, '_>) -> Outcome<'c> {
    let mut outcome = Outcome::new();
    for (resource, position) in placement.cluster.resources.iter().zip(&placement.positions) {
        if resource.is_primitive() {
            let assigned = position.assigned.filter(|_| position.next_role != Role::Stopped);
            let place = assigned.map(|it| (it.node, position.next_role == Role::Promoted));
            outcome.entry(&resource.base_id).or_default().extend(place);
        }
    }
    outcome
}

/// The candidates because of which `found` is worse than `expected`.
fn harmful<'c>(
    cluster: &'c Cluster<'_>,
    dependencies: &Dependencies<'c>,
    open: &[&Candidate<'c>],
    [expected, found]: [&Outcome<'c>; 2],
) -> Primitives<'c> {
    let size = |places: &[(NodeId, bool)]| [places.len(), places.iter().filter(|it| it.1).count()];
    let lost = expected.keys().copied().filter(|id| {
        size(&found[id]).into_iter().zip(size(&expected[id])).any(|(now, then)| now < then)
    });
    let restarted = open
        .iter()
        .filter(|it| it.leaving.is_some())
        .flat_map(|it| dependencies.restarted_with(it.id));
    let restarted = Primitives::from_iter(restarted);
    let running = cluster.resources.iter().filter(|it| it.is_primitive() && cluster.runs_well(it));
    let interrupted = running.filter(|part| {
        let id = &*part.base_id;
        let keeps = |outcome: &Outcome<'_>| {
            outcome[id].iter().any(|(node, is_promoted)| {
                part.active_on.contains(node)
                    && (*is_promoted || part.current_role != Role::Promoted)
            })
        };
        keeps(expected)
            && !keeps(found)
            && !part.flags.fence_device
            && !restarted.contains(id)
            && !dependencies.is_idle(id, |service| restarted.contains(service))
    });

    let mut harmful = Primitives::new();
    for id in lost.chain(interrupted.map(|part| &*part.base_id)) {
        let has_moved =
            |it: &Candidate<'_>| it.reach.iter().any(|id| found.get(id) != expected.get(id));
        // Without a constraint between them, it has taken the other's capacity.
        let displaces = |it: &Candidate<'_>| {
            has_moved(it)
                && found[it.id]
                    .iter()
                    .any(|(node, _)| expected[id].iter().any(|old| old.0 == *node))
        };
        let tests: [&dyn Fn(&Candidate<'_>) -> bool; 4] =
            [&|it| it.reach.contains(id), &displaces, &has_moved, &|_| true];
        let closest = tests.into_iter().find(|test| open.iter().any(|it| test(it)));
        harmful
            .extend(open.iter().filter(|it| closest.is_some_and(|test| test(it))).map(|it| it.id));
    }
    harmful
}
