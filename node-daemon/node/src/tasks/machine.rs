//! Decides when tasks start, when they are asked to return, and when the process must end.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use cluster_subsystems::messaging::TaskLease;
use cluster_types::log;
use cpg::Time;
use futures_channel::oneshot::{Receiver, Sender, channel};
use lrm::executor::RunId;
use lrm::in_process::{FENCING_TOKEN, failure};
use lrm::operation::{Parameters, ResourceId};
use lrm::outcome::{ExecStatus, OcfExit, Outcome};

/// A task that has failed starts again no sooner after its last start, so that it cannot keep the cluster busy.
const RESTART_INTERVAL: Duration = Duration::from_secs(1);
/// From a stop's timeout until the process ends, for the node to tell the others that it needs no fencing.
const LEAVE_TIMEOUT: Duration = Duration::from_millis(250);

/// An operation of the executor.
pub(super) struct Operation {
    pub run: RunId,
    pub id: ResourceId,
    pub agent: String,
    pub parameters: Arc<Parameters>,
    /// Zero means no limit.
    pub timeout: Duration,
}

/// A task whose future has yet to be created.
pub(super) struct Start {
    pub id: ResourceId,
    pub agent: String,
    pub token: u64,
    pub parameters: Arc<Parameters>,
    /// Its sender is dropped to ask the task to return.
    pub stop: Receiver<()>,
}

/// For the executor, in order.
#[derive(Debug, PartialEq)]
pub(crate) enum Output {
    Answer(RunId, Outcome),
    /// The task has failed or, without a failure, lost its lease.
    Ended {
        id: ResourceId,
        agent: String,
        failure: Option<String>,
    },
    /// A stop has timed out, and the process is about to end.
    Overdue,
}

#[derive(Clone, Copy, PartialEq)]
enum Awaited {
    /// A start waits for [`Machine::ready`].
    Ready,
    /// A monitor waits for [`Machine::polled`], or for the return of a task that has been asked to.
    Poll,
    /// A stop waits for the return.
    Return,
}

/// The executor runs one operation of a resource at a time.
#[derive(Clone, Copy)]
struct Pending {
    run: RunId,
    awaited: Awaited,
    deadline: Option<Time>,
}

/// A task that has not returned.
struct Live {
    agent: String,
    token: u64,
    began: Time,
    lease: TaskLease,
    state: State,
    pending: Option<Pending>,
}

enum State {
    Running { _stop: Sender<()> },
    Asked(Time),
}

impl Live {
    fn is_asked(&self) -> bool {
        matches!(self.state, State::Asked(_))
    }

    fn awaits_poll(&self) -> bool {
        !self.is_asked() && self.pending.is_some_and(|it| it.awaited == Awaited::Poll)
    }

    /// When it is asked to return, or else when the process ends. After a pause, it still gets its period of notice.
    fn lease_limit(&self) -> Time {
        match self.state {
            State::Running { .. } => self.lease.notice,
            State::Asked(asked) => {
                self.lease.end.max(asked + self.lease.end.since(self.lease.notice))
            }
        }
    }
}

#[derive(Default)]
pub(super) struct Machine {
    lease: TaskLease,
    live: BTreeMap<ResourceId, Live>,
    /// The failures of tasks that have not been stopped since, for a monitor that is already due.
    failures: BTreeMap<ResourceId, Outcome>,
    /// When each task that has failed may start again, and the start that waits for that.
    restarts: BTreeMap<ResourceId, (Time, Option<Operation>)>,
    /// The agents of the tasks that have lost their leases, and have had no operation since.
    expired: BTreeMap<ResourceId, String>,
    /// When the process ends because the stop of this task has timed out.
    overdue: Option<(Time, ResourceId)>,
    is_closed: bool,
    pub starts: VecDeque<Start>,
    pub outputs: VecDeque<Output>,
}

fn done(exit: OcfExit) -> Outcome {
    Outcome::new(exit, ExecStatus::Done, "")
}

impl Machine {
    pub fn set_lease(&mut self, lease: TaskLease) {
        self.lease = lease;
        let valid = self.live.values_mut().filter(|task| task.token > lease.void_token);
        valid.filter(|task| lease.end > task.lease.end).for_each(|task| task.lease = lease);
    }

