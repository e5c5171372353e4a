//! Connects the subsystems to a real host.
//!
//! Every subsystem runs in its own [`event_loop`] with a mailbox; [`subsystems`] builds the subsystems from the node's
//! settings. [`ring`] is the loop that communicates with other nodes. Transport within the node is in the crate
//! [`cluster_subsystems::transport`].

pub(crate) mod activity;
pub mod attribute_snapshot;
pub mod definitions;
pub mod event_loop;
mod executor;
mod fence_agents;
mod health_checks;
pub mod priority;
mod stall;
pub mod subsystems;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

pub use cluster_configuration::NodeSettings;
pub use cluster_subsystems::messaging::driver as ring;
pub use cluster_subsystems::transport::clock::Clock;
pub use cluster_subsystems::transport::{Inbox, Mail, Mailboxes, Outbox};
use lrm::in_process::Factories;
use lrm::operation::ResourceId;

use crate::FenceDevice;

/// The agents of a program that embeds the node.
#[derive(Clone, Default)]
pub(crate) struct Agents {
    pub resources: Factories,
    /// By agent name.
    pub fence_devices: BTreeMap<String, Arc<dyn FenceDevice>>,
    /// Set when the executor has ended: the resources that have failed to stop.
    pub unstopped: Arc<OnceLock<Vec<ResourceId>>>,
}
