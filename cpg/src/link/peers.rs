//! All peers of a node: sessions, choice of links, sending and receiving.

mod contact;
mod moving;
mod pinging;
mod watching;
mod window;

pub use self::contact::Contact;
use self::contact::Standing;
use self::pinging::Company;
use self::window::Window;
use super::fragment::{self, Fragments};
use super::path::Path;
use super::{
    LinkAddress, LinkConfiguration, LinkMode, LinkState, LinkStatistics, MAX_LINKS, Peer, Refused,
    data_mtu,
};
use crate::identity::NodeId;
use crate::report::Road;
use crate::security::{DerivedKeys, Frame, Keyring, MAX_OVERHEAD, ReplayWindow, Sealer};
use crate::time::Time;
use bytes::{Buf, Bytes, BytesMut};
use chacha20::ChaCha12Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use cluster_types::log;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

const PACKET: u8 = 0;
const FRAGMENT: u8 = 3;
/// Of one refused datagram in so long a time is told.
const REFUSALS_APART: Duration = Duration::from_secs(60);
/// A datagram to send.
#[derive(Debug, Clone)]
pub struct Transmit {
    /// The number of the link, from 0.
    pub link: u8,
    /// Address and port of the receiver.
    pub to: SocketAddr,
    /// The content, as it goes on the wire.
    pub datagram: Bytes,
    /// [`Road::Token`] if the destination is the peer's dedicated token socket.
    pub road: Road,
}

/// An event reported by the link layer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LinkEvent {
    /// A packet from a peer that passed authentication and replay checks.
    Packet(Bytes),
    /// Two-way connectivity with the node was established (`true`) or lost (`false`).
    Reachable(NodeId, bool),
    /// The node has sent nothing, or answered no ping, for [`LinkConfiguration::silence`] (`true`), or traffic has
    /// resumed (`false`).
    Silent(NodeId, bool),
    /// The node's process has exited. [`Links`] never reports this, because nothing on the network proves it.
    Dead(NodeId),
    /// The state of one link to the node has changed.
    Link(NodeId, LinkState),
    /// A round of pings was just sent to the peers. Other traffic sent now causes them no extra wakeup.
    Pinged,
}

#[derive(Debug)]
struct Session {
    epoch: u64,
    keys: DerivedKeys,
    seen: ReplayWindow,
}

#[derive(Debug)]
struct PeerState {
    node: NodeId,
    paths: Vec<Path>,
    session: Option<Session>,
    candidate: Option<(u64, DerivedKeys)>,
    fragments: Fragments,
    last_heard: Option<Time>,
    silent: bool,
    reachable: bool,
    /// It is not pinged in every round, see [`watching`].
    distant: bool,
    /// It has left the ring, and nothing was heard of it since.
    has_left: bool,
    /// Its datagrams count as signs of life until then. Each answer to a ping extends that, so both ends of a one-way
    /// link time out together.
    trusted_until: Time,
    /// Whether it is in this node's installed ring, and has not restarted since.
    is_member: bool,
    /// When it last answered a ping, and whether this node was in its ring then.
    answer: Option<(Time, Standing)>,
    /// See [`Contact::confirmed`].
    confirmed: Time,
    /// When its last ping as a member arrived.
    pinged: Time,
    turn: usize,
    /// The link in use in passive mode, as far as it was told.
    best: Option<u8>,
}

/// One copy of a packet: where it goes and how long a datagram may be.
#[derive(Debug, Clone, Copy)]
struct Target {
    link: u8,
    to: SocketAddr,
    room: usize,
    road: Road,
}

impl Target {
    fn on(path: &Path, road: Road) -> Target {
        let (link, room) = (path.link, path.mtu.datagram());
        match path.token_address().filter(|_| road == Road::Token) {
            Some(to) => Target { link, to, room, road },
            None => Target { link, to: path.address, room, road: Road::Common },
        }
    }
}

