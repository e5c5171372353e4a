//! Starts, stops and configures the local server.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Instant;

use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};

use super::command::{Run, SECOND, in_parallel, within};
use super::data::Data;
use super::processes::{Processes, is_server_on, remember, title_of};
use super::runtime::{Runtime, parse_pid};
use super::settings::{Settings, assignment};
use crate::error::{Context, Exit, Result};
use crate::parameters::Parameters;
use crate::rules::facts::Facts;
use crate::rules::history::{History, Lsn, Timeline};
use crate::rules::{Limit, Node, slots};

const CONFIGURATION: &str = "postgresql.conf";
/// The start time of the server that has loaded a configuration without an upstream.
const DISCONNECTED: &str = "disconnected";
/// Reaching any of them would make a replica writable.
pub const RECOVERY_TARGETS: [&str; 5] = [
    "recovery_target",
    "recovery_target_lsn",
    "recovery_target_name",
    "recovery_target_time",
    "recovery_target_xid",
];
/// An archive can be slow, and can hold timelines that are not the cluster's.
const NO_ARCHIVE: &str = "--restore_command=";

/// The contents of `postmaster.pid`.
pub struct Postmaster {
    pid: Pid,
    pub started: String,
    pub port: String,
    pub socket: String,
    /// It has accepted its configuration files, and handles signals.
    has_loaded: bool,
    pub is_starting: bool,
}

/// The server from which a replica streams.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upstream {
    pub node: Node,
    pub timeline: Timeline,
    pub mode: Mode,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// Not under its node's name, so it acknowledges no commit.
    Unverified,
    Slot,
    NoSlot,
}

#[derive(Clone, Copy)]
pub struct Server<'p>(pub &'p Parameters);

