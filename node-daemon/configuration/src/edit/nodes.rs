//! Edits of the node list: nodes and links.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use cpg::configuration::WrittenAddress;

use super::{Document, EditError};

const MAX_LINKS: u8 = 8;

/// An entry of the node list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// `nodeid`; 0 if only name resolution could derive it.
    pub id: u32,
    /// `name`, or else the host name of link 0, or else `node` and the id.
    pub name: String,
    /// The addresses as written, by link.
    pub addresses: BTreeMap<u8, String>,
    /// `quorum_votes`.
    pub votes: u32,
    position: usize,
}

impl Node {
    /// Whether `label` is this node's name or id.
    pub fn is(&self, label: &str) -> bool {
        self.name.eq_ignore_ascii_case(label) || label.parse() == Ok(self.id)
    }

    pub(super) fn key(&self, name: &str) -> String {
        format!("nodelist.node.{}.{name}", self.position)
    }

    fn host_name(&self) -> Option<&str> {
        WrittenAddress::parse(self.addresses.get(&0)?).name()
    }
}

fn address_key(link: u8) -> String {
    format!("ring{link}_addr")
}

fn check_name(name: &str) -> Result<(), EditError> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    match name.len() <= 255 && name.chars().all(is_allowed) && name.parse::<u32>().is_err() {
        true => Ok(()),
        false => Err(EditError(format!(
            "{name:?} is not a valid node name: use letters, digits, '-', '.' and '_', and not only digits"
        ))),
    }
}

/// The address must be well-formed, and no other node may have it on that link.
fn check_address(nodes: &[Node], link: u8, text: &str) -> Result<(), EditError> {
    let address = WrittenAddress::parse(text);
    let number = |text: &str| WrittenAddress::parse(text).host.parse::<IpAddr>().ok();
    if address.name().is_none() && number(text).is_none_or(|ip| ip.is_unspecified()) {
        return Err(EditError(format!("{text:?} is neither a host name nor a host's IP address")));
    }
    let is_same = |other: &String| {
        other.eq_ignore_ascii_case(text) || number(other).is_some_and(|ip| Some(ip) == number(text))
    };
    match nodes.iter().find(|node| node.addresses.get(&link).is_some_and(is_same)) {
        Some(node) => Err(EditError(format!("node {} has {text} on link {link}", node.name))),
        None => Ok(()),
    }
}

impl Document {
    /// The nodes, in the order of the file.
    pub fn nodes(&self) -> Vec<Node> {
        let position = |(key, _): (&str, _)| key.split_once('.')?.0.parse().ok();
        let positions: BTreeSet<usize> =
            self.map().under("nodelist.node.").filter_map(position).collect();
        let nodes = positions.into_iter().map(|position| self.node_at(position));
        nodes.filter(|node| !node.addresses.is_empty()).collect()
    }

    fn node_at(&self, position: usize) -> Node {
        let value = |key: &str| self.map().get(&format!("nodelist.node.{position}.{key}"));
        let number = |key| u32::try_from(value(key)?.number()?).ok();
        let address = |link| Some((link, value(&address_key(link))?.to_string()));
        let addresses: BTreeMap<u8, String> = (0..MAX_LINKS).filter_map(address).collect();
        let derived = || addresses.get(&0)?.parse::<Ipv4Addr>().ok().map(u32::from);
        let id = number("nodeid").or_else(derived).unwrap_or(0);
        let votes = number("quorum_votes").unwrap_or(1);
        let node = Node { id, name: format!("node{id}"), addresses, votes, position };
        let name = value("name").map(ToString::to_string);
        let name = name.or_else(|| node.host_name().map(str::to_owned));
        Node { name: name.unwrap_or(node.name), ..node }
    }

    /// The node with this name or id.
    ///
    /// # Errors
    /// When there is none.
    pub fn node(&self, label: &str) -> Result<Node, EditError> {
        let nodes = self.nodes();
        nodes.iter().find(|node| node.is(label)).cloned().ok_or_else(|| {
            let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
            EditError(format!("there is no node {label}; the nodes are {}", names.join(", ")))
        })
    }

    /// The numbers of the links.
    pub fn links(&self) -> BTreeSet<u8> {
        self.nodes().into_iter().flat_map(|node| node.addresses.into_keys()).collect()
    }

