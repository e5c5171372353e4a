//! Parses the nodelist and identifies the local node in it, first by node name and then by the addresses of the network
//! interfaces.

use super::{Blame, ConfigurationError, ConfigurationMap, WrittenAddress};
use crate::identity::NodeId;
use crate::wire::MAX_NODES;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Which address family a name is resolved to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum IpVersion {
    V4,
    V6,
    V4Preferred,
    V6Preferred,
}

impl IpVersion {
    /// Returns the IP version set by `totem.ip_version`, or else the default for the configured transport.
    pub fn of(map: &ConfigurationMap) -> IpVersion {
        match map.text("totem.ip_version") {
            Some("ipv4") => IpVersion::V4,
            Some("ipv6") => IpVersion::V6,
            Some("ipv4-6") => IpVersion::V4Preferred,
            None if map.text("totem.transport") == Some("udp") => IpVersion::V4,
            Some(_) | None => IpVersion::V6Preferred,
        }
    }
}

/// Host name resolution. The caller implements it, so that the configuration code performs no I/O.
pub trait Names {
    /// The address of a host name or of a numeric address. An unspecified address stands for a name that is absent
    /// for now, which is accepted for other nodes that have a `nodeid`.
    fn resolve(&self, name: &str, version: IpVersion) -> Option<IpAddr>;
    /// The host name of an address.
    fn reverse(&self, address: IpAddr) -> Option<String>;
}

/// The local host's name and addresses, used to find its entry in the nodelist.
#[derive(Debug, Clone, Default)]
pub struct LocalHost {
    /// The node name, as `uname -n` gives it.
    pub name: String,
    /// The addresses of the host's network interfaces.
    pub addresses: Vec<IpAddr>,
}

/// One entry of the node list.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConfiguredNode {
    /// Position in the list, from 0.
    pub position: usize,
    /// The node id, unique within the nodelist.
    pub id: NodeId,
    /// The node name, if configured.
    pub name: Option<String>,
    /// The node's `ringX_addr` values as written in the file, by link number.
    pub written: BTreeMap<u8, String>,
    /// The node's resolved IP addresses, by link number.
    pub addresses: BTreeMap<u8, IpAddr>,
    /// The node's `quorum_votes`, if configured.
    pub quorum_votes: Option<u32>,
}

impl ConfiguredNode {
    /// The host name that is written for a link, unless that has a numeric address.
    pub fn host_name(&self, link: u8) -> Option<&str> {
        WrittenAddress::parse(self.written.get(&link)?).name()
    }

    /// Whether the link's host name has not resolved; see [`Names::resolve`].
    pub fn is_absent(&self, link: u8) -> bool {
        self.written
            .get(&link)
            .zip(self.addresses.get(&link))
            .is_some_and(|(written, ip)| is_absent(written, ip))
    }
}

struct Written {
    position: usize,
    id: Option<u32>,
    name: Option<String>,
    addresses: BTreeMap<u8, String>,
    quorum_votes: Option<u32>,
}

fn written(map: &ConfigurationMap) -> Vec<Written> {
    let mut nodes: BTreeMap<usize, Written> = BTreeMap::new();
    for (rest, value) in map.under("nodelist.node.") {
        let Some((position, key)) = rest.split_once('.') else { continue };
        let Ok(position) = position.parse::<usize>() else { continue };
        let node = nodes.entry(position).or_insert_with(|| Written {
            position,
            id: None,
            name: None,
            addresses: BTreeMap::new(),
            quorum_votes: None,
        });
        let number = value.number().and_then(|number| u32::try_from(number).ok());
        match key {
            "nodeid" => node.id = number,
            "name" => node.name = Some(value.to_string()),
            "quorum_votes" => node.quorum_votes = number,
            _ => {
                let link = key.strip_prefix("ring").and_then(|key| key.strip_suffix("_addr"));
                if let Some(link) = link.and_then(|link| link.parse().ok()).filter(|l| *l <= 7) {
                    node.addresses.insert(link, value.to_string());
                }
            }
        }
    }
    nodes.into_values().collect()
}

