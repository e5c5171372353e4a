//! The host's watchdog: it gets keepalives while the subsystems are healthy and the node may keep running, and is
//! disarmed after a clean shutdown.
//!
//! The subsystems that the node needs to obey the DC and to self-fence are health-checked eight times per watchdog
//! timeout. Keepalives stop if the node hangs, its subsystems exit, it requests self-fencing, or it has lost the peers
//! that rely on its reset. [`fencing::watchdog::FeedingPlan`] calculates the time from then until the reset.

#[cfg(test)]
mod chain;
mod vigil;

use std::io;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::thread;
use std::time::Duration;

use cluster_configuration::sbd::Sbd;
use cluster_mailbox::{Address, Body, Ending, Envelope, HealthQuestion, NodeId, Room, Target};
use cluster_subsystems::fencer::BootMark;
use cluster_transport::Mailbox;
use fencing::watchdog::{FeederInput, FeedingPlan, HardwareWatchdog, Watchdog, WatchdogError};
use rustix::time::{ClockId, clock_gettime};

use self::vigil::{Duty, VITAL, Vigil};
use super::{News, boot_mark, send_news};
use crate::wiring::{Inbox, Mail, NodeSettings, Outbox};

/// A machine that slept for longer may have been given up.
const NAP: Duration = Duration::from_secs(1);

/// The thread that feeds the watchdog. One that is dropped has fed it for the last time.
pub(super) struct Guard {
    me: NodeId,
    mark: BootMark,
    mailbox: Mailbox,
    thread: Option<thread::JoinHandle<()>>,
}

impl Guard {
    /// Disarms the watchdog, so that the node can stop without a reset.
    pub(super) fn release(mut self) {
        let room = Room::Watchdog;
        let from = Address { node: self.me, room };
        let stop = Envelope { from, to: Target::Here(room), body: Body::Stop };
        self.end(Mail::Envelope(Box::new(stop)));
    }

    /// The node ends for good: the machine need not be reset where nothing was started.
    pub(super) fn retire(self) {
        if !self.mark.is_set() {
            self.release();
        }
    }

    fn end(&mut self, word: Mail) {
        self.mailbox.put(word);
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            log::error!("watchdog: the keepalive thread panicked");
        }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if self.thread.is_some() {
            log::error!(
                "watchdog: keepalives stopped while the watchdog is armed; it will reset this host"
            );
            self.end(Mail::Detach(Room::Messaging));
        }
    }
}

/// Arms the watchdog of a node, if it has one, and feeds it from then on. `connect` says where the
/// subsystems are asked, and makes their answers come into the mailbox. Where services may run already,
/// because subsystems were `taken_over` or their predecessors did not stop in order, the watchdog is not
/// touched before all are well; where sbd runs it is not touched at all, for sbd feeds it. The node has to be
/// taken down when `news` say that the watchdog wants it.
///
/// # Errors
/// [`io::ErrorKind::Unsupported`] if the device cannot be used; then it is not armed.
pub(super) fn guard(
    node: &NodeSettings,
    sbd: Option<&Sbd>,
    taken_over: bool,
    news: Sender<News>,
    connect: impl FnOnce(Mailbox) -> io::Result<Arc<dyn Outbox>>,
) -> io::Result<Option<Guard>> {
    if let Some(sbd) = sbd {
        return super::sbd::watch_quorum(sbd, node, news, connect).map(|()| None);
    }
    let Some(settings) = node.watchdog.clone() else { return Ok(None) };
    let (mailbox, inbox) = Mailbox::new(None);
    let outbox = connect(mailbox.clone())?;
    let mark = boot_mark(node);
    let arm = move || {
        let device = FeedingPlan::new(settings.timeout).device;
        let watchdog = HardwareWatchdog::arm(&settings.device, device)?;
        let (path, time) = (settings.device.display(), settings.timeout.as_secs());
        log::info!(
            "watchdog: {path} is armed with a device timeout of {}s; a failed host is reset within twice the watchdog timeout of {time}s",
            device.as_secs()
        );
        Ok(watchdog)
    };
    let unusable = |error: WatchdogError| io::Error::new(io::ErrorKind::Unsupported, error);
    let armed = if taken_over || mark.is_set() { None } else { Some(arm().map_err(unusable)?) };
    let timeout = node.watchdog.as_ref().map_or(Duration::ZERO, |watchdog| watchdog.timeout);
    let keeper = Keeper { me: node.id, timeout, armed, arm, outbox };
    begin(keeper, mark, news, (mailbox, inbox)).map(Some)
}

