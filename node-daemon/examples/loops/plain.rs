//! Runs the example's I/O drivers in an event loop built on poll(2).

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;

use crate::drivers::Drivers;

pub fn run(drivers: &mut Drivers) -> crate::Result<()> {
    while !drivers.are_done() {
        let mut descriptors =
            drivers.descriptors().map(|one| PollFd::from_borrowed_fd(one, PollFlags::IN));
        let timeout = drivers.timeout().map(Timespec::try_from).transpose()?;
        retry_on_intr(|| poll(&mut descriptors, timeout.as_ref()))?;
        drivers.turn()?;
    }
    Ok(())
}