/// How ids may be given.
pub(super) struct IdRules {
    pub knet: bool,
    pub clear_high_bit: bool,
}

fn node_id(
    node: &Written,
    addresses: &BTreeMap<u8, IpAddr>,
    rules: &IdRules,
) -> Result<NodeId, ConfigurationError> {
    let address = node.addresses.get(&0).map_or("", String::as_str);
    let refused = |text: String| ConfigurationError::Refused(text);
    if rules.knet {
        let explicit =
            || format!("Knet requires an explicit nodeid to be specified for address '{address}'.");
        let id = node.id.and_then(NodeId::new).ok_or_else(|| refused(explicit()))?;
        if id.get() >= 65536 {
            let text =
                format!("Knet requires nodeid to be less than 65536 for address '{address}'.");
            return Err(refused(text));
        }
        return Ok(id);
    }
    let derived = match addresses.get(&0) {
        Some(IpAddr::V4(v4)) => {
            let id = u32::from(*v4);
            Some(if rules.clear_high_bit { id & 0x7fff_ffff } else { id })
        }
        _ => None,
    };
    let id = node.id.filter(|id| *id != 0).or(derived).and_then(NodeId::new);
    id.ok_or_else(|| {
        refused(format!(
            "An IPv6 network requires that a node ID be specified for address '{address}'."
        ))
    })
}

/// Reads, resolves and checks the node list.
pub(super) fn nodes(
    map: &ConfigurationMap,
    version: IpVersion,
    names: &dyn Names,
    rules: &IdRules,
) -> Result<Vec<ConfiguredNode>, ConfigurationError> {
    let mut nodes: Vec<ConfiguredNode> = Vec::new();
    let mut written = written(map);
    written.retain(|node| !node.addresses.is_empty());
    if written.len() > MAX_NODES {
        let text =
            format!("the nodelist has {} nodes; a ring holds at most {MAX_NODES}", written.len());
        let first = &written[MAX_NODES];
        let link = first.addresses.keys().next().unwrap_or(&0);
        let key = format!("nodelist.node.{}.ring{link}_addr", first.position);
        return Err(ConfigurationError::Refused(text)).blame(map, &[&key]);
    }
    for node in written {
        let mut addresses = BTreeMap::new();
        for (link, name) in &node.addresses {
            let resolved = names
                .resolve(WrittenAddress::parse(name).host, version)
                .filter(|ip| node.id.is_some() || !is_absent(name, ip))
                .ok_or_else(|| ConfigurationError::Unresolved(name.to_string()));
            let key = format!("nodelist.node.{}.ring{link}_addr", node.position);
            let resolved = resolved.blame(map, &[&key])?;
            addresses.insert(*link, resolved);
        }
        let key = |name: &str| format!("nodelist.node.{}.{name}", node.position);
        let id_keys = [key("nodeid"), key("ring0_addr")];
        let id_keys = [id_keys[0].as_str(), id_keys[1].as_str()];
        let id = node_id(&node, &addresses, rules).blame(map, &id_keys)?;
        if nodes.iter().any(|other| other.id == id) {
            let text = format!("Nodeid {id} appears twice in corosync.conf");
            return Err(ConfigurationError::Refused(text)).blame(map, &id_keys);
        }
        nodes.push(ConfiguredNode {
            position: node.position,
            id,
            name: node.name,
            written: node.addresses,
            addresses,
            quorum_votes: node.quorum_votes,
        });
    }
    Ok(nodes)
}

fn is_absent(written: &str, address: &IpAddr) -> bool {
    address.is_unspecified() && WrittenAddress::parse(written).name().is_some()
}