    pub(super) fn add_node(&mut self, name: &str, addresses: &[String]) -> Result<(), EditError> {
        check_name(name)?;
        let nodes = self.nodes();
        if nodes.iter().any(|node| node.is(name)) {
            return Err(EditError(format!("the cluster already has a node {name}")));
        }
        let links: Vec<u8> = match nodes.is_empty() {
            true => (0..MAX_LINKS).take(addresses.len().max(1)).collect(),
            false => self.links().into_iter().collect(),
        };
        if links.len() != addresses.len() {
            let (links, given) = (links.len(), addresses.len());
            let text = format!("node {name} needs one address per link: {links}, not {given}");
            return Err(EditError(text));
        }
        let explicit = nodes.iter().filter(|node| self.map().get(&node.key("nodeid")).is_some());
        let id = explicit.map(|node| u64::from(node.id)).max().unwrap_or(0) + 1;
        let (id, address_keys) = (id.to_string(), links.iter().copied().map(address_key));
        let address_keys: Vec<String> = address_keys.collect();
        let mut keys = vec![("name", name), ("nodeid", &id)];
        for ((link, key), address) in links.iter().zip(&address_keys).zip(addresses) {
            check_address(&nodes, *link, address)?;
            keys.push((key, address));
        }
        self.add_section("nodelist.node", &keys)?;
        self.expect_nodes(nodes.len() + 1)
    }

    pub(super) fn remove_nodes(&mut self, labels: &[String]) -> Result<(), EditError> {
        for label in labels {
            let (node, count) = (self.node(label)?, self.nodes().len());
            if count == 1 {
                return Err(EditError::of("the last node cannot be removed"));
            }
            let first = node.addresses.keys().next().map(|link| node.key(&address_key(*link)));
            let line = first.and_then(|key| self.line_of(&key));
            let mut sections = self.sections("nodelist.node").into_iter();
            if let Some(section) = sections.find(|s| line.is_some_and(|line| s.has_line(line))) {
                self.remove_section(&section)?;
            }
            self.expect_nodes(count - 1)?;
        }
        Ok(())
    }

    /// Several `nodelist` sections override one another, so an edit of one may have another effect.
    fn expect_nodes(&self, count: usize) -> Result<(), EditError> {
        match self.nodes().len() == count && self.sections("nodelist").len() == 1 {
            true => Ok(()),
            false => Err(EditError::of("put all node sections into one nodelist section first")),
        }
    }

    pub(super) fn add_link(
        &mut self,
        link: u8,
        addresses: &BTreeMap<String, String>,
        port: Option<u16>,
    ) -> Result<(), EditError> {
        if link >= MAX_LINKS {
            return Err(EditError(format!("links are numbered from 0 to {}", MAX_LINKS - 1)));
        }
        if self.links().contains(&link) {
            return Err(EditError(format!("link {link} exists already")));
        }
        for (label, address) in addresses {
            let node = self.node(label)?;
            if node.addresses.contains_key(&link) {
                return Err(EditError(format!("node {} is given twice", node.name)));
            }
            check_address(&self.nodes(), link, address)?;
            self.ensure_name(&node)?;
            self.set(&node.key(&address_key(link)), address)?;
        }
        if let Some(node) = self.nodes().iter().find(|node| !node.addresses.contains_key(&link)) {
            return Err(EditError(format!("node {} needs an address on link {link}", node.name)));
        }
        port.map_or(Ok(()), |port| self.set(&format!("totem.interface.{link}.mcastport"), port))
    }

    pub(super) fn set_addresses(
        &mut self,
        label: &str,
        addresses: &BTreeMap<u8, String>,
    ) -> Result<(), EditError> {
        let (node, mut others) = (self.node(label)?, self.nodes());
        others.retain(|other| *other != node);
        // The name and the id must not follow the address.
        if node.host_name().is_some() {
            self.ensure_name(&node)?;
        }
        if self.map().get(&node.key("nodeid")).is_none() {
            return Err(EditError(format!("node {} has no nodeid; add it and reload", node.name)));
        }
        for (link, address) in addresses {
            self.check_link(*link)?;
            check_address(&others, *link, address)?;
            self.set(&node.key(&address_key(*link)), address)?;
        }
        Ok(())
    }

    /// Several links need named nodes.
    fn ensure_name(&mut self, node: &Node) -> Result<(), EditError> {
        match (self.map().get(&node.key("name")), node.host_name()) {
            (Some(_), _) => Ok(()),
            (None, Some(host)) => self.set(&node.key("name"), host),
            (None, None) => Err(EditError(format!(
                "several links need a name for each node, and node {} has none; add it and reload",
                node.id
            ))),
        }
    }

    fn check_link(&self, link: u8) -> Result<(), EditError> {
        let links = self.links();
        if !links.contains(&link) {
            let links = links.iter().map(u8::to_string).collect::<Vec<_>>().join(", ");
            return Err(EditError(format!("there is no link {link}; the links are: {links}")));
        }
        Ok(())
    }

    pub(super) fn remove_link(&mut self, link: u8) -> Result<(), EditError> {
        self.check_link(link)?;
        if self.links().len() == 1 {
            return Err(EditError(format!("link {link} is the only link; add another first")));
        }
        for node in self.nodes() {
            self.remove(&node.key(&address_key(link)))?;
        }
        while let Some(section) = self.interfaces(&link.to_string()).pop() {
            self.remove_section(&section)?;
        }
        Ok(())
    }
}
