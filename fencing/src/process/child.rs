//! One running agent.

use std::io;
use std::time::Duration;

use agent_process::{End, Launcher, LeftBehind, Process, Stream, Turn};
use cluster_types::log;
use mio::{Registry, Token};
use rustix::process::Signal;

use crate::process::program::Program;

/// Most of what an agent prints that is kept, of each stream; the rest is read and dropped.
const MAX_CAPTURE: usize = 1024 * 1024;

/// The number of `mio` tokens per child: one for each of its two outputs and one for its exit, in that order.
pub const TOKENS_PER_CHILD: usize = 3;

/// A running agent and its pipes.
pub(crate) struct RunningAgent {
    process: Process,
    first_token: usize,
    exit_convention: fn(End) -> End,
    timed_out: bool,
    /// The last turn ended before the data did.
    more: bool,
    /// The time at which the agent is killed.
    pub deadline: Duration,
}

/// The exit status and output of a fence agent process that has terminated.
#[derive(Debug)]
pub(crate) struct Ended {
    /// The exit status or signal; an error if the process was reaped elsewhere.
    pub end: io::Result<End>,
    /// Whether the agent was killed because it timed out.
    pub timed_out: bool,
    /// The agent's standard output.
    pub stdout: String,
    /// The agent's standard error.
    pub stderr: String,
}

impl RunningAgent {
    /// Starts an agent in a process group of its own.
    pub fn start(
        registry: &Registry,
        program: &Program,
        first_token: usize,
        deadline: Duration,
    ) -> io::Result<Self> {
        let process = Launcher::new()?.launch(&program.command(), MAX_CAPTURE)?;
        let exit_convention = program.exit_convention();
        let [stdout, stderr, end] = [0, 1, 2].map(|number| Token(first_token + number));
        let watched = process
            .watch(Stream::Output, registry, stdout)
            .and_then(|()| process.watch(Stream::Error, registry, stderr))
            .and_then(|()| process.watch_end(registry, end));
        match watched {
            Ok(()) => Ok(Self {
                process,
                first_token,
                exit_convention,
                timed_out: false,
                more: false,
                deadline,
            }),
            Err(error) => {
                // Unwatched it would never be reaped.
                process.end();
                Err(error)
            }
        }
    }

    /// Process id, which is also that of its group.
    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// Handles a readiness event for the agent's output or exit. Returns the exit status or signal once the agent has
    /// terminated; processes left in its process group are then killed.
    pub fn ready(&mut self, token: usize) -> Option<io::Result<End>> {
        let stream = match token - self.first_token {
            0 => Stream::Output,
            1 => Stream::Error,
            _ => return self.process.try_reap(LeftBehind::Ends).transpose(),
        };
        self.read(&[stream]);
        None
    }

    /// Whether a stream has data left over from the last read. Readiness is edge-triggered, so no further event reports
    /// it.
    pub fn has_more(&self) -> bool {
        self.more
    }

    /// Continues reading from both streams.
    pub fn read_more(&mut self) {
        self.more = false;
        self.read(&[Stream::Output, Stream::Error]);
    }

    fn read(&mut self, streams: &[Stream]) {
        let mut scratch = [0; 16 * 1024];
        for stream in streams {
            self.more |= self.process.read(*stream, &mut scratch) == Turn::More;
        }
    }

    /// Kills the agent's process group because it timed out.
    pub fn time_over(&mut self) {
        self.timed_out = true;
        if let Err(error) = self.process.signal_group(Signal::KILL) {
            log::debug!("Cannot kill fence agent {}: {error}", self.pid());
        }
        // It is dead within moments; this keeps the deadline from firing again until it is reaped.
        self.deadline = Duration::MAX;
    }

    /// Collects the output written until the agent [exited](RunningAgent::ready). Does not wait for daemons that keep
    /// the pipes open.
    pub fn finish(self, end: io::Result<End>) -> Ended {
        let timed_out = self.timed_out && matches!(end, Ok(End::Signaled(_)));
        let (stdout, stderr) = self.process.into_output(&mut [0; 16 * 1024]);
        let [stdout, stderr] =
            [stdout, stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        Ended { end: end.map(self.exit_convention), timed_out, stdout, stderr }
    }

    /// Kills the process and its group, without producing a result.
    pub fn abandon(self) {
        self.process.end();
    }
}

#[cfg(test)]
mod tests {
    use rustix::process::{Pid, WaitOptions, waitpid};

    use super::*;
    use crate::name::AgentName;
    use crate::outcome::ExecutionStatus;
    use crate::secret::{Parameters, Redactor};

    #[test]
    fn an_exit_status_that_was_taken_is_named_as_lost() {
        let poll = mio::Poll::new().unwrap();
        let directory = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("/bin/true", directory.path().join("fence_true")).unwrap();
        let agent = AgentName::new("fence_true").unwrap();
        let program = Program::new(directory.path(), &agent, &Parameters::new()).unwrap();
        let mut child = RunningAgent::start(poll.registry(), &program, 0, Duration::MAX).unwrap();
        waitpid(Pid::from_raw(child.pid() as i32), WaitOptions::empty()).unwrap();
        let end = child.ready(TOKENS_PER_CHILD - 1).unwrap();
        let report = crate::process::agents::report(
            1,
            child.finish(end),
            &Redactor::default(),
            Duration::MAX,
        );
        assert_eq!(report.outcome.status, ExecutionStatus::Error);
        assert!(report.outcome.summary().contains("SIGCHLD"), "{report:?}");
    }
}
