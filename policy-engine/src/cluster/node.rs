//! What is known of a node.

use crate::model::ids::ResourceId;
use crate::model::table::ProbeMode;
use cib_model::Score;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// How a node takes part in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeKind {
    /// Is a member of the cluster and runs the whole stack.
    Cluster,
    /// Pacemaker Remote: a remote, guest or bundle node; which one follows from its connection.
    Remote,
}

/// A node and its state.
#[derive(Debug, Clone)]
pub struct Node<'d> {
    /// `id` in the configuration; for Pacemaker Remote nodes the connection's name.
    pub id: Cow<'d, str>,
    /// `uname`.
    pub name: Cow<'d, str>,
    pub kind: NodeKind,
    /// Base score: the score with which an entry for this node starts in a resource's node table.
    pub score: Score,
    /// Base probe mode: `Never` for bundle nodes.
    pub probe: ProbeMode,
    /// Permanent and transient attributes, also those that start with `#` (`#uname`, `#kind`, ...),
    /// which the scheduler sets for rules.
    pub attributes: BTreeMap<Cow<'d, str>, Cow<'d, str>>,
    /// Utilization attributes as configured.
    pub utilization: BTreeMap<Cow<'d, str>, Cow<'d, str>>,
    /// The same as numbers, clamped to 32 bits.
    pub capacity: BTreeMap<Cow<'d, str>, i32>,
    /// Whether the node's membership state allows it to run resources.
    pub online: bool,
    /// Joining: membership seen, not yet a full member.
    pub pending: bool,
    /// Whether the node is unclean: its resources' state is unknown until it is fenced.
    pub unclean: bool,
    /// A state entry was read. Taken back for a remote node whose connection is lost while
    /// resources are active on it: it is clean again, and not fenced, if the connection is assigned
    /// to another node.
    pub seen: bool,
    pub shutdown: bool,
    /// The controller expects it to be up (`expected="member"`).
    pub expected_up: bool,
    /// In standby (by attribute, or by a failure: `standby_on_fail`).
    pub standby: bool,
    /// Standby comes from an operation's `on-fail="standby"`.
    pub standby_on_fail: bool,
    /// Whether the node is in maintenance mode, so that its resources are not managed.
    pub maintenance: bool,
    /// Its `node_state` records that it was in maintenance (remote nodes).
    pub was_in_maintenance: bool,
    /// A Pacemaker Remote node that has to be recovered: a guest node by a restart of its launcher,
    /// a remote node by fencing.
    pub remote_reset: bool,
    /// A remote node that has been fenced since it was last connected (`node_fenced`).
    pub remote_fenced: bool,
    /// Probes allowed (`resource-discovery-enabled`).
    pub probes_allowed: bool,
    /// The history of its resources was read.
    pub unpacked: bool,
    /// This node is the designated controller.
    pub is_dc: bool,
    /// Connection resource, for Pacemaker Remote nodes.
    pub connection: Option<ResourceId>,
    /// Primitives active here, in order of discovery.
    pub active: Vec<ResourceId>,
    /// Sum of the priorities of the resources active here, for `priority-fencing-delay`.
    pub priority: i32,
    /// Feature set the node's state reports, for listings.
    pub feature_set: Option<&'d str>,
    /// Worst value among the health attributes, for listings: −1 red, 0 yellow, 1 green.
    pub health: i32,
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
            health: 1,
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

    /// Takes part through Pacemaker Remote: it exists because of a connection resource.
    pub fn is_pacemaker_remote(&self) -> bool {
        self.kind == NodeKind::Remote
    }
}

/// Whether a node can be used, as one stage sees it. The fields are those of [`Node`].
#[derive(Debug, Clone, Copy)]
pub struct Presence {
    pub online: bool,
    pub unclean: bool,
    pub shutdown: bool,
    pub remote_reset: bool,
    /// In standby or in maintenance.
    closed: bool,
}

impl Presence {
    /// Online and clean.
    pub fn is_sound(self) -> bool {
        self.online && !self.unclean
    }

    /// Online, clean and not shutting down.
    pub fn stays(self) -> bool {
        self.is_sound() && !self.shutdown
    }

    /// May resources be placed here?
    pub fn available(self) -> bool {
        self.online & !(self.shutdown | self.unclean | self.closed)
    }
}
