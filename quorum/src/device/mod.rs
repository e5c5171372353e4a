//! The quorum device: an arbiter at a third site whose votes decide between partitions.
//!
//! [`QuorumDevice`] is the interface that the quorum service's driver uses. [`LocalDevice`] consults an [`Arbiter`] in
//! the same process, for embedding, for simulation and as a model of the networked device. `net::NetDevice` connects to
//! `understudy arbiter` or `corosync-qnetd` (feature `net`).

mod arbiter;
pub mod net;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub use arbiter::{Algorithm, Answer, Arbiter, Heuristics, Sighting};

use crate::id::{NodeId, RingId};
use crate::votes::{DeviceRequest, NodeState};

/// The local node's interface to a quorum device. Like the quorum state machine, it is driven from outside: the driver
/// reports ring changes and time, and passes the results of [`poll`](QuorumDevice::poll) to the quorum state machine.
pub trait QuorumDevice {
    /// The name under which the device is registered; the same on all nodes.
    fn name(&self) -> &str;

    /// Tells the quorum device that a new ring with these members is being formed
    /// ([`Output::Synchronising`](crate::votes::Output)).
    fn synchronising(&mut self, now: Duration, ring: RingId, members: &[NodeId]);

    /// Reports a new quorum state ([`Output::Verdict`](crate::votes::Output)). Only devices that forward it to their
    /// arbiter need to implement this.
    fn verdict(&mut self, _now: Duration, _quorate: bool, _nodes: &[(NodeId, NodeState)]) {}

    /// Performs pending I/O on the device's connection. Call it at [`poll_timeout`](QuorumDevice::poll_timeout) and
    /// when the connection is ready.
    fn turn(&mut self, _now: Duration) {}

    /// Returns the next device poll that is due. Call it until it returns `None` after each other method and at
    /// [`poll_timeout`](QuorumDevice::poll_timeout). Pass each poll to the quorum state machine before requesting the
    /// next.
    fn poll(&mut self, now: Duration) -> Option<DeviceRequest>;

    /// When to call `poll` next.
    fn poll_timeout(&self) -> Option<Duration>;
}

/// A quorum device whose [`Arbiter`] runs in the same process.
#[derive(Clone, Debug)]
pub struct LocalDevice {
    me: NodeId,
    name: String,
    interval: Duration,
    arbiter: Arc<Mutex<Arbiter>>,
    ring: Option<RingId>,
    members: Vec<NodeId>,
    heuristics: Heuristics,
    answer: Option<Answer>,
    /// A poll without the votes is out, to be confirmed to the arbiter.
    given_back: Option<RingId>,
    next: Option<Duration>,
}

impl LocalDevice {
    /// Creates the quorum device of node `me`. It reports the arbiter's decision every `interval`, which should be at
    /// most half of `quorum.device.timeout`.
    #[must_use]
    pub fn new(me: NodeId, name: &str, interval: Duration, arbiter: Arc<Mutex<Arbiter>>) -> Self {
        Self {
            me,
            name: name.to_owned(),
            interval,
            arbiter,
            ring: None,
            members: Vec::new(),
            heuristics: Heuristics::Disabled,
            answer: None,
            given_back: None,
            next: None,
        }
    }

    /// Reports a new result of the node's heuristics.
    pub fn set_heuristics(&mut self, heuristics: Heuristics) {
        if std::mem::replace(&mut self.heuristics, heuristics) != heuristics {
            self.report();
        }
    }

    fn report(&self) {
        let Some(ring) = self.ring else { return };
        let sighting =
            Sighting { ring, members: self.members.clone(), heuristics: self.heuristics };
        let mut arbiter = self.arbiter.lock().unwrap_or_else(PoisonError::into_inner);
        arbiter.report(self.me, sighting);
    }

    /// Whoever asks for the next poll has fed the last one, so the votes no longer count here.
    fn give_back(&mut self) {
        if let Some(ring) = self.given_back.take() {
            let mut arbiter = self.arbiter.lock().unwrap_or_else(PoisonError::into_inner);
            arbiter.confirm(self.me, ring);
        }
    }

    fn refresh(&mut self) {
        let mut arbiter = self.arbiter.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(answer) = arbiter.answer(self.me) {
            self.answer = Some(answer);
            self.next = None;
        }
    }
}

impl QuorumDevice for LocalDevice {
    fn name(&self) -> &str {
        &self.name
    }

    fn synchronising(&mut self, now: Duration, ring: RingId, members: &[NodeId]) {
        self.ring = Some(ring);
        self.members = members.to_vec();
        self.report();
        self.answer = None;
        self.next = Some(now);
    }

    fn poll(&mut self, now: Duration) -> Option<DeviceRequest> {
        self.give_back();
        self.refresh();
        let answer = self.answer.filter(|answer| Some(answer.ring) == self.ring);
        if self.next.is_some_and(|at| at > now) {
            return None;
        }
        self.next = Some(now + self.interval);
        let Answer { ring, cast } = answer?;
        self.given_back = (!cast).then_some(ring);
        Some(DeviceRequest::Poll { name: self.name.clone(), cast, ring })
    }

    fn poll_timeout(&self) -> Option<Duration> {
        self.next
    }
}
