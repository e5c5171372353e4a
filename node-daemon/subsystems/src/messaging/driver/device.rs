//! The built-in client of the quorum device, and the status socket for `corosync-qdevice-tool`.

use std::fmt::{self, Display};
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cluster_configuration::candidate::Device;
use cluster_ipc::Place;
use cluster_ipc::control::server::{Framing, Server};
use cluster_types::log;
use cluster_types::threads::inherit;
use mio::{Registry, Token, Waker};
use quorum::Votes;
use quorum::device::QuorumDevice;
pub use quorum::device::net::NetDeviceError as Error;
use quorum::device::net::{Credentials, NetAlgorithm, NetDevice, NetNotice, NetSettings, TlsMode};
use quorum::options::TieBreaker;
use quorum::votes::NodeState;

use super::{DEVICE, DEVICE_STATUS};

/// Where `corosync-qdevice-tool` looks for the socket.
const DIRECTORY: &str = "/run/corosync-qdevice";
const SOCKET: &str = "corosync-qdevice.sock";

/// What a client has reported.
#[derive(Debug, Clone, Default)]
pub(super) struct Session {
    link: Link,
    heuristics_passed: Option<bool>,
}

#[derive(Debug, Clone, Default)]
enum Link {
    #[default]
    Connecting,
    Connected {
        encrypted: bool,
        since: String,
    },
    Failed(String),
}

impl Session {
    fn record(&mut self, server: &str, notice: NetNotice) {
        match notice {
            NetNotice::Connected { encrypted } => {
                let how = if encrypted { "over TLS" } else { "in clear" };
                log::info!("quorum device: {server} has accepted this node, {how}");
                let since = jiff::ZonedDateTime::now().strftime("%Y-%m-%dT%H:%M:%S").to_string();
                self.link = Link::Connected { encrypted, since };
            }
            NetNotice::Checked { passed } => {
                log::info!("quorum device: heuristics {}", if passed { "pass" } else { "fail" });
                self.heuristics_passed = Some(passed);
            }
            NetNotice::Apart(problem) => {
                log::warn!("quorum device: {server}: {problem}");
                self.link = Link::Failed(problem.to_string());
            }
            NetNotice::Word { ring, cast } => {
                let counts = if cast { "count" } else { "do not count" };
                log::info!("quorum device: its votes {counts} in ring {ring}");
            }
        }
    }
}

/// A client that is not in use yet. It connects only once messaging has it.
pub(super) struct Client {
    device: NetDevice,
    session: Arc<Mutex<Session>>,
}

/// The parts of the quorum device that live beside messaging.
pub(super) struct DeviceHost {
    registry: Registry,
    waker: Arc<Waker>,
    /// A thread of the client has a result.
    woken: Arc<AtomicBool>,
    /// `None` if another stack on this host owns the socket.
    path: Option<PathBuf>,
    /// Of the client in use.
    session: Option<Arc<Mutex<Session>>>,
    socket: Option<Server>,
    /// The key that is being converted, by its path. The thread gives up when this is dropped.
    conversion: Option<(PathBuf, Receiver<Credentials>, Arc<()>)>,
}

impl DeviceHost {
    pub(super) fn new(
        registry: &Registry,
        waker: Arc<Waker>,
        place: Option<&Place>,
    ) -> io::Result<DeviceHost> {
        let path = place.map(|place| match place {
            Place::Directory(directory) => directory.join(SOCKET),
            _ => PathBuf::from(DIRECTORY).join(SOCKET),
        });
        let (registry, woken) = (registry.try_clone()?, Arc::default());
        Ok(DeviceHost {
            registry,
            waker,
            woken,
            path,
            session: None,
            socket: None,
            conversion: None,
        })
    }

    /// Converts the device's key on a thread, if it lacks one. Returns true when it has just got it.
    pub(super) fn convert(&mut self, device: Option<&mut Device>) -> io::Result<bool> {
        let Some(device) = device.filter(|device| device.lacks_key()) else {
            self.conversion = None;
            return Ok(false);
        };
        let path = &device.settings.tls_file;
        if let Some((_, result, _)) = self.conversion.as_ref().filter(|(known, ..)| known == path) {
            device.credentials = result.try_recv().ok();
            return Ok(device.credentials.is_some());
        }
        let (sender, result) = channel();
        let (settings, waker) = (device.settings.clone(), self.waker.clone());
        let wanted = Arc::new(());
        let is_wanted = Arc::downgrade(&wanted);
        #[expect(clippy::disallowed_methods, reason = "it runs on a thread")]
        std::thread::Builder::new().name("device-key".to_owned()).spawn(inherit(move || {
            while is_wanted.strong_count() > 0 {
                match Credentials::of(&settings) {
                    Ok(key) => return drop(key.map(|key| (sender.send(key), waker.wake()))),
                    Err(error) => log::error!(
                        "quorum device: {error}; its vote is missing, retrying in a minute"
                    ),
                }
                std::thread::sleep(Duration::from_secs(60));
            }
        }))?;
        self.conversion = Some((path.clone(), result, wanted));
        Ok(false)
    }

