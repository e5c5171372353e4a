//! Runs the fence agent processes of one fencer, monitored through one `mio` poll.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use agent_process::End;
use cluster_types::log;
use mio::Registry;
use mio::event::Event;

use crate::agent::Metadata;
use crate::executor::{AgentReport, AgentRun, RunId};
use crate::interval::readable;
use crate::name::AgentName;
use crate::outcome::{ExecutionStatus, MAX_OUTPUT, Outcome, bounded, exit};
use crate::process::child::{Ended, RunningAgent, TOKENS_PER_CHILD};
use crate::process::program::{Environment, Program};
use crate::process::secrets::{SecretStore, redactor};
use crate::secret::{Parameters, Redactor};

/// Where fence agents are installed.
pub const AGENT_DIRECTORY: &str = "/usr/sbin";

/// Longest error output of an agent kept, in bytes.
const MAX_ERROR_OUTPUT: usize = 16 * 1024;

/// Time for an agent to print its metadata.
const METADATA_TIMEOUT: Duration = Duration::from_secs(10);

/// The result of an agent process that has exited.
#[derive(Debug)]
pub enum Finished {
    /// An agent run has ended.
    Run(RunId, AgentReport),
    /// An agent's metadata, or the error in retrieving it.
    Metadata(AgentName, Result<Metadata, String>),
}

enum Asked {
    Run { run: RunId, redactor: Redactor, timeout: Duration },
    Metadata(AgentName),
}

/// Runs fence agents as child processes.
///
/// It registers their file descriptors with the `mio` registry passed to each call, using tokens from `first_token`
/// upwards. Pass it every event with such a token, and wait for events no longer than [`ProcessDriver::poll_timeout`]
/// allows.
pub struct ProcessDriver {
    directory: PathBuf,
    secrets: SecretStore,
    environment: Environment,
    first_token: usize,
    children: BTreeMap<usize, (RunningAgent, Asked)>,
    next_child: usize,
    done: Vec<Finished>,
}

impl std::fmt::Debug for ProcessDriver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProcessDriver").field("directory", &self.directory).finish_non_exhaustive()
    }
}

impl ProcessDriver {
    /// Creates a process driver that runs the fence agents installed in `directory`.
    pub fn new(directory: impl Into<PathBuf>, secrets: SecretStore, first_token: usize) -> Self {
        Self {
            directory: directory.into(),
            secrets,
            environment: Vec::new(),
            first_token,
            children: BTreeMap::new(),
            next_child: 0,
            done: Vec::new(),
        }
    }

    /// Sets environment variables for every fence agent, overriding the inherited ones. A `None` value unsets the
    /// variable.
    #[must_use]
    pub fn with_environment(mut self, environment: Vec<(String, Option<OsString>)>) -> Self {
        self.environment = environment;
        self
    }

    /// Starts an agent. Its result is returned by [`ProcessDriver::take_finished`].
    pub fn run(&mut self, registry: &Registry, now: Duration, run: AgentRun) {
        let prepared = self.secrets.reveal(&run.device, &run.parameters).map_err(|error| {
            log::error!(
                "Failed to load the secrets of fence device {}: {error}; not running its agent",
                run.device
            );
            Outcome::failed(ExecutionStatus::NoSecrets, exit::ERROR, "Failed to get CIB secrets")
        });
        let prepared = prepared.and_then(|(parameters, revealed)| {
            let redactor = redactor(&parameters, &revealed);
            Ok((Program::new(&self.directory, &run.agent, &parameters)?, redactor))
        });
        let timeout = run.timeout.duration();
        match prepared {
            Ok((program, redactor)) => {
                let asked = Asked::Run { run: run.run, redactor, timeout };
                self.start(registry, now + timeout, program, asked);
            }
            Err(outcome) => self.done.push(Finished::Run(run.run, outcome.into())),
        }
    }

