//! The state of the cluster at one version of the CIB.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use cib_model::{CibVersion, DateTime, Document, schema};
use cib_text::without_number;
use policy_engine::report::monitor::{self, Monitored, failed_resource};
use policy_engine::report::snapshot::{PrimitiveStatus, leaves};
use policy_engine::report::tables::{execution_text, result_text};
use policy_engine::status as typed;
use policy_engine::status::{Action, Instance, NodeKind, State};
use serde::ser::{Serialize, SerializeStruct, Serializer};

use crate::{Error, ErrorKind, Result};

/// The cluster at one version of the CIB, as `crm_mon` shows it. Cheap to clone.
///
/// A method that takes a resource accepts the id of a primitive, group, clone or bundle.
#[derive(Clone)]
pub struct Status(Arc<Inner>);

struct Inner {
    cib: Document,
    time: DateTime,
    /// Computed on first use: a watch makes a status for every change, and many are never read.
    view: OnceLock<View>,
}

struct View {
    typed: typed::Status,
    nodes: Vec<Node>,
    resources: Vec<Resource>,
    failures: Vec<Failure>,
    /// Each primitive instance, removed ones included, with the ids by which it can be addressed.
    lineage: BTreeMap<String, Vec<String>>,
}

/// A cluster node, or a Pacemaker Remote or guest node.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Node {
    /// The name of the node.
    pub name: String,
    /// The node's id in the CIB.
    pub id: String,
    /// The node's membership state.
    pub state: NodeState,
    /// Whether the node is in standby, so that it may not run resources.
    pub standby: bool,
    /// Whether the node is in maintenance mode, so that the cluster does not manage the resources on it.
    pub maintenance: bool,
    /// Whether the node is a Pacemaker Remote or guest node.
    pub remote: bool,
    /// The node's permanent and transient attributes, while it is online. Attributes that the cluster itself uses, such
    /// as `standby` and fail counts, are left out.
    pub attributes: BTreeMap<String, String>,
}

/// The membership of a [`Node`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NodeState {
    /// The node has joined the cluster.
    Online,
    /// The node is joining the cluster.
    Pending,
    /// The node left the cluster cleanly, or was fenced.
    Offline,
    /// The node must be fenced before its resources can run elsewhere.
    Unclean,
    /// There is no DC, as while the local node starts.
    Unknown,
}

/// A primitive resource, or one instance of a cloned one.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Resource {
    /// The resource id. Instances of a globally unique clone have a number, as in `ip:1`; instances of other clones
    /// share one id.
    pub id: String,
    /// The ids of the clone, bundle or group that contain this resource, outermost first.
    pub parents: Vec<String>,
    /// The resource agent, as `class[:provider]:type`.
    pub agent: String,
    /// The resource's current role, or the operation in flight that is changing the role.
    pub role: Role,
    /// The nodes on which the resource is active; more than one only during a migration or after a fault.
    pub nodes: Vec<String>,
    /// Whether the resource has failed and has not been recovered yet.
    pub failed: bool,
    /// Whether the resource is blocked: the cluster takes no action on it until an administrator intervenes.
    pub blocked: bool,
    /// Whether the resource is managed, so that the cluster starts and stops it.
    pub managed: bool,
    /// Whether `target-role` keeps the resource stopped or unpromoted.
    pub disabled: bool,
    #[serde(skip)]
    instance: String,
}

/// The role of a [`Resource`], or the operation in flight that changes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Role {
    /// The resource is not active.
    Stopped,
    /// A start is in flight.
    Starting,
    /// Active, and not promotable.
    Started,
    /// Active and promotable, but not promoted.
    Unpromoted,
    /// A promotion is in flight.
    Promoting,
    /// Active and promoted.
    Promoted,
    /// A demotion is in flight.
    Demoting,
    /// A live migration is in flight.
    Migrating,
    /// A stop is in flight.
    Stopping,
    /// The resource may be active: its node is lost, a probe is missing, or there is no DC.
    Unknown,
}

