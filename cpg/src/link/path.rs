//! One link to one peer: pings, answers, round-trip time, path MTU.

use super::Probing;
use super::mtu::PathMtu;
use crate::time::Time;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

/// Pings between two challenges of a proven road for tokens: one that is lost there comes again on the common
/// road.
const SELDOM: usize = 16;
/// Challenges remembered per link.
const OUTSTANDING: usize = 24;
/// A link that does not work is pinged at least this often.
const EAGER: Duration = Duration::from_millis(200);
/// The same for a link to a distant peer.
const LONGEST_BACK_OFF: Duration = Duration::from_secs(20);

/// The state of one link to one node, as operators see it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LinkState {
    /// Number of the link, from 0.
    pub link: u8,
    /// The peer's address on this link.
    pub address: SocketAddr,
    /// Whether the peer replies to pings on this link.
    pub connected: bool,
    /// Round-trip time, averaged over [`Probing::precision`] answers.
    pub round_trip: Duration,
    /// The path MTU: the size of the largest probe datagram that was acknowledged.
    pub mtu: usize,
}

#[derive(Debug)]
struct Challenge {
    nonce: u64,
    sent: Time,
    size: usize,
    /// It went to where the peer reads tokens.
    token_road: bool,
}

/// What comes back for a ping.
#[derive(Debug, Clone, Copy)]
pub(super) struct Answer {
    /// The nonce of the ping that is answered.
    pub nonce: u64,
    /// How long the peer held the ping before replying.
    pub waited: Duration,
}

#[derive(Debug)]
pub(super) struct Path {
    pub link: u8,
    pub address: SocketAddr,
    pub up: bool,
    /// The port of the peer's dedicated token socket; 0 for none.
    pub token_port: u16,
    /// A challenge sent there was answered.
    token_proven: bool,
    /// The first challenge sent there since then.
    token_asked: Option<Time>,
    challenges: VecDeque<Challenge>,
    /// The peer's last calm ping, to be answered with the next one of this node, and when it came.
    owed: Option<(u64, Time)>,
    answers: u32,
    last_answer: Option<Time>,
    /// Round-trip time of the last few answers.
    round_trip: Duration,
    /// Round-trip time averaged over [`Probing::precision`] answers.
    average: Duration,
    averaged: u32,
    next_ping: Time,
    last_ping: Time,
    /// The first ping since the last answer.
    asked: Option<Time>,
    /// The link counts as working until its next ping, however long that takes.
    rests: bool,
    /// Pings that were sent while the link answered.
    pings: usize,
    pub mtu: PathMtu,
}

impl Path {
    pub(super) fn new(link: u8, address: SocketAddr, now: Time) -> Path {
        Path {
            link,
            address,
            up: false,
            token_port: 0,
            token_proven: false,
            token_asked: None,
            challenges: VecDeque::new(),
            owed: None,
            answers: 0,
            last_answer: None,
            round_trip: Duration::ZERO,
            average: Duration::ZERO,
            averaged: 0,
            next_ping: now,
            last_ping: now,
            asked: None,
            rests: false,
            pings: 0,
            mtu: PathMtu::new(),
        }
    }

    pub(super) fn ping_due(&self, now: Time) -> bool {
        self.next_ping <= now
    }

    pub(super) fn next_ping(&self) -> Time {
        self.next_ping
    }

    pub(super) fn hurry(&mut self, now: Time) {
        self.next_ping = self.next_ping.min(now);
    }

    /// Notes a ping with this nonce; a link that works is pinged again after `interval`.
    pub(super) fn ping(&mut self, nonce: u64, interval: Duration, now: Time) {
        self.next_ping = now + if self.up { interval } else { interval.min(EAGER) };
        self.challenge(Challenge { nonce, sent: now, size: 0, token_road: false });
        self.last_ping = now;
        self.asked.get_or_insert(now);
    }

    pub(super) fn is_unasked(&self) -> bool {
        self.asked.is_none() && self.last_answer.is_none()
    }

    pub(super) fn rests(&self) -> bool {
        self.rests
    }

