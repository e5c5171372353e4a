//! The WAL archive. No failover waits for it longer than [`LOOKUP`].

use std::process::Stdio;
use std::time::{Duration, Instant};

use super::{Agent, GRACE, attempt};
use crate::error::{Context, Exit, Result};
use crate::host::command::Run;
use crate::host::wal::history_name;
use crate::rules::facts::Facts;
use crate::rules::history::Timeline;

pub const JOB: &str = "archive";
/// A subdirectory of `PGDATA.rejoin`.
const SAVED: &str = "unarchived";
const LOOKUP: Duration = Duration::from_secs(3);
/// For archiving one file.
const TIMEOUT: Duration = Duration::from_secs(30);

impl Agent<'_> {
    /// Runs `archive_command` or `restore_command` as PostgreSQL would.
    fn transfer(&self, command: &str, name: &str, path: &str, timeout: Duration) -> bool {
        let expand = |part: &str| {
            part.replace("%f", name).replace("%p", path).replace("%r", &"0".repeat(24))
        };
        let script = Vec::from_iter(command.split("%%").map(expand)).join("%");
        let mut shell = self.parameters.as_user("timeout");
        shell.args(["--signal=KILL", &timeout.as_secs_f32().to_string(), "sh", "-c", &script]);
        shell.current_dir(&self.parameters.pgdata).stdout(Stdio::null()).stderr(Stdio::null());
        !timeout.is_zero() && shell.status().is_ok_and(|status| status.success())
    }

    /// The first timeline from `lowest` on that is not in the archive. A trial restore may have left one there.
    pub(super) fn free_timeline(&self, lowest: Timeline) -> Timeline {
        const PATH: &str = "pg_wal/RECOVERYHISTORY";
        let (command, started) =
            (self.data.configured("restore_command").unwrap_or_default(), Instant::now());
        let mut timeline = lowest;
        while !command.is_empty()
            && self.transfer(
                &command,
                &history_name(timeline),
                PATH,
                LOOKUP.saturating_sub(started.elapsed()),
            )
            && self.parameters.as_user("rm").arg(self.data.path(PATH)).run().is_ok()
        {
            timeline += 1;
        }
        timeline
    }

    /// The files that a rewind or clone would have destroyed.
    fn saved(&self) -> Vec<String> {
        let entries =
            std::fs::read_dir(self.parameters.work.join(SAVED)).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        // They become part of a shell command.
        let is_plain = |name: &String| {
            name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '.')
        };
        let mut names = Vec::from_iter(names.filter(is_plain));
        names.sort();
        names
    }

    pub(super) fn save_unarchived(&self) -> Result {
        let (names, target) = (self.data.unarchived(), self.parameters.work.join(SAVED));
        if names.is_empty() || self.data.configured("archive_mode")? == "off" {
            return Ok(());
        }
        let script = r#"mkdir -p "$0"; for name; do
            cp --sparse=always "$name" "$0.partial"; sync "$0.partial"; mv "$0.partial" "$0/$name"; done; sync "$0""#;
        let mut shell = self.parameters.as_user("sh");
        shell.current_dir(self.data.path("pg_wal")).args(["-ec", script]).arg(&target).args(names);
        shell.run().context(format!("cannot save the unarchived WAL in {}", target.display()))
    }

    /// With `archive_mode = on`, neither a former primary nor its successor archives what the former had left.
    pub(super) fn archive_leftovers(&self, timeout: Duration) -> Result {
        let (saved, mut left, started) = (self.saved(), self.data.unarchived(), Instant::now());
        let is_primary = self.server.runs() && !self.data.is_standby();
        if !left.is_empty() && (is_primary || self.data.configured("archive_mode")? != "on") {
            left.clear();
        }
        let archive = |name: &str, path: &str| {
            let command = self.data.configured("archive_command")?;
            let limit = timeout.saturating_sub(started.elapsed()).min(TIMEOUT);
            Exit::Failed.unless(
                !command.is_empty() && self.transfer(&command, name, path, limit),
                format!("failed to archive {name}"),
            )
        };
        for name in saved {
            let path = self.parameters.work.join(SAVED).join(&name);
            archive(&name, &path.to_string_lossy())?;
            self.parameters.as_user("rm").arg(path).run()?;
        }
        for name in left {
            archive(&name, &format!("pg_wal/{name}"))?;
            let markers = ["ready", "done"]
                .map(|state| self.data.path(&format!("pg_wal/archive_status/{name}.{state}")));
            self.parameters.as_user("mv").args(markers).run()?;
        }
        Ok(())
    }

    pub(super) fn watch_archive(&self, facts: &Facts) -> Option<String> {
        let saved = self.saved();
        let is_ours = facts.is_replica || !saved.is_empty();
        let oldest = saved
            .into_iter()
            .chain(self.data.unarchived())
            .next()
            .filter(|_| facts.setting("archive_mode") != "off");
        let waited = self.runtime.unchanged("unarchived", oldest.as_deref());
        let oldest = oldest?;
        if is_ours && (waited.is_zero() || self.runtime.is_due(JOB, GRACE)) {
            attempt(self.runtime.spawn(JOB, &[]));
        }
        (waited >= TIMEOUT).then(|| format!("the archive command fails or hangs for {oldest}"))
    }
}
