//! Sends link pings and evaluates the replies.
//!
//! A reply to a ping proves two-way connectivity. On a working link, the peer's own next ping doubles as the reply and
//! states how long the reply was delayed. One node starts each round of pings; its pings wake the other nodes, which
//! then send any pings that are due soon. An idle node therefore sends each peer one datagram per round, and wakes once
//! or twice. On a link that is new, suspect or unanswered for two rounds, a ping requests an immediate reply.

use super::{LinkEvent, Links, PeerState, Session, Standing, Transmit};
use crate::link::fragment::Fragments;
use crate::link::path::{Answer, Path};
use crate::report::Road;
use crate::scale::is_large;
use crate::security::{Frame, MAX_OVERHEAD, ReplayWindow};
use crate::time::Time;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use chacha20::rand_core::Rng;
use std::time::Duration;

/// To be answered at once.
const PING: u8 = 1;
const PONG: u8 = 2;
/// To be answered with the next ping the other way: where all is well, one datagram is ping and answer.
const CALM_PING: u8 = 4;
/// Silence is longer than the timeout, not as long.
const TICK: Duration = Duration::from_millis(1);
/// Kind, nonce, link, the sender's port for tokens on it. Both lengths exclude the final [`Standing`].
const PONG_LENGTH: usize = 1 + 8 + 1 + 2;
/// The same, the nonce of a calm ping that is answered, or 0, and for how many microseconds it waited for that.
const PING_LENGTH: usize = PONG_LENGTH + 8 + 4;

/// Which pings go along with one that is due: those that are due within this part of their interval.
#[derive(Debug, Clone, Copy, Default)]
pub(super) enum Company {
    /// This node is awake.
    #[default]
    Own = 8,
    /// The others are too.
    Peers = 2,
}

impl Links {
    /// Takes a ping or an answer: the link it came on, its kind, and what follows.
    pub(super) fn take_ping(
        &mut self,
        at: usize,
        (link, kind, mut content): (u8, u8, Bytes),
        frame: &Frame,
        proven: bool,
        now: Time,
    ) {
        match kind {
            PING | CALM_PING if content.len() + 1 >= PING_LENGTH => {
                // A new boot is challenged without waiting. A known one is awake now, as this node is: a ping
                // that is due soon is the answer, all others that are go along, and in the end all nodes ping
                // at once.
                let before = if proven {
                    now + self.interval(at, link) / 2
                } else {
                    Time::from_nanos(u64::MAX)
                };
                let distant = self.peers[at].distant;
                let path = self.peers[at].paths.iter_mut().find(|path| path.link == link);
                if distant && proven {
                    self.pinged_from_afar(at, link, now);
                } else if let Some(path) = path.filter(|path| path.next_ping() <= before) {
                    path.hurry(now);
                    self.next = now;
                    self.company = Company::Peers;
                }
                if proven {
                    self.heard(at, now);
                    let peer = &mut self.peers[at];
                    peer.pinged = if peer.is_member { now } else { peer.pinged };
                }
                let (nonce, named, port) = (content.get_u64(), content.get_u8(), content.get_u16());
                let (answer, waited) = (content.get_u64(), content.get_u32());
                if proven {
                    self.announced(at, named, port);
                    if answer != 0 {
                        let waited = Duration::from_micros(waited.into());
                        let answer = (Answer { nonce: answer, waited }, Standing::decode(&content));
                        self.answered(at, frame, answer, named, now);
                    }
                }
                let peer = &mut self.peers[at];
                let path = peer.paths.iter_mut().find(|path| path.link == named);
                match path.filter(|_| proven && !distant && kind == CALM_PING) {
                    Some(path) => path.owe(nonce, now),
                    None => self.pong(at, nonce, named, proven),
                }
            }
            PONG if content.len() + 1 >= PONG_LENGTH => {
                let (nonce, named, port) = (content.get_u64(), content.get_u8(), content.get_u16());
                let answer = (Answer { nonce, waited: Duration::ZERO }, Standing::decode(&content));
                if self.answered(at, frame, answer, named, now) {
                    self.announced(at, named, port);
                }
            }
            _ => self.statistics.rx_malformed += 1,
        }
    }

    fn announced(&mut self, at: usize, link: u8, token_port: u16) {
        let path = self.peers[at].paths.iter_mut().find(|path| path.link == link);
        path.into_iter().for_each(|path| path.announced(token_port));
    }

    fn own_token_port(&self, link: u8) -> u16 {
        self.configuration.token_ports.get(usize::from(link)).copied().unwrap_or(0)
    }

