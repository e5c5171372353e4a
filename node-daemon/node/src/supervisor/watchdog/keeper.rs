//! Arms, feeds and disarms the device.

use std::path::Path;
use std::time::Duration;

use cluster_admin::watchdog::{Host, Record};
use cluster_configuration::WatchdogSettings;
use cluster_messages::{Body, HealthQuestion, ToFencer, WatchdogDuty};
use cluster_types::log;
use cluster_types::threads::inherit;
use fencing::watchdog::{FeederInput, FeedingPlan, Watchdog, WatchdogError};

use super::health_check::{Duty, HealthCheck, VITAL};
use super::{Input, Link, now, time_asleep};

/// A host that was suspended for longer may have been declared dead.
const NAP: Duration = Duration::from_secs(1);
/// The pause between attempts to arm the watchdog that the CIB names.
const RETRY: Duration = Duration::from_secs(5);
const EXEMPT: &str =
    "`watchdog off` was run while this node was stopped; run it again, now that the node runs";
const IDLE: Duration = Duration::from_secs(3600);

pub(super) struct Keeper<W, A> {
    host: Host,
    /// Opens a device with a timeout.
    open: A,
    /// The host's settings name the watchdog, so the CIB's does not count.
    is_fixed: bool,
    /// See [`Host::is_exempt`]. It ends when the CIB names no watchdog.
    is_exempt: bool,
    armed: Option<Armed<W>>,
    /// The duty that has failed, and when to try again.
    retry: Option<(WatchdogDuty, Duration)>,
}

struct Armed<W> {
    settings: WatchdogSettings,
    /// `None` while it still counts from an earlier supervisor's keepalive.
    device: Option<W>,
    health_check: HealthCheck,
    /// The most time asleep that is harmless; `None` once it was exceeded.
    sleep_limit: Option<Duration>,
}

impl<W> Armed<W> {
    fn new(settings: WatchdogSettings, device: Option<W>) -> Armed<W> {
        let start = if device.is_some() { HealthCheck::new } else { HealthCheck::resumed };
        let health_check = start(now(), settings.timeout);
        Armed { settings, device, health_check, sleep_limit: Some(time_asleep() + NAP) }
    }

    fn tick(&mut self, duties: &mut Vec<Duty>) {
        if self.sleep_limit.take_if(|limit| time_asleep() > *limit).is_some() {
            log::error!(
                "watchdog: this host was suspended and may have been declared dead; stopping keepalives to self-fence"
            );
            self.health_check.tell(now(), FeederInput::MustReset, duties);
        }
        self.health_check.tick(now(), duties);
    }
}

impl<W: Watchdog, A: Fn(&Path, Duration) -> Result<W, WatchdogError>> Keeper<W, A> {
    /// Takes over a watchdog that an earlier supervisor has armed for the CIB.
    pub fn new(host: Host, open: A) -> Self {
        let armed = host.record().settings().map(|settings| Armed::new(settings, None));
        Keeper { is_exempt: host.is_exempt(), host, open, is_fixed: false, armed, retry: None }
    }

    /// Uses the watchdog of the host's settings. One that `may_be_counting` is opened only when the node is healthy.
    pub fn fix(
        &mut self,
        settings: WatchdogSettings,
        may_be_counting: bool,
    ) -> Result<(), WatchdogError> {
        let device = (!may_be_counting).then(|| arm(&self.open, &settings)).transpose()?;
        (self.armed, self.is_fixed) = (Some(Armed::new(settings, device)), true);
        self.record(None);
        Ok(())
    }

    pub fn run(mut self, link: &mut Link) -> Result<(), WatchdogError> {
        let (mut duties, mut has_priority) = (Vec::new(), false);
        loop {
            if self.armed.is_some()
                && !std::mem::replace(&mut has_priority, true)
                && let Err(error) = lrm::driver::run_first()
            {
                log::warn!(
                    "watchdog: failed to raise the scheduling priority of the keepalive thread: {error}"
                );
            }
            self.feed(link, &mut duties)?;
            let next =
                self.armed.as_ref().map_or(now() + IDLE, |armed| armed.health_check.poll_timeout());
            let input = match self.retry.take_if(|(_, due)| *due <= now()) {
                Some((duty, _)) => Some(Input::Duty(duty)),
                None => link.receive(self.retry.as_ref().map_or(next, |(_, due)| next.min(*due))),
            };
            match (input, &mut self.armed) {
                (Some(Input::Message(sender, Body::HealthAnswer(answer))), Some(armed)) => {
                    armed.health_check.answered(now(), sender, answer, &mut duties);
                }
                (Some(Input::Duty(duty)), _) if !self.is_fixed => {
                    self.follow(duty)?;
                    link.notify(ToFencer::Feeding(
                        self.armed.as_ref().map(|armed| Host::guaranteed_timeout(&armed.settings)),
                    ));
                }
                (Some(Input::ShutDown), _) if !self.is_exempt => link.shut_down(),
                (Some(Input::Release), Some(Armed { sleep_limit: Some(_), .. })) => {
                    match self.disarm() {
                        Ok(()) => self.record(None),
                        Err(error) => log::error!("watchdog: {error}; it will reset this host"),
                    }
                    return Ok(());
                }
                (Some(Input::Release | Input::Abandon), armed) => {
                    if armed.is_some() {
                        log::error!(
                            "watchdog: keepalives stopped while the watchdog is armed; it will reset this host"
                        );
                    }
                    return Ok(());
                }
                _ => {}
            }
        }
    }

