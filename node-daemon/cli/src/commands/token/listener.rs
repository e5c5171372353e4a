//! The background process that holds a member's tokens and serves joins. It exits when no token is valid any more.

use std::fs::{self, File};
use std::io::{self, Read};
use std::net::{Ipv6Addr, SocketAddr};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use cluster_admin::calls;
use cluster_admin::calls::tokens::{Issued, Locate, MAX_MESSAGE, socket_of};
use cluster_admin::calls::{CallError, Here};
use cluster_admin::files::at;
use cluster_client::control::Control;
use rustix::fs::Mode;
use serde::{Deserialize, Serialize};

use super::{Error, MAX_LIFETIME};
use crate::commands::join::messages::PROMPT;
use crate::join_channel::{Kind, Listener, Scope, Session, Token};
use crate::setup::POLL;

#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    IssueFor {
        count: u16,
        lifetime: Duration,
        scope: Scope,
    },
    /// Pre-shared tokens.
    Accept(Vec<String>),
    Revoke,
}

/// Runs the listener, unless another one does.
pub fn listen(state: &Path, log: fn(&str)) -> Result<(), Error> {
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

    let mut server = Server { state, log, open: None };
    let mut first_request_due = Some(Instant::now() + PROMPT);
    while server.poll() || first_request_due.is_some_and(|due| Instant::now() < due) {
        let Ok((stream, _)) = socket.accept() else {
            thread::sleep(POLL);
            continue;
        };
        first_request_due = None;
        if let Err(error) = server.serve(&stream) {
            log(&format!("failed to answer a request for tokens: {error}"));
        }
    }
    log("no token is valid; exiting");
    Ok(fs::remove_file(&path).map_err(at(&path))?)
}

struct Server<'s> {
    state: &'s Path,
    log: fn(&str),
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
            Request::IssueFor { count, lifetime, scope } => self.issue(count, lifetime, &scope),
            Request::Accept(tokens) => self.accept(&tokens),
            Request::Revoke => {
                let revoked = self.open.as_mut().map_or(0, |(listener, _)| listener.revoke());
                (self.log)(&format!("revoked {revoked} token(s)"));
                Ok(Issued { revoked, ..Issued::default() })
            }
        };
        Ok(serde_json::to_writer(stream, &answer.map_err(|error| error.to_string()))?)
    }

    fn open(&mut self) -> Result<(&mut Listener, SocketAddr), Error> {
        let open = self.open.take().map_or_else(|| open(self.state, self.log), Ok)?;
        let (listener, address) = self.open.insert(open);
        Ok((listener, *address))
    }

    fn accept(&mut self, tokens: &[String]) -> Result<Issued, Error> {
        let (listener, address) = self.open()?;
        let accept =
            |text: &String| listener.accept(&text.parse().map_err(io::Error::other)?, MAX_LIFETIME);
        tokens.iter().try_for_each(accept).map_err(|error| Error::Listen(address.port(), error))?;
        (self.log)(&format!("accepted {} pre-shared token(s)", tokens.len()));
        Ok(Issued::default())
    }

    fn issue(&mut self, count: u16, lifetime: Duration, scope: &Scope) -> Result<Issued, Error> {
        let (listener, address) = self.open()?;
        let (port, seconds) = (address.port(), lifetime.as_secs());
        let tokens = listener
            .issue(count.into(), lifetime, scope)
            .map_err(|error| Error::Listen(port, error))?;
        (self.log)(&format!("issued {count} token(s), valid for {seconds} s on TCP port {port}"));
        let tokens = tokens.iter().map(Token::reveal).collect();
        Ok(Issued { address: address.ip().to_string(), port, tokens, revoked: 0 })
    }
}

fn open(state: &Path, log: fn(&str)) -> Result<(Listener, SocketAddr), Error> {
    let here = locate(state)?;
    let settings = cluster_admin::calls::ring_files::settings(&here)?;
    let ends = settings.cluster().addresses(settings.cluster().local_node());
    let own = ends.first().ok_or(Error::NoAddress)?.address;
    // An arbiter, or a host that knows this one by name, may come through another network than the ring's.
    let bind =
        if own.ip().is_loopback() { own } else { (Ipv6Addr::UNSPECIFIED, own.port()).into() };
    let listener = Listener::new(bind, move |session| serve_join(session, &here, log));
    Ok((listener.map_err(|error| Error::Listen(own.port(), error))?, own))
}

fn serve_join(
    session: &mut Session<'_>,
    here: &Here,
    log: fn(&str),
) -> Result<(), crate::join_channel::Error> {
    let peer = session.channel.peer_address();
    let result = match session.kind {
        Kind::Node => {
            crate::commands::join::admit::admit(session, here).map_err(|it| it.to_string())
        }
        Kind::Arbiter => {
            crate::commands::arbiter::admit(session, here).map_err(|it| it.to_string())
        }
    };
    log(&match &result {
        Ok(outcome) => format!("join from {peer}: {outcome}"),
        Err(error) => format!("join from {peer} failed: {error}"),
    });
    result.map(drop).map_err(crate::join_channel::Error::Refused)
}

fn locate(state: &Path) -> Result<Here, CallError> {
    let report = Control::at(state).status()?;
    calls::ask(state, &crate::commands::ring::name_of(&report, report.node), &Locate, PROMPT)
}
