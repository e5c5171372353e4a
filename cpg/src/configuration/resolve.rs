//! Checks the typed keys and derives the node's settings from them.

use super::nodes::{self, IdRules};
use super::{
    Blame, ConfigurationError, ConfigurationMap, ConfiguredNode, IpVersion, LocalHost, Logging,
    Names, QuorumSection, TotemTiming,
};
use crate::link::{LinkAddress, LinkConfiguration, LinkMode, Peer, Probing};
use crate::ring::{FlowLimits, RingConfiguration, WINDOW_BYTES};
use crate::security::Cipher;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_PORT: u16 = 5405;
const LONGEST_LINK_MODE: usize = 63;
const DEFAULT_KEY_FILE: &str = "/etc/corosync/authkey";

/// The network transport (`totem.transport`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Transport {
    Knet,
    Udpu,
    Udp,
}

/// Whether and how datagrams are protected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Crypto {
    /// Cluster traffic is neither encrypted nor authenticated.
    Off,
    /// Cluster traffic is encrypted with this cipher, using the key file or the inline key.
    On {
        /// The cipher for all datagrams.
        cipher: Cipher,
        /// The path of the key file.
        key_file: PathBuf,
        /// An encryption key given directly in corosync.conf, used when no key file is configured.
        inline_key: Option<String>,
    },
}

/// One link's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct Interface {
    pub port: u16,
    pub priority: u8,
    pub ttl: u8,
    pub multicast: Option<IpAddr>,
    pub probing: Probing,
}

/// A validated corosync.conf, resolved for the local node.
#[derive(Debug, Clone)]
#[allow(missing_docs)]
pub struct ClusterConfiguration {
    pub transport: Transport,
    pub cluster_name: Option<String>,
    pub config_version: u64,
    pub link_mode: LinkMode,
    pub crypto: Crypto,
    pub timing: TotemTiming,
    pub interfaces: BTreeMap<u8, Interface>,
    pub nodes: Vec<ConfiguredNode>,
    /// Index of this node in `nodes`.
    pub local: usize,
    pub dscp: u8,
    /// The flow control limits in ring packets, if corosync.conf sets them explicitly.
    pub limits: Option<FlowLimits>,
    pub state_dir: Option<PathBuf>,
    pub quorum: QuorumSection,
    pub logging: Logging,
    /// Warnings to log about configured values that were adjusted or ignored. Only keys that this struct represents are
    /// covered.
    pub warnings: Vec<String>,
}

fn refused<T>(text: impl Into<String>) -> Result<T, ConfigurationError> {
    Err(ConfigurationError::Refused(text.into()))
}

fn invalid<T>(text: impl Into<String>) -> Result<T, ConfigurationError> {
    Err(ConfigurationError::Invalid(text.into()))
}

impl ClusterConfiguration {
    /// Validates the configuration in the same order as corosync, and returns the first error.
    pub fn resolve(
        map: &ConfigurationMap,
        host: &LocalHost,
        names: &dyn Names,
    ) -> Result<ClusterConfiguration, ConfigurationError> {
        let mut warnings = Vec::new();
        let transport = transport(map).blame(map, &["totem.transport"])?;
        let knet = transport == Transport::Knet;
        let crypto_keys = ["totem.crypto_cipher", "totem.crypto_hash", "totem.secauth"];
        let crypto = crypto(map, transport, &mut warnings).blame(map, &crypto_keys)?;
        let explicit_mode = map.text("totem.link_mode");
        if explicit_mode.is_some_and(|mode| mode.len() > LONGEST_LINK_MODE) {
            return refused("totem.link_mode is too long").blame(map, &["totem.link_mode"]);
        }
        check_link_numbers(map)?;
        check_link_transports(map, &mut warnings)?;
        let version = IpVersion::of(map);
        let clear_high_bit = map.text("totem.clear_node_high_bit") == Some("yes");
        let rules = IdRules { knet, clear_high_bit };
        let mut nodes = nodes::nodes(map, version, names, &rules)?;
        if nodes.is_empty() {
            return Err(ConfigurationError::NoNodes);
        }
        let Some(local) = nodes::find_local(&nodes, host, names) else {
            return Err(ConfigurationError::Unlisted);
        };
        nodes::settle_absent(map, &mut nodes, local)?;
        let on_link_0 = nodes.iter().filter(|node| node.addresses.contains_key(&0)).count();
        let timing_of_links = TotemTiming::resolve(map, on_link_0);
        let token = timing_of_links.as_ref().map_or(3000, |timing| timing.token);
        let interfaces = interfaces(map, &nodes[local], transport, token, nodes.len(), names)?;
        warn_of_rare_pings(map, &interfaces, &mut warnings);
        if map.number("totem.version") != Some(2) {
            return invalid("This totem parser can only parse version 2 configurations.")
                .blame(map, &["totem.version"]);
        }
        let link_mode = link_mode(explicit_mode).blame(map, &["totem.link_mode"])?;
        if !knet && interfaces.len() > 1 {
            let text = format!(
                "{} is too many configured interfaces for non-Knet transport.",
                interfaces.len()
            );
            return invalid(text).blame(map, &["totem.transport"]);
        }
        let timing = timing_of_links?;
        nodes::check_links(&nodes)?;
        let without_address = configured_links(map)
            .find(|link| !nodes.iter().all(|node| node.addresses.contains_key(link)));
        if let Some(link) = without_address {
            return invalid("Not all nodes have the same number of links")
                .blame(map, &[&first_key(map, link)]);
        }
        Ok(ClusterConfiguration {
            transport,
            cluster_name: map.text("totem.cluster_name").map(str::to_owned),
            config_version: map.number("totem.config_version").unwrap_or(0),
            link_mode,
            crypto,
            timing,
            interfaces,
            nodes,
            local,
            dscp: map.number("totem.ip_dscp").unwrap_or(0) as u8,
            limits: limits(map),
            state_dir: map.text("system.state_dir").map(PathBuf::from),
            quorum: QuorumSection::read(map),
            logging: Logging::read(map).map_err(|error| {
                let key = format!("logging.{}", error.key());
                Err::<(), _>(error.into()).blame(map, &[&key]).unwrap_err()
            })?,
            warnings,
        })
    }

