//! Requests to a node of release 0.2.0 or earlier, which has no control socket.

use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

use cluster_control::{MAX_RESPONSE, Request, Response, Socket, calls, exchange};
use cluster_incident::exchange::Message;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{from_slice, to_vec};

use super::{CallError, Failure, RingReport};

// The positions of variants in the enums of that release's `cluster-mailbox`, as postcard encodes them.
const OBSERVER: u8 = 10;
const TO_MESSAGING: [u8; 2] = [0, 0];
const FENCER_PEER: u8 = 21;
const EXTENSION: [u8; 5] = *b"\0EXT\x01";
const REVOKE: [u8; 2] = [4, 8];
const SYNC: [u8; 2] = [4, 9];
const LIST: [u8; 2] = [4, 10];
const SYNCED: [u8; 2] = [5, 3];
const LISTING: [u8; 2] = [5, 4];
const EVENTS: [u8; 1] = [12];

/// Any connection to messaging.
pub(super) fn connect(state: &Path) -> io::Result<UnixStream> {
    UnixStream::connect(Socket::LegacyStatus.path(state))
}

pub(super) fn request(state: &Path, request: &Request, timeout: Duration) -> io::Result<Response> {
    let ask = |socket: Socket, bytes: &[u8]| {
        exchange(&UnixStream::connect(socket.path(state))?, bytes, timeout)
    };
    let status = || io::Result::<RingReport>::Ok(from_slice(&ask(Socket::LegacyStatus, &[])?)?);
    let administer =
        |json: &[u8]| Ok(Response::Admin(from_slice(&ask(Socket::LegacyAdmin, json)?)?));
    match request {
        Request::Status => Ok(Response::Status(Box::new(status()?))),
        Request::Admin(order) => administer(&to_vec(order)?),
        Request::Staged(order) => administer(&to_vec(order)?),
        Request::SecretCall(_) if !is_encrypted(&status()?) => {
            Ok(Response::Call(Err(CallError::NotEncrypted)))
        }
        Request::Call(call) | Request::SecretCall(call) => {
            Ok(Response::Call(calls::text(decode(&ask(Socket::LegacyCalls, &encode(call)?)?)?)))
        }
        Request::Claims => observe(state, timeout, Observer::claims),
        Request::Revoke { node, resource } => observe(state, timeout, |observer| {
            observer.send(&(REVOKE, node, resource))?;
            observer.claims()
        }),
        Request::Events(query) => observe(state, timeout, |observer| observer.events(query)),
    }
}

/// The report has the values in effect: a reload cannot turn encryption on or off. A hash alone turns it on.
fn is_encrypted(report: &RingReport) -> bool {
    let value = |key| report.map.iter().find(|entry| entry.0 == key).map(|entry| &*entry.2);
    let by_default = matches!(value("totem.secauth"), None | Some("on"));
    let has_cipher = value("totem.crypto_cipher").map_or(by_default, |cipher| cipher != "none");
    let has_hash = value("totem.crypto_hash").is_some_and(|hash| hash != "none");
    report.transport == "knet" && (has_cipher || has_hash)
}

/// The node admits one observer at a time, and hangs up on the next.
fn observe(
    state: &Path,
    timeout: Duration,
    ask: impl Fn(&mut Observer) -> io::Result<Response>,
) -> io::Result<Response> {
    use ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    let deadline = Instant::now() + timeout;
    while Instant::now() < deadline {
        let stream = UnixStream::connect(state.join("hub.socket"))?;
        let mut observer = Observer { stream, deadline };
        match observer.write_frame(&[OBSERVER]).and_then(|()| ask(&mut observer)) {
            Err(error) if matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof) => {
                std::thread::sleep(Duration::from_millis(100));
            }
            result => return result,
        }
    }
    Ok(Response::Failed(Failure::Busy))
}

/// A connection to the socket of the subsystems.
struct Observer {
    stream: UnixStream,
    deadline: Instant,
}

impl Observer {
    fn claims(&mut self) -> io::Result<Response> {
        self.send(&(SYNC, 1_u64))?;
        self.receive::<u64>(&SYNCED)?;
        self.send(&LIST)?;
        self.receive(&LISTING).map(Response::Claims)
    }

    fn events(&mut self, query: &Message) -> io::Result<Response> {
        self.send(&(EVENTS, to_vec(query)?))?;
        loop {
            match from_slice(&self.receive::<Vec<u8>>(&EVENTS)?)? {
                // A late answer to an earlier query.
                Message::Page(page) if *query != Message::Read(page.cursor) => {}
                answer => return Ok(Response::Events(answer)),
            }
        }
    }

    fn write_frame(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(&[&(bytes.len() as u32).to_le_bytes(), bytes].concat())
    }

    fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        let body = (FENCER_PEER, encode(&(EXTENSION, message))?);
        // Messaging replaces the sender's node id.
        self.write_frame(&encode(&((1_u32, OBSERVER), TO_MESSAGING, body))?)
    }

    /// Skips other messages, such as memberships.
    fn receive<T: DeserializeOwned>(&mut self, kind: &[u8]) -> io::Result<T> {
        loop {
            let left = self.deadline.checked_duration_since(Instant::now());
            self.stream.set_read_timeout(Some(left.ok_or(ErrorKind::TimedOut)?))?;
            let mut length = [0; 4];
            self.stream.read_exact(&mut length)?;
            let length = u32::from_le_bytes(length) as usize;
            if length > MAX_RESPONSE {
                return Err(ErrorKind::InvalidData.into());
            }
            let mut frame = vec![0; length];
            self.stream.read_exact(&mut frame)?;
            if let Ok((_from, _to, FENCER_PEER, body)) =
                decode::<((u32, u8), [u8; 2], u8, Vec<u8>)>(&frame)
                && let Some(value) = body.strip_prefix(&[&EXTENSION, kind].concat()[..])
            {
                return decode(value);
            }
        }
    }
}

fn encode(value: &impl Serialize) -> io::Result<Vec<u8>> {
    postcard::to_stdvec(value).map_err(io::Error::other)
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    postcard::from_bytes(bytes).map_err(io::Error::other)
}
