//! The CIB manager, the equivalent of `pacemaker-based`: keeps a replica of the CIB on every node.
//!
//! Changes are broadcast to the process group in total order, and every manager applies them on delivery, so all
//! replicas stay identical. The node that received a request replies once all members have received the change, so that
//! the change survives the loss of that node. For a client's configuration change, it also waits until the change is on
//! its own disk and on those of half of the nodes, and, if the change was made with quorum, until a join has
//! synchronised the replicas. Queries are answered from the local replica.
//!
//! While a node cannot write to disk, it continues in memory and rejects its clients' configuration changes before
//! broadcasting them. Changes that were already broadcast when the disk failed also get an error reply, but stay
//! applied, because later changes may depend on them. They are written as soon as the disk recovers.
//!
//! Unlike in Pacemaker, the CIB that the DC distributes during a join replaces every replica, even one with a higher
//! version. The same change can affect the versions of diverged replicas differently, so they might never converge if
//! each node decided by version. The synchronisation request and the CIB carry their ring (membership) number, so that
//! a DC from another partition cannot overwrite the cluster's CIB. The DC chooses the CIB by its last quorate version
//! ([`QuorateVersion`]), which is persisted with the CIB: a replica that was in sync in a later quorate ring wins over one
//! whose version was raised on a partitioned node. [`Manager::protect_local_changes`] keeps the changes of such a node
//! from being lost.
//!
//! # Drain contract
//! [`Manager`] does no I/O. After [`Manager::handle`], perform every output of [`Manager::poll_output`], then wait no
//! longer than [`Manager::poll_timeout`]; spurious timeouts are harmless. Requests beyond [`MAX_IN_FLIGHT`] pending
//! ones are rejected.
//!
//! # Example
//! A single-node group, with disk writes that complete immediately:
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
//! let mut manager = Manager::new(Settings::new(me, "n1"), Program, cib, QuorateVersion::default());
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
mod changes;
mod compressed;
mod history;
mod in_sync;
mod interface;
mod local_changes;
mod merge;
mod message;
mod quorate_version;
mod requests;
mod shared;
mod state;
mod status;
mod synchronisation;
pub mod update;

pub use cluster_types::{NodeId, Now};
pub use interface::{Health, Host, Input, Mutation, Output, Ring, Settings};
pub use local_changes::LocalChanges;
pub use message::{
    CibAnswer, CibChanged, CibError, CibOperation, CibPeer, CibRequest, CibUpdate, Interest, Scope,
    UpdateOrigin,
};
pub use quorate_version::{InvalidQuorateVersion, QuorateVersion};
pub use shared::{SharedDocument, SharedPatch};
pub use state::{MAX_IN_FLIGHT, Manager};

#[cfg(test)]
mod tests;
