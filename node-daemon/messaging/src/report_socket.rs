//! The status socket of release 0.2.0, which answers every connection with a JSON report. A node still answers there, but
//! new code uses `cluster_client::control`.

use std::io::{self, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use cluster_control::{Socket, TRANSFER_TIMEOUT, exchange};
use mio::net::UnixListener;
use mio::{Interest, Registry, Token};

use crate::RingReport;

/// What release 0.1.0 called it.
pub use ReportSocket as Window;

/// The socket of a node's state directory.
pub fn socket_of(state: &Path) -> PathBuf {
    Socket::LegacyStatus.path(state)
}

/// The listening socket.
pub struct ReportSocket {
    listener: UnixListener,
    path: PathBuf,
}

impl ReportSocket {
    /// Opens the socket, replacing a stale one.
    ///
    /// # Errors
    /// When the socket cannot be created.
    pub fn open(state: &Path, registry: &Registry, token: Token) -> io::Result<ReportSocket> {
        let path = socket_of(state);
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let mut listener = UnixListener::bind(&path)?;
        registry.register(&mut listener, token, Interest::READABLE)?;
        Ok(ReportSocket { listener, path })
    }

    /// Answers all pending connections. To avoid blocking the ring, a report that does not fit into the socket buffer
    /// is truncated.
    pub fn serve(&self, report: &dyn Fn() -> RingReport) {
        while let Ok((mut stream, _)) = self.listener.accept() {
            match serde_json::to_vec(&report()) {
                Ok(json) => {
                    if let Err(error) = stream.write_all(&json) {
                        log::debug!("failed to send the ring status to a client: {error}");
                    }
                }
                Err(error) => log::warn!("failed to encode the ring status for a client: {error}"),
            }
        }
    }
}

impl Drop for ReportSocket {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.path);
    }
}

/// Fetches the ring status from the node with this state directory.
///
/// # Errors
/// When no node runs with that state directory, access is denied, or the reply is invalid.
pub fn look(state: &Path) -> io::Result<RingReport> {
    let stream = UnixStream::connect(socket_of(state))?;
    Ok(serde_json::from_slice(&exchange(&stream, &[], TRANSFER_TIMEOUT)?)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mio::{Events, Poll};
    use std::time::Duration;

    fn report() -> RingReport {
        RingReport {
            node: 1,
            phase: "operational".to_owned(),
            ring: None,
            links: Vec::new(),
            votes: "Quorum information\n".to_owned(),
            quorate: true,
            holds_for_ms: Some(2900),
            counters: vec![("stats.srp.mcast_tx".to_owned(), 7)],
            ..RingReport::default()
        }
    }

    #[test]
    fn everybody_who_looks_gets_a_report_and_nobody_leaves_a_socket() {
        let state = tempfile::tempdir().unwrap();
        std::fs::create_dir(state.path().join("ring")).unwrap();
        // What a run that was killed leaves behind.
        drop(UnixListener::bind(socket_of(state.path())).unwrap());
        let mut poll = Poll::new().unwrap();
        let window = ReportSocket::open(state.path(), poll.registry(), Token(1)).unwrap();
        let lookers: Vec<_> = (0..3)
            .map(|_| {
                let state = state.path().to_owned();
                std::thread::spawn(move || look(&state).unwrap())
            })
            .collect();
        let mut events = Events::with_capacity(4);
        while !lookers.iter().all(|looker| looker.is_finished()) {
            poll.poll(&mut events, Some(Duration::from_millis(100))).unwrap();
            window.serve(&report);
        }
        for looker in lookers {
            assert_eq!(looker.join().unwrap(), report());
        }
        drop(window);
        assert!(!socket_of(state.path()).exists());
        assert_eq!(look(state.path()).unwrap_err().kind(), io::ErrorKind::NotFound);
    }
}
