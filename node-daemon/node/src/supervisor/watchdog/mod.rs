//! The host's watchdog: it gets keepalives while the subsystems are healthy and the node may keep running, and is
//! disarmed after a clean shutdown.
//!
//! The subsystems that the node needs to obey the DC and to self-fence are health-checked eight times per watchdog
//! timeout. Keepalives stop if the node hangs, its subsystems exit, it requests self-fencing, or it has lost the peers
//! that rely on its reset. [`fencing::watchdog::FeedingPlan`] calculates the time from then until the reset.

mod beside_sbd;
#[cfg(test)]
mod chain;
mod health_check;
mod keeper;

pub use beside_sbd::ResetTimer;

use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::Duration;
use std::{io, thread};

use cluster_admin::watchdog::Host;
use cluster_configuration::sbd::Sbd;
use cluster_incident::event::Event;
use cluster_messages::{
    Address, Body, Ending, Envelope, NodeId, Outputs, SubsystemId, Target, ToFencer, ToWatchdog,
    WatchdogDuty,
};
use cluster_subsystems::fencer::BootMark;
use cluster_subsystems::transport::Mailbox;
use cluster_types::log;
use cluster_types::threads::inherit;
use rustix::time::{ClockId, clock_gettime};

use self::keeper::Keeper;
use super::{News, boot_mark, send_news};
use crate::wiring::activity::Activity;
use crate::wiring::{Inbox, Mail, NodeSettings, Outbox};

/// The thread that feeds the watchdog. One that is dropped has fed it for the last time.
pub struct Guard {
    me: NodeId,
    mark: BootMark,
    activity: Activity,
    mailbox: Mailbox,
    /// Returns whether the host may keep running.
    thread: Option<thread::JoinHandle<bool>>,
}

impl Guard {
    /// Disarms the watchdog, so that the node can stop without a reset. False if other nodes may be waiting for one.
    pub fn release(mut self) -> bool {
        let subsystem = SubsystemId::Watchdog;
        let from = Address { node: self.me, subsystem };
        let stop = Envelope { from, to: Target::Here(subsystem), body: Body::Stop };
        self.end(Mail::Envelope(Box::new(stop)))
    }

    /// The node ends for good: the host needs no reset unless something is active that other nodes may take over.
    pub fn retire(self) {
        let mark = self.mark.clone();
        if !(mark.is_set() && self.activity.is_any()) && self.release() {
            // Beside sbd, messaging would otherwise reset the host when it stops.
            mark.clear();
        }
    }

    fn end(&mut self, mail: Mail) -> bool {
        self.mailbox.put(mail);
        self.thread.take().is_none_or(|thread| thread.join().unwrap_or(true))
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.end(Mail::Detach(SubsystemId::Messaging));
    }
}

/// Starts the watchdog thread. `connect` returns the way to the subsystems, and has their messages put into the mailbox.
///
/// A watchdog that the host's settings name is armed at once, unless resources may already be running because the
/// subsystems were `taken_over` or did not stop cleanly. Where sbd runs, sbd feeds it.
///
/// # Errors
/// [`io::ErrorKind::Unsupported`] if that device cannot be used; then it is not armed.
pub fn guard(
    node: &NodeSettings,
    sbd: Option<&Sbd>,
    taken_over: bool,
    news: Sender<News>,
    connect: impl FnOnce(Mailbox) -> io::Result<Arc<dyn Outbox>>,
) -> io::Result<Guard> {
    let (mailbox, inbox) = Mailbox::new(None);
    let outbox = connect(mailbox.clone())?;
    let link = Link { me: node.id, inbox, outbox, news, is_awaited: false };
    let (mark, activity) = (boot_mark(node), Activity::of(node));
    if let Some(sbd) = sbd {
        let watcher = beside_sbd::Watcher::new(sbd, node);
        return spawn(link, mailbox, mark, activity, |link| watcher.run(link));
    }
    let mut keeper =
        Keeper::new(Host::new(&node.state, &node.ipc), fencing::watchdog::HardwareWatchdog::arm);
    if let Some(fixed) = &node.watchdog {
        let started = keeper.fix(fixed.clone(), taken_over || mark.is_set());
        started.map_err(|error| io::Error::new(io::ErrorKind::Unsupported, error))?;
    }
    spawn(link, mailbox, mark, activity, |link| keeper.run(link))
}

