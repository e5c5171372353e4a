//! Machines and clusters for tests and benchmarks. Internal: nothing here is supported API.
//!
//! A [`Lab`] has [`Machine`]s, a [`Switch`], a [`FenceDevice`] and mock [`Agents`]. A [`Cluster`] runs a [`Stack`] on
//! one. Labs share nothing, so several can run at once. Functions panic when the lab itself fails.
//!
//! A [`scenario`] is a short text that runs on either stack, and the [`differential`] test compares the two.
//!
//! With `LAB_KEEP=1`, a lab's folder with the logs is not deleted.

#![doc(hidden)]

mod background;
mod ports;
mod process;
mod releases;
mod wait;

mod lab;
mod launcher;
mod machine;
mod power;
mod ssh;
mod switch;
mod vm;

mod agents;
mod journal;

mod checks;
pub mod cib;
mod cluster;
mod corosync_conf;
mod stack;
mod status;

pub mod differential;
pub mod order;
pub mod postgresql;
pub mod prediction;
pub mod recipe;
pub mod scenario;
pub mod services;
pub mod soak;
pub mod sweep;

pub use agents::{Agents, Fault, Instance};
pub use background::Background;
pub use checks::run_on_all;
pub use cluster::{Cluster, Setup, node_name};
pub use corosync_conf::CorosyncConf;
pub use journal::{Call, Event, now};
pub use lab::Lab;
pub use machine::{Kind, Machine};
pub use ports::{reserve_port, reserve_ports};
pub use power::{FenceDevice, FenceMode, Fencing};
pub use process::{Daemon, Outcome, Process};
pub use releases::{Release, example};
pub use rustix::process::Signal;
pub use stack::Stack;
pub use status::Status;
pub use switch::Switch;
pub use vm::Image;
pub use wait::{TIMEOUT, poll, wait_for, wait_until};

/// Where `install.sh` unpacks the Debian programs whose packages cannot be installed beside Pacemaker.
pub const UNPACKED: &str = "/usr/local/lib/understudy-tests";

/// Ignores poisoning: a failed test must still power off its machines.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

/// Calls `work` for all items at once.
pub fn in_parallel<T: Send, R: Send>(
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = items.into_iter().map(|item| scope.spawn(|| work(item))).collect();
        let results = threads.into_iter().map(|thread| thread.join());
        results
            .map(|result| result.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    })
}
