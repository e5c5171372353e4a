//! The lease under which a node runs tasks. `fencing/tenure/DESIGN.md` has the argument for its safety.
//!
//! A member confirms another by passing the token, or by answering its ping. In each ring, every member announces for
//! how long its confirmations count, and when those end that it has given to nodes outside the ring. A node has the lease
//! while a majority of the configured votes confirm it. It starts a task only when a majority has no confirmation
//! left for an absent node.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_messages::{NodeId, SMALL_CLUSTER, TaskLeaseState, decode, encode};
use cpg::{Guarantee, Time};
use quorum::options::NodeVotes;

use super::Messaging;

/// The first byte of an announcement. It does not mark a first fragment, so a node that does not know it drops it.
pub(super) const MARK: u8 = 0x90;
/// A request for a task's claim waits for at most so many leases after a ring has formed.
const LEASES_TO_WAIT: u32 = 3;
/// Spares a busy ring the work in each turn.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// A node's right to run tasks, on the ring's clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TaskLease {
    /// When the tasks are asked to return.
    pub notice: Time,
    /// When they must have returned.
    pub end: Time,
    /// The lease has lapsed since tasks were granted with a fencing token up to this one.
    pub void_token: u64,
}

/// What the ring and the links show of the lease.
#[derive(Debug)]
pub struct Confirmations {
    /// The sequence number of the installed ring; `None` while one forms.
    pub ring: Option<u64>,
    /// How long a node may be silent.
    pub tolerance: Duration,
    /// The other members of the last installed ring, each with the time since which it has confirmed this node.
    pub received: Vec<(NodeId, Time)>,
    /// See [`cpg::endpoint::Evidence::released`].
    pub released: Time,
}

#[derive(Default)]
pub(super) struct TaskLeases {
    lease: TaskLease,
    observer: Option<Box<dyn FnMut(TaskLease) + Send>>,
    /// The configured votes, which neither `two_node` nor a change of the expected votes alters.
    votes: BTreeMap<NodeId, u32>,
    /// Until when the last confirmation of each node counts, and that of the arbiter.
    confirmed: BTreeMap<Option<NodeId>, Time>,
    /// When this node's confirmations of absent nodes have certainly ended; `None` before the first check.
    promised: Option<Time>,
    /// The longest lease that this node has announced since `promised` was updated.
    length: Duration,
    /// A node has left that may run a task.
    has_lost_holder: bool,
    /// A node has left since the members last gave this one a whole lease.
    has_lost_member: bool,
    ring: Ring,
    next_check: Time,
    /// When the state changes without an event.
    due: Option<Time>,
}

#[derive(Default)]
struct Ring {
    sequence: u64,
    began: Duration,
    /// The group has all members that will listen.
    is_complete: bool,
    announced: Option<Duration>,
    /// By member: the length of its confirmations, and the end of those for absent nodes.
    members: BTreeMap<NodeId, (Duration, Time)>,
    /// The same end for the arbiter, from the time at which it voted for this ring.
    arbiter: Option<Time>,
}

/// Allows for clocks that differ in rate, and for the exit of a process.
fn with_margin(length: Duration) -> Duration {
    length + length / 10
}

impl TaskLeases {
    pub fn set_votes(&mut self, nodes: &[NodeVotes]) {
        self.votes =
            nodes.iter().filter_map(|it| Some((NodeId::new(it.id.get())?, it.votes))).collect();
    }

    pub fn ring_installed(&mut self, now: Duration, sequence: u64) {
        self.ring = Ring { sequence, began: now, ..Ring::default() };
    }

    pub fn group_completed(&mut self) {
        (self.ring.is_complete, self.ring.announced, self.due) = (true, None, Some(Time::ZERO));
    }

    pub fn member_lost(&mut self, may_run_task: bool) {
        (self.has_lost_member, self.has_lost_holder) = (true, self.has_lost_holder || may_run_task);
    }

