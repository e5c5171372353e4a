//! Returns freed memory to the system when a subsystem of a large cluster has grown and come to rest.
//!
//! By itself the GNU allocator keeps what a plan or a copy of the CIB has taken: the system takes no locked page back.

use std::sync::Mutex;
use std::time::Duration;

use nix::sys::resource::{UsageWho, getrusage};

use super::{Hold, hold, tell};

/// Least time between two looks.
const PERIOD: Duration = Duration::from_millis(500);
/// Pages that a thread has touched for the first time: from so many on it has grown.
const GROWN: i64 = 256;
/// With fewer between two looks it rests.
const RESTING: i64 = 32;

/// Watches the thread that calls it.
#[derive(Debug)]
pub(crate) struct Trimming {
    next: Duration,
    /// Page faults until the last look, and until the last trim.
    seen: i64,
    trimmed: i64,
}

impl Trimming {
    pub(crate) fn new() -> Trimming {
        #[cfg(target_env = "gnu")]
        gnu::map_large_blocks();
        Trimming { next: Duration::ZERO, seen: 0, trimmed: 0 }
    }

    /// Trims if the thread has grown, but not since the last look.
    pub(crate) fn look(&mut self, now: Duration) {
        if now < self.next {
            return;
        }
        self.next = now + PERIOD;
        let before = std::mem::replace(&mut self.seen, page_faults());
        if self.seen - before < RESTING && self.seen - self.trimmed >= GROWN {
            static UNLOCKED: Mutex<()> = Mutex::new(());
            let Ok(_alone) = UNLOCKED.try_lock() else { return };
            if rustix::mm::munlockall().is_ok() {
                #[cfg(target_env = "gnu")]
                gnu::trim();
                tell(hold(Hold::Used), false);
            }
            self.trimmed = page_faults();
        }
    }
}

#[allow(clippy::useless_conversion, reason = "a C long has 32 bits on some machines")]
fn page_faults() -> i64 {
    getrusage(UsageWho::RUSAGE_THREAD).map_or(0, |usage| usage.minor_page_faults().into())
}

#[cfg(target_env = "gnu")]
#[allow(unsafe_code)]
mod gnu {
    use nix::libc;

    /// Blocks of this size get pages of their own, which are returned at once.
    const LARGE_BLOCK: usize = 512 << 10;
    /// The address space of a thread's heap.
    const HEAP: usize = 64 << 20;

    pub(super) fn map_large_blocks() {
        // SAFETY: the call takes two numbers, and the allocator's own lock.
        unsafe { libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BLOCK as i32) };
    }

    pub(super) fn trim() {
        // The allocator takes the end of a heap for returned even if it was locked then. So the heap has to grow over
        // it and shrink again; of each block only the first page is touched.
        let size = LARGE_BLOCK * 7 / 8;
        let blocks: Vec<Vec<u8>> = (0..HEAP / size).map(|_| Vec::with_capacity(size)).collect();
        drop(std::hint::black_box(blocks));
        // SAFETY: the call takes a number, and the allocator's own locks.
        unsafe { libc::malloc_trim(0) };
    }
}
