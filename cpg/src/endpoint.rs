//! A complete node as one state machine without I/O: links, ring protocol and process groups. A driver supplies the
//! I/O.

use crate::identity::{Incarnation, NodeId};
use crate::link::{
    Contact, LinkConfiguration, LinkEvent, LinkState, LinkStatistics, Links, Peer, Refused,
};
use crate::node::{Node, NodeEvent};
use crate::protocol::{Boot, Output, Road};
use crate::ring::{Reconfiguration, RingConfiguration, Timing};
use crate::security::{Key, KeyError, KeyId, Keyring};
use crate::time::{Time, earliest};
use bytes::{Bytes, BytesMut};
use chacha20::ChaCha12Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use cluster_types::log;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

/// The complete configuration of an [`Endpoint`].
#[derive(Debug, Clone)]
pub struct EndpointConfiguration {
    /// Settings of the ring protocol.
    pub ring: RingConfiguration,
    /// The nodes' addresses, and how links are monitored and selected.
    pub links: LinkConfiguration,
    /// The encryption keys; `None` disables encryption.
    pub keyring: Option<Keyring>,
}

impl EndpointConfiguration {
    /// The default configuration for `node`. `peers` must include it. All timeouts are derived from the token timeout.
    pub fn new(node: NodeId, peers: Vec<Peer>, token: Duration, keyring: Option<Keyring>) -> Self {
        let mut ring = RingConfiguration::new(node, peers.iter().map(|peer| peer.node).collect());
        ring.timing = Timing::from_token(token);
        EndpointConfiguration { ring, links: LinkConfiguration::new(node, peers, token), keyring }
    }
}

/// An I/O action that the driver must perform for the endpoint. Actions must be performed in sequence.
#[derive(Debug, Clone)]
pub enum EndpointOutput {
    /// Persist the ring sequence number. It must not go backwards across a restart, so this number or a higher reserved
    /// one must be durable before any later output is performed.
    Persist {
        /// The ring sequence number to pass to [`Endpoint::new`] at the next start.
        ring_sequence: u64,
    },
    /// Send one datagram from the socket of a link.
    Transmit {
        /// The number of the link, from 0.
        link: u8,
        /// Address and port of the receiver.
        to: SocketAddr,
        /// The content, as it goes on the wire.
        datagram: Bytes,
        /// [`Road::Token`] if the destination is the peer's dedicated token socket.
        road: Road,
    },
}

/// The times from which a lease on the membership can be derived.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Evidence {
    /// Every member of the installed ring has had the token since then.
    pub confirmed: Time,
    /// No node that has left this node's ring has a later `confirmed` for it.
    pub departed: Time,
    /// This node has confirmed no node outside its ring since then, by a token or by an answer to a ping.
    pub released: Time,
    /// [`LinkConfiguration::silence`].
    pub tolerance: Duration,
    /// The longest time between two rounds of pings.
    pub ping_interval: Duration,
}

/// A complete cluster node (links, ring protocol and process groups) as a state machine without I/O. After every call
/// that takes `now`, drain [`Endpoint::poll_output`] and [`Endpoint::poll_event`].
#[derive(Debug)]
pub struct Endpoint {
    links: Links,
    node: Node,
    outputs: VecDeque<EndpointOutput>,
    events: VecDeque<NodeEvent>,
    /// The last ping of any node before it left the ring.
    last_ping: Time,
}

impl Endpoint {
    /// Starts a node. `ring_sequence` is the last persisted ring sequence number, or 0 if there is none. `seed` must be
    /// random and secret.
    pub fn new(
        configuration: EndpointConfiguration,
        ring_sequence: u64,
        seed: [u8; 32],
        now: Time,
    ) -> Endpoint {
        let mut rng = ChaCha12Rng::from_seed(seed);
        let boot = Boot { ring_sequence, incarnation: Incarnation(rng.next_u64()) };
        let mut seed = [0; 32];
        rng.fill_bytes(&mut seed);
        let links = Links::new(configuration.links, configuration.keyring, seed, now);
        let mut node = Node::new(configuration.ring, boot, now);
        node.set_tolerance(links.configuration().silence);
        let mut endpoint = Endpoint {
            links,
            node,
            outputs: VecDeque::new(),
            events: VecDeque::new(),
            last_ping: now,
        };
        endpoint.pump(now);
        endpoint
    }

