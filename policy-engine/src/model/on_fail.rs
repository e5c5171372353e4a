//! The values of `on-fail`.

/// How a failure is handled, from the mildest to the most severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(crate) enum OnFail {
    /// Treat the failure as a success.
    #[default]
    Ignore,
    /// Demote the resource, without a full restart.
    Demote,
    /// Stop and start again, perhaps elsewhere.
    Restart,
    /// Fence the remote node, if fencing is enabled, and connect to it again.
    ResetRemote,
    /// Restart the container or VM resource that the failed resource runs in.
    RestartContainer,
    /// Keep the resource off the node.
    Ban,
    /// Perform no further actions on the resource until an administrator intervenes.
    Block,
    /// Stop and do not start again.
    Stop,
    /// Move all resources off the node.
    Standby,
    /// Fence the node.
    Fence,
}
