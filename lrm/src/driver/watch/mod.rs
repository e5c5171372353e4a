//! Connects the [`Watcher`] to the kernel: pidfds, rtnetlink and the mount table.

mod daemons;
mod inspector;
pub(super) mod links;
mod pidfds;
mod survey;
mod tables;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cluster_types::log;
use mio::{Registry, Token, Waker};

pub(super) use self::daemons::{TAG_VARIABLE, Tags};
use self::inspector::Inspector;
use self::pidfds::Pidfds;
use self::survey::{Answer, Question};
use self::tables::{Kind, Table};
use super::DriverConfig;
use crate::operation::ResourceId;
use crate::watch::{Finding, Target, WatchId, Watcher};

/// Tokens below this belong to running agents.
pub(super) const FIRST_TOKEN: usize = usize::MAX / 2;
const ADDRESSES: Token = Token(FIRST_TOKEN);
const MOUNTS: Token = Token(FIRST_TOKEN + 1);
const FIRST_PIDFD: usize = FIRST_TOKEN + 2;

/// Logs why a kind of target cannot be watched, once.
#[derive(Debug, Default)]
struct Degradation {
    logged: bool,
}

impl Degradation {
    fn report(&mut self, subject: &str, cause: &dyn std::fmt::Display) -> Finding {
        if !std::mem::replace(&mut self.logged, true) {
            log::warn!(
                "cannot watch {subject}: {cause}; the affected resources are monitored at their intervals only"
            );
        }
        Finding::Unavailable
    }
}

/// The event sources of all targets except systemd units.
#[derive(Debug)]
pub(super) struct Sources {
    registry: Registry,
    pub(super) tags: Tags,
    pidfds: Pidfds,
    addresses: Table,
    mounts: Table,
    inspector: Inspector,
}

impl Sources {
    pub(super) fn new(
        registry: &Registry,
        waker: Arc<Waker>,
        config: &DriverConfig,
    ) -> io::Result<Self> {
        Ok(Self {
            registry: registry.try_clone()?,
            tags: Tags::new(config),
            pidfds: Pidfds::default(),
            addresses: Table::new(Kind::Addresses, ADDRESSES),
            mounts: Table::new(Kind::Mounts, MOUNTS),
            inspector: Inspector::new(waker),
        })
    }

    /// Starts an inspection. Returns its finding if the target cannot be watched.
    pub(super) fn inspect(
        &mut self,
        id: WatchId,
        resource: &ResourceId,
        target: Target,
    ) -> Option<Finding> {
        let question = match target {
            Target::Address(address) => {
                self.addresses.subscribe(&self.registry, id).then_some(Question::Address(address))
            }
            Target::Mount(path) => {
                self.mounts.subscribe(&self.registry, id).then_some(Question::Mount(path))
            }
            Target::PidFile(file) => Some(Question::PidFile(file)),
            Target::Daemons => Some(Question::Daemons(self.tags.of(resource))),
            Target::Unit(_) => None,
        };
        let asked = question.is_some_and(|question| self.inspector.ask(id, question));
        (!asked).then_some(Finding::Unavailable)
    }

    pub(super) fn release(&mut self, id: WatchId) {
        self.inspector.cancel(id);
        self.pidfds.release(id);
        self.addresses.unsubscribe(id);
        self.mounts.unsubscribe(id);
    }

    /// Handles a readiness event whose token is at least [`FIRST_TOKEN`].
    pub(super) fn ready(&mut self, now: Duration, token: Token, watcher: &mut Watcher) {
        match token {
            ADDRESSES => self.addresses.acknowledge().for_each(|id| watcher.changed(id)),
            MOUNTS => self.mounts.acknowledge().for_each(|id| watcher.changed(id)),
            _ => {
                if let Some((id, pid)) = self.pidfds.take_exited(token) {
                    watcher.exited(now, id, pid);
                }
            }
        }
    }

    /// Passes completed inspections to the watcher.
    pub(super) fn collect(&mut self, now: Duration, watcher: &mut Watcher) {
        for (id, answer) in self.inspector.take_answers(now) {
            let finding = match answer {
                Answer::Found(finding) => finding,
                Answer::Pid(pid) => self.pidfds.watch_pid_file(&self.registry, id, pid),
                Answer::Daemons(pids) => {
                    let (finding, exited) = self.pidfds.watch_daemons(&self.registry, id, &pids);
                    exited.into_iter().for_each(|pid| watcher.exited(now, id, pid));
                    finding
                }
            };
            watcher.inspected(now, id, finding);
        }
    }

    /// Sends waiting inspections to the inspector's thread, if it may take them.
    pub(super) fn flush(&mut self, now: Duration) {
        self.inspector.flush(now);
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.inspector.poll_timeout()
    }
}
