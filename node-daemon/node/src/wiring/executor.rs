//! The executor subsystem of an embedded node, which also runs the program's Rust resources.

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cluster_messages::{Envelope, Now, Outputs, Subsystem, SubsystemId};
use cluster_subsystems::attributes::update;
use cluster_subsystems::executor::{ExecutorSubsystem, RealExecutor};
use lrm::in_process::Workers;
use lrm::operation::ResourceId;
use mio::Registry;

use super::event_loop::PolledSubsystem;
use super::{Agents, Clock};

pub(super) struct Executor {
    node: String,
    subsystem: ExecutorSubsystem<RealExecutor>,
    workers: Workers,
    unstopped: Arc<OnceLock<Vec<ResourceId>>>,
    clock: Clock,
}

impl Executor {
    pub fn new(
        node: &str,
        mut subsystem: ExecutorSubsystem<RealExecutor>,
        agents: Agents,
        clock: Clock,
    ) -> Executor {
        let driver = subsystem.local_mut().driver_mut();
        driver.set_own_fence_agents(agents.fence_devices.into_keys().collect());
        let mut workers = Workers::new(node, driver.waker());
        workers.factories = agents.resources;
        Executor { node: node.to_owned(), subsystem, workers, unstopped: agents.unstopped, clock }
    }

    /// A result can release an operation that has waited for it.
    fn turn_workers(&mut self, now: Now, out: &mut Outputs) {
        while self.workers.turn(self.subsystem.local_mut().driver_mut()) {
            while let Some((name, value)) = self.workers.poll_attribute() {
                update(&self.node, &name, value.as_deref(), out);
            }
            self.subsystem.handle_timeout(now, out);
        }
    }
}

impl Subsystem for Executor {
    fn id(&self) -> SubsystemId {
        self.subsystem.id()
    }

    fn start(&mut self, now: Now, out: &mut Outputs) {
        self.subsystem.start(now, out);
    }

    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        self.subsystem.handle(now, envelope, out);
        self.turn_workers(now, out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        self.subsystem.handle_timeout(now, out);
        self.turn_workers(now, out);
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let deadline = self.workers.timeout().map(|wait| match wait {
            Duration::ZERO => Duration::ZERO,
            wait => self.clock.began().elapsed() + wait,
        });
        deadline.into_iter().chain(self.subsystem.poll_timeout()).min()
    }
}

impl PolledSubsystem for Executor {
    fn register(&mut self, registry: &Registry) -> io::Result<()> {
        self.subsystem.register(registry)
    }
}

impl Drop for Executor {
    /// The process goes on, so what would have ended with it must be ended here.
    fn drop(&mut self) {
        let _ = self.unstopped.set(self.workers.stop_all());
        self.subsystem.local_mut().driver_mut().end_agents();
    }
}
