//! The loop in which clients and commands wait for a cluster.

use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Returns the first observation of `source` that is final, or the last one at the `limit`. In between, `advance` blocks
/// until the source may have changed, for at most the given time.
pub fn follow<S: ?Sized, T, E>(
    source: &mut S,
    limit: Duration,
    mut advance: impl FnMut(&mut S, Duration) -> Result<(), E>,
    mut observe: impl FnMut(&mut S) -> Result<(T, bool), E>,
) -> Result<T, E> {
    let started = Instant::now();
    loop {
        let (observed, is_final) = observe(source)?;
        let left = limit.saturating_sub(started.elapsed());
        if is_final || left.is_zero() {
            return Ok(observed);
        }
        advance(source, left)?;
    }
}

/// [`follow`] for a source without notifications.
pub fn poll<T, E>(
    limit: Duration,
    mut observe: impl FnMut() -> Result<(T, bool), E>,
) -> Result<T, E> {
    let sleep = |(): &mut (), left: Duration| {
        std::thread::sleep(POLL_INTERVAL.min(left));
        Ok(())
    };
    follow(&mut (), limit, sleep, |()| observe())
}
