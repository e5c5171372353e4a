//! The thread that runs a channel's ring.

use cluster_types::log;

use super::{ChannelError, Shared, failed};
use crate::driver::Driver;
use crate::group::{ClientId, Event, GroupName, ProcessId, Refusal};
use crate::node::{Node, NodeEvent};
use crate::time::Time;
use crate::wire::Guarantee;
use std::io;
use std::sync::Arc;

/// Token timeouts that leaving may take: enough to form a new ring if a member fails meanwhile.
const LEAVE_TIMEOUTS: u32 = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Starting,
    Joining,
    Joined,
    Leaving,
    Left,
}

pub(super) struct Worker {
    driver: Driver,
    client: ClientId,
    group: GroupName,
    shared: Arc<Shared>,
    phase: Phase,
    /// Own messages that some member may still lack.
    unstable: usize,
}

fn act<R>(
    driver: &mut Driver,
    request: impl FnOnce(&mut Node, Time) -> Result<R, Refusal>,
) -> Result<R, ChannelError> {
    driver.act(request).map_err(failed)?.map_err(|refusal| failed(io::Error::other(refusal)))
}

impl Worker {
    pub fn new(
        mut driver: Driver,
        group: GroupName,
        shared: Arc<Shared>,
    ) -> Result<Worker, ChannelError> {
        let client = act(&mut driver, |node, _| node.connect(ProcessId(std::process::id())))?;
        act(&mut driver, |node, _| node.tell_stable(client))?;
        Ok(Worker { driver, client, group, shared, phase: Phase::Starting, unstable: 0 })
    }

    pub fn run(mut self) {
        if let Err(error) = self.serve() {
            log::error!("the channel of group {} has stopped: {error}", self.group);
            self.shared.lock().failure.get_or_insert(error);
        }
    }

    fn serve(&mut self) -> Result<(), ChannelError> {
        let token = self.driver.endpoint().node().protocol().configuration().timing.token;
        let mut deadline = None;
        loop {
            self.deliver();
            if self.phase == Phase::Left {
                break;
            }
            let now = self.driver.now();
            if self.is_closing() && now >= *deadline.get_or_insert(now + token * LEAVE_TIMEOUTS) {
                log::warn!("timeout leaving group {}; the last messages may be lost", self.group);
                break;
            }
            self.submit(deadline.is_some())?;
            self.shared.changed.notify_all();
            let remaining = deadline.map(|deadline| deadline.since(now));
            let wait = self.driver.timeout().into_iter().chain(remaining).min();
            self.driver.turn(wait).map_err(failed)?;
        }
        self.driver.act(Node::shut_down).map_err(failed)
    }

    fn is_closing(&self) -> bool {
        self.shared.lock().failure.is_some()
    }

    fn submit(&mut self, is_closing: bool) -> Result<(), ChannelError> {
        let mut state = self.shared.lock();
        act(&mut self.driver, |node, now| {
            if self.phase == Phase::Starting && node.is_ready() {
                node.join(self.client, self.group.clone(), now)?;
                self.phase = Phase::Joining;
            }
            while self.phase == Phase::Joined && node.is_ready() {
                if let Some(message) = state.outbox.pop_front() {
                    node.multicast(self.client, Guarantee::Agreed, message, now)?;
                    self.unstable += 1;
                } else if is_closing && self.unstable == 0 {
                    node.leave(self.client, now)?;
                    self.phase = Phase::Leaving;
                } else {
                    break;
                }
            }
            Ok(())
        })
    }

    fn deliver(&mut self) {
        let me = self.driver.endpoint().node().id();
        let mut state = self.shared.lock();
        while let Some(event) = self.driver.poll_event() {
            if let NodeEvent::Trouble(trouble) = &event {
                log::warn!("{trouble}");
            }
            let NodeEvent::Client(_, event) = event else { continue };
            match &event {
                Event::Message(_) => {}
                Event::View(view) => {
                    state.record_view(view.members.len());
                    match (self.phase, view.members.iter().any(|member| member.node == me)) {
                        (Phase::Joining, true) => self.phase = Phase::Joined,
                        (Phase::Leaving, false) => self.phase = Phase::Left,
                        _ => {}
                    }
                }
                Event::Stable(count) => {
                    self.unstable = self.unstable.saturating_sub(*count);
                    continue;
                }
                Event::Ring(_) => continue,
            }
            // No event may follow the error that a reader has already seen.
            if matches!(state.failure, Some(ChannelError::Closed)) {
                continue;
            }
            if let Err(overrun) = state.inbox.push(event) {
                state.failure = Some(overrun.into());
            }
        }
    }
}

impl Drop for Worker {
    /// Releases blocked callers even after a panic.
    fn drop(&mut self) {
        let stopped = || failed(io::Error::other("the channel's thread has stopped"));
        self.shared.lock().failure.get_or_insert_with(stopped);
        self.shared.changed.notify_all();
    }
}
