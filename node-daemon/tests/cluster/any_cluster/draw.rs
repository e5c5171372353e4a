//! Draws the faults of a random scenario.

use std::time::Duration;

use cluster_messages::NodeId;
use fastrand::Rng;

use super::settings::Setting;
use super::shape::{Feature, REMOTE, Shape};
use crate::agents::Delay;
use crate::world::{Command, Fault, SUBSYSTEMS, id};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mix {
    General,
    /// Mostly crashes, hangs, shutdowns, power losses and cleanups: the faults that lose state.
    Burst,
}

pub fn fault(mix: Mix, shape: &Shape, victims: &[NodeId], random: &mut Rng) -> Fault {
    let node = *random.choice(victims).unwrap();
    let other = id((node.get() + random.u32(0..shape.nodes - 1)) % shape.nodes + 1);
    let service = random.choice(shape.services()).unwrap().to_owned();
    let subsystem = random.choice(SUBSYSTEMS).unwrap();
    if mix == Mix::Burst && random.u8(0..5) > 0 {
        return match random.u32(0..20) {
            0..=4 => Fault::Crash(node, subsystem),
            5..=6 => Fault::Hang(node, subsystem),
            7..=9 => Fault::Shutdown(node),
            10..=12 => Fault::Kill(node),
            13..=14 => Fault::Start(node),
            15..=16 => Fault::CleanUp(node, service),
            _ => Fault::Admin(node, forgetting(random)),
        };
    }
    let (resource, action) = any_action(shape, random);
    match random.u32(0..66) {
        0..=4 => Fault::Kill(node),
        5..=7 => Fault::Start(node),
        8..=10 => Fault::Cut(
            victims
                .iter()
                .copied()
                .filter(|one| *one == node || *one != other && random.bool())
                .collect(),
        ),
        11..=13 => Fault::Heal,
        14..=15 => Fault::Fail(node, service),
        16..=17 => Fault::Shutdown(node),
        18..=20 => Fault::Crash(node, subsystem),
        21 => Fault::Hang(node, subsystem),
        22..=23 => Fault::Standby(node, random.bool()),
        24..=25 => Fault::Fencing(random.bool()),
        26 if random.u8(0..4) == 0 => Fault::FencingLies,
        27 => Fault::Full(node, random.bool()),
        28 => Fault::DiskErrors(node),
        29 => Fault::OneWay(node, other),
        30 => Fault::SlowLink(node, other, random.u64(1..400)),
        31..=32 => Fault::Pause(node, Duration::from_millis(random.u64(100..8000))),
        33 => Fault::Clock(node, random.i64(-200_000..200_000)),
        34 => Fault::Break(node, resource, action),
        35 => Fault::Endless(node, resource, action),
        36..=37 => {
            Fault::Define(node, random.choice(["a", "x"]).unwrap().to_owned(), random.u8(..))
        }
        38 => Fault::Delete(node, "x".to_owned()),
        39 => Fault::CleanUp(node, service),
        40 => Fault::Latecomers,
        41 if shape.has(Feature::Ticket) => Fault::Ticket(node, random.bool()),
        42 if shape.has(Feature::Remote) => Fault::Kill(id(REMOTE)),
        43 if shape.has(Feature::Remote) => Fault::Start(id(REMOTE)),
        44 if shape.has(Feature::Remote) => Fault::CutLine(node, id(REMOTE)),
        45 => Fault::FencingLingers(random.u64(1..40)),
        46 => Fault::Reboot(other, node),
        47 if shape.has(Feature::Remote) => Fault::Reboot(node, id(REMOTE)),
        48..=50 => Fault::Admin(node, forgetting(random)),
        51..=54 => movement(shape, movable(shape, random), random),
        55..=56 => Fault::Admin(node, Command::Maintenance(random.bool())),
        57..=58 => Fault::Admin(node, Command::NodeMaintenance(random.bool())),
        59..=61 => slow(shape, &resource, &action, random),
        62 => Fault::FencingSlow(random.u64(500..15_000)),
        _ => Fault::Write(node, format!("{:08x}", random.u32(..))),
    }
}