/// The links of one node, without I/O.
#[derive(Debug)]
pub struct Links {
    configuration: LinkConfiguration,
    refused: Option<Refused>,
    /// Whether datagrams of unlisted nodes are authenticated, and the last such sender.
    pub(crate) reports_unlisted: bool,
    pub(crate) unlisted: Option<(NodeId, SocketAddr)>,
    /// The id of a key, and whether a datagram has been authenticated with it since it is watched.
    pub(crate) watched_key: Option<(u8, bool)>,
    /// Where this node listens, as far as it was told.
    own: Vec<LinkAddress>,
    /// Longest IP packet to send.
    mtu: usize,
    sealer: Sealer,
    rng: ChaCha12Rng,
    /// The links on which a peer may change its address, each with when it was last heard there while it was down.
    movable: BTreeMap<(NodeId, u8), Option<Time>>,
    peers: Vec<PeerState>,
    transmits: VecDeque<Transmit>,
    events: VecDeque<LinkEvent>,
    statistics: LinkStatistics,
    fragment_id: u32,
    next: Time,
    /// When the first ping is due.
    next_ping: Time,
    last_run: Time,
    company: Company,
    /// Round-trip time of the last few answers of any peers.
    lag: Duration,
    started: Time,
    window: Window,
    /// The window is full, and some peer has not been pinged yet.
    has_unasked: bool,
    /// The neighbour to which a link went down last, and when.
    last_down: Option<(NodeId, Time)>,
}

impl Links {
    /// Creates the link layer. `seed` must be random and secret, because challenges and this boot's epoch are derived
    /// from it. Without a keyring, traffic is not encrypted. Invalid settings are logged and replaced by the nearest
    /// valid value; use [`LinkConfiguration::validate`] to detect them beforehand.
    pub fn new(
        configuration: LinkConfiguration,
        keyring: Option<Keyring>,
        seed: [u8; 32],
        now: Time,
    ) -> Links {
        let configuration = configuration.fitted();
        let mut rng = ChaCha12Rng::from_seed(seed);
        let sealer = Sealer::new(configuration.node, rng.next_u64(), keyring);
        let mut links = Links {
            mtu: usize::MAX,
            sealer,
            rng,
            movable: BTreeMap::new(),
            refused: None,
            reports_unlisted: false,
            unlisted: None,
            watched_key: None,
            peers: Vec::new(),
            transmits: VecDeque::new(),
            events: VecDeque::new(),
            statistics: LinkStatistics::default(),
            fragment_id: 0,
            next: now,
            next_ping: now,
            last_run: now,
            company: Company::default(),
            lag: Duration::ZERO,
            started: now,
            window: Window::default(),
            has_unasked: false,
            last_down: None,
            own: own_addresses(&configuration),
            configuration: LinkConfiguration { peers: Vec::new(), ..configuration.clone() },
        };
        configuration.peers.into_iter().for_each(|peer| links.add_peer(peer, now));
        links
    }

    /// Adds a peer, or replaces its addresses. Links with an unchanged address keep their state; the others are down
    /// until they answer pings.
    pub fn add_peer(&mut self, peer: Peer, now: Time) {
        if peer.node == self.configuration.node {
            return;
        }
        let mut known = match self.peer(peer.node) {
            Some(at) => std::mem::take(&mut self.peers[at].paths),
            None => Vec::new(),
        };
        let path = |end: &LinkAddress| {
            let same = |path: &Path| (path.link, path.address) == (end.link, end.address);
            match known.iter().position(same) {
                Some(at) => known.swap_remove(at),
                None => Path::new(end.link, end.address, now),
            }
        };
        let mut paths: Vec<Path> = peer.addresses.iter().take(MAX_LINKS).map(path).collect();
        paths.iter_mut().for_each(|path| path.limit_mtu(self.mtu));
        self.next = now;
        self.configuration.peers.retain(|known| known.node != peer.node);
        let node = peer.node;
        self.configuration.peers.push(peer);
        if let Some(at) = self.peer(node) {
            self.peers[at].paths = paths;
            self.judge(at, now);
            return;
        }
        self.peers.push(PeerState {
            node,
            paths,
            session: None,
            candidate: None,
            fragments: Fragments::default(),
            last_heard: None,
            silent: false,
            reachable: false,
            distant: false,
            has_left: false,
            trusted_until: now,
            is_member: false,
            answer: None,
            confirmed: Time::ZERO,
            pinged: Time::ZERO,
            turn: 0,
            best: None,
        });
        self.peers.sort_by_key(|peer| peer.node);
        self.choose_neighbours(now);
    }

