//! The processes of a node's subsystems, whether started by this supervisor or a previous one.
//!
//! They survive a killed supervisor and are adopted by the next, so resources are not interrupted. Only a parent
//! process receives an exit status, so each subsystem also writes its status to a file.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Seek};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};
use std::{env, thread};

use cluster_configuration::understood::{self, Understood};
use cluster_messages::{Ending, SubsystemId};
use cluster_subsystems::transport::socket;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open};

use super::{FATAL, News, ORDER, PANIC, instance, send_news};

/// How long a subsystem that a dead supervisor has just started may take to be seen.
const APPEAR: Duration = Duration::from_millis(500);
/// How long a messaging daemon may take to listen.
const LISTEN: Duration = Duration::from_secs(15);
/// How often an adopted process is checked without a pidfd.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const OWN_PROGRAM: &str = "/proc/self/exe";

/// See the [module](self).
pub(super) struct Children {
    /// The file that the processes run, by its path.
    path: PathBuf,
    /// Whether they have the names of the classic daemons.
    is_classic: bool,
    program: PathBuf,
    state: PathBuf,
    runtime: PathBuf,
    line: Vec<std::ffi::OsString>,
    /// Variables for the processes, in addition to those of this one.
    variables: Vec<(String, String)>,
    pids: BTreeMap<SubsystemId, Pid>,
    /// Messaging is a daemon of its own, which outlives the other subsystems.
    shares_messaging: bool,
    news: Sender<News>,
}

impl Children {
    /// Creates an empty set. Subsystems will run this process's own executable with these arguments. With `is_classic`
    /// they get the process names of Pacemaker's daemons, which scripts and administrators look for.
    ///
    /// # Errors
    /// When the path of the executable cannot be determined.
    pub fn new(
        state: &Path,
        runtime: PathBuf,
        line: Vec<std::ffi::OsString>,
        is_classic: bool,
        news: Sender<News>,
    ) -> io::Result<Children> {
        Ok(Children {
            path: env::current_exe()?,
            is_classic,
            // Not by its path: there may be another program by the time a subsystem is started again, one that
            // does not understand the others and is not in memory.
            program: OWN_PROGRAM.into(),
            state: state.to_owned(),
            runtime,
            line,
            variables: Vec::new(),
            pids: BTreeMap::new(),
            shares_messaging: false,
            news,
        })
    }

    /// The file that exists while a subsystem is connected.
    pub fn marker(&self, subsystem: SubsystemId) -> PathBuf {
        socket::marker(&self.runtime, subsystem)
    }

    /// Adds a variable to the environment of the subsystems, and so of their agents.
    pub fn export(&mut self, name: &str, value: &str) {
        self.variables.push((name.to_owned(), value.to_owned()));
    }

    /// Starts a subsystem.
    ///
    /// # Errors
    /// When the process cannot be spawned.
    pub fn start(&mut self, subsystem: SubsystemId) -> io::Result<()> {
        let _ = fs::remove_file(status_file(&self.runtime, subsystem));
        let classic = classic_name(subsystem).filter(|_| self.is_classic);
        let child = Command::new(&self.program)
            .arg0(classic.map_or_else(|| self.path.clone(), |name| self.path.with_file_name(name)))
            .arg("subsystem")
            .arg(subsystem.name())
            .arg("--supervisor")
            .arg(std::process::id().to_string())
            .args(&self.line)
            .env(understood::VARIABLE, Understood::here().to_string())
            .envs(self.variables.iter().cloned())
            .stdin(Stdio::null())
            .spawn()?;
        if let Some(pid) = i32::try_from(child.id()).ok().and_then(Pid::from_raw) {
            self.pids.insert(subsystem, pid);
        }
        self.watch(subsystem, move || wait(subsystem, child))
    }

    fn watch(
        &self,
        subsystem: SubsystemId,
        end: impl FnOnce() -> Ending + Send + 'static,
    ) -> io::Result<()> {
        let sender = self.news.clone();
        thread::Builder::new()
            .name(format!("watches {subsystem}"))
            .spawn(move || send_news(&sender, News::Ended(subsystem, end())))?;
        Ok(())
    }