/// Faults that begin an operation `at` a time. The node `spare` may join during it.
pub fn operation(
    shape: &Shape,
    at: u64,
    spare: NodeId,
    longest: u64,
    random: &mut Rng,
) -> Vec<(u64, Fault)> {
    let resource = movable(shape, random);
    let mut faults: Vec<_> =
        trigger(shape, resource, random).into_iter().map(|fault| (at, fault)).collect();
    if random.u8(0..3) == 0 {
        faults.push((at - 1500, Fault::Shutdown(spare)));
        faults.push((at + random.u64(1..=longest), Fault::Start(spare)));
    }
    // While the constraint of the move stands, a cluster that loses track of the resource restarts it in the same
    // place, which does no harm.
    if random.u8(0..4) > 0 {
        faults.push((at + random.u64(1..=longest), movement(shape, resource, random)));
    }
    faults
}

/// A node is lost during slow actions, and returns. More slow actions may begin in its recovery.
pub fn overtaking(shape: &Shape, at: u64, lost: NodeId, random: &mut Rng) -> Vec<(u64, Fault)> {
    let mut faults = trigger(shape, movable(shape, random), random);
    for _ in 0..3 {
        let (resource, action) = any_action(shape, random);
        faults.push(slow(shape, &resource, &action, random));
    }
    let loss = at + random.u64(1..1000);
    let outage = [(loss, Fault::Kill(lost)), (loss + random.u64(1..15_000), Fault::Start(lost))];
    faults.into_iter().map(|fault| (at, fault)).chain(outage).collect()
}

/// A move or a change of the promoted instance, usually with one slow action.
fn trigger(shape: &Shape, resource: &str, random: &mut Rng) -> Vec<Fault> {
    if shape.has(Feature::Promotable) && random.u8(0..4) == 0 {
        let action = random.choice(["promote", "demote"]).unwrap();
        let node = id(random.u32(1..=shape.nodes));
        return vec![slow(shape, "s", action, random), Fault::Standby(node, true)];
    }
    let actions: &[&str] = if migrates(shape, resource) {
        &["migrate_to", "migrate_to", "migrate_from", "stop"]
    } else {
        &["start", "start", "stop", "monitor"]
    };
    let slow = slow(shape, resource, actions[random.usize(0..actions.len())], random);
    let slow = (random.u8(0..4) > 0).then_some(slow);
    slow.into_iter().chain([movement(shape, resource, random)]).collect()
}

/// The longest delay that stays within the timeout of the operation.
pub fn longest_ms(shape: &Shape, resource: &str, action: &str) -> u64 {
    // `Fault::Define` resets the timeout of this monitor.
    let is_raised =
        shape.settings.get(Setting::Timeout).is_some() && (resource, action) != ("a", "monitor");
    if is_raised { 45_000 } else { 15_000 }
}

fn slow(shape: &Shape, resource: &str, action: &str, random: &mut Rng) -> Fault {
    let total = random.u64(500..=longest_ms(shape, resource, action));
    let split = random.u64(0..total);
    let after_ms = random.choice([0, split, total - 1]).unwrap();
    let delay = Delay { before_ms: total - after_ms, after_ms };
    Fault::Slow(resource.to_owned(), action.to_owned(), delay)
}

fn migrates(shape: &Shape, resource: &str) -> bool {
    match resource {
        "b" => shape.has(Feature::Migration),
        "vm" => shape.has(Feature::GuestMigration),
        _ => false,
    }
}

fn movable(shape: &Shape, random: &mut Rng) -> &'static str {
    match random.u8(0..6) {
        0 => "a",
        1 => "c",
        2 if shape.has(Feature::Guest) => "vm",
        _ => "b",
    }
}

fn movement(shape: &Shape, resource: &str, random: &mut Rng) -> Fault {
    let to_remote = resource == "b" && shape.has(Feature::Remote) && random.u8(0..4) == 0;
    let target = if to_remote { REMOTE } else { random.u32(1..=shape.nodes) };
    Fault::Admin(id(random.u32(1..=shape.nodes)), Command::Move(resource.to_owned(), id(target)))
}

fn forgetting(random: &mut Rng) -> Command {
    random.choice([Command::Refresh, Command::RefreshAll, Command::CleanUpAll]).unwrap()
}

fn any_action(shape: &Shape, random: &mut Rng) -> (String, String) {
    let (resource, actions): (&str, &[&str]) = match random.u8(0..6) {
        0 if shape.has(Feature::Promotable) => ("s", &["promote", "demote", "monitor"]),
        1 if shape.has(Feature::Migration) => ("b", &["migrate_to", "migrate_from"]),
        2 => ("b", &["start", "stop", "monitor"]),
        _ => (random.choice(shape.services()).unwrap(), &["start", "stop", "monitor"]),
    };
    (resource.to_owned(), actions[random.usize(0..actions.len())].to_owned())
}
