//! The background process that holds a member's tokens and serves joins. It exits when no token is valid any more.
//!
//! `token` reaches it over a Unix socket in the state directory: one JSON request, ended by the end of the stream, and
//! one JSON answer.

use std::fs::{self, File};
use std::io::{self, Read};
use std::net::{Ipv6Addr, Shutdown, SocketAddr};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use cluster_configuration::NodeSettings;
use cluster_configuration::settings::{LogSettings, Places};
use cluster_join::{Kind, Listener, Session, Token};
use cluster_messaging::report_socket::look;
use rustix::fs::Mode;
use serde::{Deserialize, Serialize};

use super::files::at;
use super::messages::PROMPT;
use super::{POLL, admit};
use crate::calls::{self, Call, Here};

/// The longest request or answer, in bytes.
const MAX_MESSAGE: u64 = 1 << 20;

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Issue { count: u16, lifetime: Duration },
    Revoke,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Answer {
    /// This node's address on its first link.
    pub address: String,
    pub port: u16,
    pub tokens: Vec<String>,
    pub revoked: usize,
}

/// Asks a node for its name and paths.
#[derive(Serialize, Deserialize)]
pub(crate) struct Locate;

impl Call for Locate {
    const NAME: &'static str = "locate";
    type Answer = Here;
    type Error = String;

    fn answer(self, here: &Here) -> Result<Here, String> {
        Ok(here.clone())
    }
}

fn socket_of(state: &Path) -> PathBuf {
    state.join("join.socket")
}

/// Sends a request. The outer error means that no listener answered.
pub(super) fn ask(state: &Path, request: &Request) -> io::Result<Result<Answer, String>> {
    let stream = UnixStream::connect(socket_of(state))?;
    serde_json::to_writer(&stream, request)?;
    stream.shutdown(Shutdown::Write)?;
    stream.set_read_timeout(Some(2 * PROMPT))?;
    Ok(serde_json::from_reader(io::BufReader::new(stream.take(MAX_MESSAGE)))?)
}

/// Runs the listener, unless another one does.
pub(super) fn run(state: &Path) -> Result<(), String> {
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
    let (lock, path) = (state.join("join.lock"), socket_of(state));
    let lock = File::create(&lock).map_err(at(&lock))?;
    if lock.try_lock().is_err() {
        return Ok(());
    }
    // A killed listener leaves it; any other error recurs in `bind`.
    let _ = fs::remove_file(&path);
    let socket = UnixListener::bind(&path).map_err(at(&path))?;
    socket.set_nonblocking(true).map_err(at(&path))?;

    let mut server = Server { state, open: None };
    let mut first_request_due = Some(Instant::now() + PROMPT);
    while server.poll() || first_request_due.is_some_and(|due| Instant::now() < due) {
        let Ok((stream, _)) = socket.accept() else {
            thread::sleep(POLL);
            continue;
        };
        first_request_due = None;
        if let Err(error) = server.serve(&stream) {
            eprintln!("failed to answer a request for tokens: {error}");
        }
    }
    eprintln!("no token is valid; exiting");
    fs::remove_file(&path).map_err(at(&path))
}

struct Server<'s> {
    state: &'s Path,
    /// With this node's address on its first link. It is created for the first request, which receives any error.
    open: Option<(Listener, SocketAddr)>,
}

impl Server<'_> {
    fn poll(&mut self) -> bool {
        self.open.as_mut().is_some_and(|(listener, _)| listener.poll())
    }

    fn serve(&mut self, stream: &UnixStream) -> io::Result<()> {
        stream.set_read_timeout(Some(Duration::from_secs(5)))?;
        stream.set_write_timeout(Some(Duration::from_secs(5)))?;
        let answer = match serde_json::from_reader(stream.take(MAX_MESSAGE))? {
            Request::Issue { count, lifetime } => self.issue(count, lifetime),
            Request::Revoke => {
                let revoked = self.open.as_mut().map_or(0, |(listener, _)| listener.revoke());
                eprintln!("revoked {revoked} token(s)");
                Ok(Answer { revoked, ..Answer::default() })
            }
        };
        Ok(serde_json::to_writer(stream, &answer)?)
    }

    fn issue(&mut self, count: u16, lifetime: Duration) -> Result<Answer, String> {
        let (listener, address) = match &mut self.open {
            Some(open) => open,
            None => self.open.insert(open(self.state)?),
        };
        let port = address.port();
        let tokens = listener.issue(count.into(), lifetime);
        let tokens =
            tokens.map_err(|error| format!("cannot accept joins on TCP port {port}: {error}"))?;
        eprintln!("issued {count} token(s), valid for {} s on TCP port {port}", lifetime.as_secs());
        let tokens = tokens.iter().map(Token::reveal).collect();
        Ok(Answer { address: address.ip().to_string(), port, tokens, revoked: 0 })
    }
}

fn open(state: &Path) -> Result<(Listener, SocketAddr), String> {
    let here = locate(state)?;
    let settings = settings(&here)?;
    let ends = settings.cluster().addresses(settings.cluster().local_node());
    let own = ends.first().ok_or("this node has no address")?.address;
    // An arbiter, or a host that knows this one by name, may come through another network than the ring's.
    let bind =
        if own.ip().is_loopback() { own } else { (Ipv6Addr::UNSPECIFIED, own.port()).into() };
    let listener = Listener::new(bind, move |session| serve_join(session, &here));
    Ok((listener.map_err(|error| error.to_string())?, own))
}

fn serve_join(session: &mut Session<'_>, here: &Here) -> Result<(), String> {
    let peer = session.channel.peer_address();
    let result = match session.kind {
        Kind::Node => admit::admit(session, here),
        Kind::Arbiter => crate::arbiter::admit(session, here),
    };
    match &result {
        Ok(outcome) => eprintln!("join from {peer}: {outcome}"),
        Err(error) => eprintln!("join from {peer} failed: {error}"),
    }
    result.map(drop)
}

fn locate(state: &Path) -> Result<Here, String> {
    let report = look(state).map_err(|error| format!("the node does not answer: {error}"))?;
    let own = report.nodes.iter().find(|node| node.node == report.node);
    let name = own.map_or_else(|| report.node.to_string(), |node| node.name.clone());
    calls::ask(state, &name, &Locate, PROMPT).map_err(|error| format!("node {name}: {error}"))
}

/// The member's configuration as its file has it now.
pub(crate) fn settings(here: &Here) -> Result<NodeSettings, String> {
    let places = |name| Places {
        config: here.configuration.clone(),
        name,
        state: here.state.clone(),
        ocf_root: here.ocf_root.clone(),
        fence_agents: here.fence_agents.clone(),
        ipc_directory: None,
        schema: String::new(),
        watchdog: None,
        log: LogSettings::default(),
    };
    // A node that the list does not name finds itself by its addresses.
    let settings = NodeSettings::read(&places(Some(here.node.clone())));
    settings
        .or_else(|_| NodeSettings::read(&places(None)))
        .map_err(|error| format!("node {}: {error}", here.node))
}
