//! The messaging event loop: the ring's sockets, the node's mailboxes, and corosync clients.

mod admin;
mod calls;
mod claims_file;
mod clients;
mod control;
#[cfg_attr(not(feature = "arbiter"), path = "no_device.rs")]
mod device;
mod events;
pub mod health;
pub mod logging;
mod reload;
mod report;
mod resolver;
mod ring_floor;
mod ring_time;
#[cfg(test)]
mod stored;
mod view;
mod votes_file;

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster_configuration::candidate::Loaded;
use cluster_configuration::keys::{Effect, OwnKeys};
use cluster_configuration::{NodeSettings, SettingsError, directories};
use cluster_ipc::control::admin::Answer;
use cluster_ipc::control::server::Caller;
use cluster_messages::{Address, Body, Ending, Envelope, HealthQuestion, Now, SubsystemId, Target};
use cluster_types::log;
use cpg::driver::{Driver, DriverError, FIRST_FREE_TOKEN};
use cpg::node::NodeEvent;
use mio::{Token, Waker};
use quorum::Votes;
use quorum::votes::Request;

use crate::transport::clock::Clock;
use crate::transport::mailbox::{Gathering, Inbox, Mail, Mailbox, Mailboxes, Outbox};
use crate::transport::socket::{News, SubsystemSocket};

pub use self::calls::CallHandler;
use self::calls::CallRunner;
pub use self::claims_file::{ClaimsFile, has_claims};
use self::clients::CorosyncClients;
use self::control::ControlSocket;
use self::device::DeviceHost;
use self::health::HealthChecks;
use self::reload::Reloading;
use self::votes_file::VotesFile;
use crate::messaging::{Messaging, RingReport, TaskLease};

/// The longest wait for a clean leave.
const LEAVE_TIMEOUT: Duration = Duration::from_millis(200);
/// Separates two requests to shut down, which may travel as signals.
const GIVE_UP_DELAY: Duration = Duration::from_secs(1);
/// The requester of a request that no client has made.
const NO_CALLER: u64 = 0;
/// Most messages that are handled before the ring is polled again.
const BATCH: usize = 512;
/// The connection of the quorum device.
#[cfg(feature = "arbiter")]
const DEVICE: Token = Token(FIRST_FREE_TOKEN + 1);

// Listening sockets. The tokens of their connections follow each.
#[cfg(feature = "arbiter")]
const DEVICE_STATUS: Token = Token(FIRST_FREE_TOKEN + 32);
const CONTROL: Token = Token(FIRST_FREE_TOKEN + 64);
const SUBSYSTEM_SOCKET: Token = Token(1 << 16);
const COROSYNC_SOCKETS: usize = 1 << 40;

/// Messaging on real sockets.
pub struct RingLoop {
    /// The configuration in force.
    running: Loaded,
    driver: Driver,
    messaging: Messaging,
    device: DeviceHost,
    control: ControlSocket,
    calls: CallRunner,
    subsystem_socket: SubsystemSocket,
    /// `None` if another process listens on corosync's sockets.
    clients: Option<CorosyncClients>,
    /// The state that corosync clients see is outdated.
    is_view_stale: bool,
    /// The node is shutting down because of its `config_version`, or of another node's release.
    is_outdated: bool,
    give_up_at: Option<Duration>,
    health: HealthChecks,
    links: events::LinkWatch,
    /// User-defined cmap keys.
    own_keys: OwnKeys,
    reloading: Reloading,
    resolver: resolver::Resolver,
    inbox: Inbox,
    mailbox: Mailbox,
    clock: Clock,
    notify_supervisor: Box<dyn Fn(SupervisorRequest) + Send>,
}

/// A request from messaging to the supervisor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SupervisorRequest {
    /// A reload changed the logging configuration; the node's other processes must apply it.
    FollowLog,
    /// Shut the node down cleanly.
    ShutDown,
    /// Follows `ShutDown`: leave without waiting for the DC. The node is fenced if it leaves resources running.
    GiveUp,
}