    /// Read-only access to the ring protocol and the process groups.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Calls `act` with mutable access to the node, for example to connect, join, multicast, leave, close or shut down.
    pub fn with_node<R>(&mut self, now: Time, act: impl FnOnce(&mut Node) -> R) -> R {
        let result = act(&mut self.node);
        self.pump(now);
        result
    }

    /// Whether a queued token should be read before queued data; see [`crate::protocol::Protocol::expects_token`].
    pub fn expects_token(&self) -> bool {
        self.node.protocol().expects_token()
    }

    /// The last datagram that this node rejected, for example because the sender uses a different key.
    pub fn refused(&self) -> Option<&Refused> {
        self.links.refused()
    }

    /// Enables reporting, through [`Endpoint::take_unlisted`], of nodes that have the cluster's encryption key but are
    /// not in the nodelist.
    pub fn report_unlisted(&mut self) {
        self.links.reports_unlisted = true;
    }

    /// Takes the id and address of the latest sender that has the cluster's encryption key but is not in the nodelist.
    /// Its datagram may have been a replay.
    pub fn take_unlisted(&mut self) -> Option<(NodeId, SocketAddr)> {
        self.links.unlisted.take()
    }

    /// See [`Evidence`].
    pub fn evidence(&self) -> Evidence {
        let env = &self.node.protocol().env;
        Evidence {
            confirmed: env.tokens[0],
            departed: env.departed,
            released: env.released.max(self.last_ping),
            tolerance: env.tolerance,
            ping_interval: self.links.configuration().pulse(),
        }
    }

    /// The other members of the last installed ring. An answer that is older than `validity` confirms nothing.
    pub fn contacts(&self, validity: Duration, now: Time) -> impl Iterator<Item = Contact> {
        let accusers = &self.node.protocol().env.accusers;
        self.links.contacts(validity, now).map(|contact| Contact {
            confirms: contact.confirms && !accusers.contains(&contact.node),
            ..contact
        })
    }

    /// The link counters since the last [`Endpoint::clear_statistics`].
    pub fn link_statistics(&self) -> &LinkStatistics {
        self.links.statistics()
    }

    /// Resets the ring counters, the link counters or both.
    pub fn clear_statistics(&mut self, ring: bool, links: bool) {
        if ring {
            self.node.clear_statistics();
        }
        if links {
            self.links.clear_statistics();
        }
    }

    /// The state of every link to every peer.
    pub fn link_states(&self) -> Vec<(NodeId, Vec<LinkState>)> {
        self.links.states()
    }

    /// Limits the size of the IP packets that this node sends; see [`Links::limit_mtu`].
    pub fn limit_mtu(&mut self, mtu: Option<usize>) {
        self.links.limit_mtu(mtu);
    }

    /// Sets the links on which peers may change their addresses. While such a link is down, it follows the source
    /// address of a datagram that has the cluster's key, and [`Endpoint::resolved`].
    pub fn set_movable(&mut self, links: impl IntoIterator<Item = (NodeId, u8)>) {
        self.links.set_movable(links);
    }

    /// Reports the address to which a peer's name now resolves; see [`Endpoint::set_movable`].
    pub fn resolved(&mut self, node: NodeId, link: u8, address: std::net::IpAddr, now: Time) {
        self.links.resolved(node, link, address, now);
    }

    /// Treats the configuration digest as corosync's `config_version`; see
    /// [`crate::protocol::Protocol::compare_digests_as_versions`].
    pub fn compare_digests_as_versions(&mut self) {
        self.node.compare_digests_as_versions();
    }

    /// The sockets of a link were opened late.
    #[cfg(feature = "driver")]
    pub(crate) fn refit(&mut self, ring: Reconfiguration, token_ports: Vec<u16>) {
        self.node.reconfigure(ring);
        self.links.set_token_ports(token_ports);
    }

    /// Adds a peer or replaces its addresses, at run time.
    pub fn add_peer(&mut self, peer: Peer, now: Time) {
        self.links.add_peer(peer, now);
        self.pump(now);
    }

    /// Removes a peer at run time; its datagrams are refused.
    pub fn remove_peer(&mut self, node: NodeId, now: Time) {
        self.links.remove_peer(node);
        self.pump(now);
    }

    /// Loads an additional key for receiving. This is the first step of a key rotation and must be done on every node.
    /// Returns the key id for the next steps, [`Node::activate_key`] and [`Node::retire_keys_except`].
    pub fn load_key(&mut self, key: Key) -> Result<KeyId, KeyError> {
        self.links.keyring_mut().ok_or(KeyError::Off)?.load(key)
    }