    pub fn begin(&mut self, now: Time, action: &str, operation: Operation) {
        let (run, id) = (operation.run, operation.id.clone());
        let deadline = (!operation.timeout.is_zero()).then(|| now + operation.timeout);
        let is_recurring =
            operation.parameters.get("CRM_meta_interval").is_some_and(|it| it != "0");
        let failure = self.failures.remove(&id).filter(|_| is_recurring);
        if !is_recurring {
            self.expired.remove(&id);
        }
        // A start that still waits has been cancelled.
        let restart = self.restarts.get_mut(&id).map(|(at, waiting)| {
            *waiting = None;
            *at
        });
        let outcome = match (action, self.live.get_mut(&id)) {
            ("start", None) => match restart.filter(|at| now < *at) {
                Some(at) => {
                    self.restarts.insert(id, (at, Some(operation)));
                    return;
                }
                None => return self.start(now, operation),
            },
            ("stop", Some(task)) => {
                task.pending = Some(Pending { run, awaited: Awaited::Return, deadline });
                return self.ask(now, &id);
            }
            ("monitor", Some(task)) => {
                return task.pending = Some(Pending { run, awaited: Awaited::Poll, deadline });
            }
            ("start", Some(task)) if task.is_asked() => Outcome::cancelled(OcfExit::Ok),
            ("start", Some(_)) | ("stop", None) => done(OcfExit::Ok),
            ("monitor", None) => failure.unwrap_or(done(OcfExit::NotRunning)),
            _ => Outcome::new(
                OcfExit::Unimplemented,
                ExecStatus::Done,
                format!("a task has no action {action}"),
            ),
        };
        self.outputs.push_back(Output::Answer(run, outcome));
    }

    fn start(&mut self, now: Time, Operation { run, id, agent, parameters, timeout }: Operation) {
        self.restarts.remove(&id);
        let token = parameters.get(FENCING_TOKEN).and_then(|token| token.parse().ok());
        let has_lease = |token: &u64| {
            *token > self.lease.void_token && now < self.lease.notice && !self.is_closed
        };
        let Some(token) = token.filter(has_lease) else {
            self.outputs.push_back(Output::Answer(run, Outcome::cancelled(OcfExit::Ok)));
            return self.report_expiry(id, agent);
        };
        let (sender, stop) = channel();
        self.starts.push_back(Start {
            id: id.clone(),
            agent: agent.clone(),
            token,
            parameters,
            stop,
        });
        let deadline = (!timeout.is_zero()).then(|| now + timeout);
        let (state, pending) = (
            State::Running { _stop: sender },
            Some(Pending { run, awaited: Awaited::Ready, deadline }),
        );
        self.live.insert(id, Live { agent, token, began: now, lease: self.lease, state, pending });
    }

    fn report_expiry(&mut self, id: ResourceId, agent: String) {
        self.expired.insert(id.clone(), agent.clone());
        self.outputs.push_back(Output::Ended { id, agent, failure: None });
    }

    /// The tasks that have lost their leases, with their agents. A controller that has restarted after a pause may have
    /// missed that, and the DC that it joins would take them for second copies.
    pub fn expired(&mut self, now: Time) -> BTreeMap<ResourceId, String> {
        self.expire(now);
        self.expired.clone()
    }

    pub fn awaits_poll(&self) -> bool {
        !self.starts.is_empty() || self.live.values().any(Live::awaits_poll)
    }

    /// The program's runtime is polling the tasks, so none of them blocks it.
    pub fn polled(&mut self) {
        let monitors = self
            .live
            .values_mut()
            .filter(|task| task.awaits_poll())
            .flat_map(|task| task.pending.take());
        self.outputs.extend(monitors.map(|it| Output::Answer(it.run, done(OcfExit::Ok))));
    }

    pub fn ready(&mut self, id: &ResourceId, token: u64) {
        let task = self.live.get_mut(id).filter(|task| task.token == token);
        if let Some(start) =
            task.and_then(|task| task.pending.take_if(|it| it.awaited == Awaited::Ready))
        {
            self.outputs.push_back(Output::Answer(start.run, done(OcfExit::Ok)));
        }
    }

