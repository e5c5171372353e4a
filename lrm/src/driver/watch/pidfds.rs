//! Watches processes through pidfds, which cannot be confused by a reused process id.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, Resource, getrlimit, pidfd_open};
use slab::Slab;

use super::{Degradation, FIRST_PIDFD};
use crate::watch::{Finding, Loss, WatchId};

/// At most a quarter of the limit of open files is used, too, so that agents can still be started.
const MAX_PIDFDS: u64 = 4096;

#[derive(Debug)]
struct Watched {
    watch: WatchId,
    pid: i32,
    pidfd: OwnedFd,
}

#[derive(Debug, Default)]
struct OfWatch {
    keys: Vec<usize>,
    /// A process that has exited since the last inspection.
    exited: Option<i32>,
}

#[derive(Debug, Default)]
pub(super) struct Pidfds {
    open: Slab<Watched>,
    by_watch: BTreeMap<WatchId, OfWatch>,
    degradation: Degradation,
}

impl Pidfds {
    /// Watches the process that a pid file names. If it names none that runs, the previous process stays watched.
    pub(super) fn watch_pid_file(
        &mut self,
        registry: &Registry,
        id: WatchId,
        content: Result<i32, String>,
    ) -> Finding {
        let exited = self.by_watch.entry(id).or_default().exited.take();
        let loss = match content {
            Err(reason) => Finding::Missing(Loss::PidFile(reason)),
            // The id may belong to another process by now.
            Ok(pid) if exited == Some(pid) => Finding::Lost(Loss::Process(pid)),
            Ok(pid) => match self.add(registry, id, pid) {
                Ok(true) => {
                    self.retain(id, |other| other == pid);
                    return Finding::Present;
                }
                Ok(false) => Finding::Lost(Loss::Process(pid)),
                Err(error) => return self.degradation.report("a process", &error),
            },
        };
        if self.keys(id).is_empty() { loss } else { Finding::Present }
    }

    /// Watches these processes too, and returns those that have already exited.
    pub(super) fn watch_daemons(
        &mut self,
        registry: &Registry,
        id: WatchId,
        pids: &[i32],
    ) -> (Finding, Vec<i32>) {
        let mut exited = self.retain(id, |pid| pids.contains(&pid));
        for pid in pids {
            match self.add(registry, id, *pid) {
                Ok(true) => {}
                Ok(false) => exited.push(*pid),
                Err(error) => drop(self.degradation.report("a process", &error)),
            }
        }
        (if self.keys(id).is_empty() { Finding::Unavailable } else { Finding::Present }, exited)
    }

    /// Closes the pidfd of a readiness event, and returns its watch and process id.
    pub(super) fn take_exited(&mut self, token: Token) -> Option<(WatchId, i32)> {
        // The key may have been reused since the event.
        let key = token.0.checked_sub(FIRST_PIDFD)?;
        let &Watched { watch, pid, .. } = self.open.get(key).filter(|it| has_exited(&it.pidfd))?;
        self.retain(watch, |other| other != pid);
        self.by_watch.get_mut(&watch)?.exited = Some(pid);
        Some((watch, pid))
    }

    pub(super) fn release(&mut self, id: WatchId) {
        self.retain(id, |_| false);
        self.by_watch.remove(&id);
    }

    fn keys(&self, id: WatchId) -> &[usize] {
        self.by_watch.get(&id).map_or(&[], |it| &it.keys)
    }

    /// Closes the watch's other pidfds, and returns the processes among them that have exited.
    fn retain(&mut self, id: WatchId, keep: impl Fn(i32) -> bool) -> Vec<i32> {
        let Some(of_watch) = self.by_watch.get_mut(&id) else { return Vec::new() };
        let closing: Vec<usize> =
            of_watch.keys.extract_if(.., |key| !keep(self.open[*key].pid)).collect();
        let closed = closing.into_iter().map(|key| self.open.remove(key));
        closed.filter(|it| has_exited(&it.pidfd)).map(|it| it.pid).collect()
    }

    /// Returns false if the process is not running.
    fn add(&mut self, registry: &Registry, watch: WatchId, pid: i32) -> io::Result<bool> {
        if self.keys(watch).iter().any(|key| self.open[*key].pid == pid) {
            return Ok(true);
        }
        let limit =
            getrlimit(Resource::Nofile).current.map_or(MAX_PIDFDS, |n| MAX_PIDFDS.min(n / 4));
        if self.open.len() as u64 >= limit {
            return Err(io::Error::other(format!(
                "the limit of {limit} watched processes is reached"
            )));
        }
        let Some(process) = Pid::from_raw(pid) else { return Ok(false) };
        let pidfd = match pidfd_open(process, PidfdFlags::empty()) {
            Ok(pidfd) if !has_exited(&pidfd) => pidfd,
            // The last two are returned for the id of a thread.
            Ok(_) | Err(Errno::SRCH | Errno::INVAL | Errno::NOENT) => return Ok(false),
            Err(error) => return Err(error.into()),
        };
        let token = Token(FIRST_PIDFD + self.open.vacant_key());
        registry.register(&mut SourceFd(&pidfd.as_raw_fd()), token, Interest::READABLE)?;
        let key = self.open.insert(Watched { watch, pid, pidfd });
        self.by_watch.entry(watch).or_default().keys.push(key);
        Ok(true)
    }
}

fn has_exited(pidfd: &OwnedFd) -> bool {
    let readable = || poll(&mut [PollFd::new(pidfd, PollFlags::IN)], Some(&Timespec::default()));
    rustix::io::retry_on_intr(readable) == Ok(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_process_with_the_id_of_the_one_that_exited_is_not_its_successor() {
        let (poll, mut pidfds) = (mio::Poll::new().unwrap(), Pidfds::default());
        let (id, pid) = (WatchId::new(1), std::process::id().cast_signed());
        pidfds.by_watch.entry(id).or_default().exited = Some(pid);
        assert_eq!(
            pidfds.watch_pid_file(poll.registry(), id, Ok(pid)),
            Finding::Lost(Loss::Process(pid))
        );
    }

    #[test]
    fn processes_beyond_the_limit_are_not_watched() {
        let (poll, mut pidfds) = (mio::Poll::new().unwrap(), Pidfds::default());
        let pid = std::process::id().cast_signed();
        let watch = |pidfds: &mut Pidfds, id| {
            pidfds.watch_pid_file(poll.registry(), WatchId::new(id), Ok(pid))
        };
        let refused =
            (0..=MAX_PIDFDS).find(|id| watch(&mut pidfds, *id) == Finding::Unavailable).unwrap();
        pidfds.release(WatchId::new(0));
        assert_eq!(watch(&mut pidfds, refused), Finding::Present);
    }
}
