//! `init`, `join` and `token`: create a cluster, and add nodes to it.
//!
//! A join has two steps, so that quorum never depends on a host that has not come up. The member adds the new node
//! without a vote (`admit`). Once the node is in the ring, it gives itself its vote and starts the resource manager
//! (`join`).

pub(crate) mod addresses;
mod admit;
pub(crate) mod files;
mod host;
mod init;
mod join;
mod listener;
mod messages;
mod runner;
mod token;

use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

pub use init::{InitArguments, init};
pub use join::{JoinArguments, join};
pub(crate) use listener::{Locate, settings};
pub(crate) use token::read_token;
pub use token::{TokenArguments, token};

/// The interval of all polling.
const POLL: Duration = Duration::from_millis(50);

pub(crate) fn exit(command: &str, result: Result<(), String>) -> ExitCode {
    let report = |error: &String| eprintln!("{command}: {error}");
    result.inspect_err(report).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

/// The first `Some` of `attempt`, or `None` after `timeout`.
pub(crate) fn wait_for<T>(timeout: Duration, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + timeout;
    loop {
        match attempt() {
            None if Instant::now() < deadline => thread::sleep(POLL),
            result => return result,
        }
    }
}

pub(crate) fn warn(warnings: &[String]) {
    warnings.iter().for_each(|warning| eprintln!("Warning: {warning}"));
}