    /// Removes a peer; its datagrams are refused from now on.
    pub fn remove_peer(&mut self, node: NodeId) {
        self.configuration.peers.retain(|peer| peer.node != node);
        let before = self.peers.len();
        self.peers.retain(|peer| peer.node != node);
        if self.peers.len() != before {
            self.events.push_back(LinkEvent::Reachable(node, false));
            self.choose_neighbours(self.last_run);
        }
    }

    /// Applies a new configuration at run time, except for the multicast groups. Links whose addresses are unchanged at
    /// both ends keep their state; links with a new local address are down until they answer pings.
    pub fn reconfigure(&mut self, new: LinkConfiguration, now: Time) {
        let new = new.fitted();
        let own = own_addresses(&new);
        let renewed = |link: u8| {
            let on = |ends: &[LinkAddress]| ends.iter().find(|end| end.link == link).copied();
            on(&own) != on(&self.own)
        };
        for peer in &mut self.peers {
            for path in peer.paths.iter_mut().filter(|path| renewed(path.link)) {
                *path = Path::new(path.link, path.address, now);
                path.limit_mtu(self.mtu);
            }
        }
        self.own = own;
        let gone = |node: &NodeId| !new.peers.iter().any(|peer| peer.node == *node);
        let present: Vec<NodeId> = self.peers.iter().map(|peer| peer.node).collect();
        present.into_iter().filter(gone).for_each(|node| self.remove_peer(node));
        for peer in new.peers {
            if !self.configuration.peers.contains(&peer) {
                self.add_peer(peer, now);
            }
        }
        self.configuration.mode = new.mode;
        self.configuration.priorities = new.priorities;
        self.configuration.token_ports = new.token_ports;
        self.configuration.probing = new.probing;
        self.configuration.link_probing = new.link_probing;
        self.configuration.silence = new.silence;
        self.next = now;
    }

    /// Limits outgoing IP packets to `mtu` bytes; values below 576 (596 for IPv6) are raised to that minimum. `None`
    /// removes the limit. Path MTU discovery still runs up to the limit.
    pub fn limit_mtu(&mut self, mtu: Option<usize>) {
        self.mtu = mtu.unwrap_or(usize::MAX);
        let paths = self.peers.iter_mut().flat_map(|peer| &mut peer.paths);
        paths.for_each(|path| path.limit_mtu(self.mtu));
    }

    #[cfg(feature = "driver")]
    pub(crate) fn set_token_ports(&mut self, ports: Vec<u16>) {
        self.configuration.token_ports = ports;
    }

    /// The keys, for rotation. `None` when encryption is off.
    pub fn keyring_mut(&mut self) -> Option<&mut Keyring> {
        self.sealer.keyring.as_mut()
    }

    /// The counters of all links of this node.
    pub fn statistics(&self) -> &LinkStatistics {
        &self.statistics
    }

    /// Resets the counters.
    pub fn clear_statistics(&mut self) {
        self.statistics = LinkStatistics::default();
    }

    /// The state of every link to every peer. All links to a silent peer are reported as disconnected, even if
    /// their own ping timeouts have not expired yet.
    pub fn states(&self) -> Vec<(NodeId, Vec<LinkState>)> {
        let states = |peer: &PeerState| {
            let state = |path: &Path| {
                let state = path.state();
                LinkState { connected: state.connected && !peer.silent, ..state }
            };
            peer.paths.iter().map(state).collect()
        };
        self.peers.iter().map(|peer| (peer.node, states(peer))).collect()
    }

