//! What goes wrong in the world, or is done from outside.

use std::time::Duration;

use cluster_messages::{Body, NodeId, Outputs, SubsystemId};
use cluster_subsystems::cib::CibManager;
use cluster_subsystems::executor::ExecutorSubsystem;

use super::remote::VirtualLinks;
use super::{Command, Event, Simulated, Traced, VirtualStore, World, attributes, name, with};
use crate::agents::{Delay, FenceMode, VirtualExecutor};

/// How long a subsystem may be silent before it is ended.
const SILENCE: Duration = Duration::from_secs(4);

/// What goes wrong, or is done from outside.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Fault {
    Kill(NodeId),
    Start(NodeId),
    Cut(Vec<NodeId>),
    Heal,
    Write(NodeId, String),
    Fail(NodeId, String),
    Shutdown(NodeId),
    Standby(NodeId, bool),
    /// One subsystem crashes and is started again, as a supervisor does.
    Crash(NodeId, SubsystemId),
    /// Fence agents fail, or work again.
    Fencing(bool),
    /// The disk of a node is full, or has room again.
    Full(NodeId, bool),
    /// Nothing gets through between a node and a Pacemaker Remote node.
    CutLine(NodeId, NodeId),
    /// Nothing gets from the one node to the other; the way back is open.
    OneWay(NodeId, NodeId),
    /// A machine stands still for so long, and goes on.
    Pause(NodeId, Duration),
    /// The wall clock of a node is set wrong by so many seconds.
    Clock(NodeId, i64),
    /// Packets from the one node to the other are late by so many milliseconds.
    SlowLink(NodeId, NodeId, u64),
    /// The next three writes to the disk of a node fail in their middle.
    DiskErrors(NodeId),
    /// A subsystem does nothing until it is ended for that.
    Hang(NodeId, SubsystemId),
    /// Fence agents say that they worked, and do nothing.
    FencingLies,
    /// An action of a resource fails on a node.
    Break(NodeId, String, String),
    /// An action of a resource never ends on a node.
    Endless(NodeId, String, String),
    /// A resource is created, or its parameter is changed.
    Define(NodeId, String, u8),
    Delete(NodeId, String),
    CleanUp(NodeId, String),
    /// The ticket `site` is granted or revoked.
    Ticket(NodeId, bool),
    /// Earlier results and answers of the fencer come to the DC once more.
    Latecomers,
    /// The next fence agent ends so many seconds after it has cut the power.
    FencingLingers(u64),
    /// An administrator on the one node has the other rebooted.
    Reboot(NodeId, NodeId),
    /// An administrator runs a command on a node.
    Admin(NodeId, Command),
    /// An action of a resource is slow on every node.
    Slow(String, String, Delay),
    /// Fence agents take so many more milliseconds to cut the power.
    FencingSlow(u64),
}

impl Fault {
    /// The machines that it names.
    pub fn nodes(&self) -> Vec<NodeId> {
        use Fault::*;
        match self {
            Heal | Fencing(_) | FencingLies | FencingLingers(_) | Latecomers => Vec::new(),
            Slow(..) | FencingSlow(_) => Vec::new(),
            Admin(node, Command::Move(_, target)) => vec![*node, *target],
            Admin(node, _) => vec![*node],
            Cut(side) => side.clone(),
            CutLine(one, other)
            | OneWay(one, other)
            | Reboot(one, other)
            | SlowLink(one, other, _) => {
                vec![*one, *other]
            }
            Kill(node)
            | Start(node)
            | Shutdown(node)
            | DiskErrors(node)
            | Write(node, _)
            | Fail(node, _)
            | Standby(node, _)
            | Crash(node, _)
            | Full(node, _)
            | Pause(node, _)
            | Clock(node, _)
            | Hang(node, _)
            | Break(node, ..)
            | Endless(node, ..)
            | Define(node, ..)
            | Delete(node, _)
            | CleanUp(node, _)
            | Ticket(node, _) => vec![*node],
        }
    }
}

impl World {
    /// A stalled subsystem handles no message or timer. Unlike after [`Fault::Hang`], it is not restarted.
    pub fn set_stalled(&mut self, node: NodeId, subsystem: SubsystemId, is_stalled: bool) {
        let hanging = &mut self.core.nodes.get_mut(&node).expect("a running node").hanging;
        assert!(if is_stalled { hanging.insert(subsystem) } else { hanging.remove(&subsystem) });
    }

