//! Why a daemon cannot start or go on.

/// Why a daemon cannot start or go on. After one, end the process: the others will fence the node.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The CIB is invalid, does not match the cluster, or asks for what only `node-daemon` does.
    #[error("the CIB: {0}")]
    Cib(String),
    /// Fence devices or topology cannot work.
    #[error(transparent)]
    Fencing(#[from] fencing::fencer::ConfigurationError),
    /// A node or a fence device has a name that the fencer does not take.
    #[error(transparent)]
    Name(#[from] fencing::name::NameError),
    /// The member cannot start or go on.
    #[error(transparent)]
    Member(#[from] cluster_member::Error),
    /// An operation was not queued.
    #[error(transparent)]
    Executor(#[from] lrm::executor::ExecuteError),
    /// A system call failed.
    #[error(transparent)]
    System(#[from] std::io::Error),
}
