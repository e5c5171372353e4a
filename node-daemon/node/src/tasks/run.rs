//! What a task gets from its node.

use std::fmt;
use std::sync::Weak;

use futures_channel::oneshot::Receiver;
use futures_util::FutureExt;
use futures_util::future::Shared;

use super::machine::Start;
use super::{Tasks, Token};
use crate::{Context, Failure};

/// One run of a [task](crate::Builder::task), from its start until it returns.
pub struct Run {
    context: Context,
    start: (lrm::operation::ResourceId, Token),
    stop: Shared<Receiver<()>>,
    tasks: Weak<Tasks>,
}

impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut run = f.debug_struct("Run");
        run.field("resource", &self.resource())
            .field("token", &self.token())
            .finish_non_exhaustive()
    }
}

impl Run {
    pub(super) fn new(start: Start, node: &str, tasks: Weak<Tasks>) -> Run {
        let Start { id, token, parameters, stop, .. } = start;
        let context = Context::new(id.as_str(), node);
        let context =
            parameters.iter().fold(context, |it, (name, value)| it.with_parameter(name, value));
        Run { context, start: (id, token.into()), stop: stop.shared(), tasks }
    }

    /// The id of the resource in the policy.
    pub fn resource(&self) -> &str {
        self.context.resource()
    }

    /// The name of this node.
    pub fn node(&self) -> &str {
        self.context.node()
    }

    /// One of the resource's `params`. Meta attributes are named `CRM_meta_NAME`.
    ///
    /// # Errors
    /// If the policy does not set it.
    pub fn parameter(&self, name: &str) -> Result<&str, Failure> {
        self.context
            .parameter(name)
            .ok_or_else(|| format!("the parameter {name} is not set").into())
    }

    /// The fencing token of this run.
    pub fn token(&self) -> Token {
        self.start.1
    }

    /// Completes the start, so that what is ordered after this task can start. Call it within the start's timeout.
    pub fn ready(&self) {
        if let Some(tasks) = self.tasks.upgrade() {
            tasks.update(|machine| machine.ready(&self.start.0, self.token().into()));
        }
    }

    /// Completes when the task is asked to return. It must then end all that it has spawned.
    pub fn stopping(&self) -> impl Future<Output = ()> + Send + Unpin + use<> {
        self.stop.clone().map(drop)
    }

    /// Whether the task has been asked to return.
    pub fn is_stopping(&self) -> bool {
        self.stopping().now_or_never().is_some()
    }
}
