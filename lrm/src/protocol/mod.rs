//! The executor protocol of Pacemaker's clients and Pacemaker Remote: typed messages and their XML form, without I/O.
//!
//! A client sends [`ClientMessage`]s, and an executor sends [`ServerMessage`]s. On a remote connection every message is
//! [`Numbered`], and both sides may also send [`ProxyMessage`]s, by which clients on a remote node reach the cluster's
//! daemons through the connected cluster node. On a local connection the number is omitted, because the IPC frames
//! carry one.
//!
//! ```
//! use std::time::Duration;
//! use lrm::operation::{Action, Request, ResourceId};
//! use lrm::protocol::{ClientMessage, Command, Numbered, ServerMessage};
//!
//! let id = ResourceId::new("vip")?;
//! let start = Request::once(id, Action::new("start")?, Duration::from_secs(20));
//! let sent = Numbered::with(7, ClientMessage::Command(Command::Execute(start)));
//! let text = sent.to_xml();
//! assert!(text.starts_with(r#"<lrmd_command t="lrmd" lrmd_op="lrmd_rsc_exec""#));
//! assert_eq!(Numbered::<ClientMessage>::from_xml(&text)?, sent);
//!
//! let answer = r#"<lrmd_reply lrmd_rc="25" lrmd_callid="25" lrmd_remote_msg_id="7"/>"#;
//! let answer = Numbered::<ServerMessage>::from_xml(answer)?;
//! let ServerMessage::Reply(reply) = answer.message else { return Err("no reply".into()) };
//! assert_eq!((answer.number, reply.code), (Some(7), 25));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Bounds
//! A message of more than [`MAX_TEXT`] bytes or [`MAX_NODES`] nodes is refused, as is a document
//! type declaration.

mod answer;
mod command;
mod completion;
mod element;
mod frame;
mod proxy;

use thiserror::Error;

pub use answer::{Notification, Reply, ReplyBody, ServerMessage};
pub use command::{ClientMessage, Command, Hello, ProtocolVersion};
pub use completion::Completion;
pub use element::Payload;
#[cfg(feature = "remote")]
pub(crate) use frame::HEADER;
pub use frame::{FrameError, Frames, frame};
pub use proxy::{ProxyMessage, Service};

use element::{Writer, parse};

/// The supported protocol version. From version 1.2, a remote daemon requests newer CIB schemas from the connecting
/// node; this implementation neither sends nor answers such requests.
pub const VERSION: ProtocolVersion = ProtocolVersion { major: 1, minor: 1 };

/// The port of Pacemaker Remote.
pub const REMOTE_PORT: u16 = 3121;

/// The longest message that is read, in bytes of XML.
pub const MAX_TEXT: usize = 64 << 20;

/// The most elements, texts and comments a message may have.
pub const MAX_NODES: u32 = 2_000_000;

/// `EINVAL`: something needed is missing or no such thing.
const INVALID: i32 = -22;
/// `ENODEV`: the resource is unknown.
const NO_DEVICE: i32 = -19;
/// `EOPNOTSUPP`: no such operation.
const NOT_SUPPORTED: i32 = -95;

/// Why an executor protocol message could not be parsed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ProtocolError {
    /// The message exceeds the size limit. The value is its size in bytes.
    #[error("executor message too large: {0} bytes (limit {MAX_TEXT})")]
    TooLong(usize),
    /// The message is not well-formed XML, or has too many XML nodes.
    #[error("the executor message is not XML: {0}")]
    Xml(String),
    /// The message has an unexpected element.
    #[error("unexpected element `{found}`; expected {expected}")]
    Element {
        /// The name of the element that was found.
        found: String,
        /// The names of the expected elements.
        expected: &'static str,
    },
    /// The element lacks an attribute.
    #[error("element `{element}` has no attribute `{attribute}`")]
    Missing {
        /// The name of the element.
        element: String,
        /// Name of the attribute.
        attribute: &'static str,
    },
    /// An attribute cannot have this value.
    #[error("attribute `{attribute}` is `{value}`; expected {expected}")]
    Value {
        /// The name of the attribute.
        attribute: &'static str,
        /// The value that was refused.
        value: String,
        /// A description of the valid values.
        expected: &'static str,
    },
    /// The operation is not known.
    #[error("unknown executor operation `{0}`")]
    Operation(String),
    /// A request for a resource has no resource id.
    #[error("the executor request has no resource id")]
    NoResource,
}

