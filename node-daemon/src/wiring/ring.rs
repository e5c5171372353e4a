//! The loop of messaging: the ring on its sockets, the mailboxes of the node, and programs written for corosync.

mod order;
mod programs;
mod view;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use cluster_configuration::keys::{Effect, OwnKeys};
use cluster_configuration::orders::{Answer, Caller, Code, OrderDesk};
use cluster_configuration::reload::check_reach;
use cluster_mailbox::{Address, Body, Ending, Envelope, HealthQuestion, Now, Room, Target};
use cluster_transport::mailbox::{Gathering, Inbox, Mail, Mailbox, Mailboxes};
use cluster_transport::socket::{News, SubsystemSocket};
use cpg::driver::{Driver, DriverConfiguration, DriverError, FIRST_FREE_TOKEN};
use cpg::node::NodeEvent;
use cpg::security::{Key, KeyId};
use mio::{Token, Waker};
use quorum::Votes;
use quorum::device::net::{NetDevice, NetDeviceError, NetNotice, NetSettings};
use quorum::options::{NodeVotes, Section};
use quorum::votes::Request;

use self::programs::Programs;
use super::claims_file::ClaimsFile;
use super::disk::VotesFile;
use super::pulse::{self, Pulse};
use super::report_socket::ReportSocket;
use super::{Clock, NodeSettings, Outbox, SettingsError, rooms};
use crate::logging;
use crate::messaging::{DeviceChange, Messaging, RingReport};

/// How long an orderly leave may take.
const FAREWELL: Duration = Duration::from_millis(200);
/// Asks for what no administrator asked for.
const NOBODY: u64 = u32::MAX as u64;
/// Pieces of mail taken before the ring is looked at again.
const BATCH: usize = 512;
/// Somebody wants to look at the ring.
const REPORT_SOCKET: Token = Token(FIRST_FREE_TOKEN + 1);
/// The connection of the quorum device.
const DEVICE: Token = Token(FIRST_FREE_TOKEN + 2);

/// Somebody orders something; more tokens after it are those of the connections.
const ORDERS: Token = Token(FIRST_FREE_TOKEN + 3);
/// The subsystems in processes of their own; more tokens after it are those of the connections.
const SUBSYSTEM_SOCKET: Token = Token(1 << 16);
/// Programs written for corosync; more tokens after it are those of their connections.
const PROGRAMS: usize = 1 << 40;

/// The configuration as it was read again.
struct Fresh {
    node: NodeSettings,
    answer: Answer,
    section: Section,
    nodes: Vec<NodeVotes>,
    net: Option<NetSettings>,
    key: Option<Key>,
}

/// The quorum device of model `net`; it connects with the first ring.
fn connect(
    settings: NetSettings,
    driver: &Driver,
    waker: Arc<Waker>,
    resolved: Arc<AtomicBool>,
) -> Result<NetDevice, NetDeviceError> {
    let host = format!("{}:{}", settings.host, settings.port);
    let wake = move || {
        resolved.store(true, Ordering::Release);
        if let Err(error) = waker.wake() {
            log::error!("wiring: {error}");
        }
    };
    let tell = move |notice| match notice {
        NetNotice::Connected { encrypted } => {
            let how = if encrypted { "over TLS" } else { "in clear" };
            log::info!("quorum device: {host} has accepted this node, {how}");
        }
        NetNotice::Checked { passed } => {
            let result = if passed { "pass" } else { "fail" };
            log::info!("quorum device: this node's checks {result}");
        }
        NetNotice::Apart(problem) => log::warn!("quorum device: {host}: {problem}"),
        NetNotice::Word { ring, cast } => {
            let counts = if cast { "count" } else { "do not count" };
            log::info!("quorum device: its votes {counts} in ring {ring}");
        }
    };
    NetDevice::new(settings, driver.registry(), DEVICE, Arc::new(wake), tell)
}

