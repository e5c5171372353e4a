//! The transition: the actions that a controller executes, with the order between them.
//!
//! This is the last stage of planning.
//!
//! - In: the settled graph of actions, by shared reference.
//! - Out: a [`Transition`]: numbered steps that no longer refer to the CIB.
//! - Not here: no action is made, changed or left out.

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

/// The steps to be executed, and options for the controller.
///
/// The probes of a new cluster, one for each resource on each node, are written out when the steps
/// are first accessed, so that callers who need only scores or the summary do not wait for them.
#[derive(Debug, Clone, Default)]
pub struct Transition {
    /// Attributes of the root element in order, with values as configured.
    pub attributes: Vec<(String, String)>,
    outline: Option<Arc<Outline>>,
    synapses: OnceLock<Vec<Synapse>>,
}

/// One step: an action that is started once all its inputs are confirmed.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Synapse {
    /// Position in the transition, from 0.
    pub id: u32,
    /// After an abort, steps of a lower priority than the abort's are not started any more; those of
    /// 1,000,000 always are.
    pub priority: i32,
    /// The action that this step executes.
    pub action: GraphAction,
    /// Actions that must be done before, in ascending order of id. They are shared with the steps
    /// that execute them.
    pub inputs: Vec<Arc<ActionRef>>,
}

/// Kind of action, by who executes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum ActionKind {
    /// `rsc_op`: a resource agent, started by the executor of a node.
    Resource,
    /// `pseudo_event`: nobody. It counts as done as soon as its inputs are confirmed.
    Pseudo,
    /// `crm_event`: the controller or the fencer.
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

/// The part of an action that identifies it where others wait for it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ActionRef {
    /// Which part of the cluster executes it.
    pub kind: ActionKind,
    /// `mode="cib"`: changes only the history in the CIB, not on the node.
    pub mode_cib: bool,
    /// Number, unique within the transition.
    pub id: u32,
    /// Name of the task.
    pub operation: Cow<'static, str>,
    /// Operation key by which history and notifications identify it.
    pub operation_key: Arc<str>,
    /// Operation key inside the scheduler, if it differs.
    pub internal_operation_key: Option<Arc<str>>,
    /// Name and id of the node on which it is executed.
    pub node: Option<Arc<(String, String)>>,
    /// Cluster node that forwards it to a Pacemaker Remote node.
    pub router_node: Option<String>,
}

/// The resource on which an action operates.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ActionResource {
    /// Id in the history.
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

/// An action with all that is needed to execute it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct GraphAction {
    /// Identity of the action.
    pub head: Arc<ActionRef>,
    /// Lock time of a shutdown lock to this node (epoch seconds).
    pub shutdown_lock: Option<i64>,
    /// The resource; none for pseudo-actions and actions on nodes.
    pub resource: Option<Arc<ActionResource>>,
    /// Parameters and `CRM_meta_*`, sorted by name.
    pub attributes: Attributes,
    /// Parameters whose name is not a valid name of an XML attribute.
    pub params: Vec<(String, String)>,
    /// Ids of nodes that are down once the action is done.
    pub downed: Vec<String>,
    /// Ids of Pacemaker Remote nodes with their new maintenance state.
    pub maintenance: Vec<(String, bool)>,
}

impl GraphAction {
    /// How long one run may take; zero is no limit.
    pub fn timeout(&self) -> Duration {
        Duration::from_millis(self.number("CRM_meta_timeout"))
    }

    /// How often it is repeated; zero for a single run.
    pub fn interval(&self) -> Duration {
        Duration::from_millis(self.number("CRM_meta_interval"))
    }

    /// With which exit code the plan goes on.
    pub fn expected_exit(&self) -> i32 {
        i32::try_from(self.number("CRM_meta_op_target_rc")).unwrap_or(0)
    }

    /// The key by which history ties its result to this action. `transition` is the number that whoever executes the
    /// transition gives it, `executor` a UUID that tells one executor from another.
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

    /// Steps in the order in which the executor goes through them.
    pub fn synapses(&self) -> &[Synapse] {
        self.synapses
            .get_or_init(|| self.outline.as_deref().map(Outline::write_out).unwrap_or_default())
    }

    /// The steps, to be changed.
    pub fn synapses_mut(&mut self) -> &mut [Synapse] {
        self.synapses();
        self.outline = None;
        self.synapses.get_mut().map(Vec::as_mut_slice).unwrap_or_default()
    }

    /// Value of an attribute of the root element.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|(n, _)| n == name).map(|(_, v)| v.as_str())
    }
}
