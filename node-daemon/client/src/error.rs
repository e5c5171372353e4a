//! The error type of the high-level API: [`Cluster`](crate::Cluster) and its related types.

use std::fmt;

use cib_model::settings::EditError;
use cluster_ipc::client::ClientError;
use cluster_ipc::handshake::HandshakeError;
use cluster_ipc::parts::MessageError;
use cluster_policy::progress::Pending;

use crate::cib::CibError;
use crate::fencer::Ended;

/// The result of a call to the high-level API, such as a method of [`Cluster`](crate::Cluster).
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a call failed. Match on [`kind`](Error::kind); the message names the subject and the cause.
#[derive(thiserror::Error)]
#[error("{message}")]
pub struct Error {
    kind: ErrorKind,
    message: String,
    cause: Option<Box<Cause>>,
}

/// The category of an [`Error`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The node is not running, or the connection was lost. A change may have been made.
    Unavailable,
    /// The cluster did not answer, or the change did not take effect, within the timeout. The change may have been
    /// made, and may still take effect.
    Timeout,
    /// The user may not connect, or may not make this request.
    PermissionDenied,
    /// There is no such resource, node or other object in the CIB.
    NotFound,
    /// The name is also set elsewhere, and that would override the change. The message says where.
    Ambiguous,
    /// An argument is invalid, so the request was not sent.
    InvalidInput,
    /// The cluster refused the request.
    Rejected,
    /// The request was accepted and failed, as when a fence agent reports an error.
    Failed,
    /// The daemon's answer is malformed or unexpected.
    Protocol,
    /// No fence device can fence the node, or the device's agent is not installed.
    NoFenceDevice,
}

/// The details from which the CLI tools derive Pacemaker's messages and exit codes.
#[derive(Debug)]
pub enum Cause {
    /// The connection to a daemon has failed.
    Connection(ClientError),
    /// A request to the CIB manager has failed.
    Cib(CibError),
    /// A fencing operation has failed.
    Fencer(Ended),
    /// A wait has timed out with these actions pending.
    NotIdle(Vec<Pending>),
}

impl Error {
    pub(crate) fn new(kind: ErrorKind, message: impl Into<String>) -> Error {
        Error { kind, message: message.into(), cause: None }
    }

    pub(crate) fn caused_by(self, cause: Cause) -> Error {
        Error { cause: Some(Box::new(cause)), ..self }
    }

    /// The category of this error.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// The underlying failure, if it is known.
    pub fn details(&self) -> Option<&Cause> {
        self.cause.as_deref()
    }
}

impl fmt::Debug for Error {
    // Omits the cause: a refusal may carry the CIB, with its passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Error").field("kind", &self.kind).field("message", &self.message).finish()
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Error {
        let kind = match &error {
            ClientError::Timeout(_) => ErrorKind::Timeout,
            ClientError::Untrusted { .. } => ErrorKind::PermissionDenied,
            ClientError::Unreachable { error, .. }
                if error.kind() == std::io::ErrorKind::PermissionDenied =>
            {
                ErrorKind::PermissionDenied
            }
            ClientError::Handshake(HandshakeError::Refused(code)) => match code.unsigned_abs() {
                1 | 13 => ErrorKind::PermissionDenied,
                _ => ErrorKind::Unavailable,
            },
            ClientError::Message(MessageError::TooLong { .. }) => ErrorKind::InvalidInput,
            ClientError::Handshake(_) | ClientError::Message(_) => ErrorKind::Protocol,
            _ => ErrorKind::Unavailable,
        };
        Error::new(kind, error.to_string()).caused_by(Cause::Connection(error))
    }
}

impl From<EditError> for Error {
    fn from(error: EditError) -> Error {
        let kind = match error {
            EditError::Unknown(_) => ErrorKind::NotFound,
            EditError::Invalid(_) => ErrorKind::InvalidInput,
            _ => ErrorKind::Ambiguous,
        };
        Error::new(kind, error.to_string())
    }
}

impl From<CibError> for Error {
    fn from(error: CibError) -> Error {
        let kind = match error {
            CibError::Connection(error) => return error.into(),
            CibError::Refused { code, .. } => meaning(code).0,
            CibError::Senseless => ErrorKind::Protocol,
        };
        Error::new(kind, error.to_string()).caused_by(Cause::Cib(error))
    }
}

/// The category and the description of a result code of the CIB manager.
pub(crate) fn meaning(code: i32) -> (ErrorKind, Option<&'static str>) {
    let (kind, text) = match code {
        -1 => (ErrorKind::PermissionDenied, "the operation is not permitted"),
        -13 => (ErrorKind::PermissionDenied, "permission denied"),
        -2 | -6 | -19 => (ErrorKind::NotFound, "no such object"),
        -17 | -76 => (ErrorKind::Rejected, "an object with this id already exists"),
        -22 => (ErrorKind::Rejected, "invalid request"),
        -62 | -110 => (ErrorKind::Timeout, "the request timed out"),
        -71 => (ErrorKind::Protocol, "protocol error"),
        -93 => (ErrorKind::Rejected, "the protocol or feature set is not supported"),
        -95 => (ErrorKind::Rejected, "the operation is not supported"),
        -107 | -111 => (ErrorKind::Unavailable, "it is not connected to the cluster"),
        -202 => (
            ErrorKind::Rejected,
            "this node has no quorum, so only options and nodes can be changed",
        ),
        -203 => (ErrorKind::Rejected, "the result would not conform to the schema"),
        -204 => (ErrorKind::Rejected, "the configuration cannot be upgraded to a newer schema"),
        -205 => (ErrorKind::Rejected, "the update is older than the current configuration"),
        -206 => (ErrorKind::Rejected, "the patch does not apply"),
        -207 => (ErrorKind::Rejected, "the update does not match its digest"),
        -210 => (ErrorKind::Failed, "the configuration could not be saved to disk"),
        -211 => (ErrorKind::Rejected, "the schema is already the latest"),
        -212 => (ErrorKind::Failed, "the local copy of the configuration is corrupt"),
        _ => return (ErrorKind::Rejected, None),
    };
    (kind, Some(text))
}
