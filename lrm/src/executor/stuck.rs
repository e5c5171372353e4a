//! Agents that outlive SIGKILL, as they do on storage that hangs.
//!
//! Such an agent may still complete a system call, so no other operation of its resource runs until it has exited.
#![cfg_attr(not(feature = "driver"), allow(dead_code))]

use cluster_types::log;

use super::conclude::Ending;
use super::output::{Now, RunId};
use super::task::{Fate, Means, Phase};
use super::{Executor, Runner};
use crate::operation::{Action, Request, ResourceId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};

#[derive(Debug)]
pub(super) struct Stuck {
    run: RunId,
    action: Action,
    pid: u32,
}

impl Executor {
    /// With self-healing, the operation of an agent that cannot be killed times out, and so does each later one that
    /// waits for it. Without it, they wait without a result, as in Pacemaker.
    pub fn set_self_healing(&mut self, is_on: bool) {
        self.self_healing = is_on;
    }

    /// The resource, action and process id of each agent that cannot be killed.
    pub(crate) fn stuck_agents(&self) -> impl Iterator<Item = (&ResourceId, &Action, u32)> {
        self.stuck.iter().map(|(resource, stuck)| (resource, &stuck.action, stuck.pid))
    }

    /// The request behind a run that has a process, and the id of that.
    pub(crate) fn process_of(&self, run: RunId) -> Option<(&Request, u32)> {
        let Runner::Operation(op) = *self.runs.get(&run)? else { return None };
        let operation = &self.operations[op];
        let Phase::Running(running) = &operation.phase else { return None };
        let Means::Process(Some(pid)) = running.means else { return None };
        Some((&operation.request, pid))
    }

    pub(super) fn note_stuck(&mut self, now: Now, op: usize) {
        let operation = &self.operations[op];
        let Phase::Running(running) = &operation.phase else { return };
        let Means::Process(Some(pid)) = running.means else { return };
        let (run, resource) = (running.run, operation.request.resource.clone());
        self.stuck.insert(resource, Stuck { run, action: operation.request.action.clone(), pid });
        if self.self_healing {
            let outcome = match running.fate {
                Fate::Cancelled => Outcome::cancelled(OcfExit::Ok),
                _ => timeout("its agent cannot be killed"),
            };
            self.runs.insert(run, Runner::Stuck);
            self.conclude(now, op, Ending::plain(outcome));
        }
    }

    /// Gives the operation that waited for this run, if any, its whole timeout.
    pub(super) fn release_stuck(&mut self, now: Now, run: RunId) {
        let found = self.stuck.iter().find(|(_, stuck)| stuck.run == run);
        let Some(resource) = found.map(|(resource, _)| resource.clone()) else { return };
        log::info!(resource = resource.as_str(); "the killed agent of {resource} has exited");
        self.stuck.remove(&resource);
        let Some(&key) = self.draining.get(&resource).or(self.by_id.get(&resource)) else { return };
        if let Some(op) = self.registrations[key].active
            && let Phase::Running(waiting) = &self.operations[op].phase
            && waiting.means == Means::Blocked
        {
            self.runs.remove(&waiting.run);
            self.start(now, op);
            self.examine(now, key);
        }
    }
}

pub(super) fn timeout(reason: &str) -> Outcome {
    Outcome::new(OcfExit::Error, ExecStatus::Timeout, reason)
}
