//! Change notifications for the kernel's tables of addresses and mounts. Their content is not read here.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use nix::libc::{RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR, RTMGRP_LINK};
use nix::sys::socket::{
    AddressFamily, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, socket,
};
use rustix::io::Errno;

use super::Degradation;
use crate::watch::WatchId;

pub(super) const MOUNT_TABLE: &str = "/proc/self/mountinfo";
/// More netlink messages than a socket buffer holds. Any that arrive meanwhile cause another event.
const MAX_DRAINED: usize = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Addresses,
    Mounts,
}

/// The descriptor is open only while there are subscribers.
#[derive(Debug)]
pub(super) struct Table {
    kind: Kind,
    token: Token,
    source: Option<OwnedFd>,
    subscribers: BTreeSet<WatchId>,
    degradation: Degradation,
}

impl Table {
    pub(super) fn new(kind: Kind, token: Token) -> Self {
        let (subscribers, degradation) = Default::default();
        Self { kind, token, source: None, subscribers, degradation }
    }

    /// Returns false if notifications are unavailable.
    pub(super) fn subscribe(&mut self, registry: &Registry, id: WatchId) -> bool {
        if self.source.is_none() {
            match self.open(registry) {
                Ok(source) => self.source = Some(source),
                Err(error) => {
                    let subject = if self.kind == Kind::Mounts { "mounts" } else { "addresses" };
                    self.degradation.report(subject, &error);
                    return false;
                }
            }
        }
        self.subscribers.insert(id);
        true
    }

    pub(super) fn unsubscribe(&mut self, id: WatchId) {
        self.subscribers.remove(&id);
        if self.subscribers.is_empty() {
            self.source = None;
        }
    }

    /// Consumes the pending notifications, and returns the subscribers.
    pub(super) fn acknowledge(&self) -> impl Iterator<Item = WatchId> {
        if let (Kind::Addresses, Some(socket)) = (self.kind, &self.source) {
            for _ in 0..MAX_DRAINED {
                match rustix::io::read(socket, &mut [0; 1]) {
                    Ok(_) | Err(Errno::NOBUFS | Errno::INTR) => {}
                    Err(_) => break,
                }
            }
        }
        self.subscribers.iter().copied()
    }

    fn open(&self, registry: &Registry) -> io::Result<OwnedFd> {
        let source = match self.kind {
            Kind::Addresses => {
                let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
                let route = SockProtocol::NetlinkRoute;
                let socket = socket(AddressFamily::Netlink, SockType::Raw, flags, route)?;
                let groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR;
                bind(socket.as_raw_fd(), &NetlinkAddr::new(0, groups.cast_unsigned()))?;
                socket
            }
            Kind::Mounts => File::open(MOUNT_TABLE)?.into(),
        };
        // The mount table reports POLLPRI only once, and an application's outer epoll would consume it. It is always
        // readable, and each change causes a new edge.
        registry.register(&mut SourceFd(&source.as_raw_fd()), self.token, Interest::READABLE)?;
        Ok(source)
    }
}
