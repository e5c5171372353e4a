//! The UDP sockets of one link: a general socket, a socket that receives only Totem tokens so that data traffic cannot
//! delay them, and a multicast socket.

use super::refusals;
use crate::link::MAX_LINKS;
use bytes::{Bytes, BytesMut};
use cluster_types::log;
use mio::net::UdpSocket;
use mio::{Interest, Registry, Token};
use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, MultiHeaders, SockaddrStorage, sendmmsg, setsockopt, sockopt};
use quinn_udp::{BATCH_SIZE, RecvMeta, Transmit, UdpSockRef, UdpSocketState};
use socket2::{Domain, Protocol, Socket, Type};
use std::collections::VecDeque;
use std::io::{self, IoSlice, IoSliceMut};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd;

/// Largest datagram, or row of datagrams joined by the kernel.
const BUFFER: usize = 1 << 16;

/// Datagrams of one call where the kernel does not segment.
const BATCH: usize = 64;

/// Bytes of buffer where only tokens arrive.
const TOKEN_BUFFER: usize = 1 << 18;

/// The local socket settings of one link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkBind {
    /// Number of the link, from 0.
    pub link: u8,
    /// Local address and port to listen at.
    pub address: SocketAddr,
    /// The multicast group to join, if any, on the network interface that has `address`.
    pub multicast: Option<IpAddr>,
    /// The time to live (hop limit) of multicast datagrams.
    pub ttl: u8,
    /// Differentiated services code point for outgoing datagrams, 0 to 63.
    pub dscp: u8,
}

impl LinkBind {
    /// A unicast link, on which each node is sent its own copy of a datagram.
    pub fn unicast(link: u8, address: SocketAddr) -> LinkBind {
        LinkBind { link, address, multicast: None, ttl: 1, dscp: 0 }
    }
}

/// From which of a link's sockets to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    Common,
    Group,
    Tokens,
}

pub(super) struct LinkSocket {
    link: u8,
    bind: LinkBind,
    socket: UdpSocket,
    group: Option<UdpSocket>,
    tokens: UdpSocket,
    tokens_readable: bool,
    read_tokens: bool,
    /// The sockets for data are registered.
    wakes_for_data: bool,
    state: UdpSocketState,
    /// Room for a batch of [`BUFFER`] bytes each. One piece straight from the kernel: what no datagram has
    /// reached yet takes no memory.
    buffers: Vec<u8>,
    received: VecDeque<(SocketAddr, BytesMut)>,
    refused: Vec<SocketAddr>,
    readable: bool,
    /// Sends that failed since one worked.
    failures: u32,
}

impl std::fmt::Debug for LinkSocket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "LinkSocket({}, {:?})", self.link, self.socket)
    }
}

fn bind(address: SocketAddr, buffer: usize, shared: bool) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_nonblocking(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
        socket.set_freebind_v6(true)?;
    } else {
        socket.set_freebind_v4(true)?;
    }
    socket.set_reuse_address(shared)?;
    // The forced options need a privilege; without it the system's limit applies.
    if setsockopt(&socket, sockopt::RcvBufForce, &buffer).is_err() {
        socket.set_recv_buffer_size(buffer)?;
    }
    if setsockopt(&socket, sockopt::SndBufForce, &buffer).is_err() {
        socket.set_send_buffer_size(buffer)?;
    }
    socket.bind(&address.into())?;
    Ok(socket)
}

fn into_mio(socket: Socket) -> UdpSocket {
    UdpSocket::from_std(socket.into())
}

impl LinkSocket {
    /// `interface` is the index of the one that has the address; multicast and link-local addresses need it.
    pub(super) fn open(
        bind_to: &LinkBind,
        interface: u32,
        buffer: usize,
        registry: &Registry,
    ) -> io::Result<LinkSocket> {
        let mut address = bind_to.address;
        if let SocketAddr::V6(v6) = &mut address {
            v6.set_scope_id(interface);
        }
        let socket = bind(address, buffer, false)?;
        refusals::enable(&socket, &address);
        match (u32::from(bind_to.dscp) << 2, address) {
            (0, _) => {}
            (class, SocketAddr::V4(_)) => socket.set_tos_v4(class)?,
            (class, SocketAddr::V6(_)) => socket.set_tclass_v6(class)?,
        }
        let group = bind_to.multicast.map(|group| join(&socket, bind_to, interface, group, buffer));
        let group = group.transpose()?.map(into_mio);
        let mut socket = into_mio(socket);
        let state = UdpSocketState::new(UdpSockRef::from(&socket))?;
        let token = Token(usize::from(bind_to.link));
        address.set_port(0);
        let mut tokens = into_mio(bind(address, TOKEN_BUFFER.min(buffer), false)?);
        UdpSocketState::new(UdpSockRef::from(&tokens))?;
        registry.register(&mut tokens, Token(MAX_LINKS + token.0), Interest::READABLE)?;
        registry.register(&mut socket, token, Interest::READABLE)?;
        let mut group = group;
        if let Some(group) = &mut group {
            UdpSocketState::new(UdpSockRef::from(&*group))?;
            registry.register(group, token, Interest::READABLE)?;
        }
        Ok(LinkSocket {
            link: bind_to.link,
            bind: bind_to.clone(),
            socket,
            group,
            tokens,
            tokens_readable: true,
            read_tokens: false,
            wakes_for_data: true,
            state,
            buffers: vec![0; BUFFER * BATCH_SIZE],
            received: VecDeque::new(),
            refused: Vec::new(),
            readable: true,
            failures: 0,
        })
    }

