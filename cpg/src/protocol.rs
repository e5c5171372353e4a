//! The Totem ring protocol state machine of one node. It passes packets and timers to the current phase: gather,
//! commit, recovery or operational.
//!
//! ```text
//!  OPERATIONAL ── token loss, evidence of a death, a proven merge ──► GATHER ◄─┐
//!       ▲                                                               │      │ timeouts,
//!       │                                agreement, or a commit token   ▼      │ news
//!       └── RECOVERY ◄────────── complete commit token ────────────── COMMIT ──┘
//! ```

mod timers;

pub use crate::report::{
    Boot, Configuration, ConfigurationKind, Delivery, Fault, MANY_ATTEMPTS, OrderingState, Output,
    PhaseName, Road, ScheduleMiss, Trouble,
};

use crate::environment::Environment;
use crate::identity::{NodeId, RingId};
use crate::membership::{Candidates, Commit, Gather, GatherStep, Reason};
#[cfg(feature = "mutations")]
use crate::mutation::Mutation;
use crate::operational::Operational;
use crate::ordering::OldRing;
use crate::outsiders::Sighting;
use crate::recovery::{Recovery, RecoveryStep};
use crate::ring::{Reconfiguration, RingConfiguration};
use crate::scale::is_large;
use crate::statistics::RingStatistics;
use crate::time::Time;
use crate::wire::{Bundle, CommitToken, Guarantee, Join, Packet, Probe, Receipt, Token};
use bytes::Bytes;
use cluster_types::log;

#[derive(Debug)]
enum Phase {
    Operational(Box<Operational>),
    Gather(Box<Gather>),
    Commit(Box<Commit>),
    Recovery(Box<Recovery>),
    /// Shut down in order.
    Left,
}

/// The ring protocol at one node. See [`crate::node::Node`] for process groups on top.
#[derive(Debug)]
pub struct Protocol {
    pub(crate) env: Environment,
    phase: Phase,
    expected: Option<Time>,
    deaf_until: Time,
}

impl Protocol {
    /// Starts the node. It forms a single-node ring and then merges with the nodes it can reach. Invalid settings are
    /// logged and replaced by the nearest valid value; use [`RingConfiguration::validate`] to detect them beforehand.
    pub fn new(configuration: RingConfiguration, boot: Boot, now: Time) -> Protocol {
        let configuration = configuration.fitted();
        let me = configuration.node;
        let adopted = boot.ring_sequence.min(u64::MAX / 2) + 1;
        let id = RingId { sequence: adopted, representative: me, incarnation: boot.incarnation };
        let mut env = Environment::new(configuration, boot.incarnation, adopted);
        let old = OldRing::none(id);
        let candidates = Candidates::default();
        let gather = Gather::enter(&mut env, old, candidates, Reason::InterfaceChange, now);
        let phase = Phase::Gather(Box::new(gather));
        let mut protocol = Protocol { env, phase, expected: None, deaf_until: Time::ZERO };
        protocol.settle(now);
        protocol.finish(now);
        protocol
    }

    /// Enables a deliberate bug for mutation testing; see [`crate::mutation`].
    #[cfg(feature = "mutations")]
    pub fn plant(&mut self, mutation: Mutation) {
        self.env.mutation = Some(mutation);
    }

    /// Processes a received packet. Malformed packets are counted and dropped.
    pub fn handle_packet(&mut self, bytes: Bytes, now: Time) {
        self.env.read_from = self.expected.filter(|expected| *expected < now);
        self.wake(now);
        let taken = if let Some(bundle) = Bundle::decode(&bytes) {
            bundle.map(|bundle| self.on_bundle(bundle, now))
        } else if let Some(receipt) = Receipt::decode(&bytes) {
            receipt.map(|receipt| self.on_receipt(receipt))
        } else {
            Packet::decode(bytes).map(|packet| self.on_packet(packet, now))
        };
        if let Err(error) = taken {
            self.env.statistics.rx_undecodable += 1;
            log::debug!("packet dropped: {error}");
        }
        self.env.read_from = None;
        self.finish(now);
    }

