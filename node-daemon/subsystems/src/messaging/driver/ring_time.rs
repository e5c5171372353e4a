//! When this node last entered a ring with other nodes. It is the modification time of an empty file, which a full
//! disk can still store.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;
use std::sync::mpsc::{Sender, channel};
use std::time::{Duration, UNIX_EPOCH};

use cluster_types::log;
use cluster_types::threads::inherit;

const NAME: &str = "last-ring";
/// The process locks its memory, so a stack is resident as a whole.
const STACK: usize = 128 << 10;

/// Returns the stored time since 1970, and a function that stores another in the background. Call it before anything
/// else writes to `directory`. If the time is unknown, `now` is the safe answer.
pub(super) fn open(directory: &Path, now: Duration) -> (Duration, impl FnMut(Duration) + use<>) {
    let (stored, sender) = start(directory, now).inspect_err(log_failure).ok().unzip();
    (stored.unwrap_or(now), move |time| _ = sender.as_ref().map(|sender| sender.send(time)))
}

fn start(directory: &Path, now: Duration) -> io::Result<(Duration, Sender<Duration>)> {
    let path = directory.join(NAME);
    let stored = match path.metadata() {
        Ok(file) => file.modified()?.duration_since(UNIX_EPOCH).unwrap_or(now),
        Err(_) if directory.read_dir()?.next().is_none() => Duration::ZERO,
        // An older release has run here.
        Err(_) => now,
    };
    let file = OpenOptions::new().append(true).create(true).open(path)?;
    let (sender, times) = channel();
    std::thread::Builder::new().name("ring-time".to_owned()).stack_size(STACK).spawn(inherit(
        move || {
            for time in &times {
                store(&file, times.try_iter().last().unwrap_or(time))
                    .unwrap_or_else(|error| log_failure(&error));
            }
        },
    ))?;
    Ok((stored, sender))
}

fn store(file: &File, time: Duration) -> io::Result<()> {
    file.set_modified(UNIX_EPOCH + time)?;
    file.sync_all()
}

fn log_failure(error: &io::Error) {
    log::error!("failed to store the time of the last ring in {NAME}: {error}");
}
