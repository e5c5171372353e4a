//! Memory locking. A node that blocks on paging in its executable or swapped memory looks dead to its peers, so its
//! processes lock their memory.
//!
//! Each process locks the pages that it has touched, including stacks and heap. Only messaging also locks the untouched
//! program text: all processes share the pages of one executable, and none outlives messaging for long. The binary is
//! therefore in memory once and does not count as resident in every process.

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
            "failed to lock memory: {error}; the node may stall on page faults if the disk is slow"
        ),
        Err(error) => log::debug!("failed to lock memory: {error}"),
        Ok(()) => {}
    }
}
