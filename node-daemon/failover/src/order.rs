//! One action of a transition, for one node.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use lrm::agent::AgentSpec;
use lrm::in_process::FENCING_TOKEN;
use lrm::operation::{Action, Interval, OpKey, Parameters, Request, Resource, ResourceId};
use policy_engine::transition::FenceTask;
use serde::{Deserialize, Serialize};

use crate::Error;

/// One action of a transition, to be passed to [`Agents::begin`](crate::Agents::begin). Its `Display` form omits the
/// parameters.
#[doc(alias = "action")]
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Order {
    /// The transition key, by which a report names its order.
    pub(crate) key: String,
    /// The node that carries it out.
    pub(crate) node: u32,
    pub(crate) work: Work,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Work {
    Run { resource: Resource, request: Request, failure_bans: bool },
    Cancel(OpKey),
    ClearFailures(ResourceId),
    DeleteHistory(ResourceId),
    Fence { target: u32, name: String, task: FenceTask, timeout: Duration },
}

/// The kind of action that an [`Order`] requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum OrderKind<'o> {
    /// Start the resource.
    Start,
    /// Stop the resource.
    Stop,
    /// Check the resource once.
    Probe,
    /// Monitor the resource immediately and then at this interval. Report the first result and each change of result,
    /// until an action other than a probe, monitor or `notify` arrives for the resource.
    Monitor(Duration),
    /// Promote the resource.
    Promote,
    /// Demote the resource.
    Demote,
    /// Run another action of the agent, such as `migrate_to` or `notify`.
    Action(&'o str),
    /// Cancel the recurring operation with this interval.
    Cancel(Duration),
    /// Clear the resource's failures. No agent runs; the failures are cleared when the action's result is reported.
    ClearFailures,
    /// Cancel the resource's recurring operations. Its operation history is deleted when the action's result is
    /// reported.
    DeleteHistory,
    /// Reboot the node with this name.
    Reboot(&'o str),
    /// Power off the node with this name.
    PowerOff(&'o str),
}

impl Order {
    /// Creates an action outside any transition, for testing a [`Resource`](crate::Resource) or an executor of your
    /// own.
    ///
    /// The action has a timeout of 20 s, and no claim is requested for it. `agent` has the form `ocf:rust:Web`; fencing
    /// actions ignore `agent` and `resource`.
    ///
    /// # Errors
    /// When a name or parameter is invalid.
    pub fn new(
        kind: OrderKind<'_>,
        resource: &str,
        agent: &str,
        parameters: &[(&str, &str)],
    ) -> Result<Order, Error> {
        let work = Work::new(kind, resource, agent, parameters);
        let work = work.map_err(|error| Error::Order(error.to_string()))?;
        Ok(Order { key: String::new(), node: 0, work })
    }

    /// The kind of action.
    pub fn kind(&self) -> OrderKind<'_> {
        match &self.work {
            Work::Run { request, .. } => match request.action.as_str() {
                "start" => OrderKind::Start,
                "stop" => OrderKind::Stop,
                "promote" => OrderKind::Promote,
                "demote" => OrderKind::Demote,
                "monitor" if request.interval.recurs() => {
                    OrderKind::Monitor(request.interval.duration())
                }
                "monitor" => OrderKind::Probe,
                other => OrderKind::Action(other),
            },
            Work::Cancel(operation) => OrderKind::Cancel(operation.interval.duration()),
            Work::ClearFailures(_) => OrderKind::ClearFailures,
            Work::DeleteHistory(_) => OrderKind::DeleteHistory,
            Work::Fence { name, task: FenceTask::Reboot, .. } => OrderKind::Reboot(name),
            Work::Fence { name, .. } => OrderKind::PowerOff(name),
        }
    }

    /// The id of the resource; `None` for fencing.
    pub fn resource(&self) -> Option<&str> {
        match &self.work {
            Work::Run { resource, .. } => Some(resource.id.as_str()),
            Work::Cancel(OpKey { resource, .. })
            | Work::ClearFailures(resource)
            | Work::DeleteHistory(resource) => Some(resource.as_str()),
            Work::Fence { .. } => None,
        }
    }

    /// The agent to run, if the action runs one.
    pub fn agent(&self) -> Option<&AgentSpec> {
        let Work::Run { resource, .. } = &self.work else { return None };
        Some(&resource.agent)
    }

    /// A parameter of the resource. Meta attributes are named `CRM_meta_NAME`.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        let Work::Run { request, .. } = &self.work else { return None };
        request.parameters.get(name)
    }

    /// Only an order that needs a claim gets a token: a probe elsewhere must not outrank the holder.
    pub(crate) fn set_fencing_token(&mut self, token: u64) {
        if let Work::Run { request, .. } = &mut self.work
            && matches!(request.action.as_str(), "start" | "promote" | "migrate_from")
        {
            let parameters = Arc::make_mut(&mut request.parameters);
            parameters.insert(FENCING_TOKEN, &token.to_string()).expect("name and value are valid");
        }
    }

    /// How long an agent or fence device may take.
    pub fn timeout(&self) -> Option<Duration> {
        match &self.work {
            Work::Run { request, .. } => Some(request.timeout),
            Work::Fence { timeout, .. } => Some(*timeout),
            _ => None,
        }
    }
}

impl Work {
    fn new(
        kind: OrderKind<'_>,
        resource: &str,
        agent: &str,
        parameters: &[(&str, &str)],
    ) -> Result<Work, Box<dyn std::error::Error>> {
        let timeout = Duration::from_secs(20);
        let fence = |name: &str, task| Work::Fence { target: 0, name: name.into(), task, timeout };
        let id = || ResourceId::new(resource);
        let every = |time: Duration| time.as_millis().try_into().map(Interval::from_millis);
        let (action, interval) = match kind {
            OrderKind::Reboot(name) => return Ok(fence(name, FenceTask::Reboot)),
            OrderKind::PowerOff(name) => return Ok(fence(name, FenceTask::Off)),
            OrderKind::ClearFailures => return Ok(Work::ClearFailures(id()?)),
            OrderKind::DeleteHistory => return Ok(Work::DeleteHistory(id()?)),
            OrderKind::Cancel(interval) => {
                let (action, interval) = (Action::new("monitor")?, every(interval)?);
                return Ok(Work::Cancel(OpKey { resource: id()?, action, interval }));
            }
            OrderKind::Monitor(interval) => ("monitor", interval),
            OrderKind::Probe => ("monitor", Duration::ZERO),
            OrderKind::Start => ("start", Duration::ZERO),
            OrderKind::Stop => ("stop", Duration::ZERO),
            OrderKind::Promote => ("promote", Duration::ZERO),
            OrderKind::Demote => ("demote", Duration::ZERO),
            OrderKind::Action(action) => (action, Duration::ZERO),
        };
        let request = Request::once(id()?, Action::new(action)?, timeout)
            .every(every(interval)?)
            .with(Parameters::from_pairs(parameters.iter().copied())?);
        let resource =
            Resource { id: id()?, agent: Arc::new(agent.parse()?), drop_recurring: true };
        Ok(Work::Run { resource, request, failure_bans: false })
    }
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.work {
            Work::Run { request, .. } => {
                write!(f, "{} {}", request.action.as_str(), request.resource)
            }
            Work::Cancel(operation) => write!(f, "cancel {operation}"),
            Work::ClearFailures(resource) => write!(f, "clear the failures of {resource}"),
            Work::DeleteHistory(resource) => write!(f, "forget {resource}"),
            Work::Fence { name, .. } => write!(f, "fence {name}"),
        }
    }
}
