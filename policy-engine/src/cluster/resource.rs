//! Resources of every variant, one record each.

use crate::model::ids::{ColocationId, DefinitionId, LocationId, NodeId, ResourceId, TicketId};
use crate::model::role::Role;
use crate::model::table::NodeTable;
use crate::model::texts::Texts;
use cib_model::nvpair::NameValues;
use cib_model::{Element, Score};
use smallvec::SmallVec;
use std::borrow::Cow;

/// The kind of a resource, with what only that kind has.
#[derive(Debug, Clone)]
pub enum Variant {
    /// A single resource with an agent.
    Primitive,
    /// Resources that start in order and run on one node.
    Group(GroupVariant),
    /// Several instances of one resource.
    Clone(CloneVariant),
    /// Replicas of a container, with an address and a resource inside each.
    Bundle(Box<BundleVariant>),
}

/// Group parameters (deprecated, both normally true).
#[derive(Debug, Clone, Copy)]
pub struct GroupVariant {
    /// Members start in order.
    pub ordered: bool,
    /// Members run together.
    pub colocated: bool,
}

/// Parameters of a clone.
#[derive(Debug, Clone)]
pub struct CloneVariant {
    /// `clone-max`: number of instances in the whole cluster.
    pub clone_max: u32,
    /// `clone-node-max`: number of instances on one node.
    pub clone_node_max: u32,
    /// `promoted-max`: promoted instances in the whole cluster.
    pub promoted_max: u32,
    /// `promoted-node-max`: promoted instances on one node.
    pub promoted_node_max: u32,
    /// Instances start one after another.
    pub ordered: bool,
    /// Colocations and orderings with other clones apply to instances on the same node instead of
    /// to the whole clone.
    pub interleave: bool,
    /// The element that instances are made of (`primitive` or `group`), as a definition.
    pub child: DefinitionId,
    /// Number of the next instance to be created.
    pub next_instance: u32,
}

/// One replica of a bundle.
#[derive(Debug, Clone)]
pub struct Replica {
    /// Number from 0.
    pub offset: u32,
    /// The primitive that starts and stops the container.
    pub container: ResourceId,
    /// The IP primitive, with an address range.
    pub ip: Option<ResourceId>,
    /// The connection primitive, with an inner resource.
    pub connection: Option<ResourceId>,
    /// The instance of the inner clone.
    pub child: Option<ResourceId>,
    /// The bundle node, with an inner resource.
    pub node: Option<NodeId>,
    /// Address of this replica, if addresses are used.
    pub address: Option<String>,
}

impl Replica {
    /// Its parts as they are listed.
    pub fn parts(&self) -> impl Iterator<Item = ResourceId> + use<> {
        [self.ip, self.child, Some(self.container), self.connection].into_iter().flatten()
    }
}

/// The tool that runs the containers of a bundle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContainerAgent {
    /// Ids of containers are like `web-docker-0`.
    Docker,
    /// Ids of containers are like `web-podman-0`.
    Podman,
}

impl ContainerAgent {
    /// Agent name in ids.
    pub fn name(self) -> &'static str {
        match self {
            ContainerAgent::Docker => "docker",
            ContainerAgent::Podman => "podman",
        }
    }
}

/// Parameters of a bundle and its parts.
#[derive(Debug, Clone)]
pub struct BundleVariant {
    /// The tool that runs the containers.
    pub agent: ContainerAgent,
    /// Image text, for listings.
    pub image: String,
    /// How many containers run in all.
    pub replicas_max: u32,
    /// How many of them can run on one host.
    pub replicas_per_host: u32,
    /// How many of them are promoted.
    pub promoted_max: u32,
    /// Parts, one per replica.
    pub replicas: Vec<Replica>,
    /// The clone that the contained resource is made into.
    pub inner: Option<ResourceId>,
}

/// `multiple-active`: what is done with a resource that runs on too many nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum MultipleActive {
    /// Leave all instances running, and block further actions.
    Block,
    /// Stop all.
    StopOnly,
    /// Stop all, start one.
    #[default]
    StopStart,
    /// Stop all instances except the one on the assigned node.
    StopUnexpected,
}

/// What a start or promotion needs (meta-attribute `requires`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Requires {
    /// The partition has quorum.
    pub quorum: bool,
    /// Nodes that were lost have been fenced.
    pub fencing: bool,
    /// The node where it starts has been unfenced.
    pub unfencing: bool,
}