    /// Uses the messaging daemon of the state directory. False if there is none.
    ///
    /// # Errors
    /// If it does not begin to listen.
    pub fn attach_messaging(&mut self) -> io::Result<bool> {
        let deadline = Instant::now() + LISTEN;
        while instance::messaging(&self.state)?.is_some() {
            if self.adopt_messaging()? {
                return Ok(true);
            }
            if Instant::now() > deadline {
                return Err(io::Error::other("the messaging daemon does not accept connections"));
            }
            thread::sleep(Duration::from_millis(5));
        }
        Ok(false)
    }

    /// False if no messaging listens.
    fn adopt_messaging(&mut self) -> io::Result<bool> {
        if UnixStream::connect(socket::socket(&self.state)).is_err() {
            return Ok(false);
        }
        let Some((messaging, watched)) = find(&self.state, SubsystemId::Messaging) else {
            return Ok(false);
        };
        self.shares_messaging = instance::messaging(&self.state)? == Some(messaging);
        self.keep_to_program_of(messaging);
        self.adopt(SubsystemId::Messaging, messaging, watched)?;
        Ok(true)
    }

    /// Leaves a messaging daemon alone from now on: it is neither stopped nor killed with the rest.
    pub fn release_messaging(&mut self) {
        if self.shares_messaging {
            self.forget(SubsystemId::Messaging);
        }
    }

    /// Adopts the subsystems of a dead supervisor. Returns false if messaging, which all others need, is not running.
    /// Missing subsystems are reported as failed.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn take_over(&mut self) -> io::Result<bool> {
        if !self.adopt_messaging()? {
            return Ok(false);
        }
        let mut missing = ORDER.to_vec();
        for pause in [APPEAR, Duration::ZERO] {
            let mut left = Vec::new();
            for subsystem in missing {
                match find(&self.state, subsystem) {
                    Some((pid, watched)) => self.adopt(subsystem, pid, watched)?,
                    None => left.push(subsystem),
                }
            }
            missing = left;
            if missing.is_empty() {
                break;
            }
            thread::sleep(pause);
        }
        for subsystem in missing {
            send_news(&self.news, News::Ended(subsystem, Ending::Failed));
        }
        Ok(true)
    }

    fn adopt(&mut self, subsystem: SubsystemId, pid: Pid, watched: Adopted) -> io::Result<()> {
        log::info!(
            "supervisor: {subsystem} (process {pid}) is already running; supervising it without a restart"
        );
        self.pids.insert(subsystem, pid);
        let state = self.runtime.clone();
        self.watch(subsystem, move || {
            watched.wait();
            let status = fs::read_to_string(status_file(&state, subsystem)).unwrap_or_default();
            ending(subsystem, status.trim().parse().ok(), "no clean exit was recorded")
        })
    }

    /// Subsystems of different versions need not understand each other: those that are started beside old ones
    /// are of the same program, even if its file is another one by now.
    fn keep_to_program_of(&mut self, pid: Pid) {
        let running = PathBuf::from(format!("/proc/{pid}/exe"));
        let same = match (fs::read_link(&running), fs::read_link(OWN_PROGRAM)) {
            (Ok(theirs), Ok(own)) => theirs == own,
            _ => true,
        };
        if !same {
            log::warn!(
                "supervisor: messaging runs another version, which the subsystems use too; restart both to change it"
            );
            self.program = running;
        }
    }

    /// The subsystems that run.
    pub fn subsystems(&self) -> Vec<SubsystemId> {
        self.pids.keys().copied().collect()
    }

    /// Removes a subsystem that has exited.
    pub fn forget(&mut self, subsystem: SubsystemId) {
        self.pids.remove(&subsystem);
    }

    /// Sends a signal to a subsystem, if it runs.
    pub fn signal(&self, subsystem: SubsystemId, signal: Signal) {
        if let Some(pid) = self.pids.get(&subsystem)
            && let Err(error) = kill_process(*pid, signal)
        {
            log::debug!("supervisor: failed to signal {subsystem}: {error}");
        }
    }

    /// Kills all subsystems immediately.
    pub fn kill_all(&self) {
        for subsystem in self.pids.keys() {
            self.signal(*subsystem, Signal::KILL);
        }
    }
}

