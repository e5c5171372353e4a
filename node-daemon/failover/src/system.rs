//! The current time and a blocking wait, for a failover daemon that has no event loop of its own.

use std::io;
use std::os::fd::AsFd;
use std::time::Duration;

use cib_model::DateTime;
use cib_model::date::Zone;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use crate::{Agents, SharedCib};

/// The current time in the host's time zone, to pass to the scheduler.
pub fn now() -> DateTime {
    let offset_at = |epoch| {
        TimeZone::system().to_offset(Timestamp::from_second(epoch).unwrap_or_default()).seconds()
    };
    Zone::Varying(offset_at).at(Timestamp::now().as_second())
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

#[cfg(test)]
mod tests {
    use std::process::Command;

    #[test]
    fn the_time_is_local() {
        if std::env::var_os("TZ").is_some_and(|zone| zone == "JST-9") {
            return assert_eq!(super::now().offset(), 9 * 3600);
        }
        let mut again = Command::new(std::env::current_exe().unwrap());
        let output = again.arg("the_time_is_local").env("TZ", "JST-9").output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains(" 1 passed"), "{output:?}");
    }
}
