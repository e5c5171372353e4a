//! The tasks of cluster actions ([`ActionKind::Cluster`]), such as fencing and shutdown.

use super::{ActionKind, GraphAction};
use serde::{Deserialize, Serialize};

/// A task for the controller or the fencer. Node and resource are those of the [`GraphAction`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ClusterTask {
    /// `stonith`: fence or unfence the node.
    Fence(FenceTask),
    /// `do_shutdown`: the node has stopped all its resources and may leave the cluster.
    ShutDown,
    /// `clear_failcount`: clear the resource's fail count on the node.
    ClearFailures,
    /// `lrm_delete`: delete the resource's history on the node.
    DeleteHistory,
}

/// The fencing action to perform on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceTask {
    /// Power the node off and on again.
    Reboot,
    /// Power the node off.
    Off,
    /// Unfence the node.
    On,
}

impl GraphAction {
    /// The task of a cluster action; `None` for other kinds and for unknown names.
    pub fn cluster_task(&self) -> Option<ClusterTask> {
        if self.head.kind != ActionKind::Cluster {
            return None;
        }
        Some(match (&*self.head.operation, self.attributes.get("CRM_meta_stonith_action")) {
            ("stonith", Some("reboot")) => ClusterTask::Fence(FenceTask::Reboot),
            ("stonith", Some("off" | "poweroff")) => ClusterTask::Fence(FenceTask::Off),
            ("stonith", Some("on")) => ClusterTask::Fence(FenceTask::On),
            ("do_shutdown", _) => ClusterTask::ShutDown,
            ("clear_failcount", _) => ClusterTask::ClearFailures,
            ("lrm_delete", _) => ClusterTask::DeleteHistory,
            _ => return None,
        })
    }
}
