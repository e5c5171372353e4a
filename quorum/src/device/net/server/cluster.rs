//! One cluster at the server: its connected nodes, and the leases of nodes that have lost their connection.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use super::{ConnectionId, MAX_CLUSTER_NODES, NodeReport, Notice, Output, Reason};
use crate::device::arbiter::Eligible;
use crate::device::net::{Complaint, ListKind, Message, NetAlgorithm, Verdict};
use crate::device::{Algorithm, Answer, Arbiter, Heuristics, Sighting};
use crate::id::{NodeId, RingId};
use crate::options::TieBreaker;

/// The settings on which all connected nodes of a cluster must agree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Rules {
    pub algorithm: NetAlgorithm,
    pub tie_breaker: TieBreaker,
}

impl Rules {
    fn arbiter(&self) -> Arbiter {
        let algorithm = match self.algorithm {
            NetAlgorithm::FiftyFifty => Algorithm::FiftyFifty,
            NetAlgorithm::LastManStanding => Algorithm::LastManStanding,
        };
        Arbiter::new(algorithm, self.tie_breaker.clone(), [])
    }
}

/// A withdrawal of the vote that the node has yet to acknowledge.
#[derive(Clone, Copy, Debug)]
struct Withdrawal {
    sequence: u32,
    deadline: Duration,
}

/// A connected node.
#[derive(Debug)]
pub(super) struct Node {
    connection: ConnectionId,
    address: IpAddr,
    /// How long after its last message the node may count the vote.
    lease: Duration,
    last_message: Duration,
    keep_active: bool,
    /// Its nodelist, sorted.
    configured: Vec<NodeId>,
    /// Without members until it has reported them.
    sighting: Sighting,
    /// The decision sent since it last reported its members.
    sent: Option<Answer>,
    sequence: u32,
    withdrawal: Option<Withdrawal>,
    /// It counts a vote from an earlier connection. Until it has reported its members, the lease of that connection or
    /// the grace period covers this.
    has_kept_vote: bool,
}

impl Node {
    pub fn new(
        now: Duration,
        connection: ConnectionId,
        address: IpAddr,
        lease: Duration,
        ring: RingId,
    ) -> Node {
        Node {
            connection,
            address,
            lease,
            last_message: now,
            keep_active: false,
            configured: Vec::new(),
            sighting: Sighting { ring, members: Vec::new(), heuristics: Heuristics::Disabled },
            sent: None,
            sequence: 0,
            withdrawal: None,
            has_kept_vote: false,
        }
    }

    /// When and why it is disconnected, unless it sends something.
    fn deadline(&self) -> (Duration, Reason) {
        let silent = self.last_message + self.lease;
        match self.withdrawal {
            Some(Withdrawal { deadline, .. }) if deadline < silent => {
                (deadline, Reason::Unacknowledged)
            }
            _ => (silent, Reason::Silent),
        }
    }

    fn take_list(
        &mut self,
        id: NodeId,
        request: &Message,
    ) -> Result<(Message, Option<Sighting>), Reason> {
        let Message::NodeList { kind, ring, nodes, heuristics, .. } = request else {
            return Err(Reason::Unexpected);
        };
        let mut ids: Vec<NodeId> = nodes.iter().map(|(node, _)| *node).collect();
        ids.sort_unstable();
        ids.dedup();
        let mut verdict = Verdict::NoChange;
        match (kind, ring) {
            (ListKind::Quorum, _) => {}
            (ListKind::Configured | ListKind::Reconfigured, _) if !ids.is_empty() => {
                self.configured = ids;
            }
            (ListKind::Members, Some(ring)) if ids.contains(&id) && !self.configured.is_empty() => {
                // For a repeated report, `WaitForReply` would cancel a vote that is already on its way.
                if self.sighting.members.is_empty() || self.sighting.ring != *ring {
                    verdict = Verdict::WaitForReply;
                    self.withdrawal = None;
                }
                self.sighting = Sighting { ring: *ring, members: ids, heuristics: *heuristics };
                self.sent = None;
            }
            _ => return Err(Reason::Unexpected),
        }
        let reply = Message::NodeListReply { kind: *kind, ring: self.sighting.ring, verdict };
        Ok((reply, (*kind != ListKind::Quorum).then(|| self.sighting.clone())))
    }
}

