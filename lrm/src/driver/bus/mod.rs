//! The D-Bus connection to systemd, and the unit actions in flight on it.
//!
//! One thread connects and sends, and another reads. The driver passes calls to the first and takes replies from the
//! second, so it never blocks, even if the bus hangs.

pub(super) mod diagnosis;
mod watch;
mod window;
mod without_bus;

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use cluster_types::log;
use cluster_types::threads::inherit;
use mio::Waker;
use zbus::connection::Builder;
use zbus::export::futures_core::Stream;
use zbus::message::{Message, Type};
use zbus::{Connection, MessageStream, OwnedObjectPath, OwnedVariant, block_on};

use self::watch::Notice;
use self::window::Window;
use super::units::overrides;
use crate::executor::RunId;
use crate::outcome::{ExecStatus, OcfExit, Outcome, StartError};
use crate::systemd::{
    Call, Progress, Reply, SERVICE_PROPERTIES, Step, UnitAction, UnitName, WatchedUnits,
    unit_agents,
};
use crate::watch::{WatchId, Watcher};

const BUS: &str = "org.freedesktop.DBus";
const BUS_PATH: &str = "/org/freedesktop/DBus";
const SYSTEMD: &str = "org.freedesktop.systemd1";
const MANAGER_PATH: &str = "/org/freedesktop/systemd1";
const MANAGER: &str = "org.freedesktop.systemd1.Manager";
const UNIT: &str = "org.freedesktop.systemd1.Unit";
const SERVICE: &str = "org.freedesktop.systemd1.Service";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";

/// systemd counts as hung if it leaves a call unanswered from one check to the next.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// A monitor or stop waits at most this long for a reply before it uses `systemctl`.
pub(super) const BUS_TIMEOUT: Duration = Duration::from_secs(10);

/// Settings for running systemd units as resources.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SystemdConfig {
    /// The D-Bus address; `None` for the system bus.
    pub address: Option<String>,
    /// The directory in which unit override files are written.
    pub run_directory: PathBuf,
}

impl Default for SystemdConfig {
    fn default() -> Self {
        Self { address: None, run_directory: overrides::RUN_DIRECTORY.into() }
    }
}

impl SystemdConfig {
    /// Whether `systemctl` reaches the same systemd.
    pub(super) fn is_of_host(&self) -> bool {
        self.address.is_none() && std::env::var_os("DBUS_SYSTEM_BUS_ADDRESS").is_none()
    }
}

/// What the threads found.
#[derive(Debug)]
enum Heard {
    Unreachable(zbus::Error),
    Answer { serial: u32, reply: Reply },
    Refused { serial: u32 },
    JobRemoved { job: String, result: String },
    Notice(Notice),
    Closed,
}

/// How an action of a unit goes on, for the driver.
#[derive(Debug)]
pub(super) enum UnitEnd {
    /// It has a result.
    Answered(Outcome),
    /// There is no connection to the bus. This is the result unless systemd can be asked in another way.
    NoBus(Outcome),
    /// The same, but a call is unanswered.
    Silent(Outcome),
    /// It is no unit; run the init script.
    Script,
}

/// The driver's ends. When they are dropped the connection is closed, and both threads end.
#[derive(Debug)]
struct Link {
    calls: Sender<Message>,
    heard: Receiver<Heard>,
}

/// systemd, connected at first use and again after a connection broke.
#[derive(Debug)]
pub(super) struct Systemd {
    config: SystemdConfig,
    waker: Arc<Waker>,
    link: Option<Link>,
    window: Window,
    actions: BTreeMap<RunId, UnitAction>,
    calls: BTreeMap<u32, RunId>,
    /// The calls that start a unit. They outlast their actions, because the bus may still deliver them.
    starts: BTreeMap<u32, UnitName>,
    watched: WatchedUnits,
    /// The calls of inspections, by serial number.
    queries: BTreeMap<u32, WatchId>,
    supervised: BTreeMap<RunId, Supervision>,
    /// Set by each `daemon-reload`.
    pub(super) has_reloaded: bool,
}

#[derive(Debug, Clone, Copy)]
struct Supervision {
    next_check: Duration,
    interval: Duration,
    /// The call that was unanswered at the last check.
    unanswered: Option<u32>,
}

