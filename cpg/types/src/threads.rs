//! Tracks the threads that a node starts, directly or through its layers, so that a program can wait for their exit.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

use crate::log::Queue;

thread_local! {
    static CURRENT: RefCell<Option<ThreadGroup>> = const { RefCell::new(None) };
}

/// A set of threads. A thread that one of them starts with [`inherit`] joins the set.
#[derive(Debug, Clone, Default)]
pub struct ThreadGroup {
    members: Arc<Mutex<Vec<Member>>>,
    /// Takes the log records of the members.
    pub log: Option<Queue>,
}

#[derive(Debug)]
struct Member {
    /// Alive until the thread's function has returned.
    work: Weak<()>,
    /// The thread's directory in `/proc`, which lasts a little longer.
    task: Arc<OnceLock<PathBuf>>,
}

impl ThreadGroup {
    /// An empty group whose members never wait for the logger.
    pub fn with_log(queue: Queue) -> ThreadGroup {
        ThreadGroup { log: Some(queue), ..ThreadGroup::default() }
    }

    /// The group of the calling thread.
    pub fn current() -> Option<ThreadGroup> {
        CURRENT.try_with(|current| current.borrow().clone()).ok()?
    }

    /// Makes the calling thread pass this group on, without being a member.
    pub fn enter(&self) {
        CURRENT.set(Some(self.clone()));
    }

    /// Wraps the function of a new thread, which counts as a member from now on.
    pub fn adopt<T, F: FnOnce() -> T>(&self, work: F) -> impl FnOnce() -> T + use<T, F> {
        let (group, is_working, task) = (self.clone(), Arc::new(()), Arc::new(OnceLock::new()));
        self.members().push(Member { work: Arc::downgrade(&is_working), task: task.clone() });
        move || {
            let _is_working = is_working;
            if let Ok(link) = std::fs::read_link("/proc/thread-self") {
                task.get_or_init(|| Path::new("/proc").join(link));
            }
            group.enter();
            work()
        }
    }

    /// Whether all members have exited.
    pub fn is_empty(&self) -> bool {
        self.members().is_empty()
    }

    /// The directory in `/proc` of each running member.
    pub fn tasks(&self) -> Vec<PathBuf> {
        self.members().iter().filter_map(|member| member.task.get().cloned()).collect()
    }

    fn members(&self) -> MutexGuard<'_, Vec<Member>> {
        let mut members = self.members.lock().unwrap_or_else(PoisonError::into_inner);
        members.retain(|member| {
            member.work.strong_count() > 0 || member.task.get().is_some_and(|task| task.exists())
        });
        members
    }
}

/// Wraps the function of a new thread, so that it joins the group of the calling thread, if that has one.
pub fn inherit<T: 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Box<dyn FnOnce() -> T + Send> {
    match ThreadGroup::current() {
        Some(group) => Box::new(group.adopt(work)),
        None => Box::new(work),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;
    use std::thread::{self, Builder};

    use super::*;

    #[test]
    fn a_group_lasts_until_its_last_descendant_has_exited() {
        let (group, (release, released)) = (ThreadGroup::default(), channel::<()>());
        let parent = group.adopt(move || Builder::new().spawn(inherit(move || released.recv())));
        let child = Builder::new().spawn(parent).unwrap().join().unwrap().unwrap();
        assert!(!group.is_empty());
        drop(release);
        child.join().unwrap().unwrap_err();
        while !group.is_empty() {
            thread::yield_now();
        }
        drop(group.adopt(|| ()));
        assert!(group.is_empty(), "a thread that never started is no member");
    }
}
