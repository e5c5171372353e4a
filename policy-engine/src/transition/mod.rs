//! The transition graph: the actions that a controller executes, and their ordering.
//!
//! This is the scheduler's last stage. It converts the final action graph into a [`Transition`] of numbered steps
//! (synapses) that no longer borrow from the CIB. It does not add, change or remove actions.

mod attributes;
mod build;
mod cluster_task;
mod dot;
pub mod executor;
mod outline;
pub mod read;
mod write;

pub use attributes::Attributes;
pub(crate) use build::build;
pub use cib_model::elements::TransitionKey;
pub use cluster_task::{ClusterTask, FenceTask};
pub(crate) use dot::dot;

use attributes::Values;
use outline::{Awaited, Kind, Outline, Place, Rows, Run};

use serde::ser::{Serialize, SerializeStruct, Serializer};
use std::borrow::Cow;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

pub use crate::cluster::input::FEATURE_SET;

/// A transition graph: the steps (synapses) to execute, and options for the controller.
///
/// The initial probes of a new cluster, one per resource and node, are generated lazily when the steps are first
/// accessed. Callers that need only the scores or the summary avoid that cost.
#[derive(Debug, Clone, Default)]
pub struct Transition {
    /// The attributes of the `transition_graph` element in order, with their values as configured.
    pub attributes: Vec<(String, String)>,
    outline: Option<Arc<Outline>>,
    synapses: OnceLock<Vec<Synapse>>,
}

/// One step: an action that is started once all its inputs are confirmed.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Synapse {
    /// Position in the transition, from 0.
    pub id: u32,
    /// The step's priority. After an abort, only steps with at least the abort's priority are started; a priority of
    /// 1,000,000 is always started.
    pub priority: i32,
    /// The action that this step executes.
    pub action: GraphAction,
    /// The actions that must complete first, in ascending order of id. Each is shared with the step that executes it.
    pub inputs: Vec<Arc<ActionRef>>,
}

/// The kind of action, which determines the component that executes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum ActionKind {
    /// `rsc_op`: a resource agent operation, run by a node's executor.
    Resource,
    /// `pseudo_event`: a pseudo-action, which completes as soon as its inputs are confirmed.
    Pseudo,
    /// `crm_event`: a cluster action, performed by the controller or the fencer.
    Cluster,
}

impl ActionKind {
    /// Name of the XML element.
    pub fn element(self) -> &'static str {
        match self {
            ActionKind::Resource => "rsc_op",
            ActionKind::Pseudo => "pseudo_event",
            ActionKind::Cluster => "crm_event",
        }
    }
}

/// Identifies an action, both in its own step and in the inputs of steps that depend on it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ActionRef {
    /// The kind of action, which determines the component that executes it.
    pub kind: ActionKind,
    /// `mode="cib"`: the action changes only the history in the CIB, not the executor's state on the node.
    pub mode_cib: bool,
    /// The action number, unique within the transition.
    pub id: u32,
    /// The operation name, such as `start`.
    pub operation: Cow<'static, str>,
    /// The operation key that identifies the action in history and notifications, such as `web_start_0`.
    pub operation_key: Arc<str>,
    /// The scheduler's internal operation key, if it differs from `operation_key`.
    pub internal_operation_key: Option<Arc<str>>,
    /// The name and id of the node on which the action runs.
    pub node: Option<Arc<(String, String)>>,
    /// The cluster node that forwards the action to a Pacemaker Remote node.
    pub router_node: Option<String>,
}

/// The resource on which an action operates.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ActionResource {
    /// The resource's id in the operation history.
    pub id: String,
    /// Id with the instance number, for instances of anonymous clones.
    pub long_id: Option<String>,
    /// Standard of the agent, such as `ocf`.
    pub class: String,
    /// Provider of the agent, if its standard has them.
    pub provider: Option<String>,
    /// Name of the agent.
    pub agent: String,
}

/// An action in a transition graph, with the resource and attributes needed to execute it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct GraphAction {
    /// The action's identifying fields: its number, operation key and node.
    pub head: Arc<ActionRef>,
    /// The time at which `shutdown-lock` locked the resource to this node, in seconds since the epoch.
    pub shutdown_lock: Option<i64>,
    /// The resource; none for pseudo-actions and actions on nodes.
    pub resource: Option<Arc<ActionResource>>,
    /// Parameters and `CRM_meta_*`, sorted by name.
    pub attributes: Attributes,
    /// Parameters whose name is not a valid name of an XML attribute.
    pub params: Vec<(String, String)>,
    /// The ids of the nodes that are expected to be down after this action, for example because it fences them.
    pub downed: Vec<String>,
    /// Ids of Pacemaker Remote nodes with their new maintenance state.
    pub maintenance: Vec<(String, bool)>,
}

impl GraphAction {
    /// The action's timeout; zero means no limit.
    pub fn timeout(&self) -> Duration {
        Duration::from_millis(self.number("CRM_meta_timeout"))
    }

    /// The action's interval; zero if it is not recurring.
    pub fn interval(&self) -> Duration {
        Duration::from_millis(self.number("CRM_meta_interval"))
    }

    /// The exit code that counts as success for this action (its target rc).
    pub fn expected_exit(&self) -> i32 {
        i32::try_from(self.number("CRM_meta_op_target_rc")).unwrap_or(0)
    }

    /// The transition key that links this action's result in the history to the action. `transition` is the number that
    /// the controller gave the transition, and `executor` is the controller's UUID.
    pub fn key(&self, transition: i32, executor: &str) -> TransitionKey {
        TransitionKey {
            action: self.head.id.cast_signed(),
            transition,
            target_rc: self.expected_exit(),
            uuid: executor.to_owned(),
        }
    }

    fn number(&self, name: &str) -> u64 {
        self.attributes.get(name).and_then(|text| text.parse().ok()).unwrap_or(0)
    }
}

impl PartialEq for Transition {
    fn eq(&self, other: &Transition) -> bool {
        self.attributes == other.attributes && self.synapses() == other.synapses()
    }
}

impl Eq for Transition {}

impl Serialize for Transition {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_struct("Transition", 2)?;
        out.serialize_field("attributes", &self.attributes)?;
        out.serialize_field("synapses", self.synapses())?;
        out.end()
    }
}

impl Transition {
    /// Creates a transition. The id of each step must be its position.
    pub fn new(attributes: Vec<(String, String)>, synapses: Vec<Synapse>) -> Transition {
        Transition { attributes, outline: None, synapses: synapses.into() }
    }

    pub(crate) fn outlined(attributes: Vec<(String, String)>, outline: Outline) -> Transition {
        if outline.runs.is_empty() && outline.awaited.is_empty() {
            return Transition::new(attributes, outline.steps);
        }
        Transition { attributes, outline: Some(Arc::new(outline)), synapses: OnceLock::new() }
    }

    /// The steps (synapses), in the order in which the executor considers them.
    pub fn synapses(&self) -> &[Synapse] {
        self.synapses
            .get_or_init(|| self.outline.as_deref().map(Outline::write_out).unwrap_or_default())
    }

    /// Mutable access to the steps (synapses).
    pub fn synapses_mut(&mut self) -> &mut [Synapse] {
        self.synapses();
        self.outline = None;
        self.synapses.get_mut().map(Vec::as_mut_slice).unwrap_or_default()
    }

    /// The value of an attribute of the `transition_graph` element, such as `batch-limit`.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|(n, _)| n == name).map(|(_, v)| v.as_str())
    }
}
