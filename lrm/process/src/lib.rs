//! Runs agents as child processes, for applications with a `mio` event loop.
//!
//! A [`Launcher`] starts a [`Process`]. The process leads its own process group and is watched through a pidfd: no
//! signal handler is needed, the application's other children are unaffected, and no process id is signalled after it
//! was reaped. Its output is read without blocking and captured up to a limit. Processes that it leaves running in its
//! group can be killed with it. Before Linux 5.4, the process is polled every 10 ms instead.
//!
//! [`secrets`] reads secret parameters that are stored outside the configuration. [`scheduling`] raises the scheduling
//! priority of the application's thread.
//!
//! ```
//! use std::time::Duration;
//! use agent_process::{Command, End, Launcher, LeftBehind};
//! use mio::{Events, Poll, Token};
//!
//! let command = Command { input: b"hello", ..Command::new("/bin/cat".as_ref()) };
//! let mut process = Launcher::new()?.launch(&command, 1024)?;
//! let mut poll = Poll::new()?;
//! process.watch_end(poll.registry(), Token(0))?;
//! let end = loop {
//!     poll.poll(&mut Events::with_capacity(1), Some(Duration::from_secs(60)))?;
//!     if let Some(end) = process.try_reap(LeftBehind::Ends)? {
//!         break end;
//!     }
//! };
//! assert_eq!(end, End::Exited(0));
//! assert_eq!(process.into_output(&mut [0; 1024]).0, b"hello");
//! # Ok::<(), std::io::Error>(())
//! ```

#![deny(unsafe_code)]
#![warn(missing_debug_implementations)]

mod capture;
mod deadline;
mod exit;
mod launch;
mod process;

pub mod scheduling;
pub mod secrets;

pub use capture::Turn;
pub use deadline::output_within;
#[doc(hidden)]
pub use launch::reset_signals;
pub use launch::{Command, Launcher, User};
pub use process::{End, LeftBehind, Process, Stream};
