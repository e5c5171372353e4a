//! One running process: output, signals, reaping.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};

use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, kill_process_group, pidfd_send_signal, waitid,
};

use crate::capture::{Capture, Turn};

/// A process that leads its own group.
///
/// It has to be [reaped](Process::reap) or [ended](Process::end); else it stays behind.
#[derive(Debug)]
pub struct Process {
    pid: Pid,
    pidfd: OwnedFd,
    stdout: Capture<File>,
    stderr: Capture<File>,
}

/// How a process has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// With this exit status.
    Exited(i32),
    /// Killed by the signal with this number.
    Signaled(i32),
}

/// What becomes of processes that one leaves running in its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeftBehind {
    /// They run on, as the daemon does that an agent has started.
    RunsOn,
    /// They are killed as soon as it has ended.
    Ends,
}

/// An output of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stream {
    /// Standard output.
    Output,
    /// Standard error.
    Error,
}

impl Process {
    /// Takes over a child whose pipes do not block.
    pub(crate) fn new(pid: Pid, pidfd: OwnedFd, pipes: [File; 2], limit: usize) -> Self {
        let [stdout, stderr] = pipes.map(|pipe| Capture::new(pipe, limit));
        Self { pid, pidfd, stdout, stderr }
    }

    /// The process id, which is also that of its group.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.pid.as_raw_nonzero().get().unsigned_abs()
    }

    /// Makes the token ready when the process has ended.
    ///
    /// # Errors
    /// When the kernel takes no further descriptor.
    pub fn watch_end(&self, registry: &Registry, token: Token) -> io::Result<()> {
        register(registry, &self.pidfd, token)
    }

    /// Makes the token ready when there is something to [read](Process::read).
    ///
    /// # Errors
    /// When the kernel takes no further descriptor.
    pub fn watch(&self, stream: Stream, registry: &Registry, token: Token) -> io::Result<()> {
        let capture = match stream {
            Stream::Output => &self.stdout,
            Stream::Error => &self.stderr,
        };
        capture.stream().map_or(Ok(()), |pipe| register(registry, pipe, token))
    }

    /// Reads one turn's worth into `scratch` and keeps what the limit allows.
    pub fn read(&mut self, stream: Stream, scratch: &mut [u8]) -> Turn {
        match stream {
            Stream::Output => self.stdout.read(scratch),
            Stream::Error => self.stderr.read(scratch),
        }
    }

    /// What has been read from standard error so far.
    #[doc(hidden)]
    pub fn error_output(&self) -> &[u8] {
        self.stderr.kept()
    }

    /// Sends a signal to the process alone.
    ///
    /// # Errors
    /// When it has been reaped.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(pidfd_send_signal(&self.pidfd, signal)?)
    }

    /// Sends a signal to the whole group. Not for use after [`reap`](Process::reap) has told the end:
    /// the group's id may be another's by then.
    ///
    /// # Errors
    /// When nobody is left in the group.
    pub fn signal_group(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process_group(self.pid, signal)?)
    }

    /// How the process has ended, once it has; it is gone then. One that somebody else reaped has
    /// exit status 1, since its own is lost.
    pub fn reap(&self, left: LeftBehind) -> Option<End> {
        let id = || WaitId::PidFd(self.pidfd.as_fd());
        if left == LeftBehind::Ends {
            let look = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
            match waitid(id(), look) {
                Ok(None) => return None,
                // The process still holds the group's id, so the signal can reach nobody else.
                Ok(Some(_)) => drop(self.signal_group(Signal::KILL)),
                Err(_) => {}
            }
        }
        match waitid(id(), WaitIdOptions::EXITED | WaitIdOptions::NOHANG) {
            Ok(None) => None,
            Ok(Some(status)) => Some(match (status.exit_status(), status.terminating_signal()) {
                (Some(code), _) => End::Exited(code),
                (None, signal) => End::Signaled(signal.unwrap_or(0)),
            }),
            Err(_) => Some(End::Exited(1)),
        }
    }

    /// Kills the process with its group, and waits until it is gone.
    pub fn end(self) {
        let _ = self.signal_group(Signal::KILL);
        if let Err(error) = waitid(WaitId::PidFd(self.pidfd.as_fd()), WaitIdOptions::EXITED) {
            log::warn!("cannot reap process {}: {error}", self.pid());
        }
    }

    /// What it wrote to standard output and standard error, of each up to the limit. What others that
    /// have its pipes write from now on is not waited for. `scratch` is what is read into at first.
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
            while process.reap(left).is_none() {
                std::thread::sleep(Duration::from_millis(1));
            }
            let printed = String::from_utf8(process.into_output(&mut [0; 64]).0).unwrap();
            let pid = printed.trim();
            if left == LeftBehind::RunsOn {
                assert!(is_alive(pid));
                // Its group has a member still, so the id is no other's.
                kill_process_group(group, Signal::KILL).unwrap();
            }
            let patience = Instant::now() + Duration::from_secs(60);
            while is_alive(pid) {
                assert!(Instant::now() < patience, "{pid} runs on");
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }
}
