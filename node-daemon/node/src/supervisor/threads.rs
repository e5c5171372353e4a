//! Runs all subsystems as threads of one process. If one fails, all end; only an embedded node restarts its controller
//! and its fencer, which give up after a pause.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use std::{io, thread};

use cluster_configuration::sbd::Sbd;
use cluster_messages::{Ending, SubsystemId};
use cluster_types::log;
use cluster_types::threads::inherit;

use super::instance::{self, Instance};
use super::watchdog::{self, Guard};
use super::{
    DISCONNECTED, News, ORDER, PANIC, boot_mark, send_news, status, stop_envelope, wait_limit,
};
use crate::tasks::guard::LeaseClock;
use crate::wiring::event_loop::EventLoop;
use crate::wiring::ring::{CallHandler, RingLoop, SupervisorRequest};
use crate::wiring::{
    Clock, Mail, Mailboxes, NodeSettings, Outbox, Program, attribute_snapshot, definitions,
    priority, subsystems,
};

/// A subsystem that fails sooner after its restart has not been paused.
const SHORTEST_LIFE: Duration = Duration::from_secs(2);

/// Takes a state directory for a node that runs its own messaging.
pub fn claim(state: &Path) -> io::Result<Instance> {
    cluster_subsystems::transport::make_private(state)?;
    let (instance, running) = Instance::claim(state)?;
    if instance::messaging(state)?.is_some() {
        return Err(instance::in_use(state));
    }
    if running {
        instance.wait_for_subsystems(state)?;
    }
    Ok(instance)
}

/// Starts messaging and its socket in this process. What messaging cannot do itself it tells.
pub fn start_ring(
    node: &NodeSettings,
    clock: Clock,
    news: &Sender<News>,
    tell: Box<dyn Fn(SupervisorRequest) + Send>,
) -> io::Result<Arc<Mailboxes>> {
    Spawner { news: news.clone(), cause: Arc::default() }.ring(node, clock, tell, None)
}

/// Starts the threads of subsystems, and reports how they end.
#[derive(Clone)]
struct Spawner {
    news: Sender<News>,
    /// The first error of a subsystem.
    cause: Arc<OnceLock<String>>,
}

impl Spawner {
    fn spawn(
        &self,
        subsystem: SubsystemId,
        mailboxes: &Arc<Mailboxes>,
        run: impl FnOnce(&Mailboxes) -> io::Result<Ending> + Send + 'static,
    ) -> io::Result<()> {
        let (Spawner { news, cause }, mailboxes) = (self.clone(), mailboxes.clone());
        let work = move || {
            let result = catch_unwind(AssertUnwindSafe(|| run(&mailboxes)));
            let result = result.unwrap_or_else(|_| Err(io::Error::other("its thread panicked")));
            let ending = result.unwrap_or_else(|error| {
                log::error!("{subsystem}: exiting after an error: {error}");
                cause.get_or_init(|| format!("{subsystem}: {error}"));
                Ending::Failed
            });
            if subsystem != SubsystemId::Messaging {
                mailboxes.close(subsystem);
            }
            send_news(&news, News::Ended(subsystem, ending));
        };
        thread::Builder::new().name(subsystem.name().to_owned()).spawn(inherit(work)).map(drop)
    }

    fn ring(
        &self,
        node: &NodeSettings,
        clock: Clock,
        tell: Box<dyn Fn(SupervisorRequest) + Send>,
        embedded: Option<(&Program, CallHandler)>,
    ) -> io::Result<Arc<Mailboxes>> {
        cluster_subsystems::transport::make_private(&node.state)?;
        let (program, calls) = embedded.unzip();
        let mut ring = RingLoop::start_in(node, clock, calls)
            .map_err(|error| io::Error::other(error.to_string()))?
            .with_checks(cluster_admin::preflight::RELOAD)
            .telling(tell);
        if let Some(program) = program {
            program.lease_clock.get_or_init(|| LeaseClock::following(|| ring.time()));
            if program.agents.tasks.names().next().is_some() {
                let tasks = program.tasks.clone();
                ring.observe_task_lease(move |lease| tasks.set_lease(lease));
            }
        }
        attribute_snapshot::discard(node);
        definitions::discard_remote(node);
        let (mailboxes, node) = (Mailboxes::new(node.id), node.clone());
        mailboxes.open_messaging(ring.mailbox());
        self.spawn(SubsystemId::Messaging, &mailboxes, move |mailboxes| {
            // The others take a node for dead that does not get to answer for the token timeout.
            priority::take(SubsystemId::Messaging, &node);
            ring.run(mailboxes).map_err(|error| io::Error::other(error.to_string()))
        })?;
        Ok(mailboxes)
    }
}

