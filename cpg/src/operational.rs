//! The operational phase: an installed ring orders and delivers messages.

use cluster_types::log;

use crate::environment::Environment;
use crate::identity::{NodeId, RingId};
use crate::membership::{self, Candidates, Reason};
use crate::mutation::Mutation;
use crate::ordering::OldRing;
use crate::ordering::{Acceptance, Custody, Rotation, Source};
use crate::ring::Timing;
use crate::scale::is_large;
use crate::time::{Time, due, earliest};
use crate::window::Window;
use crate::wire::{Body, Bundle, Data, Guarantee, HoldCancel, Join, Packet, Probe, Token};
use std::sync::Arc;
use std::time::Duration;

/// A hold-cancel that brought no token is repeated after this, to all: the token may be lost.
const CANCEL_AGAIN: Duration = Duration::from_millis(10);
/// `seqno_unchanged_const` is made for a token that rests at the representative only, where hardly anybody needs
/// it next. One that rests where it was needed last may do so this much sooner.
const SOONER: u32 = 30;
/// Calm visits it takes if all are to have heard that all have everything: only then safe messages are delivered.
const HEARD: u32 = 2;
/// The same while nodes outside are to be voted on: the votes take two rotations.
const VOTED: u32 = 3;
/// Most visits in a row in which a node sends nothing because the token is late.
const PUT_OFF: u32 = 3;

/// The reason to give the ring up, and whom to consider then.
pub(crate) type Leave = (Reason, Candidates);

#[derive(Debug)]
pub(crate) struct Operational {
    rotation: Rotation,
    delivered: u64,
    custody: Custody,
    /// How often in a row this node has passed on, or kept, a token that said all have all packets up to the same
    /// one, and that one's number.
    calm: (u64, u32),
    /// Safe messages up to here are delivered everywhere.
    heard: u64,
    /// This node keeps the token of an idle ring until then.
    held: Option<(Time, Token)>,
    /// Visits in a row in which sending was put off.
    put_off: u32,
    /// The token of a large ring came so late that it was probably lost on its way.
    was_missed: bool,
    cancel_again: Option<Time>,
    probe: Option<Time>,
    /// In a large cluster, announcements of other rings do not move the token before this.
    next_vote: Time,
    installed: Time,
    merge: membership::MergeWatch,
}

/// Client messages, packed at the moment of the visit.
struct Clients {
    /// They wait for the next visit.
    put_off: bool,
}

impl Source for Clients {
    fn backlog(&self, env: &Environment) -> u32 {
        env.outbox.backlog(env.configuration.payload)
    }

    fn next(&mut self, env: &mut Environment) -> Option<(Guarantee, Body)> {
        if self.put_off {
            return None;
        }
        let room = env.configuration.payload;
        env.outbox.next_packet(room).map(|(guarantee, bytes)| (guarantee, Body::Chunks(bytes)))
    }
}

impl Operational {
    /// The ring was installed in the visit that `custody` remembers.
    pub(crate) fn new(
        rotation: Rotation,
        delivered: u64,
        custody: Custody,
        now: Time,
    ) -> Operational {
        Operational {
            rotation,
            delivered,
            custody,
            calm: (0, 0),
            heard: 0,
            held: None,
            put_off: 0,
            was_missed: false,
            cancel_again: None,
            probe: Some(now),
            next_vote: now,
            installed: now,
            merge: membership::MergeWatch::default(),
        }
    }

    pub(crate) fn ring(&self) -> RingId {
        self.rotation.ring
    }

    pub(crate) fn token_deadline(&self) -> Time {
        self.custody.deadline()
    }

    pub(crate) fn members(&self) -> &[NodeId] {
        &self.rotation.members
    }

    pub(crate) fn rotation(&self) -> &Rotation {
        &self.rotation
    }

    pub(crate) fn installed(&self) -> Time {
        self.installed
    }

    fn exit(&self, reason: Reason) -> Leave {
        (reason, Candidates::of_ring(&self.rotation.members))
    }