    fn peer(&self, node: NodeId) -> Option<usize> {
        self.peers.binary_search_by_key(&node, |peer| peer.node).ok()
    }

    /// Sends a packet to each listed node. With [`Road::Token`], it goes to the receiver's token socket if that has
    /// been verified, bypassing queued data.
    pub fn send(&mut self, to: &[NodeId], packet: &Bytes, road: Road) {
        let targets = self.targets(to, road, 1 + packet.len() + MAX_OVERHEAD);
        let room = targets.iter().map(|target| target.room).min().unwrap_or(0);
        if packet.len() <= data_mtu(room) {
            self.send_content(&targets, &[PACKET], packet);
        } else if room > 0 {
            self.fragment_id = self.fragment_id.wrapping_add(1);
            let pieces = fragment::cut(self.fragment_id, packet, data_mtu(room));
            for piece in pieces {
                self.send_content(&targets, &[FRAGMENT], &piece);
            }
        }
    }

    fn send_content(&mut self, targets: &[Target], kind: &[u8], content: &[u8]) {
        let datagram = self.sealer.seal([kind, content]).freeze();
        for target in targets {
            let Target { link, to, road, .. } = *target;
            self.push(Transmit { link, to, datagram: datagram.clone(), road });
        }
    }

    fn push(&mut self, transmit: Transmit) {
        // The peer's name has not resolved, and Linux would deliver this to the local host.
        if transmit.to.ip().is_unspecified() {
            return;
        }
        self.statistics.datagrams_tx += 1;
        self.statistics.bytes_tx += transmit.datagram.len() as u64;
        self.transmits.push_back(transmit);
    }

    /// Where a packet for `to` goes. The paths are then checked for its `size` as a datagram.
    fn targets(&mut self, to: &[NodeId], road: Road, size: usize) -> Vec<Target> {
        let mut targets = Vec::with_capacity(to.len());
        for node in to {
            let Some(at) = self.peer(*node) else { continue };
            let (mode, priorities) = (self.configuration.mode, &self.configuration.priorities);
            let peer = &mut self.peers[at];
            peer.paths.iter_mut().for_each(|path| path.mtu.check_soon(size));
            let any_up = peer.paths.iter().any(|path| path.up);
            // With all links down each is tried: perhaps it works again.
            let mut usable = peer.paths.iter().filter(|path| path.up || !any_up);
            let target = |path| Target::on(path, road);
            match mode {
                LinkMode::Active => targets.extend(usable.map(target)),
                LinkMode::Passive => {
                    targets.extend(usable.min_by_key(|path| rank(priorities, path)).map(target))
                }
                LinkMode::RoundRobin => {
                    peer.turn = peer.turn.wrapping_add(1);
                    let at = peer.turn % usable.clone().count().max(1);
                    targets.extend(usable.nth(at).map(target));
                }
            }
        }
        let multicast = self.configuration.multicast.iter().any(Option::is_some);
        if multicast && to.len() > 1 { self.gather_multicast(targets) } else { targets }
    }

    /// Replaces all copies on a link with a multicast address by one.
    fn gather_multicast(&self, targets: Vec<Target>) -> Vec<Target> {
        let group =
            |link: u8| self.configuration.multicast.get(usize::from(link)).copied().flatten();
        let mut merged: Vec<Target> = Vec::with_capacity(targets.len());
        for target in targets {
            let to = group(target.link).unwrap_or(target.to);
            match merged.iter_mut().find(|known| known.link == target.link && known.to == to) {
                Some(known) => known.room = known.room.min(target.room),
                None => merged.push(Target { to, ..target }),
            }
        }
        merged
    }