    /// Fires expired timers. Calling it early has no effect.
    pub fn handle_timeout(&mut self, now: Time) {
        self.wake(now);
        self.run_timers(now);
        self.finish(now);
    }

    /// Reports that the transport has just sent to all nodes. Timers that are due soon may fire now, to save wakeups.
    pub fn handle_awake(&mut self, now: Time) {
        self.wake(now);
        if let Phase::Operational(operational) = &mut self.phase {
            let leave = operational.on_awake(&mut self.env, now);
            self.leave_ring(leave, now);
        }
        self.finish(now);
    }

    /// Reports that two-way connectivity with `node` was established or lost.
    pub fn handle_reachable(&mut self, node: NodeId, reachable: bool, now: Time) {
        self.wake(now);
        let changed = if reachable {
            self.env.silent.remove(&node);
            self.env.reachable.insert(node)
        } else {
            self.env.sightings.remove(&node);
            self.env.admission.refused.remove(&node);
            self.env.interrupted.insert(node);
            self.env.reachable.remove(&node)
        };
        if let (Phase::Operational(operational), true, true) = (&mut self.phase, reachable, changed)
        {
            operational.on_reachable(&self.env, node, now);
        }
        self.finish(now);
    }

    /// Reports that nothing was received from `node` within the transport's timeout, or that traffic has resumed.
    pub fn handle_silent(&mut self, node: NodeId, silent: bool, now: Time) {
        self.wake(now);
        let changed =
            if silent { self.env.silent.insert(node) } else { self.env.silent.remove(&node) };
        if silent && changed {
            match &mut self.phase {
                Phase::Operational(operational) => operational.on_silence(&self.env, node),
                _ => self.form_without(node, now),
            }
        }
        self.finish(now);
    }

    /// Reports that the process of `node` has exited. A new membership is formed immediately, without waiting for the
    /// token timeout, and the other members are asked to agree.
    pub fn handle_dead(&mut self, node: NodeId, now: Time) {
        self.wake(now);
        self.env.silent.insert(node);
        match &mut self.phase {
            Phase::Operational(operational) => {
                let leave = operational.on_death(node);
                self.leave_ring(leave, now);
            }
            _ => self.form_without(node, now),
        }
        self.finish(now);
    }

    /// Excludes a silent node from the ring that is being formed.
    fn form_without(&mut self, node: NodeId, now: Time) {
        match &mut self.phase {
            Phase::Gather(gather) => {
                let step = gather.on_silence(node);
                self.gather_step(step, now);
            }
            Phase::Commit(commit) if commit.members.contains(&node) => {
                let candidates = commit.candidates.clone();
                self.gather(candidates, Reason::TokenLostInCommit, now);
            }
            Phase::Recovery(recovery) if recovery.rotation.is_member(node) => {
                let candidates = recovery.candidates.clone();
                self.gather(candidates, Reason::TokenLostInRecovery, now);
            }
            Phase::Operational(_) | Phase::Commit(_) | Phase::Recovery(_) | Phase::Left => {}
        }
    }

    /// Queues a message for totally ordered delivery. The caller must check [`Protocol::has_room`] first.
    pub fn submit(&mut self, header: Bytes, body: Bytes, guarantee: Guarantee, now: Time) {
        self.wake(now);
        self.env.outbox.submit(header, body, guarantee);
        self.submitted(now);
    }

    /// Queues a control message, which is sent even while client messages are blocked for synchronisation. It is valid
    /// only in the current configuration.
    pub fn submit_control(&mut self, body: Bytes, now: Time) {
        self.wake(now);
        self.env.outbox.submit_control(body);
        self.submitted(now);
    }

