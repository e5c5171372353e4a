//! Builds a driver configuration from corosync.conf: reads the file, identifies the local node and loads the key.

use super::{
    DriverConfiguration, KeyFileError, LinkBind, files, interfaces, read_key_file, uidgid,
};
use crate::configuration::{
    ClusterConfiguration, ConfigurationError, ConfigurationMap, Crypto, IpVersion, LocalHost,
    Names, Transport, WrittenAddress,
};
use crate::endpoint::EndpointConfiguration;
use crate::link::LinkAddress;
use crate::security::{Key, KeyError, Keyring};
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

/// Bytes of socket buffer asked for.
const SOCKET_BUFFER: usize = 8 << 20;
/// Where the ring sequence is kept when the configuration names no directory.
const STATE_DIRECTORY: &str = "/var/lib/corosync";

/// An error in loading corosync.conf or its key.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum LoadError {
    #[error("Can't read file {path}: {source}")]
    Read { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Configuration(#[from] ConfigurationError),
    #[error(transparent)]
    KeyFile(#[from] KeyFileError),
    #[error("totem.key: {0}")]
    InlineKey(#[from] KeyError),
}

/// Looks names up as the system does, in `/etc/hosts` and DNS.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemNames;

impl SystemNames {
    /// Resolves `name` to all of its addresses in the family selected by `version`, in the resolver's order. Loopback
    /// addresses are returned only if there are no others, because installers often map the host name to `127.0.1.1` in
    /// `/etc/hosts`.
    pub fn all(&self, name: &str, version: IpVersion) -> Vec<IpAddr> {
        let found = (name, 0).to_socket_addrs().into_iter().flatten();
        preferred(found.map(|address| address.ip().to_canonical()).collect(), version)
    }

    /// Whether a name fails to resolve because no name server answers, not because it is unknown.
    pub fn fails_temporarily(&self, name: &str) -> bool {
        let found = dns_lookup::getaddrinfo(Some(name), None, None);
        found.is_err_and(|error| matches!(error.kind(), dns_lookup::LookupErrorKind::Again))
    }
}

fn preferred(mut found: Vec<IpAddr>, version: IpVersion) -> Vec<IpAddr> {
    let wants_v4 = matches!(version, IpVersion::V4 | IpVersion::V4Preferred);
    if matches!(version, IpVersion::V4 | IpVersion::V6) {
        found.retain(|address| address.is_ipv4() == wants_v4);
    }
    let rank = |address: &IpAddr| (address.is_loopback(), address.is_ipv4() != wants_v4);
    let best = found.iter().map(rank).min();
    let mut seen = std::collections::BTreeSet::new();
    found.retain(|address| Some(rank(address)) == best && seen.insert(*address));
    found
}

impl Names for SystemNames {
    fn resolve(&self, name: &str, version: IpVersion) -> Option<IpAddr> {
        self.all(name, version).first().copied()
    }

    fn reverse(&self, address: IpAddr) -> Option<String> {
        dns_lookup::lookup_addr(&address).ok()
    }
}

/// Returns the local host's name and interface addresses.
pub fn local_host() -> LocalHost {
    let name = nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok());
    let addresses = interfaces::addresses().into_iter().map(|(address, _)| address).collect();
    LocalHost { name: name.unwrap_or_default(), addresses }
}

/// Reads and parses a configuration file, a regular file of at most 1 MiB, and the files in `uidgid.d` beside it.
pub fn read_configuration(path: &Path) -> Result<ConfigurationMap, LoadError> {
    let mut map = parse_file(path)?;
    uidgid::complete(&mut map, path)?;
    Ok(map)
}

/// As [`read_configuration`], for content that is to replace the file at `path`.
pub fn read_replacement(path: &Path, content: &[u8]) -> Result<ConfigurationMap, LoadError> {
    let map = ConfigurationMap::parse(&path.display().to_string(), content);
    let mut map = map.map_err(ConfigurationError::from)?;
    uidgid::complete(&mut map, path)?;
    Ok(map)
}

/// As [`read_configuration`], but without `uidgid.d`, and without looking up users and groups.
pub fn parse_file(path: &Path) -> Result<ConfigurationMap, LoadError> {
    let content =
        files::read(path).map_err(|source| LoadError::Read { path: path.to_owned(), source })?;
    let map = ConfigurationMap::parse(&path.display().to_string(), &content);
    Ok(map.map_err(ConfigurationError::from)?)
}

/// Reads and validates a configuration file, and resolves it for the local host.
pub fn load_configuration(path: &Path) -> Result<ClusterConfiguration, LoadError> {
    let map = read_configuration(path)?;
    Ok(ClusterConfiguration::resolve(&map, &local_host(), &SystemNames)?)
}

/// The shared key of a checked configuration; `None` when encryption is off.
pub fn read_key(cluster: &ClusterConfiguration) -> Result<Option<Key>, LoadError> {
    Ok(match &cluster.crypto {
        Crypto::Off => None,
        Crypto::On { cipher, inline_key: Some(key), .. } => {
            Some(Key::new(key.as_bytes(), *cipher)?)
        }
        Crypto::On { cipher, key_file, inline_key: None } => {
            Some(read_key_file(key_file, *cipher)?)
        }
    })
}

impl DriverConfiguration {
    /// Creates a driver configuration that listens on the local node's addresses from the peer list.
    pub fn new(endpoint: EndpointConfiguration, state_directory: &Path) -> DriverConfiguration {
        let own = endpoint.links.peers.iter().filter(|peer| peer.node == endpoint.links.node);
        let ends = own.flat_map(|peer| &peer.addresses);
        DriverConfiguration {
            binds: ends.map(|end| LinkBind::unicast(end.link, end.address)).collect(),
            endpoint,
            state_directory: state_directory.to_owned(),
            socket_buffer: SOCKET_BUFFER,
        }
    }

    /// The addresses that the local node binds to, one per link.
    pub fn binds_of(cluster: &ClusterConfiguration) -> Vec<LinkBind> {
        let bind = |end: LinkAddress| {
            let written = cluster.local_node().written.get(&end.link);
            let zone = written.and_then(|text| WrittenAddress::parse(text).zone);
            let address = interfaces::with_scope(end.address, zone);
            let interface = cluster.interfaces.get(&end.link);
            let multicast = interface
                .and_then(|interface| interface.multicast)
                .filter(|_| cluster.transport == Transport::Udp);
            let ttl = interface.map_or(1, |interface| interface.ttl);
            let dscp = cluster.dscp;
            LinkBind { multicast, ttl, dscp, ..LinkBind::unicast(end.link, address) }
        };
        cluster.addresses(cluster.local_node()).into_iter().map(bind).collect()
    }

    /// Builds the driver configuration from a validated cluster configuration. Reads the key file.
    pub fn from_cluster(cluster: &ClusterConfiguration) -> Result<DriverConfiguration, LoadError> {
        let keyring = read_key(cluster)?.map(Keyring::new);
        let state = cluster.state_dir.clone();
        Ok(DriverConfiguration {
            binds: DriverConfiguration::binds_of(cluster),
            endpoint: EndpointConfiguration {
                ring: cluster.ring(),
                links: cluster.links(),
                keyring,
            },
            state_directory: state.unwrap_or_else(|| STATE_DIRECTORY.into()),
            socket_buffer: SOCKET_BUFFER,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(content: &str) -> PathBuf {
        let path = std::env::temp_dir().join(format!("cpg-conf-{}", std::process::id()));
        std::fs::write(&path, content).unwrap();
        path
    }

    #[test]
    fn a_name_with_several_addresses_gives_the_first_that_other_hosts_can_reach() {
        for (found, version, expected) in [
            (
                "127.0.1.1 192.0.2.1 192.0.2.9 192.0.2.1",
                IpVersion::V6Preferred,
                "192.0.2.1 192.0.2.9",
            ),
            ("::1 192.0.2.1", IpVersion::V6Preferred, "192.0.2.1"),
            ("192.0.2.1 fd00::1", IpVersion::V6Preferred, "fd00::1"),
            ("fd00::1 192.0.2.1", IpVersion::V4Preferred, "192.0.2.1"),
            ("127.0.1.1 fd00::1", IpVersion::V4, "127.0.1.1"),
            ("192.0.2.1", IpVersion::V6, ""),
        ] {
            let list = |text: &str| text.split_whitespace().map(|ip| ip.parse().unwrap()).collect();
            let expected: Vec<IpAddr> = list(expected);
            assert_eq!(preferred(list(found), version), expected, "{found} {version:?}");
        }
    }

    #[test]
    fn a_file_becomes_a_driver_configuration() {
        let key = "k".repeat(200);
        let path = file(&format!(
            "totem {{\n version: 2\n transport: knet\n key: {key}\n}}\nnodelist {{\n node {{\n ring0_addr: 127.0.0.1\n nodeid: 7\n name: me\n }}\n}}\n"
        ));
        let cluster = load_configuration(&path).unwrap();
        assert_eq!(cluster.local_node().id.get(), 7, "found by its address");
        let driver = DriverConfiguration::from_cluster(&cluster).unwrap();
        assert_eq!(driver.binds[0].address.to_string(), "127.0.0.1:5405");
        assert!(driver.endpoint.keyring.is_some());
        std::fs::remove_file(&path).unwrap();
        let error = load_configuration(&path).unwrap_err().to_string();
        assert!(error.starts_with("Can't read file"), "{error}");
    }
}
