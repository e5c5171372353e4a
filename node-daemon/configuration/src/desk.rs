//! A Unix socket that takes one request per connection, answers it and hangs up, without ever blocking.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use mio::net::{UnixListener, UnixStream};
use mio::{Interest, Registry, Token};

use crate::orders::Caller;

/// Reading stops when a request has more bytes.
pub(crate) const MAX_REQUEST: usize = 4096;
/// Most connections. A further one replaces the oldest that has no complete request, or is refused.
pub(crate) const MAX_CALLERS: usize = 16;

/// Where a request ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Framing {
    /// When the client shuts down its side.
    EndOfFile,
    /// Also at a newline.
    Line,
}

struct Call {
    stream: UnixStream,
    token: Token,
    text: Vec<u8>,
    /// The request was handed over; its answer is awaited.
    taken: bool,
}

/// The listening socket with its connections. Dropping it removes the socket file.
pub struct Desk {
    listener: UnixListener,
    path: PathBuf,
    framing: Framing,
    registry: Registry,
    door: Token,
    calls: BTreeMap<Caller, Call>,
    next: u64,
}

impl Desk {
    /// Listens at `path`, replacing a stale socket. It uses the tokens from `door` to `door + 16`.
    ///
    /// # Errors
    /// When the socket cannot be created.
    pub fn open(
        path: &Path,
        framing: Framing,
        registry: &Registry,
        door: Token,
    ) -> io::Result<Desk> {
        match std::fs::remove_file(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let mut listener = UnixListener::bind(path)?;
        let (path, registry) = (path.to_owned(), registry.try_clone()?);
        registry.register(&mut listener, door, Interest::READABLE)?;
        Ok(Desk { listener, path, framing, registry, door, calls: BTreeMap::new(), next: 0 })
    }

    /// Accepts connections and returns the requests that are complete or too long.
    pub fn take(&mut self, ready: &[Token]) -> Vec<(Caller, Vec<u8>)> {
        if ready.contains(&self.door) {
            while let Ok((stream, _)) = self.listener.accept() {
                self.admit(stream);
            }
        }
        let readable: Vec<Caller> = self
            .calls
            .iter()
            .filter(|(_, call)| ready.contains(&call.token) && !call.taken)
            .map(|(caller, _)| *caller)
            .collect();
        readable.into_iter().filter_map(|caller| Some((caller, self.read(caller)?))).collect()
    }

    fn admit(&mut self, mut stream: UnixStream) {
        if self.calls.len() >= MAX_CALLERS {
            let silent = self.calls.iter().find(|(_, call)| !call.taken).map(|(caller, _)| *caller);
            let Some(silent) = silent else { return };
            self.hang_up(silent);
        }
        let used: BTreeSet<usize> = self.calls.values().map(|call| call.token.0).collect();
        let Some(token) = (self.door.0 + 1..).find(|token| !used.contains(token)) else { return };
        let token = Token(token);
        // This also reports data that has arrived already.
        if let Err(error) = self.registry.register(&mut stream, token, Interest::READABLE) {
            log::warn!("failed to accept a connection on {}: {error}", self.path.display());
            return;
        }
        let call = Call { stream, token, text: Vec::new(), taken: false };
        self.calls.insert(Caller(self.next), call);
        self.next += 1;
    }

    fn read(&mut self, caller: Caller) -> Option<Vec<u8>> {
        let call = self.calls.get_mut(&caller)?;
        let mut buffer = [0; 1024];
        let is_line = |text: &[u8]| self.framing == Framing::Line && text.contains(&b'\n');
        while call.text.len() <= MAX_REQUEST && !is_line(&call.text) {
            match call.stream.read(&mut buffer) {
                Ok(0) => break,
                Ok(read) => call.text.extend_from_slice(&buffer[..read]),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return None,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => {
                    self.hang_up(caller);
                    return None;
                }
            }
        }
        call.taken = true;
        Some(std::mem::take(&mut call.text))
    }

    /// Answers and hangs up. What does not fit into the socket's buffer is lost.
    pub fn answer(&mut self, caller: Caller, answer: &[u8]) {
        let Some(call) = self.calls.get_mut(&caller) else { return };
        if let Err(error) = call.stream.write_all(answer) {
            log::debug!("failed to answer on {}: {error}", self.path.display());
        }
        self.hang_up(caller);
    }

    fn hang_up(&mut self, caller: Caller) {
        if let Some(mut call) = self.calls.remove(&caller) {
            let _ = self.registry.deregister(&mut call.stream);
        }
    }

    #[cfg(test)]
    pub(crate) fn connections(&self) -> usize {
        self.calls.len()
    }
}

impl Drop for Desk {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.path);
    }
}
