//! The scheduler's record of a resource: a primitive, group, clone or bundle.

use crate::model::ids::{ColocationId, DefinitionId, LocationId, NodeId, ResourceId, TicketId};
use crate::model::role::Role;
use crate::model::table::NodeTable;
use crate::model::texts::Texts;
use cib_model::nvpair::NameValues;
use cib_model::settings::MetaAttribute;
use cib_model::{Element, Score};
use smallvec::SmallVec;
use std::borrow::Cow;

/// The type of a resource (primitive, group, clone or bundle), with its type-specific settings.
#[derive(Debug, Clone)]
pub(crate) enum Variant {
    /// A single resource with an agent.
    Primitive,
    /// Resources that start in order and run on one node.
    Group(GroupVariant),
    /// Several instances of one resource.
    Clone(CloneVariant),
    /// Replicas of a container, with an address and a resource inside each.
    Bundle(Box<BundleVariant>),
}

/// The deprecated group options `ordered` and `collocated`. Both are normally true.
#[derive(Debug, Clone, Copy)]
pub(crate) struct GroupVariant {
    /// Whether the group's members start in sequence.
    pub ordered: bool,
    /// Whether the group's members must run on the same node.
    pub colocated: bool,
}

/// Parameters of a clone.
#[derive(Debug, Clone)]
pub(crate) struct CloneVariant {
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
    /// The definition of the cloned `primitive` or `group`, from which instances are created.
    pub child: DefinitionId,
    /// Number of the next instance to be created.
    pub next_instance: u32,
}

/// One replica of a bundle.
#[derive(Debug, Clone)]
pub(crate) struct Replica {
    /// The replica's index within the bundle, starting at 0.
    pub offset: u32,
    /// The primitive that starts and stops the container.
    pub container: ResourceId,
    /// The replica's IP address resource, if the bundle has an IP address range.
    pub ip: Option<ResourceId>,
    /// The replica's Pacemaker Remote connection resource, if the bundle contains a primitive.
    pub connection: Option<ResourceId>,
    /// The replica's instance of the bundled primitive, if the bundle contains one.
    pub child: Option<ResourceId>,
    /// The replica's bundle node, if the bundle contains a primitive.
    pub node: Option<NodeId>,
    /// Address of this replica, if addresses are used.
    pub address: Option<String>,
}

impl Replica {
    /// The resources that make up the replica, in display order.
    pub fn parts(&self) -> impl Iterator<Item = ResourceId> + use<> {
        [self.ip, self.child, Some(self.container), self.connection].into_iter().flatten()
    }
}

/// The tool that runs the containers of a bundle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ContainerAgent {
    /// Docker. Container resources have ids such as `web-docker-0`.
    Docker,
    /// Podman. Container resources have ids such as `web-podman-0`.
    Podman,
}

impl ContainerAgent {
    /// The container runtime's name as used in resource ids: `docker` or `podman`.
    pub fn name(self) -> &'static str {
        match self {
            ContainerAgent::Docker => "docker",
            ContainerAgent::Podman => "podman",
        }
    }
}

/// Parameters of a bundle and its parts.
#[derive(Debug, Clone)]
pub(crate) struct BundleVariant {
    /// The tool that runs the containers.
    pub agent: ContainerAgent,
    /// The container image name, for status output.
    pub image: String,
    /// The total number of replicas (containers) in the bundle.
    pub replicas_max: u32,
    /// The maximum number of replicas on one host.
    pub replicas_per_host: u32,
    /// The bundle's replicas, each with its container and related resources.
    pub replicas: Vec<Replica>,
    /// The implicit clone of the bundled primitive, if the bundle contains one.
    pub inner: Option<ResourceId>,
}

/// `multiple-active`: what is done with a resource that runs on too many nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum MultipleActive {
    /// Leave all instances running, and block further actions.
    Block,
    /// Stop the resource on all nodes and leave it stopped.
    StopOnly,
    /// Stop the resource on all nodes, then start it on one.
    #[default]
    StopStart,
    /// Stop all instances except the one on the assigned node.
    StopUnexpected,
}

/// What a start or promotion needs (meta-attribute `requires`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Requires {
    /// Whether the resource may start only in a partition with quorum.
    pub quorum: bool,
    /// Whether the resource may start only after lost nodes have been fenced.
    pub fencing: bool,
    /// Whether the resource may start only on a node that has been unfenced.
    pub unfencing: bool,
}

