//! The protocol of a node's control socket. Messaging serves it, and `cluster_client::control` is its client.
//!
//! A connection carries one [`Request`] and one [`Response`]. Each is JSON, and ends with its sender's stream.

#![forbid(unsafe_code)]

pub mod admin;
pub mod calls;
pub mod release;
pub mod report;
pub mod server;
mod statistics;

use std::io::{self, ErrorKind, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_incident::exchange::Message;
pub use cluster_tenure::{Claim, State as TenureState};
use serde::{Deserialize, Serialize};

/// Changes only if an existing request changes its meaning. New requests and fields keep it.
pub const VERSION: u32 = 1;
/// Most bytes of a request. Quoting can double the payload of a call.
pub const MAX_REQUEST: usize = 2 * calls::MAX_PAYLOAD + 4096;
/// Most bytes of a response that a client accepts.
pub const MAX_RESPONSE: usize = 64 << 20;
/// What a client allows for the transfer, on top of [`Request::timeout`].
pub const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

/// The control socket of the node with this state directory.
pub fn socket(state: &Path) -> PathBuf {
    state.join("ring/control")
}

/// A request to the local node. It has no `Debug`, because it may contain a secret.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Answered with [`Response::Status`].
    Status,
    /// Answered with [`Response::Admin`].
    Admin(admin::Order),
    /// Answered with [`Response::Admin`], in which [`admin::Code::TryAgain`] means that the outcome is unknown.
    Staged(admin::StagedOrder),
    /// Answered with [`Response::Call`].
    Call(calls::Request),
    /// A call that is refused unless the ring is encrypted.
    SecretCall(calls::Request),
    /// Answered with [`Response::Claims`], once the ring has applied this node's earlier changes.
    Claims,
    /// Releases a node's claims on a resource, and is then answered like [`Request::Claims`].
    Revoke {
        /// The name of the node.
        node: String,
        /// The id of the resource.
        resource: String,
    },
    /// [`Message::ListNodes`] or [`Message::Read`], answered with [`Response::Events`].
    Events(Message),
}

#[derive(Serialize, Deserialize)]
struct Versioned<R> {
    version: u32,
    request: R,
}

impl Request {
    /// The bytes to send.
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(&Versioned { version: VERSION, request: self })
            .expect("all keys are strings")
    }

    /// `None` for another version, an unknown request or invalid JSON.
    pub fn decode(bytes: &[u8]) -> Option<Request> {
        let Versioned { version, request } = serde_json::from_slice(bytes).ok()?;
        (version == VERSION).then_some(request)
    }

    /// Whether only root and the node's own user may make it. For the others, access to the socket suffices.
    pub fn is_privileged(&self) -> bool {
        !matches!(self, Request::Status | Request::Admin(_) | Request::Staged(_))
    }

    /// How long the node may wait for the ring, which may have to form first.
    pub fn timeout(&self) -> Duration {
        match self {
            Request::Status => Duration::ZERO,
            Request::Admin(_) | Request::Staged(_) => Duration::from_secs(60),
            Request::Call(call) | Request::SecretCall(call) => {
                call.timeout.min(calls::MAX_TIMEOUT) + calls::TRANSIT
            }
            Request::Claims | Request::Revoke { .. } => Duration::from_secs(30),
            Request::Events(_) => Duration::from_secs(10),
        }
    }
}

/// The node's answer to a [`Request`].
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "documented with the requests")]
pub enum Response {
    Status(Box<report::RingReport>),
    Admin(admin::Answer),
    Call(calls::Answer),
    Claims(Claims),
    Events(Message),
    Failed(Failure),
}

/// Why a request of any kind has no result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// The node does not know the request or its version.
    #[error("the running node does not support this request")]
    Unsupported,
    /// See [`Request::is_privileged`].
    #[error("permission denied; run this command as root")]
    PermissionDenied,
    /// The request was not started.
    #[error("too many requests are in progress; try again")]
    Busy,
    /// A call exceeds [`MAX_REQUEST`], or another request 8 KiB.
    #[error("the request is too large")]
    TooLarge,
    /// The request may still take effect.
    #[error("the node did not answer in time")]
    Timeout,
}

/// All tenures and claims, as one node has them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Claims {
    /// The commands of release 0.6.0 require this field.
    #[serde(default)]
    pub not_upgraded: [String; 0],
    /// The configured nodes, and the remote nodes that hold a claim.
    pub holders: Vec<Holder>,
}

/// A node with its claims.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Holder {
    /// The name of the node.
    pub name: String,
    /// Its tenure, and whether it is a member; `None` for a remote node.
    pub tenure: Option<(TenureState, bool)>,
    /// Its claims.
    pub claims: Vec<Claim>,
}

impl Claims {
    /// The node of this name, ignoring case.
    pub fn holder(&self, node: &str) -> Option<&Holder> {
        self.holders.iter().find(|holder| holder.name.eq_ignore_ascii_case(node))
    }
}

impl Holder {
    /// Whether it has any claim on this resource.
    pub fn holds(&self, resource: &str) -> bool {
        self.claims.iter().any(|claim| claim.resource == resource)
    }

    /// Whether the node has closed its tenure itself, by a clean shutdown.
    pub fn has_shut_down(&self) -> bool {
        matches!(self.tenure, Some((TenureState::Closed, _)))
    }
}

/// Sends a request on a new connection to the control socket, and reads the response.
///
/// # Errors
/// When the node is silent for `timeout`, or hangs up without a response.
pub fn exchange(mut stream: &UnixStream, request: &[u8], timeout: Duration) -> io::Result<Vec<u8>> {
    stream.set_write_timeout(Some(timeout))?;
    stream.set_read_timeout(Some(timeout))?;
    // A node may answer and close without reading all of the request.
    let unless_closed = |error: io::Error| match error.kind() {
        ErrorKind::BrokenPipe | ErrorKind::ConnectionReset => Ok(()),
        _ => Err(error),
    };
    stream.write_all(request).or_else(unless_closed)?;
    stream.shutdown(Shutdown::Write)?;
    let mut bytes = Vec::new();
    stream.take(MAX_RESPONSE as u64).read_to_end(&mut bytes).map(drop).or_else(unless_closed)?;
    if bytes.is_empty() { Err(ErrorKind::UnexpectedEof.into()) } else { Ok(bytes) }
}
