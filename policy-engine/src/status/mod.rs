//! Whether nodes are up and resources run, as the scheduler reads it from a CIB. [`State`] has the definitions.
//!
//! ```
//! use cib_model::{DateTime, Document};
//! use policy_engine::status::{State, Status};
//!
//! let cib = Document::parse(r#"<cib have-quorum="1" dc-uuid="1"><configuration>
//!   <crm_config/><nodes><node id="1" uname="alpha"/></nodes>
//!   <resources><primitive id="web" class="systemd" type="nginx"/></resources><constraints/></configuration>
//!   <status><node_state id="1" uname="alpha" in_ccm="true" crmd="online" join="member" expected="member"/></status>
//! </cib>"#)?;
//! let status = Status::of(&cib, DateTime::from_epoch(1_790_000_000, 0));
//! // alpha has not probed it yet.
//! assert_eq!(status.resource("web").unwrap().state(), State::Unknown);
//! # Ok::<(), cib_model::ParseError>(())
//! ```

mod read;

pub use cib_model::elements::Role;

use cib_model::Score;
use serde::ser::{Serialize, SerializeStruct, Serializer};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The nodes and resources of a cluster at one version of its CIB.
#[derive(Debug, Clone)]
pub struct Status {
    dc: Option<String>,
    is_known: bool,
    quorate: bool,
    maintenance: bool,
    nodes: Vec<Node>,
    top_level: Vec<String>,
    resources: BTreeMap<String, Resource>,
    fail_counts: BTreeMap<(String, String), Score>,
}

/// A node of any kind.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Node {
    /// Its `uname`.
    pub name: String,
    /// Its id in the CIB.
    pub id: String,
    /// How it takes part in the cluster.
    pub kind: NodeKind,
    /// For a guest, the node on which its VM or container is active.
    pub host: Option<String>,
    /// Its membership.
    pub state: NodeState,
    /// It may not run resources. False while it is pending.
    pub standby: bool,
    /// Its resources are not managed.
    pub maintenance: bool,
}

/// How a [`Node`] takes part in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NodeKind {
    /// It runs the whole stack.
    Cluster,
    /// It runs Pacemaker Remote.
    Remote,
    /// It runs Pacemaker Remote in a VM or container that is a resource.
    Guest,
}

/// The membership of a [`Node`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NodeState {
    /// It has joined.
    Online,
    /// It is joining, as all members do after an election.
    Pending,
    /// It has left or was fenced.
    Offline,
    /// It must be fenced.
    Unclean,
    /// See [`Status::is_known`].
    Unknown,
}

/// A primitive, group, clone or bundle.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Resource {
    /// Its id.
    pub id: String,
    /// Its `target-role`, which may be inherited.
    pub target_role: Option<Role>,
    /// The cluster starts and stops it.
    pub managed: bool,
    instances: Vec<Arc<Instance>>,
}

/// A primitive, or one instance of a cloned one.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Instance {
    /// The id in a transition, such as `db:1`.
    pub id: String,
    /// The id without an instance number, such as `db`.
    pub primitive: String,
    /// The number of the clone instance or bundle replica.
    pub number: Option<u32>,
    /// It is interchangeable with the primitive's other instances, and its number is not stable.
    pub anonymous: bool,
    /// The id of the bundle that it is part of.
    pub bundle: Option<String>,
    /// What it is for.
    pub kind: InstanceKind,
    /// Whether it runs.
    pub state: State,
    /// The last recorded role. It is `Promoted` from the start of a promotion to the end of a demotion.
    pub role: Role,
    /// The action in flight.
    pub pending: Option<Action>,
    /// The online, clean nodes on which it is active: several only during a migration or after a fault.
    pub nodes: Vec<String>,
    /// The other nodes on which it was last seen active.
    pub lost_on: Vec<String>,
    /// The nodes on which it may be active, because the result of a probe is missing.
    pub unprobed_on: Vec<String>,
    /// Its `target-role`, which may be inherited.
    pub target_role: Option<Role>,
    /// It needs recovery. A failure with `on-fail=ignore` does not count.
    pub failed: bool,
    /// It waits for an administrator.
    pub blocked: bool,
    /// The cluster starts and stops it.
    pub managed: bool,
    /// It is neither managed nor monitored.
    pub maintenance: bool,
    /// It is no longer configured.
    pub removed: bool,
}

/// What an [`Instance`] is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum InstanceKind {
    /// None of the others.
    Ordinary,
    /// A fence device.
    FenceDevice,
    /// The connection to a remote node or bundle replica.
    Connection,
    /// The container of a bundle replica.
    Container,
    /// The IP address of a bundle replica.
    Address,
}

/// An action that changes an instance's role or node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the names of the agent's actions")]
#[non_exhaustive]
pub enum Action {
    Start,
    Stop,
    Promote,
    Demote,
    Migrate,
}

/// Whether a resource runs. Of interchangeable instances, the one with the first of these states counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum State {
    /// Active on an online, clean node and not failed; also while it is being promoted, demoted or migrated.
    Running,
    /// Some parts run and the others are stopped. Never the state of an instance.
    Partial,
    /// Its start is in flight.
    Starting,
    /// Its stop is in flight.
    Stopping,
    /// Active on an online, clean node, and in need of recovery.
    Failed,
    /// It may be active: it was last seen on a node that is unclean or offline, a probe is missing, or there is no DC.
    Unknown,
    /// Known to be inactive on every node where the scheduler probes it.
    Stopped,
}

