//! Decides whether a resource may start, so that it never runs on two nodes.
//!
//! A *tenure* is a period during which a node may start resources. It is *open* until the node shuts down cleanly
//! (closes it) or is fenced. A node whose state is unknown is treated as having an open tenure. To start, promote or
//! migrate a resource, a node needs a [`Claim`]: the right to run that resource. A claim is refused while a node with
//! an open tenure is outside the partition, or while the maximum number of nodes already hold the resource.
//!
//! | type | use it when |
//! |---|---|
//! | [`Table`] | you have a replicated log, and apply the same calls in the same order on all nodes |
//! | [`Replica`] | you have group messaging with views: it keeps a table on each node, across partitions and restarts |
//!
//! ```
//! use cluster_tenure::{Claim, Holder, NodeId, Refusal, Request, Table};
//!
//! let nodes = [1, 2].map(|id| NodeId::new(id).unwrap());
//! let [anna, bert] = nodes;
//! let start_on = |node| Request::new(Holder::Node(node), Claim::active("db"));
//! let mut table = Table::default();
//! table.open(anna);
//! table.open(bert);
//! table.request(&start_on(anna), &nodes, &nodes)?;
//! assert!(matches!(table.request(&start_on(bert), &nodes, &nodes), Err(Refusal::Held { .. })));
//!
//! // Anna is lost. Bert takes over only when her tenure has been fenced.
//! assert_eq!(table.request(&start_on(bert), &nodes, &[bert]), Err(Refusal::Unfenced(anna)));
//! let ticket = table.ticket(Holder::Node(anna)); // before the fence agent runs
//! table.fenced(&ticket);
//! table.request(&start_on(bert), &nodes, &[bert])?;
//! # Ok::<(), Refusal>(())
//! ```
//!
//! # Assumptions
//!
//! - A fence agent that reports success has stopped everything that the target ran when the ticket was taken.
//! - At most one partition has quorum at a time, or there are only two nodes.
//! - Resources start only through a grant, and a claim is released only after a stop or a probe that found nothing.
//! - A migration whose target loses power after the request either fails or is [reported](Replica::arrived).
//! - A start on a remote node fails if that node loses power or changes its host after the request.
//! - The claims of remote nodes are known only while some replica [is current](Replica::is_current).

#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

mod claim;
#[doc(hidden)]
pub mod evidence;
mod message;
#[doc(hidden)]
pub mod remedy;
mod replica;
#[doc(hidden)]
pub mod rule;
mod summary;
mod table;
#[doc(hidden)]
pub mod terms;

pub use claim::{Claim, Holder, Refusal, Request, Requires, Role};
pub use cluster_types::NodeId;
pub use message::Message;
pub use replica::{Output, Replica};
pub use summary::Summary;
pub use table::{Stamp, State, StoredClaims, Table, Ticket};
