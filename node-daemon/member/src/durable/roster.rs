//! The cluster's membership, which is part of the replicated state.
//!
//! A membership request changes only the desired set of nodes. The leader then moves the Raft configuration towards
//! that set one step at a time, so a change survives the loss of the leader and of the requester.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use raft::eraftpb::{ConfChange, ConfChangeType, ConfState};
use serde::{Deserialize, Serialize};

use super::Role;

pub(super) const MAX_NODES: usize = 32;

/// One state directory of one node, and its id in Raft: 32 random bits, then the node id.
///
/// A node that has lost its directory has lost its votes and log, so it must not count as the same voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Instance(pub u64);

impl Instance {
    /// The owner of a backup.
    pub const NONE: Instance = Instance(0);

    pub fn new(node: u32, random: u32) -> Instance {
        Instance(u64::from(random) << 32 | u64::from(node))
    }

    pub fn node(self) -> u32 {
        self.0 as u32
    }
}

/// A request to change the wanted nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Change {
    Add(u32, SocketAddr),
    Replace(u32, SocketAddr),
    Remove(u32),
    CancelReplacement(u32),
    Move(Instance, SocketAddr),
}

impl Change {
    pub fn node(self) -> u32 {
        match self {
            Change::Add(node, _)
            | Change::Replace(node, _)
            | Change::Remove(node)
            | Change::CancelReplacement(node) => node,
            Change::Move(instance, _) => instance.node(),
        }
    }
}

/// A change of the Raft configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Step {
    AddLearner(Instance, SocketAddr),
    Promote(Instance),
    Remove(Instance),
}

