//! The driver, which runs an [`Endpoint`] on real sockets, a real clock and a real disk.
//!
//! [`Driver::turn`] waits for readiness with `mio`, reads datagrams in batches, fires expired timers and sends the
//! endpoint's datagrams, with kernel segmentation offload where available. An application can register its own event
//! sources with [`Driver::registry`]; their `mio` tokens are returned when they are ready.
//!
//! ```no_run
//! use cpg::driver::{Driver, DriverConfiguration, load_configuration};
//! use cpg::group::{Event, GroupName, ProcessId};
//! use cpg::node::NodeEvent;
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let cluster = load_configuration("/etc/corosync/corosync.conf".as_ref())?;
//!     let mut driver = Driver::start(DriverConfiguration::from_cluster(&cluster)?)?;
//!     let client = driver.act(|node, _| node.connect(ProcessId(std::process::id())))??;
//!     let group = GroupName::new("accounts")?;
//!     while !driver.endpoint().node().is_ready() {
//!         driver.turn(None)?;
//!     }
//!     driver.act(|node, now| node.join(client, group, now))??;
//!     loop {
//!         driver.turn(None)?;
//!         while let Some(event) = driver.poll_event() {
//!             if let NodeEvent::Client(_, Event::Message(message)) = event {
//!                 println!("{:?} says {:?}", message.sender, message.payload);
//!             }
//!         }
//!     }
//! }
//! ```
#![allow(clippy::disallowed_methods)] // here, and only here, the clock, sockets and files are real

mod batching;
mod check;
mod clock;
mod files;
mod interfaces;
mod key_file;
mod load;
mod numbers;
mod outbound;
mod refusals;
mod socket;
mod store;
mod uidgid;
mod watch;

pub use key_file::{KeyFileError, read_key_file};
pub use load::parse_file;
pub use load::read_replacement;
pub use load::{
    LoadError, SystemNames, load_configuration, local_host, read_configuration, read_key,
};
pub use socket::LinkBind;
pub use store::{RingStore, StoreError};

use crate::endpoint::{Endpoint, EndpointConfiguration, EndpointOutput};
use crate::link::{LinkConfiguration, MAX_LINKS};
use crate::node::{Node, NodeEvent};
use crate::protocol::{Road, ScheduleMiss};
use crate::ring::{FlowLimits, Reconfiguration, RingConfiguration};
use crate::time::Time;
use crate::usable::UnusableValue;
use batching::{Arrival, Batching};
use clock::Clock;
use cluster_types::log;
use interfaces::LocalEnds;
use mio::{Events, Poll, Registry, Token};
use numbers::Numbers;
use outbound::Outbound;
use socket::LinkSocket;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::path::PathBuf;
use std::time::Duration;
use watch::Watch;

/// The lowest `mio` token available to the caller. Lower tokens are reserved for the driver.
pub const FIRST_FREE_TOKEN: usize = 16;

/// The configuration for starting a [`Driver`].
#[derive(Debug, Clone)]
pub struct DriverConfiguration {
    /// Settings of ring, links and encryption.
    pub endpoint: EndpointConfiguration,
    /// Where to listen, one address per link.
    pub binds: Vec<LinkBind>,
    /// The directory in which the ring sequence number is persisted. It must exist.
    pub state_directory: PathBuf,
    /// The socket buffer size to request from the kernel, in bytes.
    pub socket_buffer: usize,
}