    pub(super) fn client(&self, device: Option<&Device>) -> Result<Option<Client>, Error> {
        let Some(Device { settings, credentials }) =
            device.filter(|device| !device.lacks_key()).cloned()
        else {
            return Ok(None);
        };
        let (waker, woken) = (self.waker.clone(), self.woken.clone());
        let wake = Arc::new(move || {
            woken.store(true, Ordering::Release);
            if let Err(error) = waker.wake() {
                log::error!("quorum device: failed to wake the event loop: {error}");
            }
        });
        let session = Arc::new(Mutex::new(Session::default()));
        let (shared, server) = (session.clone(), format!("{}:{}", settings.host, settings.port));
        let record = move |notice| {
            shared.lock().unwrap_or_else(PoisonError::into_inner).record(&server, notice);
        };
        let device = NetDevice::with_credentials(
            settings,
            credentials,
            &self.registry,
            DEVICE,
            wake,
            record,
        )?;
        Ok(Some(Client { device, session }))
    }

    /// Shows this client's status from now on, and returns it for messaging.
    pub(super) fn activate(
        &mut self,
        client: Option<Client>,
    ) -> Option<Box<dyn QuorumDevice + Send>> {
        let (device, session) =
            client.map(|client| (Box::new(client.device) as _, client.session)).unzip();
        self.session = session;
        if self.session.is_none() {
            self.socket = None;
        } else if let Err(error) = self.listen() {
            log::warn!(
                "quorum device: failed to open {SOCKET}: {error}; its status is unavailable"
            );
        }
        device
    }

    /// Opens the socket again if it was removed, as systemd does when corosync-qdevice.service stops.
    pub(super) fn listen(&mut self) -> io::Result<()> {
        let Some(path) = self.path.as_ref().filter(|_| self.session.is_some()) else {
            return Ok(());
        };
        if self.socket.is_none() || !path.exists() {
            self.socket = None;
            if let Some(directory) = path.parent() {
                DirBuilder::new().recursive(true).mode(0o770).create(directory)?;
            }
            self.socket = Some(Server::open(path, Framing::Line, &self.registry, DEVICE_STATUS)?);
        }
        Ok(())
    }

    /// Whether the client has something to do.
    pub(super) fn is_ready(&self, ready: &[Token]) -> bool {
        self.woken.swap(false, Ordering::Acquire) || ready.contains(&DEVICE)
    }

    /// Answers `corosync-qdevice-tool`.
    pub(super) fn serve(&mut self, ready: &[Token], device: Option<&Device>, votes: &Votes) {
        let (Some(socket), Some(session), Some(Device { settings, .. })) =
            (&mut self.socket, &self.session, device)
        else {
            return;
        };
        for (caller, request) in socket.take(ready) {
            let session = session.lock().unwrap_or_else(PoisonError::into_inner).clone();
            let status = |verbose| format!("OK\n{}", Status { settings, session, votes, verbose });
            let request = String::from_utf8_lossy(&request);
            let answer = match request.split_whitespace().collect::<Vec<_>>()[..] {
                ["status"] => status(false),
                ["status", "verbose"] => status(true),
                ["shutdown"] => "Error\nThe client is part of the node; remove quorum.device from \
                                 corosync.conf and reload\n"
                    .to_owned(),
                _ => "Error\nUnknown command\n".to_owned(),
            };
            socket.answer(caller, answer.as_bytes());
        }
    }
}

/// The output of `corosync-qdevice-tool -s`.
struct Status<'a> {
    settings: &'a NetSettings,
    session: Session,
    votes: &'a Votes,
    verbose: bool,
}

/// Values begin at the third tab stop.
fn field(f: &mut fmt::Formatter<'_>, name: &str, value: impl Display) -> fmt::Result {
    let tabs = 3_usize.saturating_sub((name.len() + 1) / 8).max(1);
    writeln!(f, "{name}:{}{value}", "\t".repeat(tabs))
}

fn millis(time: std::time::Duration) -> String {
    format!("{}ms", time.as_millis())
}

