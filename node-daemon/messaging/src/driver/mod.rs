//! The messaging event loop: the ring's sockets, the node's mailboxes, and corosync clients.

mod admin;
mod calls;
mod claims_file;
mod control;
mod device;
mod events;
pub mod health;
pub mod logging;
mod programs;
mod reload;
mod ring_time;
mod view;
mod votes_file;

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster_configuration::candidate::Loaded;
use cluster_configuration::keys::{Effect, OwnKeys};
use cluster_configuration::orders::{Answer, Caller};
use cluster_configuration::{NodeSettings, SettingsError, directories};
use cluster_mailbox::{Address, Body, Ending, Envelope, HealthQuestion, Now, Room, Target};
use cluster_transport::clock::Clock;
use cluster_transport::mailbox::{Gathering, Inbox, Mail, Mailbox, Mailboxes, Outbox};
use cluster_transport::socket::{News, SubsystemSocket};
use cpg::driver::{Driver, DriverError, FIRST_FREE_TOKEN};
use cpg::node::NodeEvent;
use mio::{Token, Waker};
use quorum::Votes;
use quorum::device::net::NetDeviceError;
use quorum::votes::Request;

use self::calls::CallRunner;
use self::claims_file::ClaimsFile;
use self::control::ControlSocket;
use self::device::DeviceHost;
use self::health::Pulse;
use self::programs::Programs;
use self::reload::Reloading;
use self::votes_file::VotesFile;
use crate::{Messaging, RingReport};

/// How long an orderly leave may take.
const FAREWELL: Duration = Duration::from_millis(200);
/// The requester of a request that no client has made.
const NO_CALLER: u64 = 0;
/// Most messages that are handled before the ring is polled again.
const BATCH: usize = 512;
/// The connection of the quorum device.
const DEVICE: Token = Token(FIRST_FREE_TOKEN + 1);

// Listening sockets. The tokens of their connections follow each.
const DEVICE_STATUS: Token = Token(FIRST_FREE_TOKEN + 32);
const CONTROL: Token = Token(FIRST_FREE_TOKEN + 64);
const SUBSYSTEM_SOCKET: Token = Token(1 << 16);
const PROGRAMS: usize = 1 << 40;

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
    /// None where something else listens at their addresses.
    programs: Option<Programs>,
    /// What programs see of the node is out of date.
    unshown: bool,
    /// The node is shutting down because of its `config_version`.
    is_outdated: bool,
    pulse: Pulse,
    links: events::LinkWatch,
    /// Keys of the map that administrators have made.
    own_keys: OwnKeys,
    reloading: Reloading,
    inbox: Inbox,
    mailbox: Mailbox,
    clock: Clock,
    /// Whom to tell what messaging cannot do itself.
    tell: Box<dyn Fn(Wish) + Send>,
}