/// An error of `run` is a reason to self-fence.
fn spawn<E: std::fmt::Display>(
    mut link: Link,
    mailbox: Mailbox,
    mark: BootMark,
    activity: Activity,
    run: impl FnOnce(&mut Link) -> Result<(), E> + Send + 'static,
) -> io::Result<Guard> {
    let me = link.me;
    let thread = thread::Builder::new().name("watchdog".to_owned()).spawn(inherit(move || {
        link.notify(ToFencer::FeederStarted);
        let result = run(&mut link).inspect_err(|error| {
            log::error!("watchdog: {error}; self-fencing");
            send_news(&link.news, News::Ended(SubsystemId::Watchdog, Ending::Panic));
        });
        result.is_ok() && !link.is_awaited
    }))?;
    Ok(Guard { me, mark, activity, mailbox, thread: Some(thread) })
}

/// The thread's connection to the rest of the node.
struct Link {
    me: NodeId,
    inbox: Inbox,
    outbox: Arc<dyn Outbox>,
    news: Sender<News>,
    /// From the last [`WatchdogDuty`].
    is_awaited: bool,
}

enum Input {
    Duty(WatchdogDuty),
    /// Any other message of a local subsystem.
    Message(SubsystemId, Body),
    /// The node has joined without any means of being fenced.
    ShutDown,
    /// The node has shut down cleanly.
    Release,
    /// The thread must exit without preventing a reset.
    Abandon,
}

impl Link {
    fn send(&self, to: SubsystemId, body: Body) {
        let from = Address { node: self.me, subsystem: SubsystemId::Watchdog };
        self.outbox.post(Envelope { from, to: Target::Here(to), body });
    }

    fn shut_down(&self) {
        log::error!(
            "watchdog: shutting down this node. Repair the device, or run `understudy watchdog off` on this or another node"
        );
        send_news(&self.news, News::Stop);
    }

    /// Adds an event to the record behind `why`.
    fn record(&self, event: Event) {
        let (mut out, from) =
            (Outputs::default(), Address { node: self.me, subsystem: SubsystemId::Watchdog });
        out.record(event);
        out.envelopes
            .into_iter()
            .for_each(|(to, body)| self.outbox.post(Envelope { from, to, body }));
    }

    fn notify(&self, message: ToFencer) {
        self.send(SubsystemId::Fencer, message.into());
    }

    fn receive(&mut self, until: Duration) -> Option<Input> {
        let envelope = match self.inbox.wait_for(until.saturating_sub(now())) {
            Ok(Some(Mail::Envelope(envelope))) => *envelope,
            Ok(Some(Mail::Sealed(sealed))) => sealed.open().ok()?,
            Ok(Some(Mail::Detach(_))) | Err(_) => return Some(Input::Abandon),
            Ok(Some(Mail::Attach(_)) | None) => return None,
        };
        let sender = Some(envelope.from).filter(|from| from.node == self.me)?.subsystem;
        match envelope.body {
            Body::Stop if sender == SubsystemId::Watchdog && self.is_awaited => {
                log::error!(
                    "watchdog: this node has shut down while cut off from nodes that may be waiting for its reset"
                );
                Some(Input::Abandon)
            }
            Body::Stop if sender == SubsystemId::Watchdog => Some(Input::Release),
            Body::ToWatchdog(ToWatchdog::Duty(duty)) => {
                self.is_awaited = duty.is_awaited;
                Some(Input::Duty(duty))
            }
            Body::ToWatchdog(ToWatchdog::ShutDown) => Some(Input::ShutDown),
            body => Some(Input::Message(sender, body)),
        }
    }
}

fn read(clock: ClockId) -> Duration {
    let time = clock_gettime(clock);
    let part = |number: i64| u64::try_from(number).unwrap_or(0);
    Duration::from_secs(part(time.tv_sec)) + Duration::from_nanos(part(time.tv_nsec))
}

/// The time since the machine was booted, during which others may have waited for this node: also while it was
/// suspended.
fn now() -> Duration {
    read(ClockId::Boottime)
}

