//! The lease under which a node feeds its watchdog while a membership forms.
//!
//! Forming one can take the whole tolerance, which may be much longer than the watchdog's timeout. A node therefore
//! keeps feeding for the tolerance after its last token, and beyond that while a quorum confirms it as a member. The
//! other nodes know when it can last have had the token, and wait for its watchdog only from the end of its lease.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_messages::{LeaseState, NodeId, SubsystemId, ToController, ToFencer};
use cpg::Time;
use cpg::endpoint::Endpoint;
use cpg::link::Contact;

use super::{Confirmations, Messaging};

/// The ping intervals for which an answer counts. On a working link, answers are at most three apart.
const ANSWER_VALIDITY: u32 = 4;
/// Spares a busy ring the work in each turn.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub(super) struct Lease {
    next_check: Time,
    /// From the token of the last quorate membership. `None` once quorum is known to be lost.
    until: Option<Time>,
    /// The nodes that have left the membership since the last check.
    pub departed: BTreeSet<cpg::NodeId>,
    /// See [`LeaseState::others`].
    others_until: BTreeMap<Option<NodeId>, Time>,
    /// Whether the lease is held, as the fencer knows it. `None` if it needs a report.
    reported: Option<bool>,
    /// What the controller and the fencer know.
    reported_tolerance: Option<Duration>,
}

impl Lease {
    fn bound(&mut self, node: Option<NodeId>, until: Time) {
        let known = self.others_until.entry(node).or_default();
        *known = until.max(*known);
        self.reported = None;
    }

    pub fn subsystem_started(&mut self, subsystem: SubsystemId) {
        match subsystem {
            SubsystemId::Fencer => (self.reported, self.reported_tolerance) = (None, None),
            SubsystemId::Controller => self.reported_tolerance = None,
            _ => {}
        }
        self.next_check = Time::ZERO;
    }
}

fn confirmations(endpoint: &Endpoint, now: Time) -> Confirmations {
    let (evidence, protocol) = (endpoint.evidence(), endpoint.node().protocol());
    let since = |contact: Contact| (contact.node.into(), contact.confirmed.max(evidence.confirmed));
    Confirmations {
        ring: protocol.ring().map(|(ring, _)| ring.sequence),
        tolerance: evidence.tolerance,
        received: endpoint.contacts(Duration::ZERO, now).map(since).collect(),
        released: evidence.released,
    }
}

impl Messaging {
    /// Reports the lease and the tolerance to the subsystems. Call this whenever the endpoint has run.
    pub(crate) fn check_lease(&mut self, endpoint: &Endpoint, now: Time) {
        self.check_task_lease(now, || confirmations(endpoint, now));
        if now < self.lease.next_check {
            return;
        }
        self.lease.next_check = now + CHECK_INTERVAL;
        let evidence = endpoint.evidence();
        let validity = evidence.ping_interval * ANSWER_VALIDITY;
        self.renew_lease(endpoint, now);

        let confirming = || endpoint.contacts(validity, now).filter(|contact| contact.confirms);
        let is_held =
            self.lease.until.is_some_and(|until| now < until || self.have_quorum(confirming()));
        let lease = &mut self.lease;
        if lease.reported.replace(is_held) != Some(is_held)
            && self.attached.contains(&SubsystemId::Fencer)
        {
            lease.others_until.retain(|_, until| now < *until);
            let others =
                lease.others_until.iter().map(|(node, until)| (*node, until.since(now))).collect();
            self.notify(ToFencer::Lease(LeaseState { is_held, others }));
        }
        if self.lease.reported_tolerance.replace(evidence.tolerance) != Some(evidence.tolerance) {
            if self.attached.contains(&SubsystemId::Controller) {
                self.notify(ToController::Tolerance(evidence.tolerance));
            }
            if self.attached.contains(&SubsystemId::Fencer) {
                self.notify(ToFencer::Tolerance(evidence.tolerance));
            }
        }
    }

    /// Updates the end of this node's lease, and the bounds of the other nodes'.
    fn renew_lease(&mut self, endpoint: &Endpoint, now: Time) {
        let (evidence, protocol) = (endpoint.evidence(), endpoint.node().protocol());
        let (lease, interval) = (&mut self.lease, evidence.ping_interval);
        // A lease counts from the second to last token, and an idle ring holds each.
        let margin = protocol.configuration().timing.hold * 2 + interval;
        // Its holder may notice the expiry only at its next ping.
        let longest = evidence.tolerance + margin + interval;
        for node in std::mem::take(&mut lease.departed) {
            let by_answers = now + interval * (ANSWER_VALIDITY + 1);
            lease.bound(Some(node.into()), by_answers.max(evidence.departed + longest));
        }
        let is_settled = self.membership.settled
            && protocol.ring().is_some_and(|(ring, _)| ring.sequence == self.membership.sequence);
        let own = evidence.confirmed + evidence.tolerance + margin;
        if !self.membership.quorate {
            lease.until = None;
        } else if is_settled && lease.until.replace(own).is_none() {
            // Other nodes may have had quorum until now.
            lease.bound(None, now + longest);
        }
    }

    /// Whether this node and these members make a quorum.
    fn have_quorum(&self, members: impl Iterator<Item = Contact>) -> bool {
        let nodes = members.map(|contact| contact.node.into()).chain([self.me]);
        let records = nodes.filter_map(|node| self.votes.nodes().get(node.into()));
        records.map(|record| record.votes).fold(0, u32::saturating_add)
            >= self.votes.verdict().quorum
    }
}

#[cfg(test)]
mod tests;
