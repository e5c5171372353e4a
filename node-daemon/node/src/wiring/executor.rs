//! The executor subsystem of an embedded node, which also runs the program's Rust resources.

use std::io;
use std::time::Duration;

use cluster_mailbox::{Envelope, Now, Outputs, Room, Subsystem};
use cluster_subsystems::attributes::update;
use cluster_subsystems::executor::{ExecutorRoom, RealExecutor};
use lrm::in_process::{Factories, Workers};
use mio::Registry;

use super::Clock;
use super::event_loop::Resident;

/// How long the end of a node waits for the stop of one resource before it stops the next. It is the default timeout of
/// an operation.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct Executor {
    node: String,
    subsystem: ExecutorRoom<RealExecutor>,
    workers: Workers,
    clock: Clock,
}

impl Executor {
    pub fn new(
        node: &str,
        mut subsystem: ExecutorRoom<RealExecutor>,
        factories: Factories,
        clock: Clock,
    ) -> Executor {
        let mut workers = Workers::new(node, subsystem.local_mut().driver_mut().waker());
        workers.factories = factories;
        Executor { node: node.to_owned(), subsystem, workers, clock }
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
    fn room(&self) -> Room {
        self.subsystem.room()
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

impl Resident for Executor {
    fn settle(&mut self, registry: &Registry) -> io::Result<()> {
        self.subsystem.settle(registry)
    }
}

impl Drop for Executor {
    /// The process goes on, so what would have ended with it must be ended here.
    fn drop(&mut self) {
        self.workers.stop_all(STOP_TIMEOUT);
        self.subsystem.local_mut().driver_mut().end_agents();
    }
}