/// How long the machine was suspended since it was booted.
fn time_asleep() -> Duration {
    now().saturating_sub(read(ClockId::Monotonic))
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::mpsc::channel;
    use std::time::Instant;

    use cluster_configuration::WatchdogSettings;
    use cluster_messages::HealthAnswer;
    use fencing::watchdog::{Watchdog, WatchdogError};

    use super::*;

    /// A device that notes what is done to it.
    #[derive(Clone, Default)]
    struct Noted(Arc<Mutex<String>>);

    impl Noted {
        fn add(&self, letter: char) {
            self.0.lock().unwrap().push(letter);
        }

        fn text(&self) -> String {
            self.0.lock().unwrap().clone()
        }
    }

    impl Watchdog for Noted {
        fn feed(&mut self) -> Result<(), WatchdogError> {
            self.add('f');
            Ok(())
        }

        fn disarm(self) -> Result<(), WatchdogError> {
            self.add('V');
            Ok(())
        }
    }

    /// Subsystems that answer at once.
    struct Well(Mailbox);

    impl Outbox for Well {
        fn post(&self, envelope: Envelope) {
            let Body::HealthQuestion(asked) = envelope.body else { return };
            let from = Address { subsystem: envelope.to.subsystem(), ..envelope.from };
            let body = HealthAnswer { round: asked.round, is_fit: true }.into();
            let to = Target::Here(SubsystemId::Watchdog);
            self.0.put(Mail::Envelope(Box::new(Envelope { from, to, body })));
        }
    }

    struct Guarded {
        guard: Guard,
        noted: Noted,
        mailbox: Mailbox,
        _state: tempfile::TempDir,
    }

    /// A guard that has fed its watchdog twice, on a node where services may run or not.
    fn guarded(serves: bool, is_armed: bool) -> Guarded {
        let (mailbox, inbox) = Mailbox::new(None);
        let (noted, state) = (Noted::default(), tempfile::tempdir().unwrap());
        let mark = BootMark::of(state.path());
        if serves {
            mark.set();
        }
        let own = noted.clone();
        let host = Host::new(state.path(), &cluster_ipc::Place::Directory(state.path().into()));
        let mut keeper = Keeper::new(host, move |_: &std::path::Path, _| {
            own.add('a');
            Ok(own.clone())
        });
        let settings =
            WatchdogSettings { device: "unused".into(), timeout: Duration::from_secs(1) };
        keeper.fix(settings, !is_armed).unwrap();
        let (me, outbox) = (NodeId::new(1).unwrap(), Arc::new(Well(mailbox.clone())));
        let activity = Activity::in_directory(state.path());
        let link = Link { me, inbox, outbox, news: channel().0, is_awaited: false };
        let guard = spawn(link, mailbox.clone(), mark, activity, |link| keeper.run(link)).unwrap();
        let end = Instant::now() + Duration::from_secs(20);
        while !noted.text().ends_with("ff") {
            assert!(Instant::now() < end, "{}", noted.text());
            thread::sleep(Duration::from_millis(5));
        }
        Guarded { guard, noted, mailbox, _state: state }
    }

    #[test]
    fn an_orderly_end_disarms_and_any_other_does_not() {
        let ended = guarded(true, true);
        ended.guard.release();
        assert!(ended.noted.text().ends_with("fV"), "{}", ended.noted.text());
        let dropped = guarded(false, true);
        drop(dropped.guard);
        let fed = dropped.noted.text();
        thread::sleep(Duration::from_millis(500));
        assert_eq!(dropped.noted.text(), fed);
        assert!(!fed.contains('V'));
    }

    #[test]
    fn a_node_that_ends_for_good_is_reset_if_services_may_run_there() {
        for serves in [true, false] {
            let Guarded { guard, noted, _state, .. } = guarded(serves, true);
            guard.retire();
            assert_eq!(noted.text().ends_with('V'), !serves);
        }
    }

    #[test]
    fn a_watchdog_that_may_run_is_opened_when_all_are_well() {
        let resumed = guarded(true, false);
        assert!(resumed.noted.text().starts_with("aff"), "{}", resumed.noted.text());
        resumed.guard.release();
        assert!(resumed.noted.text().ends_with('V'));
    }

    #[test]
    fn a_shutdown_that_the_other_nodes_cannot_see_does_not_disarm() {
        let Guarded { guard, noted, mailbox, _state } = guarded(true, true);
        let duty = WatchdogDuty { wanted: None, is_relied_on: true, is_awaited: true };
        let body = ToWatchdog::Duty(duty).into();
        let from = Address { node: NodeId::new(1).unwrap(), subsystem: SubsystemId::Fencer };
        mailbox.put(Mail::Envelope(Box::new(Envelope {
            from,
            to: Target::Here(SubsystemId::Watchdog),
            body,
        })));
        assert!(!guard.release());
        assert!(!noted.text().contains('V'));
    }

    #[test]
    fn nobody_else_can_have_it_disarmed() {
        let Guarded { guard, noted, mailbox, _state } = guarded(true, true);
        let me = Address { node: NodeId::new(1).unwrap(), subsystem: SubsystemId::Watchdog };
        for from in [
            Address { node: NodeId::new(2).unwrap(), ..me },
            Address { subsystem: SubsystemId::Clients, ..me },
        ] {
            let to = Target::Here(SubsystemId::Watchdog);
            mailbox.put(Mail::Envelope(Box::new(Envelope { from, to, body: Body::Stop })));
        }
        thread::sleep(Duration::from_millis(100));
        assert!(!noted.text().contains('V'));
        guard.release();
        assert!(noted.text().ends_with('V'));
    }
}
