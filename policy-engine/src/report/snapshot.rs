//! The status of nodes and resources as data, from which XML and JSON are made.

use super::status::{active_any, disabled, displayable_role, node_health};
use crate::cluster::Cluster;
use crate::cluster::node::NodeKind;
use crate::cluster::resource::Variant;
use crate::model::ids::{NodeId, ResourceId};
use cib_model::settings::MetaAttribute;
use serde::Serialize;

/// The status of all nodes and resources.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Snapshot {
    /// The status of each node, in display order.
    pub nodes: Vec<NodeStatus>,
    /// The status of each top-level resource, in display order.
    pub resources: Vec<ResourceStatus>,
}

/// The status of one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NodeStatus {
    /// The node's name (`uname`).
    pub name: String,
    /// Id of the node in the CIB.
    pub id: String,
    /// Whether the node is an online member of the cluster.
    pub online: bool,
    /// Whether the node is in standby and may not run resources.
    pub standby: bool,
    /// Whether the node is in standby because an operation with `on-fail=standby` failed.
    pub standby_onfail: bool,
    /// Whether the node is in maintenance mode, so that its resources are not managed.
    pub maintenance: bool,
    /// Whether the node is still joining the cluster.
    pub pending: bool,
    /// Whether the node is unclean and must be fenced before its resources can run elsewhere.
    pub unclean: bool,
    /// The node's health: `green`, `yellow` or `red`.
    pub health: &'static str,
    /// Feature set; only for cluster nodes that are online.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub feature_set: Option<String>,
    /// Whether the node has requested shutdown.
    pub shutdown: bool,
    /// Whether the controller expects the node to be a member.
    pub expected_up: bool,
    /// Whether the node is the designated controller (DC).
    pub is_dc: bool,
    /// The number of resources active on the node.
    pub resources_running: usize,
    /// The node type: `member` or `remote`.
    #[serde(rename = "type")]
    pub kind: &'static str,
    /// The ids of the resources active on the node, as shown in XML output.
    #[serde(skip)]
    pub running: Vec<String>,
    /// For a guest node: id of the resource that launches it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id_as_resource: Option<String>,
}

/// Properties of resources of all kinds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ResourceFacts {
    /// The resource id, including any clone instance number.
    pub id: String,
    /// Whether the resource is in maintenance mode, so that it is neither managed nor monitored.
    pub maintenance: bool,
    /// Whether the cluster manages (starts, stops and monitors) the resource.
    pub managed: bool,
    /// Whether `target-role` keeps the resource stopped or unpromoted.
    pub disabled: bool,
    /// Whether the resource has failed and has not been recovered yet.
    pub failed: bool,
    /// Whether a failure of the resource is ignored because of `on-fail=ignore`.
    pub failure_ignored: bool,
    /// `target-role` as configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_role: Option<String>,
}

/// A resource of any kind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "variant", rename_all = "lowercase")]
pub enum ResourceStatus {
    /// A single resource with an agent.
    Primitive(PrimitiveStatus),
    /// Resources that run on the same node in a fixed order.
    Group {
        /// Properties of the group.
        #[serde(flatten)]
        facts: ResourceFacts,
        /// The members, in the order in which they start.
        members: Vec<ResourceStatus>,
    },
    /// Instances of a primitive or group.
    Clone {
        /// Properties of the clone.
        #[serde(flatten)]
        facts: ResourceFacts,
        /// Instances can be promoted (`promotable`).
        multi_state: bool,
        /// Each instance is different from the others (`globally-unique`).
        unique: bool,
        /// Instances, by number.
        instances: Vec<ResourceStatus>,
    },
    /// Containers, with a resource inside if one is configured.
    Bundle {
        /// Properties of the bundle.
        #[serde(flatten)]
        facts: ResourceFacts,
        /// `docker` or `podman`.
        #[serde(rename = "type")]
        kind: &'static str,
        /// Name of the container image.
        image: String,
        /// Several replicas may run on one host.
        unique: bool,
        /// The components of each replica: IP address, bundled resource, container and remote connection.
        replicas: Vec<Vec<ResourceStatus>>,
    },
}

/// A primitive, or one instance of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PrimitiveStatus {
    /// Properties that all resources have.
    #[serde(flatten)]
    pub facts: ResourceFacts,
    /// Id as listings show it: without number for instances of anonymous clones.
    #[serde(skip)]
    pub shown_id: String,
    /// The resource agent, as `class[:provider]:type`.
    pub resource_agent: String,
    /// Name of the present role.
    pub role: &'static str,
    /// Whether the primitive is active on at least one node.
    pub active: bool,
    /// Whether the primitive has been removed from the configuration (orphaned).
    pub removed: bool,
    /// Whether all actions on the primitive are blocked until an administrator intervenes.
    pub blocked: bool,
    /// The nodes on which the primitive is active, as name, id and whether the node is online.
    pub nodes: Vec<(String, String, bool)>,
    /// The pending operation, such as `Starting`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending: Option<&'static str>,
    /// The node that the primitive is locked to by `shutdown-lock`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locked_to: Option<String>,
    /// `description` of the element.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
}

impl Snapshot {
    /// Takes a snapshot of a cluster. With `pending`, pending operations are included.
    pub(crate) fn of(cluster: &Cluster<'_>, pending: bool) -> Snapshot {
        Snapshot {
            nodes: cluster.node_order.iter().map(|n| node(cluster, *n)).collect(),
            resources: cluster
                .order
                .iter()
                .filter(|r| !cluster.resource(**r).flags.removed || active_any(cluster, **r))
                .filter_map(|r| resource(cluster, *r, pending))
                .collect(),
        }
    }
}

