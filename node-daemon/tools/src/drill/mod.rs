//! `drill`: checks whether failover would work, without moving anything.

use std::path::{Path, PathBuf};

use cluster_configuration::directories;

/// The file with the last result on the node that has this state directory.
pub(crate) fn last_result(state: &Path) -> PathBuf {
    directories::existing(state, "drill").join("last.json")
}