impl Status {
    /// Whether a DC has written this status. If not, as on a node that is starting, all states are unknown.
    pub fn is_known(&self) -> bool {
        self.is_known
    }

    /// The name of the designated controller.
    pub fn dc(&self) -> Option<&str> {
        self.dc.as_deref()
    }

    /// Whether the partition is known to have quorum.
    pub fn has_quorum(&self) -> bool {
        self.is_known && self.quorate
    }

    /// Whether the cluster option `maintenance-mode` is on.
    pub fn in_maintenance(&self) -> bool {
        self.maintenance
    }

    /// All nodes, in natural order of their names.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The node with this name, in any letter case, or else with this id.
    pub fn node(&self, name: &str) -> Option<&Node> {
        let named = self.nodes.iter().find(|node| node.name.eq_ignore_ascii_case(name));
        named.or_else(|| self.nodes.iter().find(|node| node.id == name))
    }

    /// The top-level resources that have instances. The implicit connection of a VM's guest node is not listed.
    pub fn resources(&self) -> impl Iterator<Item = &Resource> {
        self.top_level.iter().filter_map(|id| self.resource(id))
    }

    /// A resource at any level, or one instance such as `db:1`.
    pub fn resource(&self, id: &str) -> Option<&Resource> {
        self.resources.get(id)
    }

    /// The instances of all resources.
    pub fn instances(&self) -> impl Iterator<Item = &Instance> {
        self.resources().flat_map(Resource::instances)
    }

    /// The fail counts above zero on online nodes, by [`Instance::name`] and node.
    pub fn fail_counts(&self) -> &BTreeMap<(String, String), Score> {
        &self.fail_counts
    }
}

impl Serialize for Status {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(serde::Serialize)]
        struct FailCount<'s> {
            resource: &'s str,
            node: &'s str,
            count: i32,
        }
        let fail_counts = self.fail_counts.iter().map(|((resource, node), count)| FailCount {
            resource,
            node,
            count: count.value(),
        });
        let mut out = serializer.serialize_struct("Status", 7)?;
        out.serialize_field("known", &self.is_known)?;
        out.serialize_field("dc", &self.dc)?;
        out.serialize_field("quorum", &self.has_quorum())?;
        out.serialize_field("maintenance", &self.maintenance)?;
        out.serialize_field("nodes", &self.nodes)?;
        out.serialize_field("resources", &Vec::from_iter(self.resources()))?;
        out.serialize_field("fail_counts", &Vec::from_iter(fail_counts))?;
        out.end()
    }
}

impl Serialize for Resource {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_struct("Resource", 5)?;
        out.serialize_field("id", &self.id)?;
        out.serialize_field("state", &self.state())?;
        out.serialize_field("target_role", &self.target_role)?;
        out.serialize_field("managed", &self.managed)?;
        out.serialize_field("instances", &self.instances)?;
        out.end()
    }
}

impl Resource {
    /// The instances of its primitives. Removed ones are listed only while they are active.
    pub fn instances(&self) -> impl Iterator<Item = &Instance> + Clone {
        self.instances.iter().map(|instance| &**instance)
    }

    /// The wanted primitives of each clone instance or bundle replica; a primitive or group is one replica.
    pub fn replicas(&self) -> Vec<Vec<&Instance>> {
        let mut all = BTreeMap::<_, Vec<&Instance>>::new();
        for one in self.instances().filter(|one| !one.removed) {
            all.entry(one.number).or_default().push(one);
        }
        for parts in all.values_mut() {
            // A disabled member of a group also stops the members after it.
            parts.truncate(parts.iter().take_while(|one| !one.is_disabled()).count());
        }
        all.into_values().filter(|parts| !parts.is_empty()).collect()
    }

    /// Whether an instance runs in the promoted role.
    pub fn has_primary(&self) -> bool {
        self.instances().any(|instance| instance.role == Role::Promoted && instance.is_running())
    }

    /// It runs, or is stopped, if that holds for all of its primitives. An anonymous clone needs one running instance.
    pub fn state(&self) -> State {
        let mut best = BTreeMap::new();
        for instance in self.instances() {
            let state = best.entry(instance.name()).or_insert(instance.state);
            *state = instance.state.min(*state);
        }
        let combined = best.into_values().reduce(|a, b| match (a.min(b), a.max(b)) {
            (other, State::Stopped) => other.max(State::Partial),
            (_, worse) => worse,
        });
        combined.unwrap_or(State::Stopped)
    }
}

impl Instance {
    /// Whether it is active on a node, or was so on one that is lost.
    pub fn may_be_active(&self) -> bool {
        !self.nodes.is_empty() || !self.lost_on.is_empty()
    }

    /// The id that listings show: without the number if it is anonymous.
    pub fn name(&self) -> &str {
        if self.anonymous { &self.primitive } else { &self.id }
    }

    /// Whether its state is [`State::Running`].
    pub fn is_running(&self) -> bool {
        self.state == State::Running
    }

    /// Whether it runs in this role, and is not changing it.
    pub fn runs_as(&self, role: Role) -> bool {
        let is_changing = matches!(self.pending, Some(Action::Promote | Action::Demote));
        self.is_running() && self.role == role && !is_changing
    }

    /// Whether its `target-role` is `Stopped`.
    pub fn is_disabled(&self) -> bool {
        self.target_role == Some(Role::Stopped)
    }

    /// Whether it is a fence device.
    pub fn is_fence_device(&self) -> bool {
        self.kind == InstanceKind::FenceDevice
    }
}
