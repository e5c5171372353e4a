//! One encrypted connection between two nodes: a Noise protocol handshake with the shared key, then messages.
//!
//! Each Noise message on the wire has a 2-byte length prefix. The two handshake messages carry their senders'
//! identities. Later ones decrypt to a stream of replication protocol messages, each with a 4-byte length prefix.
//! Lengths are big-endian, and an empty Noise message is a keepalive.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::time::Duration;

use aws_lc_rs::hmac;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use cluster_noise::{HandshakeState, TransportState};
use mio::net::TcpStream;
use rustix::net::sockopt::set_socket_linger;

use super::MAX_MESSAGE;
use crate::durable::roster::Instance;

const PATTERN: &str = "Noise_NNpsk0_25519_AESGCM_SHA256";
const PROLOGUE: &[u8] = b"cluster-member durable 1";
const TAG: usize = 16;
const MAX_PLAINTEXT: usize = u16::MAX as usize - TAG;
/// An ephemeral key, an instance and a tag.
const HANDSHAKE: usize = 32 + 8 + TAG;
/// Beyond this many queued bytes, messages are dropped; the protocol repeats them.
const MAX_QUEUED: usize = 80 << 20;
/// Bytes that are read from one connection before the others and the timers get their turn.
const READ_BUDGET: usize = 2 << 20;

pub(super) struct Credentials {
    key: [u8; 32],
    me: Instance,
}

impl Credentials {
    pub fn new(secret: &[u8], me: Instance) -> Credentials {
        let derived = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), PROLOGUE);
        Credentials { key: derived.as_ref().try_into().expect("SHA-256 has 32 bytes"), me }
    }

    fn handshake(&self, is_initiator: bool) -> Result<HandshakeState, cluster_noise::Error> {
        let builder = cluster_noise::builder(PATTERN)?.prologue(PROLOGUE)?.psk(0, &self.key)?;
        if is_initiator { builder.build_initiator() } else { builder.build_responder() }
    }

    fn introduce(
        &self,
        noise: &mut HandshakeState,
        to: &mut BytesMut,
    ) -> Result<(), cluster_noise::Error> {
        let mut message = [0; HANDSHAKE + TAG];
        let length = noise.write_message(&self.me.0.to_be_bytes(), &mut message)?;
        to.put_u16(length as u16);
        to.put_slice(&message[..length]);
        Ok(())
    }
}

pub(super) enum Failure {
    /// A normal part of restarts and partitions.
    Closed,
    Rejected(&'static str),
}

const WRONG_KEY: Failure =
    Failure::Rejected("the handshake failed; the peer has another key or is another program");

enum Phase {
    Handshake(Box<HandshakeState>),
    /// A first handshake message can be a replay, so the peer counts only once a later message has been decrypted.
    Secured {
        noise: TransportState,
        peer: Instance,
        is_proven: bool,
    },
    Closed,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Accepted,
    Dialled,
    /// Dialled beside the connections with a peer that has fallen silent.
    Replacement,
}

pub(super) struct Connection {
    stream: TcpStream,
    pub address: SocketAddr,
    pub origin: Origin,
    pub is_readable: bool,
    pub is_writable: bool,
    pub opened: Duration,
    /// When the connection was made, or last carried authentic data from the peer.
    pub heard: Duration,
    phase: Phase,
    received: BytesMut,
    decrypted: BytesMut,
    /// Lengths and messages, to be encrypted as the socket takes them.
    queue: VecDeque<Bytes>,
    pub queued: usize,
    encrypted: BytesMut,
    is_idle: bool,
}

impl Connection {
    pub fn new(
        stream: TcpStream,
        address: SocketAddr,
        origin: Origin,
        credentials: &Credentials,
        now: Duration,
    ) -> io::Result<Connection> {
        stream.set_nodelay(true)?;
        let unusable = |error: cluster_noise::Error| io::Error::other(error.to_string());
        let noise = credentials.handshake(origin != Origin::Accepted).map_err(unusable)?;
        Ok(Connection {
            stream,
            address,
            origin,
            is_readable: false,
            is_writable: false,
            opened: now,
            heard: now,
            phase: Phase::Handshake(Box::new(noise)),
            received: BytesMut::new(),
            decrypted: BytesMut::new(),
            queue: VecDeque::new(),
            queued: 0,
            encrypted: BytesMut::new(),
            is_idle: true,
        })
    }

    pub fn is_outgoing(&self) -> bool {
        self.origin != Origin::Accepted
    }

    /// An orderly close would wait behind the data that TCP has yet to retransmit.
    pub fn reset_on_drop(&self) {
        // Without it, the peer closes the connection after its own timeout.
        _ = set_socket_linger(&self.stream, Some(Duration::ZERO));
    }

    pub fn peer(&self) -> Option<Instance> {
        match self.phase {
            Phase::Secured { peer, is_proven: true, .. } => Some(peer),
            _ => None,
        }
    }

    pub fn queue(&mut self, message: Bytes) {
        if self.queued < MAX_QUEUED {
            self.queued += 4 + message.len();
            self.queue.push_back(Bytes::copy_from_slice(&(message.len() as u32).to_be_bytes()));
            self.queue.push_back(message);
        }
    }

    /// Sends a keepalive if nothing was sent since the last call.
    pub fn keep_alive(&mut self) {
        if std::mem::replace(&mut self.is_idle, true) && self.queue.is_empty() {
            self.queue.push_back(Bytes::new());
        }
    }

