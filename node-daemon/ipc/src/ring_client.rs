//! An IPC client for servers that use shared-memory ring buffers, as corosync's services do.

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::client::{ClientError, HANDSHAKE, is_waiting};
use crate::endpoint::Place;
use crate::handshake::{ANSWER_LENGTH, MemoryAnswer, Request};
use crate::ring::Ring;

/// Bytes of the largest message, as clients of corosync ask for.
const MESSAGE_SIZE: u32 = 1 << 20;
/// How often a client that waits for an answer looks whether the server is still there.
const LOOK: Duration = Duration::from_millis(200);

/// A shared-memory IPC connection. Each request gets one response, in request order; events arrive on a separate
/// channel.
#[derive(Debug)]
pub struct RingClient {
    setup: UnixStream,
    requests: Ring,
    responses: Ring,
    events: Ring,
}

impl RingClient {
    /// Connects to an endpoint.
    ///
    /// # Errors
    /// When no server is listening, the handshake fails, or the server refuses this client.
    pub fn connect(place: &Place, endpoint: &str) -> Result<RingClient, ClientError> {
        let unreachable = |error| ClientError::Unreachable { endpoint: endpoint.to_owned(), error };
        let address = place.named(endpoint).map_err(unreachable)?;
        let mut setup = UnixStream::connect_addr(&address).map_err(unreachable)?;
        setup.set_read_timeout(Some(HANDSHAKE))?;
        setup.write_all(&Request { message_size: MESSAGE_SIZE }.encode())?;
        let mut bytes = [0; ANSWER_LENGTH];
        setup.read_exact(&mut bytes).map_err(unreachable)?;
        let MemoryAnswer { message_size, names, .. } = MemoryAnswer::decode(&bytes)?;
        setup.set_nonblocking(true)?;
        let ring = |name: &String| Ring::open(name, message_size as usize);
        let (requests, responses) = (ring(&names[0])?, ring(&names[1])?);
        Ok(RingClient { setup, requests, responses, events: ring(&names[2])? })
    }

    /// Sends a request. Returns false if the request buffer is full.
    ///
    /// # Errors
    /// When the connection is closed.
    pub fn send(&mut self, request: &[u8]) -> Result<bool, ClientError> {
        if !self.requests.write(request, &[]).map_err(std::io::Error::from)? {
            return Ok(false);
        }
        match self.setup.write(&[0]) {
            Err(error) if !is_waiting(&error) => Err(ClientError::Closed),
            // With the socket full the server has been told of enough.
            _ => Ok(true),
        }
    }

    /// Waits for the next response.
    ///
    /// # Errors
    /// When the connection is closed, or the timeout expires.
    pub fn response(&mut self, timeout: Duration) -> Result<Vec<u8>, ClientError> {
        let end = Instant::now() + timeout;
        loop {
            let left = end.saturating_duration_since(Instant::now());
            if let Some(answer) =
                self.responses.wait(left.min(LOOK)).map_err(std::io::Error::from)?
            {
                return Ok(answer);
            }
            if left.is_zero() {
                return Err(ClientError::Timeout(timeout));
            }
            self.look(Duration::ZERO)?;
        }
    }

    /// Waits for the next event.
    ///
    /// # Errors
    /// When the connection is closed, or the timeout expires.
    pub fn event(&mut self, timeout: Duration) -> Result<Vec<u8>, ClientError> {
        let end = Instant::now() + timeout;
        loop {
            if let Some(event) = self.events.read().map_err(std::io::Error::from)? {
                // One byte was sent for it.
                let _ = self.setup.read(&mut [0]);
                return Ok(event);
            }
            let left = end.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(ClientError::Timeout(timeout));
            }
            self.look(left)?;
        }
    }

    /// Waits until the server says something at the socket.
    fn look(&self, longest: Duration) -> Result<(), ClientError> {
        let mut descriptors = [PollFd::new(&self.setup, PollFlags::IN)];
        let longest =
            Timespec { tv_sec: longest.as_secs() as i64, tv_nsec: longest.subsec_nanos().into() };
        match poll(&mut descriptors, Some(&longest)) {
            Err(rustix::io::Errno::INTR) => Ok(()),
            Err(error) => Err(std::io::Error::from(error).into()),
            Ok(_) if descriptors[0].revents().intersects(PollFlags::HUP | PollFlags::ERR) => {
                Err(ClientError::Closed)
            }
            Ok(_) => Ok(()),
        }
    }
}