    /// The entry of the node list that describes this node.
    pub fn local_node(&self) -> &ConfiguredNode {
        &self.nodes[self.local]
    }

    /// The settings for the ring protocol.
    pub fn ring(&self) -> RingConfiguration {
        let peers = self.nodes.iter().map(|node| node.id).collect();
        let mut ring = RingConfiguration::new(self.local_node().id, peers);
        ring.timing = self.timing.ring();
        ring.token_warning = self.timing.token_warning as u32;
        ring.fail_recv_const = u32::try_from(self.timing.fail_recv_const).unwrap_or(u32::MAX);
        ring.seqno_unchanged_const =
            u32::try_from(self.timing.seqno_unchanged_const).unwrap_or(u32::MAX);
        if let Some(limits) = self.limits {
            ring.limits = limits;
        }
        ring.digest = self.config_version;
        ring
    }

    /// The addresses on which a node listens, one per link.
    pub fn addresses(&self, node: &ConfiguredNode) -> Vec<LinkAddress> {
        let address = |(link, ip): (&u8, &IpAddr)| {
            let port = self.interfaces.get(link).map_or(DEFAULT_PORT, |interface| interface.port);
            LinkAddress { link: *link, address: SocketAddr::new(*ip, port) }
        };
        node.addresses.iter().map(address).collect()
    }

    /// The settings for the link layer.
    pub fn links(&self) -> LinkConfiguration {
        let peers = self
            .nodes
            .iter()
            .map(|node| Peer { node: node.id, addresses: self.addresses(node) })
            .collect();
        let token = Duration::from_millis(self.timing.token);
        let mut links = LinkConfiguration::new(self.local_node().id, peers, token);
        links.silence = self.timing.tolerance();
        links.probing.interval = ping_interval(&links.probing, self.nodes.len());
        links.mode = self.link_mode;
        let highest = self.interfaces.keys().max().copied().unwrap_or(0);
        for link in 0..=highest {
            let interface = self.interfaces.get(&link);
            links.priorities.push(interface.map_or(1, |interface| interface.priority));
            let group = interface
                .and_then(|interface| Some(SocketAddr::new(interface.multicast?, interface.port)));
            links.multicast.push(group.filter(|_| self.transport == Transport::Udp));
        }
        let probing = |(link, interface): (&u8, &Interface)| (*link, interface.probing);
        links.link_probing = self.interfaces.iter().map(probing).collect();
        links
    }
}

fn transport(map: &ConfigurationMap) -> Result<Transport, ConfigurationError> {
    match map.text("totem.transport") {
        None | Some("knet") => Ok(Transport::Knet),
        Some("udpu") => Ok(Transport::Udpu),
        Some("udp") => Ok(Transport::Udp),
        Some(_) => refused("Invalid transport type. Should be udpu, udp or knet"),
    }
}

