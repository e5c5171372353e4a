//! Carries the messages of one client connection over shared-memory ring buffers.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::net::UnixStream;

use super::connection::Told;
use super::directory::{Directory, may_give};
use crate::handshake::MemoryAnswer;
use crate::ring::Ring;
use crate::{Channel, Credentials, Packet};

/// Counted for every message that waits besides its bytes.
const PACKET: usize = 64;
/// A client is told of so many events at once.
const NOTES: [u8; 256] = [0; 256];

/// The three rings of a connection.
#[derive(Debug)]
pub(super) struct Rings {
    requests: Ring,
    responses: Queue,
    events: Queue,
    /// Events that are in the ring and that the client was not told of.
    untold: usize,
    size: usize,
    most: usize,
    names: [String; 3],
    /// Removed with the connection.
    _directory: Directory,
}

/// A ring to the client, with what it has no room for.
#[derive(Debug)]
struct Queue {
    ring: Ring,
    waiting: VecDeque<Packet>,
    bytes: usize,
}

impl Queue {
    fn new(ring: Ring) -> Queue {
        Queue { ring, waiting: VecDeque::new(), bytes: 0 }
    }

    /// Writes messages as far as there is room, and says how many.
    fn send(&mut self, packets: impl IntoIterator<Item = Packet>) -> io::Result<usize> {
        let mut written = self.flush()?;
        for packet in packets {
            if self.waiting.is_empty() && self.ring.write(&packet.head, &packet.body)? {
                written += 1;
            } else {
                self.bytes += packet.len() + PACKET;
                self.waiting.push_back(packet);
            }
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<usize> {
        let mut written = 0;
        while let Some(packet) = self.waiting.front() {
            if !self.ring.write(&packet.head, &packet.body)? {
                break;
            }
            self.bytes -= packet.len() + PACKET;
            self.waiting.pop_front();
            written += 1;
        }
        Ok(written)
    }
}

impl Rings {
    /// Creates the ring buffers for a client, and makes the client their owner. The client is disconnected when more
    /// than `most` bytes are queued for it.
    pub fn open(
        endpoint: &str,
        (client, number): (Credentials, i32),
        size: u32,
        most: usize,
    ) -> io::Result<Rings> {
        let directory = Directory::new(client, number)?;
        let names = ["request", "response", "event"]
            .map(|kind| directory.file(&format!("qb-{kind}-{endpoint}")));
        let give = |file: &File| match may_give() {
            true => std::os::unix::fs::fchown(file, Some(client.uid), Some(client.gid)),
            false => Ok(()),
        };
        let size = size as usize;
        let ring = |name: &String| Ring::create(name, size, give);
        let (requests, responses) = (ring(&names[0])?, Queue::new(ring(&names[1])?));
        let events = Queue::new(ring(&names[2])?);
        directory.give_to(client)?;
        let _directory = directory;
        Ok(Rings { requests, responses, events, untold: 0, size, most, names, _directory })
    }

    /// The handshake answer for the client.
    pub fn answer(&self) -> MemoryAnswer {
        MemoryAnswer {
            message_size: self.size as u32,
            token: fastrand::u64(..),
            names: self.names.clone(),
        }
    }

    /// The number of bytes queued for the client that it has not read yet.
    pub fn held(&self) -> usize {
        self.responses.bytes + self.events.bytes
    }

    /// Sends or queues messages; [`Rings::tell`] notifies the client.
    pub fn send(
        &mut self,
        channel: Channel,
        packets: impl Iterator<Item = Packet>,
    ) -> io::Result<()> {
        match channel {
            Channel::Response => drop(self.responses.send(packets)?),
            Channel::Event => self.untold += self.events.send(packets)?,
        }
        if self.held() > self.most {
            let behind = format!("the client is not reading; {} bytes are queued", self.held());
            return Err(io::Error::other(behind));
        }
        Ok(())
    }

    /// Writes as many queued messages as fit into the ring buffers. Then notifies the client by writing one byte per
    /// event to the `setup` socket, which the client polls.
    pub fn tell(&mut self, setup: &mut UnixStream) -> io::Result<Told> {
        let (answers, events) = (self.responses.flush()?, self.events.flush()?);
        self.untold += events;
        let before = self.untold;
        while self.untold > 0 {
            match setup.write(&NOTES[..self.untold.min(NOTES.len())]) {
                Ok(told) => self.untold -= told,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        let all = self.responses.waiting.is_empty() && self.events.waiting.is_empty();
        Ok(match all && self.untold == 0 {
            true => Told::All,
            false if answers + events > 0 || self.untold < before => Told::More,
            false => Told::Nothing,
        })
    }

    /// Reads the client's next request from the request ring buffer, if there is one.
    pub fn receive(&mut self) -> io::Result<Option<Vec<u8>>> {
        // Who does not read answers gets no more.
        if !self.responses.waiting.is_empty() {
            return Ok(None);
        }
        match self.requests.read()? {
            Some(message) if message.len() > self.size => {
                Err(io::Error::other(format!("message exceeds the limit of {} bytes", self.size)))
            }
            message => Ok(message),
        }
    }
}