/// Yes/no facts of a resource, from its configuration and its history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Flags {
    /// Whether the cluster manages the resource.
    pub managed: bool,
    /// Whether all actions are blocked until an administrator intervenes, for example after a failed stop with
    /// `on-fail=block`.
    pub blocked: bool,
    pub maintenance: bool,
    /// Its failure needs recovery.
    pub failed: bool,
    /// The failure means it has to be stopped.
    pub stop_if_failed: bool,
    /// Failures are ignored (`on-fail="ignore"` met).
    pub ignoring_failures: bool,
    /// Whether the resource is orphaned: it has history but is not configured, or is an instance beyond `clone-max`.
    pub removed: bool,
    /// Connection of a guest node that was removed from the configuration, with a launcher in its
    /// history.
    pub removed_launched: bool,
    /// Not an instance of an anonymous clone.
    pub unique: bool,
    /// In (or is) a promotable clone.
    pub promotable: bool,
    /// `critical`: default influence of its colocations.
    pub critical: bool,
    pub notify: bool,
    pub migratable: bool,
    /// Its agent has the class `stonith`.
    pub fence_device: bool,
    /// Connection of a Pacemaker Remote node (`ocf:pacemaker:remote`).
    pub remote_connection: bool,
    /// May run, and be probed, only on nodes of constraints with `resource-discovery=exclusive`.
    pub exclusive_discovery: bool,
    /// A start is pending in history, or the agent changed.
    pub start_pending: bool,
    /// Is part of a bundle.
    pub in_bundle: bool,
}

impl Flags {
    /// The resource needs recovery; with `stop`, by being stopped.
    pub(super) fn fail(&mut self, stop: bool) {
        self.failed = true;
        self.stop_if_failed |= stop;
    }

    /// The resource waits for a person.
    pub(super) fn block(&mut self) {
        (self.managed, self.blocked) = (false, true);
    }
}

/// A ticket dependency remembered on a resource.
#[derive(Debug, Clone, Copy)]
pub struct TicketDependency<'d> {
    /// Id of the constraint, if it has one.
    pub constraint: Option<&'d str>,
    pub ticket: TicketId,
    /// Role filter; `Unknown` for none.
    pub role: Role,
}

/// The source and target nodes of a live migration.
#[derive(Debug, Clone, Copy)]
pub struct Migration {
    pub source: NodeId,
    pub target: NodeId,
}

/// An operation that history records as begun but not finished.
#[derive(Debug, Clone, Copy)]
pub struct PendingAction<'d> {
    /// The name of the task as it was recorded.
    pub task: &'d str,
    /// Milliseconds; 0 if it does not recur.
    pub interval_ms: u64,
    pub node: NodeId,
}

#[derive(Debug, Clone)]
pub struct Resource<'d> {
    /// Full id: the configured id, with `:N` for what is (in) a clone instance.
    pub id: Box<str>,
    /// The id without instance number.
    pub base_id: Cow<'d, str>,
    /// Instance number of what is (in) a clone instance.
    pub instance: Option<u32>,
    /// Where its description is (XML, operations); shared among instances.
    pub definition: DefinitionId,
    pub variant: Variant,
    pub parent: Option<ResourceId>,
    /// Members, instances or parts in order; instances by number.
    pub children: Vec<ResourceId>,
    /// Resource whose start creates the place where this runs.
    pub launcher: Option<ResourceId>,
    /// Resources this one launches.
    pub launched: Vec<ResourceId>,
    /// Agent standard; empty for collectives.
    pub class: &'d str,
    /// Agent provider, if the standard has them.
    pub provider: Option<&'d str>,
    /// Agent name; empty for collectives.
    pub agent: &'d str,
    /// Meta-attributes in effect: its own, then those of its ancestors, then `rsc_defaults`.
    pub meta: Texts<'d>,
    pub flags: Flags,
    /// `priority` as configured.
    pub priority: Score,
    /// `resource-stickiness`: how much it prefers to stay where it is.
    pub stickiness: Score,
    /// `migration-threshold`; 0 means never.
    pub migration_threshold: Score,
    /// `failure-timeout` in ms; 0 none. Reset to 0 when it conflicts with on-fail=block.
    pub failure_timeout_ms: u64,
    /// `reconnect_interval` of a remote connection in ms.
    pub reconnect_interval_ms: u64,
    /// `multiple-active`: what is done when it runs on more nodes than it should.
    pub multiple_active: MultipleActive,
    /// `requires`: what the cluster needs before it starts the resource, such as quorum.
    pub requires: Requires,
    /// Utilization attributes of its own.
    pub utilization: Vec<(Cow<'d, str>, Cow<'d, str>)>,
    /// The current role, according to the history.
    pub current_role: Role,
    /// The role to which `target-role` or a failure limits it; `Unknown` if nothing does.
    pub next_role: Role,
    /// Nodes where history says it is active, in order of discovery.
    pub active_on: Vec<NodeId>,
    /// Nodes on which its state is known (no probe needed): bit per node id.
    pub known_on: NodeSet,
    /// Id under which history was matched when it differs from `id`.
    pub history_id: Option<Cow<'d, str>>,
    /// Pending operation of history.
    pub pending: Option<PendingAction<'d>>,
    /// Ends of a half-done migration.
    pub partial_migration: Option<Migration>,
    /// Sources that still have to be stopped (newest first).
    pub dangling_sources: Vec<NodeId>,
    /// Shutdown lock: node and time.
    pub lock: Option<(NodeId, i64)>,
    /// The nodes with the scores that they have before anything is placed.
    pub table: NodeTable,
    /// Location constraints given to it, newest first.
    pub locations: Vec<LocationId>,
    /// Colocations in which it is the dependent, sorted by the primary: higher priority, then
    /// bundle, clone, group, primitive, then id.
    pub this_with: SmallVec<[ColocationId; 4]>,
    /// Colocations in which it is the primary, sorted by the dependent in the same way.
    pub with_this: SmallVec<[ColocationId; 4]>,
    /// Ticket dependencies, newest first.
    pub tickets: Vec<TicketDependency<'d>>,
    /// For the connection of a bundle whose `addr` is `#uname`: substitute when known.
    pub address_from_host: bool,
}

