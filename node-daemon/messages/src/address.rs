//! The addresses of subsystems: the senders and recipients of messages.

use std::fmt;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

/// A subsystem of a node; part of an [`Address`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum SubsystemId {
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

impl SubsystemId {
    /// All subsystems, in start order.
    pub const ALL: [SubsystemId; 11] = [
        SubsystemId::Messaging,
        SubsystemId::Cib,
        SubsystemId::Fencer,
        SubsystemId::Executor,
        SubsystemId::Attributes,
        SubsystemId::Scheduler,
        SubsystemId::Controller,
        SubsystemId::Clients,
        SubsystemId::Supervisor,
        SubsystemId::Watchdog,
        SubsystemId::Observer,
    ];

    /// The name of the subsystem in logs and command-line arguments.
    pub const fn name(self) -> &'static str {
        match self {
            SubsystemId::Messaging => "messaging",
            SubsystemId::Cib => "cib",
            SubsystemId::Attributes => "attributes",
            SubsystemId::Executor => "executor",
            SubsystemId::Fencer => "fencer",
            SubsystemId::Scheduler => "scheduler",
            SubsystemId::Controller => "controller",
            SubsystemId::Clients => "clients",
            SubsystemId::Supervisor => "supervisor",
            SubsystemId::Watchdog => "watchdog",
            SubsystemId::Observer => "observer",
        }
    }

    /// Parses a subsystem name, as used in logs and command-line arguments.
    pub fn from_name(name: &str) -> Option<SubsystemId> {
        SubsystemId::ALL.into_iter().find(|subsystem| subsystem.name() == name)
    }

    /// Whether this subsystem's instances on all nodes form a process group.
    pub const fn has_group(self) -> bool {
        matches!(
            self,
            SubsystemId::Cib
                | SubsystemId::Attributes
                | SubsystemId::Fencer
                | SubsystemId::Controller
        )
    }
}

impl fmt::Display for SubsystemId {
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
    pub subsystem: SubsystemId,
}

/// The recipient of a message between subsystems: a subsystem on this node, on one given node, or on all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Target {
    /// A subsystem of the sender's node.
    Here(SubsystemId),
    /// A subsystem of one given node. The message is delivered in the same total order as messages to all nodes.
    Node(NodeId, SubsystemId),
    /// A subsystem of all nodes, the sender's included, in total order.
    All(SubsystemId),
}

impl Target {
    /// The target subsystem, regardless of the node.
    pub const fn subsystem(self) -> SubsystemId {
        match self {
            Target::Here(subsystem) | Target::Node(_, subsystem) | Target::All(subsystem) => {
                subsystem
            }
        }
    }
}
