//! Threads for files, DNS and NSS's tools, which can take longer than the token timeout.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};

use cluster_types::log;
use cluster_types::threads::inherit;
use mio::Waker;

/// Most readers that may run at once; those of discarded rounds cannot be interrupted.
const MAX_READERS: usize = 4;

/// Runs jobs that each end with a `T`. A job starts after all earlier writers have finished.
pub(super) struct Workers<T> {
    waker: Arc<Waker>,
    results: (Sender<T>, Receiver<T>),
    readers: Vec<JoinHandle<()>>,
    /// Set when the last writer has finished.
    written: Arc<OnceLock<()>>,
}

impl<T: Send + 'static> Workers<T> {
    pub(super) fn new(waker: Arc<Waker>) -> Workers<T> {
        Workers { waker, results: channel(), readers: Vec::new(), written: Arc::new(().into()) }
    }

    pub(super) fn read(&mut self, job: impl FnOnce() -> T + Send + 'static) -> Result<(), String> {
        self.readers.retain(|reader| !reader.is_finished());
        if self.readers.len() >= MAX_READERS {
            return Err("earlier reloads are still blocked reading its files".to_owned());
        }
        let reader = self.spawn(job)?;
        self.readers.push(reader);
        Ok(())
    }

    /// Writers follow from the results of readers, which bounds their number.
    pub(super) fn write(&mut self, job: impl FnOnce() -> T + Send + 'static) -> Result<(), String> {
        let written = Arc::new(OnceLock::new());
        let finished = written.clone();
        self.spawn(move || {
            let result = job();
            finished.get_or_init(|| ());
            result
        })?;
        self.written = written;
        Ok(())
    }

    pub(super) fn poll(&self) -> Option<T> {
        self.results.1.try_recv().ok()
    }

    fn spawn(&self, job: impl FnOnce() -> T + Send + 'static) -> Result<JoinHandle<()>, String> {
        let (written, sender) = (self.written.clone(), self.results.0.clone());
        let waker = self.waker.clone();
        let worker = thread::Builder::new().name("reload".to_owned()).spawn(inherit(move || {
            written.wait();
            if sender.send(job()).is_ok()
                && let Err(error) = waker.wake()
            {
                log::error!("reload: failed to wake the event loop: {error}");
            }
        }));
        worker.map_err(|error| format!("failed to start a thread: {error}"))
    }
}