fn begin<W: Watchdog + Send + 'static>(
    keeper: Keeper<W, impl Fn() -> Result<W, WatchdogError> + Send + 'static>,
    mark: BootMark,
    news: Sender<News>,
    (mailbox, inbox): (Mailbox, Inbox),
) -> io::Result<Guard> {
    let me = keeper.me;
    let thread = thread::Builder::new().name("watchdog".to_owned()).spawn(move || {
        if let Err(error) = lrm::driver::run_first() {
            log::warn!(
                "watchdog: failed to raise the scheduling priority of the keepalive thread: {error}"
            );
        }
        if let Err(error) = keeper.keep(&inbox) {
            log::error!("watchdog: keepalives failed: {error}; requesting self-fencing");
            send_news(&news, News::Ended(Room::Watchdog, Ending::Panic));
        }
    })?;
    Ok(Guard { me, mark, mailbox, thread: Some(thread) })
}

/// What the thread of a [`Guard`] works with.
struct Keeper<W, A> {
    me: NodeId,
    timeout: Duration,
    /// None where the device is not to be touched yet.
    armed: Option<W>,
    arm: A,
    outbox: Arc<dyn Outbox>,
}

impl<W: Watchdog, A: Fn() -> Result<W, WatchdogError>> Keeper<W, A> {
    /// Feeds the watchdog until told otherwise.
    fn keep(self, inbox: &Inbox) -> Result<(), WatchdogError> {
        let Keeper { me, timeout, mut armed, arm, outbox } = self;
        let own = Address { node: me, room: Room::Watchdog };
        let mut vigil = match armed {
            Some(_) => Vigil::new(now(), timeout),
            None => Vigil::resumed(now(), timeout),
        };
        let mut awake_until = Some(time_asleep() + NAP);
        let mut duties = Vec::new();
        loop {
            if awake_until.is_some_and(|limit| time_asleep() > limit) {
                awake_until = None;
                log::error!(
                    "watchdog: this host was suspended and may have been declared dead; stopping keepalives to self-fence"
                );
                vigil.tell(now(), FeederInput::MustReset, &mut duties);
            }
            vigil.tick(now(), &mut duties);
            for duty in duties.drain(..) {
                match duty {
                    Duty::Arm => armed = Some(arm()?),
                    Duty::Feed => armed.as_mut().map_or(Ok(()), Watchdog::feed)?,
                    Duty::Disarm => return armed.map_or_else(&arm, Ok)?.disarm(),
                    Duty::Ask(round) => {
                        for room in VITAL {
                            let body = HealthQuestion { round }.into();
                            outbox.post(Envelope { from: own, to: Target::Here(room), body });
                        }
                    }
                }
            }
            match inbox.wait_for(vigil.poll_timeout().saturating_sub(now())) {
                Ok(Some(Mail::Envelope(envelope))) => match envelope.body {
                    Body::HealthAnswer(answer) if envelope.from.node == me => {
                        vigil.answered(now(), envelope.from.room, answer, &mut duties);
                    }
                    Body::Stop if envelope.from == own => {
                        vigil.tell(now(), FeederInput::Stop, &mut duties);
                        if duties.is_empty() {
                            return Ok(()); // it must not be disarmed
                        }
                    }
                    _ => {}
                },
                Ok(Some(Mail::Detach(_))) | Err(_) => return Ok(()),
                Ok(Some(Mail::Sealed(_) | Mail::Attach(_)) | None) => {}
            }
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

    use super::*;
    use cluster_mailbox::HealthAnswer;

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
            let from = Address { room: envelope.to.room(), ..envelope.from };
            let body = HealthAnswer { round: asked.round, is_fit: true }.into();
            let to = Target::Here(Room::Watchdog);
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
        let keeper = Keeper {
            me: NodeId::new(1).unwrap(),
            timeout: Duration::from_secs(1),
            armed: is_armed.then(|| noted.clone()),
            arm: move || {
                own.add('a');
                Ok(own.clone())
            },
            outbox: Arc::new(Well(mailbox.clone())),
        };
        let guard = begin(keeper, mark, channel().0, (mailbox.clone(), inbox)).unwrap();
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
    fn nobody_else_can_have_it_disarmed() {
        let Guarded { guard, noted, mailbox, _state } = guarded(true, true);
        let me = Address { node: NodeId::new(1).unwrap(), room: Room::Watchdog };
        for from in
            [Address { node: NodeId::new(2).unwrap(), ..me }, Address { room: Room::Clients, ..me }]
        {
            let to = Target::Here(Room::Watchdog);
            mailbox.put(Mail::Envelope(Box::new(Envelope { from, to, body: Body::Stop })));
        }
        thread::sleep(Duration::from_millis(100));
        assert!(!noted.text().contains('V'));
        guard.release();
        assert!(noted.text().ends_with('V'));
    }
}
