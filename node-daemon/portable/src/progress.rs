//! A progress bar for failure scenarios.

use std::sync::Once;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// Shorter runs show nothing.
const DELAY: Duration = Duration::from_secs(2);

/// Runs `work`, which reports how many scenarios are done and their total. Draws only if standard error is a terminal.
pub fn with_progress<T>(work: impl FnOnce(&(dyn Fn(usize, usize) + Sync)) -> T) -> T {
    let bar = ProgressBar::hidden();
    if let Ok(style) = ProgressStyle::with_template("{bar:40} {pos}/{len} scenarios, {eta} left") {
        bar.set_style(style);
    }
    let (started, shown) = (Instant::now(), Once::new());
    let result = work(&|done, total| {
        bar.set_length(total as u64);
        bar.set_position(done as u64);
        if started.elapsed() > DELAY {
            shown.call_once(|| bar.set_draw_target(ProgressDrawTarget::stderr()));
        }
    });
    bar.finish_and_clear();
    result
}