/// A failed operation. It stays in the status until it is cleaned up or expires.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Failure {
    /// The id of the primitive.
    pub resource: String,
    /// The node on which the operation failed.
    pub node: String,
    /// The name of the failed operation, such as `start` or `monitor`.
    pub operation: String,
    /// The failed operation's interval; zero for a non-recurring operation.
    #[serde(rename = "interval_ms", serialize_with = "milliseconds")]
    pub interval: Duration,
    /// The agent's OCF exit code.
    pub exit_code: i32,
    /// The agent's exit reason, or else a description of the result, such as `Timed out`.
    pub reason: String,
    /// When the operation failed, with a precision of one second. It is serialized as seconds since 1970.
    #[serde(serialize_with = "epoch")]
    pub time: Option<SystemTime>,
    /// Distinguishes two failures within a second.
    #[serde(skip)]
    call: String,
}

fn milliseconds<S: Serializer>(
    time: &Duration,
    serializer: S,
) -> std::result::Result<S::Ok, S::Error> {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX).serialize(serializer)
}

fn epoch<S: Serializer>(
    time: &Option<SystemTime>,
    serializer: S,
) -> std::result::Result<S::Ok, S::Error> {
    let since = time.and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
    since.map(|since| since.as_secs()).serialize(serializer)
}

impl Status {
    /// Interprets a CIB, such as the output of `cibadmin --query`, at the current time.
    ///
    /// # Errors
    /// When its schema is unknown, or it cannot be upgraded to the current one.
    pub fn from_cib(cib: Document) -> Result<Status> {
        let status = Status::lazy(cib);
        let view = View::read(&status.upgraded()?, status.0.time);
        status.0.view.get_or_init(|| view);
        Ok(status)
    }

    /// For a CIB that the CIB manager has validated since [`Status::from_cib`] accepted it.
    pub(crate) fn lazy(cib: Document) -> Status {
        let cib = crate::cib::with_schema(cib);
        Status(Arc::new(Inner { cib, time: crate::now(), view: OnceLock::new() }))
    }

    /// The CIB in the schema that the scheduler reads.
    pub(crate) fn upgraded(&self) -> Result<Document> {
        let mut cib = self.0.cib.clone();
        match schema::upgrade(&mut cib) {
            Ok(_) => Ok(cib),
            Err(error) => {
                Err(Error::new(ErrorKind::Protocol, format!("cannot interpret the CIB: {error}")))
            }
        }
    }

    fn view(&self) -> &View {
        self.0.view.get_or_init(|| match self.upgraded() {
            Ok(cib) => View::read(&cib, self.0.time),
            Err(_) => View::read(&self.0.cib, self.0.time),
        })
    }

    /// The scheduler's status, of which this is an adapter.
    pub fn typed(&self) -> &typed::Status {
        &self.view().typed
    }

    /// The underlying CIB document, limited to the parts that ACLs let the user read.
    pub fn cib(&self) -> &Document {
        &self.0.cib
    }

    /// The version of the CIB.
    pub fn version(&self) -> CibVersion {
        CibVersion::of(self.0.cib.root(), 0)
    }

    /// The name of the designated controller, if one is elected.
    pub fn dc(&self) -> Option<&str> {
        self.typed().dc()
    }

    /// Whether this partition has quorum. False without a DC.
    pub fn has_quorum(&self) -> bool {
        self.typed().has_quorum()
    }

    /// Whether the cluster option `maintenance-mode` is on.
    pub fn in_maintenance(&self) -> bool {
        self.typed().in_maintenance()
    }

    /// All nodes.
    pub fn nodes(&self) -> &[Node] {
        &self.view().nodes
    }

    /// The node with this name, compared case-insensitively, or else the node with this id.
    pub fn node(&self, name: &str) -> Option<&Node> {
        let named = self.nodes().iter().find(|node| node.name.eq_ignore_ascii_case(name));
        named.or_else(|| self.nodes().iter().find(|node| node.id == name))
    }

    /// All primitives, with one entry for each instance of a clone.
    pub fn resources(&self) -> &[Resource] {
        &self.view().resources
    }

