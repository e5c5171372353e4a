//! Background writes for the messaging loop, so that a slow, full or failed disk does not block the ring.

use std::path::Path;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use cluster_types::log;
use cluster_types::threads::inherit;
use quorum::store::{Directory, Persistent, Store, StoreError};

use crate::messaging::VotesStore;

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The persistent quorum state. A crash during a write leaves the previous value.
pub(super) struct VotesFile(Sender<Persistent>);

impl VotesFile {
    /// Returns the stored state too. Only a first start waits for a write.
    pub(super) fn open(directory: &Path) -> Result<(VotesFile, Persistent), StoreError> {
        let mut store = Store::open(directory);
        let remembered = match store.load() {
            // There is nothing yet, and no space for it.
            Err(error @ StoreError::Io { .. }) if !directory.join("ev_tracking").exists() => {
                log::error!(
                    "failed to create the quorum state file: {error}; continuing in memory"
                );
                Persistent::default()
            }
            loaded => loaded?,
        };
        Ok((VotesFile::persist(store), remembered))
    }

    fn persist<D: Directory + Send + 'static>(store: Store<D>) -> VotesFile {
        let (ask, asks) = channel();
        let work = move || persist(store, &asks);
        if let Err(error) =
            thread::Builder::new().name("votes-file".to_owned()).spawn(inherit(work))
        {
            log::error!(
                "failed to start the thread that persists quorum state: {error}; continuing in memory"
            );
        }
        VotesFile(ask)
    }
}

impl VotesStore for VotesFile {
    fn save(&mut self, value: &Persistent) -> Result<(), String> {
        let _ = self.0.send(*value); // a missing thread was logged
        Ok(())
    }
}

/// Writes the latest value until the channel closes.
fn persist<D: Directory>(mut store: Store<D>, asks: &Receiver<Persistent>) {
    let mut failing: Option<Persistent> = None;
    loop {
        let next = match failing {
            Some(_) => asks.recv_timeout(RETRY_INTERVAL),
            None => asks.recv().map_err(|_| RecvTimeoutError::Disconnected),
        };
        let value = match (next, failing) {
            (Ok(value), _) => asks.try_iter().last().unwrap_or(value),
            (Err(RecvTimeoutError::Timeout), Some(value)) => value,
            (Err(_), _) => return,
        };
        let saved = store.save(&value);
        match (&saved, failing) {
            (Ok(()), Some(_)) => {
                log::info!("quorum state is persisted again after an earlier failure")
            }
            (Err(error), None) => {
                log::error!(
                    "failed to persist quorum state: {error}; continuing in memory and retrying"
                );
            }
            _ => {}
        }
        failing = saved.is_err().then_some(value);
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::{Arc, Mutex};

    use super::*;

    /// Takes a step whenever it is allowed one, and refuses the first.
    struct Slow {
        steps: Receiver<()>,
        files: Arc<Mutex<Vec<u8>>>,
        refusals: u32,
    }

    impl Directory for Slow {
        fn read(&self, _: &str, _: u64) -> io::Result<Option<Vec<u8>>> {
            Ok(None)
        }

        fn write(&mut self, _: &str, bytes: &[u8]) -> io::Result<()> {
            let _ = self.steps.recv();
            if self.refusals > 0 {
                self.refusals -= 1;
                return Err(io::ErrorKind::StorageFull.into());
            }
            *self.files.lock().unwrap() = bytes.to_vec();
            Ok(())
        }

        fn sync_file(&mut self, _: &str) -> io::Result<()> {
            Ok(())
        }

        fn rename(&mut self, _: &str, _: &str) -> io::Result<()> {
            Ok(())
        }

        fn sync(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    #[ignore = "ten seconds of real time"]
    fn votes_wait_for_no_disk_and_survive_its_refusal() {
        let (allow, steps) = channel();
        let files = Arc::new(Mutex::new(Vec::new()));
        let mut file =
            VotesFile::persist(Store::on(Slow { steps, files: files.clone(), refusals: 1 }));
        for tracking in 1..=5 {
            assert_eq!(file.save(&Persistent { tracking }), Ok(())); // nothing is written yet
        }
        // Each value may take a write of its own, and one is refused.
        (0..6).for_each(|_| allow.send(()).unwrap());
        let end = std::time::Instant::now() + Duration::from_secs(60);
        while *files.lock().unwrap() != (Persistent { tracking: 5 }).encode() {
            assert!(std::time::Instant::now() < end, "the latest is not kept");
            thread::sleep(Duration::from_millis(5));
        }
    }
}
