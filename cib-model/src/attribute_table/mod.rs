//! Transient node attributes, as managed by `pacemaker-attrd`. Every node holds the same table, and one elected node,
//! the writer, writes it to the CIB's status section.
//!
//! [`AttributeManager`] is a state machine without I/O. The caller passes it [`Input`]s with the current time, drains
//! [`Output`]s with [`AttributeManager::poll_output`], and calls it again at [`AttributeManager::poll_timeout`];
//! spurious calls are harmless. An update takes effect on every node, including its origin, when its totally ordered
//! broadcast is delivered.
//!
//! The caller runs the writer election: the manager requests one with [`Output::Elect`] and receives the result as
//! [`Input::Election`].
//!
//! Limits: updates that would exceed [`Settings::max_attributes`] attributes or [`Settings::max_nodes`] nodes per
//! attribute are rejected. Beyond [`Settings::max_waiting`] clients waiting for a sync point, further clients are
//! answered immediately. One input produces at most as many outputs as the table has values.
//!
//! ```
//! use std::time::Duration;
//! use cib_model::attribute_table::{AttributeManager, ElectionState, Input, Output, Settings, Task};
//! use cib_model::attribute_table::{Message, Update};
//!
//! let now = Duration::ZERO;
//! let mut manager = AttributeManager::new(Settings::new("n1"));
//! manager.handle(now, Input::Start);
//! manager.handle(now, Input::Joined { nodes: vec![("n1".into(), Some("1".into()))] });
//! manager.handle(now, Input::Election { state: ElectionState::Won, from: None });
//! while manager.poll_output().is_some() {}
//!
//! let update = Update { name: Some("ping".into()), value: Some("100".into()), host: Some("n1".into()),
//!     ..Update::default() };
//! let message = Message { update, ..Message::new(Task::Update) };
//! manager.handle(now, Input::Peer { from: "n1".into(), message });
//! let Some(Output::Write(write)) = manager.poll_output() else { panic!() };
//! assert_eq!(write.changes[0].pair_id, "status-1-ping");
//! ```

mod apply;
mod client;
mod manager;
mod message;
mod synchronise;
mod table;
mod write;

pub use client::{Answer, QueryAnswer, Token};
pub use manager::{AttributeManager, ElectionState, Input, Output, Settings};
pub use message::{ClearFailure, Message, MessageError, PROTOCOL_VERSION, SyncPoint, Task, Update};
pub use table::{Attribute, SetType, Value};
pub use write::{AttributeAlert, CibChange, CibWrite, WriteFailure};
