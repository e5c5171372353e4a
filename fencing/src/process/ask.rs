//! Runs one fence agent action synchronously, for CLI tools (metadata, validation).

use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use mio::{Events, Poll};

use crate::executor::AgentReport;
use crate::name::AgentName;
use crate::outcome::{ExecutionStatus, Outcome, exit};
use crate::process::agents::{report, start_failure};
use crate::process::child::{Ended, RunningAgent};
use crate::process::program::{Environment, Program};
use crate::secret::{Parameters, Redactor};

/// Time for `stonith` to list its plugins.
const LIST_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs an agent from a directory with these parameters, which include the action, and waits for it to exit. There are
/// no retries. The report contains its whole output, with secrets removed.
pub fn ask_agent(
    directory: &Path,
    agent: &AgentName,
    parameters: &Parameters,
    timeout: Duration,
) -> AgentReport {
    ask_agent_with(directory, agent, parameters, timeout, &Vec::new())
}

/// The variables with which a cluster's fencer runs agents. For this service, the standard agents turn their own timeouts off.
pub fn fencer_environment() -> Environment {
    vec![
        ("PCMK_service".to_owned(), Some("pacemaker-fenced".into())),
        ("NOTIFY_SOCKET".to_owned(), None),
    ]
}

/// [`ask_agent`], with variables that override the inherited ones.
pub fn ask_agent_with(
    directory: &Path,
    agent: &AgentName,
    parameters: &Parameters,
    timeout: Duration,
    environment: &Environment,
) -> AgentReport {
    match Program::new(directory, agent, parameters) {
        Ok(program) => run(&program.with_environment(environment), &parameters.redactor(), timeout),
        Err(refusal) => refusal.into(),
    }
}

/// Lists, sorted, the Linux-HA fencing plugins offered by cluster-glue's `stonith` binary in `directory`. Empty if
/// cluster-glue is not installed.
pub fn installed_plugins(directory: &Path) -> Vec<AgentName> {
    let program = Program::stonith(directory, &["-L"]);
    let listed = run(&program, &Parameters::new().redactor(), LIST_TIMEOUT).outcome.output;
    let names = listed.lines().filter_map(|line| AgentName::new(line.trim()).ok());
    let mut plugins: Vec<AgentName> = names.filter(AgentName::is_plugin).collect();
    plugins.sort();
    plugins
}

fn run(program: &Program, redactor: &Redactor, timeout: Duration) -> AgentReport {
    let failed = |error: io::Error| {
        Outcome::failed(ExecutionStatus::Error, exit::ERROR, error.to_string()).into()
    };
    let mut poll = match Poll::new() {
        Ok(poll) => poll,
        Err(error) => return failed(error),
    };
    let child = match RunningAgent::start(poll.registry(), program, 0, timeout) {
        Ok(child) => child,
        Err(error) => return start_failure(&program.path, &error).into(),
    };
    let pid = child.pid();
    match wait(&mut poll, child) {
        Ok(ended) => report(pid, ended, redactor, timeout),
        Err(error) => failed(error),
    }
}

fn wait(poll: &mut Poll, mut child: RunningAgent) -> io::Result<Ended> {
    let (mut events, started) = (Events::with_capacity(8), Instant::now());
    loop {
        let left = match child.has_more() {
            true => Duration::ZERO,
            false => child.deadline.saturating_sub(started.elapsed()).min(Duration::from_secs(60)),
        };
        match poll.poll(&mut events, Some(left)) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            other => other?,
        }
        for event in &events {
            if let Some(end) = child.ready(event.token().0) {
                return Ok(child.finish(end));
            }
        }
        if child.has_more() {
            child.read_more();
        }
        if child.deadline <= started.elapsed() {
            child.time_over();
        }
    }
}