/// Gives the absent names of other nodes the address family of the local node, whose own names must resolve.
pub(super) fn settle_absent(
    map: &ConfigurationMap,
    nodes: &mut [ConfiguredNode],
    local: usize,
) -> Result<(), ConfigurationError> {
    let own = nodes[local].clone();
    if let Some((link, name)) = own.written.iter().find(|(link, _)| own.is_absent(**link)) {
        let key = format!("nodelist.node.{}.ring{link}_addr", own.position);
        return Err(ConfigurationError::Unresolved(name.clone())).blame(map, &[&key]);
    }
    for node in nodes {
        for (link, address) in &own.addresses {
            if node.is_absent(*link) {
                node.addresses.insert(
                    *link,
                    if address.is_ipv4() { [0; 4].into() } else { [0_u8; 16].into() },
                );
            }
        }
    }
    Ok(())
}

/// The entry that is this machine, as an index into `nodes`.
pub(super) fn find_local(
    nodes: &[ConfiguredNode],
    host: &LocalHost,
    names: &dyn Names,
) -> Option<usize> {
    let short = |name: &str| name.split('.').next().unwrap_or(name).to_owned();
    let labels = |node: &ConfiguredNode| {
        node.name.iter().chain(node.written.get(&0)).cloned().collect::<Vec<String>>()
    };
    let is_here =
        |node: &ConfiguredNode| node.addresses.values().any(|ip| host.addresses.contains(ip));
    // `db.site1` and `db.site2` have the same short name: the address decides between them.
    let by = |matches: &dyn Fn(&str) -> bool| {
        let found = (0..nodes.len()).filter(|at| labels(&nodes[*at]).iter().any(|l| matches(l)));
        found.min_by_key(|at| !is_here(&nodes[*at]))
    };
    let mut name = host.name.as_str();
    loop {
        if let Some(found) = by(&|label| label == name) {
            return Some(found);
        }
        let Some((rest, _)) = name.rsplit_once('.') else { break };
        name = rest;
    }
    if let Some(found) = by(&|label| label.parse::<IpAddr>().is_err() && short(label) == name) {
        return Some(found);
    }
    for address in &host.addresses {
        let reverse = names.reverse(*address);
        let shortened = reverse.as_deref().map(short);
        let numeric = address.to_string();
        for candidate in reverse.iter().chain(&shortened).chain([&numeric]) {
            if let Some(found) = by(&|label| label == candidate) {
                return Some(found);
            }
        }
    }
    // All of 127.0.0.0/8 is local, though interfaces list one address of it.
    let has_loopback = host.addresses.iter().any(IpAddr::is_loopback);
    let on_loopback = |node: &ConfiguredNode| node.addresses.values().any(IpAddr::is_loopback);
    nodes
        .iter()
        .position(is_here)
        .or_else(|| {
            by(&|label| label.parse::<IpAddr>().is_err() && short(label).eq_ignore_ascii_case(name))
        })
        .or_else(|| nodes.iter().position(on_loopback).filter(|_| has_loopback))
}

/// The checks of several links (final validation).
pub(super) fn check_links(nodes: &[ConfiguredNode]) -> Result<(), ConfigurationError> {
    let invalid = |text: String| Err(ConfigurationError::Invalid(text));
    let Some(first) = nodes.first() else { return Ok(()) };
    let several = nodes.iter().any(|node| node.addresses.len() > 1);
    if several && nodes.iter().any(|node| node.name.is_none()) {
        return invalid(
            "for a multi-link configuration, all nodes must have a 'name' attribute".to_owned(),
        );
    }
    let links: Vec<u8> = first.addresses.keys().copied().collect();
    if nodes.iter().any(|node| !node.addresses.keys().copied().eq(links.iter().copied())) {
        return invalid("Not all nodes have the same number of links".to_owned());
    }
    for link in links {
        let base = first.addresses.get(&link);
        for node in nodes {
            let Some((base, address)) = base.zip(node.addresses.get(&link)) else { continue };
            if base.is_ipv4() != address.is_ipv4() {
                return Err(ConfigurationError::MixedFamilies {
                    link,
                    first: *base,
                    other: *address,
                });
            }
        }
    }
    Ok(())
}
