//! The values of `on-fail`.

/// How a failure is handled, from the mildest to the most severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum OnFail {
    /// Treat the failure as a success.
    #[default]
    Ignore,
    /// Demote the resource, without a full restart.
    Demote,
    /// Stop and start again, perhaps elsewhere.
    Restart,
    /// Fence the remote node, if fencing is enabled, and connect to it again.
    ResetRemote,
    /// Restart the resource's launcher.
    RestartContainer,
    /// Keep the resource off the node.
    Ban,
    /// Do nothing more with the resource until a person steps in.
    Block,
    /// Stop and do not start again.
    Stop,
    /// Move all resources off the node.
    Standby,
    /// Fence the node.
    Fence,
}