    /// Answers a ping on the link the ping names. An unproven one is from another process than the ring's member.
    fn pong(&mut self, at: usize, nonce: u64, link: u8, proven: bool) {
        let path = self.peers[at].paths.iter().find(|path| path.link == link);
        let Some((link, to)) = path.map(|path| (path.link, path.address)) else { return };
        let mut body = ping_body(PONG, nonce, link, self.own_token_port(link), PONG_LENGTH + 1);
        body[PONG_LENGTH] =
            if proven { self.peers[at].standing() } else { Standing::Outsider } as u8;
        let datagram = self.sealer.seal([&body, &[]]).freeze();
        self.push(Transmit { link, to, datagram, road: Road::Common });
    }

    fn answered(
        &mut self,
        at: usize,
        frame: &Frame,
        (answer, standing): (Answer, Standing),
        link: u8,
        now: Time,
    ) -> bool {
        let probing = self.configuration.probing_of(link);
        let peer = &mut self.peers[at];
        let path = peer.paths.iter_mut().find(|path| path.link == link);
        let sent = path.as_ref().and_then(|path| path.sent(answer.nonce));
        if !path.is_some_and(|path| path.pong(answer, probing, now)) {
            return false; // not an answer to a challenge of this boot
        }
        if let Some(sent) = sent.filter(|_| standing == Standing::Member) {
            peer.confirmed = peer.confirmed.max(sent);
        }
        self.statistics.pongs_rx += 1;
        peer.answer = Some((now, standing));
        peer.trusted_until = now + self.configuration.answer_gap();
        let round_trip =
            peer.paths.iter().find(|path| path.link == link).map_or(self.lag, Path::round_trip);
        self.lag = (self.lag * 3 + round_trip.min(self.configuration.silence)) / 4;
        if peer.session.as_ref().is_none_or(|session| session.epoch != frame.epoch) {
            let mut seen = ReplayWindow::default();
            seen.accept(frame.counter);
            let keys = peer.candidate.take().map(|(_, keys)| keys).unwrap_or_default();
            peer.is_member &= peer.session.is_none();
            peer.session = Some(Session { epoch: frame.epoch, keys, seen });
            peer.fragments = Fragments::default();
        }
        self.heard(at, now);
        self.judge(at, now);
        if self.peers[at].distant {
            self.let_rest(at, link, now);
        }
        // A link that is coming up, or has lost a probe of its MTU, is pinged again at once.
        if self.peers[at].paths.iter().any(|path| !path.up || path.ping_due(now)) {
            self.next = self.next.min(now);
        }
        true
    }

    /// Sends the pings that are due, and detects silent peers.
    pub fn handle_timeout(&mut self, now: Time) {
        if now < self.next {
            return;
        }
        let late = now.since(self.next);
        let shortest = self.shortest_timeout();
        if self.last_run < self.next && late > shortest / 2 {
            self.forgive(now);
        }
        self.last_run = now;
        let company = std::mem::take(&mut self.company);
        let before = self.statistics.pings_tx;
        // Beginning behind this node, so that not all ask the same peers first.
        let first = self.peers.partition_point(|peer| peer.node < self.configuration.node);
        let first = if is_large(self.peers.len() + 1) { first } else { 0 };
        for at in (first..self.peers.len()).chain(0..first) {
            if !self.peers[at].is_awaited(now) {
                continue;
            }
            self.judge(at, now);
            for index in 0..self.peers[at].paths.len() {
                // Those that are nearly due go along: one awakening for all.
                let path = &self.peers[at].paths[index];
                if path.ping_due(now + self.interval(at, path.link) / company as u32)
                    && !self.spares(at, index, now)
                {
                    self.ping(at, index, now);
                }
            }
        }
        self.has_unasked = self.window.full_until().is_some()
            && self.peers.iter().flat_map(|peer| &peer.paths).any(Path::is_unasked);
        if self.statistics.pings_tx != before {
            self.events.push_back(LinkEvent::Pinged);
        }
        let pings = self.peers.iter().filter_map(|peer| peer.next_ping(&self.window));
        self.next_ping = pings.min().unwrap_or(now + shortest);
        self.next = self.next_call().unwrap_or(now + shortest);
    }

