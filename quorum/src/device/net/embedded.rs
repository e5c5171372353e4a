//! Wraps the quorum device in a single file descriptor, for use with any event loop.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::sync::Arc;
use std::time::{Duration, Instant};

use mio::{Events, Poll, Token, Waker};

use super::{NetDevice, NetDeviceError, NetNotice, NetSettings};
use crate::device::QuorumDevice;

const CONNECTION: Token = Token(0);
const WAKE: Token = Token(1);

/// Wraps a [`NetDevice`] in a single file descriptor with its own clock, for any event loop. Wait until the descriptor
/// is readable or [`timeout`](Self::timeout) has passed, call [`turn`](Self::turn) with a zero timeout, then drain
/// [`QuorumDevice::poll`] inside [`act`](Self::act).
pub struct EmbeddedDevice {
    device: NetDevice,
    poll: Poll,
    ready: Events,
    started: Instant,
}

impl std::fmt::Debug for EmbeddedDevice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("EmbeddedDevice").finish_non_exhaustive()
    }
}

impl EmbeddedDevice {
    /// Creates the quorum device. It connects to qnetd when the first ring is reported.
    ///
    /// # Errors
    /// As [`NetDevice::new`].
    pub fn new(
        settings: NetSettings,
        tell: impl FnMut(NetNotice) + Send + 'static,
    ) -> Result<EmbeddedDevice, NetDeviceError> {
        let poll = Poll::new()?;
        let waker = Waker::new(poll.registry(), WAKE)?;
        // If a wake fails, the next timeout finds the result.
        let wake = Arc::new(move || drop(waker.wake()));
        let device = NetDevice::new(settings, poll.registry(), CONNECTION, wake, tell)?;
        Ok(EmbeddedDevice {
            device,
            poll,
            ready: Events::with_capacity(2),
            started: Instant::now(),
        })
    }

    /// Calls the closure `act` with the wrapped [`NetDevice`] and the current time.
    pub fn act<R>(&mut self, act: impl FnOnce(&mut NetDevice, Duration) -> R) -> R {
        act(&mut self.device, self.started.elapsed())
    }

    /// The longest time to wait on the file descriptor before the next [`turn`](Self::turn).
    #[must_use]
    pub fn timeout(&self) -> Option<Duration> {
        self.device.poll_timeout().map(|at| at.saturating_sub(self.started.elapsed()))
    }

    /// Waits at most `longest` for network events or timers, and processes them.
    ///
    /// # Errors
    /// Fails if polling fails.
    pub fn turn(&mut self, longest: Option<Duration>) -> io::Result<()> {
        let wait = self.timeout().into_iter().chain(longest).min();
        match self.poll.poll(&mut self.ready, wait) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            other => other?,
        }
        self.act(NetDevice::turn);
        Ok(())
    }
}

impl AsFd for EmbeddedDevice {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.registry().as_fd()
    }
}

impl AsRawFd for EmbeddedDevice {
    fn as_raw_fd(&self) -> RawFd {
        self.poll.as_raw_fd()
    }
}
