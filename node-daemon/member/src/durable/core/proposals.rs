//! Gets requests into the leader's log, once each, and announces their commit.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use raft::INVALID_ID;

use super::{Core, Network};
use crate::durable::StateMachine;
use crate::durable::message::{Batch, Body, to_bytes};
use crate::durable::roster::Instance;

/// How long a new commit index waits for the leader's next entry to carry it. That halves the messages of a client
/// that writes in sequence.
const COMMIT_DELAY: Duration = Duration::from_millis(1);

#[derive(Default)]
pub(super) struct Proposals {
    /// Term and leader to which requests were last sent.
    route: (u64, u64),
    /// The oldest write in flight, and since when it has been waiting for nothing but the leader.
    oldest: (u64, Duration),
    /// On the leader, for each member: the term, its start counter, and its next request that the log lacks.
    expected: BTreeMap<Instance, (u64, u64, u64)>,
    /// On the leader: the last entry for which another node may be waiting, and the last commit index that was sent.
    forwarded: u64,
    announced: u64,
    /// When to send a newer one.
    pub announce_at: Option<Duration>,
}

impl<S: StateMachine> Core<S> {
    pub(super) fn on_forwarded(&mut self, from: Instance, bytes: Bytes) {
        // Once committed, an entry that cannot be decoded would stop every node.
        if let Ok(batch) = postcard::from_bytes::<Batch>(&bytes)
            && batch.from == from
            && self.is_leader()
        {
            self.append(&batch, || bytes.into());
            self.proposals.forwarded = self.raft.raft.raft_log.last_index();
        }
    }

    /// Drops a batch that would have no effect, because it repeats requests or follows a lost one. Replicating those
    /// would multiply the load just when the cluster is slow.
    fn append(&mut self, batch: &Batch, bytes: impl FnOnce() -> Vec<u8>) {
        let (term, expected) = (self.raft.raft.term, &mut self.proposals.expected);
        let known = expected.get(&batch.from).copied().unwrap_or_default();
        let (_, boot, next) = known.max((term, batch.boot, batch.floor));
        let end = batch.first.saturating_add(batch.operations.len() as u64);
        if boot != batch.boot || !(batch.first..end).contains(&next) {
            return;
        }
        match self.raft.propose(Vec::new(), bytes()) {
            Ok(()) => {
                expected.insert(batch.from, (term, boot, end));
                self.proposals.announced = self.raft.raft.raft_log.committed;
            }
            Err(error) => {
                log::debug!("member: dropped a proposal, which its sender repeats: {error}")
            }
        }
        expected.retain(|member, _| self.replicated.roster.members.contains_key(member));
    }

    pub(super) fn announce_commit(&mut self) {
        let (committed, is_leader) = (self.raft.raft.raft_log.committed, self.is_leader());
        let own = &mut self.proposals;
        let due = own.announce_at.take().unwrap_or(self.now + COMMIT_DELAY);
        if !is_leader || committed <= own.announced {
            return;
        }
        if self.now < due && own.forwarded <= own.announced {
            own.announce_at = Some(due);
        } else {
            own.announced = committed;
            self.raft.raft.bcast_append();
        }
    }

    /// Sends new requests to the leader, and those in flight again if the leader changed or they seem lost.
    pub(super) fn send_requests(&mut self, network: &mut impl Network, mut repeat_reads: bool) {
        let route = (self.raft.raft.term, self.raft.raft.leader_id);
        if route.1 == INVALID_ID || self.applied() == 0 {
            return;
        }
        let (leader, floor, own) = (Instance(route.1), self.requests.floor(), &mut self.proposals);
        if own.oldest.0 != floor || !self.requests.has_sent_writes() || network.backlog(leader) > 0
        {
            own.oldest = (floor, self.now);
        }
        let mebibytes = (self.requests.sent_bytes() >> 20) as u32;
        if route != own.route || self.now >= own.oldest.1 + self.settings.timeout * (1 + mebibytes)
        {
            (own.route, own.oldest.1, repeat_reads) = (route, self.now, true);
            self.requests.resend();
        }
        self.requests.shed(self.now, self.request_timeout);
        let boot = self.log().meta.boot;
        while let Some((first, operations)) = self.requests.next_batch(self.now) {
            let batch = Batch { from: self.me, boot, floor, first, operations };
            if self.is_leader() {
                self.append(&batch, || to_bytes(&batch));
            } else {
                self.send(network, leader, Body::Propose(to_bytes(&batch).into()));
            }
        }
        if let Some(query) = self.requests.next_query(repeat_reads) {
            self.raft.read_index(to_bytes(&(self.me, boot, query)));
        }
    }
}