    /// A subsystem crashes, and those that cannot go on without what they told it end with it.
    pub fn take_down(&mut self, node: NodeId, subsystem: SubsystemId) {
        if with(subsystem).contains(&SubsystemId::Controller) {
            self.trace_if_dc(node);
        }
        let (time, seed, own) = (self.time(), self.core.random.u64(..), name(node));
        let disk = self.core.disks[&node].clone();
        let (mut anew, mut fencer) =
            (Some(self.controller(node, seed)), Some(self.fencer(node, seed)));
        let Some(sim) = self.core.nodes.get_mut(&node) else { return };
        for subsystem in with(subsystem) {
            sim.ring.messaging.detach(*subsystem, &mut sim.ring.node, time);
            sim.inboxes.remove(subsystem);
            sim.gone.insert(*subsystem);
            sim.hanging.remove(subsystem);
            match subsystem {
                SubsystemId::Cib => {
                    if self.core.random.bool() {
                        // The process had handed it to the system already.
                        disk.lock().unwrap().sync();
                    } else {
                        disk.lock().unwrap().interrupt();
                    }
                    let store = Box::new(VirtualStore::new(disk.clone()));
                    sim.cib = CibManager::new(node, &own, store, "pacemaker-3.9")
                        .with_packing_above(self.large_above);
                }
                SubsystemId::Attributes => {
                    sim.attributes =
                        attributes(node, &sim.own.attribute_snapshot).large_above(self.large_above)
                }
                SubsystemId::Fencer => {
                    let fencer = fencer.take().unwrap();
                    let serves = self
                        .reality
                        .lock()
                        .unwrap()
                        .active
                        .get(&node)
                        .is_some_and(|set| !set.is_empty());
                    sim.fencer = if serves && self.watchdog_timeout.is_some() {
                        fencer.with_boot_mark(super::watchdog::has_taken_part())
                    } else {
                        fencer
                    };
                }
                SubsystemId::Executor => {
                    sim.executor.local_mut().orphan(self.core.now);
                    let local = VirtualExecutor::new(node, self.reality.clone());
                    let links = VirtualLinks::new(node, self.lines.clone());
                    sim.executor = ExecutorSubsystem::new(&own, local).with_links(Box::new(links));
                }
                SubsystemId::Scheduler => sim.scheduler = crate::chronicle::scheduler(),
                _ => {
                    sim.controller = anew.take().expect("one controller ends at a time");
                    // A new process has used no time yet.
                    sim.cpu = Duration::ZERO;
                    sim.own.fence_answers.clear();
                }
            }
        }
        if with(subsystem).contains(&SubsystemId::Fencer) {
            let cuts = self.reality.lock().unwrap().power_cuts.clone();
            for cut in cuts.into_iter().filter(|cut| cut.node == node) {
                self.core.schedule(cut.at, Event::OrphanedFenceAgent(cut));
            }
        }
        if with(subsystem).contains(&SubsystemId::Cib) {
            self.excuse_lost_quorum(node);
        }
        self.ring_work(node);
    }

    /// The supervisor starts again what ended with a subsystem.
    pub fn respawn(&mut self, node: NodeId, subsystem_id: SubsystemId) {
        for subsystem_id in with(subsystem_id) {
            let now = self.moment(node);
            let mut out = Outputs::default();
            let Some(sim) = self.core.nodes.get_mut(&node) else { return };
            if !sim.gone.remove(subsystem_id) {
                continue;
            }
            sim.ring.messaging.attach(*subsystem_id);
            if let Some(subsystem) = sim.subsystem(*subsystem_id) {
                subsystem.start(now, &mut out);
            }
            self.take(node, *subsystem_id, out);
        }
    }

    pub(super) fn crash(&mut self, node: NodeId, subsystem: SubsystemId) {
        self.take_down(node, subsystem);
        self.respawn(node, subsystem);
    }

    /// Takes the power from a node.
    pub fn kill(&mut self, node: NodeId) {
        self.trace_if_dc(node);
        self.trace(node, Traced::PoweredOff);
        self.core.paused.remove(&node);
        self.core.stored_claims.remove(&node);
        self.core.definitions.remove(&node);
        self.events.lose_power(node, self.core.now);
        // Also what a node left behind that is gone already.
        self.reality.lock().unwrap().power_lost(node);
        if self.core.nodes.remove(&node).is_none() {
            return;
        }
        self.note(format!("kill {node}"));
        self.core.disks[&node].lock().unwrap().lose_power();
        self.excuse_lost_quorum(node);
        self.disconnect(node);
    }

    /// Network, disks, agents and fence devices work again, and all machines are on.
    pub fn mend(&mut self) {
        self.loss = 0.0;
        let mut reality = self.reality.lock().unwrap();
        reality.broken.clear();
        reality.endless.clear();
        reality.failing.clear();
        reality.delays.clear();
        reality.fence_agent_delay = Duration::ZERO;
        reality.fence_agent_lingers = Duration::ZERO;
        drop(reality);
        self.fault(Fault::Heal);
        self.fault(Fault::Fencing(true));
        for node in self.core.everyone.clone() {
            self.fill_disk(node, false);
            self.start(node);
        }
        for machine in self.machines.clone() {
            self.start_remote(machine);
        }
    }