    /// What the next phases need of this ring.
    pub(crate) fn into_old(self) -> OldRing {
        OldRing {
            id: self.rotation.ring,
            members: self.rotation.members,
            window: self.rotation.window,
            delivered: self.delivered,
            safe_to: self.rotation.safe_to,
        }
    }

    pub(crate) fn relay(&mut self, env: &mut Environment, bundle: &Bundle) {
        self.rotation.relay(env, bundle);
    }

    pub(crate) fn on_data(&mut self, env: &mut Environment, data: Data) {
        if self.rotation.receive(env, data) {
            if is_large(self.rotation.members.len()) && self.rotation.has_moved_on() {
                self.custody.confirmed();
            }
            self.deliver(env);
        }
    }

    /// Delivers whatever is next in the order and satisfies its guarantee.
    fn deliver(&mut self, env: &mut Environment) {
        let blind = env.mutated(Mutation::SafeAtOnce);
        while let Some(data) = self.rotation.window.get(self.delivered + 1) {
            if data.guarantee == Guarantee::Safe && data.seq > self.rotation.safe_to && !blind {
                return;
            }
            env.deliver_data(data, self.rotation.ring);
            self.delivered += 1;
        }
    }

    pub(crate) fn on_token(
        &mut self,
        env: &mut Environment,
        token: Token,
        now: Time,
    ) -> Option<Leave> {
        match self.rotation.examine(env, &token) {
            Acceptance::Accepted => {}
            refused => {
                env.statistics.rx_msg_dropped += 1;
                if refused == Acceptance::Duplicate {
                    self.custody.remind(env, self.rotation.members.len(), now);
                }
                return None;
            }
        }
        env.statistics.orf_token_rx += 1;
        env.tokens = [env.tokens[1], now];
        // When all members of a large ring send in one rotation, it can outlast the token timeout.
        let is_late = is_large(self.rotation.members.len())
            && self.custody.since_received(now) > env.configuration.timing.token / 3;
        let Timing { hold, token_retransmit, .. } = env.configuration.timing;
        self.was_missed = is_large(self.rotation.members.len())
            && self.custody.since_received(now) > hold + token_retransmit;
        self.put_off = if is_late && self.put_off < PUT_OFF { self.put_off + 1 } else { 0 };
        env.interrupted.retain(|node| !env.reachable.contains(node));
        self.custody.received(env, now);
        self.held = None;
        self.cancel_again = None;
        self.visit(env, token, now)
    }

    fn visit(&mut self, env: &mut Environment, token: Token, now: Time) -> Option<Leave> {
        let unanimous = self.unanimous(env, &token, now);
        let limits = env.configuration.limits;
        let mut clients = Clients { put_off: self.put_off > 0 };
        let visit = self.rotation.visit(env, token, limits, &mut clients, now);
        let (seq, visits) = self.calm;
        self.calm = match (is_settled(&visit.token), visit.token.seq) {
            (true, same) if same == seq => (seq, visits.saturating_add(1)),
            (settled, other) => (other, u32::from(settled)),
        };
        if self.calm.1 > HEARD {
            self.heard = self.calm.0;
        }
        let backlog = u64::from(visit.token.backlog);
        env.statistics.avg_backlog_calc = (env.statistics.avg_backlog_calc * 7 + backlog) / 8;
        if let Some(evicted) = self.evict(env, &visit.stuck) {
            return Some(evicted);
        }
        let mut token = visit.token;
        self.vouch(env, &mut token, now);
        if self.may_hold(env, &token) {
            self.hold(env, token);
        } else {
            self.pass(env, token, visit.post_token, now);
        }
        self.deliver(env);
        self.rotation.window.release(self.rotation.safe_to.min(self.delivered));
        let unanimous = unanimous?;
        self.merge.unanimous = unanimous;
        let found = self.merge.choose(env, &self.rotation, now)?;
        let mut candidates = Candidates::of_ring(&self.rotation.members);
        candidates.consider.extend(found);
        Some((Reason::MergeDuringOperational, candidates))
    }

