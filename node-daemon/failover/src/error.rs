//! The errors of a failover daemon.

/// Why a daemon failed to start or cannot continue. The process must then exit; the other nodes will fence this one.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The CIB is invalid, does not match the cluster's nodes, or uses a feature that only the full `node-daemon`
    /// supports.
    #[error("cannot use the CIB: {0}")]
    Cib(String),
    /// The configuration of fence devices or topology is invalid.
    #[error(transparent)]
    Fencing(#[from] fencing::fencer::ConfigurationError),
    /// The name of a node or fence device is not valid for the fencer.
    #[error(transparent)]
    Name(#[from] fencing::name::NameError),
    /// The cluster member failed to start or cannot continue.
    #[error(transparent)]
    Member(#[from] cluster_member::Error),
    /// The durable log cannot be opened or written.
    #[error(transparent)]
    Log(#[from] cluster_member::durable::Error),
    /// A result or action could not be recorded, or this node was removed.
    #[error(transparent)]
    Request(#[from] cluster_member::durable::RequestError),
    /// A manually created action has an invalid name or parameter.
    #[error("invalid action: {0}")]
    Order(String),
    /// The executor refused to queue a resource operation.
    #[error(transparent)]
    Executor(#[from] lrm::executor::ExecuteError),
    /// A system call failed.
    #[error(transparent)]
    System(#[from] std::io::Error),
    /// The watchdog cannot be armed, fed or disarmed, or its timeout is unsuitable.
    #[error(transparent)]
    Watchdog(#[from] fencing::watchdog::WatchdogError),
}

/// Why a change of the configuration or the nodes was refused. The daemon goes on as before.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigureError {
    /// The CIB is invalid or uses a feature that only the full `node-daemon` supports, or the named resource does not
    /// exist.
    #[error("invalid change: {0}")]
    Invalid(String),
    /// Another change to the configuration was committed first.
    #[error("the configuration has changed in the meantime")]
    Conflict,
    /// A node can be removed, renamed or replaced only once it has shut down cleanly or been fenced.
    #[error(
        "node {0} may still be running resources; shut it down cleanly, or wait until it is fenced"
    )]
    NodeInUse(String),
}
