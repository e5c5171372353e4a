//! The sending half of a connection between processes of one node.
//!
//! The sender writes to the socket directly without blocking, so an uncongested connection wakes no other thread. Data
//! that the socket does not accept is queued, in order, for a writer thread. A reader whose backlog exceeds the limits
//! is disconnected.
//!
//! A sender with several frames [batches](Outgoing::gather) them, so that the reader is woken only once.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

use cluster_types::log;
use rustix::net::sockopt::{set_socket_send_buffer_size, set_socket_send_buffer_size_force};
use rustix::net::{SendFlags, send};

/// Maximum number of frames queued for one reader.
pub const MAX_WAITING: usize = 200_000;
/// Maximum number of bytes queued for one reader. A single frame is always accepted.
pub const MAX_WAITING_BYTES: usize = 256 << 20;

/// Frames that wait are written together until they are so many bytes.
const ROW: usize = 64 << 10;
/// So many gathered bytes are sent at once.
const MUCH: usize = 16 << 10;
/// What the socket shall take before anything waits, in the kernel's own measure, by which a short frame counts for
/// several times its length.
const BUFFER: usize = 2 << 20;

/// See the [module](self).
#[derive(Debug)]
pub struct Outgoing {
    stream: UnixStream,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// Frames that are gathered, back to back; nothing while none are.
    gathered: Option<Vec<u8>>,
    waiting: VecDeque<Vec<u8>>,
    bytes: usize,
    /// The thread has a frame in hand that goes before those that wait.
    writing: bool,
    closed: bool,
}

impl Outgoing {
    /// Creates the sending half and a writer thread with this name for the backlog.
    ///
    /// # Errors
    /// When the thread cannot be spawned.
    pub fn new(stream: UnixStream, thread: &str) -> io::Result<Arc<Outgoing>> {
        // More than the system allows everybody takes a privilege; with less there is only more waiting.
        if set_socket_send_buffer_size_force(&stream, BUFFER).is_err() {
            set_socket_send_buffer_size(&stream, BUFFER)?;
        }
        let outgoing =
            Arc::new(Outgoing { stream, state: Mutex::default(), changed: Condvar::default() });
        let own = outgoing.clone();
        thread::Builder::new().name(thread.to_owned()).spawn(move || own.write_what_waits())?;
        Ok(outgoing)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts batching frames, until [`Outgoing::let_go`] or until the batch is large.
    pub fn gather(&self) {
        let mut state = self.state();
        if !state.closed {
            state.gathered.get_or_insert_default();
        }
    }

    /// Flushes the batch and stops batching.
    pub fn let_go(&self) {
        let mut state = self.state();
        if let Some(gathered) = state.gathered.take().filter(|frames| !frames.is_empty()) {
            self.send_now(&mut state, gathered);
        }
    }

    /// Sends a frame, or queues it for the writer thread. Frames sent after the connection was closed are dropped.
    pub fn send(&self, frame: Vec<u8>) {
        let mut state = self.state();
        let Some(gathered) = &mut state.gathered else { return self.send_now(&mut state, frame) };
        gathered.extend_from_slice(&frame);
        if gathered.len() >= MUCH {
            let gathered = std::mem::take(gathered);
            self.send_now(&mut state, gathered);
        }
    }

    fn send_now(&self, state: &mut State, mut frame: Vec<u8>) {
        if state.closed {
            return;
        }
        if state.waiting.is_empty() && !state.writing {
            match send(&self.stream, &frame, SendFlags::DONTWAIT | SendFlags::NOSIGNAL) {
                Ok(sent) if sent == frame.len() => return,
                Ok(sent) => drop(frame.drain(..sent)),
                Err(rustix::io::Errno::AGAIN | rustix::io::Errno::INTR) => {}
                Err(_) => return self.end(state),
            }
        } else if state.waiting.len() >= MAX_WAITING
            || state.bytes + frame.len() > MAX_WAITING_BYTES
        {
            log::error!(
                "subsystem messages: a subsystem has a backlog of {} messages ({} bytes); closing its connection",
                state.waiting.len(),
                state.bytes
            );
            return self.end(state);
        }
        state.bytes += frame.len();
        state.waiting.push_back(frame);
        self.changed.notify_one();
    }

    /// Closes the connection, which also stops the reader of the other half.
    pub fn close(&self) {
        self.end(&mut self.state());
    }

    fn end(&self, state: &mut State) {
        *state = State { closed: true, ..State::default() };
        let _ = self.stream.shutdown(Shutdown::Both);
        self.changed.notify_one();
    }

    fn write_what_waits(&self) {
        let mut row = Vec::new();
        let mut state = self.state();
        loop {
            if state.closed {
                return;
            }
            row.clear();
            while row.len() < ROW
                && let Some(frame) = state.waiting.pop_front()
            {
                state.bytes -= frame.len();
                row.extend_from_slice(&frame);
            }
            if row.is_empty() {
                row.shrink_to(ROW);
                state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
                continue;
            }
            state.writing = true;
            drop(state);
            let written = (&self.stream).write_all(&row);
            state = self.state();
            state.writing = false;
            if written.is_err() {
                return self.end(&mut state);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::time::Duration;

    use super::*;

    #[test]
    fn frames_arrive_whole_and_in_order_however_slow_the_reader_is() {
        let (near, mut far) = UnixStream::pair().unwrap();
        let outgoing = Outgoing::new(near, "test").unwrap();
        let lengths = [1, 70_000, 3, 400_000, 5, 2_000_000, 7];
        let all: Vec<u8> = (0..10)
            .flat_map(|round| lengths.iter().map(move |length| vec![round; *length]))
            .flat_map(|frame| {
                outgoing.send(frame.clone());
                frame
            })
            .collect();
        thread::sleep(Duration::from_millis(20));
        outgoing.send(vec![255; 9]);
        let mut read = vec![0; all.len() + 9];
        far.read_exact(&mut read).unwrap();
        assert!(read[..all.len()] == all && read[all.len()..] == [255; 9]);
    }

    #[test]
    fn what_waits_is_bounded_in_bytes_too() {
        let (near, mut far) = UnixStream::pair().unwrap();
        let outgoing = Outgoing::new(near, "test").unwrap();
        let part = 32 << 20;
        for _ in 0..MAX_WAITING_BYTES / part + 3 {
            outgoing.send(vec![0; part]);
        }
        // Cut off: what arrived ends before all of it.
        let mut all = Vec::new();
        let _ = far.read_to_end(&mut all);
        assert!(all.len() < MAX_WAITING_BYTES, "{} bytes", all.len());
    }
}
