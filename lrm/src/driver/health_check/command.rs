//! One run of a health check's command. It can be left running, so that a late answer is still seen.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::{Duration, Instant};

use agent_process::{Command, End, Launcher, LeftBehind, Process, User};
use rustix::process::Signal;

use crate::driver::follow_up::STACK;

/// The right to edit a meta attribute must not give the rights of root.
const NOBODY: User = User { uid: 65534, gid: 65534 };
const PAUSE: Duration = Duration::from_millis(10);

/// `None` once the process is reaped.
#[derive(Debug)]
pub(super) struct CommandRun(Option<Process>);

impl CommandRun {
    pub(super) fn start(line: &str) -> io::Result<CommandRun> {
        // The output may contain secrets, and a pipe that nobody reads would block the command.
        let arguments = ["-c".to_owned(), format!("exec >/dev/null 2>&1\n{line}")];
        let user = rustix::process::geteuid().is_root().then_some(NOBODY);
        let command = Command { arguments: &arguments, user, ..Command::new(Path::new("/bin/sh")) };
        Ok(CommandRun(Some(Launcher::new()?.launch(&command, 0)?)))
    }

    /// True if it has succeeded, and false if it still runs at the deadline.
    pub(super) fn wait(&mut self, deadline: Instant) -> io::Result<bool> {
        while let Some(process) = &self.0 {
            if let Some(end) = process.try_reap(LeftBehind::Ends).transpose() {
                self.0 = None;
                let (kind, text) = match end? {
                    End::Exited(0) => return Ok(true),
                    // The shell's own statuses.
                    End::Exited(126) => (ErrorKind::Other, "the user nobody may not run it".into()),
                    End::Exited(127) => (ErrorKind::Other, "the command was not found".into()),
                    End::Exited(status) => {
                        (ErrorKind::InvalidData, format!("exit status {status}"))
                    }
                    End::Signaled(signal) => {
                        (ErrorKind::InvalidData, format!("killed by signal {signal}"))
                    }
                };
                return Err(io::Error::new(kind, text));
            } else if Instant::now() >= deadline {
                break;
            }
            std::thread::sleep(PAUSE);
        }
        Ok(false)
    }
}

impl Drop for CommandRun {
    /// A process that waits for a dead disk does not exit, so a thread reaps it.
    fn drop(&mut self) {
        let Some(process) = self.0.take() else { return };
        let _ = process.signal_group(Signal::KILL);
        let _ = std::thread::Builder::new().stack_size(STACK).spawn(move || process.end());
    }
}