/// The daemon that does a subsystem's work in the classic stack.
fn classic_name(subsystem: SubsystemId) -> Option<&'static str> {
    match subsystem {
        SubsystemId::Messaging => Some("corosync"),
        SubsystemId::Cib => Some("pacemaker-based"),
        SubsystemId::Fencer => Some("pacemaker-fenced"),
        SubsystemId::Executor => Some("pacemaker-execd"),
        SubsystemId::Attributes => Some("pacemaker-attrd"),
        SubsystemId::Scheduler => Some("pacemaker-schedulerd"),
        SubsystemId::Controller => Some("pacemaker-controld"),
        _ => None,
    }
}

/// A process that is not a child of this one. Neither kind of descriptor follows a reused process id.
enum Adopted {
    Pidfd(OwnedFd),
    /// `/proc/PID/status`, before Linux 5.3.
    Status(File),
}

impl Adopted {
    fn open(pid: Pid) -> io::Result<Adopted> {
        let pidfd = pidfd_open(pid, PidfdFlags::empty()).map(Adopted::Pidfd);
        pidfd.or_else(|_| File::open(format!("/proc/{pid}/status")).map(Adopted::Status))
    }

    fn wait(self) {
        match self {
            Adopted::Pidfd(pidfd) => {
                let mut ready = [PollFd::new(&pidfd, PollFlags::IN)];
                while poll(&mut ready, None) == Err(rustix::io::Errno::INTR) {}
            }
            Adopted::Status(mut file) => {
                while let Ok(status) = file.rewind().and_then(|()| io::read_to_string(&file))
                    && !(status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n"))
                {
                    thread::sleep(POLL_INTERVAL);
                }
            }
        }
    }
}

/// The process of a running subsystem.
fn find(state: &Path, subsystem: SubsystemId) -> Option<(Pid, Adopted)> {
    let text = fs::read_to_string(socket::marker(state, subsystem)).ok()?;
    let pid = Pid::from_raw(text.parse().ok()?)?;
    let watched = Adopted::open(pid).ok()?;
    // Its number may be another's by now.
    if subsystem == SubsystemId::Messaging && instance::messaging(state).ok()? == Some(pid) {
        return Some((pid, watched));
    }
    let line = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    let mut words = line.split(|byte| *byte == 0).skip(1);
    let is_it =
        words.next() == Some(b"subsystem") && words.next() == Some(subsystem.name().as_bytes());
    is_it.then_some((pid, watched))
}

/// Where a subsystem writes down what it ends with.
fn status_file(state: &Path, subsystem: SubsystemId) -> PathBuf {
    state.join("rooms").join(format!("{}.status", subsystem.name()))
}

/// Records the exit status of a subsystem's process. Only the supervisor of another version needs it on the disk, so it
/// is written there only if the process that started this one is gone.
pub(super) fn write_status(
    state: &Path,
    runtime: &Path,
    is_orphan: bool,
    subsystem: SubsystemId,
    status: u8,
) {
    for directory in [runtime].into_iter().chain(is_orphan.then_some(state)) {
        if let Err(error) = fs::write(status_file(directory, subsystem), status.to_string()) {
            log::warn!("{subsystem}: failed to write the exit status file: {error}");
        }
    }
}

/// Waits for a child's end, and says what it means.
fn wait(subsystem: SubsystemId, mut child: Child) -> Ending {
    match child.wait() {
        Ok(status) => ending(subsystem, status.code(), &status.to_string()),
        Err(error) => {
            log::error!(
                "supervisor: failed to wait for the {subsystem} process: {error}; treating it as failed"
            );
            Ending::Failed
        }
    }
}

fn ending(subsystem: SubsystemId, code: Option<i32>, how: &str) -> Ending {
    match code {
        Some(0) => Ending::Done,
        Some(code) if code == i32::from(FATAL) => Ending::Fatal,
        Some(code) if code == i32::from(PANIC) => Ending::Panic,
        _ => {
            log::warn!("supervisor: {subsystem} exited unexpectedly: {how}");
            Ending::Failed
        }
    }
}
