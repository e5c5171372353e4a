//! The behaviour of the simulated resource agent, modelled on Debian's `ocf:heartbeat` agents: `VirtualDomain` for
//! migration, `Stateful` for promotion, `Dummy` and `podman` for the rest.

use std::time::Duration;

use cluster_messages::NodeId;
use fastrand::Rng;

use super::{Deed, Delay, Reality, Role};

const SUCCESS: i32 = 0;
const ERROR: i32 = 1;
const UNIMPLEMENTED: i32 = 3;
const NOT_RUNNING: i32 = 7;
const RUNNING_PROMOTED: i32 = 8;

const CRASHES_AFTER: Duration = Duration::from_secs(3);
const DAY_MS: u64 = 86_400_000;

/// One invocation of a resource agent.
#[derive(Debug, Clone)]
pub struct Call {
    pub node: NodeId,
    pub resource: String,
    pub action: String,
    pub interval: u32,
    /// The agent and its parameter `state`, as in `Dummy(1)`.
    pub definition: String,
    /// The target node of a migration.
    pub target: Option<NodeId>,
}

impl Call {
    /// The role that the action gives the resource on its node.
    fn acquires(&self) -> Option<Role> {
        match self.action.as_str() {
            "start" => Some(Role::Active),
            "promote" => Some(Role::Promoted),
            _ => None,
        }
    }

    /// The key under which faults of this action on this node are injected.
    pub fn key(&self) -> (NodeId, String, String) {
        (self.node, self.resource.clone(), self.action.clone())
    }
}

pub fn is_promotable(resource: &str) -> bool {
    resource == "s"
}

impl Reality {
    /// Does not advance `random`, so that recorded scenarios keep the agent durations that they depend on.
    fn chance(&self, call: &Call) -> Rng {
        let salt = call.resource.bytes().fold(u64::from(call.node.get()), |sum, byte| {
            sum.wrapping_mul(31).wrapping_add(u64::from(byte))
        });
        Rng::with_seed(self.random.get_seed().rotate_left(17) ^ salt)
    }

    /// The delay of a call, given the `usual` one.
    pub(super) fn delay_of(&mut self, now: Duration, call: &Call, usual: Delay) -> Delay {
        let key = (call.resource.clone(), call.action.clone());
        if self.endless.contains(&call.key()) {
            return Delay { before_ms: DAY_MS, after_ms: 0 };
        }
        if let Some(delay) = self.delays.get(&key) {
            let exit = now + Duration::from_millis(delay.before_ms + delay.after_ms);
            self.delayed_until = self.delayed_until.max(exit);
            return *delay;
        }
        let total = self.slow.get(&key).map_or(usual.before_ms, |time| time.as_millis() as u64);
        let after_ms =
            if call.action == "migrate_to" { self.chance(call).u64(0..=total / 2) } else { 0 };
        Delay { before_ms: total - after_ms, after_ms }
    }

    /// The agent process starts.
    pub(super) fn begin(&mut self, at: Duration, call: &Call) {
        let Call { node, resource, action, interval, definition, target } = call.clone();
        self.check_call(at, call);
        self.deeds.push(Deed {
            at,
            node,
            resource: resource.clone(),
            action,
            interval,
            definition,
        });
        if let Some(role) = call.acquires() {
            self.check_exclusion(at, call, node, role);
            let is_possible = role == Role::Active || self.runs(node, &resource, Role::Active);
            if is_possible && self.held_mut(node, role).insert(resource.clone()) {
                self.pending.insert((node, resource, role));
            }
        } else if call.action == "migrate_to"
            && let Some(target) = target.filter(|target| self.powered.contains(target))
        {
            self.migrations.insert((node, resource), target);
        }
    }

    /// The action takes effect. Returns the exit code, or none while the agent keeps waiting.
    pub(super) fn apply(&mut self, at: Duration, call: &Call) -> Option<i32> {
        let (node, resource, action) = (call.node, call.resource.as_str(), call.action.as_str());
        let code = match self.broken.get(&call.key()).copied() {
            Some(code) => {
                // An error does not mean that nothing happened.
                if call.acquires().is_some() || action == "migrate_to" && self.chance(call).bool() {
                    self.effect(at, call);
                }
                self.roll_back(call);
                code
            }
            None => self.effect(at, call)?,
        };
        if code == SUCCESS && matches!(action, "start" | "monitor" | "migrate_from") {
            self.dependencies.started(node, resource);
        } else if action == "stop" {
            self.dependencies.stopped(node, resource);
        }
        if is_promotable(resource) && action != "notify" {
            let usual = if self.runs(node, resource, Role::Promoted) { 10 } else { 5 };
            let score = self.scores.get(&node).copied().unwrap_or(usual);
            let value = self.runs(node, resource, Role::Active).then(|| score.to_string());
            self.said.push((node, format!("master-{resource}"), value));
        }
        Some(code)
    }