    /// At the representative: the outside nodes that every member vouched for in the last rotation.
    fn unanimous(&self, env: &Environment, token: &Token, now: Time) -> Option<Vec<NodeId>> {
        if self.rotation.others.is_empty() {
            return Some(env.vouchable(&self.rotation.members, now));
        }
        self.rotation.is_representative().then(|| token.vouched.clone())
    }

    /// The others exclude a member that has not advanced for long, since a node that receives
    /// nothing may not notice it.
    fn evict(&self, env: &Environment, stuck: &Option<(NodeId, u32, Duration)>) -> Option<Leave> {
        let (owner, visits, passed) = (*stuck)?;
        let patience = env.tolerance.max(env.configuration.timing.token / 2);
        if visits <= env.configuration.fail_recv_const || passed < patience {
            return None;
        }
        log::error!(
            "FAILED TO RECEIVE: node {owner} is not receiving ring messages; excluding it from the membership"
        );
        let (reason, mut candidates) = self.exit(Reason::FailedToReceive);
        candidates.exclude.insert(owner);
        Some((reason, candidates))
    }

    /// Keeps in the token only nodes that this member can reach too; the representative starts over.
    fn vouch(&self, env: &Environment, token: &mut Token, now: Time) {
        if token.vouched.is_empty() && !self.rotation.is_representative() {
            return;
        }
        let mine = env.vouchable(&self.rotation.members, now);
        if self.rotation.is_representative() {
            token.vouched = mine;
        } else {
            token.vouched.retain(|node| mine.binary_search(node).is_ok());
        }
    }

    /// Calm visits elsewhere after which the token may rest.
    fn patience(env: &Environment) -> u32 {
        (env.configuration.seqno_unchanged_const / SOONER).max(1)
    }

    /// Whether the token may be at rest: who wants it has to say so.
    fn may_rest(&self, env: &Environment) -> bool {
        self.calm.1 >= Operational::patience(env)
    }

    /// Whether the ring has nothing to do, as the node sees it at which the token would rest.
    fn is_idle(&self, env: &Environment) -> bool {
        let outside = env.reachable.iter().any(|node| !self.rotation.is_member(*node));
        let least = match self.rotation.newest_safe > self.heard {
            _ if outside => VOTED,
            true => HEARD,
            false => 0,
        };
        // One visit more than it takes elsewhere: so all others know by then that they have to cancel.
        self.calm.1 > Operational::patience(env).max(least)
    }

    fn may_hold(&self, env: &Environment, token: &Token) -> bool {
        let alone = self.rotation.others.is_empty();
        let safe = self.rotation.safe_to == token.seq;
        let idle = || if alone { safe } else { self.is_idle(env) };
        self.rotation.resting_place() == env.me && is_settled(token) && idle()
    }

    fn hold(&mut self, env: &Environment, token: Token) {
        self.held = Some((self.custody.rest(env), token));
    }

    fn pass(&mut self, env: &mut Environment, token: Token, post: Vec<Data>, now: Time) {
        // Where it is to rest it is missed at once.
        let home = self.rotation.resting_place() == env.me;
        let patient = if home { self.is_idle(env) } else { self.may_rest(env) };
        // A long rotation may lose the token several times, and only one long wait fits into the timeout.
        let patient = patient && !self.was_missed;
        let saved = env.pass(&self.rotation, token, post);
        self.custody.passed(env, now, self.rotation.successor, saved, patient);
    }

    /// Lets the held token go: through a visit of its own when there is something to send.
    fn let_go(&mut self, env: &mut Environment, now: Time) -> Option<Leave> {
        let (_, mut token) = self.held.take()?;
        self.calm.1 = 0;
        let alone = self.rotation.others.is_empty();
        if alone || env.mutated(Mutation::TrustOldRing) {
            self.custody.received(env, now);
        }
        if env.outbox.is_ready() || alone {
            return self.visit(env, token, now);
        }
        self.vouch(env, &mut token, now);
        self.pass(env, token, Vec::new(), now);
        None
    }

