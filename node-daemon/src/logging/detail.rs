//! Pacemaker's detail log file, which `crm report`, `crm history` and administrators read.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::Path;

use nix::libc::{O_NOFOLLOW, O_NONBLOCK};

/// The classic daemon that does the work of a subsystem; none for what corosync does.
pub(super) fn daemon(subsystem: &str) -> Option<&'static str> {
    Some(match subsystem {
        "CIB" => "pacemaker-based",
        "ATTRIBUTES" => "pacemaker-attrd",
        "EXECUTOR" => "pacemaker-execd",
        "FENCER" => "pacemaker-fenced",
        "SCHEDULER" => "pacemaker-schedulerd",
        "CONTROLLER" => "pacemaker-controld",
        _ => return None,
    })
}

/// Others than root may write to the directory, so no link is followed. A new file belongs to the directory's owner, as
/// whom it is rotated.
pub(super) fn open(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.append(true).mode(0o660).custom_flags(O_NOFOLLOW | O_NONBLOCK);
    // With `create_new`, it would wait while the file system is frozen.
    if let Ok(file) = options.open(path) {
        return Ok(file);
    }
    let file = match options.clone().create_new(true).open(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return options.open(path),
        created => created?,
    };
    if let Some(Ok(directory)) = path.parent().map(fs::metadata) {
        let _ = fchown(&file, Some(directory.uid()), Some(directory.gid())); // only root may
    }
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    #[test]
    fn the_file_is_continued_and_a_link_in_its_place_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let [log, link] = ["log", "link"].map(|name| directory.path().join(name));
        for line in ["one", "two"] {
            writeln!(open(&log).unwrap(), "{line}").unwrap();
        }
        assert_eq!(fs::read_to_string(&log).unwrap(), "one\ntwo\n");
        std::os::unix::fs::symlink(&log, &link).unwrap();
        assert!(open(&link).is_err());
    }
}
