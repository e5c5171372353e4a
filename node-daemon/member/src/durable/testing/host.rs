//! One simulated host: its disk, and its process while that runs.

use std::sync::Arc;
use std::time::Duration;

use super::disk::MemoryDisk;
use crate::cluster::Address;
use crate::durable::core::{Core, SnapshotJob, UncheckedSnapshot};
use crate::durable::{Error, StateMachine, replicated};

/// Completes a read if its barrier has a result, and then returns true.
type Read<S> = Box<dyn FnMut(&S) -> bool>;

pub(super) enum Work {
    Serialize(SnapshotJob),
    Check(Result<UncheckedSnapshot, String>),
}

pub(super) struct Host<S: StateMachine> {
    pub listed: Vec<(u32, Address)>,
    pub disk: Arc<MemoryDisk>,
    pub core: Option<Core<S>>,
    pub paused_until: Duration,
    /// It has requests that it has not processed.
    pub is_busy: bool,
    pub reads: Vec<Read<S>>,
    /// How long each of the two kinds of `Work` takes.
    pub snapshot_time: Duration,
    /// With the time of its completion.
    pub work: Option<(Duration, Work)>,
    pub next_lookup: Duration,
    pub failure: Option<Error>,
}

impl<S: StateMachine> Host<S> {
    pub fn new(listed: Vec<(u32, Address)>) -> Host<S> {
        Host {
            listed,
            disk: Arc::default(),
            core: None,
            paused_until: Duration::ZERO,
            is_busy: false,
            reads: Vec::new(),
            snapshot_time: Duration::ZERO,
            work: None,
            next_lookup: Duration::ZERO,
            failure: None,
        }
    }

    /// `None` while it is down.
    pub fn deadline(&self) -> Option<Duration> {
        let timer = if self.is_busy { Duration::ZERO } else { self.core.as_ref()?.deadline() };
        Some(self.work.as_ref().map_or(timer, |(at, _)| timer.min(*at)))
    }

    /// Does what a real node leaves to other threads.
    pub fn advance_snapshot(&mut self, now: Duration) {
        let Some(core) = &mut self.core else { return };
        drop(core.take_replaced_file());
        let next = match self.work.take_if(|(at, _)| *at <= now) {
            Some((_, Work::Serialize(job))) => {
                let serialized = job.serialize(&*replicated::read(&core.replicated.state));
                core.on_state_serialized();
                Some(Work::Check(serialized))
            }
            Some((_, Work::Check(serialized))) => {
                return core
                    .on_snapshot_checked(serialized.and_then(UncheckedSnapshot::check::<S>));
            }
            None => core.next_snapshot_job().map(Work::Serialize),
        };
        if let Some(work) = next {
            self.work = Some((now + self.snapshot_time, work));
        }
    }
}