    /// Unblocks client messages on this ring. Has no effect if `ring` is not the current ring.
    pub fn open_gate(&mut self, ring: RingId, now: Time) {
        self.wake(now);
        if self.ring().is_some_and(|(present, _)| present == ring) {
            self.env.outbox.open_gate();
            self.submitted(now);
        }
    }

    /// Whether client messages are being sent, which they are once the current configuration is synchronised.
    pub fn gate_is_open(&self) -> bool {
        self.env.outbox.gate_is_open()
    }

    /// Whether the queue of client messages is below its bound.
    pub fn has_room(&self) -> bool {
        self.env.outbox.waiting_bytes() < self.env.configuration.queue_bytes
    }

    /// Bytes of client messages waiting for the token.
    pub fn queued_bytes(&self) -> usize {
        self.env.outbox.waiting_bytes()
    }

    /// Leaves the ring cleanly, so that the other nodes remove this node without waiting for a timeout.
    pub fn leave(&mut self, now: Time) {
        self.wake(now);
        let candidates = match &self.phase {
            Phase::Operational(operational) => Candidates::of_ring(operational.members()),
            Phase::Gather(gather) => gather.candidates.clone(),
            Phase::Commit(commit) => commit.candidates.clone(),
            Phase::Recovery(recovery) => recovery.candidates.clone(),
            Phase::Left => return,
        };
        let Candidates { mut consider, mut exclude } = candidates;
        let to = self.env.others(consider.iter().copied());
        consider.remove(&self.env.me);
        exclude.insert(self.env.me);
        let join = Join {
            originator: self.env.me,
            proc: consider,
            fail: exclude,
            ring_sequence: self.env.adopted,
            highest_sequence: self.env.highest,
            leave: true,
            configuration: self.env.announced_digest(),
        };
        let bytes = Packet::Join(join).encode();
        for _ in 0..3 {
            self.env.multicast(&to, bytes.clone()); // loss of all three costs the others a timeout
        }
        self.phase = Phase::Left;
        self.finish(now);
    }

    /// Forces the members to form a new ring, as if the token had been lost.
    pub fn force_gather(&mut self, now: Time) {
        self.wake(now);
        if let Phase::Operational(operational) = &mut self.phase {
            let leave = operational.token_lost(&mut self.env, now);
            self.leave_ring(Some(leave), now);
        }
        self.finish(now);
    }

    /// Resets the counters.
    pub fn clear_statistics(&mut self) {
        self.env.statistics = RingStatistics::default();
    }

    /// The next output; drain until `None` after every call that takes `now`.
    #[must_use]
    pub fn poll_output(&mut self) -> Option<Output> {
        self.env.outputs.pop_front()
    }

    /// The next delivery; drain until `None` after every call that takes `now`.
    #[must_use]
    pub fn poll_delivery(&mut self) -> Option<Delivery> {
        self.env.deliveries.pop_front()
    }

    /// The next fault to report to the operator; drain until `None` after every call that takes `now`.
    #[must_use]
    pub fn poll_trouble(&mut self) -> Option<Trouble> {
        self.env.troubles.pop_front()
    }

