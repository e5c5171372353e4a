//! A network split. Each side sees the other fail, and both still reach the fence devices and the quorum device.

use super::{Basis, Condition, Error, Event, Forecast, Place, Places, State, Topic};
use crate::cluster::Cluster;
use crate::cluster::options::NoQuorumPolicy;
use crate::model::impact::{Instance, LeftRunning};
use crate::simulate;
use crate::simulate::membership::{has_quorum, members};
use std::sync::Arc;

/// The outcome when the cluster nodes among `cut_off` lose contact with the others.
pub fn forecast(
    start: &Forecast,
    cluster: &Cluster<'_>,
    cut_off: &[&str],
    trace: bool,
) -> Result<Forecast, Error> {
    let (few, rest): (Vec<_>, Vec<_>) =
        members(start.cib()).into_iter().partition(|node| cut_off.contains(&node.as_str()));
    if few.is_empty() || rest.is_empty() {
        return start.then_unexplained(&[]);
    }
    let side_against = |rivals: Vec<String>, more: Vec<Event>| {
        let events = Vec::from_iter(rivals.iter().cloned().map(Event::NodeFails).chain(more));
        State { rivals, ..start.state.clone() }.forecast(start.after.clone(), &events, trace)
    };
    let mut sides = [side_against(few, Vec::new())?, side_against(rest, Vec::new())?];
    sides.sort_by_key(|side| {
        (side.fencing_delay.is_none(), side.fencing_delay, !has_quorum(side.cib()))
    });
    let early = sides.iter().find_map(|side| taken_over_early(cluster, side)).map(str::to_owned);
    let is_late = sides.iter().any(|side| acts_until_reset(cluster, side));
    let [mut winner, mut loser] = sides;
    find_second_copies(cluster, &mut winner, &loser);
    find_second_copies(cluster, &mut loser, &winner);
    // A delay does not stop a side that its fencing leaves running.
    let delays = winner.fencing_delay.zip(loser.fencing_delay);
    let is_open = delays.is_some_and(|(a, b)| a.max >= b.min || winner.basis.damage.has_isolated);
    winner.rival = is_open.then(|| Arc::new(loser.clone()));
    let stopped = stopped_remotely(cluster, &winner, &loser);
    if !is_open && !stopped.is_empty() {
        let stops = stopped.iter().map(|(id, node)| format!("{id}_stop_0@{node}=0"));
        let stops = stops.map(|stop| Event::Injected(simulate::Event::Result(stop)));
        let mut late = side_against(winner.state.rivals.clone(), stops.collect())?;
        late.basis.damage.killed.extend(stopped);
        winner.rival = Some(Arc::new(late));
    }

    let basis = &mut winner.basis;
    basis.add(Condition::assumed(Topic::Fencing, "both sides of a split reach the fence devices"));
    if is_open || !loser.basis.damage.is_harm_limited {
        basis.inherit(&Basis {
            harm: loser.basis.harm.clone(),
            damage: loser.basis.damage.clone(),
            ..Basis::default()
        });
    }
    match (winner.fencing_delay, loser.fencing_delay) {
        (Some(first), Some(second)) if first.max < second.min => {
            let lead = second.min - first.max;
            basis.add(Condition::assumed(
                Topic::Fencing,
                format!("a fence device acts within its lead of {lead} s"),
            ));
        }
        (Some(_), Some(_)) if !winner.may_race && !loser.may_race => {
            basis.add(Condition::assumed(
                Topic::Fencing,
                "only one side of a split can fence, which may be either",
            ));
        }
        (Some(first), Some(second)) if first == second && first.min == first.max => {
            basis.harm =
                Some("both sides fence at the same time, and may power each other off".to_owned());
            basis.damage.is_harm_limited = false;
        }
        (Some(_), Some(_)) => {
            basis.unknown =
                Some("both sides fence, and their random delays may be equal".to_owned());
        }
        _ if cluster.options.is_unprotected() => {
            basis.unknown = Some(
                "without fencing, one side may start what the other has yet to stop".to_owned(),
            );
        }
        _ => {}
    }
    if is_late {
        basis.unknown =
            Some("the side without quorum may act until its watchdogs reset it".to_owned());
    }
    let is_contested = loser.fencing_delay.is_some()
        || has_quorum(loser.cib())
        || winner.state.rivals.iter().any(|node| !winner.fenced.contains(node));
    let mut used = cluster.resources.iter().flat_map(|r| &r.active_on);
    let remote = used.find(|n| cluster.node(**n).is_pacemaker_remote() && !cluster.is_guest(**n));
    if let Some(node) = remote.filter(|_| is_contested) {
        let name = &cluster.node(*node).name;
        basis.unknown.get_or_insert(format!("both sides may act on the remote node {name}"));
    }
    if let Some(id) = early {
        basis.unknown =
            Some(format!("{id} does not require fencing, so it may be active on both sides"));
    }
    for (id, places) in loser.after.running {
        let known = winner.after.running.entry(id).or_default();
        let is_left = |place: &Place| {
            winner.state.rivals.contains(&place.node) && !winner.fenced.contains(&place.node)
        };
        known.extend(places.into_iter().filter(is_left));
    }
    if let Some(id) = duplicated(cluster, &start.after, &winner.after) {
        basis.harm.get_or_insert(format!("{id} is active on both sides (split brain)"));
        basis.damage.is_harm_limited = false;
    }
    Ok(winner)
}

