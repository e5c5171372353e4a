//! A node that waits for a disk to read its own program, or for memory that was swapped out, is as good as dead
//! to the others. So its processes lock their memory.
//!
//! What a process has touched stays, stacks and heap included. The text that it has not touched yet is kept by
//! messaging alone: all run the same file, whose pages they share, and none of them outlives messaging for
//! long. So the program is in memory once, and does not count as resident in every process.

use std::io;

use rustix::mm::{MlockAllFlags, mlockall};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// What a process keeps in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hold {
    /// What it has used.
    Used,
    /// The whole program, too.
    Program,
}

/// Locks the memory of this process. To be called before it has threads, whose stacks would be resident whole.
///
/// Processes that it makes do not inherit it.
///
/// # Errors
/// When it may not, or only up to a limit: beyond that it would get no memory any more.
pub(crate) fn hold(what: Hold) -> io::Result<()> {
    let limit = getrlimit(Resource::Memlock);
    if limit.current.is_none() {
        return lock(what);
    }
    // With a limit of zero the system says whether the limit counts for this process at all.
    setrlimit(Resource::Memlock, Rlimit { current: Some(0), ..limit })?;
    let locked = lock(what);
    setrlimit(Resource::Memlock, limit)?;
    locked
}

fn lock(what: Hold) -> io::Result<()> {
    let later = MlockAllFlags::FUTURE | MlockAllFlags::ONFAULT;
    match what {
        Hold::Used => mlockall(MlockAllFlags::CURRENT | later)?,
        Hold::Program => {
            mlockall(MlockAllFlags::CURRENT)?;
            mlockall(later)?;
        }
    }
    Ok(())
}

/// Says that it did not work; one process does so for all of a node.
pub(crate) fn tell(held: io::Result<()>, for_all: bool) {
    match held {
        Err(error) if for_all => log::warn!(
            "this node may have to wait for a slow disk: its memory is not locked: {error}"
        ),
        Err(error) => log::debug!("memory is not locked: {error}"),
        Ok(()) => {}
    }
}
