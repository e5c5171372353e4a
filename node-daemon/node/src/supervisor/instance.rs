//! File locks that allow one supervisor per state directory and detect subsystems left by a previous one.
//!
//! The kernel releases a lock however its holder exits.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use cluster_types::log;
use rustix::fs::{FlockOperation, flock};
use rustix::process::Pid;

/// Locked by the supervisor, whose number is in it.
const SUPERVISOR: &str = "supervisor.lock";
/// Locked by messaging where that is a daemon of its own, whose number is in it.
const MESSAGING: &str = "messaging.lock";
/// Locked by all subsystems together.
const SUBSYSTEMS: &str = "subsystems.lock";
/// How long subsystems of a dead supervisor may take to end.
const WAIT_LIMIT: Duration = Duration::from_secs(10);
/// How often to look.
const PAUSE: Duration = Duration::from_millis(5);

fn open(state: &Path, name: &str) -> io::Result<File> {
    let path = state.join(name);
    // What is there can be locked on a file system that has become read-only, too.
    let opened = OpenOptions::new().create(true).append(true).open(&path);
    let opened = opened.or_else(|error| match error.kind() {
        io::ErrorKind::ReadOnlyFilesystem => File::open(&path),
        _ => Err(error),
    });
    opened.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
}

/// Whether the lock can be had now.
fn try_lock(file: &File, operation: FlockOperation) -> io::Result<bool> {
    match flock(file, operation) {
        Ok(()) => Ok(true),
        Err(rustix::io::Errno::WOULDBLOCK) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Held for as long as a node runs.
#[derive(Debug)]
pub struct Instance {
    _lock: File,
}

impl Instance {
    /// Takes the supervisor lock of a state directory. Also returns whether subsystems of a previous supervisor are
    /// running.
    ///
    /// # Errors
    /// [`io::ErrorKind::AddrInUse`] when another supervisor holds the lock.
    pub fn claim(state: &Path) -> io::Result<(Instance, bool)> {
        let instance = Instance::lock(state, SUPERVISOR)?;
        let running =
            !try_lock(&open(state, SUBSYSTEMS)?, FlockOperation::NonBlockingLockExclusive)?;
        Ok((instance, running))
    }

    /// Becomes the only messaging daemon of a state directory.
    ///
    /// # Errors
    /// [`io::ErrorKind::AddrInUse`] when another one is there.
    pub fn claim_messaging(state: &Path) -> io::Result<Instance> {
        Instance::lock(state, MESSAGING)
    }

    fn lock(state: &Path, name: &str) -> io::Result<Instance> {
        let mut lock = open(state, name)?;
        // `holder` takes a shared lock for a moment; an instance has an exclusive one.
        while !try_lock(&lock, FlockOperation::NonBlockingLockExclusive)? {
            if !try_lock(&open(state, name)?, FlockOperation::NonBlockingLockShared)? {
                return Err(in_use(state));
            }
            thread::sleep(PAUSE);
        }
        lock.set_len(0)?;
        if let Err(error) = write!(lock, "{}", std::process::id()) {
            log::error!("failed to write {name}: {error}; other processes cannot signal this one");
        }
        Ok(Instance { _lock: lock })
    }

    /// Waits for the subsystems of a previous supervisor to exit, which they do once messaging is gone.
    ///
    /// # Errors
    /// [`io::ErrorKind::AddrInUse`] when they are still running after the timeout.
    pub fn wait_for_subsystems(&self, state: &Path) -> io::Result<()> {
        let subsystems = open(state, SUBSYSTEMS)?;
        let end = Instant::now() + WAIT_LIMIT;
        while !try_lock(&subsystems, FlockOperation::NonBlockingLockExclusive)? {
            if Instant::now() > end {
                let text = format!(
                    "subsystems of a previous instance with state directory {} are still running",
                    state.display()
                );
                return Err(io::Error::new(io::ErrorKind::AddrInUse, text));
            }
            thread::sleep(PAUSE);
        }
        Ok(())
    }
}

/// The supervisor of a state directory.
///
/// # Errors
/// [`io::ErrorKind::NotFound`] when there is none.
pub fn supervisor(state: &Path) -> io::Result<Pid> {
    let pid = holder(state, SUPERVISOR)?;
    pid.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no supervisor is running"))
}

/// The messaging daemon of a state directory, if one runs.
///
/// # Errors
/// If its lock file cannot be read.
pub fn messaging(state: &Path) -> io::Result<Option<Pid>> {
    holder(state, MESSAGING)
}

fn holder(state: &Path, name: &str) -> io::Result<Option<Pid>> {
    let lock = File::open(state.join(name)).or_else(|_| open(state, name))?;
    let held = !try_lock(&lock, FlockOperation::NonBlockingLockShared)?;
    let text = std::fs::read_to_string(state.join(name))?;
    Ok(text.parse().ok().and_then(Pid::from_raw).filter(|_| held))
}

/// The error for a second instance.
pub fn in_use(state: &Path) -> io::Error {
    let text = format!("a node is already running with state directory {}", state.display());
    io::Error::new(io::ErrorKind::AddrInUse, text)
}

/// Held for as long as a subsystem runs.
#[derive(Debug)]
pub struct Presence {
    _lock: File,
}

impl Presence {
    /// Takes the lock that marks this process as a subsystem of the state directory.
    ///
    /// # Errors
    /// When the lock file cannot be opened or locked.
    pub fn take(state: &Path) -> io::Result<Presence> {
        // Opening it for reading does not wait for a frozen file system.
        let lock = File::open(state.join(SUBSYSTEMS)).or_else(|_| open(state, SUBSYSTEMS))?;
        flock(&lock, FlockOperation::LockShared)?;
        Ok(Presence { _lock: lock })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_at_a_time_and_after_the_last_subsystem() {
        let scratch = tempfile::tempdir().unwrap();
        assert!(supervisor(scratch.path()).is_err());
        let (first, running) = Instance::claim(scratch.path()).unwrap();
        assert!(!running);
        let own = i32::try_from(std::process::id()).unwrap();
        assert_eq!(supervisor(scratch.path()).unwrap().as_raw_nonzero().get(), own);
        let second = Instance::claim(scratch.path()).unwrap_err();
        assert_eq!(second.kind(), io::ErrorKind::AddrInUse);
        drop(first);
        assert!(supervisor(scratch.path()).is_err(), "it is gone");
        let presence = Presence::take(scratch.path()).unwrap();
        let begun = Instant::now();
        let ends = Duration::from_millis(50);
        let waits = thread::spawn(move || {
            thread::sleep(ends);
            drop(presence);
        });
        let (next, running) = Instance::claim(scratch.path()).unwrap();
        assert!(running, "the subsystem is not seen");
        next.wait_for_subsystems(scratch.path()).unwrap();
        assert!(begun.elapsed() >= ends, "it did not wait for the subsystem");
        waits.join().unwrap();
    }
}