    /// The primitives that are this resource or part of it.
    pub fn instances<'s>(&'s self, resource: &str) -> impl Iterator<Item = &'s Resource> {
        let parts = self.typed().resource(resource).into_iter().flat_map(|it| it.instances());
        let ids: BTreeSet<&str> = parts.map(|part| part.id.as_str()).collect();
        self.resources().iter().filter(move |part| ids.contains(part.instance.as_str()))
    }

    /// The nodes on which any part of a resource is active, also while it starts or stops.
    pub fn active_on(&self, resource: &str) -> Vec<&str> {
        nodes_of(self.instances(resource))
    }

    /// The nodes on which any part of a resource is promoted.
    pub fn promoted_on(&self, resource: &str) -> Vec<&str> {
        nodes_of(self.instances(resource).filter(|part| part.role == Role::Promoted))
    }

    /// Whether every primitive of a resource has an instance that has started on an online, clean node and has not
    /// failed. False if there is no such resource.
    pub fn is_running(&self, resource: &str) -> bool {
        self.typed().resource(resource).is_some_and(|it| it.state() == State::Running)
    }

    /// Whether all parts of a resource are known to be inactive. False if there is no such resource, and while the
    /// role of a part is [`Role::Unknown`].
    pub fn is_stopped(&self, resource: &str) -> bool {
        self.typed().resource(resource).is_some_and(|it| it.state() == State::Stopped)
    }

    /// The failed operations on online nodes.
    pub fn failures(&self) -> &[Failure] {
        &self.view().failures
    }

    /// The fail count of a primitive on an online node; 1,000,000 stands for `INFINITY`.
    pub fn fail_count(&self, primitive: &str, node: &str) -> u32 {
        let key = self.node(node).map(|node| (primitive.to_owned(), node.name.clone()));
        key.and_then(|key| self.typed().fail_counts().get(&key))
            .map_or(0, |it| it.value().unsigned_abs())
    }

    pub(crate) fn known_node(&self, name: &str) -> Result<&Node> {
        self.node(name)
            .ok_or_else(|| Error::new(ErrorKind::NotFound, format!("node '{name}' not found")))
    }

    /// The ids of a resource's primitives, without instance numbers. Unlike [`Status::instances`],
    /// this covers resources that exist only in the history.
    pub(crate) fn primitives(&self, resource: &str) -> Vec<&str> {
        let all = self.view().lineage.iter();
        all.filter(|(id, within)| *id == resource || within.iter().any(|outer| outer == resource))
            .map(|(id, _)| without_number(id))
            .collect()
    }
}

/// Without the CIB, which may contain passwords.
impl Serialize for Status {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_struct("Status", 7)?;
        out.serialize_field("version", &self.version().to_string())?;
        out.serialize_field("dc", &self.dc())?;
        out.serialize_field("quorum", &self.has_quorum())?;
        out.serialize_field("maintenance", &self.in_maintenance())?;
        out.serialize_field("nodes", self.nodes())?;
        out.serialize_field("resources", self.resources())?;
        out.serialize_field("failures", self.failures())?;
        out.end()
    }
}

impl fmt::Debug for Status {
    // Omits the CIB, which may contain passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Status")
            .field("version", &format_args!("{}", self.version()))
            .field("dc", &self.dc())
            .field("quorum", &self.has_quorum())
            .field("nodes", &self.nodes())
            .field("resources", &self.resources())
            .field("failures", &self.failures())
            .finish_non_exhaustive()
    }
}

fn nodes_of<'s>(parts: impl Iterator<Item = &'s Resource>) -> Vec<&'s str> {
    let mut nodes = Vec::new();
    for node in parts.flat_map(|part| &part.nodes) {
        if !nodes.contains(&node.as_str()) {
            nodes.push(node.as_str());
        }
    }
    nodes
}

impl View {
    fn read(cib: &Document, time: DateTime) -> View {
        let (report, typed) = monitor::monitor_with_status(cib, time);
        let lineage: BTreeMap<_, _> =
            report.lines.iter().map(|line| (line.id.clone(), line.within.clone())).collect();
        let primitives = report.snapshot.resources.iter().flat_map(leaves);
        let resources = primitives.filter_map(|primitive| {
            let instance = typed
                .resource(&primitive.facts.id)?
                .instances()
                .find(|it| it.id == primitive.facts.id)?;
            Some(Resource::of(instance, primitive, &lineage))
        });
        View {
            nodes: typed.nodes().iter().map(|node| Node::of(node, &report)).collect(),
            resources: resources.collect(),
            failures: report
                .details
                .failures
                .iter()
                // `crm_mon` lists degraded results among the failures.
                .filter(|result| !policy_engine::trial::DEGRADED.contains(&result.exit_code))
                .map(Failure::of)
                .collect(),
            typed,
            lineage,
        }
    }
}

