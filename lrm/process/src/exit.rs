//! The descriptor that wakes an event loop when a child may have exited.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::LazyLock;

use rustix::io::Errno;
use rustix::process::{PidfdFlags, WaitId, WaitIdOptions, getpid, pidfd_open, waitid};
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
    timerfd_settime,
};

const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 10_000_000 };

/// Waiting for a pidfd came last, in Linux 5.4. Vendors backport parts, so the version does not decide.
static HAS_PIDFDS: LazyLock<bool> = LazyLock::new(|| {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG;
    pidfd_open(getpid(), PidfdFlags::empty())
        .is_ok_and(|own| matches!(waitid(WaitId::PidFd(own.as_fd()), options), Err(Errno::CHILD)))
});

#[derive(Debug)]
pub(crate) enum ExitSource {
    Pidfd(OwnedFd),
    /// Expires periodically. A waiting thread would not do: none can be created after `unshare(CLONE_NEWPID)`.
    Timer(OwnedFd),
}

impl ExitSource {
    /// A timer, unless the kernel has pidfds.
    pub(crate) fn fallback() -> io::Result<Option<Self>> {
        if *HAS_PIDFDS {
            return Ok(None);
        }
        let flags = TimerfdFlags::CLOEXEC | TimerfdFlags::NONBLOCK;
        let timer = timerfd_create(TimerfdClockId::Monotonic, flags)?;
        let period = Itimerspec { it_interval: POLL_INTERVAL, it_value: POLL_INTERVAL };
        timerfd_settime(&timer, TimerfdTimerFlags::empty(), &period)?;
        Ok(Some(Self::Timer(timer)))
    }
}
