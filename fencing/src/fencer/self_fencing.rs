//! Decides when waiting has proved that a target's watchdog has reset it.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_types::log::Level;

use crate::clock::Moment;
use crate::fencer::{Fencer, Timer};
use crate::name::{NodeName, OperationId};
use crate::operation::Conduct;

const NO_QUORUM: &str = "Cannot assume watchdog self-fencing: this node lacks exclusive quorum, so the target may hold quorum and keep feeding its watchdog";

/// What is known of a node's host, whether or not its fencer runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Host {
    /// It is in the cluster membership, so it is running.
    Member,
    /// It is outside the membership, where it does not feed its watchdog.
    Absent,
    /// Its watchdog may never reset it, for this reason.
    Unguarded(&'static str),
}

#[derive(Debug, Clone, Default)]
pub(super) struct Evidence {
    /// Each with the time since which it has been so.
    hosts: BTreeMap<NodeName, (Host, Duration)>,
    /// Why the nodes that `hosts` lacks are unguarded. Without it, only their fencers' presence counts.
    others: Option<&'static str>,
    lacks_quorum: bool,
    quorum_since: Duration,
    /// No wait for the watchdog of this node, or of any for `None`, ends earlier.
    earliest: BTreeMap<Option<NodeName>, Duration>,
}

impl Evidence {
    fn earliest(&self, target: &NodeName) -> Duration {
        let own = self.earliest.get(&Some(target.clone()));
        own.max(self.earliest.get(&None)).copied().unwrap_or_default()
    }

    fn objection(&self, target: &NodeName) -> Option<String> {
        let host = self.hosts.get(target).map(|(host, _)| *host);
        match host.or(self.others.map(Host::Unguarded)) {
            _ if self.lacks_quorum => Some(NO_QUORUM.to_owned()),
            Some(Host::Member) => Some(Conduct::STILL_A_MEMBER.to_owned()),
            Some(Host::Unguarded(reason)) => {
                Some(format!("Cannot assume watchdog self-fencing: {reason}"))
            }
            Some(Host::Absent) | None => None,
        }
    }
}

impl Fencer {
    /// Reports whether this node has exclusive quorum, meaning that no unreachable node can be quorate too. Only then
    /// is an unreachable node certain to have lost quorum and to be reset by its watchdog. Without exclusive quorum,
    /// watchdog fencing is not relied on, and each watchdog timeout restarts in full when quorum returns. If this is
    /// never called, the fencer assumes quorum.
    pub fn set_quorum(&mut self, now: Moment, is_held: bool) {
        let lacked = std::mem::replace(&mut self.evidence.lacks_quorum, !is_held);
        if is_held && lacked {
            self.evidence.quorum_since = now.elapsed;
            for id in Vec::from_iter(self.conducts.keys().copied()) {
                self.conducted(now, id, |conduct, view| conduct.wait_anew(view));
            }
        }
    }

    /// Replaces what is known of the hosts. `others` is the reason why all other nodes are unguarded, if they are.
    pub fn set_hosts(
        &mut self,
        now: Moment,
        hosts: impl IntoIterator<Item = (NodeName, Host)>,
        others: Option<&'static str>,
    ) {
        let dated = hosts.into_iter().map(|(name, host)| {
            let unchanged = self.evidence.hosts.get(&name).filter(|(known, _)| *known == host);
            (name, unchanged.copied().unwrap_or((host, now.elapsed)))
        });
        self.evidence.hosts = dated.collect();
        self.evidence.others = others;
    }

    /// Extends the wait for the watchdog of `target`, or of any node, until at least this time on the clock of
    /// [`Moment::elapsed`].
    pub fn await_watchdog_until(&mut self, target: Option<NodeName>, time: Duration) {
        let known = self.evidence.earliest.entry(target).or_default();
        *known = time.max(*known);
    }

    /// When the target will have been reset, if it stays absent. The time passes while the fence devices are
    /// tried, but counts only once they have failed: a watchdog pauses with its VM.
    pub(super) fn reset_time(&self, id: OperationId) -> Option<Duration> {
        let record = self.history.get(id).filter(|_| !self.evidence.lacks_quorum)?;
        let wait = self.executor.watchdog.applies(None, record.action, &record.target)?;
        let &(Host::Absent, since) = self.evidence.hosts.get(&record.target)? else { return None };
        let start = since.max(self.evidence.quorum_since).max(record.created);
        Some((start + wait.duration()).max(self.evidence.earliest(&record.target)))
    }

    /// Ends a wait for which the operation has stopped.
    pub(super) fn watchdog_expired(&mut self, now: Moment, id: OperationId) {
        let Some(target) = self.history.get(id).map(|record| &record.target) else { return };
        let until = self.reset_time(id).unwrap_or_else(|| self.evidence.earliest(target));
        if now.elapsed < until {
            let rest = until - now.elapsed;
            self.log(
                Level::Info,
                format!("Waiting {rest:.1?} longer for self-fencing: the target may have fed its watchdog for as long as it may be silent | id={}", id.short()),
            );
            self.timers.cancel(&Timer::Total(id));
            return self.timers.arm(Timer::Watchdog(id), until);
        }
        let objection = match self.executor.watchdog.covers(target) {
            true => self.evidence.objection(target),
            false => Some("Watchdog fencing was turned off during the wait".to_owned()),
        };
        self.conducted(now, id, |conduct, view| match objection {
            Some(reason) => conduct.watchdog_in_doubt(view, &reason),
            None => conduct.watchdog_expired(view),
        });
    }
}