    /// Processes a received datagram.
    pub fn handle_datagram(&mut self, link: u8, from: SocketAddr, datagram: BytesMut, now: Time) {
        self.statistics.datagrams_rx += 1;
        self.statistics.bytes_rx += datagram.len() as u64;
        let frame = match Frame::parse(&datagram) {
            Ok(frame) => frame,
            Err(error) => {
                self.statistics.rx_refused += 1;
                return self.refuse(link, from, error, now);
            }
        };
        self.follow_sender(link, from, &frame, &datagram, now);
        let listed = self
            .peer(frame.sender)
            .filter(|at| self.peers[*at].paths.iter().any(|path| path.address.ip() == from.ip()));
        let Some(at) = listed else {
            self.statistics.rx_unlisted += 1;
            if self.reports_unlisted
                && self.sealer.open(&frame, &mut DerivedKeys::default(), datagram).is_ok()
            {
                self.unlisted = Some((frame.sender, from));
            }
            let reason = format!(
                "the source address is not configured for node {} in the local nodelist",
                frame.sender
            );
            return self.refuse(link, from, reason, now);
        };
        let peer = &mut self.peers[at];
        let proven = peer.session.as_mut().filter(|session| session.epoch == frame.epoch);
        let is_proven = proven.is_some();
        let keys = match proven {
            Some(session) => &mut session.keys,
            None => {
                if peer.candidate.as_ref().is_none_or(|(epoch, _)| *epoch != frame.epoch) {
                    peer.candidate = Some((frame.epoch, DerivedKeys::default()));
                }
                match &mut peer.candidate {
                    Some((_, keys)) => keys,
                    None => return,
                }
            }
        };
        let content = match self.sealer.open(&frame, keys, datagram) {
            Ok(content) => content,
            Err(error) => {
                self.statistics.rx_refused += 1;
                return self.refuse(link, from, error, now);
            }
        };
        if let Some((key, is_used)) = &mut self.watched_key {
            *is_used |= *key == frame.key;
        }
        if is_proven {
            let session = peer.session.as_mut();
            if !session.is_some_and(|session| session.seen.accept(frame.counter)) {
                self.statistics.rx_replayed += 1;
                return;
            }
        }
        self.content(at, link, &frame, is_proven, content.freeze(), now);
    }

    /// Tells who is not understood, and why; whoever sends without end is told of once in a while.
    fn refuse(&mut self, link: u8, from: SocketAddr, reason: impl ToString, now: Time) {
        let told = self.refused.as_ref().map(|refused| refused.at);
        if told.is_none_or(|at| now.since(at) >= REFUSALS_APART) {
            let refused = Refused { at: now, link, from, reason: reason.to_string() };
            log::warn!("{refused}");
            self.refused = Some(refused);
        }
    }

    /// The last rejected datagram that was logged.
    pub fn refused(&self) -> Option<&Refused> {
        self.refused.as_ref()
    }

    fn content(
        &mut self,
        at: usize,
        link: u8,
        frame: &Frame,
        proven: bool,
        mut content: Bytes,
        now: Time,
    ) {
        let kind = content.try_get_u8().unwrap_or(u8::MAX);
        match kind {
            PACKET | FRAGMENT if !proven => self.statistics.rx_unproven += 1,
            PACKET => {
                self.heard(at, now);
                self.events.push_back(LinkEvent::Packet(content));
            }
            FRAGMENT => {
                self.heard(at, now);
                match self.peers[at].fragments.accept(content) {
                    Ok(Some(packet)) => self.events.push_back(LinkEvent::Packet(packet)),
                    Ok(None) => {}
                    Err(()) => self.statistics.rx_malformed += 1,
                }
            }
            kind => self.take_ping(at, (link, kind, content), frame, proven, now),
        }
    }

    fn heard(&mut self, at: usize, now: Time) {
        let peer = &mut self.peers[at];
        peer.last_heard = Some(now.min(peer.trusted_until));
        peer.has_left = false;
        // This node is awake: pings that are nearly due need no awakening of their own.
        if self.next_ping <= now + self.configuration.pulse() / 8 {
            self.next = now;
        }
        if peer.silent && now <= peer.trusted_until {
            peer.silent = false;
            self.events.push_back(LinkEvent::Silent(peer.node, false));
        }
    }

