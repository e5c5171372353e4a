//! The token timers: token loss timeout and token retransmission.

use crate::environment::Environment;
use crate::identity::NodeId;
use crate::mutation::Mutation;
use crate::scale::{SMALL, is_large};
use crate::time::{Time, due, earliest};
use crate::wire::Receipt;
use bytes::Bytes;
use cluster_types::log;
use std::time::Duration;

/// Shortest wait before the token is sent again in a small ring.
const QUICKEST_RETRANSMIT: Duration = Duration::from_millis(4);

/// The node's responsibility for the token it passed on last.
#[derive(Debug)]
pub(crate) struct Custody {
    received: Time,
    loss: Time,
    saved: Option<(NodeId, Bytes)>,
    /// What the successor will answer, for a commit token of a large ring.
    receipt: Option<Receipt>,
    sent: Time,
    again: Option<Time>,
    warning: Option<Time>,
    wait: Duration,
    rotation: Duration,
    quickest: Duration,
    /// The token may rest somewhere, so its copy is not due soon.
    patient: bool,
}

impl Custody {
    pub(crate) fn new(env: &Environment, members: usize, now: Time) -> Custody {
        let timing = &env.configuration.timing;
        let quickest = QUICKEST_RETRANSMIT * members.div_ceil(SMALL) as u32;
        Custody {
            quickest: quickest.min(timing.token_retransmit / 8).max(QUICKEST_RETRANSMIT),
            received: now,
            loss: now + timing.token,
            saved: None,
            receipt: None,
            patient: false,
            sent: now,
            again: None,
            warning: warning(env, now),
            wait: timing.token_retransmit,
            rotation: QUICKEST_RETRANSMIT,
        }
    }

    /// A token was accepted. One that was read late has lain in the socket: the others count from when it was sent.
    pub(crate) fn received(&mut self, env: &mut Environment, now: Time) {
        let late = env.read_from.filter(|_| !env.mutated(Mutation::TrustOldRing));
        let now = late.map_or(now, |late| late.max(self.received));
        let passed = now.since(self.received);
        if passed < env.configuration.timing.hold / 2 {
            self.rotation = (self.rotation * 7 + passed) / 8; // holding says nothing about speed
        }
        env.statistics.mtt_rx_token = self.rotation;
        self.received = now;
        self.loss = now + env.configuration.timing.token;
        self.again = None;
        self.saved = None;
        self.warning = warning(env, now);
    }

    /// The token was passed on. `patient` when the ring may be idle and the token kept by somebody.
    pub(crate) fn passed(
        &mut self,
        env: &Environment,
        now: Time,
        to: NodeId,
        token: Bytes,
        patient: bool,
    ) {
        let longest = env.configuration.timing.token_retransmit;
        self.wait = if patient {
            longest
        } else {
            let slowest = (longest / 8).max(self.quickest);
            (self.rotation * 2).clamp(self.quickest, slowest)
        };
        self.saved = Some((to, token));
        self.receipt = None;
        self.patient = patient;
        self.sent = now;
        self.again = Some(now + self.wait);
    }

    /// The successor is known to have the token, so no copy is due.
    pub(crate) fn confirmed(&mut self) {
        self.again = None;
    }

    /// The token that was just passed on is missed after one hop, not after a rotation.
    pub(crate) fn await_receipt(&mut self, receipt: Receipt) {
        self.receipt = Some(receipt);
        self.wait = QUICKEST_RETRANSMIT;
        self.again = Some(self.sent + self.wait);
    }

    pub(crate) fn on_receipt(&mut self, receipt: Receipt) {
        if self.receipt == Some(receipt) {
            self.confirmed();
        }
    }

    /// Somebody waits for the token, which nobody seems to have: it may have been lost behind this node.
    pub(crate) fn hurry(&mut self, now: Time) {
        let soon = now + self.quickest;
        self.again = self.again.map(|again| again.min(soon));
        self.wait = self.wait.min(self.quickest);
    }

    /// The predecessor has sent its token again, so somebody misses it: if it was lost behind this node, that one
    /// has to be sent again. Who holds it has none to send, and on a busy ring there was a newer one meanwhile, so
    /// no copy goes round for ever.
    pub(crate) fn remind(&mut self, env: &mut Environment, members: usize, now: Time) {
        // A slow rotation of a large ring would be slowed further if every copy caused another.
        let is_on_its_way = is_large(members) && !self.patient;
        if is_on_its_way || now.since(self.sent) < self.quickest {
            return;
        }
        let Some((to, token)) = self.saved.clone() else { return };
        env.statistics.token_retransmits += 1;
        env.send_encoded(to, token);
        self.sent = now;
    }

    /// Sends the token again when it is time to.
    pub(crate) fn retransmit_if_due(&mut self, env: &mut Environment, now: Time) {
        if !due(self.again, now) {
            return;
        }
        let Some((to, token)) = self.saved.clone() else { return };
        env.statistics.token_retransmits += 1;
        env.send_encoded(to, token);
        // A copy too many is dropped by its receiver; one too few costs the ring. Ten or more fit into
        // the token timeout, enough for links that lose every third datagram.
        self.wait = (self.wait * 3 / 2).min(env.configuration.timing.token_retransmit / 3);
        self.again = Some(now + self.wait);
    }

    /// Tells operators that the token is late.
    pub(crate) fn warn_if_due(&mut self, env: &mut Environment, now: Time) {
        if due(self.warning, now) {
            self.warning = warning(env, now);
            env.statistics.token_warnings += 1;
            let passed = now.since(self.received).as_millis();
            log::info!("Token has not been received in {passed} ms");
        }
    }

    /// Shortest wait before the token is sent again; it grows with the ring, as a rotation does.
    pub(crate) fn quickest(&self) -> Duration {
        self.quickest
    }

    pub(crate) fn is_lost(&self, now: Time) -> bool {
        self.loss <= now
    }

    /// When the token is lost unless it comes again.
    pub(crate) fn deadline(&self) -> Time {
        self.loss
    }

    /// How long ago a token was accepted.
    pub(crate) fn since_received(&self, now: Time) -> Duration {
        now.since(self.received)
    }

    /// Brings the loss forward: there is evidence that a member died.
    pub(crate) fn hasten_loss(&mut self, env: &Environment) {
        self.loss = self.loss.min(self.received + env.configuration.timing.token / 2);
    }

    /// Until when an accepted token may rest here.
    pub(crate) fn rest(&self, env: &Environment) -> Time {
        self.received + env.configuration.timing.hold
    }

    pub(crate) fn timeout(&self) -> Option<Time> {
        earliest(earliest(Some(self.loss), self.warning), self.again)
    }
}

/// When a token received now counts as late.
fn warning(env: &Environment, now: Time) -> Option<Time> {
    let percent = env.configuration.token_warning.min(100);
    (percent > 0).then(|| now + env.configuration.timing.token * percent / 100)
}