/// No crypto is a choice that must be written down: without a word the cipher is AES-256-GCM.
fn crypto(
    map: &ConfigurationMap,
    transport: Transport,
    warnings: &mut Vec<String>,
) -> Result<Crypto, ConfigurationError> {
    let (cipher, hash) = (map.text("totem.crypto_cipher"), map.text("totem.crypto_hash"));
    let (mut in_force, mut hash_in_force) = match map.text("totem.secauth") {
        None if transport == Transport::Knet => ("aes256", "sha256"),
        Some("on") => ("aes256", "sha256"),
        None | Some(_) => ("none", "none"),
    };
    in_force = cipher.unwrap_or(in_force);
    hash_in_force = hash.unwrap_or(if cipher == Some("none") { "none" } else { hash_in_force });
    if in_force != "none" && hash_in_force == "none" {
        return refused("crypto_cipher requires crypto_hash with value other than none");
    }
    if transport != Transport::Knet {
        if in_force != "none" || hash_in_force != "none" {
            let text = "crypto_cipher & crypto_hash are only valid for the Knet transport.";
            return invalid(text);
        }
        warnings.push("transports udp and udpu do not encrypt cluster traffic".to_owned());
        return Ok(Crypto::Off);
    }
    let cipher = match (in_force, hash_in_force) {
        ("none", "none") => return Ok(Crypto::Off),
        ("aes128", _) => Cipher::Aes128Gcm,
        ("chacha20-poly1305", _) => Cipher::ChaCha20Poly1305,
        ("none", _) => {
            warnings.push(
                "authentication without encryption is not supported; enabling encryption"
                    .to_owned(),
            );
            Cipher::Aes256Gcm
        }
        _ => Cipher::Aes256Gcm,
    };
    let key_file = map.text("totem.keyfile").unwrap_or(DEFAULT_KEY_FILE).into();
    let inline_key = match map.text("totem.keyfile") {
        Some(_) => None,
        None => map.text("totem.key").map(str::to_owned),
    };
    Ok(Crypto::On { cipher, key_file, inline_key })
}

/// Links that have an interface section with any key in it.
fn configured_links(map: &ConfigurationMap) -> impl Iterator<Item = u8> + '_ {
    let number = |(rest, _): (&str, _)| rest.split_once('.').and_then(|(n, _)| n.parse().ok());
    map.under("totem.interface.").filter_map(number)
}

/// A key of this interface's section.
fn first_key(map: &ConfigurationMap, link: u8) -> String {
    let section = format!("totem.interface.{link}.");
    let first = map.under(&section).next().map(|(key, _)| format!("{section}{key}"));
    first.unwrap_or_default()
}

fn check_link_numbers(map: &ConfigurationMap) -> Result<(), ConfigurationError> {
    match configured_links(map).find(|link| *link > 7) {
        Some(link) => {
            let error = format!("interface ring number {link} is bigger than allowed maximum 7");
            invalid(error).blame(map, &[&first_key(map, link)])
        }
        None => Ok(()),
    }
}

fn check_link_transports(
    map: &ConfigurationMap,
    warnings: &mut Vec<String>,
) -> Result<(), ConfigurationError> {
    for (rest, value) in map.under("totem.interface.") {
        let key = format!("totem.interface.{rest}");
        match value.to_string().as_str() {
            _ if !rest.ends_with(".knet_transport") => {}
            "udp" => {}
            "sctp" => warnings.push(format!(
                "{}: {key}: only UDP links are supported; using UDP",
                map.place(&key)
            )),
            _ => {
                return refused("Unrecognised knet_transport. expected 'udp' or 'sctp'")
                    .blame(map, &[&key]);
            }
        }
    }
    Ok(())
}

fn link_mode(word: Option<&str>) -> Result<LinkMode, ConfigurationError> {
    match word {
        None | Some("passive") => Ok(LinkMode::Passive),
        Some("active") => Ok(LinkMode::Active),
        Some("rr") => Ok(LinkMode::RoundRobin),
        Some(other) => invalid(format!(
            "The Knet link mode \"{other}\" specified is invalid.  It must be active, passive or rr."
        )),
    }
}

fn limits(map: &ConfigurationMap) -> Option<FlowLimits> {
    let limit = |key: &str| {
        let given = map.number(key).filter(|value| *value != 0)?;
        Some(given.min(4096) as u32)
    };
    let (window, visit) = (limit("totem.window_size"), limit("totem.max_messages"));
    if window.is_none() && visit.is_none() {
        return None;
    }
    let rotation = window.unwrap_or(384);
    let visit = visit.unwrap_or(256).min(rotation);
    Some(FlowLimits { rotation, visit, accelerated: visit / 2, bytes: WINDOW_BYTES })
}

