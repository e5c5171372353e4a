//! What a controller knows of the nodes.

use std::collections::BTreeMap;

use cib_model::Document;
use cluster_mailbox::{Membership, NodeId};

/// What is expected of a node. A controller derives it from the node's tenure, and uses only `Member` and `Down`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    /// To be there.
    Member,
    /// To be gone soon: it has asked to leave.
    Leaving,
    /// To be gone.
    Down,
    /// It is back from where it was expected to be gone; how it leaves again is open.
    Back,
    /// To be there soon.
    Pending,
    /// To stay away.
    Banned,
}

impl Expected {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Expected::Member | Expected::Back => "member",
            Expected::Leaving | Expected::Down => "down",
            Expected::Pending => "pending",
            Expected::Banned => "banned",
        }
    }
}

/// How far a node has come in joining.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// The DC has not let it in.
    Refused,
    /// It has no offer yet.
    None,
    /// The DC has offered it membership.
    Welcomed,
    /// It has accepted the offer.
    Integrated,
    /// It was let in.
    Finalized,
    /// It is in, with its history.
    Confirmed,
}

/// What a controller knows of one node.
#[derive(Debug, Clone)]
pub struct Peer {
    /// The name under which the CIB has it.
    pub name: String,
    /// Whether it is in the ring.
    pub member: bool,
    /// Its controller is in the group.
    pub online: bool,
    /// When it came into the ring (epoch seconds); 0 if it is not in it.
    pub when_member: i64,
    /// When its controller came; 0 if it is not there.
    pub when_online: i64,
    /// Ever seen in ring or group.
    pub seen: bool,
    /// What is expected of it.
    pub expected: Option<Expected>,
    /// Always false: an open tenure has taken its place.
    pub abandons: bool,
    /// How far it has come in joining.
    pub phase: Phase,
    /// What it last said: its DC, and whether it waits for one.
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
            abandons: false,
            phase: Phase::None,
            hello: None,
        }
    }

    /// It was here, is away, and nobody has heard how it left.
    #[deprecated(note = "a node that may run resources has `expected == Some(Expected::Member)`")]
    pub fn is_missing(&self) -> bool {
        self.seen && !self.is_active() && self.expected.is_none()
    }

    /// It runs services: it is not gone until it was led out, or is fenced.
    #[deprecated(note = "a controller derives `expected` from the node's tenure")]
    pub fn serves(&mut self) {
        if matches!(self.expected, None | Some(Expected::Back)) {
            self.expected = Some(Expected::Member);
        }
    }

    /// It is fenced.
    #[deprecated(note = "a controller derives `expected` from the node's tenure")]
    pub fn fenced(&mut self) {
        (self.expected, self.abandons) = (Some(Expected::Down), false);
    }

    /// In ring and group.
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

/// All nodes that this one has heard of.
#[derive(Debug, Clone, Default)]
pub struct Peers(BTreeMap<NodeId, Peer>);

impl Peers {
    /// What is known of a node; `None` if it was never heard of.
    pub fn get(&self, node: NodeId) -> Option<&Peer> {
        self.0.get(&node)
    }

    /// A node's record, made if it is new.
    pub fn entry(&mut self, node: NodeId) -> &mut Peer {
        self.0.entry(node).or_insert_with(|| Peer::new(format!("node{node}")))
    }

    /// All nodes by id.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.0.iter().map(|(node, peer)| (*node, peer))
    }

    /// All nodes by id, to be changed.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut Peer)> {
        self.0.iter_mut().map(|(node, peer)| (*node, peer))
    }

    /// Ids of the active nodes.
    pub fn active(&self) -> Vec<NodeId> {
        self.iter().filter(|(_, peer)| peer.is_active()).map(|(node, _)| node).collect()
    }

    /// Whether a node is active.
    pub fn is_active(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(Peer::is_active)
    }

    /// A node's name, or `unknown`.
    pub fn name(&self, node: NodeId) -> &str {
        self.get(node).map_or("unknown", |peer| peer.name.as_str())
    }

    /// The id of the node with this name.
    pub fn by_name(&self, name: &str) -> Option<NodeId> {
        self.iter().find(|(_, peer)| peer.name.eq_ignore_ascii_case(name)).map(|(node, _)| node)
    }

    /// The node of an id as the CIB has it.
    pub fn by_xml_id(&self, id: &str) -> Option<NodeId> {
        let node = NodeId::new(id.parse().ok()?)?;
        self.0.contains_key(&node).then_some(node)
    }

    /// Forgets a node that is not active.
    pub fn forget(&mut self, node: NodeId) {
        if !self.is_active(node) {
            self.0.remove(&node);
        }
    }

    /// Whether any node is in this phase.
    pub fn any_in(&self, phase: Phase) -> bool {
        self.0.values().any(|peer| peer.phase == phase)
    }

    /// Takes the ring; gives those whose membership changed.
    pub fn take_membership(&mut self, membership: &Membership, epoch: i64) -> Vec<(NodeId, bool)> {
        let is_former = |id: &NodeId, peer: &Peer| {
            let configured = &membership.configured;
            configured.iter().all(|node| node.id != *id)
                && configured.iter().any(|node| node.name.eq_ignore_ascii_case(&peer.name))
        };
        // A node that has come back under another id is not there twice.
        self.0.retain(|id, peer| peer.is_active() || !is_former(id, peer));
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

    /// Takes the group; gives those whose presence changed.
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

    /// A node's `node_state` as the CIB is to have it; `None` for a node that was never seen.
    pub fn node_state(&self, node: NodeId) -> Option<Document> {
        let peer = self.get(node).filter(|peer| peer.seen)?;
        Some(peer.state_document(node, &peer.name))
    }
}
