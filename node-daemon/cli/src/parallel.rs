//! Runs jobs on a fixed number of threads.

use std::sync::{Mutex, PoisonError};
use std::thread;

/// The results, in the order of the jobs. Calls mostly wait, so the number of cores, by which rayon's pool goes, is no
/// measure for them.
pub(crate) fn in_parallel<J, R: Send>(
    threads: usize,
    jobs: impl IntoIterator<Item = J, IntoIter: Send>,
    work: impl Fn(J) -> R + Sync,
) -> impl Iterator<Item = R> {
    let jobs = Mutex::new(jobs.into_iter().enumerate());
    let next = || jobs.lock().unwrap_or_else(PoisonError::into_inner).next();
    let worker = || Vec::from_iter(std::iter::from_fn(next).map(|(at, job)| (at, work(job))));
    let mut results = thread::scope(|scope| {
        let workers = Vec::from_iter((0..threads).map(|_| scope.spawn(worker)));
        let joined = workers.into_iter().map(|worker| worker.join());
        Vec::from_iter(joined.flat_map(|it| it.unwrap_or_else(|it| std::panic::resume_unwind(it))))
    });
    results.sort_by_key(|(at, _)| *at);
    results.into_iter().map(|(_, result)| result)
}
