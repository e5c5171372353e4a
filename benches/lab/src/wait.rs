//! Waiting for a condition.

use std::time::{Duration, Instant};

/// How long a condition may take on a busy host.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// The first value that `attempt` returns within `timeout`.
pub fn poll<T>(timeout: Duration, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    let start = Instant::now();
    loop {
        let began = Instant::now();
        let value = attempt();
        if value.is_some() || start.elapsed() > timeout {
            return value;
        }
        // Most attempts start processes, so long waits back off, as do those on a busy host.
        let pause = (start.elapsed() / 4).max(2 * began.elapsed());
        std::thread::sleep(pause.clamp(Duration::from_millis(5), Duration::from_millis(500)));
    }
}

/// The first value that `attempt` returns. Panics after [`TIMEOUT`].
#[track_caller]
pub fn wait_for<T>(what: &str, attempt: impl FnMut() -> Option<T>) -> T {
    let Some(value) = poll(TIMEOUT, attempt) else { panic!("timeout after {TIMEOUT:?}: {what}") };
    value
}

/// Waits until `holds` returns true. Panics after [`TIMEOUT`].
#[track_caller]
pub fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    wait_for(what, || holds().then_some(()));
}
