//! Runs the operations of resource agents written in Rust, on one thread per resource, and enforces their timeouts.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::time::{Duration, Instant};

use lrm::executor::{Invocation, RunId, Task};
use lrm::operation::{Action, ResourceId};
use lrm::outcome::{ExecStatus, OcfExit, Outcome, ProcessKind};
use mio::Waker;

use crate::report::{Ending, failure};
use crate::{Context, Resource};

/// The OCF provider under which Rust resources are configured.
pub(crate) const PROVIDER: &str = "rust";
/// Operations that can wait behind one that hangs.
const QUEUED: usize = 8;

type Factory = Box<dyn Fn() -> Box<dyn Resource> + Send>;
type Finished = (Job, Outcome);

pub(crate) enum Answer {
    Attribute(Ending),
    Outcome(RunId, Outcome),
}

struct Job {
    run: RunId,
    action: Action,
    context: Context,
    deadline: Option<Instant>,
}

pub(crate) struct Workers {
    node: Arc<str>,
    waker: Arc<Waker>,
    factories: BTreeMap<String, Factory>,
    /// By resource and agent name.
    threads: BTreeMap<(ResourceId, String), SyncSender<Job>>,
    finished: (Sender<Finished>, Receiver<Finished>),
    /// The deadline and the timeout of each unanswered operation.
    running: BTreeMap<RunId, (Option<Instant>, Duration)>,
    answers: VecDeque<Answer>,
}

impl Workers {
    pub fn new(node: &str, waker: Arc<Waker>) -> Workers {
        let (factories, threads, running, answers) = Default::default();
        Workers {
            node: node.into(),
            waker,
            factories,
            threads,
            finished: channel(),
            running,
            answers,
        }
    }

    pub fn register(&mut self, name: &str, factory: Factory) {
        self.factories.insert(name.to_owned(), factory);
    }

    pub fn begin(&mut self, Invocation { run, task, timeout }: Invocation) {
        let Task::Resource { key, agent, parameters } = task else { return };
        let deadline = Instant::now().checked_add(timeout).filter(|_| !timeout.is_zero());
        let (node, resource) = (self.node.clone(), key.resource);
        let context = Context { node, resource, parameters, attributes: Vec::new() };
        match self.send(agent.kind(), Job { run, action: key.action, context, deadline }) {
            Ok(()) => _ = self.running.insert(run, (deadline, timeout)),
            Err(outcome) => self.answers.push_back(Answer::Outcome(run, outcome)),
        }
    }

    fn send(&mut self, name: &str, job: Job) -> Result<(), Outcome> {
        let thread = match self.threads.entry((job.context.resource.clone(), name.to_owned())) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let factory = self.factories.get(name).ok_or_else(|| {
                    let reason =
                        format!("the program has registered no Rust resource named {name}");
                    Outcome::new(OcfExit::NotInstalled, ExecStatus::NotInstalled, reason)
                })?;
                entry.insert(spawn(factory(), self.finished.0.clone(), self.waker.clone())?)
            }
        };
        thread.try_send(job).map_err(|_| failure("an earlier operation has not returned"))
    }

    pub fn timeout(&self) -> Option<Duration> {
        let first = self.running.values().filter_map(|(deadline, _)| *deadline).min()?;
        Some(first.saturating_duration_since(Instant::now()))
    }

    pub fn next_answer(&mut self) -> Option<Answer> {
        for (job, outcome) in self.finished.1.try_iter() {
            if self.running.remove(&job.run).is_some() {
                self.answers.extend(job.context.attributes.into_iter().map(Answer::Attribute));
                self.answers.push_back(Answer::Outcome(job.run, outcome));
            }
        }
        self.running.retain(|run, (deadline, timeout)| {
            if has_passed(*deadline) {
                let outcome = Outcome::timed_out(ProcessKind::ResourceAgent, *timeout);
                self.answers.push_back(Answer::Outcome(*run, outcome));
                return false;
            }
            true
        });
        self.answers.pop_front()
    }
}

fn has_passed(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|at| at <= Instant::now())
}

fn spawn(
    mut resource: Box<dyn Resource>,
    finished: Sender<Finished>,
    waker: Arc<Waker>,
) -> Result<SyncSender<Job>, Outcome> {
    let (sender, jobs) = sync_channel::<Job>(QUEUED);
    let work = move || {
        // An operation that has timed out in the queue was reported as failed, and must not run after that.
        for mut job in jobs.iter().filter(|job| !has_passed(job.deadline)) {
            let outcome = catch_unwind(AssertUnwindSafe(|| run(&mut *resource, &mut job)));
            let outcome = outcome.unwrap_or_else(|_| failure("the resource panicked"));
            if finished.send((job, outcome)).is_err() || waker.wake().is_err() {
                return;
            }
        }
    };
    let thread = std::thread::Builder::new().name("resource".to_owned()).spawn(work);
    thread.map(|_| sender).map_err(|error| failure(&format!("failed to start a thread: {error}")))
}

fn run(resource: &mut dyn Resource, job: &mut Job) -> Outcome {
    let context = &mut job.context;
    let result = match job.action.as_str() {
        "monitor" => resource.monitor(context).map(|activity| activity.exit()),
        "start" => resource.start(context).map(|()| OcfExit::Ok),
        "stop" => resource.stop(context).map(|()| OcfExit::Ok),
        "promote" => resource.promote(context).map(|()| OcfExit::Ok),
        "demote" => resource.demote(context).map(|()| OcfExit::Ok),
        other => {
            let reason = format!("a Rust resource has no action {other}");
            return Outcome::new(OcfExit::Unimplemented, ExecStatus::Done, reason);
        }
    };
    match result {
        Ok(exit) => Outcome::new(exit, ExecStatus::Done, ""),
        Err(error) => failure(&error.to_string()),
    }
}