impl<'d> Resource<'d> {
    pub fn is_primitive(&self) -> bool {
        matches!(self.variant, Variant::Primitive)
    }

    pub fn is_group(&self) -> bool {
        matches!(self.variant, Variant::Group(_))
    }

    pub fn is_clone(&self) -> bool {
        matches!(self.variant, Variant::Clone(_))
    }

    pub fn is_bundle(&self) -> bool {
        matches!(self.variant, Variant::Bundle(_))
    }

    /// Clone parameters, if it is one.
    pub fn as_clone(&self) -> Option<&CloneVariant> {
        match &self.variant {
            Variant::Clone(c) => Some(c),
            _ => None,
        }
    }

    /// Clone parameters, if it is one, for changing them.
    pub(super) fn as_clone_mut(&mut self) -> Option<&mut CloneVariant> {
        match &mut self.variant {
            Variant::Clone(c) => Some(c),
            _ => None,
        }
    }

    /// Bundle parameters, if it is one.
    pub fn as_bundle(&self) -> Option<&BundleVariant> {
        match &self.variant {
            Variant::Bundle(b) => Some(b),
            _ => None,
        }
    }

    /// Group parameters, if it is one.
    pub fn as_group(&self) -> Option<GroupVariant> {
        match &self.variant {
            Variant::Group(g) => Some(*g),
            _ => None,
        }
    }

    /// Rank of the variant: primitive 1 < group 2 < clone 3 < bundle 4.
    pub fn variant_rank(&self) -> u8 {
        match self.variant {
            Variant::Primitive => 1,
            Variant::Group(_) => 2,
            Variant::Clone(_) => 3,
            Variant::Bundle(_) => 4,
        }
    }

    /// A meta-attribute in effect.
    pub fn meta(&self, name: &str) -> Option<&str> {
        self.meta.get(name).map(|v| &**v)
    }

    /// The id shown and matched in history: history id or own id.
    pub fn history_name(&self) -> &str {
        self.history_id.as_deref().unwrap_or(&self.id)
    }

    /// The id shown to people: instances of anonymous clones without their number.
    pub fn printable_id(&self) -> &str {
        if self.flags.unique { &self.id } else { &self.base_id }
    }
}

/// A set of nodes, one bit each.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeSet(fixedbitset::FixedBitSet);

impl NodeSet {
    pub fn insert(&mut self, node: NodeId) {
        self.0.grow_and_insert(node.index());
    }

    /// Is the node in?
    pub fn contains(&self, node: NodeId) -> bool {
        self.0.contains(node.index())
    }

    /// Is no node in?
    pub fn is_empty(&self) -> bool {
        self.0.is_clear()
    }
}

/// An operation (`op` element) as configured.
#[derive(Debug, Clone, Copy)]
pub struct OperationDefinition<'d> {
    pub element: Element<'d>,
    pub name: &'d str,
    /// `interval` in ms; 0 when absent or invalid.
    pub interval_ms: u64,
    /// XML attribute `enabled` is not false.
    pub enabled: bool,
}

/// The description of a resource as configured; instances of a clone share one.
#[derive(Debug, Clone)]
pub struct Definition<'d> {
    /// The resource's element (for a removed resource its `lrm_resource`).
    pub element: Element<'d>,
    /// The template it is expanded from.
    pub template: Option<Element<'d>>,
    /// First the operations of the primitive itself, then those of its template that have another
    /// name or role.
    pub operations: Vec<OperationDefinition<'d>>,
    /// Instance attributes, if no rule makes them depend on node or time (ancestors included).
    pub plain_parameters: Option<NameValues<'d>>,
}