    pub(super) fn link(&self) -> u8 {
        self.link
    }

    /// Where it listens.
    pub(super) fn bind(&self) -> &LinkBind {
        &self.bind
    }

    /// Takes note of an event with this token of the poll; false when it is not of this link.
    pub(super) fn mark_readable(&mut self, token: Token) -> bool {
        let link = usize::from(self.link);
        self.readable |= token.0 == link;
        self.tokens_readable |= token.0 == MAX_LINKS + link;
        token.0 % MAX_LINKS == link && token.0 < 2 * MAX_LINKS
    }

    pub(super) fn is_readable(&self) -> bool {
        self.readable || self.tokens_readable
    }

    /// While data does not wake the loop, each turn looks for it.
    pub(super) fn wake_for_data(&mut self, wakes: bool, registry: &Registry) -> io::Result<()> {
        if std::mem::replace(&mut self.wakes_for_data, wakes) == wakes {
            return Ok(());
        }
        let token = Token(usize::from(self.link));
        std::iter::once(&mut self.socket).chain(&mut self.group).try_for_each(
            |socket| match wakes {
                true => registry.register(socket, token, Interest::READABLE),
                false => registry.deregister(socket),
            },
        )
    }

    /// Whether the socket for tokens has had something since the last call.
    pub(super) fn take_read_tokens(&mut self) -> bool {
        std::mem::take(&mut self.read_tokens)
    }

    /// The port where tokens arrive.
    pub(super) fn token_port(&self) -> io::Result<u16> {
        Ok(self.tokens.local_addr()?.port())
    }

    /// Reads tokens that wait, at most one batch; they come before what [`LinkSocket::receive`] read.
    /// Asks the kernel even when readiness was not told yet.
    pub(super) fn receive_tokens(&mut self) -> io::Result<bool> {
        let waiting = self.received.len();
        let read = self.receive_from(Source::Tokens)?;
        self.received.rotate_left(waiting);
        self.tokens_readable = read == BATCH_SIZE; // fewer: there are no more
        self.read_tokens |= read > 0;
        Ok(read > 0)
    }

    pub(super) fn tokens_are_readable(&self) -> bool {
        self.tokens_readable
    }

    /// Reads one batch; false when there is nothing to read.
    pub(super) fn receive(&mut self) -> io::Result<bool> {
        if !self.readable && self.wakes_for_data {
            return Ok(false);
        }
        // Fewer than a batch: there are no more, and what comes later is told.
        let common = self.receive_from(Source::Common)?;
        let group = if self.group.is_some() { self.receive_from(Source::Group)? } else { 0 };
        self.readable = common == BATCH_SIZE || group == BATCH_SIZE;
        Ok(common + group > 0)
    }

    fn receive_from(&mut self, source: Source) -> io::Result<usize> {
        let socket = match (source, &self.group) {
            (Source::Tokens, _) => &self.tokens,
            (Source::Group, Some(group)) => group,
            _ => &self.socket,
        };
        let mut metas = [RecvMeta::default(); BATCH_SIZE];
        let mut slices: Vec<IoSliceMut<'_>> =
            self.buffers.chunks_mut(BUFFER).map(IoSliceMut::new).collect();
        let count = loop {
            match self.state.recv(UdpSockRef::from(socket), &mut slices, &mut metas) {
                Ok(count) => break count,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(0),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if is_report(&error) => self.refused.extend(refusals::drain(socket)),
                Err(error) => return Err(error),
            }
        };
        drop(slices);
        for (meta, buffer) in metas.iter().take(count).zip(self.buffers.as_chunks::<BUFFER>().0) {
            let row = &buffer[..meta.len];
            let datagrams = row.chunks(meta.stride.max(1)).map(BytesMut::from);
            self.received.extend(datagrams.map(|datagram| (meta.addr, datagram)));
        }
        Ok(count)
    }

    pub(super) fn next_datagram(&mut self) -> Option<(SocketAddr, BytesMut)> {
        self.received.pop_front()
    }

    /// Destinations that refused datagrams since the last call.
    pub(super) fn take_refused(&mut self) -> Vec<SocketAddr> {
        std::mem::take(&mut self.refused)
    }

    /// Bytes the kernel grants for received datagrams, its own bookkeeping included.
    pub(super) fn receive_buffer(&self) -> io::Result<usize> {
        self.state.recv_buffer_size(UdpSockRef::from(&self.socket))
    }

    /// How many datagrams one call may carry.
    pub(super) fn segments(&self) -> usize {
        // `quinn-udp` overrides the traffic class of what it sends.
        if self.bind.dscp > 0 { 1 } else { self.state.max_gso_segments().max(1) }
    }

