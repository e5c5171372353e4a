//! The current time and a blocking wait, for a failover daemon that has no event loop of its own.

use std::io;
use std::os::fd::AsFd;
use std::time::{Duration, UNIX_EPOCH};

use cib_model::DateTime;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use crate::{Agents, SharedCib};

/// The current time in UTC, to pass to the scheduler.
pub fn now() -> DateTime {
    DateTime::from_epoch(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed(), 0)
}

/// Blocks until `cib` or `agents` has work for its `turn` method, or a signal arrives.
pub fn wait(cib: &SharedCib, agents: &Agents) -> io::Result<()> {
    wait_for(cib, agents, cib.timeout())
}

pub(crate) fn wait_for(
    cib: &impl AsFd,
    agents: &Agents,
    longest: Option<Duration>,
) -> io::Result<()> {
    let timeout = longest.into_iter().chain(agents.timeout()).min();
    let timeout = timeout.and_then(|time| Timespec::try_from(time).ok());
    let mut descriptors = [PollFd::new(cib, PollFlags::IN), PollFd::new(agents, PollFlags::IN)];
    match poll(&mut descriptors, timeout.as_ref()) {
        Ok(_) | Err(Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
