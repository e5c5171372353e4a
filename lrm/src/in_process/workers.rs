//! Runs the operations of resource agents written in Rust, on one thread per resource, and enforces their timeouts.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use cluster_types::log;
use cluster_types::threads::inherit;
use mio::Waker;

use super::{Activity, Context, FENCING_TOKEN, Failure, Resource, failure};
use crate::driver::Driver;
use crate::executor::{Invocation, RunEnd, RunId, Task};
use crate::operation::{Action, Parameters, ResourceId};
use crate::outcome::{ExecStatus, OcfExit, Outcome, ProcessKind};

/// Operations that can wait behind one that hangs.
const QUEUED: usize = 8;
/// The extra time of an operation that waits behind a monitor. A stop that times out gets the node fenced. The DC gives
/// up after `cluster-delay` anyway, which has this default.
const MONITOR_GRACE: Duration = Duration::from_secs(60);

type Factory = Arc<Mutex<dyn Fn() -> Box<dyn Resource> + Send>>;
/// The node attributes that an operation has set or deleted.
type Attributes = Vec<(String, Option<String>)>;
type Finished = (RunId, (Outcome, Attributes));

/// The constructors of resources, by agent name.
#[derive(Clone, Default)]
pub struct Factories(BTreeMap<String, Factory>);

impl std::fmt::Debug for Factories {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Factories").finish_non_exhaustive()
    }
}

impl Factories {
    /// Registers `ocf:rust:NAME`. `new` runs on the resource's thread, before its first operation.
    pub fn register<R: Resource>(&mut self, name: &str, new: impl Fn() -> R + Send + 'static) {
        let boxed = move || Box::new(new()) as Box<dyn Resource>;
        self.0.insert(name.to_owned(), Arc::new(Mutex::new(boxed)));
    }

    /// The registered names.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// The resource with this agent and id.
    ///
    /// # Errors
    /// With the result of any operation, if the agent is not registered.
    pub fn instance(&self, agent: &str, node: &str, id: ResourceId) -> Result<Instance, Outcome> {
        let factory = self.0.get(agent).cloned().ok_or_else(|| {
            let reason = format!("the program has registered no Rust resource named {agent}");
            Outcome::new(OcfExit::NotInstalled, ExecStatus::NotInstalled, reason)
        })?;
        Ok(Instance { node: node.to_owned(), id, factory, resource: None, active: None })
    }
}

struct Job {
    run: RunId,
    action: Action,
    parameters: Arc<Parameters>,
    deadline: Option<Instant>,
}

struct Thread {
    jobs: SyncSender<Job>,
    /// Returns whether the resource is stopped.
    handle: JoinHandle<bool>,
    last_start: Option<RunId>,
    is_monitoring: Arc<AtomicBool>,
}

/// Runs the operations that a [`Driver`] leaves to its caller.
pub struct Workers {
    node: String,
    waker: Arc<Waker>,
    /// The agents that can be run.
    pub factories: Factories,
    /// By resource and agent name.
    threads: BTreeMap<(ResourceId, String), Thread>,
    finished: (Sender<Finished>, Receiver<Finished>),
    /// The deadline and the timeout of each unanswered operation.
    running: BTreeMap<RunId, (Option<Instant>, Duration)>,
    attributes: VecDeque<(String, Option<String>)>,
    is_stopping: Arc<AtomicBool>,
}

impl std::fmt::Debug for Workers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Workers").field("node", &self.node).finish_non_exhaustive()
    }
}

impl Workers {
    /// `waker` is woken when an operation has returned.
    pub fn new(node: &str, waker: Arc<Waker>) -> Workers {
        let (factories, threads, running, attributes, is_stopping) = Default::default();
        let (node, finished) = (node.to_owned(), channel());
        Workers { node, waker, factories, threads, finished, running, attributes, is_stopping }
    }

