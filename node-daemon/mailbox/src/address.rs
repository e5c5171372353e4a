//! Who an envelope is from and for.

use std::fmt;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

/// A subsystem of a node; part of an [`Address`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Room {
    /// Ordered messages, membership and quorum.
    Messaging,
    /// This node's replica of the CIB.
    Cib,
    /// Transient node attributes.
    Attributes,
    /// Runs the agents of resources.
    Executor,
    /// Fences nodes.
    Fencer,
    /// Transitions from CIBs.
    Scheduler,
    /// Election, join, execution of transitions.
    Controller,
    /// Local clients: command lines and agents.
    Clients,
    /// Starts, watches and stops the others.
    Supervisor,
    /// Feeds the watchdog of the machine while the others are well.
    Watchdog,
    /// Looks at the others from outside, as the demonstration does.
    Observer,
}

impl Room {
    /// All of them, in the order in which they are started.
    pub const ALL: [Room; 11] = [
        Room::Messaging,
        Room::Cib,
        Room::Fencer,
        Room::Executor,
        Room::Attributes,
        Room::Scheduler,
        Room::Controller,
        Room::Clients,
        Room::Supervisor,
        Room::Watchdog,
        Room::Observer,
    ];

    /// The name, for logs and command lines.
    pub const fn name(self) -> &'static str {
        match self {
            Room::Messaging => "messaging",
            Room::Cib => "cib",
            Room::Attributes => "attributes",
            Room::Executor => "executor",
            Room::Fencer => "fencer",
            Room::Scheduler => "scheduler",
            Room::Controller => "controller",
            Room::Clients => "clients",
            Room::Supervisor => "supervisor",
            Room::Watchdog => "watchdog",
            Room::Observer => "observer",
        }
    }

    /// Reads a name as command lines and logs have it.
    pub fn from_name(name: &str) -> Option<Room> {
        Room::ALL.into_iter().find(|room| room.name() == name)
    }

    /// Whether the subsystems of this kind form a group across the nodes.
    pub const fn has_group(self) -> bool {
        matches!(self, Room::Cib | Room::Attributes | Room::Fencer | Room::Controller)
    }
}

impl fmt::Display for Room {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// One subsystem of one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Address {
    /// Id of the node.
    pub node: NodeId,
    /// Subsystem of that node.
    pub room: Room,
}

/// Where an envelope goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Target {
    /// A subsystem of the sender's node.
    Here(Room),
    /// A subsystem of one node, in order with what is sent to all.
    Node(NodeId, Room),
    /// A subsystem of all nodes, the sender's included, in total order.
    All(Room),
}

impl Target {
    /// The subsystem, whichever nodes are meant.
    pub const fn room(self) -> Room {
        match self {
            Target::Here(room) | Target::Node(_, room) | Target::All(room) => room,
        }
    }
}