#[derive(Debug)]
pub(super) struct Cluster {
    rules: Rules,
    arbiter: Arbiter,
    nodes: BTreeMap<NodeId, Node>,
    /// Until when a node that has lost its connection may count the vote in each ring.
    leases: BTreeMap<RingId, Duration>,
    /// Until when a node may count a vote from before the server started.
    grace: Option<Duration>,
    /// The nodes that have reported their members since then.
    seen: BTreeSet<NodeId>,
    /// The last ring whose vote a node has kept. No other ring can count an earlier vote.
    resumed: Option<RingId>,
}

impl Cluster {
    pub fn new(rules: Rules) -> Cluster {
        let (nodes, leases) = (BTreeMap::new(), BTreeMap::new());
        Cluster {
            arbiter: rules.arbiter(),
            rules,
            nodes,
            leases,
            grace: None,
            seen: BTreeSet::new(),
            resumed: None,
        }
    }

    pub fn connected(&self) -> usize {
        self.nodes.len()
    }

    /// Whether the cluster can be dropped without losing a lease.
    pub fn is_idle(&self) -> bool {
        self.nodes.is_empty() && self.leases.is_empty()
    }

    /// Adds a node. `started` is the time at which the server started.
    pub fn admit(
        &mut self,
        started: Duration,
        id: NodeId,
        rules: Rules,
        node: Node,
    ) -> Result<(), Complaint> {
        if self.nodes.contains_key(&id) {
            return Err(Complaint::DuplicateNode);
        }
        if rules != self.rules {
            if self.nodes.is_empty() {
                (self.arbiter, self.rules) = (rules.arbiter(), rules);
            } else if rules.algorithm != self.rules.algorithm {
                return Err(Complaint::AlgorithmDiffers);
            } else {
                return Err(Complaint::TieBreakerDiffers);
            }
        }
        // The nodes of a cluster share their settings, so this node's lease stands for those of the absent ones.
        self.grace = self.grace.max(Some(started + node.lease));
        self.nodes.insert(id, node);
        Ok(())
    }

    /// Removes a node. Unless it has `released` the vote, its lease stays in force.
    pub fn remove(&mut self, now: Duration, id: NodeId, released: bool) {
        let Some(node) = self.nodes.remove(&id) else { return };
        if let Some(ring) = self.arbiter.held_ring(id).filter(|_| !released) {
            let until = self.leases.entry(ring).or_default();
            *until = (*until).max(node.last_message + node.lease);
        }
        self.arbiter(now).disconnected(id);
    }

    /// Processes a message of a node, and returns the reply.
    pub fn request(
        &mut self,
        now: Duration,
        id: NodeId,
        request: &Message,
    ) -> Result<Option<Message>, Reason> {
        let node = self.nodes.get_mut(&id).ok_or(Reason::Unexpected)?;
        node.last_message = now;
        let (reply, sighting) = match *request {
            Message::Echo { sequence } => (Message::EchoReply { sequence }, None),
            Message::SetOption { sequence, keep_active } => {
                node.keep_active = keep_active;
                (Message::SetOptionReply { sequence }, None)
            }
            Message::HeuristicsChange { heuristics, .. } => {
                node.sighting.heuristics = heuristics;
                let (ring, verdict) = (node.sighting.ring, Verdict::NoChange);
                (Message::HeuristicsReply { ring, verdict }, Some(node.sighting.clone()))
            }
            Message::VoteInfoReply { sequence } => {
                if node.withdrawal.take_if(|pending| pending.sequence == sequence).is_some() {
                    let ring = node.sighting.ring;
                    self.arbiter(now).confirm(id, ring);
                }
                return Ok(None);
            }
            Message::VoteInfo { ring, verdict: Verdict::Ack, .. }
                if node.sighting.members.is_empty() =>
            {
                (node.has_kept_vote, self.resumed) = (true, Some(ring));
                return Ok(None);
            }
            _ => node.take_list(id, request)?,
        };
        if let Some(sighting) = sighting.filter(|sighting| !sighting.members.is_empty()) {
            let configured = node.configured.len();
            let has_kept_vote = std::mem::take(&mut node.has_kept_vote);
            if self.seen.len() < MAX_CLUSTER_NODES {
                self.seen.insert(id);
            }
            self.arbiter(now).report_configured(id, sighting, configured, has_kept_vote);
        }
        Ok(Some(reply))
    }

