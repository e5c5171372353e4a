//! The supervisor's part where sbd runs. sbd feeds the watchdog and checks the node's health; the node waits for it
//! at the start, and fences itself in the one case that sbd can miss.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant};

use cluster_client::supervisor::Supervisor;
use cluster_configuration::sbd::{Sbd, StartSync};
use cluster_mailbox::{Address, Body, Ending, Envelope, HealthQuestion, NodeId, Room, Target};
use cluster_transport::Mailbox;
use rustix::process::{Pid, Signal, kill_process};

use super::{News, failed_start, send_news};
use crate::wiring::{Inbox, Mail, NodeSettings, Outbox};

/// How long to wait for a ping that has to come. Less than systemd's start timeout.
const REQUIRED_PING: Duration = Duration::from_secs(60);
/// The same for a ping that may come. sbd restarts its watcher within 5 s, and that tries every second.
const OPTIONAL_PING: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(50);

/// Waits until sbd has pinged the node, so that no resource starts before sbd watches it.
///
/// # Errors
/// If a required ping does not come, or if a subsystem exits or the node is stopped meanwhile.
pub(super) fn await_ping(sbd: &Sbd, node: &NodeSettings, news: &Receiver<News>) -> io::Result<()> {
    let limit = match sbd.start_sync() {
        StartSync::Required => REQUIRED_PING,
        StartSync::Optional => OPTIONAL_PING,
        StartSync::Off => return Ok(()),
    };
    let deadline = Instant::now() + limit;
    while Instant::now() < deadline {
        let state = Supervisor::connect(&node.ipc, "supervisor").and_then(|mut own| own.state());
        if state.is_ok_and(|(state, _)| state != "wait_for_ping") {
            return Ok(());
        }
        match news.recv_timeout(POLL) {
            Ok(News::Ended(room, ending)) => return Err(failed_start(room, ending)),
            Ok(News::Stop) => return Err(io::ErrorKind::Interrupted.into()),
            _ => {}
        }
    }
    let text = format!("sbd has not contacted this node within {} s", limit.as_secs());
    if sbd.start_sync() == StartSync::Required {
        return Err(io::Error::other(format!("{text}, and SBD_SYNC_RESOURCE_STARTUP is set")));
    }
    log::warn!("supervisor: {text}; starting without SBD_SYNC_RESOURCE_STARTUP");
    Ok(())
}

/// Kills sbd, so that its watchdog resets the host.
pub(super) fn kill(sbd: &Sbd) {
    let pid = sbd.pid().and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
    if let Some(Err(error)) = pid.map(|pid| kill_process(pid, Signal::KILL)) {
        log::error!("supervisor: failed to kill sbd: {error}");
    }
}

/// When a node without quorum has to fence itself.
///
/// sbd keeps feeding the watchdog of such a node while it can read its disks, or if its watcher has restarted since
/// the node had quorum. With watchdog fencing the other nodes count it as fenced after twice the timeout.
#[derive(Debug)]
struct QuorumDeadline {
    timeout: Duration,
    is_inquorate: bool,
    /// A quorum device may take longer to vote than the lease lasts.
    has_device: bool,
    at: Option<Duration>,
}

impl QuorumDeadline {
    /// The fencer is unfit if watchdog fencing applies and quorum is lost, or is unknown and the lease has expired.
    fn fencer_answered(&mut self, now: Duration, is_fit: bool) {
        if is_fit {
            self.at = None;
        } else if self.is_inquorate || !self.has_device {
            self.at.get_or_insert(now + self.timeout);
        }
    }

    fn is_due(&self, now: Duration) -> bool {
        self.at.is_some_and(|at| at <= now)
    }
}

/// Enforces the [`QuorumDeadline`] for as long as messaging runs.
///
/// # Errors
/// If `connect` fails, or no thread can be started.
pub(super) fn watch_quorum(
    sbd: &Sbd,
    node: &NodeSettings,
    news: Sender<News>,
    connect: impl FnOnce(Mailbox) -> io::Result<Arc<dyn Outbox>>,
) -> io::Result<()> {
    let (mailbox, inbox) = Mailbox::new(None);
    let outbox = connect(mailbox)?;
    let (me, has_device) = (node.id, node.map().text("quorum.device.model").is_some());
    let deadline = QuorumDeadline {
        timeout: sbd.watchdog().timeout,
        is_inquorate: false,
        has_device,
        at: None,
    };
    thread::Builder::new().name("watchdog".to_owned()).spawn(move || {
        if expires(deadline, me, &inbox, &*outbox) {
            log::error!("supervisor: quorum is lost and watchdog fencing applies; self-fencing");
            send_news(&news, News::Ended(Room::Watchdog, Ending::Panic));
        }
    })?;
    Ok(())
}

/// False if messaging exits first.
fn expires(mut deadline: QuorumDeadline, me: NodeId, inbox: &Inbox, outbox: &dyn Outbox) -> bool {
    let from = Address { node: me, room: Room::Watchdog };
    let (start, pace) = (Instant::now(), deadline.timeout / 8);
    let mut next_question = Duration::ZERO;
    while !deadline.is_due(start.elapsed()) {
        if next_question <= start.elapsed() {
            next_question = start.elapsed() + pace;
            let body = HealthQuestion { round: 0 }.into();
            outbox.post(Envelope { from, to: Target::Here(Room::Fencer), body });
        }
        match inbox.wait_for(next_question.saturating_sub(start.elapsed())) {
            Ok(Some(Mail::Envelope(envelope))) if envelope.from.node == me => match envelope.body {
                Body::Membership(ring) => deadline.is_inquorate = ring.settled && !ring.quorate,
                Body::HealthAnswer(it) => deadline.fencer_answered(start.elapsed(), it.is_fit),
                _ => {}
            },
            Ok(Some(Mail::Detach(_))) | Err(_) => return false,
            Ok(_) => {}
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deadline_runs_from_the_loss_of_quorum_until_the_fencer_is_fit() {
        let at = Duration::from_secs;
        let mut deadline =
            QuorumDeadline { timeout: at(5), is_inquorate: false, has_device: true, at: None };
        deadline.fencer_answered(at(0), false);
        assert!(!deadline.is_due(at(60)), "the device may take long to vote");
        deadline.is_inquorate = true;
        deadline.fencer_answered(at(60), true);
        assert!(!deadline.is_due(at(70)), "nobody relies on the watchdog");
        deadline.fencer_answered(at(70), false);
        deadline.is_inquorate = false;
        deadline.fencer_answered(at(73), false);
        assert_eq!((deadline.is_due(at(74)), deadline.is_due(at(75))), (false, true));
        deadline.fencer_answered(at(74), true);
        assert!(!deadline.is_due(at(75)));
        deadline.has_device = false;
        deadline.fencer_answered(at(80), false);
        assert!(deadline.is_due(at(85)), "the lease has expired");
    }
}
