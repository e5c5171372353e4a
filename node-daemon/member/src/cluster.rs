//! The cluster configuration that all members share: the nodes, their addresses, and the key.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use cpg::NodeId;
use cpg::endpoint::EndpointConfiguration;
use cpg::link::{LinkAddress, Peer};
use cpg::security::{Cipher, Key, Keyring};
use quorum::options::{NodeVotes, PROVIDER, Section, Settings};
use quorum::store::Persistent;
use quorum::votes::Votes;
use serde::{Deserialize, Serialize};

/// The time in which a silent node is noticed, unless [`Cluster::token`] says otherwise.
const TOKEN: Duration = Duration::from_millis(1000);

/// Why a cluster configuration is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Unusable {
    /// The local node is not in the node list.
    #[error("node {0} is not among the cluster's nodes: {1}")]
    Unknown(u32, String),
    /// A node has the id 0, which is invalid.
    #[error("invalid node id 0; node ids start at 1")]
    Zero,
    /// Two nodes have the same address.
    #[error("nodes {0} and {1} have the same address, {2}")]
    SameAddress(NodeId, NodeId, SocketAddr),
    /// Two nodes have the same id.
    #[error("node {0} is listed twice")]
    SameId(NodeId),
    /// A node's address is not one that other nodes can send to.
    #[error(
        "node {0} cannot be reached at {1}: it needs one host's address, of the same IP version as the others, and a port"
    )]
    Address(NodeId, SocketAddr),
    /// A ring setting, such as the token timeout, is out of range.
    #[error(transparent)]
    Ring(#[from] cpg::UnusableValue),
    /// The cluster's shared authentication key is too short or too long.
    #[error("invalid cluster key: {0}")]
    Key(String),
    /// The quorum configuration is invalid.
    #[error("invalid quorum configuration: {0}")]
    Votes(String),
    /// A node's name is not a host and a port, or is another node's too.
    #[error("node {0} cannot be reached at {1:?}: it needs its own HOST:PORT")]
    Name(NodeId, String),
    /// A [`Member`](crate::Member) was given a host name or a listening address.
    #[error("only durable::Node supports host names and a separate listening address")]
    NeedsDurable,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Address {
    Socket(SocketAddr),
    /// `HOST:PORT`.
    Name(String),
}

impl Address {
    pub fn name(&self) -> Option<&str> {
        if let Address::Name(name) = self { Some(name) } else { None }
    }

    fn socket(&self) -> Option<SocketAddr> {
        if let Address::Socket(address) = self { Some(*address) } else { None }
    }
}

/// `None` unless `name` is a valid `HOST:PORT`.
fn port_of(name: &str) -> Option<u16> {
    let (host, port) = name.split_once(':')?;
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let is_host = (1..=254).contains(&host.len()) && host.bytes().all(is_valid);
    port.parse().ok().filter(|port| is_host && *port != 0)
}

/// The cluster configuration: its nodes, with one vote each, and the shared key. It must be the same on all nodes.
#[derive(Clone)]
pub struct Cluster {
    secret: Vec<u8>,
    nodes: Vec<(u32, Address)>,
    listen: Option<SocketAddr>,
    token: Duration,
}

impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Without the key.
        f.debug_struct("Cluster")
            .field("nodes", &self.nodes)
            .field("listen", &self.listen)
            .field("token", &self.token)
            .finish()
    }
}

impl Cluster {
    /// Creates a cluster whose members authenticate with this shared key of 128 to 4096 bytes.
    pub fn new(secret: &[u8]) -> Cluster {
        Cluster { secret: secret.to_owned(), nodes: Vec::new(), listen: None, token: TOKEN }
    }

    /// Adds a node that listens at this address: on UDP as a [`Member`](crate::Member), on TCP as a
    /// [`durable::Node`](crate::durable::Node).
    #[must_use]
    pub fn node(mut self, id: u32, address: SocketAddr) -> Cluster {
        self.nodes.push((id, Address::Socket(address)));
        self
    }

    /// Adds a [`durable::Node`](crate::durable::Node) at `HOST:PORT`. A host name need not exist yet, and is resolved
    /// again while the cluster runs. Its node listens on that port of all interfaces, unless [`Cluster::listen_on`] is set.
    #[must_use]
    pub fn host(mut self, id: u32, name: &str) -> Cluster {
        self.nodes.push((
            id,
            name.parse().map_or_else(|_| Address::Name(name.to_owned()), Address::Socket),
        ));
        self
    }

    /// Makes the local [`durable::Node`](crate::durable::Node) listen here instead of at its listed address, as behind
    /// NAT or a port mapping. This setting may differ between nodes.
    #[must_use]
    pub fn listen_on(mut self, address: SocketAddr) -> Cluster {
        self.listen = Some(address);
        self
    }

    /// Sets the failure timeout, after which a silent node counts as dead; 1 s unless set.
    #[doc(alias = "timeout")]
    #[must_use]
    pub fn token(mut self, timeout: Duration) -> Cluster {
        self.token = timeout;
        self
    }

    /// The ids of the cluster's nodes.
    pub fn ids(&self) -> impl Iterator<Item = u32> {
        self.nodes.iter().map(|(id, _)| *id)
    }

    /// The number of nodes in the cluster.
    pub fn size(&self) -> usize {
        self.nodes.len()
    }