    /// Lets the held token make its round through an idle ring.
    fn go_round(&mut self, env: &mut Environment, now: Time) -> Option<Leave> {
        let calm = self.calm;
        let leave = self.let_go(env, now);
        self.calm = calm;
        leave
    }

    /// The nodes are awake: a held token that is to go soon goes now, and wakes nobody again.
    pub(crate) fn on_awake(&mut self, env: &mut Environment, now: Time) -> Option<Leave> {
        let soon = now + env.configuration.timing.hold / 2;
        match self.held {
            Some((until, _)) if until <= soon => self.go_round(env, now),
            _ => None,
        }
    }

    /// Client messages were submitted.
    pub(crate) fn on_submission(&mut self, env: &mut Environment, now: Time) -> Option<Leave> {
        if !env.outbox.is_ready() {
            return None;
        }
        if self.held.is_some() {
            return self.let_go(env, now);
        }
        if self.may_rest(env) && self.cancel_again.is_none() {
            self.call_token(env, now);
        }
        None
    }

    /// Asks for the token where it rests. If that is here, nobody has to be told.
    fn call_token(&mut self, env: &mut Environment, now: Time) {
        let place = env.others([self.rotation.resting_place()]);
        self.cancel_hold(env, &place, now);
    }

    fn cancel_hold(&mut self, env: &mut Environment, to: &Arc<[NodeId]>, now: Time) {
        let cancel = HoldCancel { originator: env.me, ring: self.rotation.ring };
        env.statistics.token_hold_cancel_tx += u64::from(!to.is_empty());
        env.multicast(to, Packet::HoldCancel(cancel).encode());
        self.cancel_again = Some(now + CANCEL_AGAIN.max(self.custody.quickest() * 2));
    }

    pub(crate) fn on_hold_cancel(
        &mut self,
        env: &mut Environment,
        cancel: &HoldCancel,
        now: Time,
    ) -> Option<Leave> {
        if cancel.ring != self.rotation.ring {
            return None;
        }
        env.statistics.token_hold_cancel_rx += 1;
        self.calm.1 = 0;
        if self.held.is_none() {
            self.custody.hurry(now);
        }
        self.let_go(env, now)
    }

    /// A ring outside of ours, or of a member that left ours, was announced.
    pub(crate) fn on_probe(
        &mut self,
        env: &mut Environment,
        probe: &Probe,
        now: Time,
    ) -> Option<Leave> {
        if probe.ring == self.rotation.ring {
            return None;
        }
        if self.rotation.is_member(probe.originator) {
            let newer = probe.ring.sequence > self.rotation.ring.sequence;
            return newer.then(|| self.exit(Reason::MergeDuringOperational));
        }
        // The vote of the members on the newcomers travels with the token.
        if !env.is_large() {
            return self.let_go(env, now);
        }
        // Announcements are many there, and need not reach the node that keeps the token.
        if !self.rotation.is_representative() || now < self.next_vote {
            return None;
        }
        self.next_vote = now + env.configuration.timing.merge / 2;
        self.call_token(env, now);
        self.let_go(env, now)
    }

    /// Whether a join is a reason to give this ring up. A join from outside is one only if its
    /// sender is proven reachable and wants all members of this ring in the next.
    pub(crate) fn heeds(&self, env: &Environment, join: &Join) -> bool {
        if join.fail.contains(&env.me) {
            return false;
        }
        if self.rotation.is_member(join.originator) {
            return join.ring_sequence >= self.rotation.ring.sequence;
        }
        let whole = self
            .rotation
            .members
            .iter()
            .all(|member| join.proc.contains(member) && !join.fail.contains(member));
        whole && env.reachable.contains(&join.originator)
    }

    /// The transport hears nothing of a node any more.
    pub(crate) fn on_silence(&mut self, env: &Environment, node: NodeId) {
        if self.rotation.is_member(node) {
            self.custody.hasten_loss(env);
        }
    }

