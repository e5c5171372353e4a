//! The demotion and the stop. Both leave the last primary's data directory as a primary's.

use std::time::{Duration, Instant};

use super::election::present;
use super::primary::CONFIRMED;
use super::{Agent, PENDING, archive, attempt, checks, rejoin, replica};
use crate::error::Result;
use crate::host::cluster::Attribute;
use crate::host::command::{TIMED_OUT, while_advancing};
use crate::parameters::meta;
use crate::rules::integrity::Integrity;
use crate::rules::record::Past;

/// The primary was working when it was demoted, so even a shutdown that is cut short is no crash.
pub(super) const PLANNED: &str = "planned";
/// How long a shutdown waits for replicas that receive nothing.
const STALL: Duration = Duration::from_secs(3);

impl Agent<'_> {
    pub(super) fn demote(&self) -> Result {
        // No file proves that a running server is not writable.
        if self.server.has_processes() {
            let started = Instant::now();
            // Shortens the shutdown, while clients can still write.
            match self.server.sql_within(self.parameters.timeout / 6, "CHECKPOINT") {
                Err(error) if error.reason != TIMED_OUT => eprintln!("{error}"),
                _ => self.runtime.set(PLANNED, "")?,
            }
            self.shut_down(started)?;
            self.runtime.set(PENDING, "")?;
            // Otherwise it votes when it is notified of the promotion.
            if meta("notify_promote_uname").is_empty() {
                attempt(self.cluster.past().and_then(|past| self.vote(&past)));
            }
        }
        self.runtime.reset_timers();
        use Attribute::{Holds, Outage, Score, Summary};
        self.cluster.retract(&[Score, Summary, Outage, Holds]);
        Ok(())
    }

    pub(super) fn stop(&self) -> Result {
        for job in [rejoin::JOB, archive::JOB, checks::JOB] {
            self.runtime.cancel(job);
        }
        let was_started = self.server.runs() || self.runtime.has(PENDING);
        let started = Instant::now();
        self.shut_down(started)?;
        for flag in [PENDING, checks::ACCESS, replica::TARGET] {
            self.runtime.clear(flag);
        }
        self.runtime.reset_timers();
        use Attribute::{Ballot, Holds, Lag, Needs, Outage, Score, Standby, Summary, Waiting};
        self.cluster.retract(&[Ballot, Score, Lag, Waiting, Summary, Outage, Needs, Holds]);
        if !self.is_sole_candidate() {
            self.cluster.retract(&[Standby]);
        }
        if !was_started {
            return Ok(());
        }
        attempt(self.close_quorum());
        attempt(self.cluster.past().and_then(|past| self.state.note_stop(&past)));
        if !self.state.is_current() {
            return Ok(());
        }
        let successor = meta("notify_promote_uname");
        if !successor.is_empty() && successor != self.parameters.node {
            // A stopped instance does not learn of that promotion, and a start by hand must not make it writable.
            attempt(self.data.make_standby());
        } else if successor.is_empty() {
            // A stop that times out gets the node fenced.
            attempt(self.archive_leftovers(
                (self.parameters.timeout / 3).saturating_sub(started.elapsed()),
            ));
        }
        Ok(())
    }

    /// Lets a primary send its WAL until one replica has all of it, within two thirds of the action's timeout.
    fn shut_down(&self, started: Instant) -> Result {
        self.server.halt_after(|| {
            let Some(control) = self.data.control().ok().filter(|_| !self.data.is_standby()) else {
                return;
            };
            let mut replicas = self.cluster.heartbeats();
            replicas.remove(&self.parameters.node);
            let received = || {
                let peers = replicas.keys().filter_map(|node| self.server.peer(node).ok());
                peers.map(|peer| peer.wal.end).max()
            };
            let left = (self.parameters.timeout * 2 / 3).saturating_sub(started.elapsed());
            while_advancing(left, STALL, || {
                self.server.is_sending().then(received)?.filter(|end| *end <= control.checkpoint)
            });
        })
    }

    /// Whether this is the only copy that could take over alone. No other can then do so unnoticed, so the heartbeat
    /// may outlast a restart of the resource.
    fn is_sole_candidate(&self) -> bool {
        let is_alone = |past: Past| {
            present(&past, &self.cluster.heartbeats()).iter().eq([&self.parameters.node])
        };
        self.cluster.other_primary().is_none()
            && self.cluster.past().is_ok_and(is_alone)
            && self.cluster.require_quorum().is_ok()
    }

    /// For the stop of an instance that has been the primary. No promotion runs at the same time.
    fn close_quorum(&self) -> Result {
        if !self.runtime.has(CONFIRMED) {
            return Ok(());
        }
        self.runtime.clear(CONFIRMED);
        let past = self.cluster.past_in_force()?;
        if let Some(mut record) =
            past.record().filter(|_| past.has_primary(&self.parameters.node)).cloned()
            && let Some((found, Integrity::Intact)) = self.state.inspect(&past)?
            && found.wal.timeline() == record.history.timeline()
        {
            let is_planned = self.runtime.has(PLANNED) || self.data.control()?.is_shut_down;
            record.close(found.wal.end, is_planned);
            self.cluster.require_quorum()?;
            self.cluster.store(&record, &past)?;
        }
        Ok(())
    }
}
