//! The scheduler's view of a node and its state.

use crate::model::ids::ResourceId;
use crate::model::table::ProbeMode;
use cib_model::Score;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Whether a node is a full cluster node or a Pacemaker Remote node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeKind {
    /// A full cluster node, which runs the whole cluster stack.
    Cluster,
    /// A Pacemaker Remote node. Its connection resource determines whether it is a remote, guest or bundle node.
    Remote,
}

/// A node and its state.
#[derive(Debug, Clone)]
pub(crate) struct Node<'d> {
    /// `id` in the configuration; for Pacemaker Remote nodes the connection's name.
    pub id: Cow<'d, str>,
    /// The node's name (`uname`).
    pub name: Cow<'d, str>,
    pub kind: NodeKind,
    /// The base score that every resource initially has on this node.
    pub score: Score,
    /// The node's default resource discovery mode; `Never` for bundle nodes.
    pub probe: ProbeMode,
    /// Permanent and transient attributes, also those that start with `#` (`#uname`, `#kind`, ...),
    /// which the scheduler sets for rules.
    pub attributes: BTreeMap<Cow<'d, str>, Cow<'d, str>>,
    /// Utilization attributes as configured.
    pub utilization: BTreeMap<Cow<'d, str>, Cow<'d, str>>,
    /// The node's utilization attributes parsed as numbers, clamped to 32 bits.
    pub capacity: BTreeMap<Cow<'d, str>, i32>,
    /// Whether the node's membership state allows it to run resources.
    pub online: bool,
    /// Whether the node is pending: it is in the cluster membership but has not finished joining.
    pub pending: bool,
    /// Whether the node is unclean: its resources' state is unknown until it is fenced.
    pub unclean: bool,
    /// Whether the node has a `node_state` entry in the CIB. Cleared for a remote node that loses its connection while
    /// resources are active on it; such a node is not fenced if its connection can be assigned to another cluster node.
    pub seen: bool,
    pub shutdown: bool,
    /// Whether the controller expects the node to be up (`expected="member"`).
    pub expected_up: bool,
    /// Whether the node is in standby, because of its `standby` attribute or a failed operation with `on-fail=standby`.
    pub standby: bool,
    /// Standby comes from an operation's `on-fail="standby"`.
    pub standby_on_fail: bool,
    /// Whether the node is in maintenance mode, so that its resources are not managed.
    pub maintenance: bool,
    /// For a remote node, whether its `node_state` records that it was in maintenance mode.
    pub was_in_maintenance: bool,
    /// Whether this Pacemaker Remote node must be recovered: a guest node by restarting its VM or container, a remote
    /// node by fencing.
    pub remote_reset: bool,
    /// A remote node that has been fenced since it was last connected (`node_fenced`).
    pub remote_fenced: bool,
    /// Whether resources may be probed on this node (`resource-discovery-enabled`).
    pub probes_allowed: bool,
    /// Whether the node's resource history has been read.
    pub unpacked: bool,
    /// This node is the designated controller.
    pub is_dc: bool,
    /// Connection resource, for Pacemaker Remote nodes.
    pub connection: Option<ResourceId>,
    /// The primitives active on this node, in the order in which they were found in the history.
    pub active: Vec<ResourceId>,
    /// Sum of the priorities of the resources active here, for `priority-fencing-delay`.
    pub priority: i32,
    /// Feature set the node's state reports, for listings.
    pub feature_set: Option<&'d str>,
}

impl<'d> Node<'d> {
    /// A node that is offline and clean, with only `#kind` among its attributes.
    pub fn new(id: Cow<'d, str>, name: Cow<'d, str>, kind: NodeKind, score: Score) -> Node<'d> {
        let word = if kind == NodeKind::Cluster { "cluster" } else { "remote" };
        Node {
            id,
            name,
            kind,
            score,
            probe: ProbeMode::Always,
            attributes: BTreeMap::from([(Cow::from("#kind"), Cow::from(word))]),
            utilization: BTreeMap::new(),
            capacity: BTreeMap::new(),
            online: false,
            pending: false,
            unclean: false,
            seen: false,
            shutdown: false,
            expected_up: false,
            standby: false,
            standby_on_fail: false,
            maintenance: false,
            was_in_maintenance: false,
            remote_reset: false,
            remote_fenced: false,
            probes_allowed: true,
            unpacked: false,
            is_dc: false,
            connection: None,
            active: Vec::new(),
            priority: 0,
            feature_set: None,
        }
    }

    pub(super) fn presence(&self) -> Presence {
        let Node { online, unclean, shutdown, remote_reset, .. } = *self;
        Presence {
            online,
            unclean,
            shutdown,
            remote_reset,
            closed: self.standby || self.maintenance,
        }
    }

    /// Whether this is a Pacemaker Remote node (remote, guest or bundle node), which is defined by a connection
    /// resource.
    pub fn is_pacemaker_remote(&self) -> bool {
        self.kind == NodeKind::Remote
    }
}

/// A node's availability (online, unclean and so on) at one scheduler stage. The fields have the same meaning as in
/// [`Node`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Presence {
    pub online: bool,
    pub unclean: bool,
    pub shutdown: bool,
    pub remote_reset: bool,
    /// In standby or in maintenance.
    closed: bool,
}

impl Presence {
    /// Whether the node is online and not unclean.
    pub fn is_sound(self) -> bool {
        self.online && !self.unclean
    }

    /// Whether the node is online, not unclean and not shutting down.
    pub fn stays(self) -> bool {
        self.is_sound() && !self.shutdown
    }

    /// Whether resources may be placed on the node.
    pub fn available(self) -> bool {
        self.online & !(self.shutdown | self.unclean | self.closed)
    }
}