    /// Starts to watch for a peer that sends with this loaded key, or stops with `None`.
    pub fn watch_key(&mut self, key: Option<KeyId>) {
        self.links.watched_key = key.map(|key| (key, false));
    }

    /// Whether a peer has sent with the key of [`Endpoint::watch_key`].
    pub fn is_watched_key_used(&self) -> bool {
        self.links.watched_key.is_some_and(|(_, is_used)| is_used)
    }

    /// The id of the key used for sending; `None` when encryption is off.
    pub fn active_key(&mut self) -> Option<KeyId> {
        self.links.keyring_mut()?.active().map(Key::id)
    }

    /// Applies new settings at run time: added, removed or readdressed peers, link selection and monitoring, and the
    /// ring settings in [`Reconfiguration`].
    pub fn reconfigure(&mut self, ring: Reconfiguration, links: LinkConfiguration, now: Time) {
        self.node.reconfigure(ring);
        self.links.reconfigure(links, now);
        self.node.set_tolerance(self.links.configuration().silence);
        self.pump(now);
    }

    /// Processes a received datagram.
    pub fn handle_datagram(&mut self, link: u8, from: SocketAddr, datagram: BytesMut, now: Time) {
        self.links.handle_datagram(link, from, datagram, now);
        self.pump(now);
    }

    /// Reports an ICMP port unreachable error for an address; see [`Links::handle_refused`].
    pub fn handle_refused(&mut self, to: SocketAddr, now: Time) {
        self.links.handle_refused(to, now);
        self.pump(now);
    }

    /// Fires expired timers.
    pub fn handle_timeout(&mut self, now: Time) {
        self.links.handle_timeout(now);
        self.pump(now);
        if self.node.poll_timeout().is_some_and(|at| at <= now) {
            self.node.handle_timeout(now);
            self.pump(now);
        }
    }

