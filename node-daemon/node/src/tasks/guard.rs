//! The thread that enforces the deadlines of tasks. It needs no other thread of the node, and none of the program.

use std::sync::{Arc, PoisonError};
use std::time::Duration;
use std::{io, thread};

use cluster_types::log;
use cluster_types::threads::{ThreadGroup, inherit};
use cpg::Time;

use super::{Tasks, lock};
use crate::wiring::stall;

/// A wait does not count the time for which the host is suspended, so it must be short.
const LONGEST_WAIT: Duration = Duration::from_millis(50);
/// For the last log record. The other nodes wait a tenth longer than the lease.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(10);
/// `EX_SOFTWARE`.
const EXIT_STATUS: i32 = 70;

/// The ring's clock, for other threads. It is never behind that.
#[derive(Clone, Copy)]
pub(crate) struct LeaseClock {
    origin: Duration,
}

impl LeaseClock {
    pub fn following(ring: impl FnOnce() -> Time) -> LeaseClock {
        let earlier = stall::now();
        LeaseClock { origin: earlier.saturating_sub(ring().since(Time::ZERO)) }
    }

    pub fn now(self) -> Time {
        Time::ZERO + stall::now().saturating_sub(self.origin)
    }
}

/// The thread exits when the node has ended and all tasks have returned.
pub(crate) fn spawn(tasks: Arc<Tasks>, clock: LeaseClock) -> io::Result<()> {
    let guard = move || {
        let mut machine = lock(&tasks.machine);
        while !machine.is_finished() {
            let now = clock.now();
            if let Err(reason) = machine.check(now) {
                end_process(&reason);
            }
            tasks.wake(&machine);
            let wait =
                machine.poll_timeout().map_or(Duration::MAX, |at| at.since(now).min(LONGEST_WAIT));
            machine =
                tasks.changed.wait_timeout(machine, wait).unwrap_or_else(PoisonError::into_inner).0;
        }
    };
    thread::Builder::new().name("task-guard".to_owned()).spawn(inherit(guard)).map(drop)
}

fn end_process(reason: &str) -> ! {
    log::error!("executor: {reason}; ending the process");
    if let Some(queue) = ThreadGroup::current().and_then(|group| group.log) {
        queue.flush(FLUSH_TIMEOUT);
    }
    // An exit handler could block, and the first process of a container cannot kill itself with a signal.
    signal_hook::low_level::exit(EXIT_STATUS)
}
