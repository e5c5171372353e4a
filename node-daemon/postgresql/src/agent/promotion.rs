//! Votes, promotion scores and the promotion itself.

use std::time::Duration;

use super::primary::intact_voters;
use super::replica::MAX_LAG;
use super::{Agent, GRACE, PENDING, archive, attempt};
use crate::error::{Exit, Result, failed};
use crate::host::cluster::{Attribute, PRIMARY_SCORE};
use crate::host::command::{Run, SECOND, while_advancing, within};
use crate::host::runtime::uptime;
use crate::host::server::Mode;
use crate::rules::election::{Decision, Election, Obstacle, Vote, Votes};
use crate::rules::facts::Facts;
use crate::rules::history::{Lsn, Wal, format_lsn};
use crate::rules::integrity::Integrity;
use crate::rules::record::{Past, Record};
use crate::rules::{MIB, Nodes, listed};

pub const JOB: &str = "checkpoint";
/// `COUNT UPTIME`: the promotions since the last successful one, and when the last of them ended.
const ATTEMPTS: &str = "promotions";
/// How long a copy with a handicap leaves the promotion to others.
const LAST_RESORT: Duration = Duration::from_secs(30);

struct Tally {
    votes: Votes,
    /// How many of them this version has cast.
    ballots: usize,
    decision: Decision,
}

