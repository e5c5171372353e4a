//! Connects the subsystems to a real host.
//!
//! Every subsystem runs in its own [`event_loop`] with a mailbox; [`subsystems`] builds the subsystems from the node's
//! settings. [`ring`] is the loop that communicates with other nodes. Transport within the node is in the crate
//! [`cluster_subsystems::transport`].

pub(crate) mod activity;
mod assessments;
pub mod attribute_snapshot;
pub mod definitions;
pub mod event_loop;
mod executor;
pub(crate) mod fence_agents;
mod health_checks;
pub mod priority;
pub(crate) mod stall;
pub mod subsystems;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use cib_text::rust;
pub use cluster_configuration::NodeSettings;
pub use cluster_subsystems::messaging::driver as ring;
pub use cluster_subsystems::transport::clock::Clock;
pub use cluster_subsystems::transport::{Inbox, Mail, Mailboxes, Outbox};
use lrm::in_process::Factories;
use lrm::operation::ResourceId;

use crate::FenceDevice;
use crate::tasks::guard::LeaseClock;
use crate::tasks::{Functions, Tasks};

/// The agents of a program that embeds the node.
#[derive(Clone, Default)]
pub(crate) struct Agents {
    pub resources: Factories,
    pub tasks: Functions,
    /// By agent name.
    pub fence_devices: BTreeMap<String, Arc<dyn FenceDevice>>,
}

impl Agents {
    /// The full names, as in a policy.
    pub fn names(&self) -> impl Iterator<Item = String> {
        let resources = self.resources.names().map(|name| format!("ocf:{}:{name}", rust::RESOURCE));
        let tasks = self.tasks.names().map(|name| format!("ocf:{}:{name}", rust::TASK));
        resources
            .chain(tasks)
            .chain(self.fence_devices.keys().map(|name| format!("stonith:{name}")))
    }
}

/// What the subsystems share with the program that embeds the node.
#[derive(Clone)]
pub(crate) struct Program {
    pub agents: Agents,
    pub tasks: Arc<Tasks>,
    /// Set when messaging has started.
    pub lease_clock: Arc<OnceLock<LeaseClock>>,
    /// From the executor to the first controller; see [`Controller::after_crash`](cluster_controller::Controller::after_crash).
    pub has_orphans: Arc<AtomicBool>,
    /// Set when the executor has ended: the resources that have failed to stop.
    pub unstopped: Arc<OnceLock<Vec<ResourceId>>>,
}

impl Program {
    pub fn new(node: &str, agents: Agents) -> Program {
        let (tasks, (lease_clock, has_orphans, unstopped)) =
            (Tasks::new(node, agents.tasks.clone()), Default::default());
        Program { agents, tasks, lease_clock, has_orphans, unstopped }
    }
}