    pub fn announced(&mut self, now: Duration, from: NodeId, bytes: &[u8]) {
        if let Ok((ring, length, left)) = decode::<(u64, Duration, Duration)>(bytes)
            && ring == self.ring.sequence
        {
            self.ring.members.insert(from, (length, Time::ZERO + now + left));
            self.due = Some(Time::ZERO);
        }
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        self.due.filter(|_| self.observer.is_some()).map(|at| at.since(Time::ZERO))
    }

    /// The time of the voter that completes a majority. `None` stands for the arbiter.
    fn majority(
        &self,
        arbiter: u32,
        voters: impl Iterator<Item = (Option<NodeId>, Time)>,
    ) -> Option<Time> {
        let total =
            self.votes.values().map(|votes| u64::from(*votes)).sum::<u64>() + u64::from(arbiter);
        let mut sum = 0;
        let mut completing = voters.filter(|(voter, _)| {
            sum += u64::from(
                voter.map_or(arbiter, |node| self.votes.get(&node).copied().unwrap_or(0)),
            );
            2 * sum > total
        });
        completing.next().map(|(_, time)| time)
    }

    /// The end of the lease, by the confirmations of these voters.
    fn end(&self, arbiter: u32, counts: impl Fn(&Option<NodeId>) -> bool) -> Option<Time> {
        let mut all = Vec::from_iter(self.confirmed.iter().filter(|(voter, _)| counts(voter)));
        all.sort_by_key(|(_, until)| std::cmp::Reverse(**until));
        self.majority(arbiter, all.into_iter().map(|(voter, until)| (*voter, *until)))
    }

    /// When no absent node can have the lease any more.
    fn others_end(&self, arbiter: u32) -> Option<Time> {
        let members = self.ring.members.iter().map(|(node, (_, end))| (Some(*node), *end));
        let mut all = Vec::from_iter(members.chain(self.ring.arbiter.map(|end| (None, end))));
        all.sort_by_key(|(_, end)| *end);
        self.majority(arbiter, all.into_iter())
    }
}

impl Messaging {
    /// Sets the votes of the configured nodes. Without them, no task starts here.
    #[must_use]
    pub fn with_votes(mut self, nodes: &[NodeVotes]) -> Messaging {
        self.task_leases.set_votes(nodes);
        self
    }

    /// Sets the function that gets each change of the lease. It must not block.
    pub fn observe_task_lease(&mut self, observer: impl FnMut(TaskLease) + Send + 'static) {
        self.task_leases.observer = Some(Box::new(observer));
    }

    /// Renews the lease. Call it whenever the ring has run, and at [`Messaging::poll_timeout`].
    pub fn check_task_lease(&mut self, now: Time, confirmations: impl FnOnce() -> Confirmations) {
        let leases = &mut self.task_leases;
        if now < leases.next_check && leases.due.is_none_or(|due| now < due) {
            return;
        }
        (leases.next_check, leases.due) = (now + CHECK_INTERVAL, None);
        let Confirmations { ring, tolerance, received, released } = confirmations();
        // The ring's events may still wait.
        let is_installed = ring == Some(leases.ring.sequence);
        if ring.is_some() && !is_installed {
            return;
        }
        // A large cluster pings only neighbours, so its lease must outlast the wait for a silent node.
        let length = if leases.votes.len() > SMALL_CLUSTER { tolerance * 3 } else { tolerance };
        if is_installed {
            self.announce_task_lease(now, length, released);
        }
        if self.task_leases.observer.is_some() {
            self.renew_task_lease(now, length, received, is_installed);
        }
    }

