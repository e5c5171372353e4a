//! IPC proxy messages between clients on a remote node and the cluster's daemons.
//!
//! A client on the remote node connects to a local IPC endpoint as it would on a cluster node. The remote daemon opens
//! a *session* with the connected cluster node, its *provider*, which connects to its own daemon and relays messages in
//! both directions.

use std::fmt;
use std::str::FromStr;

use roxmltree::Node;

use super::element::{Writer, child, needed, number};
use super::{Payload, ProtocolError};

/// A cluster daemon that clients on a remote node can reach through the IPC proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Service {
    /// The CIB, for queries.
    CibReadOnly,
    /// The CIB, for queries and changes.
    CibReadWrite,
    /// Transient node attributes.
    Attributes,
    /// Fencing and its history.
    Fencer,
    /// The controller, as used by CLI tools.
    Controller,
}

impl Service {
    /// Every service, for lookups by name.
    pub const ALL: [Self; 5] =
        [Self::CibReadOnly, Self::CibReadWrite, Self::Attributes, Self::Fencer, Self::Controller];

    /// The name of the daemon's local IPC endpoint.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::CibReadOnly => "cib_ro",
            Self::CibReadWrite => "cib_rw",
            Self::Attributes => "attrd",
            Self::Fencer => "stonith-ng",
            Self::Controller => "crmd",
        }
    }
}

impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Service {
    type Err = ProtocolError;

    fn from_str(name: &str) -> Result<Self, ProtocolError> {
        Self::ALL.into_iter().find(|service| service.name() == name).ok_or_else(|| {
            ProtocolError::Value {
                attribute: "lrmd_ipc_server",
                value: name.into(),
                expected: "cib_ro, cib_rw, attrd, stonith-ng or crmd",
            }
        })
    }
}

/// An IPC proxy message: traffic of a proxied session, or a step of the remote node's shutdown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProxyMessage {
    /// A local client connected. Sent by the remote node.
    Open {
        /// A name for the session that is never used again.
        session: String,
        /// The cluster daemon that the client wants to reach.
        service: Service,
    },
    /// A local client sent a request. Sent by the remote node.
    Request {
        /// Id of the session.
        session: String,
        /// The client's name, for logs.
        client: String,
        /// The user that the client runs as on the remote node.
        user: String,
        /// The client's message id, which the response repeats.
        id: u32,
        /// The IPC flags of the client's request, such as [`WANTS_RESPONSE`](Self::WANTS_RESPONSE).
        flags: u32,
        /// The client's request.
        payload: Payload,
    },
    /// The daemon's response to a request. Sent by the cluster node.
    Response {
        /// Id of the session.
        session: String,
        /// The message id of the request being answered.
        id: u32,
        /// The daemon's response.
        payload: Payload,
    },
    /// An event from the daemon. Sent by the cluster node.
    Event {
        /// The id of the session.
        session: String,
        /// The event message from the cluster daemon.
        payload: Payload,
    },
    /// The client or the daemon disconnected. Sent by either side, and acknowledged with the same message.
    Close {
        /// Id of the session.
        session: String,
    },
    /// The remote daemon requests a shutdown. Sent by the remote node.
    ShutdownRequest,
    /// The cluster will stop the remote node's resources and then disconnect. Sent by the cluster node.
    ShutdownAccepted,
    /// The cluster will not stop the node's resources, so the remote daemon should exit immediately. Sent by the
    /// cluster node.
    ShutdownRefused,
}

impl ProxyMessage {
    /// An IPC request flag: the client is waiting for a response.
    pub const WANTS_RESPONSE: u32 = 0x200;
    /// An IPC request flag, set on every request that is proxied from a remote node.
    pub const PROXIED: u32 = 0x100;

    /// The id of the session that the message belongs to, if any.
    #[must_use]
    pub fn session(&self) -> Option<&str> {
        match self {
            Self::Open { session, .. }
            | Self::Request { session, .. }
            | Self::Response { session, .. }
            | Self::Event { session, .. }
            | Self::Close { session } => Some(session),
            Self::ShutdownRequest | Self::ShutdownAccepted | Self::ShutdownRefused => None,
        }
    }

    fn operation(&self) -> &'static str {
        match self {
            Self::Open { .. } => "new",
            Self::Request { .. } => "request",
            Self::Response { .. } => "response",
            Self::Event { .. } => "event",
            Self::Close { .. } => "destroy",
            Self::ShutdownRequest => "shutdown_req",
            Self::ShutdownAccepted => "shutdown_ack",
            Self::ShutdownRefused => "shutdown_nack",
        }
    }

    /// `from_client`: the cluster's side sends it, as a client of the executor.
    pub(super) fn write(&self, text: &mut Writer, from_client: bool) {
        text.begin("lrmd_ipc_proxy");
        text.attribute("lrmd_ipc_op", self.operation());
        match self {
            Self::Open { service, .. } => text.attribute("lrmd_ipc_server", service),
            // Classic providers read a session here, whatever it is.
            Self::ShutdownRequest => text.attribute("lrmd_ipc_session", "0"),
            _ => {}
        }
        text.optional("lrmd_ipc_session", self.session());
        match self {
            Self::Request { client, user, id, flags, .. } => {
                text.attribute("lrmd_ipc_client", client);
                text.attribute("lrmd_ipc_user", user);
                text.attribute("lrmd_ipc_msg_id", id);
                text.attribute("lrmd_ipc_msg_flags", flags);
            }
            Self::Response { id, .. } => text.attribute("lrmd_ipc_msg_id", id),
            _ => {}
        }
        if from_client {
            text.attribute("lrmd_op", "ipc_fwd");
        }
        if let Self::Request { payload, .. }
        | Self::Response { payload, .. }
        | Self::Event { payload, .. } = self
        {
            text.begin("lrmd_ipc_msg");
            text.payload(payload);
        }
    }

    pub(super) fn read(root: Node<'_, '_>) -> Result<Self, ProtocolError> {
        let session = || needed(root, "lrmd_ipc_session").map(str::to_owned);
        let payload = || {
            let message = child(root, "lrmd_ipc_msg")
                // What is declared outside would be missing where the element goes.
                .filter(|node| node.namespaces().all(|space| space.name() == Some("xml")))
                .and_then(|node| node.first_element_child());
            message.map(Payload::of).ok_or_else(|| ProtocolError::Element {
                found: root.tag_name().name().into(),
                expected: "lrmd_ipc_msg with one element in it, and no namespaces around it",
            })
        };
        let text = |name| root.attribute(name).unwrap_or_default().to_owned();
        let id = || number(root, "lrmd_ipc_msg_id");
        Ok(match needed(root, "lrmd_ipc_op")? {
            "new" => Self::Open {
                session: session()?,
                service: needed(root, "lrmd_ipc_server")?.parse()?,
            },
            "request" => Self::Request {
                session: session()?,
                client: text("lrmd_ipc_client"),
                user: text("lrmd_ipc_user"),
                id: id()?,
                flags: number(root, "lrmd_ipc_msg_flags")?,
                payload: payload()?,
            },
            "response" => Self::Response { session: session()?, id: id()?, payload: payload()? },
            "event" => Self::Event { session: session()?, payload: payload()? },
            "destroy" => Self::Close { session: session()? },
            "shutdown_req" => Self::ShutdownRequest,
            "shutdown_ack" => Self::ShutdownAccepted,
            "shutdown_nack" => Self::ShutdownRefused,
            other => return Err(ProtocolError::Operation(other.into())),
        })
    }
}
