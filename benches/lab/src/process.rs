//! Commands that have finished, and processes that still run.

use std::fs;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, getpid, kill_process, waitid};

use crate::{Machine, poll, wait_until};

/// The result of a command.
#[derive(Debug, Clone)]
pub struct Outcome {
    command: String,
    /// `None` if a signal killed it.
    pub status: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl Outcome {
    /// Runs a command without input.
    pub fn of(command: &mut Command) -> Outcome {
        Outcome::with_input(command, b"")
    }

    pub fn with_input(command: &mut Command, input: &[u8]) -> Outcome {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let mut stdin = child.stdin.take().unwrap();
        let output = std::thread::scope(|scope| {
            // A command may exit without reading its input.
            scope.spawn(move || stdin.write_all(input).ok());
            child.wait_with_output().unwrap()
        });
        Outcome {
            command: format!("{command:?}"),
            status: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    pub fn succeeded(&self) -> bool {
        self.status == Some(0)
    }

    /// Standard output, then standard error.
    pub fn text(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }

    /// Standard output, if the command succeeded.
    pub fn ok(self) -> Option<String> {
        self.succeeded().then_some(self.stdout)
    }

    /// Standard output. Panics if the command failed.
    #[track_caller]
    pub fn unwrap(self) -> String {
        assert!(self.succeeded(), "{} failed: {:?}\n{}", self.command, self.status, self.text());
        self.stdout
    }
}

/// A process of a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Process {
    /// Its id on the host.
    pub pid: i32,
    /// Its command line, with the program's name.
    pub arguments: Vec<String>,
}

impl Process {
    /// The host's processes that `belongs` accepts by their folder in `/proc`, without zombies.
    pub(crate) fn all(belongs: impl Fn(PathBuf) -> bool) -> Vec<Process> {
        let read = |entry: fs::DirEntry| {
            let pid = entry.file_name().to_str()?.parse().ok().filter(|_| belongs(entry.path()))?;
            let line = fs::read(entry.path().join("cmdline")).ok()?;
            let line = String::from_utf8_lossy(&line);
            let arguments = line.split_terminator('\0').map(str::to_owned).collect();
            (!line.is_empty()).then_some(Process { pid, arguments })
        };
        fs::read_dir("/proc").unwrap().flatten().filter_map(read).collect()
    }

    /// The last number of a line in `/proc/PID/status`.
    pub(crate) fn number(&self, field: &str) -> Option<i32> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid)).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix(field))?;
        line.split_whitespace().last()?.parse().ok()
    }

    /// Whether its main thread is blocked in an interruptible system call.
    pub fn is_sleeping(&self) -> bool {
        fs::read_to_string(format!("/proc/{}/status", self.pid))
            .is_ok_and(|status| status.contains("State:\tS"))
    }

    /// Does nothing if the process has exited. SIGSTOP has taken effect when this returns.
    pub fn signal(&self, signal: Signal) {
        self.send(signal);
        if signal == Signal::STOP {
            self.wait_until_stopped();
        }
    }

    pub(crate) fn send(&self, signal: Signal) {
        let _ = kill_process(Pid::from_raw(self.pid).unwrap(), signal);
    }

    /// After SIGSTOP, the other threads run on until the one that takes the signal is scheduled.
    fn wait_until_stopped(&self) {
        wait_until("all threads have stopped", || {
            let threads = fs::read_dir(format!("/proc/{}/task", self.pid)).into_iter().flatten();
            threads.flatten().all(|thread| {
                let status = fs::read_to_string(thread.path().join("status")).unwrap_or_default();
                !status.contains("State:\tR") && !status.contains("State:\tS")
            })
        });
    }
}

/// systemd's shutdown stops all processes for a moment. `nsenter` stops with its child, but does not continue with it,
/// and a machine cannot go down until that child is reaped.
pub(crate) fn continue_stopped_commands() {
    if let Ok(Some(_)) = waitid(WaitId::All, WaitIdOptions::STOPPED | WaitIdOptions::NOHANG) {
        let parent = Some(getpid().as_raw_nonzero().get());
        let mut commands = Process::all(|_| true);
        commands.retain(|it| it.arguments[0] == "nsenter" && it.number("PPid:") == parent);
        commands.iter().for_each(|command| command.signal(Signal::CONT));
    }
}

/// A program that [`Machine::spawn`] has started. It outlives this handle, but not the machine's power.
#[derive(Debug, Clone)]
pub struct Daemon {
    pub(crate) machine: Machine,
    pub(crate) name: String,
}

impl Daemon {
    /// The file with its standard output and error, from all of its runs.
    pub fn log_file(&self) -> PathBuf {
        self.machine.folder().join(format!("{}.log", self.name))
    }

    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(self.log_file()).unwrap_or_default()).into_owned()
    }

    pub(crate) fn file(&self, extension: &str) -> PathBuf {
        self.machine.folder().join(format!("powered/{}.{extension}", self.name))
    }

    fn read(&self, extension: &str) -> Option<i32> {
        fs::read_to_string(self.file(extension)).ok()?.trim().parse().ok()
    }

    /// Its process id on the machine, if it was started since the last boot.
    pub fn pid(&self) -> Option<i32> {
        self.read("pid")
    }

    pub fn is_running(&self) -> bool {
        self.pid().is_some() && self.read("status").is_none()
    }

    pub fn process(&self) -> Option<Process> {
        let pid = self.pid()?;
        self.machine.processes().into_iter().find(|process| process.number("NSpid:") == Some(pid))
    }

    /// Does nothing if the program has exited.
    pub fn signal(&self, signal: Signal) {
        if let Some(pid) = self.pid().filter(|_| self.is_running()) {
            self.machine.sh(&format!("kill -{} {pid}", signal.as_raw()));
            if signal == Signal::STOP {
                self.process().iter().for_each(Process::wait_until_stopped);
            }
        }
    }

    /// Its exit status, or 128 plus the signal that killed it. `None` after a timeout or a power loss.
    pub fn wait(&self, timeout: Duration) -> Option<i32> {
        poll(timeout, || (!self.is_running()).then_some(()));
        self.read("status")
    }
}
