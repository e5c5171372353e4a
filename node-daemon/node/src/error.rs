//! The errors of an embedded node.

/// Why a node has not started, has ended, or has not carried out a request. Each text names the cause.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, serde::Serialize)]
#[serde(tag = "error", content = "cause", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Error {
    /// The settings are invalid, or do not suit this host.
    #[error("invalid settings: {0}")]
    Settings(String),
    /// The policy is invalid, or the cluster has refused it.
    #[error("the policy was not applied: {0}")]
    Policy(String),
    /// The node could not start, or has ended without a clean shutdown.
    #[error("the node has failed: {0}")]
    Failed(String),
    /// The node was killed, by [`Node::kill`](crate::Node::kill) or at the timeout of
    /// [`Node::shutdown`](crate::Node::shutdown).
    #[error("the node was killed before it had shut down")]
    Killed,
    /// A request has failed. The text says if a part of it is in effect.
    #[error("{0}")]
    Request(String),
}

impl Error {
    pub(crate) fn settings(cause: impl ToString) -> Error {
        Error::Settings(cause.to_string())
    }

    pub(crate) fn policy(cause: impl ToString) -> Error {
        Error::Policy(cause.to_string())
    }

    pub(crate) fn failed(cause: impl ToString) -> Error {
        Error::Failed(cause.to_string())
    }

    pub(crate) fn request(cause: impl ToString) -> Error {
        Error::Request(cause.to_string())
    }
}
