//! The fencer's backend for running fence agents: child processes, or a simulation of them.

use std::io;
use std::time::Duration;

use cluster_messages::Now;
use fencing::executor::AgentRun;
use fencing::name::AgentName;
use fencing::process::{Finished, ProcessDriver};
use mio::Registry;
use mio::event::Event;

/// Runs fence agents.
pub trait FenceAgents {
    /// Starts a fence agent without waiting for it to exit.
    fn run(&mut self, now: Now, run: AgentRun);

    /// Requests a fence agent's metadata.
    fn read_metadata(&mut self, now: Now, agent: AgentName);

    /// Handles expired timers.
    fn turn(&mut self, now: Now);

    /// Returns the results of the agents that have exited since the last call.
    fn take_finished(&mut self) -> Vec<Finished>;

    /// When to call [`FenceAgents::turn`] at the latest.
    fn poll_timeout(&self) -> Option<Duration>;
}

/// A [`FenceAgents`] backend that runs fence agents as child processes.
pub struct RealAgents {
    processes: ProcessDriver,
    registry: Registry,
}

impl std::fmt::Debug for RealAgents {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RealAgents").finish_non_exhaustive()
    }
}

impl RealAgents {
    /// Creates a driver that registers its descriptors with the caller's `mio` loop.
    ///
    /// # Errors
    /// When the registry cannot be cloned.
    pub fn new(processes: ProcessDriver, registry: &Registry) -> io::Result<RealAgents> {
        Ok(RealAgents { processes, registry: registry.try_clone()? })
    }

    /// Handles a readiness event of a fence agent.
    pub fn ready(&mut self, event: &Event) {
        self.processes.handle_event(&self.registry, event);
    }
}

impl FenceAgents for RealAgents {
    fn run(&mut self, now: Now, run: AgentRun) {
        self.processes.run(&self.registry, now.elapsed, run);
    }

    fn read_metadata(&mut self, now: Now, agent: AgentName) {
        self.processes.read_metadata(&self.registry, now.elapsed, agent);
    }

    fn turn(&mut self, now: Now) {
        self.processes.handle_time(&self.registry, now.elapsed);
    }

    fn take_finished(&mut self) -> Vec<Finished> {
        self.processes.take_finished()
    }

    fn poll_timeout(&self) -> Option<Duration> {
        self.processes.poll_timeout()
    }
}