    /// Asks an agent for its metadata.
    pub fn read_metadata(&mut self, registry: &Registry, now: Duration, agent: AgentName) {
        let parameters = Parameters::new().with("action", "metadata");
        match Program::new(&self.directory, &agent, &parameters) {
            Ok(program) => {
                self.start(registry, now + METADATA_TIMEOUT, program, Asked::Metadata(agent));
            }
            Err(refusal) => self.done.push(Finished::Metadata(agent, Err(refusal.summary()))),
        }
    }

    fn start(&mut self, registry: &Registry, deadline: Duration, program: Program, asked: Asked) {
        let program = program.with_environment(&self.environment);
        let number = self.next_child;
        self.next_child += 1;
        let first_token = self.first_token + number * TOKENS_PER_CHILD;
        match RunningAgent::start(registry, &program, first_token, deadline) {
            Ok(child) => {
                self.children.insert(number, (child, asked));
            }
            Err(error) => self.not_started(&program.path, asked, &error),
        }
    }

    fn not_started(&mut self, path: &Path, asked: Asked, error: &io::Error) {
        let outcome = start_failure(path, error);
        self.done.push(match asked {
            Asked::Run { run, .. } => Finished::Run(run, outcome.into()),
            Asked::Metadata(agent) => {
                Finished::Metadata(agent, Err(outcome.reason.unwrap_or_default()))
            }
        });
    }

    /// Processes a `mio` readiness event of an agent process. Events with other tokens are ignored.
    pub fn handle_event(&mut self, _: &Registry, event: &Event) {
        let token = event.token().0;
        let Some(offset) = token.checked_sub(self.first_token) else {
            return;
        };
        let number = offset / TOKENS_PER_CHILD;
        let Some((child, _)) = self.children.get_mut(&number) else {
            return;
        };
        if let Some(end) = child.ready(token) {
            self.ended(number, end);
        }
    }

    /// Continues reading from agents with unread output, and kills agents that have timed out. Call it after handling
    /// the events of each wait.
    pub fn handle_time(&mut self, _: &Registry, now: Duration) {
        for (child, _) in self.children.values_mut() {
            if child.has_more() {
                child.read_more();
            }
            if child.deadline <= now {
                child.time_over();
            }
        }
    }

    /// The latest time to call [`ProcessDriver::handle_time`]: the earliest agent timeout, or immediately if an agent
    /// has unread output.
    pub fn poll_timeout(&self) -> Option<Duration> {
        if self.children.values().any(|(child, _)| child.has_more()) {
            return Some(Duration::ZERO);
        }
        let deadlines = self.children.values().map(|(child, _)| child.deadline);
        deadlines.filter(|deadline| *deadline < Duration::MAX).min()
    }

    fn ended(&mut self, number: usize, end: io::Result<End>) {
        let Some((child, asked)) = self.children.remove(&number) else {
            return;
        };
        let pid = child.pid();
        let ended = child.finish(end);
        self.done.push(match asked {
            Asked::Run { run, redactor, timeout } => {
                Finished::Run(run, kept(report(pid, ended, &redactor, timeout)))
            }
            Asked::Metadata(agent) => Finished::Metadata(agent, metadata(ended)),
        });
    }

    /// Takes the results of the agents that have exited since the last call.
    pub fn take_finished(&mut self) -> Vec<Finished> {
        std::mem::take(&mut self.done)
    }

    /// The number of running agents.
    pub fn running(&self) -> usize {
        self.children.len()
    }
}

impl Drop for ProcessDriver {
    /// No agent is left behind without anyone to hear its result.
    fn drop(&mut self) {
        std::mem::take(&mut self.children).into_values().for_each(|(child, _)| child.abandon());
    }
}

