//! Runs the program's tasks under the node's lease.
//!
//! The executor, messaging, the [guard](guard) and the program's runtime share one [`Machine`]. None of the program's
//! code runs while that is locked, so a task that blocks cannot delay the node.

pub(crate) mod guard;
mod machine;
mod run;
mod token;

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{self, Poll};

use cluster_messages::{AgentName, Body, ExecutorRequest, Outputs, ToController};
use cluster_subsystems::messaging::TaskLease;
use cpg::Time;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::task::AtomicWaker;
use futures_util::{FutureExt, StreamExt};
use lrm::executor::{Invocation, RunId, Task};
use lrm::in_process::panic_reason;
use lrm::operation::ResourceId;
use lrm::outcome::{ExecStatus, OcfExit, Outcome};

use self::machine::{Machine, Operation, Output};
pub use self::run::Run;
pub use self::token::Token;
use crate::Failure;

type Factory = Arc<Mutex<dyn Fn(Run) -> BoxFuture<'static, Result<(), Failure>> + Send>>;
type Returned = (ResourceId, Result<(), String>);

/// The functions of tasks, by agent name.
#[derive(Clone, Default)]
pub(crate) struct Functions(BTreeMap<String, Factory>);

impl Functions {
    pub fn register<F>(&mut self, name: &str, task: impl FnOnce(Run) -> F + Clone + Send + 'static)
    where
        F: Future<Output = Result<(), Failure>> + Send + 'static,
    {
        self.0.insert(name.to_owned(), Arc::new(Mutex::new(move |run| task.clone()(run).boxed())));
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }
}

/// The tasks of one node.
pub(crate) struct Tasks {
    node: String,
    functions: Functions,
    machine: Mutex<Machine>,
    futures: Mutex<FuturesUnordered<BoxFuture<'static, Returned>>>,
    /// Those that wait for the machine: the caller of [`Tasks::poll`], the executor, and the guard.
    runtime: AtomicWaker,
    pub executor: OnceLock<Arc<mio::Waker>>,
    changed: Condvar,
}

fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn ended(id: ResourceId, agent: String, failure: Option<String>) -> ToController {
    let agent = AgentName {
        class: "ocf".to_owned(),
        provider: Some(cib_text::rust::TASK.to_owned()),
        kind: agent,
    };
    ToController::TaskEnded { resource: id.to_string(), agent, failure }
}

impl Tasks {
    pub fn new(node: &str, functions: Functions) -> Arc<Tasks> {
        let (machine, futures, runtime, executor, changed) = Default::default();
        Arc::new(Tasks {
            node: node.to_owned(),
            functions,
            machine,
            futures,
            runtime,
            executor,
            changed,
        })
    }

    fn update<R>(&self, change: impl FnOnce(&mut Machine) -> R) -> R {
        let mut machine = lock(&self.machine);
        let result = change(&mut machine);
        self.wake(&machine);
        self.changed.notify_all();
        result
    }

    fn wake(&self, machine: &Machine) {
        if machine.awaits_poll() {
            self.runtime.wake();
        }
        if let Some(executor) = self.executor.get().filter(|_| !machine.outputs.is_empty()) {
            let _ = executor.wake();
        }
    }

    pub fn set_lease(&self, lease: TaskLease) {
        // No deadline comes nearer, so nobody is woken.
        lock(&self.machine).set_lease(lease);
    }

    /// Begins an operation of the executor.
    pub fn begin(&self, now: Time, Invocation { run, task, timeout }: Invocation) {
        let Task::Resource { key, agent, parameters } = task else { return };
        let operation = Operation {
            run,
            id: key.resource,
            agent: agent.kind().to_owned(),
            parameters,
            timeout,
        };
        self.update(|machine| {
            if self.functions.0.contains_key(agent.kind()) {
                return machine.begin(now, key.action.as_str(), operation);
            }
            let reason = format!("the program has registered no task named {}", agent.kind());
            let outcome = Outcome::new(OcfExit::NotInstalled, ExecStatus::NotInstalled, reason);
            machine.outputs.push_back(Output::Answer(run, outcome));
        });
    }

    /// The next result for the executor. Let it report that before the next call, which may tell the controller that
    /// the same task has ended.
    pub fn poll_result(&self, out: &mut Outputs) -> Option<(RunId, Outcome)> {
        loop {
            match lock(&self.machine).outputs.pop_front()? {
                Output::Answer(run, outcome) => return Some((run, outcome)),
                Output::Overdue => out.send(ToController::TaskOverdue),
                Output::Ended { id, agent, failure } => out.send(ended(id, agent, failure)),
            }
        }
    }

    /// Takes a message before the executor does.
    pub fn handle(&self, now: Time, body: &Body, out: &mut Outputs) {
        // The controller asks for this when the DC has let it join.
        if matches!(body, Body::ExecutorRequest(ExecutorRequest::Echo(_))) {
            self.update(|machine| machine.expired(now))
                .into_iter()
                .for_each(|(id, agent)| out.send(ended(id, agent, None)));
        }
    }

    /// Asks all tasks to return, because the node has ended.
    pub fn close(&self, now: Time) {
        self.update(|machine| machine.close(now));
    }

    /// Runs the tasks until all of them wait.
    pub fn poll(self: &Arc<Tasks>, context: &mut task::Context<'_>) {
        let mut futures = lock(&self.futures);
        self.runtime.register(context.waker());
        let starts = {
            let mut machine = lock(&self.machine);
            machine.polled();
            let starts = std::mem::take(&mut machine.starts);
            self.wake(&machine);
            starts
        };
        for start in starts {
            let (id, function) = (start.id.clone(), self.functions.0[&start.agent].clone());
            let run = Run::new(start, &self.node, Arc::downgrade(self));
            let task = async move {
                let future = lock(&function)(run);
                future.await.map_err(|error| error.to_string())
            };
            let task = AssertUnwindSafe(task).catch_unwind();
            futures.push(
                task.map(|it| (id, it.unwrap_or_else(|panic| Err(panic_reason("task", &*panic)))))
                    .boxed(),
            );
        }
        while let Poll::Ready(Some((id, result))) = futures.poll_next_unpin(context) {
            self.update(|machine| machine.returned(id, result));
        }
    }
}

/// A simulated node has no guard.
#[cfg(feature = "test-cluster")]
impl Tasks {
    pub fn runs(&self, id: &str) -> bool {
        lock(&self.machine).runs(id)
    }

    /// See [`Machine::check`].
    pub fn check(&self, now: Time) -> Result<(), String> {
        self.update(|machine| machine.check(now))
    }

    pub fn poll_timeout(&self) -> Option<Time> {
        lock(&self.machine).poll_timeout()
    }
}
