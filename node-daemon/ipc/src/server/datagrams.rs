//! Carries the messages of one client connection over Unix datagram sockets.

use std::fs::OpenOptions;
use std::io::{self, IoSliceMut, Write};
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};

use cluster_types::log;
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use nix::unistd::Gid;
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg, sockopt};

use super::directory::{Directory, may_give};
use super::outbox::Outbox;
use crate::endpoint::Place;
use crate::handshake::Answer;
use crate::{Channel, Credentials};

/// Length of the file shared with a client: three pairs of counters.
const CONTROL_LENGTH: usize = 24;

/// The two sockets of a connection.
#[derive(Debug)]
pub(super) struct Datagrams {
    uid: u32,
    /// Requests come in, and responses go out.
    response: Outbox,
    event: Outbox,
    size: usize,
    base: String,
    control: String,
    /// Removed with the connection.
    _directory: Directory,
}

impl Datagrams {
    /// Creates the datagram sockets and the control file for a client. Members of `group` may also open the control
    /// file.
    pub fn open(
        endpoint: &str,
        (client, number): (Credentials, i32),
        group: Option<Gid>,
        size: u32,
    ) -> io::Result<Datagrams> {
        let directory = Directory::new(client, number)?;
        let control = directory.file(&format!("qb-control-{endpoint}"));
        let mut file =
            OpenOptions::new().write(true).create_new(true).mode(0o600).open(&control)?;
        file.write_all(&[0; CONTROL_LENGTH])?;
        if may_give() && client.uid != 0 {
            std::os::unix::fs::fchown(&file, None, group.map(Gid::as_raw))?;
            file.set_permissions(std::fs::Permissions::from_mode(0o660))?;
        }
        directory.give_to(client)?;
        let base = directory.file(&format!("qb-{endpoint}"));
        let address = |suffix| Place::datagram(&base, suffix);
        let response = Outbox::new(&address("request")?, address("response")?)?;
        let event = Outbox::new(&address("event-tx")?, address("event")?)?;
        sockopt::set_socket_passcred(&response.socket, true)?;
        for outbox in [&response, &event] {
            sockopt::set_socket_send_buffer_size(&outbox.socket, 2 * size as usize)?;
        }
        let (uid, size) = (client.uid, size as usize);
        Ok(Datagrams { uid, response, event, size, base, control, _directory: directory })
    }

    /// The handshake answer for the client.
    pub fn answer(&self) -> Answer {
        Answer {
            message_size: self.size as u32,
            token: fastrand::u64(..),
            control: self.control.clone(),
            base: self.base.clone(),
        }
    }

    fn outboxes(&self) -> [&Outbox; 2] {
        [&self.response, &self.event]
    }

    pub fn register(&self, registry: &Registry, token: Token) -> io::Result<()> {
        for (index, outbox) in self.outboxes().into_iter().enumerate() {
            let descriptor = outbox.socket.as_raw_fd();
            let token = Token(token.0 + index);
            registry.register(&mut SourceFd(&descriptor), token, Interest::READABLE)?;
        }
        Ok(())
    }

    pub fn deregister(&self, registry: &Registry) {
        for outbox in self.outboxes() {
            // Closing them would do the same.
            let _ = registry.deregister(&mut SourceFd(&outbox.socket.as_raw_fd()));
        }
    }

    /// Registers with `mio` for a writability event while messages are queued for the client.
    pub fn attend(&mut self, registry: &Registry, token: Token) -> io::Result<()> {
        self.response.attend(registry, token)?;
        self.event.attend(registry, Token(token.0 + 1))
    }

    /// The number of bytes queued for the client that it has not read yet.
    pub fn held(&self) -> usize {
        self.response.held() + self.event.held()
    }

    pub fn send(&mut self, channel: Channel, messages: Vec<Vec<u8>>) -> io::Result<()> {
        match channel {
            Channel::Response => self.response.send(messages),
            Channel::Event => self.event.send(messages),
        }
    }

    pub fn flush(&mut self) -> io::Result<()> {
        self.response.flush()?;
        self.event.flush()
    }

    /// Reads one datagram from the client into `buffer`, and returns its length. Datagrams from any other sender are
    /// dropped.
    pub fn receive(&self, buffer: &mut Vec<u8>) -> io::Result<Option<usize>> {
        if buffer.len() < self.size {
            buffer.resize(self.size, 0);
        }
        loop {
            let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmCredentials(1))];
            let mut control = RecvAncillaryBuffer::new(&mut space);
            let mut into = [IoSliceMut::new(&mut buffer[..self.size])];
            let flags = RecvFlags::DONTWAIT | RecvFlags::TRUNC;
            let received = match recvmsg(&self.response.socket, &mut into, &mut control, flags) {
                Ok(received) => received,
                Err(rustix::io::Errno::INTR) => continue,
                Err(rustix::io::Errno::AGAIN) => return Ok(None),
                Err(error) => return Err(error.into()),
            };
            let sender = control.drain().find_map(|message| match message {
                RecvAncillaryMessage::ScmCredentials(sender) => Some(sender.uid.as_raw()),
                _ => None,
            });
            if sender != Some(self.uid) {
                log::warn!(
                    "ipc: dropped a message from user {sender:?} on a connection that belongs to user {}",
                    self.uid
                );
                continue;
            }
            if received.bytes > self.size {
                let size = self.size;
                return Err(io::Error::other(format!("message exceeds the limit of {size} bytes")));
            }
            return Ok(Some(received.bytes));
        }
    }
}