/// A fatal error of the messaging subsystem.
#[derive(Debug, thiserror::Error)]
pub enum RingError {
    /// The ring's driver.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// The configuration cannot be used.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// The quorum state cannot be loaded or persisted.
    #[error("votes: {0}")]
    Votes(String),
    /// The quorum device cannot be used.
    #[error("quorum device: {0}")]
    Device(#[from] device::Error),
    /// A system call failed.
    #[error(transparent)]
    System(#[from] io::Error),
}

fn reopened<E: std::fmt::Display>(result: Result<(), E>) -> Answer {
    let errors = result.err().map(|error| error.to_string()).into_iter().collect();
    Answer { errors, ..Answer::default() }
}

impl RingLoop {
    /// Opens sockets and stores.
    ///
    /// # Errors
    /// When that fails.
    pub fn start(node: &NodeSettings, clock: Clock) -> Result<RingLoop, RingError> {
        RingLoop::start_in(node, clock, None)
    }

    /// With `embedded`, the ring runs in another program than the daemon. That function then answers the calls, and
    /// corosync's clients are not served, because their shared memory needs a handler for SIGBUS.
    pub fn start_in(
        node: &NodeSettings,
        clock: Clock,
        embedded: Option<CallHandler>,
    ) -> Result<RingLoop, RingError> {
        let node = &reload::finish_installation(node)?;
        let directory = node.state.join("ring");
        crate::transport::make_private(&directory)?;
        let wall = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        let (ring_time, store_ring_time) = ring_time::open(&directory, wall);
        let (store, remembered) =
            VotesFile::open(&directory).map_err(|error| RingError::Votes(error.to_string()))?;
        if embedded.is_some() {
            ring_floor::raise(&directory, node.id.into(), wall);
        }
        let running = Loaded::read_without_conversion(node.clone())?;
        let votes = Votes::new(node.votes()?.0, remembered);
        let messaging = Messaging::new(node.id, node.node_names(), votes, Box::new(store));
        let messaging = messaging.with_reloads().with_votes(&node.quorum_section()?.1);
        let messaging = events::open(messaging, node)?;
        let runtime = directories::runtime(&node.state, &node.ipc);
        let claims = ClaimsFile::in_directory(&runtime);
        let stored = claims.read()?;
        if let Err(error) = claims.write(&stored) {
            log::warn!(
                "messaging: failed to write {error}; without quorum, a watchdog resets this host even if it is idle"
            );
        }
        let mut messaging = messaging
            .with_rulings()
            .with_stored_claims(&stored, move |new| claims.write(new))
            .with_ring_time(ring_time, store_ring_time);
        let (own, nameless) = node.nameless();
        messaging.expect_names(own, nameless);
        let mut driver = Driver::start_early(node.driver(directory)?)?;
        driver.act_on_endpoint(|endpoint, _| node.configure_endpoint(endpoint))?;
        let waker = Arc::new(Waker::new(driver.registry(), Token(FIRST_FREE_TOKEN))?);
        let control = ControlSocket::open(&node.state, driver.registry(), CONTROL)?;
        let serves_clients = embedded.is_none();
        let calls = CallRunner::new(waker.clone(), embedded);
        let subsystem_socket =
            SubsystemSocket::open(node.id, &node.state, driver.registry(), SUBSYSTEM_SOCKET)?
                .marking_in(&runtime)?;
        let open = || {
            CorosyncClients::open(node.id.into(), &node.ipc, driver.registry(), COROSYNC_SOCKETS)
                .inspect_err(|error| {
                    log::warn!("failed to open the corosync IPC sockets: {error}; corosync clients cannot connect to this node");
                })
                .ok()
        };
        let clients = serves_clients.then(open).flatten();
        let place = clients.is_some().then_some(&node.ipc);
        let mut device = DeviceHost::new(driver.registry(), waker.clone(), place)?;
        if let Some(client) = device.activate(device.client(running.device.as_ref())?) {
            messaging = messaging.with_device(client);
        }
        let (mailbox, inbox) = Mailbox::new(Some(waker.clone()));
        let mut ring = RingLoop {
            running,
            driver,
            messaging,
            device,
            control,
            calls,
            subsystem_socket,
            clients,
            is_view_stale: true,
            is_outdated: false,
            give_up_at: None,
            health: HealthChecks::default(),
            links: events::LinkWatch::default(),
            own_keys: OwnKeys::default(),
            reloading: Reloading::new(waker),
            resolver: resolver::Resolver::default(),
            inbox,
            mailbox,
            clock: clock.ageless(),
            notify_supervisor: Box::new(|_| {}),
        };
        ring.resume_changes()?;
        ring.convert_device_key()?;
        Ok(ring)
    }

    /// Starts the quorum device once its key has been converted. The node runs without its vote meanwhile.
    fn convert_device_key(&mut self) -> Result<(), RingError> {
        if self.device.convert(self.running.device.as_mut())? {
            let client = self.device.client(self.running.device.as_ref())?;
            let device = self.device.activate(client);
            self.messaging.start_device(self.now(), device);
        }
        Ok(())
    }

    /// Sets the callback for requests to the supervisor.
    #[must_use]
    pub fn telling(self, notify_supervisor: Box<dyn Fn(SupervisorRequest) + Send>) -> RingLoop {
        RingLoop { notify_supervisor, ..self }
    }

    /// See [`Messaging::observe_task_lease`].
    pub fn observe_task_lease(&mut self, observer: impl FnMut(TaskLease) + Send + 'static) {
        self.messaging.observe_task_lease(observer);
    }

    /// The time on the ring's clock.
    pub fn time(&self) -> cpg::Time {
        self.driver.now()
    }

    /// Whether corosync clients can connect to this node.
    pub fn serves_programs(&self) -> bool {
        self.clients.is_some()
    }

    /// The mailbox for sending to messaging.
    pub fn mailbox(&self) -> Mailbox {
        self.mailbox.clone()
    }

    /// Runs until it is stopped, then leaves the ring cleanly.
    ///
    /// # Errors
    /// When the ring fails fatally.
    pub fn run(mut self, mailboxes: &Mailboxes) -> Result<Ending, RingError> {
        let mut more = false;
        loop {
            let now = self.now();
            let clients = self.clients.as_ref().and_then(CorosyncClients::poll_timeout);
            let timers = [self.messaging.poll_timeout(), clients].into_iter().flatten();
            let timer = timers.fold(self.health.next(), Duration::min);
            let timer = Some(timer.saturating_sub(now.elapsed));
            let behind = more || self.driver.is_behind() || self.subsystem_socket.is_behind();
            let wait = if behind { Some(Duration::ZERO) } else { timer };
            let ready = self.driver.turn(wait)?;
            self.links.turned(&self.driver, &mut self.messaging);
            self.follow_names()?;
            self.messaging.check_lease(self.driver.endpoint(), self.driver.now());
            if ready.is_empty() && !behind && self.is_idle() {
                continue; // the ring has only turned
            }
            let _gathering = Gathering::new(mailboxes);
            // Before any mail is passed on: the ring for which it was written may be over.
            self.messaging.look(self.driver.endpoint().node(), self.driver.now());
            self.deliver_locally(mailboxes);
            self.convert_device_key()?;
            if self.device.is_ready(&ready) {
                self.messaging.device_ready(self.now());
            }
            self.serve_control(&ready)?;
            if !ready.is_empty() {
                self.device.serve(&ready, self.running.device.as_ref(), self.messaging.votes());
            }
            self.serve_clients(&ready)?;
            self.serve_subsystems(&ready, mailboxes)?;
            self.messaging.handle_timeout(self.now());
            more = true;
            for _ in 0..BATCH {
                match self.inbox.next() {
                    // The node has failed, so the others must not take this for a clean exit.
                    Ok(Some(Mail::Detach(SubsystemId::Messaging))) => return Ok(Ending::Failed),
                    Ok(Some(mail)) => {
                        if self.take(mail, mailboxes)? {
                            return self.leave(mailboxes);
                        }
                    }
                    Ok(None) => {
                        more = false;
                        break;
                    }
                    Err(_) => return self.leave(mailboxes),
                }
            }
            if !self.check_subsystems(mailboxes) {
                return Ok(Ending::Failed);
            }
            self.drain(mailboxes)?;
            self.stop_if_too_new();
            self.stop_if_outdated();
            if let Some(by) = self.messaging.killed_by() {
                log::error!("Killed by node {by} : Killed by corosync-cfgtool");
                return Ok(Ending::Fatal);
            }
            if let Some(error) = self.messaging.failed() {
                return Err(RingError::Votes(error.to_owned()));
            }
        }
    }

    /// The node may not understand a DC of such a release. Waiting for it would make its probes time out, and it would
    /// then stop the resources on the other nodes.
    fn stop_if_too_new(&mut self) {
        let now = self.now().elapsed;
        if self.messaging.is_too_new() && !std::mem::replace(&mut self.is_outdated, true) {
            // During the start, the supervisor kills this process at once.
            log::logger().flush();
            (self.notify_supervisor)(SupervisorRequest::ShutDown);
            self.give_up_at = Some(now + GIVE_UP_DELAY);
        }
        // The health checks wake the loop every second.
        if self.give_up_at.take_if(|at| *at <= now).is_some() {
            (self.notify_supervisor)(SupervisorRequest::GiveUp);
        }
    }

    /// A starting node that meets a higher `config_version` shuts down, as corosync does: by its outdated node list
    /// it might have quorum alone.
    fn stop_if_outdated(&mut self) {
        let newer = self.driver.endpoint().node().protocol().newer_version();
        if let Some(newer) = newer.filter(|newer| !self.is_outdated && !self.recovers_to(*newer)) {
            self.is_outdated = true;
            let own = self.driver.endpoint().node().protocol().configuration().digest;
            log::error!(
                "Received config version ({newer}) is different than my config version ({own})! Exiting"
            );
            (self.notify_supervisor)(SupervisorRequest::ShutDown);
        }
    }

    /// By the ring's clock, which includes the time that the host was suspended.
    fn now(&self) -> Now {
        Now { elapsed: self.driver.now().since(cpg::Time::ZERO), ..self.clock.now() }
    }

    fn is_idle(&self) -> bool {
        let (node, now) = (self.driver.endpoint().node(), self.now());
        let due = self.health.next() <= now.elapsed;
        let clients = self.clients.as_ref().is_none_or(|clients| clients.is_idle(now.elapsed));
        let has_mail = self.driver.has_events() || !self.messaging.parcels.is_empty();
        !due && clients && !has_mail && self.messaging.rests(now, node)
    }

    fn report(&self, date: &str) -> RingReport {
        let now = self.driver.now();
        let mut ring = report::snapshot(&self.messaging, self.driver.endpoint(), now, date);
        report::add_misses(&mut ring, self.driver.schedule_misses());
        report::add_configuration(&mut ring, self.running.node.cluster(), self.running.node.map());
        report::add_names(&mut ring, &self.messaging);
        report::add_keys(&mut ring, self.own_keys.iter());
        ring
    }

    /// Kills hung subsystems. False if one is a thread of this process.
    fn check_subsystems(&mut self, mailboxes: &Mailboxes) -> bool {
        let now = self.now().elapsed;
        if now < self.health.next() {
            return true;
        }
        // A failure was logged when the device was activated.
        let _ = self.device.listen();
        self.health.tolerance = self.running.node.cluster().timing.tolerance();
        let subsystem_socket = &self.subsystem_socket;
        let check = self
            .health
            .check(now, |subsystem| health::works(subsystem, subsystem_socket.process(subsystem)));
        let from = Address { node: self.running.node.id, subsystem: SubsystemId::Messaging };
        for subsystem in check.ask {
            let body = HealthQuestion { round: check.round }.into();
            mailboxes.post(Envelope { from, to: Target::Here(subsystem), body });
        }
        check.hang.into_iter().all(|subsystem| {
            log::error!("messaging: {subsystem} is unresponsive to health checks; killing it");
            self.subsystem_socket.end(subsystem, mailboxes)
        })
    }

    fn serve_subsystems(
        &mut self,
        ready: &[Token],
        mailboxes: &Mailboxes,
    ) -> Result<(), RingError> {
        self.subsystem_socket.turn(ready, mailboxes);
        while let Some(news) = self.subsystem_socket.poll_news() {
            match news {
                News::Came(subsystem) => {
                    self.health.connected(subsystem);
                    self.messaging.attach(subsystem);
                }
                News::Gone(subsystem) => {
                    self.health.disconnected(subsystem);
                    let messaging = &mut self.messaging;
                    self.driver.act(|node, time| messaging.detach(subsystem, node, time))?;
                }
                News::Mail(sealed) => self.messaging.send_sealed(&sealed),
            }
        }
        Ok(())
    }

    /// Returns true for a request to stop.
    fn take(&mut self, mail: Mail, mailboxes: &Mailboxes) -> Result<bool, RingError> {
        match mail {
            Mail::Attach(subsystem) => {
                self.health.connected(subsystem);
                self.messaging.attach(subsystem);
            }
            Mail::Detach(subsystem) => {
                self.health.disconnected(subsystem);
                let messaging = &mut self.messaging;
                self.driver.act(|node, time| messaging.detach(subsystem, node, time))?;
            }
            Mail::Sealed(sealed) => self.messaging.send_sealed(&sealed),
            Mail::Envelope(envelope) => match envelope.body {
                Body::Stop if envelope.to.subsystem() == SubsystemId::Messaging => return Ok(true),
                Body::HealthQuestion(asked)
                    if envelope.to.subsystem() == SubsystemId::Messaging =>
                {
                    let from =
                        Address { node: envelope.from.node, subsystem: SubsystemId::Messaging };
                    let asker = envelope.from.subsystem;
                    mailboxes.post(health::answer(from, asker, asked.round, true));
                }
                Body::HealthAnswer(answer) if envelope.to.subsystem() == SubsystemId::Messaging => {
                    self.health.answered(envelope.from.subsystem, answer.round);
                }
                _ => self.messaging.send(&envelope),
            },
        }
        Ok(false)
    }

    /// Sends queued messages and handles the ring's events, until neither is left.
    fn drain(&mut self, mailboxes: &Mailboxes) -> Result<(), RingError> {
        loop {
            self.serve_reloads()?;
            self.serve_calls();
            let messaging = &mut self.messaging;
            self.driver.act(|node, time| messaging.flush(node, time))?;
            let (mut idle, mut now) = (true, self.now());
            self.messaging.look(self.driver.endpoint().node(), self.driver.now());
            while let Some(event) = self.driver.poll_event() {
                idle = false;
                if let NodeEvent::ActivateKey(key) = event {
                    self.retire_old_keys(key)?;
                }
                let Some(event) = self.notify_clients(event) else { continue };
                // A large ring delivers hundreds of events at once, and only time can have changed between them.
                let time = self.driver.now();
                if time.since(cpg::Time::ZERO) > now.elapsed + Duration::from_millis(1) {
                    now = self.now();
                    self.messaging.look(self.driver.endpoint().node(), time);
                }
                self.messaging.event(now, event);
                self.serve_reloads()?;
            }
            self.deliver_locally(mailboxes);
            while let Some((caller, result)) = self.messaging.poll_reply() {
                self.answer_quorum_request(Caller(caller), result);
            }
            self.finish_queries();
            self.flush_clients()?;
            if idle {
                return Ok(());
            }
        }
    }

    fn deliver_locally(&mut self, mailboxes: &Mailboxes) {
        while let Some(parcel) = self.messaging.poll_parcel() {
            mailboxes.pass_on(parcel);
        }
    }

    fn apply_key_change(&mut self, effect: Result<Effect, Answer>) -> Result<Answer, RingError> {
        self.is_view_stale = true;
        match effect {
            Ok(Effect::Configuration(node, answer)) => self.apply_locally((*node, answer)),
            Ok(Effect::ForceGather) => {
                log::error!("Forcing into GATHER state");
                self.driver.act(|node, now| node.force_gather(now))?;
                Ok(Answer::default())
            }
            Ok(Effect::Kept | Effect::CancelWaiting) => Ok(Answer::default()),
            Err(refused) => Ok(refused),
        }
    }

    fn leave(mut self, mailboxes: &Mailboxes) -> Result<Ending, RingError> {
        let end = Instant::now() + LEAVE_TIMEOUT;
        self.messaging.ask(self.now(), NO_CALLER, Request::Leave);
        while !self.messaging.may_leave() && Instant::now() < end {
            self.drain(mailboxes)?;
            self.driver.turn(Some(Duration::from_millis(10)))?;
        }
        self.messaging.record(cluster_incident::event::Event::Stopped);
        self.links.turned(&self.driver, &mut self.messaging);
        self.driver.act(|node, time| node.shut_down(time))?;
        while let Some(left) =
            end.checked_duration_since(Instant::now()).filter(|left| !left.is_zero())
        {
            self.driver.turn(Some(left))?;
            while self.driver.poll_event().is_some() {}
            if self.driver.endpoint().node().protocol().phase() == cpg::protocol::PhaseName::Left {
                break;
            }
        }
        Ok(Ending::Done)
    }
}
