//! A fence agent written in Rust.

use crate::{Context, Failure};

/// A fence agent in your program; see [`Builder::fence_device`](crate::Builder::fence_device).
///
/// `target` is the name of a node, or its entry in the device's `pcmk_host_map`. With `pcmk_host_argument`, that entry
/// is in the named parameter instead. The context has the device's id and parameters.
///
/// Without a `pcmk_host_list` or a map, the device is asked to fence any node.
///
/// Each call has a thread of its own, so it may block. An error, a panic or a timeout is a failure, and the cluster
/// tries again. A call that has timed out cannot be interrupted; until it returns, calls for the same target fail.
pub trait FenceDevice: Send + Sync + 'static {
    /// Switches a node off. **Return `Ok` only once the node is off**, because its resources then start elsewhere. It
    /// must succeed if the node is already off.
    fn off(&self, target: &str, context: &Context) -> Result<(), Failure>;

    /// Switches a node off and on again. This is the cluster's default action; unless you implement it, the node
    /// stays off.
    fn reboot(&self, target: &str, context: &Context) -> Result<(), Failure> {
        self.off(target, context)
    }

    /// Switches a node on. Unfencing needs it, and so does a reboot by several devices together.
    fn on(&self, target: &str, context: &Context) -> Result<(), Failure> {
        Err(format!("{} cannot switch {target} on", context.resource()).into())
    }

    /// Checks that the device can be reached. Called at its start, and at the interval of its monitor.
    fn monitor(&self, context: &Context) -> Result<(), Failure> {
        let _ = context;
        Ok(())
    }
}