    /// When to call [`Protocol::handle_timeout`] next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Time> {
        match &self.phase {
            Phase::Operational(operational) => operational.timeout(&self.env),
            Phase::Gather(gather) => gather.timeout(),
            Phase::Commit(commit) => commit.custody.timeout(),
            Phase::Recovery(recovery) => recovery.custody.timeout(),
            Phase::Left => None,
        }
    }

    /// Applies new settings at run time. A node removed from the peer list stays in the ring until it leaves, but
    /// cannot rejoin. Invalid values are replaced as at startup.
    pub fn reconfigure(&mut self, change: Reconfiguration) {
        let change = change.fitted();
        let configuration = &mut self.env.configuration;
        configuration.timing = change.timing;
        configuration.token_warning = change.token_warning;
        configuration.limits = change.limits;
        configuration.peers = change.peers;
        configuration.fail_recv_const = change.fail_recv_const;
        configuration.seqno_unchanged_const = change.seqno_unchanged_const;
        if configuration.digest != change.digest {
            configuration.digest = change.digest;
            self.env.admission.refused.clear();
            self.env.admission.newer = None;
        }
    }

    /// Treats [`RingConfiguration::digest`] like corosync's `config_version`: a node is rejected only if it sees a
    /// higher version before it has formed a ring with another node. Call this before handling the first packet.
    pub fn compare_digests_as_versions(&mut self) {
        self.env.admission.versions = true;
    }

    /// The higher `config_version` seen on another node that prevents this node from joining the cluster, if any. It
    /// applies until this node's own version changes.
    pub fn newer_version(&self) -> Option<u64> {
        self.env.admission.newer
    }

    /// The counters of the ring protocol.
    pub fn statistics(&self) -> &RingStatistics {
        &self.env.statistics
    }

    /// The configuration in force.
    pub fn configuration(&self) -> &RingConfiguration {
        &self.env.configuration
    }

    /// The phase of the membership protocol that this node is in.
    pub fn phase(&self) -> PhaseName {
        match &self.phase {
            Phase::Operational(_) => PhaseName::Operational,
            Phase::Gather(_) => PhaseName::Gather,
            Phase::Commit(_) => PhaseName::Commit,
            Phase::Recovery(_) => PhaseName::Recovery,
            Phase::Left => PhaseName::Left,
        }
    }

    /// The installed ring and its members, while operational.
    pub fn ring(&self) -> Option<(RingId, &[NodeId])> {
        match &self.phase {
            Phase::Operational(operational) => Some((operational.ring(), operational.members())),
            _ => None,
        }
    }

    /// The time at which the token timeout expires unless the token arrives again; `None` without an installed ring. Do
    /// not act on conclusions from the membership, such as quorum, after this time: the other nodes may have formed a
    /// ring without this one.
    pub fn token_deadline(&self) -> Option<Time> {
        match &self.phase {
            Phase::Operational(operational) => Some(operational.token_deadline()),
            _ => None,
        }
    }

    /// The sequence number up to which every member of the installed ring has all packets.
    pub fn safe_to(&self) -> Option<u64> {
        match &self.phase {
            Phase::Operational(operational) => Some(operational.rotation().safe_to),
            _ => None,
        }
    }

    /// A snapshot of the ordering state for checking the protocol's invariants: the ring, the aru, and the released and
    /// delivered sequence numbers.
    pub fn ordering_state(&self) -> Option<OrderingState> {
        let Phase::Operational(operational) = &self.phase else { return None };
        Some(OrderingState {
            ring: operational.ring(),
            aru: operational.window().aru(),
            released: operational.window().released(),
            delivered: operational.delivered(),
            safe_to: operational.rotation().safe_to,
            installed: operational.installed(),
        })
    }

    /// Whether the token is known to be in flight from the previous node in the ring. If so, read the token socket
    /// before queued data.
    pub fn expects_token(&self) -> bool {
        match &self.phase {
            Phase::Operational(operational) => operational.rotation().expects_token,
            _ => false,
        }
    }

    /// How far the token travels from the member that has sent last to this node.
    #[cfg(feature = "driver")]
    pub(crate) fn hops_from_sender(&self) -> u32 {
        let Phase::Operational(operational) = &self.phase else { return 0 };
        let members = operational.members();
        let place = |node| members.binary_search(&node).unwrap_or(0);
        let sender = place(operational.rotation().resting_place());
        ((place(self.env.me) + members.len() - sender) % members.len()) as u32
    }

    /// Whether the ring that is in force, or about to be, has no other member.
    fn is_alone(&self) -> bool {
        match &self.phase {
            Phase::Operational(operational) => operational.rotation().others.is_empty(),
            Phase::Recovery(recovery) => recovery.rotation.others.is_empty(),
            Phase::Gather(_) | Phase::Commit(_) | Phase::Left => false,
        }
    }

    fn submitted(&mut self, now: Time) {
        if let Phase::Operational(operational) = &mut self.phase {
            let leave = operational.on_submission(&mut self.env, now);
            self.leave_ring(leave, now);
        }
        self.finish(now);
    }

    /// Runs what this node sent to itself, and remembers when it expects to be called.
    fn finish(&mut self, now: Time) {
        while let Some(packet) = self.env.loopback.pop_front() {
            self.dispatch(packet, now);
        }
        self.expected = self.poll_timeout();
    }

    fn on_bundle(&mut self, bundle: Bundle, now: Time) {
        let is_alone = self.is_alone();
        match &mut self.phase {
            _ if is_alone => {}
            Phase::Operational(operational) => operational.relay(&mut self.env, &bundle),
            Phase::Recovery(recovery) => recovery.rotation.relay(&mut self.env, &bundle),
            Phase::Gather(_) | Phase::Commit(_) | Phase::Left => {}
        }
        bundle.0.into_iter().for_each(|data| self.on_packet(Packet::Data(data), now));
    }

    fn on_packet(&mut self, packet: Packet, now: Time) {
        match packet {
            // Others have neither token nor data of a ring of one. Taken for its own they would keep it
            // from ever coming to rest.
            Packet::Token(_) | Packet::Data(_) if self.is_alone() => {
                self.env.statistics.rx_msg_dropped += 1;
            }
            packet => self.dispatch(packet, now),
        }
    }

    fn dispatch(&mut self, packet: Packet, now: Time) {
        match packet {
            Packet::Token(token) => self.on_token(token, now),
            Packet::Data(data) => match &mut self.phase {
                Phase::Operational(operational) => operational.on_data(&mut self.env, data),
                Phase::Recovery(recovery) => recovery.on_data(&mut self.env, data),
                Phase::Gather(gather) => {
                    let kept = gather.old.receive(data);
                    self.env.statistics.rx_msg_dropped += u64::from(!kept);
                }
                Phase::Commit(_) | Phase::Left => self.env.statistics.rx_msg_dropped += 1,
            },
            Packet::Join(join) => self.on_join(join, now),
            Packet::Commit(token) => self.on_commit_token(token, now),
            Packet::Probe(probe) => self.on_probe(probe, now),
            Packet::HoldCancel(cancel) => {
                if let Phase::Operational(operational) = &mut self.phase {
                    let leave = operational.on_hold_cancel(&mut self.env, &cancel, now);
                    self.leave_ring(leave, now);
                }
            }
        }
    }

    fn on_token(&mut self, token: Token, now: Time) {
        match &mut self.phase {
            Phase::Operational(operational) => {
                let leave = operational.on_token(&mut self.env, token, now);
                self.leave_ring(leave, now);
            }
            Phase::Recovery(recovery) => {
                if recovery.on_token(&mut self.env, token, now) == RecoveryStep::Install {
                    self.install(now);
                }
            }
            Phase::Gather(_) | Phase::Commit(_) | Phase::Left => {
                self.env.statistics.rx_msg_dropped += 1;
            }
        }
    }

    fn on_join(&mut self, join: Join, now: Time) {
        self.env.statistics.memb_join_rx += 1;
        self.env.highest = self.env.highest.max(join.ring_sequence).max(join.highest_sequence);
        if now < self.deaf_until || !self.env.is_peer(join.originator) {
            return;
        }
        let exempt = self.was_member(join.originator)
            && !self.env.admission.refused.contains_key(&join.originator);
        if !exempt && self.env.refuses(join.originator, join.configuration) {
            return self.exclude_refused(now);
        }
        self.env.silent.remove(&join.originator);
        if join.fail.contains(&self.env.me) && join.ring_sequence >= self.env.adopted {
            self.env.accusers.insert(join.originator);
        }
        if join.leave {
            self.env.left_cleanly.insert(join.originator);
        }
        match &mut self.phase {
            Phase::Gather(gather) => {
                let step = gather.on_join(&mut self.env, &join, now);
                let anew = matches!(step, GatherStep::Again(_));
                self.gather_step(step, now);
                if anew {
                    self.count_vote(&join, now);
                }
            }
            Phase::Operational(operational) if operational.heeds(&self.env, &join) => {
                let mates = operational.members().to_vec();
                let candidates = Candidates::of_ring(&mates);
                self.regather(candidates, &mates, &join, Reason::JoinDuringOperational, now);
            }
            Phase::Commit(commit) if commit.heeds(&join) => {
                let (candidates, mates) = (commit.candidates.clone(), commit.old.members.clone());
                self.regather(candidates, &mates, &join, Reason::JoinDuringCommit, now);
            }
            Phase::Recovery(recovery) if recovery.heeds(&join) => {
                let candidates = recovery.candidates.clone();
                let mates = recovery.old.members.clone();
                self.regather(candidates, &mates, &join, Reason::JoinDuringRecovery, now);
            }
            Phase::Operational(_) | Phase::Commit(_) | Phase::Recovery(_) | Phase::Left => {}
        }
        self.exclude_refused(now);
    }

    /// A member with another configuration may have proposed a node that this one refuses.
    fn exclude_refused(&mut self, now: Time) {
        for node in Vec::from_iter(self.env.admission.refused.keys().copied()) {
            if let Phase::Gather(gather) = &mut self.phase {
                let step = gather.on_silence(node);
                self.gather_step(step, now);
            }
        }
    }

    /// Gives up the present phase because of a join, and takes the join in.
    fn regather(
        &mut self,
        mut candidates: Candidates,
        mates: &[NodeId],
        join: &Join,
        reason: Reason,
        now: Time,
    ) {
        candidates.learn(join, self.env.me, mates, &self.env.interrupted);
        self.env.hush_if_excluded(join, now);
        self.gather(candidates, reason, now);
        self.count_vote(join, now);
    }

    /// A join that made this node gather may say what this node says now: its sender has agreed.
    fn count_vote(&mut self, join: &Join, now: Time) {
        if let Phase::Gather(gather) = &mut self.phase
            && gather.says_the_same(join)
        {
            let step = gather.on_join(&mut self.env, join, now);
            self.gather_step(step, now);
        }
    }

    fn on_commit_token(&mut self, token: CommitToken, now: Time) {
        self.env.statistics.memb_commit_token_rx += 1;
        let (ring, receipt) = (token.ring, Receipt::of(&token));
        match &mut self.phase {
            Phase::Gather(gather) => {
                let step = gather.on_commit_token(&self.env, token);
                self.gather_step(step, now);
            }
            Phase::Commit(commit) if commit.accepts(&token) => {
                let Phase::Commit(commit) = self.take_phase() else { return };
                let recovery = Recovery::enter(&mut self.env, *commit, token, now);
                self.phase = Phase::Recovery(Box::new(recovery));
            }
            Phase::Recovery(recovery) => recovery.on_commit_token(&mut self.env, &token, now),
            Phase::Commit(_) | Phase::Operational(_) | Phase::Left => {}
        }
        let members = match &self.phase {
            Phase::Commit(commit) if commit.ring == ring => &commit.members,
            Phase::Recovery(recovery) if recovery.ring() == ring => &recovery.rotation.members,
            _ => return,
        };
        if is_large(members.len()) {
            let before = members.iter().rfind(|node| **node < self.env.me);
            let predecessor = *before.unwrap_or(&members[members.len() - 1]);
            self.env.send_encoded(predecessor, receipt.encode());
        }
    }

    fn on_receipt(&mut self, receipt: Receipt) {
        match &mut self.phase {
            Phase::Commit(commit) => commit.custody.on_receipt(receipt),
            Phase::Recovery(recovery) => recovery.custody.on_receipt(receipt),
            Phase::Gather(_) | Phase::Operational(_) | Phase::Left => {}
        }
    }

    fn on_probe(&mut self, probe: Probe, now: Time) {
        self.env.statistics.memb_merge_detect_rx += 1;
        let originator = probe.originator;
        // A version in a member's probe shows that it has restarted.
        let exempt = self.was_member(originator) && !self.env.admission.versions;
        if !self.env.is_peer(originator)
            || !exempt && self.env.refuses(originator, probe.configuration)
        {
            return;
        }
        if self.env.admission.versions {
            self.env.admission.refused.retain(|node, _| !probe.members.contains(node));
        }
        self.env.highest = self.env.highest.max(probe.ring.sequence.min(u64::MAX / 2));
        let Probe { originator, ring, members, vouched, .. } = probe.clone();
        self.env.sightings.insert(originator, Sighting { ring, members, vouched, at: now });
        if let Phase::Operational(operational) = &mut self.phase {
            let leave = operational.on_probe(&mut self.env, &probe, now);
            self.leave_ring(leave, now);
        }
    }

    /// Members of the last installed ring are not refused: when the file changes, nodes do not all read it at the
    /// same moment, and this must not separate them.
    fn was_member(&self, node: NodeId) -> bool {
        let members = match &self.phase {
            Phase::Operational(operational) => operational.members(),
            Phase::Gather(gather) => &gather.old.members,
            Phase::Commit(commit) => &commit.old.members,
            Phase::Recovery(recovery) => &recovery.old.members,
            Phase::Left => return true,
        };
        members.contains(&node)
    }

    fn leave_ring(&mut self, leave: Option<(Reason, Candidates)>, now: Time) {
        if let Some((reason, candidates)) = leave {
            self.gather(candidates, reason, now);
        }
    }

    fn take_phase(&mut self) -> Phase {
        std::mem::replace(&mut self.phase, Phase::Left)
    }

    /// Enters GATHER from any phase; nothing of the old ring is lost on the way.
    fn gather(&mut self, candidates: Candidates, reason: Reason, now: Time) {
        let old = match self.take_phase() {
            Phase::Operational(operational) => operational.into_old(),
            Phase::Gather(gather) => gather.old,
            Phase::Commit(commit) => commit.old,
            Phase::Recovery(recovery) => recovery.old,
            Phase::Left => return,
        };
        let gather = Gather::enter(&mut self.env, old, candidates, reason, now);
        self.phase = Phase::Gather(Box::new(gather));
        self.settle(now);
    }

    fn settle(&mut self, now: Time) {
        if let Phase::Gather(gather) = &self.phase {
            let step = gather.settle(&self.env);
            self.gather_step(step, now);
        }
    }

    fn gather_step(&mut self, step: GatherStep, now: Time) {
        match step {
            GatherStep::Stay => {}
            GatherStep::Again(reason) => {
                let Phase::Gather(gather) = &self.phase else { return };
                let candidates = gather.candidates.clone();
                self.gather(candidates, reason, now);
            }
            GatherStep::Form => {
                let Phase::Gather(gather) = self.take_phase() else { return };
                let commit = Commit::form(&mut self.env, *gather, now);
                self.phase = Phase::Commit(Box::new(commit));
            }
            GatherStep::Commit(token) => {
                let Phase::Gather(gather) = self.take_phase() else { return };
                let commit = Commit::adopt(&mut self.env, *gather, token, now);
                self.phase = Phase::Commit(Box::new(commit));
            }
        }
    }

    fn install(&mut self, now: Time) {
        let Phase::Recovery(recovery) = self.take_phase() else { return };
        let operational = recovery.install(&mut self.env, now);
        self.phase = Phase::Operational(Box::new(operational));
    }
}
