//! Scheduling priority of the executor's thread and of its agents.
#![allow(unsafe_code)]

use std::ffi::c_int;
use std::io;

/// The lowest of the real-time priorities: before all that is ordinary, after all else.
const PRIORITY: u32 = 1;
/// The nice value of a thread that comes first where real-time scheduling is refused, as it is in
/// most control groups.
const NICE: i32 = -20;
/// How long an ordinary thread runs before others may: short turns come early (Linux 6.12).
const TURN_NS: u64 = 100_000;

/// `struct sched_attr` in its first form.
#[repr(C)]
#[derive(Debug, Default)]
struct Attributes {
    size: u32,
    policy: u32,
    flags: u64,
    nice: i32,
    priority: u32,
    runtime: u64,
    deadline: u64,
    period: u64,
}

/// The kind of raised scheduling priority that a thread obtained.
#[doc(alias = "priority")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Precedence {
    /// Real-time scheduling, ahead of every ordinary thread on the host.
    RealTime,
    /// A lower nice value, which applies relative to threads in the same cgroup.
    Nice,
    /// The thread got only a shorter time slice, because the process is not permitted to raise its priority.
    ShortTurns,
}

/// Raises the scheduling priority of the calling thread, so that results are reported promptly on a loaded host.
///
/// Threads and processes that it creates have normal scheduling.
///
/// # Errors
/// Fails if the kernel rejects every method.
#[doc(alias = "raise_priority")]
pub fn run_first() -> io::Result<Precedence> {
    // The kernel resets a child's priority. If the child did so itself, the CPU time that it had
    // used would be charged at its new weight, and it would wait for a long time.
    let flags = libc::SCHED_FLAG_RESET_ON_FORK as u64;
    let real_time = Attributes {
        flags,
        policy: libc::SCHED_RR as u32,
        priority: PRIORITY,
        ..Attributes::default()
    };
    if set(real_time).is_ok() {
        return Ok(Precedence::RealTime);
    }
    let nice = |nice| Attributes { flags, nice, runtime: TURN_NS, ..Attributes::default() };
    if set(nice(NICE)).is_ok() {
        return Ok(Precedence::Nice);
    }
    let own = rustix::process::getpriority_process(None)?;
    set(nice(own)).map(|()| Precedence::ShortTurns)
}

/// Gives the calling thread normal scheduling with this nice value, from -20 (highest priority) to 19 (lowest).
///
/// Threads and processes that it creates do not inherit a raised priority.
///
/// # Errors
/// Fails if the process is not permitted to raise its priority.
pub fn run_as_nice(nice: i32) -> io::Result<()> {
    let flags = libc::SCHED_FLAG_RESET_ON_FORK as u64;
    set(Attributes { flags, nice, ..Attributes::default() })
}

/// Gives a child normal scheduling and nice value 0 before it becomes an agent, since a service
/// must not inherit the daemon's priority. Failures are ignored.
pub(crate) fn back_to_normal() {
    // `SCHED_OTHER` is zero, as are its nice value and the kernel's own length of a turn.
    let _ = set(Attributes::default());
}

fn set(attributes: Attributes) -> io::Result<()> {
    let attributes = Attributes { size: size_of::<Attributes>() as u32, ..attributes };
    const THIS_THREAD: c_int = 0;
    const NO_FLAGS: c_int = 0;
    // SAFETY: a system call that reads a structure on this stack, whose size is in it.
    let rc = unsafe {
        libc::syscall(libc::SYS_sched_setattr, THIS_THREAD, &raw const attributes, NO_FLAGS)
    };
    if rc == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Scheduling policy and nice value of this thread.
    fn now() -> (i32, i32) {
        // SAFETY: reads the scheduling policy of the calling thread; no memory is passed.
        let policy = unsafe { libc::sched_getscheduler(0) };
        (policy & !libc::SCHED_RESET_ON_FORK, rustix::process::getpriority_process(None).unwrap())
    }

    #[test]
    fn a_thread_comes_first_as_far_as_it_may() {
        let in_thread = || {
            let before = now();
            match run_first().unwrap() {
                Precedence::RealTime => assert_eq!(now().0, libc::SCHED_RR),
                Precedence::Nice => assert_eq!(now(), (libc::SCHED_OTHER, NICE)),
                Precedence::ShortTurns => assert_eq!(now(), before),
            }
            std::thread::spawn(now).join().unwrap()
        };
        let (policy, nice) = std::thread::spawn(in_thread).join().unwrap();
        assert!(policy == libc::SCHED_OTHER && nice >= 0, "inherited");
    }

    #[test]
    fn a_nice_value_that_goes_before_others_is_not_inherited() {
        let in_thread = || {
            // Without the right it stays as it is.
            let expected = run_as_nice(-5).map_or_else(|_| now(), |()| (libc::SCHED_OTHER, -5));
            assert_eq!(now(), expected);
            std::thread::spawn(now).join().unwrap()
        };
        let (policy, nice) = std::thread::spawn(in_thread).join().unwrap();
        assert!(policy == libc::SCHED_OTHER && nice >= 0, "inherited");
    }
}
