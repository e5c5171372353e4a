//! A resource agent written in Rust.

use std::sync::Arc;

use lrm::operation::{Parameters, ResourceId};
use lrm::outcome::OcfExit;

use crate::order::FENCING_TOKEN;
use crate::report::Ending;

/// The error type of a resource agent written in Rust. The error's text is recorded as the reason for the failure.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The state of a resource, as found by a monitor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Activity {
    /// No part of the resource is active. The cluster may then start it elsewhere, so a monitor that is unsure must
    /// return an error instead.
    Stopped,
    /// The resource is running, and is not promoted.
    Running,
    /// The resource is running in the promoted role.
    Promoted,
}

impl Activity {
    pub(crate) fn exit(self) -> OcfExit {
        match self {
            Activity::Stopped => OcfExit::NotRunning,
            Activity::Running => OcfExit::Ok,
            Activity::Promoted => OcfExit::Promoted,
        }
    }
}

/// A resource agent in your program; see [`Daemon::register`](crate::Daemon::register).
///
/// Each resource has a thread of its own, so a method may block. An error, a panic or a timeout is a failure. A method
/// that has timed out cannot be interrupted and later operations wait for it; if the stop times out too, the node is
/// fenced.
pub trait Resource: Send + 'static {
    /// Starts the resource, and returns once it is running. It must succeed if the resource is already running.
    fn start(&mut self, context: &mut Context) -> Result<(), Failure>;

    /// Stops the resource, and returns once no part of it is active. It must succeed if the resource is already
    /// stopped.
    fn stop(&mut self, context: &mut Context) -> Result<(), Failure>;

    /// Checks the resource's state. Called once after the daemon starts, and then at the interval of each `monitor`
    /// operation in the CIB.
    fn monitor(&mut self, context: &mut Context) -> Result<Activity, Failure>;

    /// Promotes this instance of a promotable clone. Only an instance with a [promotion
    /// score](Context::set_promotion_score) is promoted.
    fn promote(&mut self, context: &mut Context) -> Result<(), Failure> {
        Err(format!("{} does not implement promote", context.resource()).into())
    }

    /// Demotes this instance of a promotable clone.
    fn demote(&mut self, context: &mut Context) -> Result<(), Failure> {
        Err(format!("{} does not implement demote", context.resource()).into())
    }
}

/// The configuration of a resource during one operation.
pub struct Context {
    pub(crate) node: Arc<str>,
    pub(crate) resource: ResourceId,
    pub(crate) parameters: Arc<Parameters>,
    pub(crate) attributes: Vec<Ending>,
}

impl Context {
    /// The id of the resource.
    pub fn resource(&self) -> &str {
        self.resource.as_str()
    }

    /// The name of this node.
    pub fn node(&self) -> &str {
        &self.node
    }

    /// A parameter of the resource. Meta attributes are named `CRM_meta_NAME`.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.get(name)
    }

    /// During `start` and `promote`, a number that is higher than that of every earlier start or promotion in the
    /// cluster, also after restarts. `None` during other operations, and with a `SharedCib`.
    ///
    /// Send it with each write to external storage, and have the storage reject tokens below the highest it has seen.
    /// OCF agents get it as `OCF_RESKEY_CRM_meta_fencing_token`.
    pub fn fencing_token(&self) -> Option<u64> {
        self.parameter(FENCING_TOKEN)?.parse().ok()
    }

    /// Sets or deletes an [attribute](crate::Report::attribute) of this node, together with the operation's result.
    pub fn set_attribute(&mut self, name: &str, value: Option<&str>) {
        self.attributes.push(crate::Report::attribute(name, value).0);
    }

    /// Sets this instance's promotion score. The instance with the highest score is promoted; one with `None` is never
    /// promoted.
    pub fn set_promotion_score(&mut self, score: Option<i32>) {
        let name = format!("master-{}", self.resource);
        self.set_attribute(&name, score.map(|score| score.to_string()).as_deref());
    }
}
