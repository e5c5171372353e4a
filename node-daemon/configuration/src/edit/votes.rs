//! The quorum device, and the votes that follow from it and from the node list.

use quorum::NodeId;
use quorum::device::net::NetSettings;
use quorum::options::{NodeVotes, Settings, TieBreaker};

use super::{Algorithm, Device, Document, EditError, Node, path_text};
use crate::settings::quorum_section;

const TWO_NODE: &str = "quorum.two_node";
const EXPECTED: &str = "quorum.expected_votes";
const DEVICE_VOTES: &str = "quorum.device.votes";
const ALGORITHM: &str = "quorum.device.net.algorithm";
const DEVICE_TIE_BREAKER: &str = "quorum.device.net.tie_breaker";

fn total(nodes: &[Node]) -> u64 {
    nodes.iter().map(|node| u64::from(node.votes)).sum()
}

impl Document {
    /// Whether a quorum device is configured.
    pub fn has_device(&self) -> bool {
        self.map().get("quorum.device.model").is_some()
    }

    fn voters(&self) -> Vec<Node> {
        self.nodes().into_iter().filter(|node| node.votes > 0).collect()
    }

    pub(super) fn set_device(&mut self, device: &Device) -> Result<(), EditError> {
        let nodes = self.voters();
        if nodes.len() < 2 {
            self.set(DEVICE_VOTES, 0)?;
        }
        let is_even = nodes.len().is_multiple_of(2) && nodes.iter().all(|node| node.votes == 1);
        let default = if is_even { Algorithm::FiftyFifty } else { Algorithm::LastManStanding };
        let algorithm = device.algorithm.or((!self.has_device()).then_some(default));
        self.set("quorum.device.model", "net")?;
        self.set("quorum.device.net.host", &device.host)?;
        let port = device.port.map(|port| port.to_string());
        let tls_file = device.tls_file.as_deref().map(path_text).transpose()?;
        *self = self
            .with_key("quorum.device.net.port", port.as_deref())?
            .with_key("quorum.device.net.tls", Some("required"))?
            .with_key("quorum.device.net.tls_file", tls_file)?;
        match algorithm {
            Some(Algorithm::FiftyFifty) => self.set(ALGORITHM, "ffsplit"),
            Some(Algorithm::LastManStanding) => self.set(ALGORITHM, "lms"),
            None => Ok(()),
        }
    }

    pub(super) fn remove_device(&mut self) -> Result<(), EditError> {
        if !self.has_device() {
            return Err(EditError::of("the cluster has no quorum device"));
        }
        while let Some(section) = self.sections("quorum.device").pop() {
            self.remove_section(&section)?;
        }
        self.remove("quorum.device.model")
    }

    /// The one rule for votes.
    pub(super) fn adjust_votes(&mut self) -> Result<(), EditError> {
        let nodes = self.voters();
        if nodes.is_empty() {
            return Err(EditError::of("no node would have a vote"));
        }
        let is_pair = matches!(&nodes[..], [one, other] if one.votes == 1 && other.votes == 1);
        // A device that was added to a single node has no vote until there is a second.
        match (self.has_device(), self.map().number(DEVICE_VOTES) == Some(0)) {
            (true, true) if is_pair => self.set(ALGORITHM, "ffsplit")?,
            (true, false) if nodes.len() < 2 => self.remove_device()?,
            _ => {}
        }
        let section = quorum_section(self.map()).map_err(EditError::of)?;
        let device = match (self.has_device(), self.map().text(ALGORITHM)) {
            (false, _) => 0,
            (true, Some("lms")) => total(&nodes).saturating_sub(1),
            (true, _) => 1,
        };
        if self.has_device() {
            self.set(DEVICE_VOTES, device)?;
        }
        if section.expected_votes.is_some() {
            self.set(EXPECTED, total(&nodes) + device)?;
        }
        // Unequal votes and auto_tie_breaker already choose between two nodes.
        if is_pair && !self.has_device() && !section.auto_tie_breaker {
            self.set(TWO_NODE, 1)?;
        } else if section.two_node {
            self.remove(TWO_NODE)?;
        }
        if self.map().text(DEVICE_TIE_BREAKER).is_some_and(|rule| names_no_node(rule, &nodes)) {
            self.remove(DEVICE_TIE_BREAKER)?;
        }
        let rule = section.auto_tie_breaker_node.filter(|_| section.auto_tie_breaker);
        if nodes.len() > 1 && rule.is_some_and(|rule| names_no_node(&rule, &nodes)) {
            return Err(EditError::of(
                "quorum.auto_tie_breaker_node would name no node; change it and restart the nodes first",
            ));
        }
        self.check_votes(&self.nodes())
    }

    fn check_votes(&self, nodes: &[Node]) -> Result<(), EditError> {
        let voter = |node: &Node| Some(NodeVotes { id: NodeId::new(node.id)?, votes: node.votes });
        // Without the ids, only the nodes can check.
        let voters: Vec<_> = nodes.iter().map(voter).collect::<Option<_>>().unwrap_or_default();
        let Some(first) = voters.first() else { return Ok(()) };
        let section = quorum_section(self.map()).map_err(EditError::of)?;
        let (settings, _) = Settings::start(first.id, &section, &voters).map_err(EditError::of)?;
        let cluster = self.map().text("totem.cluster_name");
        NetSettings::read(&section, &settings, &voters, cluster).map(drop).map_err(EditError::of)
    }

    /// Whether these nodes could have quorum without the others, if they were started with this file.
    pub fn could_have_quorum(&self, nodes: &[Node]) -> bool {
        let Ok(section) = quorum_section(self.map()) else { return true };
        let all = total(&self.nodes());
        let device = section.device_votes.map_or(all.saturating_sub(1), u64::from);
        let device = if self.has_device() { device } else { 0 };
        let expected = section.expected_votes.map_or(all + device, u64::from);
        let twice = 2 * (total(nodes) + device);
        section.two_node || twice > expected || (section.auto_tie_breaker && twice == expected)
    }
}

fn names_no_node(rule: &str, nodes: &[Node]) -> bool {
    let is_listed = |id: &NodeId| nodes.iter().any(|node| node.id == id.get());
    matches!(TieBreaker::parse(rule), Some(TieBreaker::List(ids)) if !ids.iter().any(is_listed))
}