/// Why a node has ended without a clean shutdown.
#[derive(Debug)]
pub struct Failure {
    /// The exit status of the daemon.
    pub status: u8,
    /// `None` after [`News::Abort`].
    pub cause: Option<String>,
}

/// The running subsystems of a node. Dropping it ends them without notice to the other nodes.
pub struct Threads {
    node: NodeSettings,
    mailboxes: Arc<Mailboxes>,
    spawner: Spawner,
    receiver: Receiver<News>,
    guard: Option<Guard>,
    clock: Clock,
    program: Option<Program>,
}

impl Threads {
    /// Starts the node of the daemon. The caller must hold its [`claim`].
    pub fn start(node: &NodeSettings, sbd: Option<&Sbd>) -> io::Result<Threads> {
        Threads::start_with(node, sbd, None)
    }

    /// `embedded` is what takes the place of the daemon's binary in an embedded node.
    pub(crate) fn start_with(
        node: &NodeSettings,
        sbd: Option<&Sbd>,
        embedded: Option<(&Program, CallHandler)>,
    ) -> io::Result<Threads> {
        let (clock, program) =
            (Clock::start(), embedded.as_ref().map(|(program, _)| Program::clone(program)));
        let (news, receiver) = channel();
        let spawner = Spawner { news: news.clone(), cause: Arc::default() };
        let tell = move |request| match request {
            SupervisorRequest::FollowLog => {} // it is the same process
            SupervisorRequest::ShutDown | SupervisorRequest::GiveUp => send_news(&news, News::Stop),
        };
        let mailboxes = spawner.ring(node, clock, Box::new(tell), embedded)?;
        let mut threads = Threads {
            node: node.clone(),
            mailboxes,
            spawner,
            receiver,
            guard: None,
            clock,
            program,
        };
        for subsystem in ORDER {
            if subsystem == SubsystemId::Controller {
                sbd.map_or(Ok(()), |sbd| super::sbd::await_ping(sbd, node, &threads.receiver))?;
                let mailboxes = threads.mailboxes.clone();
                threads.guard =
                    Some(watchdog::guard(node, sbd, false, threads.news(), |mailbox| {
                        mailboxes.open(SubsystemId::Watchdog, mailbox);
                        Ok(mailboxes)
                    })?);
            }
            threads.start_subsystem(subsystem)?;
        }
        log::info!("supervisor: node {} ({}) started", node.name, node.id);
        Ok(threads)
    }

    /// Returns when the subsystem runs.
    fn start_subsystem(&self, subsystem: SubsystemId) -> io::Result<()> {
        let (clock, program) = (self.clock, self.program.clone());
        let (running, is_running) = channel();
        let (inside, node) = (EventLoop::new()?.announcing(running), self.node.clone());
        self.mailboxes.open(subsystem, inside.mailbox());
        self.spawner.spawn(subsystem, &self.mailboxes, move |mailboxes| {
            subsystems::run_with(subsystem, &node, clock, mailboxes, inside, program)
        })?;
        is_running.recv().map_err(|_| {
            self.receiver.iter().find(|news| matches!(news, News::Ended(..)));
            io::Error::other(self.cause(format!("{subsystem} failed to start")))
        })
    }

    /// Takes [`News::Stop`] and [`News::Abort`].
    pub fn news(&self) -> Sender<News> {
        self.spawner.news.clone()
    }

