//! The WAL archive. No failover waits for it longer than [`LOOKUP`].

use std::process::Stdio;
use std::time::{Duration, Instant};

use super::{Agent, GRACE, attempt};
use crate::error::{Exit, Result};
use crate::host::command::Run;
use crate::host::wal::history_name;
use crate::rules::facts::Facts;
use crate::rules::history::Timeline;

pub const JOB: &str = "archive";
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

    /// With `archive_mode = on`, neither a former primary nor its successor archives what the former had left.
    pub(super) fn archive_leftovers(&self) -> Result {
        let names = self.data.unarchived();
        if names.is_empty() || self.data.configured("archive_mode")? != "on" {
            return Ok(());
        }
        let command = self.data.configured("archive_command")?;
        for name in names {
            let is_archived = !command.is_empty()
                && self.transfer(&command, &name, &format!("pg_wal/{name}"), TIMEOUT);
            Exit::Failed.unless(is_archived, format!("failed to archive {name}"))?;
            let markers = ["ready", "done"]
                .map(|state| self.data.path(&format!("pg_wal/archive_status/{name}.{state}")));
            self.parameters.as_user("mv").args(markers).run()?;
        }
        Ok(())
    }

    pub(super) fn watch_archive(&self, facts: &Facts) -> Option<String> {
        let oldest = self
            .data
            .unarchived()
            .into_iter()
            .next()
            .filter(|_| facts.setting("archive_mode") != "off");
        let waited = self.runtime.unchanged("unarchived", oldest.as_deref());
        let oldest = oldest?;
        if facts.is_replica && (waited.is_zero() || self.runtime.is_due(JOB, GRACE)) {
            attempt(self.runtime.spawn(JOB, &[]));
        }
        (waited >= TIMEOUT)
            .then(|| format!("the WAL archive lacks {oldest}: archiving fails or hangs"))
    }
}