    /// Begins the driver's new operations, and reports those that have ended. Returns whether any has.
    /// The operations of tasks go to `tasks`.
    pub fn turn(&mut self, driver: &mut Driver, mut tasks: impl FnMut(Invocation)) -> bool {
        let mut has_ended = false;
        loop {
            let ended = match driver.poll_own_run() {
                Some(invocation) if matches!(&invocation.task, Task::Resource { agent, .. } if agent.provider() == Some(cib_text::rust::TASK)) =>
                {
                    tasks(invocation);
                    continue;
                }
                Some(invocation) => match (invocation.run, self.begin(invocation)) {
                    (_, Ok(())) => continue,
                    (run, Err(outcome)) => Some((run, outcome)),
                },
                None => self.next_result(),
            };
            let Some((run, outcome)) = ended else { return has_ended };
            driver.ended(run, RunEnd::Answered(outcome));
            has_ended = true;
        }
    }

    /// The next attribute that an operation has set or deleted. Take them all before the driver's events.
    pub fn poll_attribute(&mut self) -> Option<(String, Option<String>)> {
        self.attributes.pop_front()
    }

    /// The time until an operation times out.
    pub fn timeout(&self) -> Option<Duration> {
        let first = self.running.values().filter_map(|(deadline, _)| *deadline).min()?;
        Some(first.saturating_duration_since(Instant::now()))
    }

    /// Stops the resources that may be active, in the reverse order of their starts, and drops all. Returns those that
    /// have failed to stop. It waits as long as a stop takes, because the next resource may be one that it needs.
    pub fn stop_all(&mut self) -> Vec<ResourceId> {
        self.is_stopping.store(true, Ordering::Release);
        let mut threads = Vec::from_iter(std::mem::take(&mut self.threads));
        threads.sort_by_key(|(_, thread)| std::cmp::Reverse(thread.last_start));
        let stop = |((id, _), Thread { jobs, handle, .. })| {
            drop(jobs);
            (!handle.join().unwrap_or(false)).then_some(id)
        };
        threads.into_iter().filter_map(stop).collect()
    }

    fn begin(&mut self, Invocation { run, task, timeout }: Invocation) -> Result<(), Outcome> {
        let Task::Resource { key, agent, parameters } = task else { return Ok(()) };
        let name = agent.kind();
        let thread = match self.threads.entry((key.resource.clone(), name.to_owned())) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let worker = self.factories.instance(name, &self.node, key.resource)?;
                let (finished, waker) = (self.finished.0.clone(), self.waker.clone());
                entry.insert(worker.spawn(finished, waker, self.is_stopping.clone())?)
            }
        };
        if key.action.is("start") {
            thread.last_start = Some(run);
        }
        let is_held_up = !key.action.is("monitor") && thread.is_monitoring.load(Ordering::Acquire);
        let grace = if is_held_up { MONITOR_GRACE } else { Duration::ZERO };
        let deadline = (Instant::now() + grace).checked_add(timeout).filter(|_| !timeout.is_zero());
        let job = Job { run, action: key.action, parameters, deadline };
        thread.jobs.try_send(job).map_err(|_| failure("an earlier operation has not returned"))?;
        self.running.insert(run, (deadline, timeout));
        Ok(())
    }

    fn next_result(&mut self) -> Option<(RunId, Outcome)> {
        for (run, (outcome, attributes)) in self.finished.1.try_iter() {
            if self.running.remove(&run).is_some() {
                self.attributes.extend(attributes);
                return Some((run, outcome));
            }
        }
        let (&run, &(_, timeout)) =
            self.running.iter().find(|(_, (deadline, _))| has_passed(*deadline))?;
        self.running.remove(&run);
        Some((run, Outcome::timed_out(ProcessKind::Resource, timeout)))
    }
}

fn has_passed(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|at| at <= Instant::now())
}

/// Calls the program's code. An error or a panic gives the reason for the failure; `subject` names what has panicked.
pub fn call<T>(subject: &str, code: impl FnOnce() -> Result<T, Failure>) -> Result<T, String> {
    let result = catch_unwind(AssertUnwindSafe(|| code().map_err(|error| error.to_string())));
    result.unwrap_or_else(|panic| Err(panic_reason(subject, &*panic)))
}

/// The reason for a failure by this panic.
pub fn panic_reason(subject: &str, panic: &(dyn std::any::Any + Send)) -> String {
    match panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or(panic.downcast_ref::<&str>().copied())
    {
        Some(message) => format!("the {subject} panicked: {message}"),
        None => format!("the {subject} panicked"),
    }
}

