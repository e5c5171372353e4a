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

/// After a pause the lease may have ended already. A task then still gets this long to return, or the lease's period of
/// notice if that is shorter.
pub(crate) const GRACE: Duration = Duration::from_millis(250);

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
    /// The task has ended without a stop. It has not failed if it was asked to return.
    Ended {
        id: ResourceId,
        agent: String,
        failure: Option<String>,
    },
}

/// A task that has not returned.
struct Live {
    agent: String,
    token: u64,
    lease: TaskLease,
    state: State,
    /// The start that waits for `ready`, and its deadline.
    starting: Option<(RunId, Option<Time>)>,
    /// The stop that waits for the return, and its deadline.
    stopping: Option<(RunId, Option<Time>)>,
}

enum State {
    Running { _stop: Sender<()> },
    Asked(Time),
}

impl Live {
    fn is_asked(&self) -> bool {
        matches!(self.state, State::Asked(_))
    }

    /// When the process ends unless the task returns, and which limit that is.
    fn limit(&self) -> Option<(Time, &'static str)> {
        let State::Asked(asked) = self.state else { return None };
        let lease = self.lease.end.max(asked + self.lease.end.since(self.lease.notice).min(GRACE));
        let stop =
            self.stopping.and_then(|(_, deadline)| deadline).map(|at| (at, "its stop timeout"));
        stop.into_iter().chain([(lease, "its lease")]).min()
    }
}

