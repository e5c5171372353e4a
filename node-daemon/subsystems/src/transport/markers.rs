//! Marker files with each subsystem's process id, for external tools.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Sender, channel};
use std::{fs, io, thread};

use cluster_messages::Room;
use cluster_types::threads::inherit;

use crate::transport::make_private;
use crate::transport::socket::marker;

/// Writes the markers below one directory, on a thread.
pub(crate) struct Markers(Sender<(Room, Option<u32>)>);

impl Markers {
    /// Removes those of an earlier node, and marks this process as messaging.
    pub(crate) fn start(directory: &Path) -> io::Result<Markers> {
        make_private(&directory.join("rooms"))?;
        for path in Room::ALL.map(|room| marker(directory, room)) {
            let _ = fs::remove_file(path.with_extension("status"));
            let _ = fs::remove_file(path);
        }
        let ((ask, asks), directory) = (channel::<(Room, Option<u32>)>(), PathBuf::from(directory));
        thread::Builder::new().name("markers".to_owned()).spawn(inherit(move || {
            for (room, process) in asks {
                let path = marker(&directory, room);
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
        markers.mark(Room::Messaging, Some(std::process::id()));
        Ok(markers)
    }

    /// The subsystem is this process now, or has none.
    pub(crate) fn mark(&self, room: Room, process: Option<u32>) {
        let _ = self.0.send((room, process)); // the thread lives as long as this
    }
}
