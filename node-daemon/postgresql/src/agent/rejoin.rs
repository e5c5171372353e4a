//! Repairs a copy that cannot stream. This is a job, so it neither times out nor delays a failover.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Agent, PENDING, archive, join, replica};
use crate::error::{Context, Exit, Result, failed};
use crate::host::cluster::Attribute;
use crate::host::command::{Run, SECOND, while_advancing};
use crate::host::data::is_empty;
use crate::host::queries::Peer;
use crate::host::server::{Mode, Upstream};
use crate::rules::history::Wal;
use crate::rules::integrity::Integrity;

pub const JOB: &str = "rejoin";
/// Why the job has failed.
pub const FAILURE: &str = "failure";
const DAY: Duration = Duration::from_secs(86_400);
/// How long a recovery may make no progress before the copy is cloned instead.
const STALL: Duration = Duration::from_secs(30);
/// Begins the name of a clone's subdirectory in a WAL directory or tablespace that is in use.
const SUBDIRECTORY: &str = "clone-";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Method {
    #[error("recovery with the WAL archive")]
    Recover,
    #[error("rewind")]
    Rewind,
    #[error("clone")]
    Clone,
}

fn unverified(source: &Peer) -> Upstream {
    Upstream { node: source.node.clone(), timeline: source.wal.timeline(), mode: Mode::Unverified }
}