#[derive(Default)]
pub(super) struct Machine {
    lease: TaskLease,
    live: BTreeMap<ResourceId, Live>,
    /// The failures of tasks that have not been stopped since, for a monitor that is already due.
    failed: BTreeMap<ResourceId, Outcome>,
    /// The monitors that wait for [`Machine::polled`], with their deadlines.
    pub monitors: Vec<(RunId, Option<Time>)>,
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
        let Operation { run, id, agent, parameters, timeout } = operation;
        let deadline = (!timeout.is_zero()).then(|| now + timeout);
        let token = parameters.get(FENCING_TOKEN).and_then(|token| token.parse().ok());
        let has_lease = |token: &u64| {
            *token > self.lease.void_token && now < self.lease.notice && !self.is_closed
        };
        let is_recurring = parameters.get("CRM_meta_interval").is_some_and(|it| it != "0");
        let failed = self.failed.remove(&id).filter(|_| is_recurring);
        let outcome = match (action, self.live.get_mut(&id)) {
            ("start", None) => match token.filter(has_lease) {
                Some(token) => {
                    let (sender, stop) = channel();
                    self.starts.push_back(Start {
                        id: id.clone(),
                        agent: agent.clone(),
                        token,
                        parameters,
                        stop,
                    });
                    let (state, starting) =
                        (State::Running { _stop: sender }, Some((run, deadline)));
                    self.live.insert(
                        id,
                        Live { agent, token, lease: self.lease, state, starting, stopping: None },
                    );
                    return;
                }
                None => {
                    self.outputs.push_back(Output::Answer(run, Outcome::cancelled(OcfExit::Ok)));
                    return self.outputs.push_back(Output::Ended { id, agent, failure: None });
                }
            },
            ("stop", Some(task)) => {
                task.stopping = Some((run, deadline));
                return self.ask(now, &id);
            }
            // Its lease was renewed too late. The stop that follows limits its time.
            ("monitor", Some(task)) if is_recurring && task.is_asked() => {
                failure("the task has not returned when it was asked to")
            }
            ("monitor", Some(_)) if is_recurring => return self.monitors.push((run, deadline)),
            // The end of a task that is asked to return is reported anyway.
            ("start" | "monitor", Some(_)) | ("stop", None) => done(OcfExit::Ok),
            ("monitor", None) => failed.unwrap_or(done(OcfExit::NotRunning)),
            _ => Outcome::new(
                OcfExit::Unimplemented,
                ExecStatus::Done,
                format!("a task has no action {action}"),
            ),
        };
        self.outputs.push_back(Output::Answer(run, outcome));
    }

    /// The program's runtime is polling the tasks, so none of them blocks it.
    pub fn polled(&mut self) {
        self.outputs
            .extend(self.monitors.drain(..).map(|(run, _)| Output::Answer(run, done(OcfExit::Ok))));
    }

    pub fn ready(&mut self, id: &ResourceId, token: u64) {
        let task = self.live.get_mut(id).filter(|task| task.token == token && !task.is_asked());
        if let Some((run, _)) = task.and_then(|task| task.starting.take()) {
            self.outputs.push_back(Output::Answer(run, done(OcfExit::Ok)));
        }
    }

    pub fn returned(&mut self, id: ResourceId, result: Result<(), String>) {
        let Some(task) = self.live.remove(&id) else { return };
        let reason = match result {
            Err(reason) if task.is_asked() => {
                let reason = cib_text::secret::mask_sentence(&reason);
                log::warn!(resource = id.as_str(); "executor: task {id} has ended with an error: {reason}");
                None
            }
            Ok(()) if task.is_asked() => None,
            Ok(()) => Some("the task has returned".to_owned()),
            Err(reason) => Some(reason),
        };
        let outcome = reason.as_deref().map(failure);
        if let Some((run, _)) = task.starting {
            let answer = outcome.clone().unwrap_or(Outcome::cancelled(OcfExit::Ok));
            self.outputs.push_back(Output::Answer(run, answer));
        }
        match task.stopping {
            Some((run, _)) => self.outputs.push_back(Output::Answer(run, done(OcfExit::Ok))),
            None if task.starting.is_some() && outcome.is_some() => {}
            None => {
                self.failed.extend(outcome.clone().map(|outcome| (id.clone(), outcome)));
                let failure = outcome.and_then(|outcome| outcome.reason);
                self.outputs.push_back(Output::Ended { id, agent: task.agent, failure });
            }
        }
    }

    fn ask(&mut self, now: Time, id: &ResourceId) {
        let Some(task) = self.live.get_mut(id).filter(|task| !task.is_asked()) else { return };
        task.state = State::Asked(now);
        if let Some(unborn) = self.starts.iter().position(|start| start.id == *id) {
            self.starts.remove(unborn);
            self.returned(id.clone(), Ok(()));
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
        self.is_closed && self.live.is_empty()
    }

    /// Call it at [`Machine::poll_timeout`].
    ///
    /// # Errors
    /// With the reason, if the process must end.
    pub fn check(&mut self, now: Time) -> Result<(), String> {
        for (run, _) in self.monitors.extract_if(.., |(_, end)| end.is_some_and(|at| at <= now)) {
            let reason = "the program does not poll Node::run; a task may block it";
            self.outputs.push_back(Output::Answer(
                run,
                Outcome::new(OcfExit::Error, ExecStatus::Timeout, reason),
            ));
        }
        let mut expiring = Vec::new();
        for (id, task) in &mut self.live {
            if let Some((_, limit)) = task.limit().filter(|(at, _)| *at <= now) {
                return Err(format!("task {id} has not returned by the end of {limit}"));
            }
            if !task.is_asked() && task.lease.notice <= now {
                expiring.push(id.clone());
            } else if let Some((run, _)) =
                task.starting.take_if(|(_, end)| end.is_some_and(|at| at <= now))
            {
                let reason = match self.starts.iter().any(|start| start.id == *id) {
                    true => "the task was not run; the program must await Node::run",
                    false => "the task has not called ready within its start timeout",
                };
                self.outputs.push_back(Output::Answer(
                    run,
                    Outcome::new(OcfExit::Error, ExecStatus::Timeout, reason),
                ));
            }
        }
        for id in expiring {
            log::warn!(resource = id.as_str(); "executor: the lease of task {id} is about to end; asking it to return");
            self.ask(now, &id);
        }
        Ok(())
    }

    pub fn poll_timeout(&self) -> Option<Time> {
        let times = self.live.values().flat_map(|task| {
            [
                task.starting.and_then(|(_, end)| end),
                Some(task.limit().map_or(task.lease.notice, |(at, _)| at)),
            ]
        });
        times.chain(self.monitors.iter().map(|(_, end)| *end)).flatten().min()
    }
}
