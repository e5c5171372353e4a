//! The directory of a connection, with the files that it shares with its client.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use cluster_types::log;
use rustix::process::{Pid, test_kill_process};

use crate::Credentials;

/// Under which every connection gets a directory of its own.
const DIRECTORIES: &str = "/dev/shm";

/// Removes itself with all that is in it.
#[derive(Debug)]
pub(super) struct Directory(PathBuf);

impl Directory {
    /// Creates a directory with an unpredictable name for one client connection. `number` is the connection's file
    /// descriptor.
    pub fn new(client: Credentials, number: i32) -> io::Result<Directory> {
        let own = std::process::id();
        loop {
            let random: String = std::iter::repeat_with(fastrand::alphanumeric).take(6).collect();
            let name = format!("qb-{own}-{}-{number}-{random}", client.pid);
            let path = Path::new(DIRECTORIES).join(name);
            match DirBuilder::new().mode(0o700).create(&path) {
                Ok(()) => return Ok(Directory(path)),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// The path of the named file in the connection's directory, as a string for the handshake answer.
    pub fn file(&self, name: &str) -> String {
        format!("{}/{name}", self.0.display())
    }

    /// Gives the client access to the directory.
    pub fn give_to(&self, client: Credentials) -> io::Result<()> {
        if may_give() && client.uid != 0 {
            std::os::unix::fs::chown(&self.0, Some(client.uid), Some(client.gid))?;
        }
        std::fs::set_permissions(&self.0, std::fs::Permissions::from_mode(0o770))
    }
}

/// Removes the directories of servers that were killed: the memory of their clients' rings is in them. Clients that
/// have opened their rings keep them, should a server be in another process namespace and not be seen here.
pub(super) fn clear() {
    let Ok(entries) = std::fs::read_dir(DIRECTORIES) else { return };
    for entry in entries.flatten() {
        if server(&entry.file_name().to_string_lossy()).is_some_and(has_ended)
            && let Err(error) = std::fs::remove_dir_all(entry.path())
        {
            log::warn!(
                "ipc: failed to remove stale shared-memory directory {}: {error}",
                entry.path().display()
            );
        }
    }
}

/// The process whose directory has this name.
fn server(name: &str) -> Option<Pid> {
    let number = name.strip_prefix("qb-")?.split('-').next()?;
    Pid::from_raw(number.parse().ok()?)
}

fn has_ended(process: Pid) -> bool {
    test_kill_process(process) == Err(rustix::io::Errno::SRCH)
}

/// Whether files can be given to other users.
pub(super) fn may_give() -> bool {
    rustix::process::geteuid().is_root()
}

impl Drop for Directory {
    /// The client may have been first.
    fn drop(&mut self) {
        match std::fs::remove_dir_all(&self.0) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                log::warn!(
                    "ipc: failed to remove shared-memory directory {}: {error}",
                    self.0.display()
                );
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_killed_server_has_left_is_removed_and_nothing_else() {
        let mut ended = std::process::Command::new("true").spawn().unwrap();
        ended.wait().unwrap();
        let directory = |server: u32| {
            let path = Path::new(DIRECTORIES).join(format!("qb-{server}-1-2-{}", ended.id()));
            std::fs::create_dir(&path).unwrap();
            std::fs::write(path.join("qb-request-cpg-data"), "x").unwrap();
            path
        };
        let (left, own) = (directory(ended.id()), directory(std::process::id()));
        clear();
        assert!(!left.exists() && own.exists());
        std::fs::remove_dir_all(own).unwrap();
        assert_eq!(server("qb-x-1"), None);
        assert_eq!(server("sem.other"), None);
    }
}
