//! A resource agent written in Rust.

use std::sync::Arc;

use lrm::operation::{Parameters, ResourceId};
use lrm::outcome::OcfExit;

use crate::report::Ending;

/// Any error. Its text is recorded as the reason of the failure.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The state of a resource, as found by a monitor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Activity {
    /// Nothing of the resource is active. The cluster may then start it elsewhere, so return an error if in doubt.
    Stopped,
    /// It runs, and is not promoted.
    Running,
    /// It runs as the promoted instance.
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
    /// Returns once the resource runs. It must succeed if it runs already.
    fn start(&mut self, context: &mut Context) -> Result<(), Failure>;

    /// Returns once nothing of the resource is active. It must succeed if nothing was.
    fn stop(&mut self, context: &mut Context) -> Result<(), Failure>;

    /// Called once after the daemon starts, and then at the interval of each `monitor` operation in the CIB.
    fn monitor(&mut self, context: &mut Context) -> Result<Activity, Failure>;

    /// For a promotable clone. Only an instance with a [score](Context::set_promotion_score) is promoted.
    fn promote(&mut self, context: &mut Context) -> Result<(), Failure> {
        Err(format!("{} does not implement promote", context.resource()).into())
    }

    /// For a promotable clone.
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

    /// Sets or deletes an [attribute](crate::Report::attribute) of this node, together with the operation's result.
    pub fn set_attribute(&mut self, name: &str, value: Option<&str>) {
        self.attributes.push(crate::Report::attribute(name, value).0);
    }

    /// The instance with the highest score is promoted, and one with `None` never.
    pub fn set_promotion_score(&mut self, score: Option<i32>) {
        let name = format!("master-{}", self.resource);
        self.set_attribute(&name, score.map(|score| score.to_string()).as_deref());
    }
}
