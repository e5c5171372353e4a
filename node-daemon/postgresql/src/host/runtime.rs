//! The state between actions, in `/run`: flags, timers and background jobs.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use cluster_types::files::AtomicFile;
use rustix::process::{Pid, Signal, kill_process_group, test_kill_process_group};
use rustix::time::{ClockId, clock_gettime};

use super::command::{SECOND, within};
use crate::error::{Context, Result};

const TIMER: &str = "since-";

pub fn uptime() -> Duration {
    clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default()
}

#[derive(Clone, Copy)]
pub struct Runtime<'p>(pub &'p Path);

impl Runtime<'_> {
    pub fn get(self, name: &str) -> Option<String> {
        fs::read_to_string(self.0.join(name)).ok()
    }

    pub fn has(self, name: &str) -> bool {
        self.0.join(name).exists()
    }

    /// The server's user may read it.
    pub fn set(self, name: &str, value: &str) -> Result {
        fs::create_dir_all(self.0)
            .and_then(|()| fs::set_permissions(self.0, fs::Permissions::from_mode(0o755)))
            .and_then(|()| {
                AtomicFile::new(&self.0.join(name)).mode(0o644).no_sync().write(value.as_bytes())
            })
            .context(format!("cannot write to {}", self.0.display()))
    }

    pub fn clear(self, name: &str) {
        let _ = fs::remove_file(self.0.join(name));
    }

    /// For how long each call with this name has had this value. Zero for `None`.
    pub fn unchanged(self, name: &str, value: Option<&str>) -> Duration {
        let name = format!("{TIMER}{name}");
        let Some(value) = value else {
            self.clear(&name);
            return Duration::ZERO;
        };
        let since = self
            .get(&name)
            .and_then(|text| text.strip_suffix(value)?.strip_suffix(' ')?.parse().ok());
        if since.is_none() {
            let _ = self.set(&name, &format!("{} {value}", uptime().as_millis()));
        }
        since
            .map_or(Duration::ZERO, |millis| uptime().saturating_sub(Duration::from_millis(millis)))
    }

    /// For how long the condition has held at each call.
    pub fn lasting(self, name: &str, holds: bool) -> Duration {
        self.unchanged(name, holds.then_some(""))
    }

    /// [`lasting`](Self::lasting) for a timer that runs. It starts none.
    pub fn age(self, name: &str) -> Option<Duration> {
        self.has(&format!("{TIMER}{name}")).then(|| self.lasting(name, true))
    }

    /// True once in each period, at its end.
    pub fn is_due(self, name: &str, period: Duration) -> bool {
        let is_due = self.lasting(name, true) >= period;
        self.lasting(name, !is_due);
        is_due
    }

    pub fn reset_timers(self) {
        for entry in fs::read_dir(self.0).into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with(TIMER) {
                let _ = fs::remove_file(entry.path());
            }
        }
    }

    /// Runs `job NAME ARGUMENTS` of this agent in the background, unless it runs already. Its standard input is the
    /// locked file `NAME`, which holds the id of its process group.
    pub fn spawn(self, name: &str, arguments: &[&str]) -> Result {
        let spawn = || {
            let mut lock =
                File::options().create(true).append(true).mode(0o600).open(self.0.join(name))?;
            if lock.try_lock().is_err() {
                return Ok(());
            }
            lock.set_len(0)?;
            let mut command = Command::new(std::env::current_exe()?);
            command.args([crate::SUBCOMMAND, "job", name]).args(arguments).process_group(0);
            command.stdin(lock.try_clone()?).stdout(Stdio::null()).stderr(Stdio::null());
            writeln!(lock, "{}", command.spawn()?.id())
        };
        spawn().context(format!("cannot start the job {name}"))
    }

    pub fn runs(self, name: &str) -> bool {
        File::open(self.0.join(name)).is_ok_and(|lock| lock.try_lock().is_err())
    }

    pub fn wait_for(self, name: &str, timeout: Duration) {
        let deadline = uptime() + timeout;
        while self.runs(name) && uptime() < deadline {
            std::thread::sleep(SECOND / 100);
        }
    }

    /// Returns whether the job was running.
    pub fn cancel(self, name: &str) -> bool {
        let group = self.get(name).and_then(|text| parse_pid(&text)).filter(|_| self.runs(name));
        if let Some(group) = group {
            let _ = kill_process_group(group, Signal::KILL);
            within(2 * SECOND, || test_kill_process_group(group).is_err());
        }
        group.is_some()
    }
}

pub fn parse_pid(text: &str) -> Option<Pid> {
    text.trim().parse().ok().filter(|id| *id > 1).and_then(Pid::from_raw)
}
