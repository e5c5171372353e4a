//! Memory-mapped files shared between two processes. This is the only module with unsafe code.
//!
//! The other process can write to the memory or truncate the file at any time. Readers therefore copy data before they
//! validate it. A page lost by truncation is replaced by a zeroed page, instead of killing this process with SIGBUS;
//! [`Mapping::is_cut`] reports that.

#![allow(unsafe_code)]

use std::fs::File;
use std::io;
use std::ptr::{self, NonNull};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

/// Most connections that share memory with one process.
pub(crate) const MAX_SHARING: usize = 1024;
/// A connection has three rings of two files.
const MAX_MAPPINGS: usize = 6 * MAX_SHARING;

/// The system's page size in bytes.
pub(crate) fn page_size() -> usize {
    // SAFETY: the call takes no pointer.
    let size = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
    usize::try_from(size).expect("Linux always reports its page size")
}

/// A mapping, for the handler of SIGBUS.
struct Region {
    /// First address; 0 when the place is free.
    start: AtomicUsize,
    /// The address after the last, 0 until `start` is valid.
    end: AtomicUsize,
    cut: AtomicBool,
}

static REGIONS: [Region; MAX_MAPPINGS] = [const {
    Region { start: AtomicUsize::new(0), end: AtomicUsize::new(0), cut: AtomicBool::new(false) }
}; MAX_MAPPINGS];

/// What was done at SIGBUS before.
static PREVIOUS: OnceLock<libc::sigaction> = OnceLock::new();

fn handle_faults() -> io::Result<()> {
    static INSTALLED: OnceLock<i32> = OnceLock::new();
    let errno = *INSTALLED.get_or_init(|| {
        // SAFETY: a sigaction of zeros is valid; both are passed by pointer for the time of the call; the handler
        // uses nothing but atomics and system calls.
        unsafe {
            let mut before: libc::sigaction = std::mem::zeroed();
            if libc::sigaction(libc::SIGBUS, ptr::null(), &raw mut before) != 0 {
                return io::Error::last_os_error().raw_os_error().unwrap_or(libc::EINVAL);
            }
            let _ = PREVIOUS.set(before);
            let mut action: libc::sigaction = std::mem::zeroed();
            action.sa_sigaction = on_fault as *const () as usize;
            action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
            libc::sigemptyset(&raw mut action.sa_mask);
            if libc::sigaction(libc::SIGBUS, &raw const action, ptr::null_mut()) != 0 {
                return io::Error::last_os_error().raw_os_error().unwrap_or(libc::EINVAL);
            }
        }
        0
    });
    if errno == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(errno)) }
}

/// Puts empty memory where a file was cut short. Other faults go to whoever handled them before.
extern "C" fn on_fault(_: i32, info: *mut libc::siginfo_t, _: *mut libc::c_void) {
    // SAFETY: the system passes a valid pointer, and SIGBUS has an address.
    let address = unsafe { (*info).si_addr() } as usize;
    for region in &REGIONS {
        let (start, end) =
            (region.start.load(Ordering::Acquire), region.end.load(Ordering::Acquire));
        if start == 0 || !(start..end).contains(&address) {
            continue;
        }
        let protection = libc::PROT_READ | libc::PROT_WRITE;
        let kind = libc::MAP_FIXED | libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
        // SAFETY: the addresses are those of a mapping of this module, which stays one: only what is behind it
        // changes.
        let new = unsafe { libc::mmap(start as *mut _, end - start, protection, kind, -1, 0) };
        if new != libc::MAP_FAILED {
            region.cut.store(true, Ordering::Release);
            return;
        }
    }
    if let Some(before) = PREVIOUS.get() {
        // SAFETY: it is what the system gave. The access is tried again, and faults again.
        unsafe { libc::sigaction(libc::SIGBUS, before, ptr::null_mut()) };
    }
}

/// A file in memory, shared with whoever else has it there.
#[derive(Debug)]
pub(crate) struct Mapping {
    start: NonNull<u8>,
    length: usize,
    region: usize,
}

// SAFETY: the memory belongs to the mapping, which one thread uses at a time; other processes are provided for.
unsafe impl Send for Mapping {}

impl Mapping {
    /// Maps the first `length` bytes of a file that is as long.
    pub(crate) fn new(file: &File, length: usize) -> io::Result<Mapping> {
        handle_faults()?;
        if length == 0 || file.metadata()?.len() < length as u64 {
            return Err(io::Error::other("the shared-memory file is too short"));
        }
        let free = |region: &Region| {
            region.start.compare_exchange(0, 1, Ordering::AcqRel, Ordering::Relaxed).is_ok()
        };
        let region = REGIONS.iter().position(free);
        let region = region.ok_or_else(|| io::Error::from_raw_os_error(libc::EMFILE))?;
        let protection = rustix::mm::ProtFlags::READ | rustix::mm::ProtFlags::WRITE;
        let shared = rustix::mm::MapFlags::SHARED;
        // SAFETY: the system chooses an address where nothing else is.
        let mapped =
            unsafe { rustix::mm::mmap(ptr::null_mut(), length, protection, shared, file, 0) };
        let start = mapped.map_err(io::Error::from).and_then(|start| {
            NonNull::new(start.cast::<u8>()).ok_or_else(|| io::Error::other("mapped at address 0"))
        });
        let start = start.inspect_err(|_| REGIONS[region].start.store(0, Ordering::Release))?;
        REGIONS[region].cut.store(false, Ordering::Release);
        REGIONS[region].start.store(start.as_ptr() as usize, Ordering::Release);
        REGIONS[region].end.store(start.as_ptr() as usize + length, Ordering::Release);
        Ok(Mapping { start, length, region })
    }

