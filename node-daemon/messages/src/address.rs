//! The addresses of subsystems: the senders and recipients of messages.

use std::fmt;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

/// A subsystem of a node; part of an [`Address`].
#[doc(alias = "subsystem")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Room {
    /// The messaging subsystem, which provides totally ordered messages, membership and quorum.
    Messaging,
    /// The CIB manager, which holds this node's replica of the CIB.
    Cib,
    /// The attribute manager, which holds transient node attributes.
    Attributes,
    /// The executor, which runs resource agents.
    Executor,
    /// The fencer, which fences nodes.
    Fencer,
    /// The scheduler, which calculates transitions from the CIB.
    Scheduler,
    /// The controller: DC election, join protocol and execution of transitions.
    Controller,
    /// The IPC server for local clients, such as CLI tools and agents.
    Clients,
    /// Starts, monitors and stops the other subsystems.
    Supervisor,
    /// Feeds the node's watchdog while the other subsystems are healthy.
    Watchdog,
    /// An external observer of the other subsystems, such as the demo.
    Observer,
}

impl Room {
    /// All subsystems, in start order.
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

    /// The name of the subsystem in logs and command-line arguments.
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

    /// Parses a subsystem name, as used in logs and command-line arguments.
    pub fn from_name(name: &str) -> Option<Room> {
        Room::ALL.into_iter().find(|room| room.name() == name)
    }

    /// Whether this subsystem's instances on all nodes form a process group.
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
    /// The subsystem on the addressed node.
    pub room: Room,
}

/// The recipient of a message between subsystems: a subsystem on this node, on one given node, or on all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Target {
    /// A subsystem of the sender's node.
    Here(Room),
    /// A subsystem of one given node. The message is delivered in the same total order as messages to all nodes.
    Node(NodeId, Room),
    /// A subsystem of all nodes, the sender's included, in total order.
    All(Room),
}

impl Target {
    /// The target subsystem, regardless of the node.
    pub const fn room(self) -> Room {
        match self {
            Target::Here(room) | Target::Node(_, room) | Target::All(room) => room,
        }
    }
}
