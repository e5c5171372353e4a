//! Compares a copy that does not stream with the primary, and chooses how it gets there.

use std::time::Duration;

use super::rejoin::Method;
use super::{Agent, GRACE, attempt};
use crate::error::Result;
use crate::host::cluster::Attribute;
use crate::host::queries::Peer;
use crate::rules::integrity::{Found, Integrity};
use crate::rules::record::Past;

/// The timer of a replica that replays nothing, although the primary has more WAL.
pub(super) const STALL: &str = "stall";
const STALL_LIMIT: Duration = Duration::from_secs(45);

enum Relation {
    /// The primary has the same WAL, as far as both are on one timeline.
    Related,
    /// They differ within one timeline, so `pg_rewind` would not find where.
    Unrelated,
    /// The primary lacks commits that may have been acknowledged, as after the rollback of a disk.
    Ahead,
}

impl Agent<'_> {
    /// Returns what the copy now waits for.
    pub(super) fn join(&self, primary: &str) -> Result<String> {
        let wait = |reason: String| {
            self.runtime.lasting(STALL, false);
            Ok(reason)
        };
        let past = match self.cluster.past() {
            Ok(past) => past,
            Err(error) => return wait(error.reason),
        };
        // Before the query, so that a streaming copy does not seem to be ahead.
        let copy = self.state.inspect(&past)?;
        let source = match self.server.primary(primary) {
            Ok(source) => source,
            Err(error) if copy.is_some() && self.data.is_standby() => {
                return self.resume().and_then(|()| wait(error.reason));
            }
            Err(error) => return wait(error.reason),
        };
        let is_recorded = past.promotion().is_some_and(|last| {
            (last.system, last.timeline) == (source.system, source.wal.timeline())
        });
        if !is_recorded {
            return wait(format!("the server on {primary} is not the recorded primary"));
        }
        self.cluster.retract(&[Attribute::Force]);
        let rejoin = |method, cause: &str| self.begin_rejoin(method, primary, cause);
        let Some((found, integrity)) = copy else {
            return match (self.data.is_empty(), self.data.is_complete()) {
                (true, _) => rejoin(Method::Clone, "is empty"),
                (_, false) => rejoin(Method::Clone, "is partly rewound"),
                _ => rejoin(Method::Recover, "lacks its WAL"),
            };
        };
        self.check_system(found.system, source.system)?;
        let has_diverged = found.wal.shared_with(&source.wal.history) != Some(found.wal.end);
        let ask = |problem: &str| {
            let pgdata = self.parameters.pgdata.display();
            wait(format!(
                "this copy {problem} that {primary} lacks; to clone it, move {pgdata} away"
            ))
        };
        if (has_diverged || integrity == Integrity::Foreign) && self.has_served_alone(&found, &past)
        {
            return ask("has been a primary outside the cluster, and may have commits");
        }
        match self.compare(&found, integrity, &source, &past) {
            Err(error) => wait(error.reason),
            Ok(Relation::Ahead) => {
                self.state.update(|state| {
                    (state.integrity, state.is_ahead) = (Integrity::Foreign, true)
                })?;
                self.cluster.retract(&[Attribute::Score, Attribute::Standby]);
                self.server.disconnect()?;
                // It serves reads, so that its rows can be saved.
                attempt(self.resume());
                ask("may have acknowledged commits")
            }
            Ok(Relation::Unrelated) => {
                self.state.update(|state| state.integrity = Integrity::Foreign)?;
                rejoin(Method::Clone, "has other WAL than the primary on the same timeline")
            }
            _ if integrity == Integrity::Foreign => rejoin(Method::Clone, &integrity.to_string()),
            _ if has_diverged => rejoin(Method::Rewind, "has diverged from the primary"),
            _ if found.wal.end > source.wal.end => {
                self.server.disconnect()?;
                wait(format!("this copy is ahead of the primary on {primary}, which has lost WAL"))
            }
            _ if self.data.control()?.wal.segment(found.wal.end) < source.facts.oldest_segment => {
                let has_archive = !self.settings.value("restore_command")?.is_empty();
                rejoin(
                    if has_archive { Method::Recover } else { Method::Clone },
                    "needs WAL that the primary has removed",
                )
            }
            _ if self.has_stalled(&source) => {
                rejoin(Method::Clone, "cannot replay the primary's WAL")
            }
            Ok(Relation::Related) => self.attach(&source, &past, found, integrity),
        }
    }

    /// Whether the copy was run by hand, the cluster has had an outage since it last followed, and no administrator has
    /// chosen between the two histories.
    fn has_served_alone(&self, found: &Found, past: &Past) -> bool {
        past.record().zip(self.state.load()).is_some_and(|(record, state)| {
            state.by_hand
                && !record.has_given_up(&self.parameters.node)
                && record.has_had_outage(&state.history, &found.wal)
        })
    }

    fn compare(
        &self,
        found: &Found,
        integrity: Integrity,
        source: &Peer,
        past: &Past,
    ) -> Result<Relation> {
        let own = &found.wal;
        let shared = own.shared_with(&source.wal.history).unwrap_or(0).min(source.wal.end);
        // Such a copy has just voted for this primary, and commits wait for it.
        let has_voted = integrity == Integrity::Intact
            && own.timeline() < source.wal.timeline()
            && self.has_slot(source);
        let is_same = |end| self.server.has_same_wal(source, own, end);
        let is_related = if has_voted { Some(true) } else { is_same(shared)? };
        let (node, acknowledged) = (&self.parameters.node, self.state.acknowledged(own));
        let accepts_loss = self.parameters.asynchronous
            || past.record().is_some_and(|record| record.has_given_up(node));
        let is_ahead = !accepts_loss
            && (self.state.load().is_some_and(|state| state.is_ahead)
                || acknowledged > shared
                || match is_related {
                    Some(true) => false,
                    Some(false) => is_same(acknowledged)? == Some(false),
                    None => self
                        .cluster
                        .past_in_force()?
                        .record()
                        .is_some_and(|record| acknowledged > record.acknowledged_by(node)),
                });
        Ok(match (is_ahead, is_related) {
            (true, _) => Relation::Ahead,
            (false, Some(false)) => Relation::Unrelated,
            (false, _) => Relation::Related,
        })
    }

    /// A clone would not help a replica that cannot connect, or has no space.
    fn has_stalled(&self, source: &Peer) -> bool {
        // The query would delay the first commits after a failover.
        let is_late = self.runtime.age("disconnected").is_some_and(|age| age >= GRACE / 2);
        let facts = (is_late && self.parameters.rejoin).then(|| self.server.facts().ok()).flatten();
        let stuck = facts.filter(|facts| {
            facts.awaits_wal && facts.replayed < source.wal.end && self.lack_of_space().is_none()
        });
        let position = stuck.map(|facts| facts.replayed.to_string());
        self.runtime.unchanged(STALL, position.as_deref()) >= STALL_LIMIT
            && self.server.check_access(&source.node).is_ok()
    }
}