/// A request from messaging to the supervisor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    /// A reload changed the logging configuration; the node's other processes must apply it.
    FollowLog,
    /// Shut the node down cleanly.
    ShutDown,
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
    Device(#[from] NetDeviceError),
    /// A system call failed.
    #[error(transparent)]
    System(#[from] io::Error),
}

/// What came of opening the files of the log anew.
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
        let node = &reload::finish_installation(node)?;
        let directory = node.state.join("ring");
        cluster_transport::make_private(&directory)?;
        let wall = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        let (ring_time, store_ring_time) = ring_time::open(&directory, wall);
        let (store, remembered) =
            VotesFile::open(&directory).map_err(|error| RingError::Votes(error.to_string()))?;
        let running = Loaded::read(node.clone())?;
        let votes = Votes::new(node.votes()?.0, remembered);
        let messaging = Messaging::new(node.id, node.node_names(), votes, Box::new(store));
        let messaging = messaging.with_reloads();
        let messaging = events::open(messaging, node)?;
        let claims = ClaimsFile::in_directory(&directories::runtime(&node.state, &node.ipc));
        let stored = claims.read()?;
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
        let calls = CallRunner::new(waker.clone());
        let subsystem_socket =
            SubsystemSocket::open(node.id, &node.state, driver.registry(), SUBSYSTEM_SOCKET)?;
        let programs = Programs::open(node.id.into(), &node.ipc, driver.registry(), PROGRAMS);
        let programs = programs.inspect_err(|error| {
            log::warn!("failed to open the corosync IPC sockets: {error}; corosync clients cannot connect to this node");
        });
        let place = programs.is_ok().then_some(&node.ipc);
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
            programs: programs.ok(),
            unshown: true,
            is_outdated: false,
            pulse: Pulse::default(),
            links: events::LinkWatch::default(),
            own_keys: OwnKeys::default(),
            reloading: Reloading::new(waker),
            inbox,
            mailbox,
            clock: clock.ageless(),
            tell: Box::new(|_| {}),
        };
        ring.resume_changes()?;
        Ok(ring)
    }

    /// Sets the callback for requests to the supervisor.
    #[must_use]
    pub fn telling(self, tell: Box<dyn Fn(Wish) + Send>) -> RingLoop {
        RingLoop { tell, ..self }
    }

    /// Whether corosync clients can connect to this node.
    pub fn serves_programs(&self) -> bool {
        self.programs.is_some()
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
            let programs = self.programs.as_ref().and_then(Programs::poll_timeout);
            let timers = [self.messaging.poll_timeout(), programs].into_iter().flatten();
            let timer = timers.fold(self.pulse.next(), Duration::min);
            let timer = Some(timer.saturating_sub(now.elapsed));
            let behind = more || self.driver.is_behind() || self.subsystem_socket.is_behind();
            let wait = if behind { Some(Duration::ZERO) } else { timer };
            let ready = self.driver.turn(wait)?;
            self.links.turned(&self.driver, &mut self.messaging);
            if ready.is_empty() && !behind && self.rests() {
                continue; // the ring has only turned
            }
            let _gathering = Gathering::new(mailboxes);
            // Before any mail is passed on: the ring for which it was written may be over.
            self.messaging.look(self.driver.endpoint().node(), self.driver.now());
            self.hand_out(mailboxes);
            if self.device.is_ready(&ready) {
                self.messaging.device_ready(self.now());
            }
            self.serve_control(&ready)?;
            if !ready.is_empty() {
                self.device.serve(&ready, self.running.device.as_ref(), self.messaging.votes());
            }
            self.serve_programs(&ready)?;
            self.serve_subsystems(&ready, mailboxes)?;
            self.messaging.handle_timeout(self.now());
            more = true;
            for _ in 0..BATCH {
                match self.inbox.next() {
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
            if !self.look_after_subsystems(mailboxes) {
                return Ok(Ending::Failed);
            }
            self.carry(mailboxes)?;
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
            (self.tell)(Wish::ShutDown);
        }
    }

    /// The present by the ring's clock, so that the votes and the quorum device see a suspended machine's sleep, too.
    fn now(&self) -> Now {
        Now { elapsed: self.driver.now().since(cpg::Time::ZERO), ..self.clock.now() }
    }

    /// There is nothing to do but to wait for the ring, or for one who wakes this loop.
    fn rests(&self) -> bool {
        let (node, now) = (self.driver.endpoint().node(), self.now());
        let due = self.pulse.next() <= now.elapsed;
        let programs = self.programs.as_ref().is_none_or(|programs| programs.rest(now.elapsed));
        !due && programs && !self.driver.has_events() && self.messaging.rests(now, node)
    }

    /// The node as it is now; `date` is the present date as people write it.
    fn report(&self, date: &str) -> RingReport {
        let now = self.driver.now();
        RingReport::of(&self.messaging, self.driver.endpoint(), now, date)
            .with_misses(self.driver.schedule_misses())
            .with_configuration(self.running.node.cluster(), self.running.node.map())
            .with_names(&self.messaging)
            .with_keys(self.own_keys.iter())
    }

    /// Asks the subsystems how they are, and ends those that hang. False if one cannot be ended alone.
    fn look_after_subsystems(&mut self, mailboxes: &Mailboxes) -> bool {
        let now = self.now().elapsed;
        if now < self.pulse.next() {
            return true;
        }
        // A failure was logged when the device was activated.
        let _ = self.device.listen();
        let subsystem_socket = &self.subsystem_socket;
        let look = self.pulse.look(now, |room| health::works(room, subsystem_socket.process(room)));
        let from = Address { node: self.running.node.id, room: Room::Messaging };
        for room in look.ask {
            let body = HealthQuestion { round: look.round }.into();
            mailboxes.post(Envelope { from, to: Target::Here(room), body });
        }
        look.hang.into_iter().all(|room| {
            log::error!("messaging: {room} is unresponsive to health checks; killing it");
            self.subsystem_socket.end(room, mailboxes)
        })
    }

    /// Reads what subsystems in other processes send.
    fn serve_subsystems(
        &mut self,
        ready: &[Token],
        mailboxes: &Mailboxes,
    ) -> Result<(), RingError> {
        self.subsystem_socket.turn(ready, mailboxes);
        while let Some(news) = self.subsystem_socket.poll_news() {
            match news {
                News::Came(room) => {
                    self.pulse.came(room);
                    self.messaging.attach(room);
                }
                News::Gone(room) => {
                    self.pulse.gone(room);
                    let messaging = &mut self.messaging;
                    self.driver.act(|node, time| messaging.detach(room, node, time))?;
                }
                News::Mail(sealed) => self.messaging.send_sealed(&sealed),
            }
        }
        Ok(())
    }

    /// Takes mail. True when it says to stop.
    fn take(&mut self, mail: Mail, mailboxes: &Mailboxes) -> Result<bool, RingError> {
        match mail {
            Mail::Attach(room) => {
                self.pulse.came(room);
                self.messaging.attach(room);
            }
            Mail::Detach(room) => {
                self.pulse.gone(room);
                let messaging = &mut self.messaging;
                self.driver.act(|node, time| messaging.detach(room, node, time))?;
            }
            Mail::Sealed(sealed) => self.messaging.send_sealed(&sealed),
            Mail::Envelope(envelope) => match envelope.body {
                Body::Stop if envelope.to.room() == Room::Messaging => return Ok(true),
                Body::HealthQuestion(asked) if envelope.to.room() == Room::Messaging => {
                    let from = Address { node: envelope.from.node, room: Room::Messaging };
                    let asker = envelope.from.room;
                    mailboxes.post(health::answer(from, asker, asked.round, true));
                }
                Body::HealthAnswer(answer) if envelope.to.room() == Room::Messaging => {
                    self.pulse.answered(envelope.from.room, answer.round);
                }
                _ => self.messaging.send(&envelope),
            },
        }
        Ok(false)
    }

    /// Carries what waits to the ring, and what the ring delivers to the mailboxes.
    fn carry(&mut self, mailboxes: &Mailboxes) -> Result<(), RingError> {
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
                let Some(event) = self.tell_programs(event) else { continue };
                // A large ring delivers hundreds of events at once, and only time can have changed between them.
                let time = self.driver.now();
                if time.since(cpg::Time::ZERO) > now.elapsed + Duration::from_millis(1) {
                    now = self.now();
                    self.messaging.look(self.driver.endpoint().node(), time);
                }
                self.messaging.event(now, event);
                self.serve_reloads()?;
            }
            self.hand_out(mailboxes);
            while let Some((caller, result)) = self.messaging.poll_reply() {
                self.answer_ruled(Caller(caller), result);
            }
            self.finish_queries();
            self.carry_to_programs()?;
            if idle {
                return Ok(());
            }
        }
    }

    /// Passes on what messaging has for the subsystems of this node.
    fn hand_out(&mut self, mailboxes: &Mailboxes) {
        while let Some(parcel) = self.messaging.poll_parcel() {
            mailboxes.pass_on(parcel);
        }
    }

    /// Does what follows from a changed key.
    fn follow(&mut self, effect: Result<Effect, Answer>) -> Result<Answer, RingError> {
        self.unshown = true;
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
        let end = Instant::now() + FAREWELL;
        self.messaging.ask(self.now(), NO_CALLER, Request::Leave);
        while !self.messaging.may_leave() && Instant::now() < end {
            self.carry(mailboxes)?;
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