    /// Sends no ping until then, if the link works. A lost MTU probe waits too: under congestion, all paths of a large
    /// cluster lose probes, and repeating them at once would sustain the congestion.
    pub(super) fn rest(&mut self, until: Time) {
        if self.up {
            (self.rests, self.next_ping) = (true, until);
            self.close_token_road();
        }
    }

    /// True if it rested; its timeout counts from now then.
    pub(super) fn end_rest(&mut self, now: Time) -> bool {
        if self.rests {
            self.last_answer = Some(now);
        }
        std::mem::take(&mut self.rests)
    }

    /// Times the next ping of a distant peer. For `insist` it is asked twice as often as a neighbour, because it sends
    /// no signs of life unasked; after that ever more seldom.
    pub(super) fn back_off(&mut self, interval: Duration, insist: Duration, now: Time) {
        let unanswered = now.since(self.asked.unwrap_or(now));
        let wait = match unanswered < insist {
            true if unanswered.is_zero() => self.next_ping.since(now),
            true => interval / 2,
            false => unanswered.clamp(EAGER, LONGEST_BACK_OFF),
        };
        self.next_ping = now + wait;
    }

    /// Puts the next ping off while the last one is unanswered and younger than this. True if it does.
    pub(super) fn awaits_answer(&mut self, within: Duration, now: Time) -> bool {
        let until = self.last_ping + within;
        let awaits = now < until && self.last_answer.is_none_or(|at| at <= self.last_ping);
        if awaits {
            self.next_ping = until;
        }
        awaits
    }

    /// The next ping follows the last one after `apart` at the latest.
    pub(super) fn retry(&mut self, apart: Duration) {
        self.hurry(self.last_ping + apart);
    }

    /// The same, and resets the back-off.
    pub(super) fn insist(&mut self, apart: Duration) {
        self.asked = None;
        self.retry(apart.min(EAGER));
    }

    /// Answers come back with the peer's own pings, so that none has to be asked for. Where pings of both cross
    /// there may be two intervals between answers.
    pub(super) fn is_calm(&self, interval: Duration, now: Time) -> bool {
        let recent = self.last_answer.is_some_and(|at| now.since(at) <= interval * 9 / 4);
        self.up && recent && !self.mtu.is_checking()
    }

    pub(super) fn owe(&mut self, nonce: u64, now: Time) {
        self.owed = Some((nonce, now));
    }

    /// The answer that goes along with a ping.
    pub(super) fn pay(&mut self, now: Time) -> Option<Answer> {
        self.owed.take().map(|(nonce, at)| Answer { nonce, waited: now.since(at) })
    }

    /// The nonces and sizes of further pings that probe the MTU now. They come besides the first, because one that the
    /// network does not carry says nothing of the link. They begin with the first answer, so that a link has its size
    /// when it comes up.
    pub(super) fn probes(&mut self, nonce: u64, seldom: bool, now: Time) -> Vec<(u64, usize)> {
        if self.answers == 0 || seldom && self.asked.is_some_and(|first| first < now) {
            return Vec::new();
        }
        self.pings = self.pings.wrapping_add(1);
        let sizes = self.mtu.probes(seldom, now);
        let challenge = |size: usize| {
            let nonce = nonce ^ size as u64;
            self.challenge(Challenge { nonce, sent: now, size, token_road: false });
            (nonce, size)
        };
        sizes.into_iter().map(challenge).collect()
    }

    /// Sends no IP packet longer than `mtu`.
    pub(super) fn limit_mtu(&mut self, mtu: usize) {
        let headers = if self.address.is_ipv4() { 20 + 8 } else { 40 + 8 };
        self.mtu.set_limit(mtu.saturating_sub(headers));
    }

    /// Where to challenge the peer's reading of tokens, when it has a place for them: with every ping until
    /// that is proven, seldom from then on as long as it is answered.
    pub(super) fn challenge_token_road(&mut self, nonce: u64, now: Time) -> Option<SocketAddr> {
        let calm = self.token_proven && self.token_asked.is_none();
        if !self.up || self.token_port == 0 || calm && !self.pings.is_multiple_of(SELDOM) {
            return None;
        }
        self.token_asked.get_or_insert(now);
        self.challenge(Challenge { nonce, sent: now, size: 0, token_road: true });
        Some(SocketAddr::new(self.address.ip(), self.token_port))
    }

