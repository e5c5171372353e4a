//! The HTTP server, with one thread per connection and limits on each.

use crate::access::{self, Access, AccessError};
use crate::answers::Answers;
use crate::board::{Board, Snapshot};
use crate::http::{Request, RequestError, Response};
use crate::slots::{Slot, Slots};
use std::fs;
use std::io::{self, Read, Write};
use std::net::{IpAddr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The maximum number of concurrent connections.
pub const MOST_CONNECTIONS: usize = 64;
/// The maximum number of connections that may be subscribed to events.
pub const MOST_WATCHERS: usize = 48;
/// For a request to arrive completely, and for an answer to be taken.
const WAIT_LIMIT: Duration = Duration::from_secs(10);
/// Between two signs of life to those who wait for events.
const SIGN_OF_LIFE: Duration = Duration::from_secs(2);

/// Why the server could not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServeError {
    /// The access configuration is not secure enough for the address.
    #[error("{0}")]
    Access(#[from] AccessError),
    /// Listening on the address failed.
    #[error("cannot listen on {address}: {reason}")]
    Listen {
        /// The address on which the server tried to listen.
        address: SocketAddr,
        /// The I/O error.
        reason: io::Error,
    },
}

/// The web UI's HTTP server, bound to its address and ready to run.
#[derive(Debug)]
pub struct Server {
    listener: TcpListener,
    address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    access: Access,
    answers: Answers,
    connections: Arc<Slots>,
    watchers: Arc<AtomicUsize>,
}

/// One of a limited number; given back when dropped.
struct Place(Arc<AtomicUsize>);

impl Place {
    fn take(count: &Arc<AtomicUsize>, most: usize) -> Option<Place> {
        let place = Place(Arc::clone(count));
        // If there is none, dropping the place takes back what was added.
        (count.fetch_add(1, Ordering::SeqCst) < most).then_some(place)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Server {
    /// Binds to an address; port 0 picks a free port.
    ///
    /// # Errors
    /// When the address is in use, or is not a loopback address and the token or TLS is missing.
    pub fn bind(
        address: SocketAddr,
        mut access: Access,
        board: Arc<Board>,
    ) -> Result<Server, ServeError> {
        access.suffices(address)?;
        let refused = |reason| ServeError::Listen { address, reason };
        let listener = TcpListener::bind(address).map_err(refused)?;
        let address = listener.local_addr().map_err(refused)?;
        if access::is_loopback(address.ip()) && !identifies_users(address) {
            access.generate_token().map_err(refused)?;
        }
        let (connections, watchers) = (Slots::new(MOST_CONNECTIONS), Arc::default());
        let shared = Shared { access, answers: Answers::new(board), connections, watchers };
        Ok(Server { listener, address, shared: Arc::new(shared) })
    }

    /// The address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The URL to open in a browser. It contains a random token if none was configured and the system cannot identify
    /// the user of a loopback connection, as on macOS and Windows.
    pub fn url(&self) -> String {
        let access = &self.shared.access;
        let scheme = if access.has_tls() { "https" } else { "http" };
        let query = access.generated_token().map(|token| format!("?token={token}"));
        format!("{scheme}://{}/{}", self.address, query.unwrap_or_default())
    }

    /// Accepts and serves HTTP connections; never returns.
    pub fn run(self) {
        loop {
            let accepted = self
                .listener
                .accept()
                .and_then(|(stream, _)| Ok((self.shared.connections.take(&stream)?, stream)));
            let (slot, stream) = match accepted {
                Ok((Some(slot), stream)) => (slot, stream),
                Ok((None, _)) => continue,
                Err(error) => {
                    // Such as too many open files: others have to end first.
                    log::warn!("web UI: failed to accept a connection: {error}; retrying");
                    thread::sleep(Duration::from_millis(100));
                    continue;
                }
            };
            let shared = Arc::clone(&self.shared);
            let started = thread::Builder::new().name("page".to_owned()).spawn(move || {
                if let Err(error) = shared.serve(stream, &slot) {
                    log::debug!("web UI: connection closed: {error}");
                }
            });
            if let Err(error) = started {
                log::warn!("web UI: failed to start a thread: {error}; dropping the connection");
            }
        }
    }
}

/// A connection that ends when its time is over, however slowly bytes come or go.
struct Timed {
    stream: TcpStream,
    until: Instant,
}

impl Timed {
    fn left(&self) -> io::Result<Duration> {
        let left = self.until.saturating_duration_since(Instant::now());
        if left.is_zero() { Err(io::ErrorKind::TimedOut.into()) } else { Ok(left) }
    }
}

/// A timeout of a socket has another name on some systems.
fn late(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::WouldBlock { io::ErrorKind::TimedOut.into() } else { error }
}

impl Read for Timed {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.set_read_timeout(Some(self.left()?))?;
        self.stream.read(buffer).map_err(late)
    }
}

impl Write for Timed {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.stream.set_write_timeout(Some(self.left()?))?;
        self.stream.write(buffer).map_err(late)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

/// What a connection looks like, with or without TLS.
trait Channel: Read + Write {
    fn timed(&mut self) -> &mut Timed;
    /// Says that nothing follows.
    fn finish(&mut self) -> io::Result<()>;
}

impl Channel for Timed {
    fn timed(&mut self) -> &mut Timed {
        self
    }

    fn finish(&mut self) -> io::Result<()> {
        self.stream.shutdown(Shutdown::Write)
    }
}

impl Channel for rustls::StreamOwned<rustls::ServerConnection, Timed> {
    fn timed(&mut self) -> &mut Timed {
        &mut self.sock
    }

    fn finish(&mut self) -> io::Result<()> {
        self.conn.send_close_notify();
        self.flush()?;
        self.sock.finish()
    }
}

impl Shared {
    fn serve(&self, stream: TcpStream, slot: &Slot) -> io::Result<()> {
        let (peer, here) = (stream.peer_addr()?, stream.local_addr()?);
        stream.set_nodelay(true)?;
        let timed = Timed { stream, until: Instant::now() + WAIT_LIMIT };
        if let Some(config) = self.access.tls() {
            let connection = rustls::ServerConnection::new(config).map_err(io::Error::other)?;
            return self.converse(rustls::StreamOwned::new(connection, timed), slot, peer, here);
        }
        self.converse(timed, slot, peer, here)
    }

    fn converse(
        &self,
        mut channel: impl Channel,
        slot: &Slot,
        peer: SocketAddr,
        here: SocketAddr,
    ) -> io::Result<()> {
        let request = match Request::read(&mut channel) {
            Ok(request) => request,
            Err(error) => return refuse(channel, &error),
        };
        let admitted = self.access.admit(&request, here, || user_of(peer, here));
        if admitted.is_ok() {
            slot.keep();
        }
        // Answers may take their time; only their reader may not.
        let with_body = request.method != "HEAD";
        let response = match admitted {
            Err(refusal) => Response::error(403, &refusal.to_string()),
            Ok(()) if request.path == "/api/events" => return self.watch(channel),
            Ok(()) => match request.parameter("token").filter(|_| request.path == "/") {
                Some(_) => self.remember(&request, here.port()),
                None => self.answers.answer(&request),
            },
        };
        channel.timed().until = Instant::now() + WAIT_LIMIT;
        response.write(&mut channel, with_body)?;
        channel.finish()
    }

    /// Has the browser keep the token, and take it out of the address. A wrong token is not kept.
    fn remember(&self, request: &Request, port: u16) -> Response {
        let secure = if self.access.has_tls() { "; Secure" } else { "" };
        let mut headers = vec![("Location", "/".to_owned())];
        if let Some(token) = self.access.token_in_url(request) {
            let name = access::cookie(port);
            headers.push((
                "Set-Cookie",
                format!("{name}={token}; HttpOnly; SameSite=Strict; Path=/{secure}"),
            ));
        }
        Response { status: 303, headers, ..Response::new("text/plain", "") }
    }

    /// Tells of every change until nobody listens.
    fn watch(&self, mut channel: impl Channel) -> io::Result<()> {
        let Some(_place) = Place::take(&self.watchers, MOST_WATCHERS) else {
            return Response::error(503, "too many clients are subscribed to updates")
                .write(&mut channel, true);
        };
        Response::new("text/event-stream", "").write_head(&mut channel, None)?;
        let board = self.answers.board();
        let mut snapshot = board.snapshot();
        let mut event = state_event(&snapshot)?;
        loop {
            channel.timed().until = Instant::now() + WAIT_LIMIT;
            channel.write_all(event.as_bytes())?;
            channel.flush()?;
            event = match board.wait(snapshot.number, SIGN_OF_LIFE) {
                Some(news) => {
                    snapshot = news;
                    state_event(&snapshot)?
                }
                None => "event: alive\ndata:\n\n".to_owned(),
            };
        }
    }
}

fn state_event(snapshot: &Snapshot) -> io::Result<String> {
    let contact = serde_json::to_string(&snapshot.contact)?;
    Ok(format!("event: state\nid: {}\ndata: {contact}\n\n", snapshot.number))
}

/// Says what is wrong. What is still on its way is read first, or the answer would be lost with it.
fn refuse(mut channel: impl Channel, error: &RequestError) -> io::Result<()> {
    let Some(status) = error.status() else { return Ok(()) };
    channel.timed().until = Instant::now() + Duration::from_secs(1);
    Response::error(status, &error.to_string()).write(&mut channel, true)?;
    channel.finish()?;
    io::copy(&mut channel.timed().take(1 << 20), &mut io::sink()).map(drop)
}

/// Whether the kernel lists the listening socket. Some sandboxes have the tables, but leave them empty.
fn identifies_users(listener: SocketAddr) -> bool {
    let any = if listener.is_ipv4() { IpAddr::from([0_u8; 4]) } else { IpAddr::from([0_u8; 16]) };
    user_of(listener, SocketAddr::new(any, 0)).is_some()
}

/// The user whose socket is at the other end of a connection on this machine, as the kernel lists it.
fn user_of(peer: SocketAddr, here: SocketAddr) -> Option<u32> {
    // On Windows any user could create these files.
    if !cfg!(target_os = "linux") {
        return None;
    }
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"];
    tables.into_iter().zip([false, true]).find_map(|(table, wide)| {
        let (peer, here) = (listed(peer, wide)?, listed(here, wide)?);
        let table = fs::read_to_string(table).ok()?;
        let mut sockets = table.lines().map(|line| line.split_ascii_whitespace().skip(1));
        sockets.find_map(|mut fields| {
            let is_it = fields.next()? == peer && fields.next()? == here;
            if is_it { fields.nth(4)?.parse().ok() } else { None }
        })
    })
}

/// An address as the kernel lists it: hexadecimal words in the order of this machine.
fn listed(address: SocketAddr, wide: bool) -> Option<String> {
    let port = address.port();
    let words = |bytes: &[u8]| -> String {
        bytes
            .as_chunks()
            .0
            .iter()
            .map(|word| format!("{:08X}", u32::from_ne_bytes(*word)))
            .collect()
    };
    let ip = match (address.ip().to_canonical(), wide) {
        (IpAddr::V4(ip), false) => words(&ip.octets()),
        (IpAddr::V4(ip), true) => words(&ip.to_ipv6_mapped().octets()),
        (IpAddr::V6(ip), true) => words(&ip.octets()),
        (IpAddr::V6(_), false) => return None,
    };
    Some(format!("{ip}:{port:04X}"))
}