impl Systemd {
    pub(super) fn new(config: SystemdConfig, waker: Arc<Waker>) -> Self {
        let (window, actions, calls, watched, queries, supervised) = Default::default();
        let starts = BTreeMap::new();
        Self {
            config,
            waker,
            link: None,
            window,
            actions,
            calls,
            starts,
            watched,
            queries,
            supervised,
            has_reloaded: false,
        }
    }

    /// Begins an action; its end comes from here or from [`turn`](Self::turn).
    pub(super) fn begin(
        &mut self,
        run: RunId,
        action: &str,
        agent: &str,
        may_be_script: bool,
        verifies: bool,
    ) -> Option<UnitEnd> {
        if let Err(error) = self.connect() {
            log::error!(
                "failed to start the D-Bus thread: {error}; cannot run this action through systemd"
            );
            return Some(if may_be_script { UnitEnd::Script } else { no_connection() });
        }
        match UnitAction::begin(action, agent, may_be_script) {
            Ok((unit, steps)) => {
                self.actions.insert(run, unit.verifying(verifies));
                self.advance(run, Progress::Steps(steps))
            }
            Err(outcome) => Some(UnitEnd::Answered(outcome)),
        }
    }

    /// Forgets an action; answers to it are ignored.
    pub(super) fn abandon(&mut self, run: RunId) {
        self.actions.remove(&run);
        self.supervised.remove(&run);
        let calls = self.calls.iter().filter(|(_, other)| **other == run);
        calls.for_each(|(serial, _)| self.window.cancel(*serial));
        self.calls.retain(|_, other| *other != run);
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        let checks = self.supervised.values().map(|supervision| supervision.next_check);
        checks.chain(self.window.paused_until).min()
    }

    /// Clears the unit's start limit, which would refuse the cluster's retries. No reply is awaited.
    pub(super) fn reset_failed(&mut self, agent: &str) {
        let call = manager("ResetFailedUnit").build(&(UnitName::for_action(agent).as_str(),));
        // The start that follows reports a broken connection.
        let _ = self.send(call);
    }

    fn may_still_start(&self, unit: &UnitName) -> bool {
        self.starts
            .iter()
            .any(|(serial, other)| other == unit && self.window.is_unanswered(*serial))
    }

    /// Ends an action if one of its calls stays unanswered for an interval.
    pub(super) fn supervise(&mut self, now: Duration, run: RunId, interval: Duration) {
        let unanswered = self.calls.iter().find(|(_, of)| **of == run).map(|(serial, _)| *serial);
        let next_check = now + interval;
        self.supervised.insert(run, Supervision { next_check, interval, unanswered });
    }

    fn end_unanswered(&mut self, now: Duration, ended: &mut Vec<(RunId, UnitEnd)>) {
        let due = self.supervised.iter().filter(|(_, supervision)| supervision.next_check <= now);
        for (run, supervision) in Vec::from_iter(due.map(|(run, due)| (*run, *due))) {
            if supervision.unanswered.is_some_and(|serial| self.calls.contains_key(&serial)) {
                self.abandon(run);
                let outcome =
                    Outcome::new(OcfExit::Error, ExecStatus::Timeout, "systemd does not answer");
                ended.push((run, UnitEnd::Silent(outcome)));
            } else {
                self.supervise(now, run, supervision.interval);
            }
        }
    }

    /// Processes the messages from the reading thread, and returns the actions that completed.
    pub(super) fn turn(&mut self, now: Duration, watcher: &mut Watcher) -> Vec<(RunId, UnitEnd)> {
        let mut ended = Vec::new();
        while let Some(heard) = self.link.as_ref().and_then(|link| link.heard.try_recv().ok()) {
            match heard {
                Heard::Notice(notice) => self.noticed(now, notice, watcher),
                Heard::Refused { serial } => self.window.refused(now, serial),
                Heard::Answer { serial, reply } => {
                    self.window.answered(serial);
                    if let Some(id) = self.queries.remove(&serial) {
                        if let Some(finding) = self.query_answered(id, reply) {
                            watcher.inspected(now, id, finding);
                        }
                        continue;
                    }
                    let Some(run) = self.calls.remove(&serial) else { continue };
                    let progress = self.actions.get_mut(&run).map(|unit| unit.reply(reply));
                    let end = progress.and_then(|progress| self.advance(run, progress));
                    ended.extend(end.map(|end| (run, end)));
                }
                Heard::JobRemoved { job, result } => {
                    self.watched.concerned_by(&job).for_each(|id| watcher.changed(id));
                    let units = self.actions.iter_mut();
                    let over: Vec<(RunId, Progress)> = units
                        .filter_map(|(run, unit)| Some((*run, unit.job_ended(&job, &result)?)))
                        .collect();
                    for (run, progress) in over {
                        let end = self.advance(run, progress);
                        ended.extend(end.map(|end| (run, end)));
                    }
                }
                Heard::Unreachable(error) => {
                    log::warn!("failed to reach systemd over D-Bus: {error}");
                    self.end_watches(now, watcher);
                    ended.extend(self.unlink().map(|(run, mut unit)| {
                        match unit.reply(Reply::NotSent) {
                            Progress::NoSuchUnit => (run, UnitEnd::Script),
                            _ => (run, no_connection()),
                        }
                    }));
                }
                Heard::Closed => {
                    self.end_watches(now, watcher);
                    ended.extend(self.unlink().map(|(run, mut unit)| match unit.reply(lost()) {
                        Progress::Over(outcome) => (run, UnitEnd::NoBus(outcome)),
                        Progress::NoSuchUnit => (run, UnitEnd::Script),
                        Progress::Steps(_) => (run, no_connection()),
                    }));
                }
            }
        }
        self.end_unanswered(now, &mut ended);
        self.window.paused_until.take_if(|until| *until <= now);
        self.flush();
        ended
    }

