//! The executor subsystem of an embedded node, which also runs the program's Rust resources and tasks.

use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{fs, io};

use cluster_messages::{Envelope, Now, Outputs, Subsystem, SubsystemId};
use cluster_subsystems::attributes::update;
use cluster_subsystems::executor::{ExecutorSubsystem, RealExecutor};
use cluster_types::log;
use lrm::executor::RunEnd;
use lrm::in_process::Workers;
use mio::Registry;

use super::event_loop::PolledSubsystem;
use super::{Clock, NodeSettings, Program, attribute_snapshot};
use crate::crashes::Crashes;
use crate::tasks::guard::{self, LeaseClock};

/// In the state directory. The number is that of the format.
const CRASHES_FILE: &str = "crashes.v1";

pub(super) struct Executor {
    node: String,
    subsystem: ExecutorSubsystem<RealExecutor>,
    workers: Workers,
    crashes: Crashes,
    program: Program,
    clock: Clock,
    lease_clock: LeaseClock,
}

impl Executor {
    pub fn new(
        node: &NodeSettings,
        mut subsystem: ExecutorSubsystem<RealExecutor>,
        program: Program,
        clock: Clock,
    ) -> io::Result<Executor> {
        let driver = subsystem.local_mut().driver_mut();
        driver.set_own_fence_agents(program.agents.fence_devices.keys().cloned().collect());
        let mut workers = Workers::new(&node.name, driver.waker());
        workers.factories = program.agents.resources.clone();
        let path = node.state.join(CRASHES_FILE);
        let stored = fs::read(&path).unwrap_or_default();
        let save = move |record: &[u8]| {
            if let Err(error) = attribute_snapshot::write(&path, record) {
                log::warn!(
                    "executor: failed to write {}: {error}; a crash may be miscounted",
                    path.display()
                );
            }
        };
        let crashes = Crashes::new(&node.name, clock.now().epoch(), &stored, Box::new(save));
        program.has_orphans.store(crashes.has_orphans(), Ordering::Release);
        program.tasks.executor.get_or_init(|| driver.waker());
        let lease_clock = *program.lease_clock.wait();
        guard::spawn(program.tasks.clone(), lease_clock)?;
        Ok(Executor {
            node: node.name.clone(),
            subsystem,
            workers,
            crashes,
            program,
            clock,
            lease_clock,
        })
    }

    /// A result can release an operation that has waited for it.
    fn turn_workers(&mut self, now: Now, out: &mut Outputs) {
        loop {
            self.crashes.observe(now, out);
            let (driver, tasks) = (self.subsystem.local_mut().driver_mut(), &self.program.tasks);
            if !self
                .workers
                .turn(driver, |invocation| tasks.begin(self.lease_clock.now(), invocation))
            {
                let Some((run, outcome)) = tasks.poll_result(out) else { return };
                driver.ended(run, RunEnd::Answered(outcome));
            }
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
        self.crashes.handle(now, &envelope.body, out);
        self.program.tasks.handle(self.lease_clock.now(), &envelope.body, out);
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
        deadline
            .into_iter()
            .chain(self.subsystem.poll_timeout())
            .chain(self.crashes.poll_timeout())
            .min()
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
        self.program.tasks.close(self.lease_clock.now());
        let _ = self.program.unstopped.set(self.workers.stop_all());
        self.subsystem.local_mut().driver_mut().end_agents();
    }
}