    fn cause(&self, otherwise: String) -> String {
        self.spawner.cause.get().cloned().unwrap_or(otherwise)
    }

    fn failure(&self, status: u8, cause: String) -> Failure {
        let cause = self.cause(cause);
        log::error!("supervisor: {cause}; stopping cluster services on this node");
        Failure { status, cause: Some(cause) }
    }

    /// Runs the node until it has shut down, or a subsystem fails.
    pub fn run(mut self) -> Result<(), Failure> {
        let (mut stopping, mut restarts) = (false, BTreeMap::<SubsystemId, Instant>::new());
        loop {
            match self.receiver.recv().unwrap_or(News::Abort) {
                News::HangUp | News::Hangs(_) => {}
                News::Abort => return Err(Failure { status: 1, cause: None }),
                News::Stop => {
                    stopping = true;
                    self.mailboxes.post(stop_envelope(self.node.id, SubsystemId::Controller));
                }
                News::Ended(SubsystemId::Controller, Ending::Done) => {
                    if !self.guard.take().is_none_or(Guard::release) {
                        let cause = "other nodes may be waiting for the reset of this host";
                        return Err(self.failure(PANIC, cause.to_owned()));
                    }
                    return self.stop_rest();
                }
                News::Ended(subsystem, Ending::Done)
                    if stopping && subsystem != SubsystemId::Messaging =>
                {
                    return Ok(());
                }
                News::Ended(
                    subsystem @ (SubsystemId::Controller | SubsystemId::Fencer),
                    Ending::Failed,
                ) if self.program.is_some()
                    && self.spawner.cause.get().is_none()
                    && restarts
                        .get(&subsystem)
                        .is_none_or(|last| last.elapsed() > SHORTEST_LIFE) =>
                {
                    restarts.insert(subsystem, Instant::now());
                    self.start_subsystem(subsystem)
                        .map_err(|error| self.failure(1, error.to_string()))?;
                    if stopping && subsystem == SubsystemId::Controller {
                        self.mailboxes.post(stop_envelope(self.node.id, subsystem));
                    }
                }
                News::Ended(subsystem, ending) => {
                    let is_messaging = subsystem == SubsystemId::Messaging;
                    if ending == Ending::Fatal && !is_messaging {
                        self.guard.take().into_iter().for_each(Guard::retire);
                    }
                    let status = if is_messaging { DISCONNECTED } else { status(ending).max(1) };
                    let cause = match ending {
                        Ending::Panic => format!("{subsystem} requested self-fencing of this host"),
                        Ending::Fatal => format!("{subsystem} had a fatal failure"),
                        Ending::Failed | Ending::Done => format!("{subsystem} has failed"),
                    };
                    return Err(self.failure(status, cause));
                }
            }
        }
    }

    /// Stops what is left after the controller, in order.
    fn stop_rest(&self) -> Result<(), Failure> {
        let mut ended = BTreeSet::from([SubsystemId::Controller]);
        for subsystem in ORDER.into_iter().rev().skip(1).chain([SubsystemId::Messaging]) {
            if !ended.contains(&subsystem) {
                self.mailboxes.post(stop_envelope(self.node.id, subsystem));
            }
            while !ended.contains(&subsystem) {
                match self.receiver.recv_timeout(wait_limit(subsystem)) {
                    Ok(News::Ended(other, _)) => drop(ended.insert(other)),
                    Ok(News::Abort) => return Err(Failure { status: 1, cause: None }),
                    Ok(News::Stop | News::HangUp | News::Hangs(_)) => {}
                    Err(_) => {
                        let cause =
                            format!("timeout waiting for {subsystem} to exit during shutdown");
                        return Err(self.failure(1, cause));
                    }
                }
            }
        }
        boot_mark(&self.node).clear();
        log::info!("supervisor: all subsystems stopped");
        Ok(())
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        // Messaging first, so that nothing else reaches the other nodes.
        for subsystem in [SubsystemId::Messaging].into_iter().chain(ORDER) {
            self.mailboxes.put(subsystem, Mail::Detach(SubsystemId::Messaging));
        }
    }
}