    /// Sends separate datagrams, many with one call; for kernels and devices that do not segment. What
    /// the network has no room for is lost.
    pub(super) fn send_batch(&mut self, destination: SocketAddr, datagrams: &[Bytes]) {
        let addresses = [Some(SockaddrStorage::from(destination)); BATCH];
        let mut headers = MultiHeaders::preallocate(BATCH, None);
        let (mut rest, mut reports) = (datagrams, 0);
        while !rest.is_empty() {
            let batch = &rest[..rest.len().min(BATCH)];
            let slices: Vec<[IoSlice<'_>; 1]> =
                batch.iter().map(|datagram| [IoSlice::new(datagram)]).collect();
            let (to, flags) = (&addresses[..batch.len()], MsgFlags::empty());
            let sent = sendmmsg(self.socket.as_raw_fd(), &mut headers, &slices, to, [], flags);
            match sent.map(|results| results.count()) {
                Ok(count) => {
                    rest = &rest[count.max(1)..];
                    self.failures = 0;
                }
                Err(Errno::EINTR) => {}
                Err(Errno::EWOULDBLOCK) => return,
                Err(error) if is_report(&error.into()) && reports < 3 => {
                    // The report was about an earlier datagram; this one was not sent.
                    self.refused.extend(refusals::drain(&self.socket));
                    reports += 1;
                }
                Err(error) => {
                    log::debug!(
                        "link {}: failed to send a datagram to {destination}: {error}",
                        self.link
                    );
                    self.count_failure(&error.into());
                    rest = &rest[1..];
                }
            }
        }
    }

    #[cfg(test)]
    pub(super) fn local_address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Sends a row of datagrams of `segment` bytes each, the last of which may be shorter. What the
    /// network has no room for is lost, as any datagram may be.
    pub(super) fn send(&mut self, destination: SocketAddr, contents: &[u8], segment: usize) {
        let segment_size = (segment < contents.len()).then_some(segment);
        let transmit = Transmit { destination, ecn: None, contents, segment_size, src_ip: None };
        for attempt in 1..=3 {
            let Err(error) = self.state.try_send(UdpSockRef::from(&self.socket), &transmit) else {
                self.failures = 0;
                return;
            };
            if is_report(&error) {
                // The report may be about an earlier datagram; this one was not sent.
                self.refused.extend(refusals::drain(&self.socket));
            }
            if attempt == 3 || !is_report(&error) && error.kind() != io::ErrorKind::Interrupted {
                log::debug!(
                    "link {}: failed to send a datagram to {destination}: {error}",
                    self.link
                );
                return self.count_failure(&error);
            }
        }
    }

    /// A probe that exceeds the interface's MTU says nothing of the link.
    fn count_failure(&mut self, error: &io::Error) {
        let too_long = error.raw_os_error() == Some(Errno::EMSGSIZE as i32);
        self.failures = self.failures.saturating_add(u32::from(!too_long));
    }

    /// Sends that failed since one worked.
    pub(super) fn failures(&self) -> u32 {
        self.failures
    }
}

/// Whether the kernel passes on an ICMP error about an earlier datagram. The socket itself is sound then.
fn is_report(error: &io::Error) -> bool {
    const ICMP: [Errno; 10] = [
        Errno::ECONNREFUSED,
        Errno::EHOSTUNREACH,
        Errno::ENETUNREACH,
        Errno::EMSGSIZE,
        Errno::EACCES,
        Errno::EHOSTDOWN,
        Errno::ENONET,
        Errno::ENOPROTOOPT,
        Errno::EOPNOTSUPP,
        Errno::EPROTO,
    ];
    error.raw_os_error().is_some_and(|number| ICMP.contains(&Errno::from_raw(number)))
}

/// Joins a multicast group; its datagrams arrive on a socket of their own.
fn join(
    socket: &Socket,
    to: &LinkBind,
    interface: u32,
    group: IpAddr,
    buffer: usize,
) -> io::Result<Socket> {
    let mut address = SocketAddr::new(group, to.address.port());
    if let SocketAddr::V6(v6) = &mut address {
        v6.set_scope_id(interface);
    }
    let receiver = bind(address, buffer, true)?;
    match (group, to.address.ip()) {
        (IpAddr::V4(group), IpAddr::V4(local)) => {
            receiver.join_multicast_v4(&group, &local)?;
            socket.set_multicast_if_v4(&local)?;
            socket.set_multicast_ttl_v4(to.ttl.into())?;
            socket.set_multicast_loop_v4(true)?;
        }
        (IpAddr::V6(group), IpAddr::V6(_)) => {
            receiver.join_multicast_v6(&group, interface)?;
            socket.set_multicast_if_v6(interface)?;
            socket.set_multicast_hops_v6(to.ttl.into())?;
            socket.set_multicast_loop_v6(true)?;
        }
        _ => {
            let text = "the multicast group and the link's address are of different IP families";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        }
    }
    Ok(receiver)
}