    /// Whether somebody has cut the file short. Nothing in it is shared any more.
    pub(crate) fn is_cut(&self) -> bool {
        REGIONS[self.region].cut.load(Ordering::Acquire)
    }

    /// The word at an offset in bytes, a multiple of 4 within the mapping.
    pub(crate) fn word(&self, offset: usize) -> &AtomicU32 {
        assert!(
            offset.is_multiple_of(4) && offset + 4 <= self.length,
            "word offset is misaligned or out of bounds"
        );
        // SAFETY: within the mapping and aligned, as just checked; the mapping outlives the reference.
        unsafe { AtomicU32::from_ptr(self.start.as_ptr().add(offset).cast()) }
    }

    /// Copies what is at an offset.
    pub(crate) fn read(&self, offset: usize, into: &mut [u8]) {
        assert!(offset + into.len() <= self.length, "access is outside the mapping");
        // SAFETY: both are valid for that length and apart. The other process may write at the same time: any
        // bytes are valid, and they are judged in the copy.
        unsafe {
            ptr::copy_nonoverlapping(self.start.as_ptr().add(offset), into.as_mut_ptr(), into.len())
        }
    }

    /// Writes at an offset.
    pub(crate) fn write(&self, offset: usize, bytes: &[u8]) {
        assert!(offset + bytes.len() <= self.length, "access is outside the mapping");
        // SAFETY: as in `read`; no reference to these bytes exists in this process.
        unsafe {
            ptr::copy_nonoverlapping(bytes.as_ptr(), self.start.as_ptr().add(offset), bytes.len())
        }
    }

    /// The semaphore at an offset.
    pub(crate) fn semaphore(&self, offset: usize) -> Semaphore<'_> {
        let length = size_of::<libc::sem_t>();
        assert!(
            offset.is_multiple_of(8) && offset + length <= self.length,
            "semaphore offset is misaligned or out of bounds"
        );
        // SAFETY: within the mapping, as just checked.
        Semaphore { at: unsafe { self.start.as_ptr().add(offset).cast() }, mapping: self }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        REGIONS[self.region].end.store(0, Ordering::Release);
        REGIONS[self.region].start.store(0, Ordering::Release);
        // SAFETY: nothing refers to it any more; a failure would leave it mapped, which harms nobody.
        let _ = unsafe { rustix::mm::munmap(self.start.as_ptr().cast(), self.length) };
    }
}

/// A semaphore that processes share. Whatever the other process writes into it, calls come back.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Semaphore<'m> {
    at: *mut libc::sem_t,
    mapping: &'m Mapping,
}

impl Semaphore<'_> {
    /// Makes it; nobody else may use it yet.
    pub(crate) fn initialise(self) -> io::Result<()> {
        // SAFETY: the memory is valid, aligned and shared between processes.
        if unsafe { libc::sem_init(self.at, 1, 0) } == 0 {
            Ok(())
        } else {
            Err(io::Error::last_os_error())
        }
    }

    /// Raises it by one, and wakes one who waits.
    pub(crate) fn post(self) {
        // SAFETY: the memory is valid and aligned. It fails only beyond the highest number.
        unsafe { libc::sem_post(self.at) };
    }

    /// Lowers it by one, unless it is zero.
    pub(crate) fn try_wait(self) -> bool {
        // SAFETY: the memory is valid and aligned.
        unsafe { libc::sem_trywait(self.at) == 0 }
    }

    /// Lowers it by one, as soon as it is not zero.
    pub(crate) fn wait(self, longest: Duration) -> bool {
        // SAFETY: a timespec of zeros is valid; both pointers are valid and aligned.
        unsafe {
            let mut until: libc::timespec = std::mem::zeroed();
            libc::clock_gettime(libc::CLOCK_REALTIME, &raw mut until);
            let nanos = until.tv_nsec + i64::from(longest.subsec_nanos());
            until.tv_sec += longest.as_secs().min(1 << 30) as i64 + nanos / 1_000_000_000;
            until.tv_nsec = nanos % 1_000_000_000;
            libc::sem_timedwait(self.at, &raw const until) == 0
        }
    }

    /// Whether it is zero.
    pub(crate) fn is_zero(self) -> bool {
        let mut value = 0;
        // SAFETY: the memory is valid and aligned.
        unsafe { libc::sem_getvalue(self.at, &raw mut value) };
        value <= 0 || self.mapping.is_cut()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_cut_short_reads_as_zeros() {
        let path = std::env::temp_dir().join(format!("cluster-ipc-cut-{}", std::process::id()));
        let file = File::options().read(true).write(true).create_new(true).open(&path).unwrap();
        std::fs::remove_file(&path).unwrap();
        file.set_len(8192).unwrap();
        let mapping = Mapping::new(&file, 8192).unwrap();
        mapping.write(4096, b"there");
        assert!(!mapping.is_cut());
        file.set_len(0).unwrap();
        let mut read = [1; 5];
        mapping.read(4096, &mut read);
        assert_eq!((read, mapping.is_cut()), ([0; 5], true));
        assert_eq!(Mapping::new(&file, 8192).unwrap_err().kind(), io::ErrorKind::Other);
    }
}
