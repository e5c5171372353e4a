// The README's first example needs the driver.
#![cfg_attr(any(feature = "driver", not(doctest)), doc = include_str!("../README.md"))]
//!
//! ## Layers
//!
//! | module | what it does | without I/O |
//! |---|---|---|
//! | [`link`], [`security`] | link monitoring; authentication, encryption and replay protection | yes |
//! | [`protocol`], [`membership`], configured by [`ring`] | total ordering and membership | yes |
//! | [`group`] in [`node`] | process groups, views, fragmentation, flow control | yes |
//! | [`endpoint`] | all of the above as one state machine | yes |
//! | [`driver`] | an endpoint on sockets, a clock and a disk | no |
//! | [`configuration`] | parsing and validation of corosync.conf | yes |
//!
//! All state machines share one contract. After any call that takes `now`, drain the `poll_…` functions until each
//! returns `None`, then call `handle_timeout` no later than `poll_timeout`. Early calls have no effect. Outputs must be
//! performed in sequence, and the number in a `Persist`, or a higher reserved one, must be durable before any later
//! output is sent. Queues are bounded: client messages are rejected with [`group::Refusal::TryAgain`], and everything
//! else is bounded by the protocol's windows.
//!
//! ## Differences from corosync
//!
//! - The accelerated ring is the default; `accelerated: 0` in [`ring::FlowLimits`] selects the original Totem protocol.
//! - Ring sequence numbers are persisted before use and reserved in advance, so that no ring waits for the disk. Ring
//!   ids carry a random incarnation. A ring keeps running if the disk fails.
//! - Rings merge only when two-way connectivity is verified between every pair of their members, and flapping nodes are
//!   held back. A node with one-way links cannot break up a healthy ring.
//! - A dead node costs one token timeout, without the consensus timeout on top: the ring does not wait for a member
//!   that has been silent on all links for that long. Detection is faster only if the peer's port is reported
//!   unreachable and a challenge goes unanswered, which means that its process has exited. A stalled node always gets
//!   the whole token timeout, regardless of the ping settings ([`link::LinkConfiguration::silence`]).
//! - By default a link is pinged four times per ping timeout, twice as often as in corosync, because rings merge only
//!   over working links ([`link::Probing`]).
//! - Links can be added, removed and readdressed at run time as long as one remains ([`driver::Driver::reconfigure`]);
//!   corosync requires one reload to delete an address and another to create it.
//! - A node that fails to receive is evicted by the others.
//! - Each packet missing in recovery is retransmitted by only one node.
//! - Safe delivery is implemented, and the transitional configuration has its own identity.
//! - A join message counts towards consensus even if it is the one that made this node enter the gather phase, which
//!   saves a join interval.
//! - One exchange synchronises the groups after a membership change; its state is keyed by the ring.
//! - Each datagram authenticates its sender: the key is derived per node and boot, and recorded traffic cannot be
//!   replayed. A holder of the shared key can still claim any node id.
//! - System calls handle many datagrams at once, with kernel segmentation offload where available and batches
//!   otherwise.
//! - Every node has a dedicated token socket, verified like a link. It is read before queued data once the predecessor
//!   is known to have passed the token on. Token retransmissions use the common socket.
//! - Flow control limits bytes as well as packets. The token carries the smallest window that any member's socket
//!   buffer allows, reduced after a lost burst, and all members obey it.
//! - Implausible sequence numbers are rejected on decoding or when the token is processed, even from a sender that has
//!   the key. A single-node ring accepts its packets from no other node.
//! - On an idle ring the token is held as soon as all members have received and delivered everything, at the node that
//!   last needed it. An occasional sender therefore already has the token, and the other nodes save CPU time. While the
//!   ring is idle, the token circulates together with the pings, so that a node wakes once for both.
//! - A sender can act on its message immediately and still learn when every member has received it
//!   ([`node::Node::tell_stable`]), whereas safe delivery delays all members until then.
//! - A client that stops reading is disconnected with a specific error ([`group::Inbox`]).
//!
//! ## Responsibilities of the application
//!
//! - Events arrive in one stream, which must be drained after every call. An application that forwards them to slower
//!   clients gives each a [`group::Inbox`], and closes clients that fall behind ([`node::Node::close`]).
//! - The driver runs on the thread that calls [`driver::Driver::turn`]. Other work on that thread that takes a large
//!   part of the token timeout stalls the ring, and belongs on another thread.

#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

pub mod identity;
#[doc(hidden)]
pub mod packing;
mod time;
pub mod wire;

mod environment;
pub mod membership;
#[doc(hidden)]
pub mod mutation;
mod operational;
mod ordering;
mod outsiders;
pub mod protocol;
mod recovery;
mod report;
mod reservation;
pub mod ring;
mod scale;
pub mod statistics;
mod window;

pub mod group;
pub mod memory;
pub mod node;

#[cfg(feature = "driver")]
mod channel;
pub mod configuration;
#[cfg(feature = "driver")]
pub mod driver;
pub mod endpoint;
pub mod link;
pub mod security;
mod usable;

#[cfg(feature = "driver")]
pub use channel::{Channel, ChannelError};
pub use group::{Event, GroupName, Member, Message, View};
pub use identity::NodeId;
pub use memory::Group;
pub use reservation::Reservation;
pub use time::Time;
pub use usable::UnusableValue;
pub use wire::Guarantee;

// Crates whose types appear in public signatures.
pub use bytes;
#[cfg(feature = "driver")]
pub use mio;