    /// When to call [`Endpoint::handle_timeout`] next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Time> {
        earliest(self.links.poll_timeout(), self.node.poll_timeout())
    }

    /// The next I/O action to perform; `None` if there is none.
    #[must_use]
    pub fn poll_output(&mut self) -> Option<EndpointOutput> {
        self.outputs.pop_front()
    }

    /// Whether [`Endpoint::poll_event`] would return an event.
    pub fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    /// The next event; `None` if there is none.
    #[must_use]
    pub fn poll_event(&mut self) -> Option<NodeEvent> {
        self.events.pop_front()
    }

    fn pump(&mut self, now: Time) {
        loop {
            while let Some(event) = self.links.poll_event() {
                match event {
                    LinkEvent::Packet(packet) => self.node.handle_packet(packet, now),
                    LinkEvent::Reachable(node, up) => self.node.handle_reachable(node, up, now),
                    LinkEvent::Silent(node, silent) => self.node.handle_silent(node, silent, now),
                    LinkEvent::Dead(node) => self.node.handle_dead(node, now),
                    LinkEvent::Pinged => self.node.handle_awake(now),
                    LinkEvent::Link(..) => {}
                }
            }
            self.transmit();
            let mut idle = true;
            while let Some(output) = self.node.poll_output() {
                idle = false;
                match output {
                    Output::Persist { ring_sequence } => {
                        self.outputs.push_back(EndpointOutput::Persist { ring_sequence });
                    }
                    Output::Send { to, bytes, road } => self.links.send(&to, &bytes, road),
                }
                self.transmit();
            }
            while let Some(event) = self.node.poll_event() {
                self.apply_key_step(&event);
                if let NodeEvent::Configuration(change) = &event {
                    self.last_ping =
                        self.last_ping.max(self.links.last_ping_of(&change.left).unwrap_or(now));
                    self.links.check(&change.left, now);
                    self.links.set_members(&change.members);
                }
                self.events.push_back(event);
            }
            if idle {
                return;
            }
        }
    }

    fn transmit(&mut self) {
        while let Some(transmit) = self.links.poll_transmit() {
            self.outputs.push_back(EndpointOutput::Transmit {
                link: transmit.link,
                to: transmit.to,
                datagram: transmit.datagram,
                road: transmit.road,
            });
        }
    }

    fn apply_key_step(&mut self, event: &NodeEvent) {
        let Some(keyring) = self.links.keyring_mut() else { return };
        let result = match event {
            NodeEvent::ActivateKey(slot) => keyring.activate(*slot),
            NodeEvent::RetireKeysExcept(slot) => keyring.retire_except(*slot),
            _ => return,
        };
        if let Err(error) = result {
            log::error!("crypto reconfiguration: failed to switch the encryption key: {error}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::LinkAddress;
    use crate::protocol::PhaseName;
    use crate::security::Cipher;

    fn address(node: usize) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, node as u8], 5405))
    }

    fn key(byte: u8) -> Key {
        Key::new(&[byte; 128], Cipher::default()).unwrap()
    }

    /// Three nodes with these digests of their configurations.
    fn endpoints(digests: [u64; 3], now: Time) -> Vec<Endpoint> {
        let ids: Vec<NodeId> = (1..=3).filter_map(NodeId::new).collect();
        let endpoint = |node: &NodeId| {
            let peers = ids.iter().map(|id| Peer {
                node: *id,
                addresses: vec![LinkAddress { link: 0, address: address(id.get() as usize) }],
            });
            let token = Duration::from_secs(1);
            let mut ring = RingConfiguration::new(*node, ids.clone());
            ring.digest = digests[node.get() as usize - 1];
            let configuration = EndpointConfiguration {
                ring,
                links: LinkConfiguration::new(*node, peers.collect(), token),
                keyring: Some(Keyring::new(key(1))),
            };
            // A restarted node has another seed.
            let mut seed = [node.get() as u8; 32];
            seed[0] = now.since(Time::ZERO).as_secs() as u8;
            Endpoint::new(configuration, 0, seed, now)
        };
        ids.iter().map(endpoint).collect()
    }

    /// Lets time pass; returns what was sent.
    fn run(endpoints: &mut [Endpoint], now: &mut Time, time: Duration) -> Vec<Bytes> {
        let (end, mut sent) = (*now + time, vec![]);
        while *now < end {
            for at in 0..endpoints.len() {
                endpoints[at].handle_timeout(*now);
                while let Some(output) = endpoints[at].poll_output() {
                    let EndpointOutput::Transmit { to, datagram, .. } = output else { continue };
                    sent.push(datagram.clone());
                    let SocketAddr::V4(v4) = to else { continue };
                    let target = usize::from(v4.ip().octets()[3]) - 1;
                    if target >= endpoints.len() {
                        continue; // configured, but does not run
                    }
                    let datagram = BytesMut::from(&datagram[..]);
                    endpoints[target].handle_datagram(0, address(at + 1), datagram, *now);
                }
                while endpoints[at].poll_event().is_some() {}
            }
            *now = *now + Duration::from_millis(1);
        }
        sent
    }

    fn whole(endpoints: &[Endpoint]) -> bool {
        endpoints.iter().all(|endpoint| {
            let protocol = endpoint.node().protocol();
            protocol.phase() == PhaseName::Operational
                && protocol.ring().is_some_and(|(_, members)| members.len() == 3)
        })
    }

    /// A node with another configuration is refused before it disturbs anyone.
    #[test]
    fn w20_another_configuration_is_refused_at_the_door() {
        let mut now = Time::ZERO;
        let mut nodes = endpoints([7, 7, 8], now);
        let members = |node: &Endpoint| node.node().protocol().ring().map(|(_, m)| m.len());
        let entered = |node: &Endpoint| node.node().protocol().statistics().gather_entered;
        run(&mut nodes, &mut now, Duration::from_secs(5));
        let together: Vec<_> = nodes.iter().map(members).collect();
        assert_eq!(together, [Some(2), Some(2), Some(1)]);
        let before: Vec<u64> = nodes.iter().map(entered).collect();
        run(&mut nodes, &mut now, Duration::from_secs(10));
        assert_eq!(nodes.iter().map(entered).collect::<Vec<_>>(), before, "nobody was disturbed");
    }

    /// Members of one ring that have read different versions of the file stay together when another
    /// leaves. Only who comes from outside is refused, with one line in the log for each version.
    #[test]
    fn another_configuration_does_not_part_the_members_of_a_ring() {
        errors::keep();
        let mut now = Time::ZERO;
        let mut nodes = endpoints([7; 3], now);
        run(&mut nodes, &mut now, Duration::from_secs(3));
        assert!(whole(&nodes));
        let mut newer = nodes[1].node().protocol().configuration().clone();
        newer.digest = 8;
        nodes[1].with_node(now, |node| node.reconfigure(newer.into()));
        nodes[2].with_node(now, |node| node.shut_down(now));
        run(&mut nodes, &mut now, Duration::from_secs(10));
        let members = |node: &Endpoint| node.node().protocol().ring().map(|(_, m)| m.len());
        assert_eq!((members(&nodes[0]), members(&nodes[1])), (Some(2), Some(2)));
        assert_eq!(errors::take(), [""; 0]);

        // The third comes back with the old version, which suits one of the two only.
        nodes[2] = endpoints([7; 3], now).remove(2);
        run(&mut nodes, &mut now, Duration::from_secs(10));
        let entered = |node: &Endpoint| node.node().protocol().statistics().gather_entered;
        let before: Vec<u64> = nodes.iter().map(entered).collect();
        run(&mut nodes, &mut now, Duration::from_secs(60));
        assert_eq!(nodes.iter().map(members).collect::<Vec<_>>(), [Some(2), Some(2), Some(1)]);
        assert_eq!(nodes.iter().map(entered).collect::<Vec<_>>(), before, "nobody is disturbed");
        let line = |theirs, mine, node| {
            format!(
                "Received config version ({theirs}) is different than my config version ({mine})! \
                 Node {node} is not admitted"
            )
        };
        let mut lines = errors::take();
        lines.sort();
        assert_eq!(lines, [line(7, 8, 3), line(8, 7, 2)], "each of the two tells it once");
    }

    fn versioned(versions: [u64; 3], now: Time) -> Vec<Endpoint> {
        let mut nodes = endpoints(versions, now);
        nodes.iter_mut().for_each(Endpoint::compare_digests_as_versions);
        nodes
    }

    fn set_version(node: &mut Endpoint, version: u64, now: Time) {
        let mut configuration = node.node().protocol().configuration().clone();
        configuration.digest = version;
        node.with_node(now, |node| node.reconfigure(configuration.into()));
    }

    #[test]
    fn only_a_starting_node_with_a_lower_version_is_kept_out() {
        let second = Duration::from_secs(1);
        for (running, started, admitted) in [
            ([5, 5], 6, true),
            ([6, 5], 6, true),
            ([5, 6], 6, true),
            ([6, 6], 0, true),
            ([0, 0], 5, true),
            ([6, 6], 5, false),
            ([5, 6], 5, false),
            ([6, 5], 5, false),
        ] {
            for restarted in [0, 2] {
                let case = format!("{running:?} and {started} at {restarted}");
                let mut now = Time::ZERO;
                let mut nodes = versioned([5; 3], now);
                run(&mut nodes, &mut now, second);
                let others: Vec<usize> = (0..3).filter(|at| *at != restarted).collect();
                for (at, version) in others.iter().zip(running) {
                    set_version(&mut nodes[*at], version, now);
                }
                nodes[restarted].with_node(now, |node| node.shut_down(now));
                run(&mut nodes, &mut now, second);
                nodes[restarted] = versioned([started; 3], now).remove(restarted);
                run(&mut nodes, &mut now, 6 * second);
                let members = |at: usize| nodes[at].node().protocol().ring().map(|(_, m)| m.len());
                let expected = Some(if admitted { 3 } else { 2 });
                assert_eq!([members(others[0]), members(others[1])], [expected; 2], "{case}");
                let newer = nodes[restarted].node().protocol().newer_version();
                assert_eq!(newer, (!admitted).then_some(6), "{case}");
            }
        }
    }

    #[test]
    fn partitions_merge_whatever_their_versions() {
        let mut now = Time::ZERO;
        let mut nodes = versioned([5; 3], now);
        run(&mut nodes, &mut now, Duration::from_secs(1));
        assert!(whole(&nodes));
        run(&mut nodes[..2], &mut now, Duration::from_secs(4));
        assert!(!whole(&nodes));
        nodes[..2].iter_mut().for_each(|node| set_version(node, 6, now));
        run(&mut nodes, &mut now, Duration::from_secs(8));
        assert!(whole(&nodes));
    }

    #[test]
    fn nodes_that_compare_for_equality_share_a_ring_with_those_that_compare_versions() {
        let mut now = Time::ZERO;
        let mut nodes = endpoints([5; 3], now);
        nodes[1].compare_digests_as_versions();
        run(&mut nodes, &mut now, Duration::from_secs(3));
        assert!(whole(&nodes));
    }

    /// What this thread logs as an error.
    mod errors {
        use std::cell::RefCell;

        thread_local!(static LINES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) });

        struct Keep;

        impl log::Log for Keep {
            fn enabled(&self, _: &log::Metadata<'_>) -> bool {
                true
            }

            fn log(&self, record: &log::Record<'_>) {
                LINES.with_borrow_mut(|lines| lines.push(record.args().to_string()));
            }

            fn flush(&self) {}
        }

        pub(super) fn keep() {
            if log::set_logger(&Keep).is_ok() {
                log::set_max_level(log::LevelFilter::Error);
            }
        }

        pub(super) fn take() -> Vec<String> {
            LINES.take()
        }
    }

    #[test]
    fn keys_rotate_while_the_ring_stays() {
        let mut now = Time::ZERO;
        let mut nodes = endpoints([0; 3], now);
        run(&mut nodes, &mut now, Duration::from_secs(3));
        assert!(whole(&nodes));
        let rings = |nodes: &[Endpoint]| -> u64 {
            let entered = |e: &Endpoint| e.node().protocol().statistics().operational_entered;
            nodes.iter().map(entered).sum()
        };
        let before = rings(&nodes);
        nodes.iter_mut().for_each(|node| assert_eq!(node.load_key(key(2)), Ok(key(2).id())));
        nodes[2].with_node(now, |node| node.activate_key(key(2).id(), now));
        run(&mut nodes, &mut now, Duration::from_secs(2));
        nodes[0].with_node(now, |node| node.retire_keys_except(key(2).id(), now));
        run(&mut nodes, &mut now, Duration::from_secs(2));
        let sent = run(&mut nodes, &mut now, Duration::from_secs(2));
        assert!(
            !sent.is_empty() && sent.iter().all(|datagram| datagram[3] == key(2).id()),
            "the new key"
        );
        assert!(whole(&nodes));
        assert_eq!(rings(&nodes), before, "no downtime");
        let refused: u64 = nodes.iter().map(|node| node.link_statistics().rx_refused).sum();
        assert_eq!(refused, 0);
    }

    /// What a reload may do: slower timers, another node in the list, one that is gone, another digest.
    #[test]
    fn a_reload_changes_peers_and_timers_without_touching_the_ring() {
        let mut now = Time::ZERO;
        let mut nodes = endpoints([7; 3], now);
        run(&mut nodes, &mut now, Duration::from_secs(3));
        assert!(whole(&nodes));
        let reload = |nodes: &mut [Endpoint], ids: std::ops::RangeInclusive<u32>, now: Time| {
            let ids: Vec<NodeId> = ids.filter_map(NodeId::new).collect();
            for node in nodes {
                let me = node.node().id();
                let mut ring = RingConfiguration::new(me, ids.clone());
                (ring.digest, ring.limits.rotation) = (8, 50);
                let peers = ids.iter().map(|id| Peer {
                    node: *id,
                    addresses: vec![LinkAddress { link: 0, address: address(id.get() as usize) }],
                });
                let links = LinkConfiguration::new(me, peers.collect(), Duration::from_secs(2));
                node.reconfigure(ring.into(), links, now);
            }
        };
        let entered = |nodes: &[Endpoint]| -> u64 {
            nodes.iter().map(|n| n.node().protocol().statistics().gather_entered).sum()
        };
        let before = entered(&nodes);
        reload(&mut nodes, 1..=4, now);
        let still_up =
            |node: &Endpoint| node.link_states().iter().filter(|(_, l)| l[0].connected).count();
        assert_eq!(nodes.iter().map(still_up).collect::<Vec<_>>(), [2, 2, 2], "links stay up");
        assert!(nodes.iter().all(|node| node.link_states().len() == 3), "the new one is tried");
        for node in &nodes {
            let configuration = node.node().protocol().configuration();
            assert_eq!((configuration.digest, configuration.limits.rotation), (8, 50));
        }
        run(&mut nodes[..3], &mut now, Duration::from_secs(3));
        assert_eq!(entered(&nodes), before, "nobody was disturbed");
        // Node 3 is struck from the list: the others go on without it.
        reload(&mut nodes[..2], 1..=2, now);
        run(&mut nodes, &mut now, Duration::from_secs(20));
        let members = |node: &Endpoint| node.node().protocol().ring().map(|(_, m)| m.len());
        assert_eq!((members(&nodes[0]), members(&nodes[1])), (Some(2), Some(2)));
    }
}