/// Messaging on real sockets.
pub struct RingLoop {
    node: NodeSettings,
    driver: Driver,
    messaging: Messaging,
    /// What the quorum device runs with.
    net: Option<NetSettings>,
    /// The key to which the ring is about to change.
    new_key: Option<KeyId>,
    report_socket: ReportSocket,
    desk: OrderDesk,
    subsystem_socket: SubsystemSocket,
    /// None where something else listens at their addresses.
    programs: Option<Programs>,
    /// What programs see of the node is out of date.
    unshown: bool,
    pulse: Pulse,
    /// Keys of the map that administrators have made.
    own_keys: OwnKeys,
    /// Who waits for a reload.
    reloading: Vec<Caller>,
    waker: Arc<Waker>,
    inbox: Inbox,
    mailbox: Mailbox,
    clock: Clock,
    /// The name of the quorum device's host has been resolved.
    resolved: Arc<AtomicBool>,
    /// Whom to tell what messaging cannot do itself.
    tell: Box<dyn Fn(Wish) + Send>,
}

/// What messaging wants of those who started it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    /// A reload has changed the log: the other processes of the node have to follow.
    FollowLog,
    /// The node is to stop in order.
    ShutDown,
}

/// Why messaging cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum RingError {
    /// The ring's driver.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// The configuration cannot be used.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// What the votes must remember.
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
        let directory = node.state.join("ring");
        cluster_transport::make_private(&directory)?;
        let (store, remembered) =
            VotesFile::open(&directory).map_err(|error| RingError::Votes(error.to_string()))?;
        let (settings, net) = node.votes()?;
        let votes = Votes::new(settings, remembered);
        let messaging = Messaging::new(node.id, node.node_names(), votes, Box::new(store));
        let claims = ClaimsFile::in_directory(&rooms::fleeting(&node.state, &node.ipc));
        let stored = claims.read()?;
        let mut messaging =
            messaging.with_rulings().with_stored_claims(&stored, move |new| claims.write(new));
        let (own, nameless) = node.nameless();
        messaging.expect_names(own, nameless);
        let driver = Driver::start(node.driver(directory)?)?;
        let waker = Arc::new(Waker::new(driver.registry(), Token(FIRST_FREE_TOKEN))?);
        let report_socket = ReportSocket::open(&node.state, driver.registry(), REPORT_SOCKET)?;
        let desk = OrderDesk::open(&node.state, driver.registry(), ORDERS)?;
        let subsystem_socket =
            SubsystemSocket::open(node.id, &node.state, driver.registry(), SUBSYSTEM_SOCKET)?;
        let programs = Programs::open(node.id.into(), &node.ipc, driver.registry(), PROGRAMS);
        let programs = programs.inspect_err(|error| {
            log::warn!("programs written for corosync do not find this node: {error}");
        });
        let resolved = Arc::new(AtomicBool::new(false));
        if let Some(net) = &net {
            let device = connect(net.clone(), &driver, waker.clone(), resolved.clone())?;
            messaging = messaging.with_device(Box::new(device));
        }
        let (mailbox, inbox) = Mailbox::new(Some(waker.clone()));
        let (node, new_key) = (node.clone(), None);
        Ok(RingLoop {
            node,
            driver,
            messaging,
            net,
            new_key,
            report_socket,
            desk,
            subsystem_socket,
            programs: programs.ok(),
            unshown: true,
            pulse: Pulse::default(),
            own_keys: OwnKeys::default(),
            reloading: Vec::new(),
            waker,
            inbox,
            mailbox,
            clock: clock.ageless(),
            resolved,
            tell: Box::new(|_| {}),
        })
    }

    /// Tells these what it cannot do itself.
    #[must_use]
    pub fn telling(self, tell: Box<dyn Fn(Wish) + Send>) -> RingLoop {
        RingLoop { tell, ..self }
    }

    /// Whether programs written for corosync find this node.
    pub fn serves_programs(&self) -> bool {
        self.programs.is_some()
    }

    /// Where to send what is for messaging.
    pub fn mailbox(&self) -> Mailbox {
        self.mailbox.clone()
    }

    /// Runs until it is told to stop, then leaves the ring in order.
    ///
    /// # Errors
    /// When the ring cannot go on.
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
            if ready.is_empty() && !behind && self.rests() {
                continue; // the ring has only turned
            }
            let _gathering = Gathering::new(mailboxes);
            // Before any mail is passed on: the ring for which it was written may be over.
            self.messaging.look(self.driver.endpoint().node(), self.driver.now());
            self.hand_out(mailboxes);
            if ready.contains(&DEVICE) || self.resolved.swap(false, Ordering::Acquire) {
                self.messaging.device_ready(self.now());
            }
            if ready.contains(&REPORT_SOCKET) {
                let date = jiff::Zoned::now().strftime("%a %b %e %H:%M:%S %Y").to_string();
                self.report_socket.serve(&|| self.report(&date));
            }
            if !ready.is_empty() {
                self.take_orders(&ready)?;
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
            if let Some(by) = self.messaging.killed_by() {
                log::error!("Killed by node {by} : Killed by corosync-cfgtool");
                return Ok(Ending::Fatal);
            }
            if let Some(error) = self.messaging.failed() {
                return Err(RingError::Votes(error.to_owned()));
            }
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
            .with_configuration(self.node.cluster(), self.node.map())
            .with_keys(self.own_keys.iter())
    }

    /// Asks the subsystems how they are, and ends those that hang. False if one cannot be ended alone.
    fn look_after_subsystems(&mut self, mailboxes: &Mailboxes) -> bool {
        let now = self.now().elapsed;
        if now < self.pulse.next() {
            return true;
        }
        let subsystem_socket = &self.subsystem_socket;
        let look = self.pulse.look(now, |room| pulse::works(room, subsystem_socket.process(room)));
        let from = Address { node: self.node.id, room: Room::Messaging };
        for room in look.ask {
            let body = HealthQuestion { round: look.round }.into();
            mailboxes.post(Envelope { from, to: Target::Here(room), body });
        }
        look.hang.into_iter().all(|room| {
            log::error!("messaging: {room} does not answer, and will now be killed");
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
                    mailboxes.post(super::event_loop::health(from, asker, asked.round, true));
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
            let messaging = &mut self.messaging;
            self.driver.act(|node, time| messaging.flush(node, time))?;
            let mut idle = true;
            while let Some(event) = self.driver.poll_event() {
                idle = false;
                if let NodeEvent::ActivateKey(key) = event {
                    self.retire_old_keys(key)?;
                }
                let Some(event) = self.tell_programs(event) else { continue };
                self.messaging.look(self.driver.endpoint().node(), self.driver.now());
                self.messaging.event(self.now(), event);
                if self.messaging.take_reload() {
                    self.reload()?;
                }
            }
            self.hand_out(mailboxes);
            while let Some((caller, result)) = self.messaging.poll_reply() {
                self.answer_ruled(Caller(caller), result);
            }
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
            Ok(Effect::Configuration(node, answer)) => match self.fresh(*node, answer) {
                Ok(fresh) => self.take_over(fresh),
                Err(error) => Ok(Answer::refused(Code::InvalidParam, &error)),
            },
            Ok(Effect::ForceGather) => {
                log::error!("Forcing into GATHER state");
                self.driver.act(|node, now| node.force_gather(now))?;
                Ok(Answer::default())
            }
            Ok(Effect::Kept | Effect::CancelWaiting) => Ok(Answer::default()),
            Err(refused) => Ok(refused),
        }
    }

    /// Somebody asks: the order goes round if this node's own file can be used.
    fn ask_for_reload(&mut self, caller: Caller) {
        let usable = self.look_again().and_then(|fresh| {
            check_reach(self.driver.endpoint(), self.node.cluster(), fresh.node.cluster())
        });
        match usable {
            Ok(()) => {
                self.reloading.push(caller);
                self.messaging.order_reload();
            }
            Err(error) => {
                log::error!("Unable to reload config file: {error}");
                self.answer(caller, &Answer::refused(Code::InvalidParam, &error));
            }
        }
    }

    fn answer_reload(&mut self, answer: &Answer) {
        self.unshown = true;
        for caller in std::mem::take(&mut self.reloading) {
            self.answer(caller, answer);
        }
    }

    /// The file as it is now, and what it would make of the quorum device.
    fn look_again(&self) -> Result<Fresh, SettingsError> {
        let (node, answer) = self.node.reread()?;
        self.fresh(node, answer)
    }

    fn fresh(&self, node: NodeSettings, answer: Answer) -> Result<Fresh, SettingsError> {
        let (section, nodes) = node.quorum_section()?;
        let settings = self.messaging.votes().settings_after(&section, &nodes);
        let usable = settings.device.as_ref().is_some_and(|device| device.enabled);
        let net = if usable { node.device(&section, &nodes, &settings)? } else { None };
        let key = node.key()?;
        Ok(Fresh { node, answer, section, nodes, net, key })
    }

    /// All nodes are at this point of the order: the configuration is read again, and taken over if it can
    /// be used.
    fn reload(&mut self) -> Result<(), RingError> {
        let fresh = match self.look_again() {
            Ok(fresh) => fresh,
            Err(error) => {
                log::error!("Unable to reload config file: {error}");
                self.answer_reload(&Answer::refused(Code::InvalidParam, &error));
                return Ok(());
            }
        };
        let answer = self.take_over(fresh)?;
        self.answer_reload(&answer);
        Ok(())
    }

    /// This configuration is in force from now on.
    fn take_over(&mut self, fresh: Fresh) -> Result<Answer, RingError> {
        let Fresh { node, mut answer, section, nodes, net, key } = fresh;
        let device = match (net == self.net, &net) {
            (true, _) => DeviceChange::Keep,
            (false, None) => DeviceChange::Replace(None),
            (false, Some(new)) => {
                let parts = (self.waker.clone(), self.resolved.clone());
                match connect(new.clone(), &self.driver, parts.0, parts.1) {
                    Ok(device) => DeviceChange::Replace(Some(Box::new(device))),
                    Err(error) => {
                        log::error!("quorum device: {error}");
                        answer.errors.push(format!("the quorum device is off: {error}"));
                        DeviceChange::Replace(None)
                    }
                }
            }
        };
        let cluster = node.cluster();
        let binds = DriverConfiguration::binds_of(cluster);
        for error in self.driver.reconfigure(cluster.ring(), cluster.links(), &binds)? {
            log::error!("{error}");
            answer.errors.push(error.to_string());
        }
        if let Some(key) = key {
            self.change_key(key, &mut answer)?;
        }
        let (own, nameless) = node.nameless();
        self.messaging.expect_names(own, nameless);
        self.messaging.reload(self.now(), node.node_names(), section, nodes, device);
        log::info!("the configuration has changed: {:?}", answer.changed);
        for notice in &answer.notices {
            log::warn!("{notice}");
        }
        if answer.changed.iter().any(|key| key.starts_with("logging.")) {
            match logging::configure(&node.cluster().logging) {
                Ok(()) => (self.tell)(Wish::FollowLog),
                Err(error) => {
                    log::error!("{error}");
                    answer.errors.push(error.to_string());
                }
            }
        }
        (self.node, self.net) = (node, net);
        Ok(answer)
    }

    /// Every node has the new key from here on, as all are at this point; then all begin to send with it,
    /// and then the old one is dropped. Every node orders both, so that it does not hang on one.
    fn change_key(&mut self, key: Key, answer: &mut Answer) -> Result<(), RingError> {
        let loaded = self.driver.act_on_endpoint(|endpoint, _| {
            let before = endpoint.active_key();
            endpoint.load_key(key).map(|new| (before != Some(new)).then_some(new))
        })?;
        match loaded {
            Ok(None) => {}
            Ok(Some(new)) => {
                self.new_key = Some(new);
                self.driver.act(|node, now| node.activate_key(new, now))?;
            }
            Err(error) => {
                log::error!("the new key: {error}");
                answer.errors.push(format!("the new key: {error}"));
            }
        }
        Ok(())
    }

    fn retire_old_keys(&mut self, key: KeyId) -> Result<(), RingError> {
        if self.new_key.take_if(|new| *new == key).is_some() {
            log::info!("crypto reconfigured: the new key is in use");
            self.driver.act(|node, now| node.retire_keys_except(key, now))?;
        }
        Ok(())
    }

    fn leave(mut self, mailboxes: &Mailboxes) -> Result<Ending, RingError> {
        let end = Instant::now() + FAREWELL;
        self.messaging.ask(self.now(), NOBODY, Request::Leave);
        while !self.messaging.may_leave() && Instant::now() < end {
            self.carry(mailboxes)?;
            self.driver.turn(Some(Duration::from_millis(10)))?;
        }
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
