//! Runs the example's I/O drivers in a `tokio` task.

use std::future::poll_fn;
use std::io;
use std::os::fd::OwnedFd;
use std::task::Poll;
use std::time::Duration;

use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::drivers::Drivers;

pub fn run(drivers: &mut Drivers) -> crate::Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(task(drivers))
}

async fn task(drivers: &mut Drivers) -> crate::Result<()> {
    let mut descriptors = Vec::new();
    for one in drivers.descriptors() {
        let owned = one.try_clone_to_owned()?;
        // SAFETY: an `OwnedFd` stays open and the same for as long as the `AsyncFd` owns it.
        descriptors.push(unsafe { AsyncFd::register_with_interest(owned, Interest::READABLE) }?);
    }
    while !drivers.are_done() {
        let longest = drivers.timeout().unwrap_or(Duration::MAX);
        tokio::time::timeout(longest, any_readable(&descriptors)).await.unwrap_or(Ok(()))?;
        drivers.turn()?;
    }
    Ok(())
}

/// Readiness is cleared before the turn, so what arrives during it wakes the task again.
async fn any_readable(descriptors: &[AsyncFd<OwnedFd>]) -> io::Result<()> {
    poll_fn(|context| {
        let mut polled = descriptors.iter().map(|one| one.poll_read_ready(context));
        polled.find(Poll::is_ready).unwrap_or(Poll::Pending).map_ok(|mut guard| guard.clear_ready())
    })
    .await
}
