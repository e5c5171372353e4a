//! Plays a story, and checks what must hold during it and after it.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_messages::NodeId;

use super::settings::Setting;
use super::shape::Feature;
use super::story::Story;
use crate::oracle::assert_claimed;
use crate::world::{Command, Event, FIRST_START, Fault, World, id, name};
use crate::{assert_agreement, assert_recorded, assert_sound, whole_and_quiet};

/// How long after a fault the service `c` may still be away if a majority is well: fencing by watchdogs takes 10 s,
/// a subsystem may hang for 4 s, and an election may wait for `dc-deadtime`, 20 s.
const OUTAGE: Duration = Duration::from_secs(40);

pub fn play(story: &Story, world: &mut World) {
    let mut end = world.now;
    for (at, fault) in &story.faults {
        end = Duration::from_millis(*at);
        world.schedule(end, Event::Fault(fault.clone()));
    }
    world.run_until(end, |_| false);
    let aftermath = world.random.u64(0..5000);
    world.run_for(Duration::from_millis(aftermath));
    world.await_the_paused();
    let well = majority_left_alone(story, world);
    if well.is_some() && recovery_is_unhindered(story) {
        let serves = |world: &World| {
            world.reality.lock().unwrap().places("c").iter().any(|node| world.is_quorate(*node))
        };
        let is_back = world.run_until(world.now + OUTAGE, serves);
        assert!(is_back, "the outage is too long:\n{}", world.states());
    }
    // A violation is more useful to report than a failure to settle that follows from it.
    assert_sound(world);
    make_peace(story, world);
    assert_sound(world);
    assert_services(story, world);
    assert_claimed(world);
    assert_agreement(world);
    assert_recorded(world);
    for node in well.into_iter().flatten() {
        assert_undisturbed(story, world, node);
    }
}

/// The nodes that no fault has touched, if they are more than half.
fn majority_left_alone(story: &Story, world: &World) -> Option<BTreeSet<NodeId>> {
    let mut well: BTreeSet<NodeId> = (1..=story.shape.nodes).map(id).collect();
    // Forming the first ring can take 2 s. A node that misses `dc-deadtime` is fenced, as `startup-fencing` demands.
    if story.shape.settings.get(Setting::DcDeadtime) == Some("2s") {
        let joined = &world.reality.lock().unwrap().exemptions.first_quorate;
        let deadline = FIRST_START + Duration::from_secs(2);
        well.retain(|node| joined.get(node).is_some_and(|at| *at < deadline));
    }
    for (_, fault) in &story.faults {
        match fault {
            // A ring with such a link may fall apart anywhere.
            Fault::OneWay(..) | Fault::SlowLink(..) | Fault::FencingLies => return None,
            Fault::Write(..) | Fault::Define(..) | Fault::Delete(..) | Fault::Ticket(..) => {}
            Fault::Full(..) | Fault::DiskErrors(_) | Fault::Clock(..) | Fault::Start(_) => {}
            Fault::Admin(..) => {}
            _ => well.retain(|node| !fault.nodes().contains(node)),
        }
    }
    (2 * well.len() > story.shape.nodes as usize).then_some(well)
}

/// Whether nothing has to run into a timeout of agents or connections first.
fn recovery_is_unhindered(story: &Story) -> bool {
    let hinders = |fault: &Fault| {
        matches!(
            fault,
            Fault::Fencing(false)
                | Fault::FencingLingers(_)
                | Fault::Endless(..)
                | Fault::CutLine(..)
                | Fault::Break(..)
                | Fault::Slow(..)
                | Fault::FencingSlow(_)
                | Fault::Admin(_, Command::Maintenance(true) | Command::NodeMaintenance(true))
        ) || fault.nodes().iter().any(|node| node.get() > story.shape.nodes)
    };
    !story.shape.has(Feature::SlowAgents) && !story.faults.iter().any(|(_, fault)| hinders(fault))
}

/// Mends everything as an administrator would, and waits for the cluster to come to rest.
fn make_peace(story: &Story, world: &mut World) {
    world.mend();
    for (_, fault) in &story.faults {
        match fault {
            Fault::FencingLingers(seconds) => world.run_for(Duration::from_secs(*seconds)),
            Fault::FencingSlow(millis) => world.run_for(Duration::from_millis(*millis)),
            _ => {}
        }
    }
    let slow_agents_exit = world.reality.lock().unwrap().delayed_until;
    world.run_until(slow_agents_exit.max(world.now), |_| false);
    // The scheduler retries actions on an unreachable node whose connection is unmanaged, until maintenance ends.
    if [Feature::Remote, Feature::Guest, Feature::Bundle].iter().any(|it| story.shape.has(*it)) {
        world.run_for(Duration::from_secs(5));
        end_maintenance(story, world);
    }
    whole_and_quiet(world, Duration::from_secs(5));
    if end_maintenance(story, world) {
        whole_and_quiet(world, Duration::from_secs(5));
    }
    // These leave the resource to the administrator whenever it seems active twice, as after an interrupted migration.
    if matches!(story.shape.settings.get(Setting::MultipleActive), Some("block" | "stop_only")) {
        world.fault(Fault::Admin(id(1), Command::RecoverMultipleActive("b".to_owned())));
        whole_and_quiet(world, Duration::from_secs(5));
    }
    for node in world.everyone.clone() {
        world.fault(Fault::Standby(node, false));
    }
    if story.shape.has(Feature::Ticket) {
        world.fault(Fault::Ticket(id(1), true));
    }
    // Self-healing never stops trying to connect to a machine that was fenced after the repairs.
    if story.shape.has(Feature::InitDefaults) {
        for machine in world.machines.clone() {
            world.start_remote(machine);
        }
    }
    let is_refreshed = needs_refresh(story, world);
    if is_refreshed {
        world.fault(Fault::Admin(id(1), Command::RefreshAll));
    }
    // Longer than the interval of any monitor.
    let connections = story.shape.has(Feature::Guest) || story.shape.has(Feature::Bundle);
    let interval = Duration::from_secs(if connections { 62 } else { 12 });
    whole_and_quiet(world, interval);
    // A hanging monitor may have timed out only now.
    let has_hung = story.faults.iter().any(|(_, fault)| matches!(fault, Fault::Endless(..)));
    if has_hung && !is_refreshed && needs_refresh(story, world) {
        world.fault(Fault::Admin(id(1), Command::RefreshAll));
        whole_and_quiet(world, interval);
    }
}