impl Status<'_> {
    fn detail(&self, f: &mut fmt::Formatter<'_>, name: &str, value: impl Display) -> fmt::Result {
        if self.verbose { field(f, name, value) } else { Ok(()) }
    }

    fn general(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Status { settings, votes, .. } = self;
        writeln!(f, "Qdevice information\n-------------------")?;
        field(f, "Model", "Net")?;
        field(f, "Node ID", settings.me)?;
        if let Some(device) = &votes.settings().device {
            self.detail(f, "HB interval", millis(device.timeout))?;
            self.detail(f, "Sync HB interval", millis(device.sync_timeout))?;
        }
        writeln!(f, "Configured node list:")?;
        for (index, node) in settings.nodes.iter().enumerate() {
            writeln!(f, "    {index}\tNode ID = {node}")?;
        }
        let heuristics = match &settings.checks {
            None => "Disabled",
            Some(checks) if checks.interval.is_none() => "Enabled only on sync",
            Some(_) => "Enabled",
        };
        self.detail(f, "Heuristics", heuristics)?;
        if let Some(ring) = votes.ring() {
            self.detail(f, "Ring ID", ring)?;
        }
        let members: Vec<String> = votes.members().iter().map(ToString::to_string).collect();
        field(f, "Membership node list", members.join(", "))?;
        if self.verbose {
            field(f, "Quorate", if votes.is_quorate() { "Yes" } else { "No" })?;
            writeln!(f, "Quorum node list:")?;
            for (index, (node, record)) in votes.nodes().iter().enumerate() {
                let state = match record.state {
                    NodeState::Member => "member",
                    NodeState::Leaving => "leaving",
                    NodeState::Dead => "dead",
                };
                writeln!(f, "    {index}\tNode ID = {node}, State = {state}")?;
            }
        }
        self.detail(f, "Expected votes", votes.verdict().expected)
    }

    fn configuration(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let settings = self.settings;
        writeln!(f, "\nQdevice-net information\n----------------------")?;
        field(f, "Cluster name", &settings.cluster)?;
        field(f, "QNetd host", format_args!("{}:{}", settings.host, settings.port))?;
        self.detail(f, "Connect timeout", millis(settings.connect_timeout))?;
        self.detail(f, "HB interval", millis(settings.heartbeat()))?;
        self.detail(f, "VQ vote timer interval", millis(settings.interval()))?;
        let tls = match settings.tls {
            TlsMode::Off => "Unsupported",
            TlsMode::On => "Supported",
            TlsMode::Required => "Required",
        };
        self.detail(f, "TLS", tls)?;
        let (algorithm, keep_active) = match settings.algorithm {
            NetAlgorithm::FiftyFifty if settings.keep_active => ("Fifty-Fifty split", "Enabled"),
            NetAlgorithm::FiftyFifty => ("Fifty-Fifty split", "Disabled"),
            NetAlgorithm::LastManStanding => ("LMS", "Algorithm hard-coded"),
        };
        field(f, "Algorithm", algorithm)?;
        let tie_breaker = match &settings.tie_breaker {
            TieBreaker::Lowest => "lowest node ID".to_owned(),
            TieBreaker::Highest => "highest node ID".to_owned(),
            TieBreaker::List(ids) => ids.iter().map(|id| format!("node ID {id}")).collect(),
        };
        field(f, "Tie-breaker", format_args!("Node with {tie_breaker}"))?;
        self.detail(f, "KAP Tie-breaker", keep_active)
    }

    fn connection(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let casts = self.votes.status().device.is_some_and(|device| device.casts);
        self.detail(f, "Poll timer running", if casts { "Yes (cast vote)" } else { "Yes" })?;
        let state = match self.session.link {
            Link::Connecting => "Waiting for connection",
            Link::Connected { .. } => "Connected",
            Link::Failed(_) => "Connect failed",
        };
        field(f, "State", state)?;
        if self.settings.checks.is_some() {
            let result = |passed| if passed { "Pass" } else { "Fail" };
            field(
                f,
                "Heuristics result",
                self.session.heuristics_passed.map_or("Undefined", result),
            )?;
        }
        match &self.session.link {
            Link::Connecting => Ok(()),
            Link::Failed(cause) => self.detail(f, "Last error", cause),
            Link::Connected { encrypted, since } => {
                self.detail(f, "TLS active", if *encrypted { "Yes" } else { "No" })?;
                self.detail(f, "Connected since", since)
            }
        }
    }
}

impl Display for Status<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.general(f)?;
        self.configuration(f)?;
        self.connection(f)
    }
}