/// The boolean properties of a resource, from its configuration and operation history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Flags {
    /// Whether the cluster manages the resource.
    pub managed: bool,
    /// Whether all actions are blocked until an administrator intervenes, for example after a failed stop with
    /// `on-fail=block`.
    pub blocked: bool,
    pub maintenance: bool,
    /// Whether the resource has failed and needs recovery.
    pub failed: bool,
    /// Whether recovery from a failure requires stopping the resource.
    pub stop_if_failed: bool,
    /// Whether a failure of the resource is being ignored because of `on-fail="ignore"`.
    pub ignoring_failures: bool,
    /// Whether the resource is orphaned: it has history but is not configured, or is an instance beyond `clone-max`.
    pub removed: bool,
    /// Whether this is the orphaned connection of a guest node: it was removed from the configuration, and its history
    /// names a container resource.
    pub removed_launched: bool,
    /// Whether the resource is globally unique, that is, not an instance of an anonymous clone.
    pub unique: bool,
    /// Whether the resource is a promotable clone or part of one.
    pub promotable: bool,
    /// The `critical` meta-attribute: the default `influence` of colocations in which this resource is the dependent.
    pub critical: bool,
    pub notify: bool,
    pub migratable: bool,
    /// Whether the resource is a fence device (agent class `stonith`).
    pub fence_device: bool,
    /// Connection of a Pacemaker Remote node (`ocf:pacemaker:remote`).
    pub remote_connection: bool,
    /// Whether the resource may run and be probed only on nodes selected by a constraint with
    /// `resource-discovery=exclusive`.
    pub exclusive_discovery: bool,
    /// Whether the history shows a pending start of the resource, or its agent has changed.
    pub start_pending: bool,
    /// Whether the resource is part of a bundle.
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

/// A resource's dependency on a ticket, from an `rsc_ticket` constraint.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TicketDependency<'d> {
    /// Id of the constraint, if it has one.
    pub constraint: Option<&'d str>,
    pub ticket: TicketId,
    /// The resource role that depends on the ticket; `Unknown` for all roles.
    pub role: Role,
}

/// The source and target nodes of a live migration.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Migration {
    pub source: NodeId,
    pub target: NodeId,
}

/// An operation that history records as begun but not finished.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PendingAction<'d> {
    /// The name of the task as it was recorded.
    pub task: &'d str,
    /// The operation's interval in milliseconds; 0 if it is not recurring.
    pub interval_ms: u64,
    pub node: NodeId,
}

