//! All running processes of the executor.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::time::Duration;

use agent_process::{Command, End, Launcher, LeftBehind, Process, Stream, Turn, User};
use cluster_types::log;
use mio::{Registry, Token};
use slab::Slab;

use super::agent_log::AgentLog;
use super::journal::Journal;
use super::redaction::Redactor;
use crate::agent::Standard;
use crate::executor::{RunEnd, RunId, Scope, Signal};
use crate::invocation::CommandLine;
use crate::outcome::{ExecStatus, OcfExit, Outcome, ProcessEnd, StartError, StartErrorKind};

/// How much of each output stream is kept, in bytes.
const LIMIT: usize = 10 * 1024 * 1024;

/// Tokens of a child's descriptors: its key times three and one of these.
const EXIT: usize = 0;
const STDOUT: usize = 1;
const STDERR: usize = 2;

/// How long an agent runs before its output is read. Most have ended by then, with all they wrote
/// in their pipes, and their end is all there is to wake for; one that fills a pipe waits so long.
const UNREAD_FOR: Duration = Duration::from_millis(100);

pub(super) struct Launch<'a> {
    pub line: &'a CommandLine,
    pub user: Option<User>,
    pub timer_slack_ns: Option<u32>,
    pub redactor: Redactor,
}

#[derive(Debug)]
struct Child {
    run: RunId,
    standard: Standard,
    process: Process,
    /// Whether the group was signalled: then nothing of it may outlive the agent.
    left: LeftBehind,
    log: AgentLog,
}

/// The agents that were started and have not ended yet.
#[derive(Debug)]
pub(super) struct Processes {
    registry: Registry,
    children: Slab<Child>,
    by_run: BTreeMap<RunId, usize>,
    scratch: Vec<u8>,
    /// Streams whose turn ended with more to read.
    unread: Vec<Token>,
    /// Children whose output is not read yet, and when that begins, in this order.
    unwatched: VecDeque<(Duration, RunId)>,
    launcher: Launcher,
    journal: Option<Journal>,
}

impl Processes {
    pub(super) fn end_all(&mut self) {
        self.by_run.clear();
        self.children.drain().for_each(|child| child.process.end());
    }

    pub(super) fn new(registry: Registry, journal: Option<Journal>) -> io::Result<Self> {
        Ok(Self {
            registry,
            children: Slab::new(),
            by_run: BTreeMap::new(),
            scratch: vec![0; 64 * 1024],
            unread: Vec::new(),
            unwatched: VecDeque::new(),
            launcher: Launcher::new()?,
            journal,
        })
    }

    /// Starts a process and watches it until it is reaped.
    pub(super) fn spawn(
        &mut self,
        now: Duration,
        run: RunId,
        standard: Standard,
        Launch { line, user, timer_slack_ns, redactor }: Launch<'_>,
    ) -> Result<u32, StartError> {
        let path = line.path.to_string_lossy();
        let error = |error: &io::Error| {
            StartError::from_errno(error.raw_os_error().unwrap_or(22), &os_text(error), &path)
        };
        std::fs::metadata(&line.path).map_err(|e| error(&e))?;
        let key = self.children.vacant_key();
        let intent = self.journal.as_mut().map(|journal| journal.intend(key, line));
        let command = Command {
            path: &line.path,
            arguments: &line.arguments,
            environment: &line.environment,
            input: &line.input,
            user,
            shell: true,
        };
        let process = match self.launcher.launch_with_slack(&command, LIMIT, timer_slack_ns) {
            Ok(process) => process,
            Err(error) => {
                if let Some(journal) = &mut self.journal {
                    journal.clear(key);
                }
                return Err(spawn_error(&error, &standard, user.is_some(), &path));
            }
        };
        let pid = process.pid();
        if let (Some(journal), Some(intent)) = (&mut self.journal, intent) {
            journal.started(key, intent, pid);
        }
        if let Err(failure) = process.watch_end(&self.registry, Token(key * 3 + EXIT)) {
            // Unwatched it would never be reaped.
            process.end();
            if let Some(journal) = &mut self.journal {
                journal.clear(key);
            }
            return Err(error(&failure));
        }
        let log = AgentLog::new(line, pid, redactor);
        self.children.insert(Child { run, standard, process, left: LeftBehind::RunsOn, log });
        self.by_run.insert(run, key);
        self.unwatched.push_back((now + UNREAD_FOR, run));
        Ok(pid)
    }

