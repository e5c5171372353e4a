//! Join tokens, and the channel over which a new host receives a cluster's configuration and key.
//!
//! A [`Listener`] has a key pair that exists only in its memory. Each [`Token`] holds the hash of the public key and a
//! random secret. [`connect`] completes a TLS 1.3 handshake only with the owner of that key, and then sends the secret.
//! Both sides then have a [`Channel`]; the messages on it are the caller's. A pre-shared token determines a key pair of
//! its own, so it can be generated before the listener exists.

#![forbid(unsafe_code)]

mod token;
pub use token::Token;

mod tls;

mod channel;
pub use channel::{Bytes, Channel};

mod client;
pub use client::connect;

mod listener;
pub use listener::{Listener, MAX_TOKENS, Session, bind};

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

/// What a host wants to become.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// A cluster node.
    Node,
    /// The cluster's quorum-device server.
    Arbiter,
}

/// What a token permits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// A new node or an arbiter.
    Any,
    /// Only an arbiter, which does not receive the ring's key.
    Arbiter,
    /// Only a new host for the node of this name.
    Replacement(String),
}

/// The first message of a connection. The listener answers it with `()` when the session begins.
#[derive(Serialize, Deserialize)]
struct Hello {
    secret: Bytes,
    kind: Kind,
}

/// A failure of the channel. The text is meant for the administrator.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// No address of the host accepted a connection.
    #[error("cannot connect to {host} on TCP port {port}: {source}. {advice}")]
    Connect {
        /// The host as it was given.
        host: String,
        /// The port in the token.
        port: u16,
        /// The error of the last attempt.
        source: std::io::Error,
        /// The likely cause, and what to do.
        advice: &'static str,
    },
    /// The server does not have the key that the token names.
    #[error(
        "this token is not valid on {0}: another host issued it, or it has been used or has expired. \
         `understudy token` on a member prints a new one"
    )]
    WrongHost(String),
    /// A pre-shared token has expired.
    #[error("the token has expired, or this host's clock is wrong")]
    Expired,
    /// The peer sent this reason instead of a message.
    #[error("{0}")]
    Refused(String),
    /// The peer did not send or read a message in time.
    #[error("the other host did not answer in time")]
    Timeout,
    /// The peer closed the connection.
    #[error("the other host closed the connection")]
    Closed,
    /// A message is too long, or is not the expected one.
    #[error("invalid message: {0}")]
    Message(String),
    /// The connection or TLS failed.
    #[error("the connection failed: {0}")]
    Io(std::io::Error),
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Error {
        use std::io::ErrorKind::{
            BrokenPipe, ConnectionReset, TimedOut, UnexpectedEof, WouldBlock,
        };
        match error.kind() {
            TimedOut | WouldBlock => Error::Timeout,
            UnexpectedEof | BrokenPipe | ConnectionReset => Error::Closed,
            _ => Error::Io(error),
        }
    }
}