    pub fn returned(&mut self, id: ResourceId, result: Result<(), String>) {
        let Some(task) = self.live.remove(&id) else { return };
        if task.is_asked() {
            if let Err(reason) = result {
                let reason = cib_text::secret::mask_sentence(&reason);
                log::warn!(resource = id.as_str(); "executor: task {id} has ended with an error: {reason}");
            }
            let exit = |it: Pending| {
                if it.awaited == Awaited::Poll { OcfExit::NotRunning } else { OcfExit::Ok }
            };
            return self
                .outputs
                .extend(task.pending.map(|it| Output::Answer(it.run, done(exit(it)))));
        }
        let outcome = failure(&result.err().unwrap_or_else(|| "the task has returned".to_owned()));
        self.restarts.insert(id.clone(), (task.began + RESTART_INTERVAL, None));
        match task.pending {
            Some(operation) => self.outputs.push_back(Output::Answer(operation.run, outcome)),
            None => {
                self.failures.insert(id.clone(), outcome.clone());
                self.outputs.push_back(Output::Ended {
                    id,
                    agent: task.agent,
                    failure: outcome.reason,
                });
            }
        }
    }

    fn ask(&mut self, now: Time, id: &ResourceId) {
        let Some(task) = self.live.get_mut(id).filter(|task| !task.is_asked()) else { return };
        task.state = State::Asked(now);
        let start = task.pending.take_if(|it| it.awaited == Awaited::Ready);
        self.outputs
            .extend(start.map(|it| Output::Answer(it.run, Outcome::cancelled(OcfExit::Ok))));
        if let Some(unborn) = self.starts.iter().position(|start| start.id == *id) {
            self.starts.remove(unborn);
            self.returned(id.clone(), Ok(()));
        }
    }

    fn expire(&mut self, now: Time) {
        let expiring =
            self.live.iter().filter(|(_, task)| !task.is_asked() && task.lease.notice <= now);
        for (id, agent) in
            Vec::from_iter(expiring.map(|(id, task)| (id.clone(), task.agent.clone())))
        {
            log::warn!(resource = id.as_str(); "executor: the lease of task {id} is about to end; asking it to return");
            self.ask(now, &id);
            self.report_expiry(id, agent);
        }
    }

    /// The node has ended.
    pub fn close(&mut self, now: Time) {
        self.is_closed = true;
        Vec::from_iter(self.live.keys().cloned()).iter().for_each(|id| self.ask(now, id));
    }

    #[cfg(feature = "test-cluster")]
    pub fn runs(&self, id: &str) -> bool {
        self.live.keys().any(|live| live.as_str() == id)
    }

    /// Whether the node has ended, and all tasks have returned.
    pub fn is_finished(&self) -> bool {
        self.is_closed && self.live.is_empty() && self.overdue.is_none()
    }

    /// Call it at [`Machine::poll_timeout`].
    ///
    /// # Errors
    /// With the reason, if the process must end.
    pub fn check(&mut self, now: Time) -> Result<(), String> {
        if let Some((_, id)) = self.overdue.as_ref().filter(|(at, _)| *at <= now) {
            return Err(format!("task {id} has not returned within its stop timeout"));
        }
        self.expire(now);
        for (id, task) in &mut self.live {
            if task.lease_limit() <= now {
                return Err(format!("task {id} has not returned by the end of its lease"));
            }
            let Some(late) = task.pending.take_if(|it| it.deadline.is_some_and(|at| at <= now))
            else {
                continue;
            };
            let is_unborn = self.starts.iter().any(|start| start.id == *id);
            let reason = match late.awaited {
                Awaited::Return => {
                    self.overdue.get_or_insert((now + LEAVE_TIMEOUT, id.clone()));
                    self.outputs.push_back(Output::Overdue);
                    continue;
                }
                Awaited::Ready if is_unborn => {
                    "the task was not run; the program must await Node::run"
                }
                Awaited::Ready => "the task has not called ready within its start timeout",
                Awaited::Poll if task.is_asked() => {
                    "the task has not returned when it was asked to"
                }
                Awaited::Poll => "the program does not poll Node::run; a task may block it",
            };
            self.outputs.push_back(Output::Answer(
                late.run,
                Outcome::new(OcfExit::Error, ExecStatus::Timeout, reason),
            ));
        }
        let due = self
            .restarts
            .extract_if(.., |_, (at, _)| *at <= now)
            .flat_map(|(_, (_, waiting))| waiting);
        Vec::from_iter(due).into_iter().for_each(|operation| self.start(now, operation));
        Ok(())
    }

    pub fn poll_timeout(&self) -> Option<Time> {
        let tasks = self
            .live
            .values()
            .flat_map(|task| [task.pending.and_then(|it| it.deadline), Some(task.lease_limit())]);
        let restarts = self.restarts.values().map(|(at, _)| *at);
        tasks.flatten().chain(restarts).chain(self.overdue.as_ref().map(|(at, _)| *at)).min()
    }
}