impl ProtocolError {
    /// The negative error number with which to reply to a command that could not be parsed.
    #[must_use]
    pub fn errno(&self) -> i32 {
        match self {
            Self::Operation(_) => NOT_SUPPORTED,
            Self::NoResource => NO_DEVICE,
            _ => INVALID,
        }
    }
}

/// A message with its sequence number on a remote connection.
///
/// The sender of a request chooses a number above 0, and the reply repeats it. Unsolicited messages have number 0. On a
/// local connection the number is `None`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Numbered<M> {
    /// The message's sequence number; `None` on a local connection.
    pub number: Option<u32>,
    /// The message that has this number.
    pub message: M,
}

impl<M> Numbered<M> {
    /// A numbered message for a remote connection.
    pub fn with(number: u32, message: M) -> Self {
        Self { number: Some(number), message }
    }

    /// A message on a local connection.
    pub fn local(message: M) -> Self {
        Self { number: None, message }
    }
}

impl Numbered<ClientMessage> {
    /// The message as one XML element.
    #[must_use]
    pub fn to_xml(&self) -> String {
        let number = self.number.map(|number| (number, "request"));
        let mut text = Writer::new(number);
        match &self.message {
            ClientMessage::Command(command) => command.write(&mut text),
            ClientMessage::Proxy(proxy) => proxy.write(&mut text, true),
        }
        text.finish()
    }

    /// Parses a client message.
    ///
    /// # Errors
    /// Fails if the text is not a valid client message. A server replies with [`ProtocolError::errno`], using the
    /// number that [`number_of`] finds.
    pub fn from_xml(text: &str) -> Result<Self, ProtocolError> {
        let document = parse(text)?;
        let root = document.root_element();
        let message = match root.tag_name().name() {
            "lrmd_ipc_proxy" => ClientMessage::Proxy(ProxyMessage::read(root)?),
            _ => ClientMessage::Command(Command::read(root)?),
        };
        Ok(Self { number: element::message_number(root), message })
    }
}

impl Numbered<ServerMessage> {
    /// The message as one XML element.
    #[must_use]
    pub fn to_xml(&self) -> String {
        let kind = if matches!(self.message, ServerMessage::Reply(_)) { "reply" } else { "notify" };
        let mut text = Writer::new(self.number.map(|number| (number, kind)));
        match &self.message {
            ServerMessage::Reply(reply) => reply.write(&mut text),
            ServerMessage::Notification(notification) => notification.write(&mut text),
            ServerMessage::Proxy(proxy) => proxy.write(&mut text, false),
        }
        text.finish()
    }

    /// Parses an executor message.
    ///
    /// # Errors
    /// Fails if the text is not a valid executor message.
    pub fn from_xml(text: &str) -> Result<Self, ProtocolError> {
        let document = parse(text)?;
        let root = document.root_element();
        let message = match root.tag_name().name() {
            "lrmd_reply" => ServerMessage::Reply(Reply::read(root)?),
            "lrmd_notify" => ServerMessage::Notification(Notification::read(root)?),
            "lrmd_ipc_proxy" => ServerMessage::Proxy(ProxyMessage::read(root)?),
            other => {
                return Err(ProtocolError::Element {
                    found: other.into(),
                    expected: "lrmd_reply, lrmd_notify or lrmd_ipc_proxy",
                });
            }
        };
        Ok(Self { number: element::message_number(root), message })
    }
}

/// Extracts the sequence number from a well-formed but invalid message, for the error reply.
#[must_use]
pub fn number_of(text: &str) -> Option<u32> {
    element::message_number(parse(text).ok()?.root_element())
}

#[cfg(test)]
mod tests;
