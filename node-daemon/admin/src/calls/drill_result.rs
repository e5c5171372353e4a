//! Stores the result on a node, where `page` and `drill --last` read it.

use std::fs::{self, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cib_model::{Document, acl};
use cluster_configuration::directories;
use cluster_policy::drill::MAX_REPORT;
use cluster_types::files::{AtomicFile, FileError};
use rustix::fs::OFlags;
use serde::{Deserialize, Serialize};

use crate::calls::{Call, Here};

const DIRECTORY: &str = "drill";
const FILE: &str = "last.json";
/// Escaping may double it, and it must still fit into a call.
const PIECE_BYTES: usize = 96 << 10;
/// After this time, an incomplete file belongs to a drill that was interrupted.
const ABANDONED: Duration = Duration::from_secs(3600);

/// The file with the last result on the node that has this state directory.
pub fn last_result(state: &Path) -> PathBuf {
    directories::existing(state, DIRECTORY).join(FILE)
}

/// Makes the stored result private if `cib` enables ACLs, since it may date from before that.
pub fn apply_acls(state: &Path, cib: &Document) -> io::Result<()> {
    if !acl::is_enabled(cib, cluster_client::now()) {
        return Ok(());
    }
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
    match OpenOptions::new().read(true).custom_flags(flags).open(last_result(state)) {
        Ok(file) if file.metadata()?.mode() & 0o077 != 0 => {
            file.set_permissions(Permissions::from_mode(0o600))
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// A piece of a report's JSON. The last one replaces the stored report.
#[derive(Serialize, Deserialize)]
pub struct StorePiece {
    /// Distinguishes drills that run at the same time.
    run: u64,
    offset: u64,
    text: String,
    is_last: bool,
    /// ACLs are enabled, so the group of the directory may not see every resource.
    is_private: bool,
}

pub fn pieces(json: &str, is_private: bool) -> Vec<StorePiece> {
    let (run, mut start, mut pieces) = (fastrand::u64(..), 0, Vec::new());
    while start < json.len() {
        let end = (start + PIECE_BYTES..json.len()).find(|at| json.is_char_boundary(*at));
        let text = json[start..end.unwrap_or(json.len())].to_owned();
        let offset = start as u64;
        start += text.len();
        pieces.push(StorePiece { run, offset, text, is_last: end.is_none(), is_private });
    }
    pieces
}

impl Call for StorePiece {
    const NAME: &'static str = "drill-store";
    type Answer = ();
    type Error = FileError;

    fn answer(self, here: &Here) -> Result<(), FileError> {
        let directory = directories::directory(&here.state, DIRECTORY);
        self.write(&directory).map_err(FileError::at(&directory))
    }
}

impl StorePiece {
    fn write(&self, directory: &Path) -> io::Result<()> {
        if self.offset > MAX_REPORT {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        fs::create_dir_all(directory)?;
        let path = directory.join(format!("{:016x}.new", self.run));
        // The directory may belong to the cluster's user, whose links root must not follow.
        let file = OpenOptions::new()
            .write(true)
            .create_new(self.offset == 0)
            .mode(0o600)
            .custom_flags(OFlags::NOFOLLOW.bits().cast_signed())
            .open(&path)?;
        file.write_all_at(self.text.as_bytes(), self.offset)?;
        if self.is_last {
            let owner = directory.metadata()?;
            fchown(&file, Some(owner.uid()), None)?;
            file.set_permissions(Permissions::from_mode(if self.is_private {
                0o600
            } else {
                0o644
            }))?;
            file.sync_all()?;
            AtomicFile::new(&directory.join(FILE)).create_with(|new| fs::hard_link(&path, new))?;
            fs::remove_file(path)?;
            remove_abandoned(directory)?;
        }
        Ok(())
    }
}

fn remove_abandoned(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)?.flatten() {
        let age =
            entry.metadata().and_then(|it| it.modified()).ok().and_then(|at| at.elapsed().ok());
        if entry.path().extension().is_some_and(|it| it == "new") && age > Some(ABANDONED) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_report_replaces_the_last_one_only_when_complete() {
        let directory = tempfile::tempdir().unwrap();
        let stored = || fs::read_to_string(directory.path().join(FILE)).unwrap();
        pieces("old", false)[0].write(directory.path()).unwrap();
        let large = "aé".repeat(PIECE_BYTES / 2 + 1).replacen('a', "aaa", 1);
        let [first, last] = &pieces(&large, true)[..] else { panic!("two pieces") };
        first.write(directory.path()).unwrap();
        assert_eq!(stored(), "old");
        last.write(directory.path()).unwrap();
        assert!(stored() == large);
        assert_eq!(directory.path().join(FILE).metadata().unwrap().mode() & 0o777, 0o600);
    }
}