    /// Validates this configuration for node `me`. [`Member::start`](crate::Member::start) calls this first.
    ///
    /// # Errors
    /// The first problem found.
    pub fn check(&self, me: u32) -> Result<(), Unusable> {
        let is_ipv4 =
            self.nodes.iter().find_map(|(_, at)| at.socket()).is_some_and(|at| at.is_ipv4());
        for (at, (number, address)) in self.nodes.iter().enumerate() {
            let (id, earlier) = (self.id(*number)?, &self.nodes[..at]);
            if earlier.iter().any(|(other, _)| other == number) {
                return Err(Unusable::SameId(id));
            }
            match (address, earlier.iter().find(|(_, taken)| taken == address)) {
                (Address::Name(name), other) if other.is_some() || port_of(name).is_none() => {
                    return Err(Unusable::Name(id, name.clone()));
                }
                (Address::Socket(at), Some((other, _))) => {
                    return Err(Unusable::SameAddress(self.id(*other)?, id, *at));
                }
                (Address::Socket(at), None)
                    if at.is_ipv4() != is_ipv4 || at.ip().is_unspecified() || at.port() == 0 =>
                {
                    return Err(Unusable::Address(id, *at));
                }
                _ => {}
            }
        }
        if !self.ids().any(|id| id == me) {
            let known: Vec<String> = self.ids().map(|id| id.to_string()).collect();
            return Err(Unusable::Unknown(me, known.join(", ")));
        }
        self.votes(me)?;
        Ok(self.ring(me)?.check()?)
    }

    /// Where a durable node listens, in the order of preference. Empty only if the check fails.
    pub(crate) fn listening_addresses(&self, me: u32) -> Vec<SocketAddr> {
        let own = self.nodes.iter().find(|(id, _)| *id == me).map(|(_, address)| address);
        match (self.listen, own.and_then(Address::name).and_then(port_of)) {
            (None, Some(port)) => {
                vec![(Ipv6Addr::UNSPECIFIED, port).into(), (Ipv4Addr::UNSPECIFIED, port).into()]
            }
            (listen, _) => Vec::from_iter(listen.or(own.and_then(Address::socket))),
        }
    }

    pub(crate) fn sorted_nodes(&self) -> Vec<(u32, Address)> {
        let mut nodes = self.nodes.clone();
        nodes.sort_unstable();
        nodes
    }

    pub(crate) fn secret(&self) -> &[u8] {
        &self.secret
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.token
    }

    fn id(&self, number: u32) -> Result<NodeId, Unusable> {
        NodeId::new(number).ok_or(Unusable::Zero)
    }

    fn keyring(&self) -> Result<Keyring, Unusable> {
        let key = Key::new(&self.secret, Cipher::default());
        key.map(Keyring::new).map_err(|error| Unusable::Key(error.to_string()))
    }

    /// The votes of one member.
    pub(crate) fn votes(&self, me: u32) -> Result<Votes, Unusable> {
        let of = |id| quorum::NodeId::new(id).map(|id| NodeVotes { id, votes: 1 });
        let nodes: Vec<NodeVotes> = self.ids().filter_map(of).collect();
        let section = Section { provider: Some(PROVIDER.to_owned()), ..Section::default() };
        let own = quorum::NodeId::new(me).ok_or(Unusable::Zero)?;
        let (settings, _) = Settings::start(own, &section, &nodes)
            .map_err(|error| Unusable::Votes(error.to_string()))?;
        Ok(Votes::new(settings, Persistent::default()))
    }

    /// What cpg needs to know for one member.
    pub(crate) fn endpoint(&self, me: u32) -> Result<EndpointConfiguration, Unusable> {
        if self.listen.is_some() || self.nodes.iter().any(|(_, address)| address.name().is_some()) {
            return Err(Unusable::NeedsDurable);
        }
        self.ring(me)
    }

    fn ring(&self, me: u32) -> Result<EndpointConfiguration, Unusable> {
        let mut peers = Vec::new();
        for (number, address) in &self.nodes {
            let addresses =
                Vec::from_iter(address.socket().map(|address| LinkAddress { link: 0, address }));
            peers.push(Peer { node: self.id(*number)?, addresses });
        }
        Ok(EndpointConfiguration::new(self.id(me)?, peers, self.token, Some(self.keyring()?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_work_is_named() {
        let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let key = [7; 128];
        let two = Cluster::new(&key).node(1, at(1)).node(2, at(2));
        assert_eq!(two.check(1), Ok(()));
        assert_eq!(two.check(3), Err(Unusable::Unknown(3, "1, 2".to_owned())));
        assert_eq!(two.clone().node(0, at(3)).check(1), Err(Unusable::Zero));
        let same = two.clone().node(3, at(2)).check(1).unwrap_err();
        assert_eq!(same.to_string(), "nodes 2 and 3 have the same address, 127.0.0.1:2");
        assert!(matches!(two.clone().node(2, at(3)).check(1), Err(Unusable::SameId(_))));
        for address in ["0.0.0.0:3", "127.0.0.1:0", "[::1]:3"] {
            let three = two.clone().node(3, address.parse().unwrap());
            assert!(matches!(three.check(1), Err(Unusable::Address(..))), "{address}");
        }
        assert!(matches!(two.clone().token(Duration::ZERO).check(1), Err(Unusable::Ring(_))));
        let named = two.clone().host(3, "n3.test:7000");
        assert_eq!(named.check(3), Ok(()));
        assert!(matches!(named.endpoint(3), Err(Unusable::NeedsDurable)));
        for name in ["n3.test:7000", "n4.test", "n4.test:0", ":7000", "http://n4:7000", " n4:7000"]
        {
            assert!(
                matches!(named.clone().host(4, name).check(1), Err(Unusable::Name(..))),
                "{name}"
            );
        }
        let short = Cluster::new(b"secret").node(1, at(1)).check(1).unwrap_err();
        assert!(short.to_string().starts_with("invalid cluster key: "), "{short}");
        assert!(!format!("{two:?}").contains("7, 7"), "the key is secret");
    }
}