#[derive(Debug, Clone)]
pub(crate) struct Resource<'d> {
    /// The full resource id: the configured id, followed by `:N` for a clone instance or a member of one.
    pub id: Box<str>,
    /// The id without instance number.
    pub base_id: Cow<'d, str>,
    /// The instance number, if the resource is a clone instance or a member of one.
    pub instance: Option<u32>,
    /// The resource's configured definition (XML and operations), which all instances of a clone share.
    pub definition: DefinitionId,
    pub variant: Variant,
    pub parent: Option<ResourceId>,
    /// The members of a group in order, the instances of a clone by number, or the components of a bundle.
    pub children: Vec<ResourceId>,
    /// The container resource, such as a VM, that this resource runs inside.
    pub launcher: Option<ResourceId>,
    /// The resources that run inside this container resource.
    pub launched: Vec<ResourceId>,
    /// The resource agent's standard; empty for groups, clones and bundles.
    pub class: &'d str,
    /// Agent provider, if the standard has them.
    pub provider: Option<&'d str>,
    /// The resource agent's name; empty for groups, clones and bundles.
    pub agent: &'d str,
    /// Meta-attributes in effect: its own, then those of its ancestors, then `rsc_defaults`.
    pub meta: Texts<'d>,
    pub flags: Flags,
    /// `priority` as configured.
    pub priority: Score,
    /// `resource-stickiness`: the score with which the resource prefers to stay on its current node.
    pub stickiness: Score,
    /// `migration-threshold`: the number of failures that bans the resource from a node; 0 disables the limit.
    pub migration_threshold: Score,
    /// `failure-timeout` in milliseconds; 0 if failures never expire. Reset to 0 after a failure with `on-fail=block`.
    pub failure_timeout_ms: u64,
    /// `reconnect_interval` of a remote connection in ms.
    pub reconnect_interval_ms: u64,
    /// `multiple-active`: the recovery policy when the resource is active on more nodes than allowed.
    pub multiple_active: MultipleActive,
    /// `requires`: what the cluster needs before it starts the resource, such as quorum.
    pub requires: Requires,
    /// The utilization attributes configured on the resource itself.
    pub utilization: Vec<(Cow<'d, str>, Cow<'d, str>)>,
    /// The current role, according to the history.
    pub current_role: Role,
    /// The role that `target-role` or a failure limits the resource to; `Unknown` if there is no limit.
    pub next_role: Role,
    /// The nodes on which the history shows the resource as active, in the order in which they were found.
    pub active_on: Vec<NodeId>,
    /// The nodes on which the resource's state is known, so that no probe is needed.
    pub known_on: NodeSet,
    /// The resource's id in the operation history, if it differs from `id`.
    pub history_id: Option<Cow<'d, str>>,
    /// The resource's operation that the history records as pending, if any.
    pub pending: Option<PendingAction<'d>>,
    /// The source and target nodes of a partially completed live migration, if any.
    pub partial_migration: Option<Migration>,
    /// The source nodes of dangling live migrations, on which the resource must still be stopped; newest first.
    pub dangling_sources: Vec<NodeId>,
    /// The node that `shutdown-lock` locks the resource to, and the time of locking.
    pub lock: Option<(NodeId, i64)>,
    /// The resource's allowed nodes, with their scores before placement begins.
    pub table: NodeTable,
    /// The location constraints that apply to the resource, most recently added first.
    pub locations: Vec<LocationId>,
    /// The colocations in which this resource is the dependent, sorted by the primary's priority (highest first), type
    /// (bundle, clone, group, primitive) and id.
    pub this_with: SmallVec<ColocationId, 4>,
    /// The colocations in which this resource is the primary, sorted by the dependent's priority (highest first), type
    /// (bundle, clone, group, primitive) and id.
    pub with_this: SmallVec<ColocationId, 4>,
    /// Ticket dependencies, newest first.
    pub tickets: Vec<TicketDependency<'d>>,
    /// Whether this is a bundle connection whose `addr` parameter is `#uname`, to be replaced by the name of the
    /// container's host once that is known.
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

    /// The clone-specific settings; `None` if the resource is not a clone.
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

    /// The bundle-specific settings; `None` if the resource is not a bundle.
    pub fn as_bundle(&self) -> Option<&BundleVariant> {
        match &self.variant {
            Variant::Bundle(b) => Some(b),
            _ => None,
        }
    }

    /// The group-specific settings; `None` if the resource is not a group.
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

    /// The effective value of one of the resource's meta-attributes.
    pub fn meta(&self, key: MetaAttribute) -> Option<&str> {
        self.meta.get(key.name()).map(|v| &**v)
    }

    /// The resource's id in the operation history: `history_id` if that is set, otherwise `id`.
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
pub(crate) struct NodeSet(fixedbitset::FixedBitSet);

impl NodeSet {
    pub fn insert(&mut self, node: NodeId) {
        self.0.grow_and_insert(node.index());
    }

    pub fn add_all(&mut self, other: &NodeSet) {
        self.0.union_with(&other.0);
    }

    /// Whether the set contains `node`.
    pub fn contains(&self, node: NodeId) -> bool {
        self.0.contains(node.index())
    }

    /// Whether the set contains no nodes.
    pub fn is_empty(&self) -> bool {
        self.0.is_clear()
    }
}

/// An operation (`op` element) as configured.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OperationDefinition<'d> {
    pub element: Element<'d>,
    pub name: &'d str,
    /// `interval` in ms; 0 when absent or invalid.
    pub interval_ms: u64,
    /// Whether the operation is enabled, that is, its `enabled` attribute is not false.
    pub enabled: bool,
}

/// The description of a resource as configured; instances of a clone share one.
#[derive(Debug, Clone)]
pub(crate) struct Definition<'d> {
    /// The resource's element (for a removed resource its `lrm_resource`).
    pub element: Element<'d>,
    /// The `template` element that the resource is based on, if any.
    pub template: Option<Element<'d>>,
    /// The resource's configured operations: first those of the primitive, then those inherited from its template that
    /// differ in name or role.
    pub operations: Vec<OperationDefinition<'d>>,
    /// The resource's parameters, including inherited ones; `None` if rules make them depend on the node or the time.
    pub plain_parameters: Option<NameValues<'d>>,
}
