//! Writes the upper limit of reserved ring sequence numbers ([`Reservation`]) to disk on a background thread.

use super::DriverError;
use super::store::{RingStore, StoreError};
use crate::reservation::Reservation;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use cluster_types::log;
use cluster_types::threads::inherit;

/// After a failure the disk is tried again this often.
const AGAIN: Duration = Duration::from_secs(10);

/// What the thread has found.
#[derive(Debug, Default)]
struct Disk {
    /// Up to here it has the numbers.
    reserved: AtomicU64,
    /// It refuses more, which was told.
    refuses: AtomicBool,
}

/// See the module's documentation.
#[derive(Debug)]
pub(super) struct Numbers {
    reservation: Reservation,
    disk: Arc<Disk>,
    /// Since when the thread has not answered.
    waiting: Option<Instant>,
    told: bool,
    ask: Sender<u64>,
}

impl Numbers {
    /// Reserves the first numbers, for which it waits: their file is made now, as long as there is space.
    pub(super) fn start(mut store: RingStore, random: u64) -> Result<Numbers, DriverError> {
        let reservation = Reservation::above(store.sequence(), random);
        let asked = reservation.limit();
        let disk = Arc::new(Disk::default());
        let (ask, asks) = channel();
        match store.persist(asked) {
            Err(error) if error.is_misplaced() => return Err(error.into()),
            result => disk.note(result, asked),
        }
        let shared = disk.clone();
        let work = move || keep(store, asked, &asks, &shared);
        thread::Builder::new().name("ring-numbers".to_owned()).spawn(inherit(work))?;
        Ok(Numbers { reservation, disk, waiting: None, told: false, ask })
    }

    /// The number to begin after.
    pub(super) fn first(&self) -> u64 {
        self.reservation.first()
    }

    /// The node uses this number. Never waits.
    pub(super) fn used(&mut self, number: u64) {
        let reserved = self.disk.reserved.load(Ordering::Relaxed);
        if reserved >= self.reservation.limit() {
            (self.waiting, self.told) = (None, false);
        }
        if let Some(limit) = self.reservation.used(number) {
            self.waiting.get_or_insert_with(Instant::now);
            let _ = self.ask.send(limit); // the thread lives as long as this
        }
        let stuck = self.waiting.is_some_and(|since| since.elapsed() > AGAIN)
            && !self.disk.refuses.load(Ordering::Relaxed);
        if stuck && number > reserved && !self.told {
            self.told = true;
            log::error!(
                "timeout writing the ring sequence number to disk; the ring continues without persisting it"
            );
        }
    }
}

/// Writes what is asked for until nobody can ask any more.
fn keep(mut store: RingStore, mut wanted: u64, asks: &Receiver<u64>, disk: &Disk) {
    loop {
        let next = match disk.refuses.load(Ordering::Relaxed) {
            true => asks.recv_timeout(AGAIN),
            false => asks.recv().map_err(|_| RecvTimeoutError::Disconnected),
        };
        match next {
            Ok(number) => wanted = asks.try_iter().last().unwrap_or(number),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        disk.note(store.persist(wanted), wanted);
    }
}

impl Disk {
    /// It has answered. When it begins to refuse and when it ends to, that is told.
    fn note(&self, result: Result<(), StoreError>, number: u64) {
        let before = self.refuses.swap(result.is_err(), Ordering::Relaxed);
        match result {
            Ok(()) => {
                self.reserved.store(number, Ordering::Relaxed);
                if before {
                    log::info!(
                        "writing the ring sequence number to disk succeeded again after earlier failures"
                    );
                }
            }
            Err(error) if !before => {
                log::error!(
                    "{error}; the ring continues without persisting its sequence number, and the write will be retried"
                );
            }
            Err(_) => {}
        }
    }
}