    /// Begins to read the output of children that have run for long enough.
    pub(super) fn watch_output(&mut self, now: Duration) {
        while let Some(&(at, run)) = self.unwatched.front() {
            let key = self.by_run.get(&run).copied();
            if key.is_some() && at > now {
                return;
            }
            self.unwatched.pop_front();
            let Some(key) = key else { continue };
            let process = &self.children[key].process;
            for (stream, part) in [(Stream::Output, STDOUT), (Stream::Error, STDERR)] {
                if let Err(error) = process.watch(stream, &self.registry, Token(key * 3 + part)) {
                    log::warn!(
                        "failed to poll the output of agent process {}: {error}; it will be read only when the process exits",
                        process.pid()
                    );
                }
            }
        }
    }

    /// When to call [`watch_output`](Self::watch_output).
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.unwatched.front().map(|(at, _)| *at)
    }

    /// Sends a signal. A run that is over is fine.
    pub(super) fn signal(&mut self, run: RunId, signal: Signal, scope: Scope) {
        let Some(&key) = self.by_run.get(&run) else { return };
        let child = &mut self.children[key];
        let number = match signal {
            Signal::Terminate => rustix::process::Signal::TERM,
            Signal::Kill => rustix::process::Signal::KILL,
        };
        let sent = match scope {
            Scope::Group => {
                child.left = LeftBehind::Ends;
                child.process.signal_group(number)
            }
            Scope::Process => child.process.signal(number),
        };
        if let Err(error) = sent {
            log::debug!("failed to signal agent process {}: {error}", child.process.pid());
        }
    }

    /// Reads or reaps what a token says is ready; returns the run that ended.
    pub(super) fn ready(&mut self, token: Token) -> Option<(RunId, RunEnd)> {
        let (key, part) = (token.0 / 3, token.0 % 3);
        let child = self.children.get_mut(key)?;
        let turn = match part {
            EXIT => return self.reap(key),
            STDOUT => child.process.read(Stream::Output, &mut self.scratch),
            STDERR => {
                let turn = child.process.read(Stream::Error, &mut self.scratch);
                child.log.update(child.process.error_output());
                turn
            }
            _ => Turn::Over,
        };
        if turn == Turn::More {
            self.unread.push(token);
        }
        None
    }

    /// Takes the streams that have more to read; the driver gives them another turn.
    pub(super) fn take_unread(&mut self) -> Vec<Token> {
        std::mem::take(&mut self.unread)
    }

    pub(super) fn has_unread(&self) -> bool {
        !self.unread.is_empty()
    }

    /// How many processes run.
    pub(super) fn len(&self) -> usize {
        self.children.len()
    }

    fn reap(&mut self, key: usize) -> Option<(RunId, RunEnd)> {
        let child = &self.children[key];
        let end = child.process.try_reap(child.left).transpose()?.map(|end| match end {
            End::Exited(code) => ProcessEnd::Exited(code),
            End::Signaled(signal) => ProcessEnd::Signaled(signal),
        });
        let mut child = self.children.remove(key);
        self.by_run.remove(&child.run);
        if let Some(journal) = &mut self.journal {
            journal.clear(key);
        }
        let (stdout, stderr) = child.process.into_output(&mut self.scratch);
        child.log.finish(&stderr, matches!(end, Ok(ProcessEnd::Exited(190 | 191))));
        let mut end = match end {
            Ok(end) => RunEnd::Process { standard: child.standard, end, stdout, stderr },
            Err(error) => {
                RunEnd::Answered(Outcome::new(OcfExit::Error, ExecStatus::Error, error.to_string()))
            }
        };
        child.log.redactor.redact_end(&mut end);
        Some((child.run, end))
    }
}

/// Tells failures to execute (the agent's fault) from failures to make a process.
fn spawn_error(error: &io::Error, standard: &Standard, as_user: bool, path: &str) -> StartError {
    const EAGAIN: i32 = 11;
    const ENOMEM: i32 = 12;
    const ENFILE: i32 = 23;
    const EMFILE: i32 = 24;
    let errno = error.raw_os_error().unwrap_or(22);
    if matches!(errno, EAGAIN | ENOMEM | ENFILE | EMFILE) {
        return StartError::from_errno(errno, &os_text(error), path);
    }
    let exit = StartError::exit_of_errno(errno);
    let text = if as_user && exit == OcfExit::InsufficientPrivileges {
        "Could not set user for child process".into()
    } else if *standard == Standard::Ocf {
        "Child process was unable to execute file".into()
    } else {
        format!("{path}: {}", os_text(error))
    };
    StartError { kind: StartErrorKind::NotExecutable(exit), text }
}

/// An operating system error without Rust's number after it.
pub(super) fn os_text(error: &io::Error) -> String {
    let text = error.to_string();
    match text.find(" (os error") {
        Some(end) => text[..end].into(),
        None => text,
    }
}
