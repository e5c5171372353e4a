//! Marker files with each subsystem's process id, for external tools.

use std::path::PathBuf;
use std::sync::mpsc::{Sender, channel};
use std::{fs, io, thread};

/// Writes files that say which process a subsystem is.
pub(crate) struct Markers(Sender<(PathBuf, Option<u32>)>);

impl Markers {
    pub(crate) fn start() -> io::Result<Markers> {
        let (ask, asks) = channel::<(PathBuf, Option<u32>)>();
        thread::Builder::new().name("markers".to_owned()).spawn(move || {
            for (path, process) in asks {
                let Some(process) = process else {
                    let _ = fs::remove_file(&path); // it may never have been there
                    continue;
                };
                if let Err(error) = fs::write(&path, process.to_string()) {
                    log::warn!(
                        "subsystem socket: failed to write marker file {}: {error}",
                        path.display()
                    );
                }
            }
        })?;
        Ok(Markers(ask))
    }

    /// The subsystem is this process now, or has none.
    pub(crate) fn mark(&self, path: PathBuf, process: Option<u32>) {
        let _ = self.0.send((path, process)); // the thread lives as long as this
    }
}