    /// Where tokens go when they need not wait behind data.
    pub(super) fn token_address(&self) -> Option<SocketAddr> {
        self.token_proven.then(|| SocketAddr::new(self.address.ip(), self.token_port))
    }

    /// The peer tells where it reads tokens; a new place has to be proven.
    pub(super) fn announced(&mut self, token_port: u16) {
        if token_port != self.token_port {
            self.token_port = token_port;
            self.close_token_road();
        }
    }

    /// Datagrams do not get to where the peer reads tokens.
    pub(super) fn close_token_road(&mut self) {
        self.token_proven = false;
        self.token_asked = None;
    }

    fn challenge(&mut self, challenge: Challenge) {
        if self.challenges.len() == OUTSTANDING {
            self.challenges.pop_front();
        }
        self.challenges.push_back(challenge);
    }

    /// An answer; false when its nonce is not one of this link's challenges.
    pub(super) fn pong(&mut self, answer: Answer, probing: &Probing, now: Time) -> bool {
        let sent = |challenge: &Challenge| challenge.nonce == answer.nonce;
        let Some(at) = self.challenges.iter().position(sent) else { return false };
        let Some(challenge) = self.challenges.remove(at) else { return false };
        if challenge.token_road {
            self.token_proven = true;
            self.token_asked = None;
            return true;
        }
        let passed = now.since(challenge.sent).saturating_sub(answer.waited);
        self.round_trip =
            if self.answers == 0 { passed } else { (self.round_trip * 7 + passed) / 8 };
        self.average = (self.average * self.averaged + passed) / (self.averaged + 1);
        self.averaged = (self.averaged + 1).min(probing.precision.max(1) - 1);
        self.last_answer = Some(now);
        self.asked = None;
        self.answers = self.answers.saturating_add(1);
        if challenge.size > 0 {
            self.mtu.probe_answered(challenge.size);
        } else if self.mtu.ping_answered(challenge.sent) {
            self.hurry(now);
        }
        if !self.up && self.answers < probing.pong_count {
            self.hurry(now); // the next answer may already make the link work
        }
        true
    }

    /// When the ping with this nonce was sent, if it is unanswered.
    pub(super) fn sent(&self, nonce: u64) -> Option<Time> {
        self.challenges.iter().find(|challenge| challenge.nonce == nonce).map(|it| it.sent)
    }

    /// Judges the link, with so much more time for answers; true when its state changed.
    pub(super) fn judge(&mut self, probing: &Probing, grace: Duration, now: Time) -> bool {
        let fresh = self.rests
            || self.last_answer.is_some_and(|at| now.since(at) <= probing.timeout + grace);
        let up = fresh && (self.up || self.answers >= probing.pong_count);
        if !fresh {
            self.answers = 0;
            self.mtu.check_soon(usize::MAX); // it may come back over another route
        }
        if !up || self.token_asked.is_some_and(|at| now.since(at) > probing.timeout / 2) {
            self.close_token_road();
        }
        let changed = up != self.up;
        self.up = up;
        changed
    }

    /// When the link counts as down unless an answer comes.
    pub(super) fn down_from(&self, probing: &Probing) -> Option<Time> {
        self.last_answer.filter(|_| self.up && !self.rests).map(|at| at + probing.timeout)
    }

    /// The process was paused: nobody is to blame for unanswered pings.
    pub(super) fn forgive(&mut self, now: Time) {
        if self.last_answer.is_some() {
            self.last_answer = Some(now);
        }
        self.token_asked = None;
        self.hurry(now);
    }

    /// Round-trip time of the last few answers.
    pub(super) fn round_trip(&self) -> Duration {
        self.round_trip
    }

    pub(super) fn state(&self) -> LinkState {
        LinkState {
            link: self.link,
            address: self.address,
            connected: self.up,
            round_trip: self.average,
            mtu: self.mtu.datagram(),
        }
    }
}