    fn feed(&mut self, link: &Link, duties: &mut Vec<Duty>) -> Result<(), WatchdogError> {
        let Some(armed) = &mut self.armed else { return Ok(()) };
        armed.tick(duties);
        armed.health_check.take_event().into_iter().for_each(|event| link.record(event));
        for duty in duties.drain(..) {
            match duty {
                Duty::Arm => armed.device = Some(arm(&self.open, &armed.settings)?),
                Duty::Feed => armed.device.as_mut().map_or(Ok(()), Watchdog::feed)?,
                Duty::Ask(round) => {
                    VITAL.into_iter().for_each(|subsystem| {
                        link.send(subsystem, HealthQuestion { round }.into())
                    });
                }
            }
        }
        Ok(())
    }

    /// Arms the watchdog that the CIB names, or none. If that fails, the previous one stays armed.
    fn follow(&mut self, duty: WatchdogDuty) -> Result<(), WatchdogError> {
        self.retry = None;
        let old = self.armed.as_ref().map(|armed| armed.settings.clone());
        let new = duty.wanted.as_ref().map(|wanted| self.host.settings(wanted));
        // A change feeds the device.
        if duty.is_awaited || self.armed.as_ref().is_some_and(|armed| armed.sleep_limit.is_none()) {
            return Ok(());
        }
        if self.is_exempt && old.is_none() {
            self.is_exempt = new.is_some() || self.host.set_exempt(false).is_err();
            self.record(new.map(|_| EXEMPT.to_owned()));
            return Ok(());
        }
        let logged = self.host.record().failure;
        let failure = if old == new {
            None
        } else {
            self.replace(&duty).err().map(|error| error.to_string())
        };
        if let Some(failure) = &failure {
            if logged.as_ref() != Some(failure) {
                log::error!("watchdog: {failure}");
            }
            match old {
                None => self.retry = Some((duty, now() + RETRY)),
                Some(old) if self.armed.is_none() => self.start(old)?,
                Some(_) => {}
            }
        }
        self.record(failure);
        Ok(())
    }

    fn record(&self, failure: Option<String>) {
        let armed = self.armed.as_ref().filter(|_| !self.is_fixed).map(|armed| &armed.settings);
        if let Err(error) = self.host.store(&Record::new(armed, failure)) {
            log::error!("watchdog: failed to record its state in /run: {error}");
        }
    }

    fn replace(&mut self, duty: &WatchdogDuty) -> Result<(), Box<dyn std::error::Error>> {
        let new = duty.wanted.as_ref().map(|wanted| self.host.prepare(wanted)).transpose()?;
        self.disarm()?;
        Ok(new.map_or(Ok(()), |new| self.start(new))?)
    }

    fn start(&mut self, settings: WatchdogSettings) -> Result<(), WatchdogError> {
        let device = arm(&self.open, &settings)?;
        self.remember_driver(&settings);
        self.armed = Some(Armed::new(settings, Some(device)));
        Ok(())
    }

    /// In another thread, because keepalives must not wait for the state disk.
    fn remember_driver(&self, settings: &WatchdogSettings) {
        let (host, device) = (self.host.clone(), settings.device.clone());
        let warn = |error| {
            log::warn!(
                "watchdog: failed to record the device's driver: {error}; it may be missing after a reboot"
            )
        };
        let thread =
            std::thread::Builder::new().name("watchdog-module".to_owned()).stack_size(256 << 10);
        if let Err(error) =
            thread.spawn(inherit(move || host.remember_driver(&device).unwrap_or_else(warn)))
        {
            warn(error);
        }
    }

    fn disarm(&mut self) -> Result<(), WatchdogError> {
        let Some(Armed { settings, device, .. }) = self.armed.take() else { return Ok(()) };
        device.map_or_else(|| arm(&self.open, &settings), Ok)?.disarm()?;
        log::info!("watchdog: {} is disarmed", settings.device.display());
        Ok(())
    }
}

fn arm<W>(
    open: impl Fn(&Path, Duration) -> Result<W, WatchdogError>,
    settings: &WatchdogSettings,
) -> Result<W, WatchdogError> {
    let timeout = FeedingPlan::new(settings.timeout).device;
    let device = open(&settings.device, timeout)?;
    log::info!(
        "watchdog: {} is armed with a device timeout of {}s; a failed host is reset within twice the watchdog timeout of {}s",
        settings.device.display(),
        timeout.as_secs(),
        settings.timeout.as_secs()
    );
    Ok(device)
}