/// The result of a process. Only an exit status of 0 is success.
pub(super) fn report(
    pid: u32,
    ended: Ended,
    redactor: &Redactor,
    timeout: Duration,
) -> AgentReport {
    let Ended { end, timed_out, stdout, stderr } = ended;
    let outcome = match end {
        Ok(End::Exited(code)) => {
            Outcome { output: redactor.apply(stdout), ..Outcome::exited(code) }
        }
        Ok(End::Signaled(_)) if timed_out => {
            let limit = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
            Outcome::timeout(format!("Fence agent did not complete within {}", readable(limit)))
        }
        Ok(End::Signaled(signal)) => {
            let reason = format!("Fence agent interrupted by {} signal", signal_name(signal));
            Outcome::failed(ExecutionStatus::Error, exit::ERROR, reason)
        }
        Err(lost) => Outcome::failed(ExecutionStatus::Error, exit::ERROR, lost.to_string()),
    };
    let error_output = bounded(redactor.apply(stderr), MAX_ERROR_OUTPUT);
    AgentReport { outcome, pid: Some(pid), error_output }
}

/// Results that stay in memory keep no more output than a target list needs.
fn kept(mut report: AgentReport) -> AgentReport {
    report.outcome.output = bounded(report.outcome.output, MAX_OUTPUT);
    report
}

fn signal_name(signal: i32) -> String {
    let name = match signal {
        1 => "Hangup",
        2 => "Interrupt",
        3 => "Quit",
        4 => "Illegal instruction",
        6 => "Aborted",
        7 => "Bus error",
        8 => "Floating point exception",
        9 => "Killed",
        11 => "Segmentation fault",
        13 => "Broken pipe",
        14 => "Alarm clock",
        15 => "Terminated",
        other => return format!("Unknown signal {other}"),
    };
    name.to_owned()
}

fn metadata(ended: Ended) -> Result<Metadata, String> {
    match ended.end.map_err(|lost| lost.to_string())? {
        End::Exited(0) => Metadata::parse(&ended.stdout).map_err(|error| error.to_string()),
        End::Exited(code) => Err(format!("exit status {code}")),
        End::Signaled(_) if ended.timed_out => {
            Err("Fence agent did not exit within specified timeout".into())
        }
        End::Signaled(_) => Err("killed by a signal".into()),
    }
}

/// The result of an agent that could not be started. A file that is missing or no program counts as
/// an agent that is not installed.
pub(super) fn start_failure(path: &Path, error: &io::Error) -> Outcome {
    use rustix::io::Errno;
    let text = match Errno::from_io_error(error) {
        Some(Errno::NOENT) => "No such file or directory".to_owned(),
        Some(Errno::ACCESS) => "Permission denied".to_owned(),
        Some(Errno::NOEXEC) => "Exec format error".to_owned(),
        _ => error.to_string(),
    };
    match Errno::from_io_error(error) {
        Some(Errno::NOENT | Errno::ISDIR | Errno::NOTDIR | Errno::INVAL | Errno::NOEXEC) => {
            let reason = format!("{}: {text}", path.display());
            Outcome::failed(ExecutionStatus::NotInstalled, exit::NOT_INSTALLED, reason)
        }
        Some(Errno::ACCESS | Errno::PERM) => {
            let reason = format!("{}: {text}", path.display());
            Outcome::failed(ExecutionStatus::Error, exit::INSUFFICIENT_PRIVILEGES, reason)
        }
        _ => Outcome::failed(ExecutionStatus::Error, exit::ERROR, text),
    }
}

/// Fence agents installed in a directory: regular files, after following links, whose names begin
/// with `fence_`, sorted.
pub fn installed_agents(directory: &Path) -> io::Result<Vec<AgentName>> {
    let mut agents = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        let Some(name) = name.to_str().filter(|name| name.starts_with("fence_")) else {
            continue;
        };
        // A link that leads nowhere is no agent.
        let is_file = std::fs::metadata(entry.path()).is_ok_and(|metadata| metadata.is_file());
        if let (true, Ok(agent)) = (is_file, AgentName::new(name)) {
            agents.push(agent);
        }
    }
    agents.sort();
    Ok(agents)
}