    fn judge(&mut self, at: usize, now: Time) {
        let patience = self.patience();
        let (grace, is_early) = (self.grace(), self.is_congested_by_start(now));
        let peer = &mut self.peers[at];
        let mut changed = None;
        for path in &mut peer.paths {
            if path.judge(self.configuration.probing_of(path.link), grace, now) {
                changed = Some(path.up);
                let counter = if path.up {
                    &mut self.statistics.link_up
                } else {
                    &mut self.statistics.link_down
                };
                *counter += 1;
                match path.up {
                    true => log::info!("rx: host: {} link: {} is up", peer.node, path.link),
                    false => log::warn!("link: host: {} link: {} is down", peer.node, path.link),
                }
                self.events.push_back(LinkEvent::Link(peer.node, path.state()));
            }
            if let Some((before, now)) = path.mtu.poll_change() {
                log::info!(
                    "pmtud: PMTUD link change for host: {} link: {} from {before} to {now}",
                    peer.node,
                    path.link
                );
            }
        }
        if self.configuration.mode == LinkMode::Passive {
            let best = peer.paths.iter().filter(|path| path.up);
            let best = best.min_by_key(|path| rank(&self.configuration.priorities, path));
            let best = best.map(|path| path.link);
            if let (Some(link), true) = (best, best != peer.best) {
                let priority = priority(&self.configuration.priorities, link);
                log::info!(
                    "host: host: {} (passive) best link: {link} (pri: {priority})",
                    peer.node
                );
            }
            peer.best = best;
        }
        let reachable = peer.paths.iter().any(|path| path.up) && (peer.reachable || !is_early);
        if reachable != peer.reachable {
            peer.reachable = reachable;
            if !reachable {
                log::warn!("host: host: {} has no active links", peer.node);
            }
            self.events.push_back(LinkEvent::Reachable(peer.node, reachable));
        }
        if peer.awaited_since().is_some_and(|heard| now.since(heard) > patience) {
            peer.silent = true;
            self.events.push_back(LinkEvent::Silent(peer.node, true));
            changed = changed.or(reachable.then_some(false));
        }
        if let Some(up) = changed {
            self.link_changed(at, up, now);
        }
    }

    /// Reports an ICMP port unreachable error for an address. If that is a peer's token socket, tokens go to its data
    /// socket instead. The peer is not suspected: a firewall sends the same error, and anyone can forge it.
    pub fn handle_refused(&mut self, to: SocketAddr, _now: Time) {
        let paths = self.peers.iter_mut().flat_map(|peer| &mut peer.paths);
        paths.filter(|path| path.token_address() == Some(to)).for_each(Path::close_token_road);
    }

    /// When to call [`Links::handle_timeout`] next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Time> {
        (!self.peers.is_empty()).then_some(self.next)
    }

    /// The next datagram to send.
    #[must_use]
    pub fn poll_transmit(&mut self) -> Option<Transmit> {
        self.transmits.pop_front()
    }

    /// The next event; `None` if there is none.
    #[must_use]
    pub fn poll_event(&mut self) -> Option<LinkEvent> {
        self.events.pop_front()
    }
}

/// A link's priority; none and 0 count as 1.
fn priority(priorities: &[u8], link: u8) -> u8 {
    priorities.get(usize::from(link)).copied().unwrap_or(1).max(1)
}

/// The order of links in passive mode: the first one that works is used.
fn rank(priorities: &[u8], path: &Path) -> (std::cmp::Reverse<u8>, u8) {
    (std::cmp::Reverse(priority(priorities, path.link)), path.link)
}

fn own_addresses(configuration: &LinkConfiguration) -> Vec<LinkAddress> {
    let me = configuration.peers.iter().find(|peer| peer.node == configuration.node);
    me.map(|me| me.addresses.clone()).unwrap_or_default()
}
