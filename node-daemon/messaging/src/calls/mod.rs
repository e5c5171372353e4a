//! Calls between nodes: a local command sends a request to one member over the ring, and gets one answer.
//!
//! `protocol` matches answers to requests, and `socket` is how a command reaches its node. The content of a call is
//! opaque here. Messages travel in the group of the tenures, which release 0.1.0 does not join.

mod protocol;
pub mod socket;

use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use cluster_mailbox::{NodeId, decode, encode};
use serde::{Deserialize, Serialize};

pub(crate) use self::protocol::Calls;
pub use self::protocol::{Action, Origin};
use super::{Messaging, TENURES};

/// Most bytes of a request or an answer.
pub const MAX_PAYLOAD: usize = 256 << 10;
/// Most calls that a node runs at once.
pub const MAX_SERVED: usize = 8;
/// Most calls that the commands on a node make at once.
pub const MAX_MADE: usize = 16;
/// The longest time that a call may run.
pub const MAX_TIMEOUT: Duration = Duration::from_secs(600);
/// The subcommand that answers a call.
pub const SUBCOMMAND: &str = "answer-call";

/// The first byte of a message; the addressee's id follows. No other message of the group begins with it.
pub(crate) const MARK: u8 = 0xc0;

/// A command's request to its own node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Request {
    /// The name or id of the node that is to answer.
    pub node: String,
    /// The answering process is killed after this time.
    pub timeout: Duration,
    /// The input of the answering process.
    pub payload: Vec<u8>,
}

/// The output of the answering process.
pub type Answer = Result<Vec<u8>, CallError>;

/// Why a call has no answer. Encoded by position: only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// The caller's own node is not running, or stopped during the call.
    #[error("the cluster is not running on this host")]
    NoLocalNode,
    /// The caller is neither root nor the user of its node.
    #[error("permission denied; run this command as root")]
    PermissionDenied,
    /// The addressee is not in the node list.
    #[error("no such node in corosync.conf")]
    UnknownNode,
    /// The addressee is no member, or left during the call.
    #[error("the node is offline")]
    NotAMember,
    /// The addressee does not know calls, or this one.
    #[error("the node runs an older release")]
    OlderRelease,
    /// [`MAX_MADE`] or [`MAX_SERVED`] is reached. The call did not run.
    #[error("too many requests are in progress; try again")]
    Busy,
    /// The request or the answer exceeds [`MAX_PAYLOAD`].
    #[error("the request or its answer exceeds {} KiB", MAX_PAYLOAD >> 10)]
    TooLarge,
    /// The call may have run, in part or whole.
    #[error("the node did not answer in time")]
    Timeout,
    /// The call ran and failed.
    #[error("{0}")]
    Failed(String),
}

/// What the answering process is told about its node: the first line of its input, as JSON.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Here {
    /// The node's name.
    pub node: String,
    /// Its state directory.
    pub state: PathBuf,
    /// Its `corosync.conf`.
    pub configuration: PathBuf,
    /// Its root of OCF agents.
    pub ocf_root: PathBuf,
    /// Its directory of fence agents.
    pub fence_agents: PathBuf,
}

impl Messaging {
    /// Starts a call, which ends with an [`Action::Answer`]. `ticket` must not repeat, even after a restart.
    #[doc(hidden)]
    pub fn call(&mut self, ticket: u64, request: Request) {
        let to = match self.node_of(&request.node) {
            None => Err(CallError::UnknownNode),
            Some(node) if self.tenures.group.contains(&node) => Ok(node),
            Some(node) if self.runs_older_release(node) => Err(CallError::OlderRelease),
            Some(_) => Err(CallError::NotAMember),
        };
        let has_room = self.waiting.has_room(request.payload.len());
        let to = to.and_then(|to| if has_room { Ok(to) } else { Err(CallError::Busy) });
        self.calls.call(ticket, to, request);
        self.send_calls();
    }

    /// Forgets a call whose caller has stopped waiting.
    #[doc(hidden)]
    pub fn abandon_call(&mut self, ticket: u64) {
        self.calls.abandon(ticket);
    }

    /// Completes an [`Action::Run`].
    #[doc(hidden)]
    pub fn answer_call(&mut self, origin: Origin, answer: Answer) {
        self.calls.finish(origin, answer);
        self.send_calls();
    }

    /// The next thing to do for calls. If nobody takes them, calls of other nodes time out.
    #[doc(hidden)]
    pub fn poll_call(&mut self) -> Option<Action> {
        self.calls.poll_action()
    }

    /// Takes a message that began with [`MARK`].
    pub(crate) fn call_received(&mut self, from: NodeId, addressed: &[u8]) {
        let Some(bytes) = addressed.strip_prefix(&self.me.get().to_be_bytes()) else { return };
        match decode(bytes) {
            Ok(message) => self.calls.receive(from, message),
            Err(error) => log::warn!("messaging: ignoring an invalid call of node {from}: {error}"),
        }
        self.send_calls();
    }

    fn send_calls(&mut self) {
        while let Some((to, message)) = self.calls.poll_message() {
            // Otherwise the caller times out.
            if let Some(bytes) = encode(&message).ok().filter(|it| self.waiting.has_room(it.len()))
            {
                let bytes = [&[MARK][..], &to.get().to_be_bytes(), &bytes].concat();
                self.waiting.push(TENURES, vec![Bytes::from(bytes)]);
            }
        }
    }
}
