//! Runs the example's I/O drivers in an event loop built on `mio`.

use std::io::ErrorKind;
use std::os::fd::AsRawFd;

use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};

use crate::drivers::Drivers;

pub fn run(drivers: &mut Drivers) -> crate::Result<()> {
    let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(8));
    for descriptor in drivers.descriptors().map(|one| one.as_raw_fd()) {
        poll.registry().register(&mut SourceFd(&descriptor), Token(0), Interest::READABLE)?;
    }
    while !drivers.are_done() {
        match poll.poll(&mut events, drivers.timeout()) {
            Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error.into()),
            _ => drivers.turn()?,
        }
    }
    Ok(())
}
