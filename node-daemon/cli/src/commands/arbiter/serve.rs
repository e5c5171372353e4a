//! The server process.

use std::io::{self, Read};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use cluster_admin::files::at;
use cluster_admin::systemd;
use cluster_admin::systemd::ARBITER_UNIT;
use cluster_configuration::service_manager;
use cluster_ipc::control::server::{Framing, Server};
use quorum::device::net::server::{Identity, Listener, Notice};
use quorum::mio::{Events, Poll, Token};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::Error;
use super::control::{self, Node, Report};
use super::store::Store;

const CONTROL: Token = Token(0);
/// Above the tokens of the control socket's connections.
const NETWORK: Token = Token(64);
/// Anybody can cause a rejection, so at most this many are logged per [`LOG_PERIOD`].
const LOG_BURST: u32 = 10;
const LOG_PERIOD: Duration = Duration::from_secs(60);

pub fn how_to_start(store: &Store) -> String {
    match store.is_default() {
        true if !store.has_authority() => {
            "Set it up with `understudy arbiter --join HOST TOKEN`.".to_owned()
        }
        true if systemd::is_booted() => {
            format!("Start it with `systemctl enable --now {ARBITER_UNIT}`.")
        }
        _ => format!("Start it with `understudy arbiter --state {}`.", store.directory().display()),
    }
}

/// Runs until the process is killed: there is no state to save.
pub fn serve(
    store: &Store,
    address: SocketAddr,
    key_from_stdin: bool,
    log: fn(&str),
) -> Result<(), Error> {
    if control::status(store)?.is_some() {
        return Err(Error::AlreadyRunning);
    }
    let socket =
        crate::join_channel::bind(address).map_err(|error| Error::Listen(address.port(), error))?;
    let identity = if key_from_stdin { identity_from_stdin() } else { identity(store) }?;
    raise_descriptor_limit(log);
    let failed = Error::EventLoop;
    let address = socket.local_addr().map_err(failed)?;
    let mut poll = Poll::new().map_err(failed)?;
    let mut listener =
        Listener::new(socket, identity, poll.registry(), NETWORK, logger(log)).map_err(failed)?;
    listener.enroll(store.clusters(log)?);
    let mut socket = open_control(store, &poll).map_err(at(&store.socket()))?;
    log(&format!("listening on {address}"));
    if let Err(error) = service_manager::notify("READY=1") {
        log(&format!("failed to notify systemd: {error}"));
    }
    let mut events = Events::with_capacity(256);
    loop {
        match poll.poll(&mut events, listener.timeout()) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            result => result.map_err(failed)?,
        }
        let ready: Vec<Token> = events.iter().map(|event| event.token()).collect();
        listener.turn(&ready);
        for (caller, request) in socket.take(&ready) {
            let answer = answer(store, &mut listener, address.port(), &request, log)
                .map_err(|error| error.to_string());
            socket.answer(caller, &serde_json::to_vec(&answer).unwrap_or_default());
        }
    }
}

fn identity(store: &Store) -> Result<Identity, Error> {
    let path = store.server_file();
    if !path.exists() {
        store.lock()?.authority()?;
    }
    Ok(std::fs::read(&path).and_then(|text| Identity::from_pem(&text)).map_err(at(&path))?)
}

fn identity_from_stdin() -> Result<Identity, Error> {
    let mut text = Vec::new();
    let read = io::stdin().take(super::MAX_INPUT).read_to_end(&mut text);
    read.and_then(|_| Identity::from_pem(&text))
        .map_err(|error| at("standard input".as_ref())(error).into())
}

/// The usual soft limit of 1024 is below the limits on connections.
fn raise_descriptor_limit(log: fn(&str)) {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        log(&format!("failed to raise the limit on open files: {error}; fewer nodes can connect"));
    }
}

fn open_control(store: &Store, poll: &Poll) -> io::Result<Server> {
    let path = store.socket();
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    Server::open(&path, Framing::Line, poll.registry(), CONTROL)
}

fn answer(
    store: &Store,
    listener: &mut Listener,
    port: u16,
    request: &[u8],
    log: fn(&str),
) -> Result<Report, Error> {
    match request {
        control::STATUS => {}
        control::RELOAD => listener.enroll(store.clusters(log)?),
        _ => return Err(Error::UnknownRequest),
    }
    Ok(Report { port, nodes: listener.nodes().into_iter().map(Node::from).collect() })
}

fn logger(log: fn(&str)) -> impl FnMut(Notice) + Send {
    let (mut period, mut count) = (Instant::now(), 0_u32);
    move |notice| {
        if !matches!(notice, Notice::Rejected { .. } | Notice::AcceptFailed(_)) {
            return log(&notice.to_string());
        }
        if period.elapsed() >= LOG_PERIOD {
            (period, count) = (Instant::now(), 0);
        }
        count = count.saturating_add(1);
        if count < LOG_BURST {
            log(&notice.to_string());
        } else if count == LOG_BURST {
            log(&format!("{notice}; further rejections are not logged for up to a minute"));
        }
    }
}