    pub fn fault(&mut self, fault: Fault) {
        self.note(format!("{fault:?}"));
        match fault {
            Fault::Kill(node) if self.machines.contains(&node) => self.kill_remote(node),
            Fault::Start(node) if self.machines.contains(&node) => self.start_remote(node),
            Fault::CutLine(node, machine) => self.cut_line(node, machine),
            Fault::Kill(node) => self.kill(node),
            Fault::Start(node) => self.start(node),
            Fault::Pause(node, time) if self.pause(node, time) => {
                // What is on its way there stands still, too.
                self.reality
                    .lock()
                    .unwrap()
                    .without_quorum
                    .entry(node)
                    .and_modify(|since| *since += time);
                if self.watchdogs_pause {
                    self.resets.entry(node).and_modify(|due| *due += time);
                }
            }
            Fault::Pause(..) => {}
            Fault::Clock(node, wrong) => drop(self.core.clocks.insert(node, wrong)),
            Fault::OneWay(from, to) => {
                self.core.cut.entry((from, to)).or_insert(self.core.now);
                self.spread_evidence(&[from]);
            }
            Fault::Cut(side) => self.separate(&side),
            Fault::Heal => self.heal(),
            Fault::SlowLink(from, to, late) => {
                self.core.slow_links.insert((from, to), Duration::from_millis(late));
            }
            Fault::DiskErrors(node) => self.core.disks[&node].lock().unwrap().errors = 3,
            Fault::Hang(node, subsystem) => {
                if self.core.nodes.get_mut(&node).is_some_and(|sim| sim.hanging.insert(subsystem)) {
                    self.core.schedule(self.core.now + SILENCE, Event::Unhang(node, subsystem));
                }
            }
            Fault::FencingLies => self.reality.lock().unwrap().fencing = FenceMode::Lies,
            Fault::FencingLingers(seconds) => {
                self.reality.lock().unwrap().fence_agent_lingers = Duration::from_secs(seconds);
            }
            Fault::Reboot(node, target) => self.reboot(node, target),
            Fault::Admin(node, command) => self.administer(node, command),
            Fault::Slow(resource, action, delay) => {
                self.reality.lock().unwrap().delays.insert((resource, action), delay);
            }
            Fault::FencingSlow(millis) => {
                self.reality.lock().unwrap().fence_agent_delay = Duration::from_millis(millis);
            }
            Fault::Break(node, resource, action) => {
                self.reality.lock().unwrap().broken.insert((node, resource, action), 1);
            }
            Fault::Endless(node, resource, action) => {
                self.reality.lock().unwrap().endless.insert((node, resource, action));
            }
            Fault::Define(node, resource, value) => self.define(node, &resource, value),
            Fault::Delete(node, resource) => self.delete(node, &resource),
            Fault::CleanUp(node, resource) => self.clean_up(node, resource),
            Fault::Ticket(node, granted) => self.grant(node, granted),
            Fault::Latecomers => self.repeat_results(),
            Fault::Write(node, key) => self.write_option(node, &key),
            Fault::Fail(node, resource) => {
                self.reality.lock().unwrap().failing.insert((node, resource));
            }
            Fault::Full(node, full) => self.fill_disk(node, full),
            Fault::Crash(node, subsystem) => self.crash(node, subsystem),
            Fault::Fencing(works) => {
                let mode = if works { FenceMode::Works } else { FenceMode::Fails };
                self.reality.lock().unwrap().fencing = mode;
            }
            Fault::Shutdown(node) if !self.core.nodes.contains_key(&node) => {}
            Fault::Shutdown(node) => {
                // Asked twice, a node leaves at once, with whatever it runs.
                if !self.leaving.insert(node) {
                    self.escalated.insert(node);
                }
                self.reality
                    .lock()
                    .unwrap()
                    .exemptions
                    .leaving
                    .entry(node)
                    .or_insert(self.core.now);
                self.deliver(node, SubsystemId::Controller, Body::Stop);
            }
            Fault::Standby(node, on) => {
                let value = if on { "on" } else { "off" };
                let text = format!(
                    "<node id='{node}'><instance_attributes id='nodes-{node}'><nvpair id='nodes-{node}-standby' \
                     name='standby' value='{value}'/></instance_attributes></node>"
                );
                self.modify(node, 0, "nodes", &text);
            }
        }
    }
}