/// An error that prevents the driver from starting or continuing.
#[derive(Debug, thiserror::Error)]
pub enum DriverError {
    /// A socket could not be opened or bound.
    #[error("link {link}: cannot listen on {address}: {source}")]
    Bind {
        /// Number of the link, from 0.
        link: u8,
        /// The local address that could not be bound.
        address: std::net::SocketAddr,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The ring sequence could not be read, or its directory is missing.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Polling failed, the system provided no random numbers, or the configuration is invalid.
    #[error(transparent)]
    System(#[from] io::Error),
}

/// Runs an [`Endpoint`] on UDP sockets, with a real clock and the ring sequence number on disk. See the module
/// documentation for an example.
///
/// To join one group without an event loop, use [`Channel`](crate::Channel).
#[derive(Debug)]
pub struct Driver {
    poll: Poll,
    ready: Events,
    clock: Clock,
    endpoint: Endpoint,
    sockets: Vec<LinkSocket>,
    outbound: Outbound,
    /// The token that is expected was looked for before data.
    token_sought: bool,
    ends: LocalEnds,
    numbers: Option<Numbers>,
    watch: Watch,
    batching: Batching,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Start {
    Normal,
    Early,
    WithoutStore,
}

impl Driver {
    /// Opens sockets and the store, and starts the node. A configuration that cannot work is refused with
    /// [`DriverError::System`], which names the value and what would be accepted.
    pub fn start(configuration: DriverConfiguration) -> Result<Driver, DriverError> {
        Driver::open(configuration, Start::Normal)
    }

    /// As [`Driver::start`], but a local address that the host does not have yet is logged instead of refused. Its link
    /// comes up when the address appears.
    pub fn start_early(configuration: DriverConfiguration) -> Result<Driver, DriverError> {
        Driver::open(configuration, Start::Early)
    }

    /// Starts like a node that has lost its [`RingStore`]: the random incarnation keeps its ring ids unique.
    pub(crate) fn start_without_store(
        endpoint: EndpointConfiguration,
    ) -> Result<Driver, DriverError> {
        Driver::open(DriverConfiguration::new(endpoint, "".as_ref()), Start::WithoutStore)
    }

    fn open(mut configuration: DriverConfiguration, start: Start) -> Result<Driver, DriverError> {
        configuration.check_addresses().map_err(refused)?;
        let poll = Poll::new()?;
        let (mut ends, mut sockets) = (LocalEnds::new(configuration.socket_buffer), Vec::new());
        for (bind, error) in ends.set(&configuration.binds, &mut sockets, poll.registry()) {
            if start != Start::Early || error.kind() != io::ErrorKind::AddrNotAvailable {
                return Err(cannot_bind((bind, error)));
            }
            let (link, ip) = (bind.link, bind.address.ip());
            log::warn!("link {link}: local address {ip} is missing; waiting for it");
        }
        let EndpointConfiguration { ring, links, .. } = &mut configuration.endpoint;
        links.token_ports = fit_to_sockets(&sockets, &mut ring.limits)?;
        // Ranges are checked after the socket buffers have lowered the windows.
        configuration.endpoint.check().map_err(refused)?;
        let node = configuration.endpoint.ring.node;
        let seed = random_bytes()?;
        let gap = u64::from_le_bytes(random_bytes()?);
        let (first, numbers) = if start == Start::WithoutStore {
            (crate::Reservation::above(0, gap).first(), None)
        } else {
            let numbers =
                Numbers::start(RingStore::open(&configuration.state_directory, node)?, gap)?;
            (numbers.first(), Some(numbers))
        };
        let clock = Clock::start();
        let endpoint = Endpoint::new(configuration.endpoint, first, seed, clock.now());
        let ready = Events::with_capacity(64);
        let outbound = Outbound::default();
        let token_sought = false;
        let mut driver = Driver {
            poll,
            ready,
            clock,
            endpoint,
            sockets,
            outbound,
            token_sought,
            ends,
            numbers,
            watch: Watch::default(),
            batching: Batching::default(),
        };
        driver.flush()?;
        Ok(driver)
    }

    /// The `mio` registry for the caller's own event sources. Use tokens from [`FIRST_FREE_TOKEN`] upwards.
    pub fn registry(&self) -> &Registry {
        self.poll.registry()
    }

    /// Read-only access to the endpoint.
    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// The current time on the driver's clock.
    pub fn now(&self) -> Time {
        self.clock.now()
    }

    /// Calls `act` with the node and the current time, then sends the resulting datagrams.
    pub fn act<R>(&mut self, act: impl FnOnce(&mut Node, Time) -> R) -> Result<R, DriverError> {
        let now = self.clock.now();
        let result = self.endpoint.with_node(now, |node| act(node, now));
        self.flush()?;
        Ok(result)
    }

    /// Calls a closure with the endpoint, for example to change peers or keys, then sends the resulting datagrams.
    pub fn act_on_endpoint<R>(
        &mut self,
        act: impl FnOnce(&mut Endpoint, Time) -> R,
    ) -> Result<R, DriverError> {
        let now = self.clock.now();
        let result = act(&mut self.endpoint, now);
        self.flush()?;
        Ok(result)
    }

    /// Applies new ring settings, link settings and listen addresses at run time; see [`Endpoint::reconfigure`]. As at
    /// startup, the flow control window is limited to the socket buffer size. Returns an error for each link that could
    /// not be opened; those links stay down and the others keep working. A link whose local address is missing comes up
    /// when the address appears.
    pub fn reconfigure(
        &mut self,
        ring: RingConfiguration,
        mut links: LinkConfiguration,
        binds: &[LinkBind],
    ) -> Result<Vec<DriverError>, DriverError> {
        self.flush()?;
        let failed = self.ends.set(binds, &mut self.sockets, self.poll.registry());
        let mut change = Reconfiguration::from(ring);
        links.token_ports = fit_to_sockets(&self.sockets, &mut change.limits)?;
        self.act_on_endpoint(|endpoint, now| endpoint.reconfigure(change, links, now))?;
        Ok(failed.into_iter().map(cannot_bind).collect())
    }

    fn follow_interfaces(&mut self, now: Time) -> io::Result<()> {
        if self.ends.follow(&mut self.sockets, self.poll.registry(), now) {
            let ring = self.endpoint.node().protocol().configuration().clone();
            let mut change = Reconfiguration::from(ring);
            let token_ports = fit_to_sockets(&self.sockets, &mut change.limits)?;
            self.endpoint.refit(change, token_ports);
        }
        Ok(())
    }

    /// Returns the next node event, or `None`. Drain the events after every other call to the driver.
    #[must_use]
    pub fn poll_event(&mut self) -> Option<NodeEvent> {
        match self.watch.poll_trouble() {
            Some(trouble) => Some(NodeEvent::Trouble(trouble)),
            None => self.endpoint.poll_event(),
        }
    }

    /// Whether [`Driver::poll_event`] would return an event.
    pub fn has_events(&self) -> bool {
        self.watch.has_troubles() || self.endpoint.has_events()
    }

    /// The last ten process stalls (times when the process was not scheduled), most recent first.
    pub fn schedule_misses(&self) -> impl Iterator<Item = &ScheduleMiss> {
        self.watch.misses().iter()
    }

    /// Resets the selected statistics: the ring counters, the link counters and the list of
    /// [`Driver::schedule_misses`].
    pub fn clear_counters(&mut self, ring: bool, links: bool, misses: bool) {
        self.endpoint.clear_statistics(ring, links);
        if misses {
            self.watch.forget();
        }
    }

    /// Waits at most `longest` for network events or timers, and processes them. Returns the `mio` tokens of the
    /// caller's own event sources that became ready.
    pub fn turn(&mut self, longest: Option<Duration>) -> Result<Vec<Token>, DriverError> {
        let now = self.clock.now();
        let token = self.endpoint.node().protocol().configuration().timing.token;
        self.watch.entered(now, token);
        let timer = self.next_call().map(|at| at.since(now));
        let wait = match (timer, longest) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        };
        // Readiness is told once: what the last turn left unread will not be announced again.
        let wait = if self.is_behind() { Some(Duration::ZERO) } else { wait };
        let due = wait.map(|wait| now + wait);
        match self.poll.poll(&mut self.ready, wait) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => result?,
        }
        self.watch.woke(due, self.clock.now(), token);
        let mut foreign = Vec::new();
        for event in &self.ready {
            let token = event.token();
            if !self.sockets.iter_mut().any(|socket| socket.mark_readable(token)) {
                foreign.push(token);
            }
        }
        let arrival = self.receive()?;
        let now = self.clock.now();
        if self.endpoint.poll_timeout().is_some_and(|at| at <= now) {
            self.endpoint.handle_timeout(now);
            self.flush()?;
            let fewest = self.sockets.iter().map(LinkSocket::failures).min();
            self.watch.sends(fewest, now, token);
            self.follow_interfaces(now)?;
        }
        let members =
            self.endpoint.node().protocol().ring().map_or(0, |(_, members)| members.len());
        self.batching.turned(arrival, members, token, now);
        for socket in &mut self.sockets {
            socket.wake_for_data(self.batching.until().is_none(), self.poll.registry())?;
        }
        self.watch.left(now);
        Ok(foreign)
    }

    /// The longest time that an external event loop may wait on the driver's file descriptor before calling
    /// [`Driver::turn`] again.
    pub fn timeout(&self) -> Option<Duration> {
        if self.is_behind() || self.has_events() {
            return Some(Duration::ZERO);
        }
        self.next_call().map(|at| at.since(self.clock.now()))
    }

    fn next_call(&self) -> Option<Time> {
        crate::time::earliest(self.endpoint.poll_timeout(), self.batching.until())
    }

    /// How many tokens and how many packets of data the ring has taken.
    fn taken(&self) -> (u64, u64) {
        let counted = self.endpoint.node().protocol().statistics();
        (counted.orf_token_rx, counted.mcast_rx)
    }

    /// Reads what the sockets hold, a bounded number of batches per turn.
    fn receive(&mut self) -> Result<Arrival, DriverError> {
        let before = self.taken();
        let mut on_own_socket = false;
        for index in 0..self.sockets.len() {
            for _ in 0..BATCHES_PER_TURN {
                let data = self.sockets[index].receive()?;
                self.handle_received(index)?;
                if self.sockets[index].tokens_are_readable() {
                    self.sockets[index].receive_tokens()?;
                    self.handle_received(index)?;
                } else if !data {
                    break;
                }
            }
            for refused in self.sockets[index].take_refused() {
                self.endpoint.handle_refused(refused, self.clock.now());
            }
            on_own_socket |= self.sockets[index].take_read_tokens();
        }
        self.flush()?;
        Ok(match self.taken() {
            (tokens, _) if tokens != before.0 => Arrival::Token { on_own_socket },
            (_, data) if data != before.1 => {
                Arrival::Data(self.endpoint.node().protocol().hops_from_sender())
            }
            _ => Arrival::Nothing,
        })
    }

    fn handle_received(&mut self, index: usize) -> Result<(), DriverError> {
        let link = self.sockets[index].link();
        while let Some((from, datagram)) = self.sockets[index].next_datagram() {
            // Read anew for each: the process may have been stopped since the last.
            let now = self.clock.now();
            self.endpoint.handle_datagram(link, from, datagram, now);
            self.collect()?;
            if !self.outbound.is_empty() {
                self.outbound.send(&mut self.sockets); // a token must not wait behind data
            }
            let expected = self.endpoint.expects_token();
            if expected && !self.token_sought {
                self.sockets[index].receive_tokens()?;
            }
            self.token_sought = expected;
        }
        Ok(())
    }

    /// Takes the endpoint's outputs.
    fn collect(&mut self) -> Result<(), DriverError> {
        while let Some(output) = self.endpoint.poll_output() {
            match output {
                EndpointOutput::Persist { ring_sequence } => {
                    if let Some(numbers) = &mut self.numbers {
                        numbers.used(ring_sequence);
                    }
                }
                EndpointOutput::Transmit { link, to, datagram, road: Road::Common } => {
                    self.outbound.push(link, to, datagram);
                }
                EndpointOutput::Transmit { link, to, datagram, road: Road::Token } => {
                    // After what precedes it, before what follows it.
                    self.outbound.send(&mut self.sockets);
                    self.outbound.push(link, to, datagram);
                    self.outbound.send(&mut self.sockets);
                }
            }
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), DriverError> {
        self.collect()?;
        self.outbound.send(&mut self.sockets);
        Ok(())
    }

    /// Whether the last turn may have left unread datagrams in the sockets. If so, the next turn does not block.
    pub fn is_behind(&self) -> bool {
        self.sockets.iter().any(LinkSocket::is_readable)
    }
}

/// Readable when there is something to do: for event loops that are not the driver's own. Wait for it, at most for
/// [`Driver::timeout`], then call [`Driver::turn`] with a time of zero.
impl AsRawFd for Driver {
    fn as_raw_fd(&self) -> RawFd {
        self.poll.as_raw_fd()
    }
}

impl AsFd for Driver {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.registry().as_fd()
    }
}

fn refused(unusable: UnusableValue) -> io::Error {
    log::error!("failed to start the Totem ring: invalid configuration: {unusable}");
    io::Error::new(io::ErrorKind::InvalidInput, unusable)
}

fn cannot_bind((bind, source): (LinkBind, io::Error)) -> DriverError {
    DriverError::Bind { link: bind.link, address: bind.address, source }
}

/// Fits the windows to the sockets' buffers, and returns the ports at which tokens are read.
fn fit_to_sockets(sockets: &[LinkSocket], limits: &mut FlowLimits) -> io::Result<Vec<u16>> {
    let mut token_ports = vec![0; MAX_LINKS];
    let mut smallest: Option<usize> = None;
    for socket in sockets {
        if let Some(port) = token_ports.get_mut(usize::from(socket.link())) {
            *port = socket.token_port()?;
        }
        let granted = socket.receive_buffer()?;
        smallest = Some(smallest.map_or(granted, |known| known.min(granted)));
    }
    if let Some(granted) = smallest {
        fit_to_buffer(limits, granted);
    }
    Ok(token_ports)
}

const BATCHES_PER_TURN: usize = 8;
/// What the kernel charges a socket for one datagram of ring size.
const CHARGE: usize = 2304;
/// What such a datagram carries.
const CARRIED: u32 = 1400;

/// A rotation's packets must fit the receive buffer, or the ring loses what it sends itself.
fn fit_to_buffer(limits: &mut FlowLimits, granted: usize) {
    let fits = u32::try_from(granted / CHARGE).unwrap_or(u32::MAX).max(16);
    // The others learn of this one from the token.
    limits.bytes = limits.bytes.min(fits.saturating_mul(CARRIED));
    if limits.rotation <= fits {
        return;
    }
    log::warn!(
        "socket receive buffers ({granted} bytes) hold only {fits} packets, fewer than the window size of {}; reducing the window, which limits throughput; raise net.core.rmem_max",
        limits.rotation
    );
    limits.rotation = fits;
    limits.visit = limits.visit.min(fits);
    limits.accelerated = limits.accelerated.min(limits.visit);
}

#[cfg(test)]
mod tests;

fn random_bytes<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    let filled = getrandom::fill(&mut bytes);
    filled
        .map(|()| bytes)
        .map_err(|_| io::Error::other("failed to get random numbers from the operating system"))
}