/// One Rust resource.
pub struct Instance {
    node: String,
    id: ResourceId,
    factory: Factory,
    resource: Option<Box<dyn Resource>>,
    /// The role and the parameters with which the resource may be active.
    active: Option<(Activity, Arc<Parameters>)>,
}

impl std::fmt::Debug for Instance {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Instance").field("id", &self.id).finish_non_exhaustive()
    }
}

impl Instance {
    fn spawn(
        mut self,
        finished: Sender<Finished>,
        waker: Arc<Waker>,
        is_stopping: Arc<AtomicBool>,
    ) -> Result<Thread, Outcome> {
        let (jobs, queue) = sync_channel::<Job>(QUEUED);
        let is_monitoring = Arc::<AtomicBool>::default();
        let monitoring = is_monitoring.clone();
        let work = move || {
            let is_stopping = || is_stopping.load(Ordering::Acquire);
            // An operation that has timed out in the queue was reported as failed, and must not run after that.
            for job in queue.iter().filter(|job| !has_passed(job.deadline) && !is_stopping()) {
                monitoring.store(job.action.is("monitor"), Ordering::Release);
                let result = self.run(job.action.as_str(), &job.parameters);
                monitoring.store(false, Ordering::Release);
                if finished.send((job.run, result)).is_err() || waker.wake().is_err() {
                    break;
                }
            }
            if is_stopping() {
                self.stop();
            }
            self.active.is_none()
        };
        match std::thread::Builder::new().name("resource".to_owned()).spawn(inherit(work)) {
            Ok(handle) => Ok(Thread { jobs, handle, last_start: None, is_monitoring }),
            Err(error) => Err(failure(&format!("failed to start a thread: {error}"))),
        }
    }

    /// Stops the resource if it may be active.
    pub fn stop(&mut self) {
        let Some((role, parameters)) = self.active.clone() else { return };
        let parameters = parameters.iter().filter(|(name, _)| *name != FENCING_TOKEN);
        let parameters = Arc::new(Parameters::from_pairs(parameters).unwrap_or_default());
        for action in (role == Activity::Promoted).then_some("demote").into_iter().chain(["stop"]) {
            let (outcome, _) = self.run(action, &parameters);
            if let Some(reason) = outcome.reason.as_ref().filter(|_| !outcome.is_ok()) {
                let reason = cib_text::secret::mask_sentence(reason);
                log::error!("the {action} of {} failed while the node ended: {reason}", self.id);
            }
        }
    }

    /// Runs an operation on the calling thread.
    pub fn run(&mut self, action: &str, parameters: &Arc<Parameters>) -> (Outcome, Attributes) {
        let mut context = Context::new(self.id.as_str(), &self.node);
        for (name, value) in parameters.iter() {
            context = context.with_parameter(name, value);
        }
        let Instance { factory, resource, active, .. } = self;
        let mut note = |role: Activity| {
            *active = (role != Activity::Stopped).then(|| (role, parameters.clone()));
        };
        let result = call("resource", || {
            let new = || factory.lock().unwrap_or_else(PoisonError::into_inner)();
            let (resource, context) = (resource.get_or_insert_with(new), &mut context);
            // A start or promotion that fails may have been carried out in part.
            match action {
                "monitor" => {
                    let role = resource.monitor(context)?;
                    note(role);
                    return Ok(role.exit());
                }
                "start" => {
                    note(Activity::Running);
                    resource.start(context)?;
                }
                "promote" => {
                    note(Activity::Promoted);
                    resource.promote(context)?;
                }
                "demote" => resource.demote(context).map(|()| note(Activity::Running))?,
                "stop" => resource.stop(context).map(|()| note(Activity::Stopped))?,
                _ => return Ok(OcfExit::Unimplemented),
            }
            Ok(OcfExit::Ok)
        });
        let outcome = match result {
            Ok(exit @ OcfExit::Unimplemented) => {
                let reason = format!("a Rust resource has no action {action}");
                Outcome::new(exit, ExecStatus::Done, reason)
            }
            Ok(exit) => Outcome::new(exit, ExecStatus::Done, ""),
            Err(reason) => failure(&reason),
        };
        (outcome, context.attributes)
    }
}
