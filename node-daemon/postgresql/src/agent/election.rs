//! Votes, and the promotion score that follows from them.

use std::collections::BTreeMap;
use std::time::Duration;

use super::promotion::ATTEMPTS;
use super::replica::MAX_LAG;
use super::{Agent, GRACE, PENDING, attempt, join};
use crate::error::{Exit, Result, failed};
use crate::host::cluster::{Attribute, Heartbeat};
use crate::host::command::{SECOND, while_advancing, within};
use crate::host::queries::Peer;
use crate::host::runtime::uptime;
use crate::host::server::Mode;
use crate::rules::election::{Decision, Election, Obstacle, Vote, Votes};
use crate::rules::facts::Facts;
use crate::rules::history::{Lsn, Wal};
use crate::rules::integrity::Integrity;
use crate::rules::record::{Past, Record, Standbys};
use crate::rules::{MIB, Node, Nodes};

/// How long a copy with a handicap leaves the promotion to others.
const LAST_RESORT: Duration = Duration::from_secs(30);
/// The timer of a copy that the votes allow to be promoted.
pub(super) const ELECTED: &str = "elected";
/// Above any replica's, because only this copy still has the rows of unlogged tables.
const RESTART_SCORE: &str = "101";

pub(super) struct Tally {
    pub votes: Votes,
    /// How many of them were cast by an agent, and not read from a server.
    pub ballots: usize,
    /// See [`Election::present`].
    present: Nodes,
    pub decision: Decision,
    /// The decision rests on the attribute `force`.
    pub is_forced: bool,
}

