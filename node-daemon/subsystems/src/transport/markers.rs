//! Marker files with each subsystem's process id, for external tools.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Sender, channel};
use std::{fs, io, thread};

use cluster_messages::SubsystemId;
use cluster_types::log;
use cluster_types::threads::inherit;

use crate::transport::make_private;
use crate::transport::socket::marker;

/// Writes the markers below one directory, on a thread.
pub(crate) struct Markers(Sender<(SubsystemId, Option<u32>)>);

impl Markers {
    /// Removes those of an earlier node, and marks this process as messaging.
    pub(crate) fn start(directory: &Path) -> io::Result<Markers> {
        make_private(&directory.join("rooms"))?;
        for path in SubsystemId::ALL.map(|subsystem| marker(directory, subsystem)) {
            let _ = fs::remove_file(path.with_extension("status"));
            let _ = fs::remove_file(path);
        }
        let ((ask, asks), directory) =
            (channel::<(SubsystemId, Option<u32>)>(), PathBuf::from(directory));
        thread::Builder::new().name("markers".to_owned()).spawn(inherit(move || {
            for (subsystem, process) in asks {
                let path = marker(&directory, subsystem);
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
        }))?;
        let markers = Markers(ask);
        markers.mark(SubsystemId::Messaging, Some(std::process::id()));
        Ok(markers)
    }

    /// The subsystem is this process now, or has none.
    pub(crate) fn mark(&self, subsystem: SubsystemId, process: Option<u32>) {
        let _ = self.0.send((subsystem, process)); // the thread lives as long as this
    }
}