impl<'p> Server<'p> {
    fn runtime(self) -> Runtime<'p> {
        Runtime(&self.0.run)
    }

    pub fn postmaster(self) -> Option<Postmaster> {
        let text = fs::read_to_string(self.0.pgdata.join("postmaster.pid")).ok()?;
        let line = |index| text.lines().nth(index).unwrap_or_default().trim().to_owned();
        Some(Postmaster {
            pid: parse_pid(&line(0)).filter(|pid| is_server_on(*pid, &self.0.pgdata))?,
            started: line(2),
            port: line(3),
            socket: line(4),
            has_loaded: !line(7).is_empty(),
            is_starting: matches!(line(7).as_str(), "" | "starting"),
        })
    }

    pub fn runs(self) -> bool {
        self.postmaster().is_some()
    }

    pub fn is_starting(self) -> bool {
        self.postmaster().is_some_and(|postmaster| postmaster.is_starting)
    }

    /// Backends can outlive a killed postmaster, and a server its data directory.
    pub fn has_processes(self) -> bool {
        !Processes::of(self.0).list().is_empty()
    }

    /// Keeps the running server known, whatever becomes of its files.
    pub fn remember(self) -> Result {
        self.postmaster().map_or(Ok(()), |postmaster| remember(self.0, postmaster.pid))
    }

    /// Whether the server runs with this agent's overrides.
    pub fn is_guarded(self) -> bool {
        self.postmaster().is_some_and(|postmaster| title_of(postmaster.pid).contains(NO_ARCHIVE))
    }

    pub fn uses_our_configuration(self, facts: &Facts) -> bool {
        Path::new(facts.setting("config_file")) == self.0.run.join(CONFIGURATION)
    }

    fn configuration(self, upstream: Option<&Upstream>) -> String {
        let conninfo = upstream.map(|upstream| {
            let name = if upstream.mode == Mode::Unverified { "unverified" } else { &self.0.node };
            format!("{} application_name={name}", self.0.conninfo(&upstream.node))
        });
        let slot = upstream
            .filter(|upstream| upstream.mode == Mode::Slot)
            .map(|_| slots::name(&self.0.node));
        [
            format!("#{}\n", serde_json::json!(upstream)),
            Settings(self.0).includes(),
            assignment("primary_slot_name", &slot.unwrap_or_default()),
            assignment("primary_conninfo", &conninfo.unwrap_or_default()),
        ]
        .concat()
    }

    /// `None` also if the parameters have changed since.
    pub fn upstream(self) -> Option<Upstream> {
        let text = self.runtime().get(CONFIGURATION)?;
        let upstream = serde_json::from_str(text.lines().next()?.strip_prefix('#')?).ok()?;
        (text == self.configuration(Some(&upstream))).then_some(upstream)
    }

    /// Returns whether `ALTER SYSTEM` had set another upstream.
    fn reset_upstream(self) -> Result<bool> {
        Data(self.0)
            .reset_overrides(|name, _| matches!(name, "primary_conninfo" | "primary_slot_name"))
    }

    pub fn follow(self, upstream: Option<&Upstream>) -> Result {
        self.runtime().clear(DISCONNECTED);
        self.reset_upstream()?;
        Settings(self.0).prepare()?;
        self.runtime().set(CONFIGURATION, &self.configuration(upstream))?;
        self.reload();
        Ok(())
    }

    pub fn reload(self) {
        if let Some(postmaster) = self.postmaster() {
            let _ = kill_process(postmaster.pid, Signal::HUP);
        }
    }

    /// Stops streaming. A reload alone waits for the replay. It takes long with TLS, so it is not repeated.
    pub fn disconnect(self) -> Result {
        let processes = Processes::of(self.0);
        let is_disconnected = || processes.are_rid_of(": walreceiver", Signal::TERM);
        let started = self.postmaster().map(|postmaster| postmaster.started).unwrap_or_default();
        let has_reloaded = self.runtime().get(DISCONNECTED).as_ref() == Some(&started);
        if has_reloaded && !self.reset_upstream()? && is_disconnected() {
            return Ok(());
        }
        self.follow(None)?;
        match within(2 * SECOND, is_disconnected) {
            true => self.runtime().set(DISCONNECTED, &started),
            false => self.halt(),
        }
    }

    /// Starts a replica, and does not wait for its recovery. With `archive`, it restores the WAL of that history.
    pub fn launch(self, upstream: Option<&Upstream>, archive: Option<&History>) -> Result {
        self.halt()?;
        let data = Data(self.0);
        data.make_standby()?;
        let control = data.control()?;
        self.0.as_user("rm").arg("-f").args(control.unused_timelines()?).run()?;
        let mut options = Vec::from(RECOVERY_TARGETS.map(|name| format!("--{name}=")));
        // A replica connects to a new primary only when it has replayed all its WAL.
        options.extend(["--hot_standby=on", "--recovery_min_apply_delay=0"].map(String::from));
        if data.major_version().is_some_and(|version| version < 16) {
            options.push("--promote_trigger_file=".to_owned());
        }
        if let Some(history) = archive {
            data.write_histories(control.timeline.max(2)..history.timeline() + 1, history)?;
            options.push(format!("--recovery_target_timeline={}", history.timeline()));
        } else {
            options.extend([NO_ARCHIVE, "--recovery_target_timeline=latest"].map(String::from));
        }
        self.spawn(upstream, options, &control.limits)
    }

    /// Starts a primary that was shut down cleanly. Unlike a recovery, that keeps its unlogged tables.
    pub fn launch_writable(self, limits: &[Limit]) -> Result {
        self.spawn(None, Vec::new(), limits)
    }

    /// The server gets at least these limits.
    fn spawn(
        self,
        upstream: Option<&Upstream>,
        mut options: Vec<String>,
        limits: &[Limit],
    ) -> Result {
        Settings(self.0).choose()?;
        self.follow(upstream)?;
        let configured = in_parallel(limits, |(name, _)| Settings(self.0).value(name));
        for ((name, needed), value) in limits.iter().zip(configured) {
            if value?.parse().is_ok_and(|value: u64| value < *needed) {
                options.push(format!("--{name}={needed}"));
            }
        }
        self.run(&options).or_else(|error| {
            let retry = Settings(self.0).with_valid_hba(|file| {
                options.push(format!("--hba_file={}", file.display()));
                self.run(&options)
            });
            retry.unwrap_or(Err(error))
        })
    }

    fn run(self, options: &[String]) -> Result {
        self.0.as_user("rm").arg("-f").arg(Data(self.0).path("postmaster.pid")).run()?;
        let mut command = self.0.logged(&["setsid"], "postgres");
        command
            .arg("-D")
            .arg(&self.0.pgdata)
            .arg(format!("--data_directory={}", self.0.pgdata.display()));
        command.arg(format!("--config_file={}", self.0.run.join(CONFIGURATION).display()));
        command.args(options).stdout(Stdio::null()).stderr(Stdio::null());
        let mut child = command.spawn().context("cannot run setpriv")?;
        let has_loaded = || self.postmaster().is_some_and(|postmaster| postmaster.has_loaded);
        within(self.0.timeout / 2, || has_loaded() || !matches!(child.try_wait(), Ok(None)));
        self.remember().and_then(|()| self.require_running())
    }

    pub fn require_running(self) -> Result {
        Exit::Failed.unless(self.runs(), self.0.see_log("PostgreSQL does not start"))
    }

    pub fn halt(self) -> Result {
        self.halt_after(|| {})
    }

    /// After the shutdown checkpoint, only the archiver and the WAL senders are left. They get 2 s, and then as long as
    /// `linger` runs. The job `archive` finishes the archiver's work.
    pub fn halt_after(self, linger: impl FnOnce()) -> Result {
        let processes = Processes::of(self.0);
        if let Some(postmaster) = self.postmaster() {
            let _ = kill_process(postmaster.pid, Signal::INT);
            let started = Instant::now();
            let is_clean = || {
                started.elapsed() > SECOND
                    && Data(self.0).control().is_ok_and(|control| control.is_shut_down)
            };
            within(self.0.timeout / 2, || !processes.includes(postmaster.pid) || is_clean());
            if !within(2 * SECOND, || !processes.includes(postmaster.pid)) {
                linger();
            }
            if processes.includes(postmaster.pid) {
                // The postmaster also signals the commands that its children run.
                let _ = kill_process(postmaster.pid, Signal::QUIT);
                within(SECOND, || !processes.includes(postmaster.pid));
            }
        }
        let is_gone = within(SECOND, || processes.are_rid_of("", Signal::QUIT))
            || within(self.0.timeout / 2, || processes.are_rid_of("", Signal::KILL));
        Exit::Failed.unless(is_gone, "PostgreSQL survives SIGKILL")
    }

    pub fn is_sending(self) -> bool {
        self.title_with(": walsender").is_some()
    }

    fn title_with(self, text: &str) -> Option<String> {
        Processes::of(self.0).list().into_iter().map(title_of).find(|title| title.contains(text))
    }

    /// The beginning of the segment that the startup process names in its title.
    pub fn replayed_segment(self) -> Option<Lsn> {
        let (title, wal) = (self.title_with(": startup")?, Data(self.0).control().ok()?.wal);
        title.split([' ', '\0']).find_map(|word| wal.parse_name(word)?.1)
    }

    /// A number that changes while the recovery advances, also before the server accepts queries. Before its first
    /// segment, the startup process syncs the data directory, which can take long.
    pub fn recovery_progress(self) -> u64 {
        if self.title_with(": startup").is_none() {
            return 0;
        }
        let replayed = self.facts().ok().map(|facts| facts.replayed);
        replayed.or_else(|| self.replayed_segment()).unwrap_or(super::runtime::uptime().as_secs())
    }

    /// Whether a replica lacks an override, or the primary has changed a limit: raised it, which pauses the replay, or
    /// lowered one that the replica has taken from it.
    pub fn needs_restart(self, facts: &Facts) -> bool {
        let differs = |(name, needed): &Limit| match facts.inherited.contains(name) {
            true => facts.number(name) != Some(*needed),
            false => facts.number(name) < Some(*needed),
        };
        facts.lacks_overrides()
            || (facts.is_paused || !facts.inherited.is_empty() && facts.lag == Some(0))
                && Data(self.0).control().is_ok_and(|control| control.limits.iter().any(differs))
    }

    /// Removes what holds up the replay. A replica neither connects nor is promoted before it has replayed its WAL.
    pub fn unblock_replay(self, facts: &Facts) -> Result {
        if self.needs_restart(facts) || facts.is_paused && !self.is_guarded() {
            self.launch(self.upstream().as_ref(), None)?;
        } else if facts.is_paused {
            self.0.log("resuming the paused replay");
            self.sql("SELECT pg_wal_replay_resume()")?;
        } else if facts.has_conflict {
            self.0.log("terminating open transactions, because they hold up the replay");
            self.sql(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity
                 WHERE backend_type = 'client backend' AND state <> 'idle' AND pid <> pg_backend_pid()",
            )?;
        }
        Ok(())
    }
}
