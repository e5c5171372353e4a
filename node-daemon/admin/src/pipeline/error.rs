use cib_model::settings::EditError;
use cluster_client::cib::CibError;
use cluster_configuration::program;

/// Why an operation on a resource or node failed. The last four variants report what became of a change; the others
/// occur alone only if no change was acknowledged.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum Error {
    #[error("there is no {kind} named {name}{}", .nearest.as_ref().map(|it| format!("; did you mean {it}?")).unwrap_or_default())]
    Unknown { kind: &'static str, name: String, nearest: Option<String> },
    #[error("{0} is a node, not a resource; name the resource first, or see `{p} node --help`", p = program::name())]
    IsNode(String),
    #[error("{0} is a resource, not a node; see `{p} resource --help`", p = program::name())]
    IsResource(String),
    #[error("{name} is part of {whole}; name that instead")]
    Part { name: String, whole: String },
    #[error("{0} has no members or instances")]
    Empty(String),
    #[error("{resource} is not running{}", .node.as_ref().map(|it| format!(" on {it}")).unwrap_or_default())]
    NotRunning { resource: String, node: Option<String> },
    #[error("{0} has no single instance or primary to move; to empty a node, use `{p} node standby`", p = program::name())]
    NotMovable(String),
    #[error(
        "{resource} would not stay on {node}: {reason}. Raise its resource-stickiness above that preference, or pass --pin to keep a constraint"
    )]
    WouldReturn { resource: String, node: String, reason: String },
    #[error("{0}. Nothing was changed; --force accepts that")]
    Replication(String),
    #[error("{0} is the local node; run this command on another one")]
    LocalNode(String),
    #[error("{0} is a member, or answers on the network, so it is not down")]
    NotDown(String),
    #[error("this partition has no quorum, and resources may be running on {}; power off and name all absent nodes", .0.join(", "))]
    Unconfirmed(Vec<String>),
    #[error(
        "this partition cannot have quorum without the quorum device, which does not vote for it; restore the arbiter first"
    )]
    NeedsArbiter,
    #[error("ACLs hide part of the CIB from this user, so the effects cannot be predicted")]
    Hidden,
    #[error("the configuration keeps changing; try again")]
    Outdated,
    #[error("not confirmed (--yes skips the question)")]
    NotConfirmed,
    /// The forecast does not reach the goal.
    #[error("{subject} would not be {wanted}: {reason}")]
    Impossible { subject: String, wanted: String, reason: String },
    /// The cluster has nothing left to try.
    #[error("{subject} is not {wanted}: {reason}")]
    Failed { subject: String, wanted: String, reason: String },
    #[error("timed out waiting for {0}")]
    TimedOut(String),
    #[error("interrupted")]
    Interrupted,
    #[error(transparent)]
    Client(#[from] cluster_client::Error),
    #[error(transparent)]
    Policy(#[from] cluster_policy::Error),
    /// A step that only one command has. It is refused if it has certainly changed nothing.
    #[error("{cause}")]
    Step { cause: Box<dyn std::error::Error + Send + Sync>, is_refused: bool },
    #[error(transparent)]
    Forecast(#[from] policy_engine::forecast::Error),
    #[error(transparent)]
    Control(#[from] cluster_client::control::Error),
    #[error("the quorum service refused: {}", .0.reason)]
    Quorum(cluster_client::control::Refused),
    #[error("{0}. The request stays in effect, and the cluster keeps acting on it; see `{p} status`", p = program::name())]
    InEffect(Box<Error>),
    #[error("{cause}. The temporary constraint was removed, so the cluster runs {resource} wherever it can; see `{p} status`", p = program::name())]
    Undone { cause: Box<Error>, resource: String },
    #[error("failed to remove the temporary constraint: {cause}. {resource} may be stopped until that expires at {end}, or until `{p} resource clear {resource}`", p = program::name())]
    NotUndone { cause: Box<Error>, resource: String, end: String },
    #[error("{resource} has moved to {node}, but would not stay: {reason}. To avoid a second outage, it is pinned there until `{p} resource clear {resource}`", p = program::name())]
    Pinned { resource: String, node: String, reason: String },
}

impl From<CibError> for Error {
    fn from(error: CibError) -> Error {
        Error::Client(error.into())
    }
}

impl From<EditError> for Error {
    fn from(error: EditError) -> Error {
        let (subject, wanted) = ("the change".to_owned(), "in force".to_owned());
        Error::Impossible { subject, wanted, reason: error.to_string() }
    }
}

impl Error {
    /// The error without what became of the change.
    pub fn cause(&self) -> &Error {
        match self {
            Error::InEffect(cause)
            | Error::Undone { cause, .. }
            | Error::NotUndone { cause, .. } => cause,
            other => other,
        }
    }
}
