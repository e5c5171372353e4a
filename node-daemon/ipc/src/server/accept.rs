//! Listening sockets, and new connections.

use std::io;
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cluster_types::log;
use nix::unistd::Gid;

use super::admission::Class;
use super::connection::{Connection, credentials, has_group};
use super::{ConnectionId, MAX_CONNECTIONS, Transport};
use crate::Credentials;
use crate::endpoint::Place;

/// How long a client may take to send its handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait when the system is out of descriptors.
const EXHAUSTED: Duration = Duration::from_millis(100);
/// Most connections that one listener accepts in a turn, so that a flood does not stall the event loop.
const BATCH: usize = 32;
/// Least time between two log lines about refused connections.
const LOG_INTERVAL: Duration = Duration::from_secs(1);
/// Three for a connection, and one for everything else in the process.
const DESCRIPTORS_PER_CONNECTION: u64 = 4;

impl Transport {
    pub(super) fn accept(&mut self, is_allowed: &dyn Fn(Credentials) -> bool) {
        for index in 0..self.listeners.len() {
            let is_drained = (0..BATCH).any(|_| !self.accept_one(index, is_allowed));
            self.accept |= !is_drained;
        }
    }

    /// Returns false if nothing more can be accepted now.
    fn accept_one(&mut self, index: usize, is_allowed: &dyn Fn(Credentials) -> bool) -> bool {
        use io::ErrorKind::{ConnectionAborted, Interrupted, WouldBlock};
        let endpoint = self.listeners[index].0;
        match self.listeners[index].1.accept() {
            Ok((stream, _)) => {
                if let Err(error) = self.enter(index, stream, is_allowed) {
                    log::warn!("ipc: {endpoint}: failed to set up a connection: {error}");
                }
                true
            }
            Err(error) if matches!(error.kind(), Interrupted | ConnectionAborted) => true,
            Err(error) if error.kind() == WouldBlock => false,
            Err(error) => {
                log::warn!(
                    "ipc: {endpoint}: failed to accept a connection: {error}; retrying shortly"
                );
                self.accept_again = Some(self.now + EXHAUSTED);
                false
            }
        }
    }

    fn enter(
        &mut self,
        index: usize,
        stream: UnixStream,
        is_allowed: &dyn Fn(Credentials) -> bool,
    ) -> io::Result<()> {
        stream.set_nonblocking(true)?;
        let client = credentials(&stream)?;
        let id = ConnectionId(self.next);
        self.next += 1;
        let is_candidate = |group: Gid| {
            has_group(&stream, group.as_raw()) || self.admission.may_await_lookup(client.uid)
        };
        let is_allowed = is_allowed(client) || self.candidates.is_some_and(is_candidate);
        let class = self.admission.enter(id, client, is_allowed);
        let deadline = self.now + HANDSHAKE_TIMEOUT;
        self.connections.insert(id, Connection::new(index, stream, (client, class), deadline));
        self.ready.insert(id);
        if let Class::Refused { errno } = class {
            self.log_refusal(index, client, errno);
        }
        if let Some(oldest) = self.admission.surplus() {
            self.close(oldest);
        }
        Ok(())
    }

    fn log_refusal(&mut self, index: usize, client: Credentials, errno: i32) {
        if self.now < self.log_again {
            return;
        }
        self.log_again = self.now + LOG_INTERVAL;
        let (endpoint, Credentials { pid, uid, .. }) = (self.listeners[index].0, client);
        let reason =
            if errno == libc::EACCES { "permission denied" } else { "too many connections" };
        log::warn!("ipc: {endpoint}: refused process {pid} of user {uid}: {reason}");
    }
}

pub(super) fn listen(place: &Place, endpoint: &str) -> io::Result<UnixListener> {
    if let Place::Directory(directory) = place {
        remove_stale(&directory.join(endpoint))?;
    }
    let listener = UnixListener::bind_addr(&place.named(endpoint)?)?;
    listener.set_nonblocking(true)?;
    if let Place::Directory(directory) = place {
        // Access is decided by the client's credentials.
        let everybody = std::os::unix::fs::PermissionsExt::from_mode(0o777);
        std::fs::set_permissions(directory.join(endpoint), everybody)?;
    }
    Ok(listener)
}

/// Removes a socket nobody listens at.
fn remove_stale(path: &std::path::Path) -> io::Result<()> {
    if UnixStream::connect(path).is_ok() {
        return Err(io::ErrorKind::AddrInUse.into());
    }
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

static KEEPS_LIMIT: AtomicBool = AtomicBool::new(false);

/// Keeps the servers of this process from raising its limit of open files. They then accept fewer connections.
pub fn keep_descriptor_limit() {
    KEEPS_LIMIT.store(true, Ordering::Relaxed);
}

/// Raises the limit of open files as far as needed and allowed; returns for how many connections it suffices.
pub(super) fn raise_descriptor_limit() -> usize {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let needed = DESCRIPTORS_PER_CONNECTION * MAX_CONNECTIONS as u64;
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.unwrap_or(u64::MAX).min(needed);
    if !KEEPS_LIMIT.load(Ordering::Relaxed) && limit.current.is_some_and(|current| current < wanted)
    {
        let raised = Rlimit { current: Some(wanted), maximum: limit.maximum };
        if let Err(error) = setrlimit(Resource::Nofile, raised) {
            log::warn!("ipc: failed to raise the limit of open files to {wanted}: {error}");
        }
    }
    let granted = getrlimit(Resource::Nofile).current.map_or(needed, |current| current.min(needed));
    (granted / DESCRIPTORS_PER_CONNECTION) as usize
}