impl Agent<'_> {
    pub(super) fn begin_rejoin(
        &self,
        method: Method,
        primary: &str,
        cause: &str,
    ) -> Result<String> {
        let cause = format!("{} {cause}", self.parameters.pgdata.display());
        Exit::Failed.unless(
            self.parameters.rejoin || method == Method::Recover,
            format!("{cause}, and rejoin is off"),
        )?;
        self.missing_mount().map_or(Ok(()), |problem| Err(failed(problem)))?;
        self.state.adopt(false)?;
        self.state.stop_acknowledging()?;
        self.cluster.retract_vote()?;
        self.cluster.retract(&[Attribute::Score, Attribute::Standby, Attribute::Holds]);
        self.runtime.set(PENDING, "")?;
        self.runtime.clear(replica::TARGET);
        self.runtime.cancel(archive::JOB);
        self.runtime.lasting(join::STALL, false);
        self.parameters.log(&format!("{method} from {primary}, because {cause}"));
        self.runtime.spawn(JOB, &[&serde_json::json!(method).to_string(), primary])?;
        Ok(self.parameters.see_log("rejoining"))
    }

    pub(super) fn cancel_rejoin(&self) -> Result {
        let was_running = self.runtime.cancel(JOB);
        // Its cause was probably the loss of the primary.
        self.runtime.clear(FAILURE);
        if was_running {
            self.runtime.set(PENDING, "")?;
            self.server.halt()?;
        }
        Ok(())
    }

    pub(super) fn rejoin(&self, method: &str, primary: &str) -> Result {
        self.repair(serde_json::from_str(method).context("unknown method")?, primary).or_else(
            |error| {
                self.parameters.log(&error.reason);
                // Without the primary, the instance must stay for the election.
                self.server.primary(primary)?;
                self.runtime.set(FAILURE, &error.reason)
            },
        )
    }

    fn repair(&self, method: Method, primary: &str) -> Result {
        let Agent { parameters, server, .. } = self;
        let source = server.primary(primary)?;
        if self.data.is_complete() {
            self.check_system(self.data.control()?.system, source.system)?;
        }
        if parameters.rejoin {
            parameters.as_user("mkdir").args(["-p", "-m", "700"]).arg(&parameters.work).run()?;
            if self.data.is_complete() && self.state.is_current() {
                self.save_unarchived()?;
            }
        }
        let is_repaired = match method {
            Method::Recover => self.recover(&source)?,
            Method::Rewind => self.rewind(&source)?,
            Method::Clone => false,
        };
        if !is_repaired {
            Exit::Failed.unless(
                parameters.rejoin,
                parameters.see_log("WAL is missing from the archive, and rejoin is off"),
            )?;
            self.clone_from(&source)?;
        }
        if method != Method::Recover || !is_repaired {
            // This override releases hanging commits on the primary. Here it would outlast its reset there.
            self.data.reset_overrides(|name, value| {
                (name, value) == ("synchronous_standby_names", "''") && !parameters.asynchronous
            })?;
        }
        // A rewound copy is consistent only when it has replayed WAL that it may still have to get from this primary.
        server.launch(Some(&unverified(&source)), None)?;
        let is_consistent = self.while_recovering(|| !server.is_starting()) && server.runs();
        Exit::Failed.unless(
            is_consistent,
            parameters.see_log(&format!("PostgreSQL does not start after the {method}")),
        )?;
        self.mark_complete()?;

        let past = self.cluster.past()?;
        self.runtime.lasting("disconnected", false);
        match self.state.inspect(&past)? {
            Some((_, Integrity::Foreign)) | None => {
                Err(failed(format!("the {method} has left an unusable copy")))
            }
            Some((found, integrity)) => self.attach(&source, &past, found, integrity).map(drop),
        }
    }

    /// Waits for as long as the server gets to new WAL.
    fn while_recovering(&self, is_done: impl Fn() -> bool) -> bool {
        while_advancing(DAY, STALL, || (!is_done()).then(|| self.server.recovery_progress()))
    }

    fn mark_complete(&self) -> Result {
        let marker = self.parameters.work.join("incomplete");
        if marker.exists() {
            self.parameters.as_user("rm").arg(marker).run()?;
            self.parameters.as_user("sync").arg(&self.parameters.work).run()?;
        }
        Ok(())
    }

    fn recover(&self, source: &Peer) -> Result<bool> {
        let server = self.server;
        if self.data.find()?.is_none() {
            self.state.update(|state| state.integrity = Integrity::Restored)?;
        }
        let can_stream = || {
            let (Ok(facts), Ok(control)) = (server.facts(), self.data.control()) else {
                return false;
            };
            server
                .primary(&source.node)
                .is_ok_and(|now| control.wal.segment(facts.replayed) >= now.facts.oldest_segment)
        };
        server.launch(Some(&unverified(source)), Some(&source.wal.history))?;
        Ok(self.while_recovering(|| !server.runs() || can_stream()) && server.runs())
    }

    /// Returns false if the copy must be cloned instead.
    fn rewind(&self, source: &Peer) -> Result<bool> {
        let Agent { parameters, server, .. } = self;
        server.disconnect()?;
        let Some(found) = self.data.find()? else { return Ok(false) };
        self.keep_diverged_wal(&found.wal, source)
            .context(format!("cannot save the diverged WAL in {}", parameters.work.display()))?;
        // pg_rewind needs a clean shutdown at the end of the WAL. Version 15 takes both timelines from the checkpoints.
        self.resume()?;
        if !self
            .while_recovering(|| self.replay().is_some_and(|facts| facts.replayed >= found.wal.end))
        {
            return Ok(false);
        }
        // Always asks again: if the primary was lost during the replay, this copy must stay intact for the election.
        while server.primary(&source.node)?.facts.checkpoint_timeline < source.wal.timeline() {
            std::thread::sleep(SECOND / 2);
        }
        server.sql_within(DAY, "CHECKPOINT")?;
        server.halt()?;
        if self.data.control()?.timeline != found.wal.timeline() {
            return Ok(false);
        }
        parameters.write_as_user(&parameters.work.join("incomplete"), b"")?;
        self.state.update(|state| state.integrity = Integrity::Restored)?;
        let mut command = parameters.logged(&["env", &server.options()], "pg_rewind");
        command.args([
            "--no-ensure-shutdown",
            "--source-server",
            &parameters.conninfo(&source.node),
            "-D",
        ]);
        let is_rewound =
            command.arg(&parameters.pgdata).run().is_ok() && self.data.has("backup_label");
        // These markers are copies: the primary archives their files.
        let marker = |name| self.data.path(&format!("pg_wal/archive_status/{name}.ready"));
        parameters
            .as_user("rm")
            .arg("-f")
            .args(self.data.unarchived().into_iter().map(marker))
            .run()?;
        Ok(is_rewound)
    }

    fn keep_diverged_wal(&self, own: &Wal, source: &Peer) -> Result {
        let target = self.parameters.work.join(format!("wal-{}-{}", own.timeline(), own.end));
        let directory = self.data.control()?.wal;
        let fork = own.shared_with(&source.wal.history).unwrap_or(0);
        let diverged = fork - fork % directory.segment_size..own.end;
        let mut files = directory.files().context("cannot list the WAL")?;
        files.retain(|(_, begin, _)| begin.is_none_or(|begin| diverged.contains(&begin)));
        let script = r#"test -d "$0" || { mkdir -p "$0.partial" && cp --sparse=always "$@" "$0.partial" &&
            sync "$0.partial"/* "$0.partial" && mv -T "$0.partial" "$0"; } && sync "$0/.." "$0/../..""#;
        self.parameters
            .as_user("sh")
            .args(["-c", script])
            .arg(target)
            .args(files.into_iter().map(|(.., path)| path))
            .run()
    }

    /// Leaves the old copy untouched until the new one is complete.
    fn clone_from(&self, source: &Peer) -> Result {
        let Agent { parameters, .. } = self;
        let (work, pgdata) = (&parameters.work, &parameters.pgdata);
        let (clone, attempt) = (work.join("clone"), work.join("clone-id"));
        self.server.halt()?;
        if self.lack_of_space().is_some() || attempt.exists() {
            // The last attempt may have failed for lack of space.
            self.data.remove_old_wal()?;
        }
        // A retry reuses the number, and so replaces the leftovers.
        let number = std::fs::read_to_string(&attempt).ok().and_then(|text| text.parse().ok());
        let number: i64 = number.unwrap_or(jiff::Timestamp::now().as_second());
        parameters.write_as_user(&attempt, number.to_string().as_bytes())?;
        parameters.as_user("rm").arg("-rf").arg(&clone).run()?;

        let mut command = parameters.logged(&[], "pg_basebackup");
        command
            .args(["-w", "-c", "fast", "-d", &parameters.conninfo(&source.node), "-D"])
            .arg(&clone);
        if let Some(directory) = self.state.load().and_then(|state| state.wal_directory) {
            command.arg("--waldir").arg(
                self.empty_place(
                    &pgdata
                        .join(directory)
                        .canonicalize()
                        .context("cannot find the former WAL directory")?,
                    number,
                )?,
            );
        }
        for tablespace in &source.facts.tablespaces {
            let places = [tablespace, &self.empty_place(tablespace, number)?];
            command
                .arg("-T")
                .arg(places.map(|path| path.to_string_lossy().replace('=', "\\=")).join("="));
        }
        command.run().map_err(|_| {
            failed(parameters.see_log(&format!("cannot clone the primary on {}", source.node)))
        })?;

        // An administrator may have started the old copy meanwhile.
        self.server.halt()?;
        parameters.as_user("rm").arg(attempt).run()?;
        parameters.write_as_user(&work.join("incomplete"), b"")?;
        self.state.update(|state| state.integrity = Integrity::Restored)?;
        if !self.data.is_empty() {
            parameters
                .as_user("mv")
                .args(["-T", "--backup=numbered"])
                .arg(pgdata)
                .arg(work.join("previous"))
                .run()?;
        }
        parameters.as_user("mv").arg("-T").args([&clone, pgdata]).run()?;
        parameters.as_user("sync").arg(work).args(work.parent()).run()?;
        // Otherwise a server that does not start would be cloned until the disk is full.
        self.mark_complete()?;
        self.state.inspect(&self.cluster.past()?).map(drop)
    }

    /// `directory` itself or, if the old copy uses it, a subdirectory.
    fn empty_place(&self, directory: &Path, number: i64) -> Result<PathBuf> {
        let is_ours = directory
            .file_name()
            .is_some_and(|name| name.to_string_lossy().starts_with(SUBDIRECTORY));
        let base = directory.parent().filter(|_| is_ours).unwrap_or(directory);
        let inner = base.join(format!("{SUBDIRECTORY}{number}"));
        self.parameters.as_user("rm").arg("-rf").arg(&inner).run()?;
        Ok(if is_empty(base) { base.to_owned() } else { inner })
    }
}
