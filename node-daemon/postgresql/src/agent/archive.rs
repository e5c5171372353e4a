//! The WAL archive. No failover waits for it longer than [`LOOKUP`].

use std::process::Stdio;
use std::time::{Duration, Instant};

use super::{Agent, GRACE, attempt};
use crate::error::{Context, Exit, Result};
use crate::host::command::{Run, within};
use crate::host::wal::history_name;
use crate::rules::facts::Facts;
use crate::rules::history::{RECENT, Timeline, Wal};
use crate::rules::integrity::Found;
use crate::rules::record::Past;

pub const JOB: &str = "archive";
/// A subdirectory of `PGDATA.rejoin`.
const SAVED: &str = "unarchived";
/// The flag of a promotion whose earlier WAL the archive may lack.
pub const GAPS: &str = "gaps";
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

    /// With `original`, the archive's file must be identical to that. False also if the archive does not answer in time.
    fn is_archived(
        &self,
        restore: &str,
        name: &str,
        original: Option<&str>,
        timeout: Duration,
    ) -> bool {
        // PostgreSQL itself removes a leftover with this name.
        const PATH: &str = "pg_wal/RECOVERYHISTORY";
        let run = |program, arguments: &[&str]| {
            self.parameters
                .as_user(program)
                .current_dir(&self.parameters.pgdata)
                .args(arguments)
                .run()
                .is_ok()
        };
        !restore.is_empty()
            && self.transfer(restore, name, PATH, timeout)
            && original.is_none_or(|original| run("cmp", &[PATH, original])) & run("rm", &[PATH])
    }

    fn archive(&self, name: &str, path: &str, timeout: Duration) -> Result {
        let command = self.settings.value("archive_command")?;
        Exit::Failed.unless(
            !command.is_empty() && self.transfer(&command, name, path, timeout.min(TIMEOUT)),
            format!("failed to archive {name}"),
        )
    }

    /// The first timeline from `lowest` on that is not in the archive. A trial restore may have left one there.
    pub(super) fn free_timeline(&self, lowest: Timeline) -> Timeline {
        let (command, started) =
            (self.settings.value("restore_command").unwrap_or_default(), Instant::now());
        let left = || LOOKUP.saturating_sub(started.elapsed());
        let mut timeline = lowest;
        while self.is_archived(&command, &history_name(timeline), None, left()) {
            timeline += 1;
        }
        timeline
    }

    /// Whether some server has continued this WAL, as before the rollback of all disks.
    pub(super) fn has_archived_beyond(&self, own: &Wal) -> Result<bool> {
        let restore = self.settings.value("restore_command")?;
        let segment =
            format!("{:08X}{}", own.timeline(), self.data.control()?.wal.segment(own.end));
        let names = [history_name(own.timeline() + 1), segment];
        Ok(names.iter().any(|name| self.is_archived(&restore, name, None, LOOKUP)))
    }

    /// Replays the archive for a part of the timeout, if it has more than this copy. Returns whether that added WAL.
    pub(super) fn replay_archive(&self, past: &Past) -> Result<bool> {
        let Some(Found { wal: own, .. }) = self.data.find()? else { return Ok(false) };
        let recorded = past.record().map(|record| &record.history);
        let history = recorded
            .filter(|history| own.shared_with(history) == Some(own.end))
            .unwrap_or(&own.history);
        let next = self.data.control()?.wal.file_in(history, own.end);
        let next = next.file_name().unwrap_or_default().to_string_lossy();
        if !self.is_archived(&self.settings.value("restore_command")?, &next, None, LOOKUP) {
            return Ok(false);
        }
        self.state.stop_acknowledging()?;
        attempt(self.server.launch(None, Some(history)));
        within(self.parameters.timeout / 3, || {
            !self.server.runs() || self.server.facts().is_ok_and(|facts| facts.awaits_wal)
        });
        self.server.halt()?;
        Ok(self.data.find()?.is_some_and(|found| found.wal.end > own.end))
    }

    pub(super) fn tend_archive(&self) -> Result {
        let result = self.archive_leftovers(Duration::MAX).and_then(|()| self.fill_gaps());
        if self.lack_of_space().is_some() && self.is_replica() {
            self.data.remove_old_wal()?;
        }
        result
    }

    /// Archives what lost primaries have not: their last segments, and the history files of their timelines. A restore
    /// would stop at the first missing file of either kind, and report success.
    fn fill_gaps(&self) -> Result {
        let restore = self.settings.value("restore_command")?;
        let is_due = self.runtime.has(GAPS) && self.is_known_primary() && !restore.is_empty();
        let Some(found) = is_due.then(|| self.data.find()).transpose()?.flatten() else {
            self.runtime.clear(GAPS);
            return Ok(());
        };
        let (history, wal) = (found.wal.history, self.data.control()?.wal);
        let lacks = |name: &str| !self.is_archived(&restore, name, None, TIMEOUT);
        // The latest first, or a standby that follows the archive could take an abandoned timeline for the latest.
        let own = history_name(history.timeline());
        if !within(GRACE, || !self.data.unarchived().contains(&own)) {
            return Ok(());
        }
        for timeline in (2..=history.timeline()).rev().take(RECENT) {
            let name = history_name(timeline);
            if lacks(&name)
                && let Some(known) = history.as_if_promoted(timeline)
            {
                let is_original =
                    history.up_to(timeline).is_some() && wal.path.join(&name).exists();
                if !is_original {
                    self.parameters
                        .write_as_user(&wal.path.join(&name), known.file().as_bytes())?;
                }
                self.archive(&name, &format!("pg_wal/{name}"), TIMEOUT)?;
            }
        }
        for fork in history.forks().rev() {
            let before = (0..fork / wal.segment_size).rev();
            let files = before.map(|number| wal.file_in(&history, number * wal.segment_size));
            let names = files.take_while(|path| path.exists());
            let names = names.filter_map(|path| Some(path.file_name()?.to_str()?.to_owned()));
            // The oldest first, because the next search stops at the first file that it finds.
            for name in Vec::from_iter(names.take_while(|name| lacks(name))).iter().rev() {
                self.archive(name, &format!("pg_wal/{name}"), TIMEOUT)?;
            }
        }
        self.runtime.clear(GAPS);
        Ok(())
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
        if names.is_empty() || self.settings.value("archive_mode")? == "off" {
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
        if !left.is_empty() && (is_primary || self.settings.value("archive_mode")? != "on") {
            left.clear();
        }
        let archive = |name: &str, path: &str| {
            let result = self.archive(name, path, timeout.saturating_sub(started.elapsed()));
            // The successor may have filled this gap, and a history file with other text.
            result.or_else(|error| {
                let restore = self.settings.value("restore_command")?;
                let original = (!name.ends_with(".history")).then_some(path);
                let left = timeout.saturating_sub(started.elapsed()).min(TIMEOUT);
                if self.is_archived(&restore, name, original, left) { Ok(()) } else { Err(error) }
            })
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
        let is_archiving = facts.setting("archive_mode") != "off";
        if !is_archiving {
            self.runtime.clear(GAPS);
        }
        let gaps =
            self.runtime.has(GAPS).then(|| "the WAL from before the last promotion".to_owned());
        let is_ours = facts.is_replica || !saved.is_empty() || gaps.is_some();
        let oldest = gaps
            .into_iter()
            .chain(saved)
            .chain(self.data.unarchived())
            .next()
            .filter(|_| is_archiving);
        let waited = self.runtime.unchanged("unarchived", oldest.as_deref());
        let oldest = oldest?;
        if is_ours && (waited.is_zero() || self.runtime.is_due(JOB, GRACE)) {
            attempt(self.runtime.spawn(JOB, &[]));
        }
        (waited >= TIMEOUT).then(|| format!("the archive command fails or hangs for {oldest}"))
    }
}