    pub fn write(&mut self, credentials: &Credentials) -> Result<(), Failure> {
        // An absent peer is dialled often, so the ephemeral key is generated only once it has accepted the connection.
        if let Phase::Handshake(noise) = &mut self.phase
            && self.is_writable
            && noise.is_initiator()
            && noise.is_my_turn()
        {
            self.stream.peer_addr().map_err(|_| Failure::Closed)?;
            credentials.introduce(noise, &mut self.encrypted).map_err(|_| Failure::Closed)?;
        }
        while self.is_writable {
            if self.encrypted.is_empty() && !self.encrypt()? {
                break;
            }
            match self.stream.write(&self.encrypted) {
                Ok(length) => self.encrypted.advance(length),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.is_writable = false,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return Err(Failure::Closed),
            }
        }
        Ok(())
    }

    /// Encrypts one Noise message from the queue; false if there is nothing to send.
    fn encrypt(&mut self) -> Result<bool, Failure> {
        let Phase::Secured { noise, .. } = &mut self.phase else { return Ok(false) };
        if self.queue.is_empty() {
            return Ok(false);
        }
        let mut plaintext = Vec::with_capacity(self.queued.min(MAX_PLAINTEXT));
        while let Some(first) = self.queue.front_mut() {
            let length = first.len().min(MAX_PLAINTEXT - plaintext.len());
            plaintext.extend_from_slice(&first.split_to(length));
            if !first.is_empty() {
                break;
            }
            self.queue.pop_front();
        }
        self.queued -= plaintext.len();
        self.is_idle = false;
        self.encrypted.put_u16((plaintext.len() + TAG) as u16);
        self.encrypted.put_bytes(0, plaintext.len() + TAG);
        noise.write_message(&plaintext, &mut self.encrypted[2..]).map_err(|_| Failure::Closed)?;
        Ok(true)
    }

    pub fn read(
        &mut self,
        now: Duration,
        credentials: &Credentials,
        messages: &mut Vec<(Instance, Bytes)>,
    ) -> Result<(), Failure> {
        if !self.is_readable {
            return Ok(());
        }
        let (mut buffer, mut total) = ([0; 16 << 10], 0);
        let (heard, count) = (self.heard, messages.len());
        while self.is_readable && total < READ_BUDGET {
            match self.stream.read(&mut buffer) {
                Ok(0) if self.is_outgoing() && matches!(self.phase, Phase::Handshake(_)) => {
                    return Err(WRONG_KEY);
                }
                Ok(0) => return Err(Failure::Closed),
                Ok(length) => {
                    total += length;
                    self.received.extend_from_slice(&buffer[..length]);
                    self.decrypt(now, credentials)?;
                    self.split(messages)?;
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.is_readable = false,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return Err(Failure::Closed),
            }
        }
        if self.heard != heard && messages.len() == count {
            messages.extend(self.peer().map(|peer| (peer, Bytes::new())));
        }
        Ok(())
    }

    fn decrypt(&mut self, now: Duration, credentials: &Credentials) -> Result<(), Failure> {
        while let Some(length) = self.received.first_chunk().map(|l| u16::from_be_bytes(*l)) {
            let length = usize::from(length);
            if matches!(self.phase, Phase::Handshake(_)) && length != HANDSHAKE {
                return Err(WRONG_KEY);
            }
            if self.received.len() < 2 + length {
                break;
            }
            let message = self.received.split_to(2 + length).split_off(2);
            let Phase::Secured { noise, is_proven, .. } = &mut self.phase else {
                self.complete_handshake(&message, credentials)?;
                if self.peer().is_some() {
                    self.heard = now;
                }
                continue;
            };
            let start = self.decrypted.len();
            self.decrypted.resize(start + length, 0);
            let opened = noise.read_message(&message, &mut self.decrypted[start..]);
            let length = opened.map_err(|_| Failure::Rejected("a message was altered"))?;
            self.decrypted.truncate(start + length);
            (*is_proven, self.heard) = (true, now);
        }
        Ok(())
    }

    fn complete_handshake(
        &mut self,
        message: &[u8],
        credentials: &Credentials,
    ) -> Result<(), Failure> {
        let Phase::Handshake(mut noise) = std::mem::replace(&mut self.phase, Phase::Closed) else {
            return Err(Failure::Closed);
        };
        let mut payload = [0; HANDSHAKE];
        noise.read_message(message, &mut payload).map_err(|_| WRONG_KEY)?;
        let peer = Instance((&payload[..]).get_u64());
        if peer.node() == 0 || peer == credentials.me {
            return Err(Failure::Rejected("the peer is this node, or has a copy of its directory"));
        }
        if self.is_outgoing() {
            self.queue.push_back(Bytes::new());
        } else {
            credentials.introduce(&mut noise, &mut self.encrypted).map_err(|_| WRONG_KEY)?;
        }
        let noise = noise.into_transport_mode().map_err(|_| WRONG_KEY)?;
        self.phase = Phase::Secured { noise, peer, is_proven: self.is_outgoing() };
        Ok(())
    }

    fn split(&mut self, messages: &mut Vec<(Instance, Bytes)>) -> Result<(), Failure> {
        let Some(peer) = self.peer() else { return Ok(()) };
        while let Some(length) = self.decrypted.first_chunk().map(|l| u32::from_be_bytes(*l)) {
            let length = length as usize;
            if length > MAX_MESSAGE {
                return Err(Failure::Rejected("a message exceeds 1 GiB"));
            }
            if self.decrypted.len() < 4 + length {
                break;
            }
            messages.push((peer, self.decrypted.split_to(4 + length).split_off(4).freeze()));
            if length > READ_BUDGET {
                // Do not keep the memory of a snapshot.
                self.decrypted = BytesMut::from(&self.decrypted[..]);
            }
        }
        Ok(())
    }
}
