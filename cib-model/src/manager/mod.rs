//! The CIB manager: every node's replica of the CIB, changed in one order.
//!
//! A change is not made where it is asked for. It travels through the group, and every manager
//! applies it when it is delivered. All apply the same changes to the same document in the same
//! order, so all have the same result. The node that was asked answers once all members have
//! received the change, so that it outlives this node. For a client's change of the configuration
//! it also waits until the change is on its own disk and, if a quorum made it, until a join has
//! settled which CIB the cluster has. Queries are answered from the replica of the
//! node that is asked.
//!
//! While the disk of a node takes nothing, the node goes on in memory and refuses its clients'
//! changes of the configuration before they are ordered. Those already ordered when the disk failed
//! are answered with an error, too, but stay, since later changes may build on them. The disk gets
//! them as soon as it takes something again.
//!
//! The classic manager differs in one thing. Here the CIB that a DC sends to all at a join replaces
//! every other one, also one with a higher version. Replicas with different histories may take the
//! same change with different effects on their versions; if each node decided by version, replicas
//! could stay apart for good. The query and the CIB carry the ring they belong to, so that a DC
//! that comes from another partition cannot replace a cluster's CIB. Whose CIB is sent is decided
//! by [`Certificate`]s, which survive a crash together with the CIB: a replica that was the
//! cluster's in a later ring with quorum has precedence over one whose version was raised meanwhile
//! by a node that was cut off. [`Manager::protect_local_changes`] keeps the changes of such a node
//! from being lost.
//!
//! # Drain contract
//! [`Manager`] does no I/O. After [`Manager::handle`], carry out what [`Manager::poll_output`] gives
//! until there is nothing, then wait at most until [`Manager::poll_timeout`]; spurious time-outs are
//! harmless. Beyond [`MAX_UNDER_WAY`] unanswered requests, further ones are refused.
//!
//! # Example
//! A group of one, with a disk that is done at once:
//!
//! ```
//! use cib_model::manager::*;
//! use cib_model::{Document, operation::empty_cib, schema::Schema};
//!
//! struct Program;
//! impl Host for Program {
//!     type Client = ();
//! }
//!
//! let (me, now) = ("1".parse()?, Now::default());
//! let cib = empty_cib(Schema::NEWEST, "3.20.5", 0);
//! let mut manager = Manager::new(Settings::new(me, "n1"), Program, cib, Certificate::default());
//!
//! let content = Document::parse(r#"<node id="1" uname="n1"/>"#)?.into();
//! let update = CibUpdate::Create { scope: Scope::Section("nodes".into()), content };
//! let operation = CibOperation::Update { update, dry_run: false };
//! let request = CibRequest { token: 7, operation, client: "example".into(), user: None };
//! manager.handle(now, Input::Request((), request));
//!
//! let (mut kept, mut answers) = (0, Vec::new());
//! while let Some(output) = manager.poll_output() {
//!     match output {
//!         Output::Broadcast(message) => {
//!             manager.handle(now, Input::Delivered(me, message));
//!             manager.handle(now, Input::Stable(1));
//!         }
//!         Output::Save { .. } => kept += 1,
//!         Output::Flush => manager.handle(now, Input::Disk { kept, health: Health::Well }),
//!         Output::Answer((), answer) => answers.push((answer.token, answer.result)),
//!         _ => {}
//!     }
//! }
//! assert_eq!(answers, [(7, Ok(None))]);
//! assert_eq!(manager.document().root().attribute("epoch"), Some("1"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod answers;
mod certificate;
mod changes;
mod compressed;
mod history;
mod interface;
mod local_changes;
mod merge;
mod message;
mod requests;
mod shared;
mod state;
mod status;
mod synchronisation;
mod unity;
pub mod update;

pub use certificate::{Certificate, NoCertificate};
pub use cluster_types::{NodeId, Now};
pub use interface::{Health, Host, Input, Mutation, Output, Ring, Settings};
pub use local_changes::LocalChanges;
pub use message::{
    CibAnswer, CibChanged, CibError, CibOperation, CibPeer, CibRequest, CibUpdate, Interest, Scope,
    UpdateOrigin,
};
pub use shared::{SharedDocument, SharedPatch};
pub use state::{MAX_UNDER_WAY, Manager};
pub(crate) use state::{prepare_stored, remove_status};

#[cfg(test)]
mod tests;
