//! The file in which the controller keeps the results of health checks.

use std::sync::mpsc::channel;
use std::{fs, io, thread};

use cluster_controller::Controller;
use cluster_types::files::AtomicFile;
use cluster_types::log;
use cluster_types::threads::inherit;

use super::NodeSettings;

/// A thread writes the file, because the disk may hang.
pub(super) fn restore(controller: Controller, node: &NodeSettings) -> io::Result<Controller> {
    let path = node.state.join("health-checks");
    let stored = fs::read_to_string(&path).unwrap_or_default();
    let (sender, texts) = channel::<String>();
    thread::Builder::new().name("health-checks".to_owned()).spawn(inherit(move || {
        while let Ok(text) = texts.recv() {
            let latest = texts.try_iter().last().unwrap_or(text);
            if let Err(error) = AtomicFile::new(&path).write(latest.as_bytes()) {
                log::warn!("controller: failed to write {}: {error}", path.display());
            }
        }
    }))?;
    Ok(controller.with_health_checks(&stored, move |text| drop(sender.send(text))))
}
