//! Calls between nodes: a local command sends a request to one member over the ring, and gets one answer.
//!
//! `protocol` matches answers to requests. The content of a call is
//! opaque here. Messages travel in the group of the tenures.

mod protocol;

use bytes::Bytes;
pub use cluster_ipc::control::calls::{CallError, Here, MAX_PAYLOAD, MAX_TIMEOUT, Request};
use cluster_messages::{NodeId, decode, encode};
use cluster_types::log;

pub(crate) use self::protocol::Calls;
pub use self::protocol::{Action, Origin};
use super::{Messaging, TENURES};

/// Most calls that a node runs at once.
pub const MAX_SERVED: usize = 8;
/// Most calls that the commands on a node make at once.
pub const MAX_MADE: usize = 16;
/// The subcommand that answers a call.
pub const SUBCOMMAND: &str = "answer-call";

/// The first byte of a message; the addressee's id follows. No other message of the group begins with it.
pub(crate) const MARK: u8 = 0xc0;

/// The output of the answering process.
pub type Answer = Result<Vec<u8>, CallError>;

impl Messaging {
    /// Starts a call, which ends with an [`Action::Answer`]. `ticket` must not repeat, even after a restart.
    pub fn call(&mut self, ticket: u64, request: Request) {
        let to = match self.node_of(&request.node) {
            None => Err(CallError::UnknownNode),
            Some(node) if self.tenures.group.contains(&node) => Ok(node),
            Some(_) => Err(CallError::NotAMember),
        };
        let has_room = self.waiting.has_room(request.payload.len());
        let to = to.and_then(|to| if has_room { Ok(to) } else { Err(CallError::Busy) });
        self.calls.call(ticket, to, request);
        self.send_calls();
    }

    /// Forgets a call whose caller has stopped waiting.
    pub fn abandon_call(&mut self, ticket: u64) {
        self.calls.abandon(ticket);
    }

    /// Completes an [`Action::Run`].
    pub fn answer_call(&mut self, origin: Origin, answer: Answer) {
        self.calls.finish(origin, answer);
        self.send_calls();
    }

    /// The next thing to do for calls. If nobody takes them, calls of other nodes time out.
    pub fn poll_call(&mut self) -> Option<Action> {
        loop {
            match self.calls.poll_action()? {
                Action::Answer(ticket, answer) if self.release_answered(ticket, &answer) => {}
                action => return Some(action),
            }
        }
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