    /// The agent is killed. The work that it has handed to a daemon or a hypervisor may complete nevertheless.
    pub(super) fn interrupt(&mut self, at: Duration, call: &Call) {
        if call.action != "monitor" && self.chance(call).bool() {
            self.apply(at, call);
        }
        self.roll_back(call);
    }

    /// The agent exits with a code, or by a signal.
    pub(super) fn exited(&mut self, call: &Call, code: Option<i32>) {
        let is_expected = match code {
            Some(NOT_RUNNING) => call.action == "monitor" && call.interval == 0,
            Some(RUNNING_PROMOTED) => call.action == "monitor",
            code => code == Some(SUCCESS),
        };
        if !is_expected {
            self.failed.insert((call.resource.clone(), call.action.clone()));
            if call.action == "stop" {
                self.exemptions.failed_stops.insert((call.node, call.resource.clone()));
            }
        }
    }

    /// Drops the part of a call that has not taken effect.
    fn roll_back(&mut self, call: &Call) {
        if let Some(role) = call.acquires()
            && self.pending.remove(&(call.node, call.resource.clone(), role))
        {
            self.held_mut(call.node, role).remove(&call.resource);
        }
        if call.action == "migrate_to" {
            self.migrations.remove(&(call.node, call.resource.clone()));
        }
    }

    fn effect(&mut self, at: Duration, call: &Call) -> Option<i32> {
        let (node, resource) = (call.node, call.resource.as_str());
        let is_running = self.runs(node, resource, Role::Active);
        if self.redefinable.contains(resource) {
            let started_by = self.started_by.entry((node, resource.to_owned())).or_default();
            match (is_running && *started_by != call.definition, call.action.as_str()) {
                (false, "start") => started_by.clone_from(&call.definition),
                (false, _) => {}
                (true, "start") => {
                    self.violations.push(format!("{at:?}: {call:?} while {started_by} runs"))
                }
                (true, "stop" | "notify") => return Some(SUCCESS),
                (true, _) => return Some(NOT_RUNNING),
            }
        }
        let is_promoted = self.runs(node, resource, Role::Promoted);
        let may_fail = call.action == "start" || call.action == "monitor" && is_running;
        let place = (node, resource.to_owned());
        let has_crashed = is_running
            && self.crashing.contains(&place)
            && self.started_at.get(&place).is_none_or(|since| at > *since + CRASHES_AFTER);
        if may_fail && (self.failing.remove(&place) || has_crashed && call.action == "monitor") {
            self.dies(node, resource);
            return Some(if call.action == "start" { ERROR } else { NOT_RUNNING });
        }
        Some(match call.action.as_str() {
            "start" | "monitor" if is_promoted => RUNNING_PROMOTED,
            "start" | "monitor" | "migrate_from" if is_running => SUCCESS,
            "start" if self.needs_peer.contains(resource) && self.places(resource).len() < 2 => {
                return None;
            }
            "start" => {
                self.started_at.insert(place, at);
                self.switched.extend(self.guests.get(resource).map(|guest| (*guest, true)));
                self.acquire(at, call, node, Role::Active)
            }
            "stop" => {
                // A start that is still in flight beside it is not affected.
                if is_running {
                    self.dies(node, resource);
                }
                SUCCESS
            }
            "promote" if is_running => self.acquire(at, call, node, Role::Promoted),
            "demote" if is_running => {
                if is_promoted {
                    self.held_mut(node, Role::Promoted).remove(resource);
                }
                SUCCESS
            }
            "monitor" | "promote" | "demote" => {
                self.roll_back(call);
                NOT_RUNNING
            }
            "migrate_to" => self.migrate(at, call),
            // `VirtualDomain` waits for the VM until it is killed.
            "migrate_from" => return None,
            "notify" => SUCCESS,
            _ => UNIMPLEMENTED,
        })
    }

    fn acquire(&mut self, at: Duration, call: &Call, node: NodeId, role: Role) -> i32 {
        self.pending.remove(&(node, call.resource.clone(), role));
        if self.held_mut(node, role).insert(call.resource.clone()) {
            self.check_exclusion(at, call, node, role);
        }
        SUCCESS
    }

    fn migrate(&mut self, at: Duration, call: &Call) -> i32 {
        let (source, resource) = (call.node, call.resource.as_str());
        let Some(target) = self.migrations.remove(&(source, resource.to_owned())) else {
            return ERROR;
        };
        if !self.runs(source, resource, Role::Active) || self.runs(target, resource, Role::Active) {
            return ERROR;
        }
        self.held_mut(source, Role::Active).remove(resource);
        self.acquire(at, call, target, Role::Active)
    }
}