    /// Ends expired leases, and returns the connections that have timed out.
    pub fn expire(&mut self, now: Duration) -> Vec<(ConnectionId, Reason)> {
        if self.next_expiry().is_some_and(|at| at <= now) {
            self.arbiter(now).grant();
        }
        let deadlines = self.nodes.values().map(|node| (node.connection, node.deadline()));
        deadlines.filter(|(_, (at, _))| *at <= now).map(|(id, (_, reason))| (id, reason)).collect()
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        self.nodes.values().map(|node| node.deadline().0).chain(self.next_expiry()).min()
    }

    fn next_expiry(&self) -> Option<Duration> {
        self.leases.values().copied().chain(self.grace).min()
    }

    /// The arbiter, restricted by the leases that are in force at `now`. Every decision goes through this.
    fn arbiter(&mut self, now: Duration) -> &mut Arbiter {
        self.leases.retain(|_, until| *until > now);
        self.grace.take_if(|until| *until <= now);
        let mut leased = self.leases.keys();
        self.arbiter.eligible = match (leased.next(), leased.next(), self.eligible_after_start()) {
            (None, _, eligible) => eligible,
            (Some(ring), None, Eligible::Any) => Eligible::Only(*ring),
            (Some(ring), None, Eligible::Only(complete)) if *ring == complete => {
                Eligible::Only(complete)
            }
            _ => Eligible::None,
        };
        self.arbiter.keep_active = self.rules.algorithm == NetAlgorithm::LastManStanding
            || self.nodes.values().all(|node| node.keep_active);
        &mut self.arbiter
    }

    /// A node that has reported its members counts no vote that the arbiter does not know, and a ring of all nodes has
    /// quorum without the vote.
    fn eligible_after_start(&self) -> Eligible {
        let mut configured = self.nodes.values().flat_map(|node| &node.configured);
        if self.grace.is_none() || configured.all(|id| self.seen.contains(id)) {
            return Eligible::Any;
        }
        let is_complete =
            |node: &&Node| !node.configured.is_empty() && node.sighting.members == node.configured;
        let complete = self.nodes.values().find(is_complete).map(|node| node.sighting.ring);
        complete.or(self.resumed).map_or(Eligible::None, Eligible::Only)
    }

    /// Sends the arbiter's new decisions.
    pub fn announce(&mut self, now: Duration, name: &str, outputs: &mut VecDeque<Output>) {
        for (id, node) in &mut self.nodes {
            let answer = self.arbiter.answer(*id).filter(|answer| node.sent != Some(*answer));
            let Some(Answer { ring, cast }) = answer else { continue };
            node.sent = answer;
            node.sequence = node.sequence.wrapping_add(1);
            let sequence = node.sequence;
            let deadline = node.withdrawal.map_or(now + node.lease, |earlier| earlier.deadline);
            node.withdrawal = (!cast).then_some(Withdrawal { sequence, deadline });
            let verdict = if cast { Verdict::Ack } else { Verdict::Nack };
            let message = Message::VoteInfo { sequence, ring, verdict };
            outputs.push_back(Output::Send(node.connection, message.encode()));
            let notice = Notice::Vote { cluster: name.to_owned(), node: *id, ring, cast };
            outputs.push_back(Output::Notice(notice));
        }
    }

    pub fn reports(&self, name: &str) -> impl Iterator<Item = NodeReport> {
        self.nodes.iter().map(move |(id, node)| NodeReport {
            cluster: name.to_owned(),
            algorithm: self.rules.algorithm,
            node: *id,
            address: node.address,
            ring: node.sighting.ring,
            heuristics: node.sighting.heuristics,
            vote: node.sent.map(|answer| answer.cast),
        })
    }
}