impl Node {
    fn of(node: &typed::Node, report: &Monitored) -> Node {
        let own = report.details.node_attributes.iter().filter(|(name, _)| *name == node.name);
        let attributes = own.flat_map(|(_, attributes)| attributes);
        Node {
            name: node.name.clone(),
            id: node.id.clone(),
            state: match node.state {
                typed::NodeState::Online => NodeState::Online,
                typed::NodeState::Pending => NodeState::Pending,
                typed::NodeState::Offline => NodeState::Offline,
                typed::NodeState::Unclean => NodeState::Unclean,
                _ => NodeState::Unknown,
            },
            standby: node.standby,
            maintenance: node.maintenance,
            remote: node.kind != NodeKind::Cluster,
            attributes: attributes.map(|one| (one.name.clone(), one.value.clone())).collect(),
        }
    }

    /// Whether the node's state is [`NodeState::Online`].
    pub fn is_online(&self) -> bool {
        self.state == NodeState::Online
    }
}

impl Resource {
    fn of(
        instance: &Instance,
        primitive: &PrimitiveStatus,
        lineage: &BTreeMap<String, Vec<String>>,
    ) -> Resource {
        let within = lineage.get(&primitive.facts.id).and_then(|within| within.split_last());
        let parents = within.into_iter().flat_map(|(_, parents)| parents);
        Resource {
            id: primitive.shown_id.clone(),
            parents: parents.map(|parent| without_number(parent).to_owned()).collect(),
            agent: primitive.resource_agent.clone(),
            role: Role::of(instance),
            nodes: [&instance.nodes[..], &instance.lost_on].concat(),
            failed: primitive.facts.failed,
            blocked: primitive.blocked,
            managed: primitive.facts.managed,
            disabled: primitive.facts.disabled,
            instance: primitive.facts.id.clone(),
        }
    }
}

impl Role {
    fn of(instance: &Instance) -> Role {
        match (instance.pending, instance.role) {
            _ if instance.state == State::Unknown => Role::Unknown,
            (Some(Action::Start), _) => Role::Starting,
            (Some(Action::Stop), _) => Role::Stopping,
            (Some(Action::Promote), _) => Role::Promoting,
            (Some(Action::Demote), _) => Role::Demoting,
            (Some(Action::Migrate), _) => Role::Migrating,
            (Some(_), _) => Role::Unknown,
            (None, typed::Role::Stopped) => Role::Stopped,
            (None, typed::Role::Started) => Role::Started,
            (None, typed::Role::Unpromoted) => Role::Unpromoted,
            (None, typed::Role::Promoted) => Role::Promoted,
        }
    }
}

impl Failure {
    fn of(failure: &monitor::Failure) -> Failure {
        let result = match failure.status {
            0 => result_text(failure.exit_code),
            status => execution_text(status),
        };
        let reason = failure.exit_reason.as_deref().filter(|reason| !reason.is_empty());
        let since_epoch = failure.last_rc_change.map(|at| Duration::from_secs(at.unsigned_abs()));
        Failure {
            resource: failed_resource(failure).to_owned(),
            node: failure.node.clone(),
            operation: failure.task.clone(),
            interval: Duration::from_millis(failure.interval.parse().unwrap_or(0)),
            exit_code: failure.exit_code,
            reason: reason.unwrap_or(result).to_owned(),
            time: since_epoch.and_then(|since| SystemTime::UNIX_EPOCH.checked_add(since)),
            call: failure.call.clone(),
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl fmt::Display for NodeState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Failure { operation, resource, node, reason, .. } = self;
        write!(f, "{operation} of {resource} on {node} failed: {reason}")
    }
}
