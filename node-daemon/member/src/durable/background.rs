//! Runs the slow steps of a compaction on other threads.

use std::sync::{Arc, RwLock};

use futures_channel::oneshot::{self, Receiver};
use mio::Waker;

use super::core::{Core, SnapshotJob, UncheckedSnapshot};
use super::machine::STATE_STACK;
use super::storage::Draft;
use super::{StateMachine, replicated};

type Serialized = Result<UncheckedSnapshot, String>;

/// Runs `work` on a new thread, and then wakes the node. The result is cancelled if the thread panics or cannot start.
pub(super) fn spawn<T: Send + 'static>(
    waker: &Arc<Waker>,
    work: impl FnOnce() -> T + Send + 'static,
) -> Receiver<T> {
    let ((sender, receiver), waker) = (oneshot::channel(), waker.clone());
    let thread =
        std::thread::Builder::new().name("member-worker".to_owned()).stack_size(STATE_STACK);
    // The node may be gone, and otherwise looks again at its next heartbeat.
    if let Err(error) = thread.spawn(move || drop((sender.send(work()), waker.wake()))) {
        log::warn!("member: failed to start a thread: {error}");
    }
    receiver
}

/// The result of [`spawn`], once.
pub(super) fn finished<T>(
    work: &mut Option<Receiver<Result<T, String>>>,
) -> Option<Result<T, String>> {
    let failed = |_| Some(Err("its thread panicked or failed to start".to_owned()));
    work.as_mut()?.try_recv().unwrap_or_else(failed).inspect(|_| *work = None)
}

#[derive(Default)]
pub(super) struct Snapshots {
    /// Exists if another thread may read the state.
    serializer: Option<Arc<dyn Fn(SnapshotJob) -> Serialized + Send + Sync>>,
    serializing: Option<Receiver<Serialized>>,
    checking: Option<Receiver<Result<Draft, String>>>,
}

impl Snapshots {
    pub fn share<S: StateMachine + Send + Sync + 'static>(&mut self, state: Arc<RwLock<S>>) {
        self.serializer = Some(Arc::new(move |job| job.serialize(&*replicated::read(&state))));
    }

    pub fn advance<S: StateMachine>(&mut self, core: &mut Core<S>, waker: &Arc<Waker>) {
        let mut serialized = finished(&mut self.serializing);
        if let Some(job) = core.next_snapshot_job() {
            match self.serializer.clone() {
                Some(serialize) => self.serializing = Some(spawn(waker, move || serialize(job))),
                None => {
                    serialized = Some(job.serialize(&*replicated::read(&core.replicated.state)))
                }
            }
        }
        if let Some(serialized) = serialized {
            core.on_state_serialized();
            // The decoded copy never leaves its thread, so this needs no bounds on `S`.
            let check: fn(_) -> _ = UncheckedSnapshot::check::<S>;
            self.checking = Some(spawn(waker, move || serialized.and_then(check)));
        }
        if let Some(result) = finished(&mut self.checking) {
            core.on_snapshot_checked(result);
        }
        if let Some(file) = core.take_replaced_file() {
            drop(spawn(waker, || drop(file)));
        }
    }
}