    /// The connection is gone: gives up the actions that had to do with it.
    fn unlink(&mut self) -> impl Iterator<Item = (RunId, UnitAction)> + use<> {
        self.link = None;
        self.window = Window::default();
        self.calls.clear();
        self.supervised.clear();
        std::mem::take(&mut self.actions).into_iter()
    }

    fn advance(&mut self, run: RunId, mut progress: Progress) -> Option<UnitEnd> {
        loop {
            let steps = match progress {
                Progress::Over(outcome) => {
                    self.abandon(run);
                    return Some(UnitEnd::Answered(outcome));
                }
                Progress::NoSuchUnit => {
                    self.abandon(run);
                    return Some(UnitEnd::Script);
                }
                Progress::Steps(steps) => steps,
            };
            progress = Progress::Steps(Vec::new());
            let mut changed = false;
            for step in steps {
                let next = self.take_step(run, &step);
                if let Some(next) = next {
                    progress = next;
                    changed = true;
                }
            }
            if !changed {
                return None;
            }
        }
    }

    fn take_step(&mut self, run: RunId, step: &Step) -> Option<Progress> {
        match step {
            Step::Call(call) => match self.send(message(call)) {
                Ok(serial) => {
                    if let Call::Start(unit) | Call::Restart(unit) = call {
                        self.starts.retain(|serial, _| self.window.is_unanswered(*serial));
                        self.starts.insert(serial, unit.clone());
                    }
                    if *call != Call::Reload {
                        self.calls.insert(serial, run);
                    }
                    None
                }
                Err(error) => {
                    log::warn!("failed to send a D-Bus request to systemd: {error}");
                    Some(self.actions.get_mut(&run)?.reply(Reply::NotSent))
                }
            },
            Step::WriteOverride(name) => {
                let written = overrides::write(&self.config.run_directory, name.as_str());
                let written = written.map_err(|error| {
                    match StartError::exit_of_errno(error.raw_os_error().unwrap_or(0)) {
                        OcfExit::InsufficientPrivileges => OcfExit::InsufficientPrivileges,
                        _ => OcfExit::Error,
                    }
                });
                Some(self.actions.get_mut(&run)?.override_written(written))
            }
            Step::RemoveOverride(name) => {
                let existed = overrides::remove(&self.config.run_directory, name.as_str());
                Some(self.actions.get_mut(&run)?.override_removed(existed))
            }
        }
    }

    fn send(&mut self, message: zbus::Result<Message>) -> zbus::Result<u32> {
        self.link.as_ref().ok_or(zbus::Error::InvalidReply)?;
        let serial = self.window.push(message?);
        self.flush();
        Ok(serial)
    }

    fn flush(&mut self) {
        while let Some(link) = &self.link
            && let Some(call) = self.window.pop()
        {
            // A thread that has exited reports that, which ends all actions.
            let _ = link.calls.send(call);
        }
    }

    /// Removes the override of a unit outside a stop job.
    pub(super) fn end_override(&mut self, unit: &UnitName) -> bool {
        let existed = overrides::remove(&self.config.run_directory, unit.as_str());
        if existed {
            // Without a connection, the next reload has to do.
            let _ = self.send(message(&Call::Reload));
        }
        existed
    }