impl Agent<'_> {
    /// Stops streaming, and publishes what is on disk. The instance stays pending, so it also votes if its server
    /// cannot run.
    pub(super) fn vote(&self, past: &Past) -> Result<Option<Vote>> {
        self.runtime.set(PENDING, "")?;
        self.runtime.lasting("disconnected", false);
        if self.server.runs() {
            self.server.disconnect()?;
            let is_usable = self.data.is_standby() && self.server.is_guarded();
            if !is_usable || !self.data.control()?.unused_timelines()?.is_empty() {
                self.server.halt()?;
            }
        }
        let vote = self.state.inspect(past)?.map(|(found, integrity)| {
            attempt(self.resume());
            let wal = Wal { history: found.wal.history.recent(), ..found.wal };
            Vote { system: found.system, wal, integrity, serves: self.server.runs() }
        });
        self.cluster.cast(vote.as_ref()).map(|()| vote)
    }

    fn tally(&self, past: &Past) -> Result<Tally> {
        let Agent { parameters, cluster, .. } = self;
        let own = self.vote(past)?;
        let (mut votes, mut ballots) = (cluster.legacy_votes(past), cluster.ballots());
        ballots.insert(parameters.node.clone(), own.clone());
        votes.extend(ballots.clone());
        let decide = |votes: &Votes, is_forced| {
            Election { past, votes, copies: parameters.copies }.decide(&parameters.node, is_forced)
        };
        let mut decision = decide(&votes, false);
        if let (Decision::Wait(Obstacle::Missing(_) | Obstacle::TooFew { .. }), Some(own)) =
            (&decision, &own)
        {
            self.poll_unmanaged(&mut votes, &own.wal);
        }
        if !matches!(decision, Decision::Promote { .. }) {
            decision = decide(&votes, cluster.own(Attribute::Force).as_deref() == Some("true"));
        }
        Ok(Tally { votes, ballots: ballots.len(), decision })
    }

    /// Asks the replicas whose agent does not run, as in maintenance. One counts if it has not restarted since its last
    /// heartbeat. It may stay connected, because a promotion begins only when the former primary is down.
    fn poll_unmanaged(&self, votes: &mut Votes, own: &Wal) {
        let mut heartbeats = self.cluster.heartbeats();
        heartbeats.retain(|node, _| !votes.contains_key(node));
        for (node, heartbeat) in heartbeats {
            let Ok(mut peer) = self.server.peer(&node) else { continue };
            let sends_all = peer.facts.received.is_some_and(|received| received <= peer.wal.end);
            if peer.facts.is_replica
                && sends_all
                && peer.facts.started == heartbeat.started
                && peer.wal.timeline() <= heartbeat.timeline
            {
                // Its position can be inside a record, of which this copy has received as much.
                if own.timeline() == peer.wal.timeline()
                    && self.server.facts().is_ok_and(|facts| facts.flushed >= peer.wal.end)
                {
                    peer.wal.end = peer.wal.end.min(own.end);
                }
                votes.insert(
                    node,
                    Some(Vote {
                        system: peer.system,
                        wal: peer.wal,
                        integrity: Integrity::Intact,
                        serves: true,
                    }),
                );
            }
        }
    }

    /// Fetches from `first`, or else from another voter that has enough. All attempts share a quarter of the timeout.
    fn catch_up(&self, past: &Past, tally: &Tally, first: &str) {
        let election = Election { past, votes: &tally.votes, copies: self.parameters.copies };
        let deadline = uptime() + self.parameters.timeout / 4;
        for source in election.sources_in_turn(&self.parameters.node, first) {
            let Some(left) = deadline.checked_sub(uptime()) else { return };
            match self.fetch(tally, &source, left) {
                Ok(()) => return,
                Err(error) => eprintln!("failed to fetch WAL from {source}: {error}"),
            }
        }
    }

    /// Streams from another voter for as long as that makes progress.
    fn fetch(&self, tally: &Tally, node: &str, timeout: Duration) -> Result {
        let wal = |node: &str| tally.votes.get(node).and_then(Option::as_ref).map(|vote| &vote.wal);
        let (Some(own), Some(target)) = (wal(&self.parameters.node), wal(node)) else {
            return Ok(());
        };
        let mut source = self.server.peer(node);
        within(timeout / 4, || {
            source.is_ok() || {
                source = self.server.peer(node);
                false
            }
        });
        let source = source?;
        Exit::Failed.unless(
            own.shared_with(&source.wal.history) == Some(own.end),
            "the copies have diverged",
        )?;
        self.connect(&source, own, Mode::Unverified)?;
        // Longer than the default `wal_retrieve_retry_interval`.
        while_advancing(timeout, 6 * SECOND, || match self.replay() {
            Some(facts) => (facts.flushed < target.end).then_some(facts.flushed + facts.replayed),
            None => Some(0),
        });
        Ok(())
    }

    /// Keeps the replay going. The server exits if it meets a higher limit before it is consistent.
    pub(super) fn replay(&self) -> Option<Facts> {
        if !self.server.runs() {
            attempt(self.server.launch(self.server.upstream().as_ref(), None));
        }
        self.server.facts().ok().inspect(|facts| attempt(self.server.unblock_replay(facts)))
    }

    /// Sets the score if a promotion would succeed. Returns what the copy waits for.
    pub(super) fn stand_for_election(&self, vacancy: Duration) -> Result<String> {
        let candidacy = self.candidacy(vacancy);
        // At first the other votes are still missing, and the scheduler may already have chosen this copy.
        if vacancy >= GRACE / 2 || self.cluster.own(Attribute::Score).is_none() {
            self.cluster.report(Attribute::Score, candidacy.as_ref().ok().copied());
        }
        Ok(candidacy.map_or_else(|error| error.reason, |_| "ready to be promoted".to_owned()))
    }

    fn candidacy(&self, vacancy: Duration) -> Result<&'static str> {
        let past = self.cluster.past_in_force()?;
        let mut tally = self.tally(&past)?;
        // The copy that is ahead gets the first chance, but a constraint may rule it out.
        if let (Decision::Fetch(node), true) = (&tally.decision, vacancy >= SECOND) {
            self.catch_up(&past, &tally, node);
            tally = self.tally(&past)?;
        }
        let Some(Some(own)) = tally.votes.get(&self.parameters.node) else {
            return Err(
                match tally.votes.values().filter(|vote| vote.is_none()).count()
                    >= self.parameters.copies
                {
                    true => failed(format!(
                        "no node has a database in {}",
                        self.parameters.pgdata.display()
                    )),
                    false => failed("no primary to clone"),
                },
            );
        };
        if let Decision::Wait(obstacle @ (Obstacle::Missing(_) | Obstacle::NotIntact(_))) =
            &tally.decision
        {
            return Err(failed(format!(
                "{obstacle}; {}-force accepts the loss",
                self.parameters.name
            )));
        }
        let (_, is_behind) = permit(&tally.decision)?;
        within(2 * SECOND, || !self.server.is_starting());
        self.server.require_running()?;
        Exit::Failed.unless(!self.server.is_starting(), "replaying WAL")?;
        let facts = self.server.facts()?;
        let lag = own.wal.end.saturating_sub(facts.replayed);
        if lag > MAX_LAG {
            self.server.unblock_replay(&facts)?;
            return Err(failed("replaying WAL"));
        }
        match self.handicap(&facts, false) {
            Some(reason) if vacancy < LAST_RESORT => Err(failed(reason)),
            Some(_) => self.hold_after_failure(false).map_or(Ok("1"), |reason| Err(failed(reason))),
            None if is_behind => Ok("50"),
            None => Ok(self.score(&facts, lag)),
        }
    }

    /// Why another copy should be promoted instead.
    pub(super) fn handicap(&self, facts: &Facts, has_primary: bool) -> Option<String> {
        let delay = || facts.is_delayed().then(|| "its replay is delayed".to_owned());
        self.hold_after_failure(has_primary).or_else(|| self.lack_of_space()).or_else(delay)
    }

    pub(super) fn score(&self, facts: &Facts, lag: u64) -> &'static str {
        let is_slow = lag > 16 * MIB || facts.is_paused || facts.has_conflict;
        let is_unsafe = facts.asynchrony().is_some() && !self.parameters.asynchronous;
        if is_unsafe || facts.is_read_only() || self.runtime.has(ATTEMPTS) {
            "10"
        } else if is_slow {
            "50"
        } else {
            "100"
        }
    }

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
        let result = self.elect().and_then(|(past, tally)| {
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
        use Attribute::{Force, Lag, Standby, Summary, Waiting};
        self.cluster.retract(&[Lag, Waiting, Force, Standby, Summary]);
        // A rewind needs a checkpoint on the new timeline, and PostgreSQL would spread it over minutes.
        attempt(self.runtime.spawn(JOB, &[]));
        Ok(())
    }

    fn elect(&self) -> Result<(Past, Tally)> {
        self.parameters.validate_clone()?;
        self.cancel_rejoin()?;
        self.runtime.cancel(archive::JOB);
        let past = self.cluster.past_in_force()?;
        let mut tally = self.tally(&past)?;
        if let Decision::Fetch(node) | Decision::Promote { ahead: Some(node), .. } = &tally.decision
        {
            self.catch_up(&past, &tally, node);
            tally = self.tally(&past)?;
        }
        Ok((past, tally))
    }

    fn take_over(&self, past: &Past, tally: &Tally) -> Result {
        let Agent { parameters, server, .. } = self;
        let (acknowledged, _) = permit(&tally.decision)?;
        server.require_running()?;
        let found = self.data.find()?.ok_or_else(|| failed("the WAL is unreadable"))?;
        let mut facts = None;
        within(parameters.timeout / 3, || {
            facts = self.replay().filter(|facts| facts.replayed == found.wal.end);
            facts.is_some()
        });
        let facts = facts.ok_or_else(|| {
            failed(parameters.see_log(&format!(
                "the replay has not reached {}, the end of the WAL",
                format_lsn(found.wal.end)
            )))
        })?;

        let mut admitted = Nodes::from_iter(intact_voters(&tally.votes));
        admitted.remove(&parameters.node);
        let facts = self.drop_slots(&facts, &admitted)?;
        let stored = self
            .cluster
            .stored_record()
            .ok()
            .flatten()
            .filter(|record| record.system == found.system);
        let used = tally
            .votes
            .values()
            .flatten()
            .filter(|vote| vote.system == found.system)
            .map(|vote| vote.wal.timeline());
        let used = used
            .chain(past.promotion().map(|last| last.timeline))
            .chain(stored.map(|record| record.history.timeline()));
        let timeline = self.free_timeline(used.max().unwrap_or(0).saturating_add(1));
        let mixed = past.may_be_mixed() && tally.ballots < parameters.copies;
        let mut unmanaged =
            past.record().map(|record| record.unmanaged.clone()).unwrap_or_default();
        unmanaged.retain(|name| !tally.votes.contains_key(name));
        let quorum = self.quorum(&facts, past, (!mixed).then_some(&(&admitted | &unmanaged)));
        let record = match past.record().zip(acknowledged) {
            Some((record, acknowledged)) => {
                record.promoted(&found.wal, timeline, acknowledged, quorum)
            }
            None => Record::first(found.system, found.wal.fork(timeline), quorum),
        };
        let record =
            Record { mixed, unmanaged, listed: facts.standby_names.names.clone(), ..record };

        self.cluster.retract_vote()?;
        self.cluster.store(&record, past)?;
        self.state.trust(&found, &record.history, true)?;
        let voters = listed(tally.votes.keys());
        parameters.log(&format!(
            "promoting to timeline {timeline} at {}, with the votes of {voters}",
            format_lsn(found.wal.end)
        ));
        let expected = past.record().map(|record| record.quorum.members()).unwrap_or_default();
        attempt(self.create_slots(&facts, &admitted, &expected));
        self.data.write_histories(found.wal.timeline() + 1..timeline, &record.history)?;
        self.runtime.clear(PENDING);
        self.end_recovery(&record).inspect_err(|_| attempt(server.halt()))
    }

    fn end_recovery(&self, record: &Record) -> Result {
        let Agent { parameters, server, .. } = self;
        let wait = || {
            let is_writable = || {
                !self.data.is_standby()
                    && server.sql("SELECT pg_is_in_recovery()").is_ok_and(|answer| answer == "f")
            };
            let has_ended = within(parameters.timeout, || !server.runs() || is_writable());
            Exit::Failed.unless(
                has_ended && server.runs(),
                parameters.see_log("PostgreSQL has not left recovery"),
            )
        };
        parameters
            .tool("pg_ctl")
            .args(["promote", "-s", "-W", "-D"])
            .arg(&parameters.pgdata)
            .run()?;
        wait()?;
        // No replica follows before this action has succeeded.
        let is_as_recorded =
            self.data.find()?.is_some_and(|found| found.wal.history.includes(&record.history));
        Exit::Failed.unless(
            is_as_recorded,
            "PostgreSQL has begun another timeline than the recorded one",
        )?;
        // Only a primary can lower its limits to the configured ones.
        if server.has_option("--max_") {
            server.halt()?;
            server.spawn(&[])?;
            wait()?;
        }
        self.note_primary()
    }
}

/// The limit of the acknowledged commits, and whether another copy is ahead.
fn permit(decision: &Decision) -> Result<(Option<Lsn>, bool)> {
    match decision {
        Decision::Promote { acknowledged, ahead } => Ok((*acknowledged, ahead.is_some())),
        Decision::Fetch(node) => {
            Err(failed(format!("{node} has later WAL, which this copy has yet to fetch")))
        }
        Decision::Wait(obstacle) => Err(failed(obstacle.to_string())),
    }
}