/// Every primitive in a resource.
pub fn leaves(status: &ResourceStatus) -> Vec<&PrimitiveStatus> {
    match status {
        ResourceStatus::Primitive(primitive) => vec![primitive],
        ResourceStatus::Group { members, .. } => members.iter().flat_map(leaves).collect(),
        ResourceStatus::Clone { instances, .. } => instances.iter().flat_map(leaves).collect(),
        ResourceStatus::Bundle { replicas, .. } => {
            replicas.iter().flatten().flat_map(leaves).collect()
        }
    }
}

impl ResourceStatus {
    /// Removes resource descriptions, except for resources that are active on several nodes.
    pub fn leave_out_descriptions(&mut self) {
        match self {
            ResourceStatus::Primitive(primitive) => {
                primitive.description =
                    primitive.description.take().filter(|_| primitive.nodes.len() > 1);
            }
            ResourceStatus::Group { members: parts, .. }
            | ResourceStatus::Clone { instances: parts, .. } => {
                parts.iter_mut().for_each(ResourceStatus::leave_out_descriptions);
            }
            ResourceStatus::Bundle { replicas, .. } => {
                replicas.iter_mut().flatten().for_each(ResourceStatus::leave_out_descriptions);
            }
        }
    }
}

fn node(cluster: &Cluster<'_>, id: NodeId) -> NodeStatus {
    let n = cluster.node(id);
    let guest = cluster.is_guest(id);
    let launcher = n.connection.filter(|_| guest).and_then(|c| cluster.resource(c).launcher);
    let known = n.online && n.expected_up && n.kind == NodeKind::Cluster;
    NodeStatus {
        name: n.name.to_string(),
        id: n.id.to_string(),
        online: n.online,
        standby: n.standby,
        standby_onfail: n.standby_on_fail,
        maintenance: n.maintenance,
        pending: n.pending,
        unclean: n.unclean,
        health: match node_health(cluster, id) {
            h if h < 0 => "red",
            0 => "yellow",
            _ => "green",
        },
        feature_set: known
            .then(|| n.attributes.get("#feature-set").map_or("<3.15.1", |v| v).to_owned()),
        shutdown: n.shutdown,
        expected_up: n.expected_up,
        is_dc: n.is_dc,
        resources_running: n.active.len(),
        running: n.active.iter().map(|r| cluster.resource(*r).id.to_string()).collect(),
        kind: if n.kind == NodeKind::Cluster { "member" } else { "remote" },
        id_as_resource: launcher.map(|l| cluster.resource(l).id.to_string()),
    }
}

fn facts(cluster: &Cluster<'_>, r: ResourceId) -> ResourceFacts {
    let res = cluster.resource(r);
    ResourceFacts {
        id: res.id.to_string(),
        maintenance: res.flags.maintenance,
        managed: res.flags.managed,
        disabled: disabled(cluster, r),
        failed: res.flags.failed,
        failure_ignored: res.flags.ignoring_failures,
        target_role: res.meta(MetaAttribute::TargetRole).map(str::to_owned),
    }
}

fn resource(cluster: &Cluster<'_>, r: ResourceId, pending: bool) -> Option<ResourceStatus> {
    let res = cluster.resource(r);
    let all = |ids: &[ResourceId]| -> Vec<ResourceStatus> {
        let listed = ids.iter().filter(|id| !cluster.filtered.unlisted.contains(*id));
        listed.filter_map(|c| resource(cluster, *c, pending)).collect()
    };
    Some(match &res.variant {
        Variant::Primitive => {
            let internal =
                res.meta(MetaAttribute::InternalRsc).and_then(cib_model::scalar::parse_boolean);
            if internal == Some(true) && cluster.bundle_of(r).is_none() {
                return None;
            }
            ResourceStatus::Primitive(primitive(cluster, r, pending))
        }
        Variant::Group(_) => {
            ResourceStatus::Group { facts: facts(cluster, r), members: all(&res.children) }
        }
        Variant::Clone(_) => {
            let mut instances = res.children.clone();
            instances.sort_by_key(|i| cluster.resource(*i).instance);
            ResourceStatus::Clone {
                facts: facts(cluster, r),
                multi_state: res.flags.promotable,
                unique: res.flags.unique,
                instances: all(&instances),
            }
        }
        Variant::Bundle(b) => ResourceStatus::Bundle {
            facts: facts(cluster, r),
            kind: b.agent.name(),
            image: b.image.clone(),
            unique: res.flags.unique,
            replicas: b
                .replicas
                .iter()
                .map(|replica| all(&replica.parts().collect::<Vec<_>>()))
                .collect(),
        },
    })
}

fn primitive(cluster: &Cluster<'_>, r: ResourceId, pending: bool) -> PrimitiveStatus {
    let res = cluster.resource(r);
    let word = super::status::pending_word(cluster, r).filter(|_| pending);
    let monitoring = res.pending.is_some_and(|p| p.task == "monitor" && p.interval_ms > 0);
    let node = |n: NodeId| cluster.node(n).name.to_string();
    PrimitiveStatus {
        facts: facts(cluster, r),
        shown_id: res.printable_id().to_owned(),
        resource_agent: super::status::agent_text(cluster, r),
        role: word.unwrap_or(displayable_role(cluster, r).name()),
        active: active_any(cluster, r),
        removed: res.flags.removed,
        blocked: res.flags.blocked,
        nodes: res
            .active_on
            .iter()
            .map(|n| {
                let n = cluster.node(*n);
                (n.name.to_string(), n.id.to_string(), n.online)
            })
            .collect(),
        pending: word.or((pending && monitoring).then_some("Monitoring")),
        locked_to: res.lock.map(|l| node(l.0)),
        description: super::status::description(cluster, r).map(str::to_owned),
    }
}