    fn connect(&mut self) -> io::Result<()> {
        if self.link.is_some() {
            return Ok(());
        }
        let (calls, to_send) = channel();
        let (sender, heard) = channel();
        let (config, waker) = (self.config.clone(), self.waker.clone());
        std::thread::Builder::new().name("systemd-calls".into()).spawn(inherit(move || {
            let end = match talk(&config, &to_send, &sender, &waker) {
                Ok(()) => Heard::Closed,
                Err(error) => Heard::Unreachable(error),
            };
            let _ = sender.send(end);
            let _ = waker.wake();
        }))?;
        self.link = Some(Link { calls, heard });
        Ok(())
    }
}

/// Connects, starts to read, and sends calls until the driver has no more or sending fails.
fn talk(
    config: &SystemdConfig,
    calls: &Receiver<Message>,
    heard: &Sender<Heard>,
    waker: &Arc<Waker>,
) -> zbus::Result<()> {
    let connection = open(config)?;
    for rule in watch::match_rules() {
        block_on(connection.call_method(Some(BUS), BUS_PATH, Some(BUS), "AddMatch", &(rule,)))?;
    }
    let incoming = MessageStream::from(&connection);
    let question = Message::method_call(BUS_PATH, "GetNameOwner").destination(BUS).interface(BUS);
    block_on(connection.send_all(&[question.build(&(SYSTEMD,))?, subscribe()?]))?;
    let (sender, waker) = (heard.clone(), waker.clone());
    std::thread::Builder::new()
        .name("systemd-answers".into())
        .spawn(inherit(move || listen(incoming, &sender, &waker)))
        .map_err(|error| zbus::Error::InputOutput(Arc::new(error)))?;
    while let Ok(call) = calls.recv() {
        if let Err(error) = block_on(connection.send(&call)) {
            log::warn!("failed to send a D-Bus request to systemd: {error}");
            break;
        }
    }
    block_on(connection.close())
}

fn manager(member: &'static str) -> zbus::message::Builder<'static> {
    Message::method_call(MANAGER_PATH, member).destination(SYSTEMD).interface(MANAGER)
}

fn subscribe() -> zbus::Result<Message> {
    manager("Subscribe").build(&())
}

fn lost() -> Reply {
    Reply::Error {
        name: "org.freedesktop.DBus.Error.NoReply".into(),
        message: "bus disconnected".into(),
    }
}

fn no_connection() -> UnitEnd {
    UnitEnd::NoBus(Outcome::new(OcfExit::Error, ExecStatus::Error, "No DBus connection"))
}

fn builder(config: &SystemdConfig) -> Builder<'static> {
    config.address.as_deref().map_or_else(Builder::system, Builder::address)
}

fn open(config: &SystemdConfig) -> zbus::Result<Connection> {
    block_on(builder(config).max_queued(const { NonZeroUsize::new(1024).unwrap() }).build())
}

fn message(call: &Call) -> zbus::Result<Message> {
    match call {
        Call::LoadUnit(unit) => manager("LoadUnit").build(&(unit.as_str(),)),
        Call::Reload => manager("Reload").build(&()),
        Call::Start(unit) => manager("StartUnit").build(&(unit.as_str(), "replace")),
        Call::Stop(unit) => manager("StopUnit").build(&(unit.as_str(), "replace")),
        Call::Restart(unit) => manager("RestartUnit").build(&(unit.as_str(), "replace")),
        Call::Property { path, name } => Message::method_call(path.as_str(), "Get")
            .destination(SYSTEMD)
            .interface(PROPERTIES)
            .build(&(if SERVICE_PROPERTIES.contains(name) { SERVICE } else { UNIT }, *name)),
    }
}

fn listen(incoming: MessageStream, sender: &Sender<Heard>, waker: &Waker) {
    let mut systemd = None;
    let mut incoming = pin!(incoming);
    while let Some(message) = block_on(poll_fn(|task| incoming.as_mut().poll_next(task))) {
        let heard = match message {
            Ok(message) => match understand(&message, &mut systemd) {
                Some(heard) => heard,
                None => continue,
            },
            Err(error) => {
                log::warn!("lost the D-Bus connection to systemd: {error}");
                break;
            }
        };
        if sender.send(heard).is_err() {
            return;
        }
        let _ = waker.wake();
    }
    let _ = sender.send(Heard::Closed);
    let _ = waker.wake();
}

