//! Messages that the IPC server relays between local clients and the executor. The executor serves its own IPC
//! endpoint, and on a Pacemaker Remote node also the endpoints of the cluster's daemons.

use serde::{Deserialize, Serialize};

use super::HiddenText;

/// A client event that the clients subsystem relays to the executor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RelayedClient {
    /// The clients subsystem has started or restarted, so no client is connected.
    Began,
    /// A client has connected.
    Connected {
        /// The client's id, which is not reused until the next [`RelayedClient::Began`].
        client: u64,
        /// The endpoint's name.
        endpoint: String,
        /// The client's process id.
        pid: i32,
        /// The name of the client's user.
        user: String,
        /// Whether the client runs as root, the cluster user or the daemon's own user.
        privileged: bool,
    },
    /// A client has sent a message.
    Said {
        /// The client's id.
        client: u64,
        /// The IPC message id of the client's request.
        number: i32,
        /// The flags in the IPC header of the client's message.
        flags: u32,
        /// The text of the client's message, unchanged.
        text: HiddenText,
    },
    /// A client has disconnected.
    Gone {
        /// The client's id.
        client: u64,
    },
}

/// An instruction from the executor to the clients subsystem.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RelayAnswer {
    /// The executor has started or restarted and lost its sessions; its clients must reconnect.
    Began,
    /// Answer a message of a client.
    Respond {
        /// The client's id.
        client: u64,
        /// The IPC message id of the client's request.
        number: i32,
        /// The response text to send to the client unchanged.
        text: HiddenText,
    },
    /// Send an event to a client.
    Tell {
        /// The client's id.
        client: u64,
        /// The event text to send to the client unchanged.
        text: HiddenText,
    },
    /// Disconnect a client.
    Dismiss {
        /// The client's id.
        client: u64,
    },
}