/// Returns whether the story has any.
fn end_maintenance(story: &Story, world: &mut World) -> bool {
    let ends = story.faults.iter().filter_map(|(_, fault)| match fault {
        Fault::Admin(node, Command::Maintenance(true)) => {
            Some((*node, Command::Maintenance(false)))
        }
        Fault::Admin(node, Command::NodeMaintenance(true)) => {
            Some((*node, Command::NodeMaintenance(false)))
        }
        _ => None,
    });
    let ends: Vec<_> = ends.collect();
    for (node, command) in &ends {
        world.fault(Fault::Admin(*node, command.clone()));
    }
    !ends.is_empty()
}

/// Whether the configuration leaves a recovery to the administrator. A refresh in any other case would hide defects.
fn needs_refresh(story: &Story, world: &World) -> bool {
    let cib = world.nodes[&id(1)].cib.document().to_xml();
    let is_banned = cib.contains("#start_0") || cib.contains("#stop_0");
    let reality = world.reality.lock().unwrap();
    let is = |setting, values: &[&str]| {
        story.shape.settings.get(setting).is_some_and(|value| values.contains(&value))
    };
    let failed = |action: &str| reality.failed.contains(&("b".to_owned(), action.to_owned()));
    let is_left_alone = failed("monitor")
        && is(Setting::OnFail, &["ignore", "block", "stop", "standby"])
        || failed("stop") && is(Setting::OnFailStop, &["ignore", "block"]);
    // No monitor runs for a resource on a node that was wrongly reported as fenced.
    is_banned || is_left_alone || !reality.exemptions.falsely_fenced.is_empty()
}

fn assert_services(story: &Story, world: &World) {
    let reality = world.reality.lock().unwrap();
    let places = |resource| reality.places(resource);
    for service in story.shape.services() {
        assert!(
            places(service).len() == 1,
            "a service does not run once: {service} on {:?}",
            places(service)
        );
    }
    let is_defined = world.nodes[&id(1)].cib.document().to_xml().contains("<primitive id=\"x\"");
    // Who has lost the history of a deleted resource has no agent to look for it with.
    assert!(!is_defined || places("x").len() == 1, "a new service does not run once");
    let instances = places("clone-member");
    let is_complete = if story.shape.has(Feature::IdleNodes) {
        instances.len() == 2
    } else {
        world.everyone.iter().all(|node| instances.contains(node))
    };
    assert!(is_complete, "the clone lacks an instance: {instances:?}");
    for feature in &story.shape.features {
        let holds = match feature {
            Feature::Group => places("g1") == places("a") && places("g2") == places("a"),
            Feature::Promotable => reality.promoted.values().flatten().count() == 1,
            Feature::Utilization => places("u1") != places("u2"),
            Feature::Rules => places("r") != [id(1)],
            _ => true,
        };
        assert!(
            holds,
            "{feature:?} is not kept: {:?}, promoted {:?}",
            reality.active, reality.promoted
        );
    }
}

fn assert_undisturbed(story: &Story, world: &World, node: NodeId) {
    let reality = world.reality.lock().unwrap();
    // These policies act on the node where `b` fails, as it does when it migrates to a node that is lost.
    if matches!(story.shape.settings.get(Setting::OnFail), Some("standby" | "fence"))
        && reality.failed.contains(&("b".to_owned(), "monitor".to_owned()))
        && reality
            .deeds
            .iter()
            .any(|deed| deed.node == node && deed.resource == "b" && deed.interval > 0)
    {
        return;
    }
    assert!(!reality.fenced.contains(&name(node)), "needless fencing: node {node}");
    let mut deeds = reality.deeds.iter().filter(|deed| deed.node == node);
    let stop = deeds.find(|deed| deed.resource == "clone-member" && deed.action == "stop");
    // Fewer instances than nodes are moved for balance.
    assert!(stop.is_none() || story.shape.has(Feature::IdleNodes), "needless restart: {stop:?}");
}