    /// The transport has evidence that a node's process ended.
    pub(crate) fn on_death(&mut self, node: NodeId) -> Option<Leave> {
        self.rotation.is_member(node).then(|| {
            log::info!("A processor failed, forming new configuration: node {node} is gone.");
            self.exit(Reason::TokenLost)
        })
    }

    pub(crate) fn on_timeout(&mut self, env: &mut Environment, now: Time) -> Option<Leave> {
        if self.held.as_ref().is_some_and(|(until, _)| *until <= now) {
            return self.go_round(env, now);
        }
        self.custody.warn_if_due(env, now);
        self.custody.retransmit_if_due(env, now);
        if due(self.cancel_again, now) {
            if !env.outbox.is_ready() {
                self.cancel_again = None;
            } else if is_large(self.rotation.members.len()) {
                // A copy of the token is passed on to where it was lost, see `Custody::remind`.
                self.custody.hurry(now);
                self.call_token(env, now);
            } else {
                let others = self.rotation.others.clone();
                self.cancel_hold(env, &others, now);
            }
        }
        if due(self.probe, now) {
            self.announce(env, now);
        }
        None
    }

    /// Whether the others may have formed a ring without this node.
    pub(crate) fn is_lost(&self, env: &Environment, now: Time) -> bool {
        let trusts = self.held.is_some() && env.mutated(Mutation::TrustOldRing);
        self.custody.is_lost(now) && !trusts
    }

    pub(crate) fn token_lost(&mut self, env: &mut Environment, now: Time) -> Leave {
        env.statistics.operational_token_lost += 1;
        log::info!(
            "A processor failed, forming new configuration: token timed out ({}ms), waiting {}ms for consensus.",
            self.custody.since_received(now).as_millis(),
            env.configuration.timing.consensus.as_millis()
        );
        self.exit(Reason::TokenLost)
    }

    /// The representative tells reachable nodes outside about this ring.
    fn announce(&mut self, env: &mut Environment, now: Time) {
        self.probe = Some(now + env.configuration.timing.merge);
        if !self.rotation.is_representative() {
            return;
        }
        // Versions are sent to refused nodes in reply, see `membership::admission`.
        let is_told = |node: &NodeId| !env.admission.versions || env.admits(*node);
        let outside = env.reachable.iter().copied().filter(|node| !self.rotation.is_member(*node));
        let outside: Vec<NodeId> = outside.filter(is_told).collect();
        if outside.is_empty() {
            return;
        }
        let probe = Probe {
            originator: env.me,
            ring: self.rotation.ring,
            members: self.rotation.members.clone(),
            vouched: self.merge.unanimous.clone(),
            configuration: env.announced_digest(),
        };
        let outside = env.others(self.merge.audience(env, outside, now));
        env.statistics.memb_merge_detect_tx += 1;
        env.multicast(&outside, Packet::Probe(probe).encode());
    }

    /// A node became reachable: announce this ring to it without waiting, unless a hundred may follow.
    pub(crate) fn on_reachable(&mut self, env: &Environment, node: NodeId, now: Time) {
        if !env.is_large() && !self.rotation.is_member(node) {
            self.probe = Some(now);
        }
    }

    /// The next moment to be called. Probing needs no timer while nobody is outside.
    pub(crate) fn timeout(&self, env: &Environment) -> Option<Time> {
        let outside = || env.reachable.iter().any(|node| !self.rotation.is_member(*node));
        let probe = self.probe.filter(|_| self.rotation.is_representative() && outside());
        let token = match &self.held {
            Some((until, _)) => Some((*until).min(self.custody.deadline())),
            None => self.custody.timeout(),
        };
        earliest(earliest(token, probe), self.cancel_again)
    }

    pub(crate) fn window(&self) -> &Window {
        &self.rotation.window
    }

    pub(crate) fn delivered(&self) -> u64 {
        self.delivered
    }
}

/// All members have all packets, and none waits to be sent.
fn is_settled(token: &Token) -> bool {
    token.aru == token.seq && token.requests.is_empty() && token.backlog == 0
}
