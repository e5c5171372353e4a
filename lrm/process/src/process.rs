//! One running process: output, signals, reaping.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd};

use cluster_types::log;
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, kill_process, kill_process_group, pidfd_send_signal, waitid,
};

use crate::capture::{Capture, Turn};
use crate::exit::ExitSource;

/// Checks for an exit without reaping.
const PEEK: WaitIdOptions =
    WaitIdOptions::EXITED.union(WaitIdOptions::NOHANG).union(WaitIdOptions::NOWAIT);

const REAPED_ELSEWHERE: &str = "the agent's exit status is lost: this program reaps children that it has not started, or ignores SIGCHLD";

/// A child process that leads its own process group.
///
/// It must be [reaped](Process::try_reap) or [killed](Process::end); otherwise it is leaked.
#[derive(Debug)]
pub struct Process {
    pid: Pid,
    exit: ExitSource,
    stdout: Capture<File>,
    stderr: Capture<File>,
}

/// How a process terminated.
#[doc(alias = "ExitStatus")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// The process exited with this status.
    Exited(i32),
    /// Killed by the signal with this number.
    Signaled(i32),
}

/// What happens to the processes that an agent leaves running in its process group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeftBehind {
    /// The leftover processes keep running, as is needed for a daemon that the agent started.
    RunsOn,
    /// The leftover processes are killed when the agent exits.
    Ends,
}

/// An output stream of a process: standard output or standard error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stream {
    /// Standard output.
    Output,
    /// Standard error.
    Error,
}

impl Process {
    /// Takes over a child whose pipes do not block.
    pub(crate) fn new(pid: Pid, exit: ExitSource, pipes: [File; 2], limit: usize) -> Self {
        let [stdout, stderr] = pipes.map(|pipe| Capture::new(pipe, limit));
        Self { pid, exit, stdout, stderr }
    }

