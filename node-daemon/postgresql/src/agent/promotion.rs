//! The promotion.

use std::cmp::Ordering;
use std::time::{Duration, Instant};

use super::election::{Tally, permit};
use super::primary::intact_voters;
use super::{Agent, PENDING, archive, attempt};
use crate::error::{Exit, Result, failed};
use crate::host::cluster::{Attribute, PRIMARY_SCORE};
use crate::host::command::{Run, SECOND, in_parallel, within};
use crate::host::runtime::uptime;
use crate::parameters::meta;
use crate::rules::election::Decision;
use crate::rules::facts::Facts;
use crate::rules::history::{Lsn, format_lsn};
use crate::rules::integrity::Found;
use crate::rules::record::{Past, Record};
use crate::rules::{Limit, Nodes, listed};

pub const JOB: &str = "checkpoint";
/// `COUNT UPTIME`: the promotions since the last successful one, and when the last of them ended.
pub const ATTEMPTS: &str = "promotions";

impl Agent<'_> {
    fn attempts(&self) -> Option<(u32, Duration)> {
        let text = self.runtime.get(ATTEMPTS)?;
        let (count, ended) = text.split_once(' ')?;
        Some((count.parse().ok()?, Duration::from_secs(ended.parse().ok()?)))
    }

    /// The pause is longer while another copy serves, because a preference for this node would interrupt that.
    pub(super) fn hold_after_failure(&self, has_primary: bool) -> Option<String> {
        let (count, ended) = self.attempts()?;
        let seconds = if has_primary { 150 << (2 * count.min(5)) } else { 5 << count.min(4) };
        (uptime() < ended + seconds * SECOND).then(|| {
            let path = self.parameters.run.join(ATTEMPTS);
            format!("its promotion failed, so it is no candidate for {seconds} s, or until {} is deleted", path.display())
        })
    }

    pub(super) fn promote(&self) -> Result {
        if self.server.runs() && !self.data.is_standby() {
            return self.confirm_primary();
        }
        // Noted in advance, in case the action times out.
        let count = self.attempts().map_or(1, |(count, _)| count.saturating_add(1));
        let note =
            |ended: Duration| self.runtime.set(ATTEMPTS, &format!("{count} {}", ended.as_secs()));
        let result = self.prepare().and_then(|(past, tally)| {
            if let Decision::Wait(obstacle) = &tally.decision {
                return Err(failed(obstacle.to_string()));
            }
            note(uptime() + self.parameters.timeout)?;
            self.take_over(&past, &tally).inspect_err(|_| attempt(note(uptime())))
        });
        self.cluster.report(Attribute::Score, result.is_ok().then_some(PRIMARY_SCORE));
        result?;
        self.runtime.clear(ATTEMPTS);
        self.runtime.reset_timers();
        use Attribute::{Force, Lag, Summary, Waiting};
        self.cluster.retract(&[Lag, Waiting, Force, Summary]);
        // A rewind needs a checkpoint on the new timeline, and PostgreSQL would spread it over minutes.
        attempt(self.runtime.spawn(JOB, &[]));
        Ok(())
    }

    fn prepare(&self) -> Result<(Past, Tally)> {
        self.parameters.validate_clone()?;
        self.cancel_rejoin()?;
        self.runtime.cancel(archive::JOB);
        self.elect()
    }

    /// `None` for a standby that stays closed. PostgreSQL then replays the rest as part of the promotion.
    fn finish_replay(&self, end: Lsn) -> Result<Option<Facts>> {
        let (mut facts, mut closed) = (None, None);
        let is_ready = within(self.parameters.timeout / 3, || {
            facts = self.replay();
            let is_closed = || {
                self.server.is_starting()
                    && self.data.control().is_ok_and(|control| control.is_in_archive_recovery)
            };
            closed = (facts.is_none() && is_closed()).then(|| closed.unwrap_or_else(Instant::now));
            facts.as_ref().is_some_and(|facts| facts.replayed == end)
                || closed.is_some_and(|since| since.elapsed() >= 2 * SECOND)
        });
        let problem = format!("the replay has not reached {}, the end of the WAL", format_lsn(end));
        Exit::Failed.unless(is_ready, self.parameters.see_log(&problem)).map(|()| facts)
    }

    /// Whether the copy can continue its timeline, as after any clean restart of PostgreSQL. It must be the cluster's
    /// last primary, or one that the cluster adopts. `stored` is any record of its database.
    fn may_restart(
        &self,
        past: &Past,
        tally: &Tally,
        found: &Found,
        stored: Option<&Record>,
    ) -> Result<bool> {
        let timeline = found.wal.timeline();
        let is_last = match stored.map(|record| record.history.timeline().cmp(&timeline)) {
            None | Some(Ordering::Less) => true,
            Some(Ordering::Equal) => past.has_primary(&self.parameters.node),
            Some(Ordering::Greater) => false,
        };
        let mut copies = tally.votes.values().flatten().filter(|vote| vote.system == found.system);
        Ok(is_last
            && !(tally.is_forced || found.has_standby_signal || found.has_backup_label)
            && !self.data.has("recovery.signal")
            && copies.all(|vote| (vote.wal.timeline(), vote.wal.end) <= (timeline, found.wal.end))
            && self.data.control()?.is_clean_primary
            && !self.has_archived_beyond(&found.wal)?)
    }

    /// The limits of the last run. One falls only if every copy answers, and no further than all their files agree.
    fn limits(&self, nodes: &Nodes) -> Result<Vec<Limit>> {
        let mut limits = self.data.control()?.limits;
        let is_lowered = |(name, last): &Limit| {
            self.settings
                .value(name)
                .is_ok_and(|value| value.parse().is_ok_and(|value: u64| value < *last))
        };
        let others = Vec::from_iter(nodes.iter().filter(|node| **node != self.parameters.node));
        let mut peers = Vec::new();
        let have_answered = || {
            peers = in_parallel(&others, |node| self.server.peer(node).ok());
            peers.iter().flatten().count() + 1 >= self.parameters.copies
        };
        // The replicas may still be starting.
        if in_parallel(&limits, is_lowered).contains(&true) && within(3 * SECOND, have_answered) {
            for (name, value) in &mut limits {
                let wanted = peers.iter().flatten().filter_map(|peer| peer.facts.limits.get(name));
                *value = (*value).min(wanted.copied().max().unwrap_or(0));
            }
        }
        Ok(limits)
    }

    fn take_over(&self, past: &Past, tally: &Tally) -> Result {
        let Agent { parameters, server, .. } = self;
        let (acknowledged, _) = permit(&tally.decision)?;
        let election = self.election(past, tally);
        let found = self.data.find()?.ok_or_else(|| failed("the WAL is unreadable"))?;
        let stored = past.record().cloned().or_else(|| self.cluster.stored_record().ok()?);
        let stored = stored.filter(|record| record.system == found.system);
        let mut admitted = Nodes::from_iter(intact_voters(&tally.votes));
        admitted.retain(|node| *node != parameters.node && !election.is_unverified(node));
        let restarts = self.may_restart(past, tally, &found, stored.as_ref())?;
        let (mut facts, mut timeline) = (None, found.wal.timeline());
        if !restarts {
            self.resume()?;
            let replayed = self.finish_replay(found.wal.end)?;
            facts = replayed.map(|facts| self.drop_slots(&facts, &admitted)).transpose()?;
            let copies = tally.votes.values().flatten().filter(|vote| vote.system == found.system);
            let used = copies
                .map(|vote| vote.wal.timeline())
                .chain(past.promotion().map(|last| last.timeline))
                .chain(stored.map(|record| record.history.timeline()));
            timeline = used.max().unwrap_or(0).saturating_add(1);
            if facts.as_ref().is_none_or(|facts| facts.has_archive) {
                timeline = self.free_timeline(timeline);
            }
        }
        let mixed = past.may_be_mixed() && tally.ballots < parameters.copies;
        let mut unmanaged =
            past.record().map(|record| record.unmanaged.clone()).unwrap_or_default();
        unmanaged.retain(|name| !tally.votes.contains_key(name));
        let (names, commit) = match &facts {
            Some(facts) => {
                (facts.standby_names.clone(), facts.setting("synchronous_commit").into())
            }
            None => (
                self.settings.value("synchronous_standby_names")?.into(),
                self.settings.value("synchronous_commit")?,
            ),
        };
        // Without queries, no replica is locked out before the first monitor.
        let standbys = (!mixed && facts.is_some()).then(|| &admitted | &unmanaged);
        let quorum =
            self.quorum((&names, names.acknowledgements(&commit)), past, standbys.as_ref());
        let record = election.record((found.system, &found.wal), acknowledged, timeline, quorum);
        let nodes =
            Nodes::from_iter(meta("notify_all_uname").split_whitespace().map(str::to_owned));
        let mut unverified = nodes.clone();
        unverified.retain(|node| {
            let has_missed = tally.is_forced && !tally.votes.contains_key(node);
            *node != parameters.node && (has_missed || election.is_unverified(node))
        });
        let record = Record {
            mixed,
            unmanaged,
            listed: names.names,
            forced: tally.is_forced,
            unverified,
            ..record
        };

        self.cluster.retract_vote()?;
        self.cluster.store(&record, past)?;
        self.send_heartbeat(timeline, true);
        self.state.trust(&found, &record.history, true)?;
        let voters = listed(tally.votes.keys());
        parameters.log(&format!(
            "promoting to timeline {timeline} at {}, with the votes of {voters}",
            format_lsn(found.wal.end)
        ));
        self.runtime.clear(PENDING);
        self.runtime.set(archive::GAPS, "")?;
        let begin = || {
            if restarts {
                return server.launch_writable(&self.limits(&nodes)?);
            }
            if let Some(facts) = &facts {
                let known = past.record().map(Record::copies).unwrap_or_default();
                attempt(self.create_slots(facts, &admitted, &(&known & &nodes)));
            }
            self.data.write_histories(found.wal.timeline() + 1..timeline, &record.history)?;
            self.data.make_standby()?;
            parameters
                .tool("pg_ctl")
                .args(["promote", "-s", "-W", "-D"])
                .arg(&parameters.pgdata)
                .run()
        };
        begin().and_then(|()| self.await_writes(&record)).inspect_err(|_| attempt(server.halt()))
    }

    fn await_writes(&self, record: &Record) -> Result {
        let Agent { parameters, server, .. } = self;
        let is_writable = || {
            !self.data.is_standby()
                && server.sql("SELECT pg_is_in_recovery()").is_ok_and(|answer| answer == "f")
        };
        let has_ended = within(parameters.timeout, || !server.runs() || is_writable());
        Exit::Failed.unless(
            has_ended && server.runs(),
            parameters.see_log("PostgreSQL has not become writable"),
        )?;
        // No replica follows before this action has succeeded.
        let is_as_recorded =
            self.data.find()?.is_some_and(|found| found.wal.history.includes(&record.history));
        Exit::Failed.unless(
            is_as_recorded,
            "PostgreSQL has begun another timeline than the recorded one",
        )?;
        self.note_primary()
    }
}
