//! The lease under which a node feeds its watchdog while a membership forms.
//!
//! Forming one can take the whole tolerance, which may be much longer than the watchdog's timeout. A node therefore
//! keeps feeding for the tolerance after its last token, and beyond that while a quorum confirms it as a member. The
//! other nodes know when it can last have had the token, and wait for its watchdog only from the end of its lease.

use std::time::Duration;

use cluster_mailbox::internal::{LeaseState, ToController, ToFencer};
use cluster_mailbox::{NodeId, Room};
use cpg::Time;
use cpg::endpoint::Endpoint;

use super::Messaging;

/// The ping intervals for which an answer counts. On a working link, answers are at most three apart.
const ANSWER_VALIDITY: u32 = 4;
/// Spares a busy ring the work in each turn.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub(super) struct Lease {
    next_check: Time,
    /// From the token of the last quorate membership. `None` once quorum is known to be lost.
    until: Option<Time>,
    /// When the leases of all nodes outside the membership have expired.
    others_until: Time,
    /// The `Evidence::departed` that `others_until` covers.
    departed: Time,
    cut_off_since: Option<Time>,
    /// What the fencer knows: whether the lease is held, `others_until` and `cut_off_since`.
    reported: Option<(bool, Time, Option<Time>)>,
    /// What the controller knows.
    reported_tolerance: Option<Duration>,
}

impl Lease {
    pub fn subsystem_started(&mut self, room: Room) {
        match room {
            Room::Fencer => self.reported = None,
            Room::Controller => self.reported_tolerance = None,
            _ => {}
        }
        self.next_check = Time::ZERO;
    }
}

impl Messaging {
    /// Reports the lease and the tolerance to the subsystems. Call this whenever the endpoint has run.
    pub(crate) fn check_lease(&mut self, endpoint: &Endpoint, now: Time) {
        if now < self.lease.next_check {
            return;
        }
        self.lease.next_check = now + CHECK_INTERVAL;
        let (evidence, protocol) = (endpoint.evidence(), endpoint.node().protocol());
        let interval = evidence.ping_interval;
        let validity = interval * ANSWER_VALIDITY;
        // It counts from the second to last token, and an idle ring holds each.
        let term = evidence.tolerance + protocol.configuration().timing.hold * 2 + interval;

        let lease = &mut self.lease;
        let is_settled = self.membership.settled
            && protocol.ring().is_some_and(|(ring, _)| ring.sequence == self.membership.sequence);
        let mut others_until = None;
        if std::mem::replace(&mut lease.departed, evidence.departed) != evidence.departed {
            others_until = Some((evidence.departed + term).max(now + validity));
        }
        if !self.membership.quorate {
            lease.until = None;
        } else if is_settled && lease.until.replace(evidence.confirmed + term).is_none() {
            // Other nodes may have had quorum until now.
            others_until = Some(now + term);
        }
        if let Some(until) = others_until {
            // A node may notice the expiry only at its next ping.
            lease.others_until = lease.others_until.max(until + interval);
        }

        let contacts = || endpoint.contacts(validity, now);
        let votes_of = |node: NodeId| {
            self.votes.nodes().get(node.into()).map_or(0, |record| u64::from(record.votes))
        };
        let has_quorum = || {
            let confirming = contacts().filter(|contact| contact.confirms);
            let votes: u64 = confirming.map(|contact| votes_of(contact.node.into())).sum();
            votes + votes_of(self.me) >= self.votes.verdict().quorum.into()
        };
        let is_held = lease.until.is_some_and(|until| now < until || has_quorum());
        let is_cut_off = contacts().any(|contact| contact.excludes_early)
            && contacts().any(|contact| !contact.confirms)
            && !has_quorum();
        lease.cut_off_since = is_cut_off.then(|| lease.cut_off_since.unwrap_or(now));

        let state = (is_held, lease.others_until, lease.cut_off_since);
        if lease.reported.replace(state) != Some(state) && self.attached.contains(&Room::Fencer) {
            let others_expire_in = lease.others_until.since(now);
            let cut_off_for =
                lease.cut_off_since.map(|since| now.since(since) + validity + interval);
            self.notify(ToFencer::Lease(LeaseState { is_held, others_expire_in, cut_off_for }));
        }
        if self.lease.reported_tolerance.replace(evidence.tolerance) != Some(evidence.tolerance)
            && self.attached.contains(&Room::Controller)
        {
            self.notify(ToController::Tolerance(evidence.tolerance));
        }
    }
}

#[cfg(test)]
mod tests;
