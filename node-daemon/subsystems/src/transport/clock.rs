//! The clocks of a process.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use cluster_messages::Now;
use rustix::time::{ClockId, clock_gettime};

/// Reads the clocks. Create one per process and copy it.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    began: Instant,
    /// Reading the CPU time costs a system call.
    reads_cpu: bool,
}

impl Clock {
    /// A clock that counts from now.
    pub fn start() -> Clock {
        Clock { began: Instant::now(), reads_cpu: true }
    }

    /// The same clock for subsystems that take part in no election: [`Now::cpu`] stays zero.
    #[must_use]
    pub fn ageless(self) -> Clock {
        Clock { reads_cpu: false, ..self }
    }

    /// The instant from which [`Now::elapsed`] counts.
    pub fn began(self) -> Instant {
        self.began
    }

    /// The present time, on both clocks.
    pub fn now(self) -> Now {
        Now {
            elapsed: self.began.elapsed(),
            wall: SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default(),
            cpu: if self.reads_cpu { used() } else { Duration::ZERO },
        }
    }
}

/// Processor time of this process.
fn used() -> Duration {
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    let seconds = u64::try_from(cpu.tv_sec).unwrap_or(0);
    let nanos = u32::try_from(cpu.tv_nsec).unwrap_or(0);
    Duration::new(seconds, nanos)
}
