//! The local execution side of a fencer: finds the devices that can fence a target, and runs them. It is a separate
//! state machine below the cluster-wide operation.

mod job;
mod queue;
mod registration;
mod search;

pub(crate) use job::{Job, JobReport};
pub(crate) use queue::CommandId;
pub(crate) use search::Wanted;
pub(crate) use search::{SearchId, SearchPurpose};

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use crate::agent::{Action, Metadata};
use crate::clock::{Seconds, Timers};
use crate::delay::Delays;
use crate::device::Registry;
use crate::name::{AgentName, DeviceId, NodeName, OperationId};
use crate::outcome::Outcome;
use crate::secret::Parameters;
use crate::watchdog::WatchdogPolicy;

use cluster_types::log;
use job::JobId;
use queue::Command;
use search::Search;

/// Most commands waiting or running at one fencer; further ones fail at once.
pub const MAX_COMMANDS: usize = 4096;

/// The number of handled requests that are remembered, so that a duplicate message never runs an agent twice.
pub const REMEMBERED_REQUESTS: usize = 1024;

/// Number of one agent run, unique for the life of a fencer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RunId(pub u64);

/// A fence agent invocation: agent, action, parameters and timeout.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AgentRun {
    /// The run id, to be returned with the result.
    pub run: RunId,
    /// Name of the agent.
    pub agent: AgentName,
    /// The device, which also names the directory of its secrets.
    pub device: DeviceId,
    /// The action to run.
    pub action: Action,
    /// The parameters for the agent's standard input. They contain secrets, so debug output hides them.
    pub parameters: Parameters,
    /// The timeout after which the agent is killed.
    pub timeout: Seconds,
}

/// The result of a fence agent run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentReport {
    /// Exit status, output, and the reason of a failure.
    pub outcome: Outcome,
    /// The fence agent's process id; `None` if it could not be started.
    pub pid: Option<u32>,
    /// The agent's standard error, with secrets removed.
    pub error_output: String,
}

/// Identifies a client request by client id and request number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId {
    /// The id of the client connection.
    pub client: u64,
    /// Number that this client gave its request.
    pub call: u32,
}

/// One line for the log. No line holds a device parameter.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogLine {
    /// The log level.
    pub level: log::Level,
    /// The text, without time and level.
    pub text: String,
}

/// What the executor wants done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Effect {
    Run(AgentRun),
    ReadMetadata(AgentName),
    Searched { purpose: SearchPurpose, devices: Vec<DeviceId> },
    JobDone(JobReport),
    CallDone { call: CallId, report: AgentReport },
    SelfFence { action: Action },
    Log(LogLine),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ExecutorTimer {
    Delay(CommandId),
    Retry(CommandId),
    Metadata(AgentName),
}

/// The part of a fencer that holds the local fence devices and runs their agents.
#[derive(Debug, Clone)]
pub struct Executor {
    local: NodeName,
    incarnation: u64,
    /// The devices that this node may use.
    pub registry: Registry,
    /// The watchdog fencing settings known to this fencer.
    pub watchdog: WatchdogPolicy,
    commands: BTreeMap<CommandId, Command>,
    queues: BTreeMap<DeviceId, BTreeSet<CommandId>>,
    searches: BTreeMap<SearchId, Search>,
    awaiting_metadata: BTreeSet<(DeviceId, SearchId)>,
    jobs: BTreeMap<JobId, Job>,
    handled: BTreeSet<(OperationId, u32)>,
    handled_order: VecDeque<(OperationId, u32)>,
    runs: BTreeMap<RunId, CommandId>,
    metadata: BTreeMap<AgentName, Arc<Metadata>>,
    asked: BTreeSet<AgentName>,
    timers: Timers<ExecutorTimer>,
    next_number: u64,
    rng: fastrand::Rng,
    effects: VecDeque<Effect>,
    pub(crate) delays: Delays,
}

impl Executor {
    /// An executor without devices; `seed` drives the random part of delays.
    pub fn new(local: NodeName, seed: u64) -> Self {
        let mut rng = fastrand::Rng::with_seed(seed);
        Self {
            local,
            incarnation: rng.u64(..),
            registry: Registry::default(),
            watchdog: WatchdogPolicy::default(),
            commands: BTreeMap::new(),
            queues: BTreeMap::new(),
            searches: BTreeMap::new(),
            awaiting_metadata: BTreeSet::new(),
            jobs: BTreeMap::new(),
            handled: BTreeSet::new(),
            handled_order: VecDeque::new(),
            runs: BTreeMap::new(),
            metadata: BTreeMap::new(),
            asked: BTreeSet::new(),
            timers: Timers::default(),
            next_number: 1,
            rng,
            effects: VecDeque::new(),
            delays: Delays::default(),
        }
    }

    /// A random id of this fencer process, derived from its seed.
    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    pub(crate) fn poll(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// When to call [`Executor::handle_time`] next; `None` if no timer is pending.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.timers.next()
    }

    /// Fires expired timers.
    pub fn handle_time(&mut self, now: Duration) {
        while let Some(timer) = self.timers.pop_due(now) {
            match timer {
                ExecutorTimer::Delay(id) => self.delay_over(now, id),
                ExecutorTimer::Retry(id) => self.try_agent(now, id),
                ExecutorTimer::Metadata(agent) => self.ask_metadata(agent),
            }
        }
    }

    /// Whether no commands are queued or running.
    pub fn is_idle(&self) -> bool {
        self.commands.is_empty() && self.searches.is_empty() && self.jobs.is_empty()
    }

    fn number(&mut self) -> u64 {
        let number = self.next_number;
        self.next_number += 1;
        number
    }

    fn log(&mut self, level: log::Level, text: impl Into<String>) {
        self.effects.push_back(Effect::Log(LogLine { level, text: text.into() }));
    }
}