    fn wait_id(&self) -> WaitId<'_> {
        match &self.exit {
            ExitSource::Pidfd(pidfd) => WaitId::PidFd(pidfd.as_fd()),
            ExitSource::Timer(_) => WaitId::Pid(self.pid),
        }
    }

    /// The process id, which is also that of its group.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.pid.as_raw_nonzero().get().unsigned_abs()
    }

    /// Registers for a readiness event with `token` when the process exits. Events can also come earlier: call
    /// [`try_reap`](Process::try_reap) after each.
    ///
    /// # Errors
    /// Fails if the descriptor cannot be registered.
    pub fn watch_end(&self, registry: &Registry, token: Token) -> io::Result<()> {
        let (ExitSource::Pidfd(source) | ExitSource::Timer(source)) = &self.exit;
        register(registry, source, token)
    }

    /// Registers for a readiness event with `token` when the stream has data to [read](Process::read).
    ///
    /// # Errors
    /// Fails if the descriptor cannot be registered.
    pub fn watch(&self, stream: Stream, registry: &Registry, token: Token) -> io::Result<()> {
        let capture = match stream {
            Stream::Output => &self.stdout,
            Stream::Error => &self.stderr,
        };
        capture.stream().map_or(Ok(()), |pipe| register(registry, pipe, token))
    }

    /// Reads a bounded amount from the stream through `scratch`, and captures it up to the size limit.
    pub fn read(&mut self, stream: Stream, scratch: &mut [u8]) -> Turn {
        match stream {
            Stream::Output => self.stdout.read(scratch),
            Stream::Error => self.stderr.read(scratch),
        }
    }

    /// What has been read from standard error so far.
    pub fn error_output(&self) -> &[u8] {
        self.stderr.kept()
    }

    /// Sends a signal to the process only, not to its process group.
    ///
    /// # Errors
    /// Fails if the process has already been reaped.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        if let ExitSource::Pidfd(pidfd) = &self.exit {
            return Ok(pidfd_send_signal(pidfd, signal)?);
        }
        waitid(self.wait_id(), PEEK)?;
        Ok(kill_process(self.pid, signal)?)
    }

    /// Sends a signal to the whole process group. Do not call it after [`try_reap`](Process::try_reap) has returned an
    /// exit status or an error, because the group id may have been reused.
    ///
    /// # Errors
    /// Fails if the group has no processes left.
    pub fn signal_group(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process_group(self.pid, signal)?)
    }

    /// Reaps the process and returns how it terminated, or `None` if it is still running.
    ///
    /// # Errors
    /// Fails if the process was reaped elsewhere.
    pub fn try_reap(&self, left: LeftBehind) -> io::Result<Option<End>> {
        if let ExitSource::Timer(timer) = &self.exit {
            // The next event comes only after a read, which fails if the timer has not expired.
            let _ = rustix::io::read(timer, &mut [0u8; 8]);
        }
        if left == LeftBehind::Ends {
            match waitid(self.wait_id(), PEEK) {
                Ok(None) => return Ok(None),
                // The process still holds the group's id, so the signal can reach nobody else.
                Ok(Some(_)) => drop(self.signal_group(Signal::KILL)),
                Err(_) => {}
            }
        }
        let status = waitid(self.wait_id(), WaitIdOptions::EXITED | WaitIdOptions::NOHANG)
            .map_err(|_| io::Error::other(REAPED_ELSEWHERE))?;
        Ok(status.map(|status| match (status.exit_status(), status.terminating_signal()) {
            (Some(code), _) => End::Exited(code),
            (None, signal) => End::Signaled(signal.unwrap_or(0)),
        }))
    }

    /// Kills the process and its process group, and waits for it to exit.
    #[doc(alias = "kill")]
    pub fn end(self) {
        // Once the process is reaped, its group id may be reused.
        if waitid(self.wait_id(), PEEK).is_err() {
            return;
        }
        let _ = self.signal_group(Signal::KILL);
        if let Err(error) = waitid(self.wait_id(), WaitIdOptions::EXITED) {
            log::warn!(
                "failed to collect the exit status of agent process {}: {error}",
                self.pid()
            );
        }
    }

    /// Returns the captured standard output and standard error, each up to the size limit. Does not wait for other
    /// processes that still hold the pipes. `scratch` is used as the read buffer.
    #[must_use]
    pub fn into_output(self, scratch: &mut [u8]) -> (Vec<u8>, Vec<u8>) {
        (self.stdout.finish(scratch), self.stderr.finish(scratch))
    }
}

fn register(registry: &Registry, source: &impl AsRawFd, token: Token) -> io::Result<()> {
    registry.register(&mut SourceFd(&source.as_raw_fd()), token, Interest::READABLE)
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;
    use crate::{Command, Launcher};

    fn is_alive(pid: &str) -> bool {
        let state = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        !state.is_empty() && !state.contains(" Z ")
    }

    #[test]
    fn what_is_left_running_lives_or_ends_as_told() {
        for left in [LeftBehind::RunsOn, LeftBehind::Ends] {
            let script = "sleep 600 >/dev/null 2>&1 & echo $!";
            let command = Command {
                arguments: &["-c".into(), script.into()],
                ..Command::new("/bin/sh".as_ref())
            };
            let process = Launcher::new().unwrap().launch(&command, 64).unwrap();
            let group = process.pid;
            while process.try_reap(left).unwrap().is_none() {
                std::thread::sleep(Duration::from_millis(1));
            }
            let printed = String::from_utf8(process.into_output(&mut [0; 64]).0).unwrap();
            let pid = printed.trim();
            if left == LeftBehind::RunsOn {
                assert!(is_alive(pid));
                // Its group has a member still, so the id is no other's.
                kill_process_group(group, Signal::KILL).unwrap();
            }
            let wait_limit = Instant::now() + Duration::from_secs(60);
            while is_alive(pid) {
                assert!(Instant::now() < wait_limit, "{pid} runs on");
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }
}