/// The instances on the remote nodes that the loser is connected to, if it stops or demotes any before it is fenced.
/// The winner has to probe all of them again, and may restart their dependents meanwhile.
fn stopped_remotely(cluster: &Cluster<'_>, winner: &Forecast, loser: &Forecast) -> Vec<Instance> {
    let is_connected = |node: &str| {
        cluster
            .find_node(None, Some(node))
            .is_some_and(|id| cluster.node(id).is_pacemaker_remote() && !cluster.is_guest(id))
            && loser
                .before
                .nodes_of(node)
                .iter()
                .any(|host| winner.state.rivals.iter().any(|it| it == host))
    };
    let instances =
        loser.before.running.iter().flat_map(|(id, all)| all.iter().map(move |place| (id, place)));
    let exposed = Vec::from_iter(instances.filter(|(_, place)| is_connected(&place.node)));
    let is_kept = |(id, place): &(&String, &Place)| {
        loser.after.running.get(*id).is_some_and(|all| all.contains(place))
    };
    if exposed.iter().all(is_kept) {
        return Vec::new();
    }
    exposed.into_iter().map(|(id, place)| (id.clone(), place.node.clone())).collect()
}

/// Judges what `side` takes over from a node of the `other` side that its fencing leaves running.
fn find_second_copies(cluster: &Cluster<'_>, side: &mut Forecast, other: &Forecast) {
    let Forecast { basis, after, .. } = side;
    let gives_up =
        !has_quorum(other.cib()) && cluster.options.no_quorum_policy != NoQuorumPolicy::Ignore;
    let mut stopped = None;
    basis.damage.left_running.retain(|id, LeftRunning { node, cause, peers }| {
        let promoted = |places: &Places| {
            let mut all = places.running.get(id).into_iter().flatten();
            all.find(|place| place.node == *node).map(|place| place.is_promoted())
        };
        let is_released = gives_up && promoted(&other.after) != promoted(&other.before);
        if is_released && after.nodes_of(id).iter().any(|node| !peers.contains(*node)) {
            stopped.get_or_insert(format!(
                "{id} may start before {node} has stopped it, because {cause}"
            ));
        }
        !is_released
    });
    basis.unknown = basis.unknown.take().or(stopped);
    basis.find_second_copies(after);
}

/// The simulation resets a node at once, and a watchdog only after its timeout.
fn acts_until_reset(cluster: &Cluster<'_>, side: &Forecast) -> bool {
    let mut services = cluster
        .resources
        .iter()
        .filter(|r| r.is_primitive() && !(r.flags.fence_device || r.flags.remote_connection));
    members(side.cib()).is_empty()
        && (cluster.options.no_quorum_policy == NoQuorumPolicy::Ignore
            || services.any(|r| !r.requires.quorum && !r.requires.fencing))
}

/// A resource that a side takes over from its rivals without waiting for their fencing.
fn taken_over_early<'f>(cluster: &Cluster<'_>, side: &'f Forecast) -> Option<&'f str> {
    let acquired =
        side.operations.iter().filter(|op| op.action == "start" || op.action == "promote");
    acquired.map(|op| op.resource.as_str()).find(|id| {
        let mut named = cluster.resources.iter().filter(|r| r.printable_id() == *id);
        cluster.options.fencing_enabled
            && named.any(|r| {
                !(r.requires.fencing
                    || r.is_task()
                    || r.flags.fence_device
                    || r.flags.remote_connection)
            })
            && side
                .state
                .rivals
                .iter()
                .any(|node| side.before.nodes_of(id).contains(&node.as_str()))
    })
}

/// A resource that has more instances, or more promoted ones, than before.
fn duplicated<'p>(cluster: &Cluster<'_>, before: &Places, after: &'p Places) -> Option<&'p str> {
    let promoted = |places: &[Place]| places.iter().filter(|it| it.is_promoted()).count();
    let (id, _) = after.running.iter().find(|(id, is)| {
        let was = before.running.get(*id).map_or(&[][..], Vec::as_slice);
        (is.len() > was.len().max(1) || promoted(is) > promoted(was).max(1))
            && !cluster.resource_named(id).is_some_and(|r| cluster.resource(r).flags.fence_device)
    })?;
    Some(id)
}
