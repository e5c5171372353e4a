//! The files from which a restarted controller recovers the definitions of active resources, one for each.

use std::fs;
use std::path::PathBuf;

use cluster_controller::Controller;
use cluster_subsystems::transport::make_private;
use cluster_types::log;

use super::NodeSettings;
use super::attribute_snapshot::{remove, write};

fn directory(node: &NodeSettings) -> PathBuf {
    cluster_configuration::directories::runtime(&node.state, &node.ipc).join("definitions")
}

fn files(node: &NodeSettings) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(directory(node)).into_iter().flatten().flatten().map(|entry| entry.path())
}

/// While the node was out of the cluster, others may have taken over its remote nodes. Its own resources may still run.
pub fn discard_remote(node: &NodeSettings) {
    let is_own = |path: &PathBuf| path.to_string_lossy().ends_with("@.v1");
    files(node).filter(|path| !is_own(path)).for_each(|path| remove(&path));
}

pub(super) fn restore(controller: Controller, node: &NodeSettings) -> Controller {
    let complete = files(node).filter(|path| path.extension().is_some_and(|it| it == "v1"));
    let records: Vec<_> = complete.filter_map(|path| fs::read(path).ok()).collect();
    let directory = directory(node);
    controller.with_definitions(&records, move |name, record| {
        let path = directory.join(format!("{}.v1", name.replace('/', "%")));
        let Some(record) = record else { return remove(&path) };
        if let Err(error) = make_private(&directory).and_then(|()| write(&path, record)) {
            log::warn!(
                "controller: failed to write {}: {error}; a restarted controller will stop the resource with its configured parameters",
                path.display()
            );
            remove(&path);
        }
    })
}
