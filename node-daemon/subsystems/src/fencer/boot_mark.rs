//! Records whether this node has started a resource since it booted or shut down cleanly. Under watchdog fencing, having
//! had quorum counts too.
//!
//! Resources can outlive the subsystems that started them. A restarted subsystem must know that other nodes may rely on
//! this node self-fencing, and must not treat it as freshly booted.

use std::path::{Path, PathBuf};
use std::{fs, io};

use cluster_types::files::AtomicFile;
use cluster_types::log;

/// Names the boot of a machine.
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// A marker file with the id of the boot during which resources were started. A reboot invalidates it.
#[derive(Debug, Clone)]
pub struct BootMark {
    path: PathBuf,
    boot: String,
}

impl BootMark {
    /// The marker in `directory`, which should be on a file system that never blocks on a disk, such as tmpfs.
    pub fn of(directory: &Path) -> BootMark {
        let boot = fs::read_to_string(BOOT_ID).unwrap_or_default();
        BootMark { path: directory.join("services-started"), boot }
    }

    /// Whether resources were started during this boot, and so may be running on this node.
    pub fn is_set(&self) -> bool {
        fs::read_to_string(&self.path).is_ok_and(|boot| boot == self.boot)
    }

    /// Sets the marker. Call it before starting a resource.
    pub fn set(&self) {
        if !self.is_set()
            && let Err(error) = AtomicFile::new(&self.path).no_sync().write(self.boot.as_bytes())
        {
            log::error!(
                "fencer: failed to write {}: {error}; a restarted fencer will not know that resources may be running here",
                self.path.display()
            );
        }
    }

    /// Removes the marker after the node has stopped its resources and shut down cleanly.
    pub fn clear(&self) {
        if let Err(error) = fs::remove_file(&self.path)
            && error.kind() != io::ErrorKind::NotFound
        {
            log::error!(
                "fencer: failed to remove {} after a clean shutdown: {error}",
                self.path.display()
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_holds_until_an_orderly_stop_or_the_next_boot() {
        let scratch = tempfile::tempdir().unwrap();
        let mark = BootMark::of(scratch.path());
        assert!(!mark.is_set());
        mark.set();
        assert!(BootMark::of(scratch.path()).is_set());
        let next_boot = BootMark { boot: "another".to_owned(), ..mark.clone() };
        assert!(!next_boot.is_set());
        mark.clear();
        mark.clear();
        assert!(!mark.is_set());
    }
}