fn interfaces(
    map: &ConfigurationMap,
    local: &ConfiguredNode,
    transport: Transport,
    token: u64,
    nodes: usize,
    names: &dyn Names,
) -> Result<BTreeMap<u8, Interface>, ConfigurationError> {
    let mut interfaces = BTreeMap::new();
    for (link, address) in &local.addresses {
        let key = |name: &str| format!("totem.interface.{link}.{name}");
        let number = |name: &str| map.number(&key(name));
        let default_port = if transport == Transport::Knet {
            DEFAULT_PORT + u16::from(*link)
        } else {
            DEFAULT_PORT
        };
        let port = number("mcastport").filter(|port| *port != 0);
        let port = port.map_or(default_port, |port| port as u16);
        // 1 is the default of both: templates that have it set nothing.
        let is_set = |name: &str| number(name).is_some_and(|value| value != 1);
        if is_set("ttl") && transport != Transport::Udp {
            let text =
                format!("Can only set ttl on multicast transport types for interface {link}");
            return invalid(text).blame(map, &[&key("ttl")]);
        }
        if is_set("knet_link_priority") && transport != Transport::Knet {
            let text =
                format!("Can only set link priority on knet transport type for interface {link}");
            return invalid(text).blame(map, &[&key("knet_link_priority")]);
        }
        let multicast = match transport {
            Transport::Udp => Some(multicast_group(map, *link, *address, names)?),
            Transport::Knet | Transport::Udpu => None,
        };
        let interface = Interface {
            port,
            priority: number("knet_link_priority").map_or(1, |priority| priority as u8),
            ttl: number("ttl").map_or(1, |ttl| ttl as u8),
            multicast,
            probing: probing(map, *link, token, nodes),
        };
        interfaces.insert(*link, interface);
    }
    Ok(interfaces)
}

/// The group of a link, in the family of its `local` address.
fn multicast_group(
    map: &ConfigurationMap,
    link: u8,
    local: IpAddr,
    names: &dyn Names,
) -> Result<IpAddr, ConfigurationError> {
    let key = format!("totem.interface.{link}.mcastaddr");
    let (version, default) = match local {
        IpAddr::V4(_) => (IpVersion::V4, IpAddr::from([239, 192, 100, 1])),
        IpAddr::V6(_) => (IpVersion::V6, IpAddr::from([0xff15, 0, 0, 0, 0, 0, 0, 0x6401])),
    };
    let Some(written) = map.text(&key) else { return Ok(default) };
    match written.parse().ok().or_else(|| names.resolve(written, version)) {
        Some(group) if group.is_multicast() && group.is_ipv4() == local.is_ipv4() => Ok(group),
        _ => refused(format!("invalid multicast address for interface {link}")).blame(map, &[&key]),
    }
}

/// How a link is watched; a zero stands for the default.
fn probing(map: &ConfigurationMap, link: u8, token: u64, nodes: usize) -> Probing {
    let given = |name: &str| {
        map.number(&format!("totem.interface.{link}.{name}")).filter(|given| *given > 0)
    };
    let count = |name: &str| given(name).map(|given| u32::try_from(given).unwrap_or(u32::MAX));
    let pong_count = count("knet_pong_count").unwrap_or(Probing::PONG_COUNT);
    let timeout = given("knet_ping_timeout").unwrap_or(token / u64::from(pong_count)).max(2);
    let probing = Probing::with_timeout(Duration::from_millis(timeout), pong_count);
    let interval = given("knet_ping_interval").map(Duration::from_millis);
    Probing {
        interval: interval.unwrap_or(ping_interval(&probing, nodes)).max(Duration::from_millis(1)),
        precision: count("knet_ping_precision").unwrap_or(Probing::PRECISION),
        ..probing
    }
}

/// The default. A failed node is excluded up to one interval late, so a small cluster pings often even if its timeouts
/// are long.
fn ping_interval(probing: &Probing, nodes: usize) -> Duration {
    const LONGEST: Duration = Duration::from_millis(250);
    if crate::scale::is_large(nodes) { probing.interval } else { probing.interval.min(LONGEST) }
}

/// A link that is not pinged within its timeout goes up and down all the time.
fn warn_of_rare_pings(
    map: &ConfigurationMap,
    interfaces: &BTreeMap<u8, Interface>,
    warnings: &mut Vec<String>,
) {
    for (link, Interface { probing, .. }) in interfaces {
        if probing.interval >= probing.timeout {
            let key = format!("totem.interface.{link}.knet_ping_interval");
            let at_fault = if map.number(&key).is_some() {
                key
            } else {
                format!("totem.interface.{link}.knet_ping_timeout")
            };
            warnings.push(format!(
                "{}: link {link} is pinged every {} ms, which must be less than the {} ms after which it is declared down",
                map.place(&at_fault),
                probing.interval.as_millis(),
                probing.timeout.as_millis()
            ));
        }
    }
}
