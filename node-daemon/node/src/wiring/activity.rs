//! Whether something is active on this host that the other nodes may take over once they count it as reset.

use std::path::Path;

use cluster_configuration::directories;

use super::NodeSettings;
use super::ring::ClaimsFile;

/// It reads only files in memory, so it never blocks.
pub(crate) struct Activity(ClaimsFile);

impl Activity {
    pub fn of(node: &NodeSettings) -> Activity {
        Activity::in_directory(&directories::runtime(&node.state, &node.ipc))
    }

    pub fn in_directory(directory: &Path) -> Activity {
        Activity(ClaimsFile::in_directory(directory))
    }

    /// A claim covers each resource that was started or found running here, until it has stopped.
    pub fn is_any(&self) -> bool {
        self.0.may_hold_any() || uses_dlm()
    }
}

/// DLM relies on fencing, whether or not the cluster has started it.
fn uses_dlm() -> bool {
    Path::new("/sys/kernel/config/dlm/cluster").exists()
        || Path::new("/sys/kernel/dlm")
            .read_dir()
            .is_ok_and(|mut lockspaces| lockspaces.next().is_some())
}
