//! A resource agent written in Rust.

use std::collections::BTreeMap;
use std::fmt;

use super::FENCING_TOKEN;
use crate::outcome::OcfExit;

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
    pub fn exit(self) -> OcfExit {
        match self {
            Activity::Stopped => OcfExit::NotRunning,
            Activity::Running => OcfExit::Ok,
            Activity::Promoted => OcfExit::Promoted,
        }
    }
}

/// A resource agent in your program. A policy names it `ocf:rust:NAME`, with the name under which it is registered.
///
/// Each resource has a thread of its own, so a method may block. An error, a panic or a timeout is a failure. A method
/// that has timed out cannot be interrupted and later operations wait for it; if the stop times out too, the node is
/// fenced. A stop that waits behind a monitor has 60 s more than its timeout.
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
///
/// To test a [`Resource`] without a cluster, create a context and call the resource's methods yourself.
pub struct Context {
    node: String,
    resource: String,
    parameters: BTreeMap<String, String>,
    pub(super) attributes: Vec<(String, Option<String>)>,
}

impl fmt::Debug for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The parameters may have secrets.
        let mut context = f.debug_struct("Context");
        context.field("resource", &self.resource).field("node", &self.node).finish_non_exhaustive()
    }
}

impl Context {
    /// Creates the context of the resource with this id on the named node, without parameters.
    pub fn new(resource: &str, node: &str) -> Context {
        let (parameters, attributes) = Default::default();
        Context { node: node.to_owned(), resource: resource.to_owned(), parameters, attributes }
    }

    /// Sets a [parameter](Context::parameter).
    #[must_use]
    pub fn with_parameter(mut self, name: &str, value: &str) -> Context {
        self.parameters.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Sets the [fencing token](Context::fencing_token).
    #[must_use]
    pub fn with_fencing_token(self, token: u64) -> Context {
        self.with_parameter(FENCING_TOKEN, &token.to_string())
    }

    /// The id of the resource.
    pub fn resource(&self) -> &str {
        &self.resource
    }

    /// The name of this node.
    pub fn node(&self) -> &str {
        &self.node
    }

    /// A parameter of the resource. Meta attributes are named `CRM_meta_NAME`.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str)
    }

    /// During `start` and `promote`, a number that is higher than that of every earlier start or promotion of this
    /// resource on any node, also after a restart of all nodes. `None` during other operations.
    ///
    /// Send it with each write to external storage, and have the storage reject tokens below the highest it has seen.
    /// It fits a signed 64-bit integer.
    ///
    /// The order needs no clock while each quorum includes a node that remembers the one before. Otherwise it holds
    /// if the new holder's node has started later than the old one's, by their clocks and by 2 s for each
    /// restart in quick succession. That concerns a node that takes over with only an arbiter after it was absent, and nodes
    /// that have lost their directories.
    pub fn fencing_token(&self) -> Option<u64> {
        self.parameter(FENCING_TOKEN)?.parse().ok()
    }

    /// Sets or deletes a transient attribute of this node, together with the operation's result. Rules can test it, and
    /// it lasts until the node restarts.
    pub fn set_attribute(&mut self, name: &str, value: Option<&str>) {
        self.attributes.push((name.to_owned(), value.map(str::to_owned)));
    }

    /// The value that [`Context::set_attribute`] was last given for this name in this context. It does not read the
    /// cluster's attributes.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().rfind(|(set, _)| set == name)?.1.as_deref()
    }

    /// Sets this instance's promotion score. The instance with the highest score is promoted; one with `None` is never
    /// promoted. The score is the attribute `master-RESOURCE`.
    pub fn set_promotion_score(&mut self, score: Option<i32>) {
        let name = format!("master-{}", self.resource);
        self.set_attribute(&name, score.map(|score| score.to_string()).as_deref());
    }
}