/// `systemd` is the unique name that systemd has, or last had, on the bus.
fn understand(message: &Message, systemd: &mut Option<String>) -> Option<Heard> {
    let header = message.header();
    let serial = header.reply_serial().map(|serial| serial.get());
    match (header.message_type(), header.sender()?.as_str()) {
        // The reply to `GetNameOwner`.
        (Type::MethodReturn, BUS) => {
            *systemd = Some(message.body().deserialize().ok()?);
            return None;
        }
        (Type::Signal, BUS) if *header.member()? == "NameOwnerChanged" => {
            let (_, _, owner): (String, String, String) = message.body().deserialize().ok()?;
            *systemd = Some(Some(owner).filter(|owner| !owner.is_empty())?);
            return Some(Heard::Notice(Notice::Reexecuted));
        }
        // The bus is at a limit, or systemd has left it for a moment. Without systemd, or without permission, a
        // `service` resource must fall back to its init script.
        (Type::Error, BUS)
            if systemd.is_some() && !header.error_name()?.ends_with(".AccessDenied") =>
        {
            return Some(Heard::Refused { serial: serial? });
        }
        // Match rules filter only broadcasts: any client can address a signal to this connection.
        (Type::Signal | Type::MethodCall, sender) if Some(sender) != systemd.as_deref() => {
            return None;
        }
        _ => {}
    }
    if let Some(notice) = watch::notice(message) {
        return Some(Heard::Notice(notice));
    }
    match header.message_type() {
        Type::MethodReturn => {
            let body = message.body();
            let reply = if let Ok(path) = body.deserialize::<OwnedObjectPath>() {
                Reply::Path(path.to_string())
            } else if let Ok(value) = body.deserialize::<OwnedVariant>() {
                let flag = |_| value.downcast_ref::<bool>().map(|flag| flag.to_string());
                value.downcast_ref::<String>().or_else(flag).map_or(Reply::Unexpected, Reply::Text)
            } else {
                Reply::Unexpected
            };
            Some(Heard::Answer { serial: serial?, reply })
        }
        Type::Error => {
            let name = header.error_name()?.to_string();
            let message = message.body().deserialize::<String>().unwrap_or_default();
            Some(Heard::Answer { serial: serial?, reply: Reply::Error { name, message } })
        }
        Type::Signal if header.member().is_some_and(|member| *member == "JobRemoved") => {
            let body = message.body();
            let (_, job, _, result): (u32, OwnedObjectPath, String, String) =
                body.deserialize().ok()?;
            Some(Heard::JobRemoved { job: job.to_string(), result })
        }
        _ => None,
    }
}

/// Lists the systemd units that can be used as agents. Blocks, so it is for CLI tools and not for the executor's event
/// loop.
///
/// # Errors
/// Fails if the bus is unavailable or systemd does not reply.
pub fn list_units(config: &SystemdConfig) -> zbus::Result<Vec<String>> {
    let connection = open(config)?;
    let reply = block_on(connection.call_method(
        Some(SYSTEMD),
        MANAGER_PATH,
        Some(MANAGER),
        "ListUnitFiles",
        &(),
    ))?;
    let body = reply.body();
    let files: Vec<(String, String)> = body.deserialize()?;
    Ok(unit_agents(files.iter().map(|(file, _)| file.as_str())))
}

/// Returns the description of the systemd unit for an agent type, or `None` if there is no such unit. Blocks, so it is
/// for CLI tools.
///
/// # Errors
/// Fails if the bus is unavailable or systemd does not reply.
pub fn describe_unit(config: &SystemdConfig, kind: &str) -> zbus::Result<Option<String>> {
    let connection = open(config)?;
    let name = UnitName::for_existence(kind);
    let loaded = block_on(connection.call_method(
        Some(SYSTEMD),
        MANAGER_PATH,
        Some(MANAGER),
        "LoadUnit",
        &(name.as_str(),),
    ))?;
    let path: OwnedObjectPath = loaded.body().deserialize()?;
    let get = |property: &str| -> zbus::Result<String> {
        let reply = block_on(connection.call_method(
            Some(SYSTEMD),
            path.as_str(),
            Some(PROPERTIES),
            "Get",
            &(UNIT, property),
        ))?;
        let value: OwnedVariant = reply.body().deserialize()?;
        String::try_from(value)
    };
    if !matches!(get("LoadState")?.as_str(), "loaded" | "masked") {
        return Ok(None);
    }
    get("Description").map(Some)
}
