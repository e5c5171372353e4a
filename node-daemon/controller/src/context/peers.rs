//! The controller's peer cache.

use std::collections::BTreeMap;

use cib_model::Document;
use cluster_messages::{Membership, NodeId};

/// The expected state of a node (`expected` in its `node_state`), which distinguishes a clean shutdown from a failure.
/// The controller derives it from the node's tenure, and uses only `Member` and `Down`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    /// The node is expected to be a member.
    Member,
    /// The node is expected to be down.
    Down,
}

impl Expected {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Expected::Member => "member",
            Expected::Down => "down",
        }
    }
}

/// A node's phase in the join protocol.
#[doc(alias = "JoinPhase")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// The DC has rejected the node's join request.
    Refused,
    /// The node has not received a join offer yet.
    None,
    /// The DC has sent the node a join offer.
    Welcomed,
    /// The node has answered the offer with a join request.
    Integrated,
    /// The DC has accepted the node's join request.
    Finalized,
    /// The node has confirmed the join and reported its operation history to the DC.
    Confirmed,
}

/// One node in the controller's peer cache.
#[derive(Debug, Clone)]
pub struct Peer {
    /// The node's name in the CIB.
    pub name: String,
    /// Whether the node is in the cluster membership.
    pub member: bool,
    /// Whether the node's controller is in the controllers' process group.
    pub online: bool,
    /// When the node became a member, in epoch seconds; 0 if it is not a member.
    pub when_member: i64,
    /// When the node's controller joined the process group, in epoch seconds; 0 if it is not in the group.
    pub when_online: i64,
    /// Whether the node was ever seen in the membership or in the process group.
    pub seen: bool,
    /// The node's expected state.
    pub expected: Option<Expected>,
    /// The node's phase in the join protocol.
    pub phase: Phase,
    /// From the last hello message of the node's controller: the node that it regards as DC, and whether it is waiting
    /// for a DC.
    pub hello: Option<(Option<NodeId>, bool)>,
}

impl Peer {
    fn new(name: String) -> Peer {
        Peer {
            name,
            member: false,
            online: false,
            when_member: 0,
            when_online: 0,
            seen: false,
            expected: None,
            phase: Phase::None,
            hello: None,
        }
    }

    /// Whether the node is a cluster member and its controller is in the process group.
    pub fn is_active(&self) -> bool {
        self.member && self.online
    }

    pub(crate) fn state_document(&self, node: NodeId, name: &str) -> Document {
        let mut document = Document::new("node_state");
        let root = document.root_id();
        let mut set = |name: &str, value: &str| document.set_attribute(root, name, value);
        set("id", &node.to_string());
        set("uname", name);
        set("in_ccm", &self.when_member.to_string());
        set("crmd", &self.when_online.to_string());
        set("crm-debug-origin", "controller");
        set("join", if self.phase <= Phase::None { "down" } else { "member" });
        if let Some(expected) = self.expected {
            set("expected", expected.name());
        }
        document
    }
}

/// The controller's peer cache: all nodes that it knows.
#[doc(alias = "PeerCache")]
#[derive(Debug, Clone, Default)]
pub struct Peers {
    nodes: BTreeMap<NodeId, Peer>,
    /// The names of purged nodes, which may still hold claims.
    purged: BTreeMap<NodeId, String>,
}

impl Peers {
    /// The entry of a node; `None` if the node is unknown.
    pub fn get(&self, node: NodeId) -> Option<&Peer> {
        self.nodes.get(&node)
    }

    /// The entry of a node, which is created if it is missing.
    pub fn entry(&mut self, node: NodeId) -> &mut Peer {
        self.nodes.entry(node).or_insert_with(|| Peer::new(node.to_string()))
    }

    /// All nodes by id.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.nodes.iter().map(|(node, peer)| (*node, peer))
    }

    /// Iterates mutably over all nodes by id.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut Peer)> {
        self.nodes.iter_mut().map(|(node, peer)| (*node, peer))
    }

    /// The ids of the active nodes: cluster members whose controller is in the controllers' process group.
    pub fn active(&self) -> Vec<NodeId> {
        self.iter().filter(|(_, peer)| peer.is_active()).map(|(node, _)| node).collect()
    }

    /// Whether a node is a cluster member and its controller is in the controllers' process group.
    pub fn is_active(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(Peer::is_active)
    }

    /// A node's name, or `unknown`.
    pub fn name(&self, node: NodeId) -> &str {
        self.get(node)
            .map(|peer| &peer.name)
            .or(self.purged.get(&node))
            .map_or("unknown", String::as_str)
    }

    /// The id of the node with this name.
    pub fn by_name(&self, name: &str) -> Option<NodeId> {
        self.iter().find(|(_, peer)| peer.name.eq_ignore_ascii_case(name)).map(|(node, _)| node)
    }

    /// The node with this `id` attribute in the CIB.
    pub fn by_xml_id(&self, id: &str) -> Option<NodeId> {
        let node = NodeId::new(id.parse().ok()?)?;
        self.nodes.contains_key(&node).then_some(node)
    }

    /// Removes a node from the peer cache, unless it is a cluster member with a running controller.
    pub fn forget(&mut self, node: NodeId) {
        if !self.is_active(node) {
            self.purged.extend(self.nodes.remove(&node).map(|peer| (node, peer.name)));
        }
    }

    /// Whether any node is in this join phase.
    pub fn any_in(&self, phase: Phase) -> bool {
        self.nodes.values().any(|peer| peer.phase == phase)
    }

    /// Applies a new cluster membership. Returns the nodes that joined or left.
    pub fn take_membership(&mut self, membership: &Membership, epoch: i64) -> Vec<(NodeId, bool)> {
        let is_former = |id: &NodeId, peer: &Peer| {
            let configured = &membership.configured;
            configured.iter().all(|node| node.id != *id)
                && configured.iter().any(|node| node.name.eq_ignore_ascii_case(&peer.name))
        };
        // A node that has come back under another id is not there twice.
        self.nodes.retain(|id, peer| peer.is_active() || !is_former(id, peer));
        for node in &membership.configured {
            self.entry(node.id).name.clone_from(&node.name);
        }
        for node in &membership.members {
            self.entry(*node);
        }
        let mut changed = Vec::new();
        for (node, peer) in self.iter_mut() {
            let member = membership.members.binary_search(&node).is_ok();
            if member != peer.member {
                peer.member = member;
                peer.when_member = if member { epoch } else { 0 };
                peer.seen = true;
                changed.push((node, member));
            }
        }
        changed
    }

    /// Applies a new membership of the controllers' process group. Returns the nodes that joined or left.
    pub fn take_group(&mut self, members: &[NodeId], epoch: i64) -> Vec<(NodeId, bool)> {
        for node in members {
            self.entry(*node);
        }
        let mut changed = Vec::new();
        for (node, peer) in self.iter_mut() {
            let online = members.binary_search(&node).is_ok();
            if online != peer.online {
                peer.online = online;
                peer.when_online = if online { epoch } else { 0 };
                peer.seen = true;
                if !online {
                    peer.phase = Phase::None;
                    peer.hello = None;
                }
                changed.push((node, online));
            }
        }
        changed
    }

    /// The `node_state` element to write to the CIB for a node; `None` for a node that was never seen.
    pub fn node_state(&self, node: NodeId) -> Option<Document> {
        let peer = self.get(node).filter(|peer| peer.seen)?;
        Some(peer.state_document(node, &peer.name))
    }
}