impl Step {
    pub fn conf_change(self) -> ConfChange {
        let (change_type, instance) = match self {
            Step::AddLearner(instance, _) => (ConfChangeType::AddLearnerNode, instance),
            Step::Promote(instance) => (ConfChangeType::AddNode, instance),
            Step::Remove(instance) => (ConfChangeType::RemoveNode, instance),
        };
        ConfChange { change_type, node_id: instance.0, ..ConfChange::default() }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Wanted {
    pub address: SocketAddr,
    /// The identity of the process that is to fill this node's place; `None` until the leader has found one at the
    /// node's address.
    pub instance: Option<Instance>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Member {
    pub address: SocketAddr,
    pub votes: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Roster {
    pub wanted: BTreeMap<u32, Wanted>,
    /// The members of the current Raft configuration.
    pub members: BTreeMap<Instance, Member>,
}

impl Roster {
    pub fn new(founders: impl IntoIterator<Item = (Instance, SocketAddr)>) -> Roster {
        let mut roster = Roster::default();
        for (instance, address) in founders {
            roster.wanted.insert(instance.node(), Wanted { address, instance: Some(instance) });
            roster.members.insert(instance, Member { address, votes: true });
        }
        roster
    }

    pub fn voters(&self) -> impl Iterator<Item = Instance> {
        self.members.iter().filter(|(_, member)| member.votes).map(|(instance, _)| *instance)
    }

    pub fn votes(&self, instance: Instance) -> bool {
        self.members.get(&instance).is_some_and(|member| member.votes)
    }

    pub fn is_wanted(&self, instance: Instance) -> bool {
        self.wanted.get(&instance.node()).is_some_and(|wanted| wanted.instance == Some(instance))
    }

    /// Whether a node is a voter, joining or leaving; `None` if it is neither a member nor requested as one.
    pub fn role(&self, node: u32) -> Option<Role> {
        let mut own = self.members.keys().copied().filter(|instance| instance.node() == node);
        match self.wanted.get(&node) {
            Some(Wanted { instance: Some(instance), .. })
                if self.votes(*instance) && own.all(|one| one == *instance) =>
            {
                Some(Role::Voter)
            }
            Some(_) => Some(Role::Joining),
            None => own.next().map(|_| Role::Leaving),
        }
    }

    /// The voter whose replacement has been requested, but does not vote yet.
    pub fn being_replaced(&self, node: u32) -> Option<Instance> {
        let new = self.wanted.get(&node)?.instance;
        self.voters()
            .find(|old| old.node() == node)
            .filter(|_| new.is_none_or(|new| !self.votes(new)))
    }

    pub fn is_complete(&self, change: Change) -> bool {
        match change {
            Change::Add(node, _) | Change::Replace(node, _) | Change::CancelReplacement(node) => {
                self.role(node) == Some(Role::Voter)
            }
            Change::Move(..) => true,
            Change::Remove(node) => self.role(node).is_none(),
        }
    }

    pub fn conf_state(&self) -> ConfState {
        let ids = |votes| {
            self.members.iter().filter(move |(_, one)| one.votes == votes).map(|(id, _)| id.0)
        };
        ConfState::from((ids(true), ids(false)))
    }

    /// Applies a membership change request, or returns why it is refused. Repeating a request that is in progress has
    /// no effect.
    pub fn change(&mut self, change: Change) -> Result<(), String> {
        let node = change.node();
        match (change, self.wanted.get(&node).copied()) {
            (Change::Move(instance, address), _) => {
                self.members.entry(instance).and_modify(|member| member.address = address);
                if self.is_wanted(instance) {
                    self.wanted.insert(node, Wanted { address, instance: Some(instance) });
                }
                Ok(())
            }
            (Change::CancelReplacement(_), _) => {
                let old = self.being_replaced(node);
                let old =
                    old.ok_or_else(|| format!("node {node} is not waiting for a replacement"))?;
                self.wanted.insert(
                    node,
                    Wanted { address: self.members[&old].address, instance: Some(old) },
                );
                Ok(())
            }
            (Change::Add(_, address), Some(known)) if known.address == address => Ok(()),
            (Change::Add(..), Some(known)) => {
                Err(format!("node {node} is already a member, at {}", known.address))
            }
            (Change::Add(..), None) if self.wanted.len() >= MAX_NODES => {
                Err(format!("a cluster has at most {MAX_NODES} nodes"))
            }
            (Change::Replace(..), None) => Err(format!("node {node} is not a member; add it")),
            (Change::Replace(_, address), Some(known))
                if known.address == address && self.role(node) == Some(Role::Joining) =>
            {
                Ok(())
            }
            (Change::Add(_, address) | Change::Replace(_, address), _) => self.want(node, address),
            (Change::Remove(_), None) if self.role(node).is_some() => Ok(()),
            (Change::Remove(_), None) => Err(format!("node {node} is not a member")),
            (Change::Remove(_), Some(_)) => {
                if self.voters().all(|voter| voter.node() == node || !self.is_wanted(voter)) {
                    return Err(format!("node {node} is the last voter"));
                }
                self.wanted.remove(&node);
                Ok(())
            }
        }
    }

    fn want(&mut self, node: u32, address: SocketAddr) -> Result<(), String> {
        if node == 0 {
            return Err("node ids start at 1".to_owned());
        }
        if address.ip().is_unspecified() || address.port() == 0 {
            return Err(format!("{address} is not the address and port of one host"));
        }
        let mut others = self.wanted.iter().filter(|(other, _)| **other != node);
        if let Some((other, _)) = others.find(|(_, wanted)| wanted.address == address) {
            return Err(format!("{address} is the address of node {other}"));
        }
        self.wanted.insert(node, Wanted { address, instance: None });
        Ok(())
    }

    pub fn step(&mut self, step: Step) {
        match step {
            Step::AddLearner(instance, address) => {
                self.members.insert(instance, Member { address, votes: false });
                // The request may have been withdrawn since the leader chose this step.
                if let Some(wanted) = self.wanted.get_mut(&instance.node())
                    && wanted.address == address
                {
                    wanted.instance = Some(instance);
                }
            }
            Step::Promote(instance) => {
                self.members.entry(instance).and_modify(|member| member.votes = true);
            }
            Step::Remove(instance) => _ = self.members.remove(&instance),
        }
    }
}
