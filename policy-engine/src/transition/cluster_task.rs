//! The tasks of cluster actions ([`ActionKind::Cluster`]), such as fencing and shutdown.

use super::{ActionKind, GraphAction};
use serde::{Deserialize, Serialize};
use std::fmt;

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

impl ClusterTask {
    /// The name of the task in a transition graph.
    pub fn name(self) -> &'static str {
        match self {
            ClusterTask::Fence(_) => "stonith",
            ClusterTask::ShutDown => "do_shutdown",
            ClusterTask::ClearFailures => "clear_failcount",
            ClusterTask::DeleteHistory => "lrm_delete",
        }
    }
}

impl fmt::Display for ClusterTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FenceTask {
    /// The name of the fence agent's action.
    pub fn name(self) -> &'static str {
        match self {
            FenceTask::Reboot => "reboot",
            FenceTask::Off => "off",
            FenceTask::On => "on",
        }
    }

    pub(crate) fn parse(name: &str) -> Option<FenceTask> {
        match name {
            "reboot" => Some(FenceTask::Reboot),
            "off" | "poweroff" => Some(FenceTask::Off),
            "on" => Some(FenceTask::On),
            _ => None,
        }
    }
}

impl fmt::Display for FenceTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl GraphAction {
    /// The task of a cluster action; `None` for other kinds and for unknown names.
    pub fn cluster_task(&self) -> Option<ClusterTask> {
        if self.head.kind != ActionKind::Cluster {
            return None;
        }
        Some(match (&*self.head.operation, self.attributes.get("CRM_meta_stonith_action")) {
            ("stonith", Some(action)) => ClusterTask::Fence(FenceTask::parse(action)?),
            ("do_shutdown", _) => ClusterTask::ShutDown,
            ("clear_failcount", _) => ClusterTask::ClearFailures,
            ("lrm_delete", _) => ClusterTask::DeleteHistory,
            _ => return None,
        })
    }
}