    fn announce_task_lease(&mut self, now: Time, length: Duration, released: Time) {
        let leases = &mut self.task_leases;
        if !leases.ring.is_complete || leases.ring.announced >= Some(length) {
            return;
        }
        // An earlier process may have confirmed any node until this one started.
        let mut promised = leases.promised.unwrap_or(released + with_margin(length));
        if std::mem::take(&mut leases.has_lost_holder) {
            promised = promised.max(released + with_margin(leases.length));
        }
        // The members' earlier confirmations may be longer.
        (leases.promised, leases.length) = (Some(promised), leases.length.max(length));
        leases.ring.announced = Some(length);
        if let Ok(bytes) = encode(&(leases.ring.sequence, length, promised.since(now))) {
            self.tenures.outbox.push_back((Guarantee::Agreed, [&[MARK], &*bytes].concat().into()));
        }
    }

    fn renew_task_lease(
        &mut self,
        now: Time,
        length: Duration,
        received: Vec<(NodeId, Time)>,
        is_installed: bool,
    ) {
        let (leases, me) = (&mut self.task_leases, self.me);
        let arbiter = self.votes.settings().device.as_ref().map_or(0, |device| device.votes);
        let lengths = leases.ring.members.values().map(|(length, _)| *length);
        let (shortest, longest) =
            (lengths.clone().fold(length, Duration::min), lengths.fold(length, Duration::max));
        for (node, since) in received.into_iter().chain([(me, now)]) {
            if leases.ring.members.contains_key(&node) {
                let until = leases.confirmed.entry(Some(node)).or_default();
                *until = (*until).max(since + shortest);
            }
        }
        // The arbiter moves its vote only after this node has given it up. After a pause, the device may not know yet.
        let has_vote = |device: &super::Device| {
            device.casts
                && device.poll_timeout().is_none_or(|due| now < Time::ZERO + due + shortest / 3)
        };
        if self.device.as_ref().is_some_and(has_vote) {
            leases.confirmed.insert(None, now + shortest);
            if self.membership.settled
                && self.membership.quorate
                && self.membership.sequence == leases.ring.sequence
            {
                leases.ring.arbiter.get_or_insert(now + with_margin(longest));
            }
        }
        let is_member = |voter: &Option<NodeId>| {
            voter.is_none_or(|node| leases.ring.members.contains_key(&node))
        };
        let is_fresh = |end: &Time| *end > now + shortest / 3;
        let mut lease = leases.lease;
        let mut end = leases.end(arbiter, |_| true).filter(|end| is_fresh(end) && *end > lease.end);
        if lease.end <= now && lease.end > Time::ZERO {
            // After a pause of all nodes, the same majority is still there, and has started nothing elsewhere.
            let is_same_majority =
                leases.end(arbiter, Option::is_some).as_ref().is_some_and(is_fresh);
            if !is_installed {
                end = None;
            } else if leases.has_lost_member || end.is_some() && !is_same_majority {
                lease = TaskLease {
                    void_token: self.tenures.gate.last_token(),
                    ..TaskLease::default()
                };
            }
        }
        if let Some(end) = end {
            (lease.notice, lease.end) = (now + (end.since(now) - shortest / 3), end);
        }
        if std::mem::replace(&mut leases.lease, lease) != lease {
            leases.observer.iter_mut().for_each(|observer| observer(lease));
        }

        // A node that has left may have been told that this one runs no task.
        let is_held = now < lease.notice && leases.end(arbiter, is_member) >= Some(lease.end);
        leases.has_lost_member &= !(is_held && is_installed);
        let others_end = leases.others_end(arbiter);
        let deadline = Time::ZERO + leases.ring.began + longest * LEASES_TO_WAIT;
        let state =
            match self.membership.settled && self.membership.sequence == leases.ring.sequence {
                false => TaskLeaseState::Awaited,
                true if is_held && others_end.is_some_and(|end| end <= now) => TaskLeaseState::Held,
                true if self.membership.quorate && now < deadline => TaskLeaseState::Awaited,
                true => TaskLeaseState::Missing,
            };
        let ends = others_end.into_iter().chain([deadline]).filter(|at| now < *at);
        leases.due = ends.min().filter(|_| state == TaskLeaseState::Awaited);
        self.tenures.gate.set_task_lease(state);
    }
}
