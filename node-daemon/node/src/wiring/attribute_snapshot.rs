//! The file from which a restarted attribute manager recovers its node's values.

use std::path::{Path, PathBuf};
use std::{fs, io};

use cib_model::Document;
use cluster_subsystems::attributes::Attributes;
use cluster_types::files::AtomicFile;
use cluster_types::log;

use super::NodeSettings;

fn path(node: &NodeSettings) -> PathBuf {
    cluster_configuration::directories::runtime(&node.state, &node.ipc).join("attributes.snapshot")
}

/// A node that starts has no transient attributes.
pub fn discard(node: &NodeSettings) {
    remove(&path(node));
}

/// The node's attribute manager, with the values that its predecessor saved.
pub(super) fn manager(node: &NodeSettings) -> Attributes {
    let path = path(node);
    let previous = fs::read(&path).ok().and_then(|bytes| Document::parse_bytes(&bytes).ok());
    let mut has_failed = false;
    Attributes::new(node.id, &node.name).with_snapshots(previous.as_ref(), move |snapshot| {
        let result = write(&path, snapshot.root().to_xml_compact().as_bytes());
        if let Err(error) = &result
            && !has_failed
        {
            log::warn!(
                "attributes: failed to write {}: {error}; a restart of this subsystem loses the node's attributes",
                path.display()
            );
            // An outdated snapshot would bring back old values.
            remove(&path);
        }
        has_failed = result.is_err();
    })
}

/// Not synced: the file has to outlive a process, not the host.
pub(super) fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    AtomicFile::new(path).no_sync().write(bytes)
}

pub(super) fn remove(path: &Path) {
    if let Err(error) = fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        log::error!("failed to remove {}: {error}; old values may come back", path.display());
    }
}
