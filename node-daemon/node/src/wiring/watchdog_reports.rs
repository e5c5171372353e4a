//! The file in which the fencer stores what it knows of the other nodes' watchdogs. A thread writes it.

use std::path::Path;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use std::{fs, io, thread};

use cluster_files::AtomicFile;
use cluster_subsystems::fencer::ReportStore;
use cluster_types::threads::inherit;

/// Within the time that the supervisor gives the fencer to exit.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);
/// The process locks its memory.
const STACK: usize = 128 << 10;

enum Request {
    Store(Vec<u8>),
    Flush(Sender<bool>),
}

pub(super) struct ReportFile(Sender<Request>);

impl ReportFile {
    /// Also returns the stored content.
    pub fn open(state: &Path) -> io::Result<(Vec<u8>, ReportFile)> {
        let path = state.join("watchdog-reports");
        let (stored, (sender, requests)) = (fs::read(&path).unwrap_or_default(), channel());
        thread::Builder::new().name("watchdog-reports".to_owned()).stack_size(STACK).spawn(
            inherit(move || {
                let mut is_durable = true;
                for first in &requests {
                    let (mut latest, mut waiting) = (None, Vec::new());
                    for request in [first].into_iter().chain(requests.try_iter()) {
                        match request {
                            Request::Store(content) => latest = Some(content),
                            Request::Flush(answer) => waiting.push(answer),
                        }
                    }
                    is_durable = latest.map_or(is_durable, |content| write(&path, &content));
                    waiting.into_iter().for_each(|answer| _ = answer.send(is_durable));
                }
            }),
        )?;
        Ok((stored, ReportFile(sender)))
    }
}

fn write(path: &Path, content: &[u8]) -> bool {
    let result = AtomicFile::new(path).write(content).inspect_err(|error| {
        log::error!(
            "fencer: failed to write {}: {error}; after a restart, an absent node may need a fence device",
            path.display()
        );
        // The old content may show a watchdog as armed that no longer is.
        let _ = fs::remove_file(path);
    });
    result.is_ok()
}

impl ReportStore for ReportFile {
    fn store(&mut self, content: Vec<u8>) {
        let _ = self.0.send(Request::Store(content));
    }

    fn flush(&mut self) -> bool {
        let (sender, answer) = channel();
        self.0.send(Request::Flush(sender)).is_ok()
            && answer.recv_timeout(FLUSH_TIMEOUT) == Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flush_reports_whether_the_last_content_is_stored() {
        let state = tempfile::tempdir().unwrap();
        for (directory, is_durable) in
            [(state.path().to_owned(), true), (state.path().join("missing"), false)]
        {
            let (_, mut file) = ReportFile::open(&directory).unwrap();
            file.store(b"old".to_vec());
            file.store(b"new".to_vec());
            assert_eq!(file.flush(), is_durable);
            assert_eq!(ReportFile::open(&directory).unwrap().0 == b"new", is_durable);
        }
    }
}
