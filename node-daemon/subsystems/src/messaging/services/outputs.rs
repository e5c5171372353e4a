//! The outputs of the corosync-compatible IPC services: messages for clients and commands for the daemon that embeds
//! the services.

use std::collections::{BTreeSet, VecDeque};

use cluster_ipc::{Channel, Packet};
use cpg::NodeId;
use quorum::votes::Request as VotesRequest;

use crate::messaging::services::Client;
use crate::messaging::services::map::Value;

/// A client request that the daemon itself must execute.
#[doc(alias = "command")]
#[derive(Debug, Clone, PartialEq)]
pub enum Order {
    /// Set or delete a cmap key.
    Key {
        /// The name of the key, not yet validated.
        key: String,
        /// The new value of the cmap key; `None` deletes the key.
        value: Option<Value>,
    },
    /// A votequorum request for the quorum service to decide.
    Votes(VotesRequest),
    /// A client asks for the configured nodes and their link status. Answer with
    /// [`Services::show`](crate::messaging::services::Services::show).
    Nodes,
    /// Make a node exit immediately.
    Kill {
        /// The id of the node.
        node: NodeId,
        /// The client's reason for killing the node.
        reason: String,
    },
    /// Make all nodes reload `corosync.conf`.
    Reload,
    /// Reopen the log files.
    ReopenLogs,
    /// Shut this node down gracefully. This command is not answered.
    Stop,
}

/// An action that the daemon embedding the IPC services must perform.
#[derive(Debug, Clone, PartialEq)]
pub enum Output {
    /// A message for a client.
    Send {
        /// The client that gets the message.
        client: Client,
        /// Whether it is an answer or an event.
        channel: Channel,
        /// The message as it goes on the wire.
        packet: Packet,
    },
    /// Close the client's connection, after a protocol violation or at its own request.
    Close(Client),
    /// A command for the daemon to execute.
    Order {
        /// The client whose request this is.
        client: Client,
        /// The command.
        order: Order,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Outputs {
    pub queue: VecDeque<Output>,
    /// The clients that are waiting for the daemon to execute a command on their behalf.
    pub ordering: BTreeSet<Client>,
}

impl Outputs {
    pub fn answer(&mut self, client: Client, packet: impl Into<Packet>) {
        let (channel, packet) = (Channel::Response, packet.into());
        self.queue.push_back(Output::Send { client, channel, packet });
    }

    pub fn event(&mut self, client: Client, packet: impl Into<Packet>) {
        let (channel, packet) = (Channel::Event, packet.into());
        self.queue.push_back(Output::Send { client, channel, packet });
    }

    pub fn order(&mut self, client: Client, order: Order) {
        if order != Order::Stop {
            self.ordering.insert(client);
        }
        self.queue.push_back(Output::Order { client, order });
    }
}