impl Agent<'_> {
    /// Stops streaming, and publishes what is on disk. The instance stays pending, so it also votes if its server
    /// cannot run. A copy that was a primary is left as it is.
    pub(super) fn vote(&self, past: &Past) -> Result<Option<Vote>> {
        self.runtime.set(PENDING, "")?;
        self.runtime.lasting("disconnected", false);
        self.runtime.lasting(join::STALL, false);
        if self.server.runs() {
            self.server.disconnect()?;
            let is_usable = self.data.is_standby() && self.server.is_guarded();
            if !is_usable || !self.data.control()?.unused_timelines()?.is_empty() {
                self.server.halt()?;
            }
        }
        let vote = self.state.inspect(past)?.map(|(found, integrity)| {
            if found.has_standby_signal {
                attempt(self.resume());
            }
            let wal = Wal { history: found.wal.history.recent(), ..found.wal };
            let (serves, by_hand) = (self.server.runs(), self.state.has_served_by_hand());
            let is_unknown = self.state.load().is_some_and(|state| state.is_unknown);
            Vote { system: found.system, wal, integrity, serves, by_hand, is_unknown }
        });
        self.cluster.cast(vote.as_ref()).map(|()| vote)
    }

    /// Votes before the promotion of this node or another.
    pub(super) fn vote_for(&self, candidate: &str) -> Result {
        let past = self.cluster.past()?;
        if self.vote(&past)?.is_some_and(|own| !own.serves) && candidate != self.parameters.node {
            let mut votes = Votes::new();
            within(2 * SECOND, || {
                votes = self.cluster.votes();
                // A busy cluster notifies one node at a time, so the candidate may vote only after this action.
                if !votes.contains_key(candidate) {
                    votes.extend(self.server.peer(candidate).map(vote_of));
                }
                votes.contains_key(candidate)
            });
            if votes.contains_key(candidate) {
                votes.retain(|node, _| node == candidate || *node == self.parameters.node);
            }
            self.offer_wal(&past, &votes)?;
        }
        Ok(())
    }

    /// Starts a former primary as a replica if one of these voters lacks some of its WAL.
    fn offer_wal(&self, past: &Past, votes: &Votes) -> Result {
        let Some(Some(own)) = votes.get(&self.parameters.node) else { return Ok(()) };
        let is_usable =
            |vote: &Vote| vote.system == own.system && vote.integrity != Integrity::Foreign;
        let is_needed =
            votes.values().flatten().any(|vote| is_usable(vote) && vote.wal.end < own.wal.end);
        if is_needed && is_usable(own) && !own.serves {
            self.resume()?;
            self.vote(past)?;
        }
        Ok(())
    }

    fn tally(&self, past: &Past) -> Result<Tally> {
        let Agent { parameters, cluster, .. } = self;
        let own = self.vote(past)?;
        let mut votes = cluster.votes();
        let ballots = votes.len();
        votes.insert(parameters.node.clone(), own.clone());
        let mut heartbeats = cluster.heartbeats();
        let present = present(past, &heartbeats);
        let decide = |votes: &Votes, is_forced| {
            Election { past, votes, copies: parameters.copies, present: &present }
                .decide(&parameters.node, is_forced)
        };
        let mut decision = decide(&votes, false);
        if let Some(own) = &own
            && matches!(decision, Decision::Wait(Obstacle::Missing(_) | Obstacle::TooFew { .. }))
        {
            heartbeats.retain(|node, _| !votes.contains_key(node));
            self.poll_unmanaged(heartbeats, &mut votes, &own.wal);
            decision = decide(&votes, false);
        }
        let is_forced = !matches!(decision, Decision::Promote { .. })
            && cluster.own(Attribute::Force).as_deref() == Some("true");
        if is_forced {
            decision = decide(&votes, true);
        }
        Ok(Tally { votes, ballots, present, decision, is_forced })
    }

    pub(super) fn election<'e>(&self, past: &'e Past, tally: &'e Tally) -> Election<'e> {
        let Tally { votes, present, .. } = tally;
        Election { past, votes, copies: self.parameters.copies, present }
    }

    /// Votes, and fetches the WAL that this copy lacks.
    pub(super) fn elect(&self) -> Result<(Past, Tally)> {
        let past = self.cluster.past_in_force()?;
        let mut tally = self.tally(&past)?;
        if tally.is_forced {
            self.replay_archive(&past)?;
            tally = self.tally(&past)?;
        }
        if let Decision::Fetch(node) | Decision::Promote { ahead: Some(node), .. } = &tally.decision
        {
            self.catch_up(&past, &tally, node);
            tally = self.tally(&past)?;
        }
        Ok((past, tally))
    }

    /// Asks the replicas whose agent does not run, as in maintenance. One counts if it has not restarted since its last
    /// heartbeat. It may stay connected, because a promotion begins only when the former primary is down.
    fn poll_unmanaged(&self, heartbeats: BTreeMap<Node, Heartbeat>, votes: &mut Votes, own: &Wal) {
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
                votes.extend([vote_of(peer)]);
            }
        }
    }

    /// Fetches from `first`, or else from another voter that has enough. All attempts share a quarter of the timeout.
    fn catch_up(&self, past: &Past, tally: &Tally, first: &str) {
        let election = self.election(past, tally);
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
        self.resume()?;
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
        // The absent copies may have archived commits that this one lacks.
        if tally.is_forced && self.cluster.own(Attribute::Score).is_none() {
            Exit::Failed.unless(!self.replay_archive(&past)?, "replaying the WAL archive")?;
            tally = self.tally(&past)?;
        }
        // The copy that is ahead gets the first chance, but a constraint may rule it out.
        if let (Decision::Fetch(node), true) = (&tally.decision, vacancy >= SECOND) {
            self.catch_up(&past, &tally, node);
            tally = self.tally(&past)?;
        }
        // The scheduler has had time to choose this copy, so a constraint may rule it out.
        let has_waited =
            self.runtime.lasting(ELECTED, permit(&tally.decision).is_ok()) >= GRACE / 2;
        if has_waited {
            self.offer_wal(&past, &tally.votes)?;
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
        if let Decision::Wait(
            obstacle @ (Obstacle::Missing(_)
            | Obstacle::NotIntact(_)
            | Obstacle::Unverified
            | Obstacle::Outdated { .. }),
        ) = &tally.decision
        {
            return Err(failed(format!(
                "{obstacle}; bring another copy online, or accept the loss with {}-force",
                self.parameters.name
            )));
        }
        let (_, is_behind) = permit(&tally.decision)?;
        if !has_waited && let Some(node) = self.awaited_primary(&past, &tally.votes) {
            return Err(failed(format!(
                "{node} would keep its unlogged tables, so it comes first"
            )));
        }
        let score = self.readiness(own, vacancy)?;
        match self.handicap(false) {
            Some(reason) if vacancy < LAST_RESORT => Err(failed(reason)),
            Some(_) => self.hold_after_failure(false).map_or(Ok("1"), |reason| Err(failed(reason))),
            None if is_behind && matches!(score, "100" | RESTART_SCORE) => Ok("50"),
            None => Ok(score),
        }
    }

    /// The last primary, if it has stopped cleanly and this copy is starting too. After a failure or in a switchover, a
    /// replica still has its score.
    fn awaited_primary<'p>(&self, past: &'p Past, votes: &Votes) -> Option<&'p Node> {
        let has_stopped = |record: &&Record| {
            record.is_closed() || matches!(record.quorum.standbys, Standbys::Asynchronous { .. })
        };
        let record = past.record().filter(has_stopped)?;
        let primary = &record.quorum.primary;
        let may_restart = votes.get(primary).is_none_or(|vote| {
            vote.as_ref().is_some_and(|vote| !vote.serves && vote.integrity == Integrity::Intact)
        });
        let is_starting = || self.cluster.own(Attribute::Score).is_none();
        (*primary != self.parameters.node && may_restart && is_starting()).then_some(primary)
    }

    /// The score of a copy that can be promoted in time. A crash recovery can outlast any timeout, so it comes first.
    fn readiness(&self, own: &Vote, vacancy: Duration) -> Result<&'static str> {
        if !self.data.is_standby() {
            if self.data.control()?.is_shut_down {
                return Ok(RESTART_SCORE);
            }
            self.resume()?;
        }
        within(2 * SECOND, || !self.server.is_starting());
        self.server.require_running()?;
        if self.server.is_starting() {
            let is_ready = vacancy >= GRACE / 2 && self.has_replayed_while_closed(own.wal.end)?;
            return Exit::Failed.unless(is_ready, "replaying WAL").map(|()| "10");
        }
        let facts = self.server.facts()?;
        let lag = own.wal.end.saturating_sub(facts.replayed);
        if lag > MAX_LAG {
            self.server.unblock_replay(&facts)?;
            return Err(failed("replaying WAL"));
        }
        Ok(self.score(&facts, lag))
    }

    /// A standby never accepts queries if its WAL ends in a transaction with many subtransactions.
    fn has_replayed_while_closed(&self, end: Lsn) -> Result<bool> {
        let control = self.data.control()?;
        let is_near = match self.server.replayed_segment() {
            Some(begin) => end.saturating_sub(begin) <= control.wal.segment_size,
            None => self.settings.value("update_process_title")? == "off",
        };
        Ok(control.is_in_archive_recovery && is_near)
    }

    /// Why another copy should be promoted instead.
    pub(super) fn handicap(&self, has_primary: bool) -> Option<String> {
        self.hold_after_failure(has_primary).or_else(|| self.lack_of_space())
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
}

fn vote_of(peer: Peer) -> (Node, Option<Vote>) {
    let Peer { node, system, wal, .. } = peer;
    let integrity = Integrity::Intact;
    (node, Some(Vote { system, wal, integrity, serves: true, by_hand: false, is_unknown: false }))
}

/// See [`Election::present`].
pub(super) fn present(past: &Past, heartbeats: &BTreeMap<Node, Heartbeat>) -> Nodes {
    let timeline = past.promotion().map_or(0, |last| last.timeline);
    let current = heartbeats.iter().filter(|(_, heartbeat)| heartbeat.timeline >= timeline);
    current.map(|(node, _)| node.clone()).collect()
}

/// The limit of the acknowledged commits, and whether another copy is ahead.
pub(super) fn permit(decision: &Decision) -> Result<(Option<Lsn>, bool)> {
    match decision {
        Decision::Promote { acknowledged, ahead } => Ok((*acknowledged, ahead.is_some())),
        Decision::Fetch(node) => {
            Err(failed(format!("{node} has later WAL, which this copy has yet to fetch")))
        }
        Decision::Wait(obstacle) => Err(failed(obstacle.to_string())),
    }
}