    /// Time between two pings of a link that works: as configured, if signs of life come often enough so. For
    /// that one link of each peer is enough, the one that is pinged most often.
    fn interval(&self, at: usize, link: u8) -> Duration {
        let configured = |link| self.configuration.probing_of(link).interval;
        let up = self.peers[at].paths.iter().filter(|path| path.up).map(|path| path.link);
        let first = up.min_by_key(|link| (configured(*link), *link));
        let longest = match first == Some(link) {
            true => self.configuration.pulse(),
            false => self.configuration.silence / 2,
        };
        configured(link).min(longest)
    }

    /// When something is to be sent or judged.
    fn next_call(&self) -> Option<Time> {
        let patience = self.patience();
        let grace = self.grace();
        let of_peer = |peer: &PeerState| {
            let paths = peer.paths.iter().map(|path| {
                let down = path.down_from(self.configuration.probing_of(path.link));
                down.map(|at| at + grace + TICK)
            });
            let silent = peer.awaited_since().map(|at| at + patience + TICK);
            paths.chain([peer.next_ping(&self.window), silent]).flatten().min()
        };
        self.peers.iter().filter_map(of_peer).min()
    }

    fn shortest_timeout(&self) -> Duration {
        let links = self.configuration.link_probing.values();
        let timeouts = links.chain([&self.configuration.probing]).map(|probing| probing.timeout);
        timeouts.min().unwrap_or(self.configuration.probing.timeout)
    }

    /// This process did not run for a while: silence is nobody's fault.
    fn forgive(&mut self, now: Time) {
        for peer in self.peers.iter_mut().filter(|peer| peer.is_awaited(now)) {
            peer.last_heard = peer.last_heard.map(|_| now);
            peer.trusted_until = peer.trusted_until.max(now);
            peer.paths.iter_mut().for_each(|path| path.forgive(now));
        }
    }

    fn ping(&mut self, at: usize, index: usize, now: Time) {
        let [nonce, probe, token_nonce] = std::array::from_fn(|_| self.rng.next_u64());
        let interval = self.interval(at, self.peers[at].paths[index].link);
        let before = self.peers.iter().take_while(|peer| peer.node < self.configuration.node);
        let leads = !before.into_iter().any(|peer| peer.reachable);
        let is_congested = self.is_congested_by_start(now);
        let (standing, patience) = (self.peers[at].standing(), self.patience());
        let peer = &mut self.peers[at];
        let (distant, is_expected) = (peer.distant, peer.last_heard.is_some() && !peer.has_left);
        let path = &mut peer.paths[index];
        if path.end_rest(now) {
            (peer.last_heard, peer.trusted_until) = (Some(now), now);
        }
        let calm = !distant && path.is_calm(interval, now);
        let kind = if calm { CALM_PING } else { PING };
        // One node begins each round, and wakes the others.
        path.ping(nonce, if leads { interval * 31 / 32 } else { interval }, now);
        let owed = path.pay(now);
        let (probes, token_road) = if distant {
            let insist = if is_expected { patience } else { Duration::ZERO };
            path.back_off(interval, insist, now);
            (path.probes(probe, true, now), None)
        } else if is_congested {
            (Vec::new(), None)
        } else {
            (path.probes(probe, false, now), path.challenge_token_road(token_nonce, now))
        };
        let (link, to) = (path.link, path.address);
        let own_port = self.own_token_port(link);
        let pings = std::iter::once((kind, nonce, owed, to, 0))
            .chain(probes.into_iter().map(|(nonce, size)| (PING, nonce, None, to, size)))
            .chain(token_road.map(|to| (PING, token_nonce, None, to, 0)));
        for (kind, nonce, owed, to, size) in pings {
            let length = (PING_LENGTH + 1).max(size.saturating_sub(MAX_OVERHEAD));
            let mut body = ping_body(kind, nonce, link, own_port, length);
            body[PING_LENGTH] = standing as u8;
            if let Some(Answer { nonce, waited }) = owed {
                let waited = u32::try_from(waited.as_micros()).unwrap_or(u32::MAX);
                let mut rest = &mut body[PONG_LENGTH..];
                rest.put_u64(nonce);
                rest.put_u32(waited);
            }
            let datagram = self.sealer.seal([&body, &[]]).freeze();
            self.statistics.pings_tx += 1;
            self.push(Transmit { link, to, datagram, road: Road::Common });
        }
    }
}

/// So many bytes, of which all but the first are zero.
fn ping_body(kind: u8, nonce: u64, link: u8, token_port: u16, length: usize) -> BytesMut {
    let mut body = BytesMut::with_capacity(length);
    body.put_u8(kind);
    body.put_u64(nonce);
    body.put_u8(link);
    body.put_u16(token_port);
    body.put_bytes(0, length - PONG_LENGTH);
    body
}
