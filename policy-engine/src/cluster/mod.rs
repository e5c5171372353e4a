//! The working model of one run: arenas of nodes, resources, constraints and actions.

pub mod constraint;
pub mod history;
pub mod input;
pub mod node;
mod node_index;
pub mod options;
pub mod resource;

use self::constraint::{Colocation, Deferred, Location, Ticket};
use self::node::Node;
use self::node_index::NodeIndex;
use self::options::Options;
use self::resource::{Definition, Resource, Variant};
use crate::model::action::Actions;
use crate::model::ids::{ColocationId, LocationId, NodeId, ResourceId, TicketId};
use crate::model::role::Role;
use crate::model::score_line::ScoreLine;
use crate::model::sweeps::Sweeps;
use crate::model::table::Entry;
use crate::model::trace::{Cause, Trace};
use cib_model::scalar::natural_cmp;
use cib_model::{DateTime, Document, Element, Score};
use foldhash::{HashMap, HashMapExt};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};

/// Severity of a message. The scheduler of a live cluster keeps inputs with errors, with warnings
/// and without either in separate series of files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Detail that helps to follow a decision.
    Info,
    /// Unusual but harmless.
    Notice,
    /// Warning about the configuration or the status.
    Warning,
    /// Error in the configuration or the status.
    Error,
}

/// A message for the log, or for the output of a check.
#[derive(Debug, Clone)]
pub struct Message {
    /// How serious it is.
    pub level: Level,
    /// Text without level or time.
    pub text: String,
}

/// A failed operation, as listed under "Failed Resource Actions".
#[derive(Debug, Clone, Copy)]
pub struct FailedOperation<'d> {
    /// The `lrm_rsc_op` that records it.
    pub element: Element<'d>,
    /// The node on which it failed.
    pub node: NodeId,
    /// The resource of which it is an operation.
    pub resource: ResourceId,
}

/// Caller's switches that reach the model.
#[derive(Debug, Clone, Copy, Default)]
pub struct Switches {
    /// Values of private parameters may be masked in the input, so a digest that differs only in
    /// these is no change.
    pub sanitized: bool,
    /// Collect score lines.
    pub scores: bool,
    /// Collect utilization lines.
    pub utilization: bool,
    /// Record score changes for explanations.
    pub trace: bool,
    /// Somebody looks at single actions once all is decided: none is kept as part of a
    /// [sweep](crate::model::sweeps).
    pub all_actions: bool,
}

/// The working model: what the stages have read from the CIB and decided.
#[derive(Debug)]
pub struct Cluster<'d> {
    /// The CIB that was given to the scheduler.
    pub document: &'d Document,
    /// Elements that the CIB only implies: connections of guest nodes, and the parts of bundles.
    pub generated: &'d Document,
    /// What the caller wants to be recorded or ignored.
    pub switches: Switches,
    /// The instant for which everything is evaluated: rules, timeouts, expiry.
    pub now: DateTime,
    /// The cluster options in effect.
    pub options: Options,
    /// This partition of the cluster has quorum.
    pub quorate: bool,
    /// Some resource requires or provides unfencing.
    pub unfencing: bool,
    /// A fence device (or watchdog) exists.
    pub fence_device_exists: bool,
    /// By [`NodeId`].
    pub nodes: Vec<Node<'d>>,
    /// Nodes in natural order of their names (`n2` before `n10`), the order in which all stages
    /// walk them.
    pub node_order: Vec<NodeId>,
    /// Nodes by id and name.
    node_index: NodeIndex,
    /// Some node was created for a connection resource.
    remote_nodes: bool,
    /// The designated controller, if listed.
    pub dc: Option<NodeId>,
    /// By [`ResourceId`].
    pub resources: Vec<Resource<'d>>,
    /// By [`DefinitionId`].
    pub definitions: Vec<Definition<'d>>,
    /// Top-level resources in scheduling order.
    pub order: Vec<ResourceId>,
    /// Template id to users, in unpack order.
    pub templates: BTreeMap<&'d str, Vec<Box<str>>>,
    /// Tag id to member ids.
    pub tags: BTreeMap<&'d str, Vec<&'d str>>,
    /// Tickets, in order of first mention.
    pub tickets: Vec<Ticket<'d>>,
    /// Ticket index by id.
    pub ticket_index: HashMap<&'d str, TicketId>,
    /// Location constraints in order of creation.
    pub locations: Vec<Location<'d>>,
    /// Colocations in order of creation.
    pub colocations: Vec<Colocation<'d>>,
    /// Deferred relations in order of creation.
    pub deferred: Vec<Deferred>,
    pub actions: Actions<'d>,
    /// Probes that are no actions of their own.
    pub sweeps: Sweeps,
    /// Pseudo-actions for notifications, by clone with `notify=true`.
    pub notifications: BTreeMap<ResourceId, crate::actions::notify::Notifications>,
    pub failed_operations: Vec<FailedOperation<'d>>,
    /// Checks of bundle connections' history that wait until placement tells the host's address.
    pub deferred_checks: Vec<DeferredCheck<'d>>,
    /// Score and utilization lines.
    pub score_lines: Vec<ScoreLine>,
    pub messages: Vec<Message>,
    /// What the simulator tells before the scores.
    pub remarks: Vec<String>,
    /// Why scores and actions changed; kept only for explanations.
    pub trace: Trace,
    /// The `rsc_defaults` element, if exactly one.
    pub resource_defaults: Option<Element<'d>>,
    /// The `op_defaults` element, if exactly one.
    pub operation_defaults: Option<Element<'d>>,
    /// Epoch at which the result may change by itself.
    pub recheck_by: Option<i64>,
    pub counts: Counts,
    /// What reading history leaves for later stages.
    pub history: crate::cluster::history::Memory,
    /// What actions of collectives amounted to last.
    pub effective: crate::ordering::Known,
    /// Values of colocation attributes as small numbers.
    pub attribute_classes: crate::placement::AttributeClasses,
    /// Indexes over the document and the resources.
    pub lookups: crate::cluster::input::Lookups<'d>,
    /// Some operation, or the operation defaults, have rules: what an operation is may change by
    /// itself.
    pub operation_rules: bool,
    /// What a filter makes of listings.
    pub filtered: Filtered,
}

/// What a filter makes of listings.
#[derive(Debug, Clone, Default)]
pub struct Filtered {
    /// Parts of listed resources that are left out themselves.
    pub unlisted: BTreeSet<ResourceId>,
    /// Resources that are listed even when they are not active.
    pub named: BTreeSet<ResourceId>,
}

/// Instance counts for the summary header.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Instances of primitives, without removed ones that do not run.
    pub instances: u32,
    /// Instances that `target-role` keeps from starting (or from promotion).
    pub disabled: u32,
    /// Instances with which nothing may be done, for example after a failed stop with
    /// `on-fail=block`.
    pub blocked: u32,
}

/// A history check put off until addresses of bundle connections are known.
#[derive(Debug, Clone, Copy)]
pub struct DeferredCheck<'d> {
    pub resource: ResourceId,
    /// The node whose history has the entry.
    pub node: NodeId,
    /// The `lrm_rsc_op` element.
    pub element: Element<'d>,
    /// Of an active resource (else: of a "last failure").
    pub active: bool,
}

/// Primitives of a resource: most are one themselves, or have a few.
pub type Leaves = SmallVec<[ResourceId; 6]>;

impl<'d> Cluster<'d> {
    /// A model without nodes and resources.
    pub fn new(
        document: &'d Document,
        generated: &'d Document,
        now: DateTime,
        switches: Switches,
    ) -> Cluster<'d> {
        Cluster {
            document,
            generated,
            switches,
            now,
            options: Options::default(),
            quorate: false,
            unfencing: false,
            fence_device_exists: false,
            nodes: Vec::new(),
            node_order: Vec::new(),
            node_index: NodeIndex::default(),
            remote_nodes: false,
            dc: None,
            resources: Vec::new(),
            definitions: Vec::new(),
            order: Vec::new(),
            templates: BTreeMap::new(),
            tags: BTreeMap::new(),
            tickets: Vec::new(),
            ticket_index: HashMap::new(),
            locations: Vec::new(),
            colocations: Vec::new(),
            deferred: Vec::new(),
            actions: Actions::default(),
            sweeps: Sweeps::default(),
            notifications: BTreeMap::new(),
            failed_operations: Vec::new(),
            deferred_checks: Vec::new(),
            score_lines: Vec::new(),
            messages: Vec::new(),
            remarks: Vec::new(),
            trace: Trace { enabled: switches.trace, ..Trace::default() },
            resource_defaults: None,
            operation_defaults: None,
            recheck_by: None,
            counts: Counts::default(),
            history: Default::default(),
            effective: Default::default(),
            attribute_classes: Default::default(),
            lookups: crate::cluster::input::Lookups::new(document, generated),
            operation_rules: false,
            filtered: Default::default(),
        }
    }

    pub fn node(&self, id: NodeId) -> &Node<'d> {
        &self.nodes[id.index()]
    }

    /// A node, for changing it.
    pub fn node_mut(&mut self, id: NodeId) -> &mut Node<'d> {
        &mut self.nodes[id.index()]
    }

    pub fn resource(&self, id: ResourceId) -> &Resource<'d> {
        &self.resources[id.index()]
    }

    /// A resource, for changing it.
    pub fn resource_mut(&mut self, id: ResourceId) -> &mut Resource<'d> {
        &mut self.resources[id.index()]
    }

    pub fn colocation(&self, id: ColocationId) -> &Colocation<'d> {
        &self.colocations[id.index()]
    }

    pub fn location(&self, id: LocationId) -> &Location<'d> {
        &self.locations[id.index()]
    }

    /// Epoch seconds of the evaluation time.
    pub fn now_epoch(&self) -> i64 {
        self.now.epoch()
    }

    /// Keeps a message for the caller, who may log it.
    pub fn message(&mut self, level: Level, text: impl Into<String>) {
        self.messages.push(Message { level, text: text.into() });
    }

    /// Asks for a new calculation at this time (epoch seconds). The earliest future time counts.
    pub fn recheck(&mut self, epoch: i64) {
        if epoch > self.now_epoch() && self.recheck_by.is_none_or(|by| epoch < by) {
            self.recheck_by = Some(epoch);
        }
    }

    /// The outermost ancestor inside a bundle, or of all: the parent chain is followed up to, but
    /// not into, a bundle.
    pub fn top(&self, id: ResourceId) -> ResourceId {
        let mut r = id;
        while let Some(parent) = self.resource(r).parent {
            if self.resource(parent).is_bundle() {
                break;
            }
            r = parent;
        }
        r
    }

    /// End of the parent chain, bundles included.
    pub fn outermost(&self, id: ResourceId) -> ResourceId {
        let mut r = id;
        while let Some(parent) = self.resource(r).parent {
            r = parent;
        }
        r
    }

    /// Is `ancestor` on the parent chain of `id` (not `id` itself)?
    pub fn is_ancestor(&self, ancestor: ResourceId, id: ResourceId) -> bool {
        let mut r = id;
        while let Some(parent) = self.resource(r).parent {
            if parent == ancestor {
                return true;
            }
            r = parent;
        }
        false
    }

    /// The bundle a resource is (in), if any.
    pub fn bundle_of(&self, id: ResourceId) -> Option<ResourceId> {
        let top = self.outermost(id);
        self.resource(top).is_bundle().then_some(top)
    }

    /// Primitives at or below a resource, depth first in child order.
    pub fn leaves(&self, id: ResourceId) -> Leaves {
        let mut out = Leaves::new();
        self.collect_leaves(id, &mut out);
        out
    }

    fn collect_leaves(&self, id: ResourceId, out: &mut Leaves) {
        let r = self.resource(id);
        if r.is_primitive() {
            out.push(id);
        }
        for child in &r.children {
            self.collect_leaves(*child, out);
        }
    }

    /// Are there nodes that take part through Pacemaker Remote? Most clusters have none.
    pub fn has_remote_nodes(&self) -> bool {
        self.remote_nodes
    }

    /// Is the node a guest or bundle node (its connection has a launcher)?
    pub fn is_guest(&self, node: NodeId) -> bool {
        let n = self.node(node);
        n.is_pacemaker_remote() && n.connection.is_some_and(|c| self.resource(c).launcher.is_some())
    }

    /// Is the node a remote node (Pacemaker Remote without launcher)?
    pub fn is_remote(&self, node: NodeId) -> bool {
        self.node(node).is_pacemaker_remote() && !self.is_guest(node)
    }

    /// Is it the node of a bundle replica?
    pub fn is_bundle_node(&self, node: NodeId) -> bool {
        self.is_guest(node)
            && self.node(node).connection.is_some_and(|c| self.bundle_of(c).is_some())
    }

    /// Leaves only some nodes to be seen.
    pub fn keep_nodes(&mut self, mut keep: impl FnMut(NodeId) -> bool) {
        self.node_order.retain(|node| keep(*node));
        self.node_index = NodeIndex::of(&self.nodes, &self.node_order);
    }

    /// Looks a node up by id, then by name, without regard to letter case.
    pub fn find_node(&self, id: Option<&str>, name: Option<&str>) -> Option<NodeId> {
        id.and_then(|id| self.node_index.by_id(id))
            .or_else(|| name.and_then(|name| self.node_index.by_name(name)))
    }

    /// The one active node that stands for the resource's location: the source of a partial
    /// migration; else, if the resource does not require fencing, the first that is online and
    /// clean; else the first.
    pub fn current_node(&self, id: ResourceId) -> Option<NodeId> {
        self.current_node_and_counts(id).0
    }

    /// [`Cluster::current_node`], the number of active nodes, and the number of those online and
    /// clean.
    pub fn current_node_and_counts(&self, id: ResourceId) -> (Option<NodeId>, usize, usize) {
        let r = self.resource(id);
        let mut union = Vec::new();
        let (active, fencing): (&[NodeId], bool) = match &r.variant {
            Variant::Bundle(b) => {
                if let [only] = b.replicas.as_slice() {
                    return self.current_node_and_counts(only.container);
                }
                let mut fencing = false;
                for replica in &b.replicas {
                    let c = self.resource(replica.container);
                    fencing |= c.requires.fencing && !c.active_on.is_empty();
                    for n in &c.active_on {
                        if !union.contains(n) {
                            union.push(*n);
                        }
                    }
                }
                (&union, fencing)
            }
            _ => (&r.active_on, r.requires.fencing),
        };
        let clean = |n: NodeId| self.node(n).online && !self.node(n).unclean;
        let clean_count = active.iter().filter(|n| clean(**n)).count();
        let chosen = match r.partial_migration_source {
            Some(source) if active.contains(&source) => Some(source),
            _ if fencing => active.first().copied(),
            _ => active.iter().copied().find(|n| clean(*n)).or_else(|| active.first().copied()),
        };
        (chosen, active.len(), clean_count)
    }

    /// Adds a score in a resource's table, children first. A node without entry gets one, which
    /// starts with the node's base score.
    pub fn add_score(&mut self, id: ResourceId, node: NodeId, score: Score, cause: Cause) {
        for i in 0..self.resource(id).children.len() {
            let child = self.resource(id).children[i];
            self.add_score(child, node, score, cause);
        }
        let base = self.base_entry(node);
        let r = &mut self.resources[id.index()];
        let before = r.table.get(node).map(|e| e.score);
        let mut entry = r.table.get(node).copied().unwrap_or(base);
        entry.score += score;
        r.table.insert(node, entry);
        self.trace.note(id, node, before, entry.score, cause);
    }

    /// Adds the score on every node in node order. With −INFINITY, the resource loses an assignment
    /// that it has already; its descendants keep theirs.
    pub fn add_score_everywhere(&mut self, id: ResourceId, score: Score, cause: Cause) {
        for i in 0..self.node_order.len() {
            let node = self.node_order[i];
            self.add_score(id, node, score, cause);
        }
        if score <= Score::MINUS_INFINITY {
            self.resource_mut(id).assigned = None;
        }
    }

    /// A fresh table entry for a node: its base score and probe mode.
    pub fn base_entry(&self, node: NodeId) -> Entry {
        let n = self.node(node);
        Entry { score: n.score, probe: n.probe, count: 0 }
    }

    /// Inserts a node into the natural order of names, before nodes of the same name.
    pub fn insert_node(&mut self, node: Node<'d>) -> NodeId {
        let id = NodeId::from(self.nodes.len());
        let at = self.node_order.partition_point(|n| {
            natural_cmp(&self.node(*n).name, &node.name) == std::cmp::Ordering::Less
        });
        let first = self.node_index.add(id, &node.id, &node.name);
        self.remote_nodes |= node.is_pacemaker_remote();
        self.nodes.push(node);
        self.node_order.insert(at, id);
        if !first {
            self.node_index = NodeIndex::of(&self.nodes, &self.node_order);
        }
        id
    }

    /// Highest current role of a collective's parts, or a primitive's own; a group's is its
    /// members' highest.
    pub fn current_role_of(&self, id: ResourceId) -> Role {
        let r = self.resource(id);
        if r.is_primitive() {
            return r.current_role;
        }
        r.children.iter().map(|c| self.current_role_of(*c)).max().unwrap_or(Role::Unknown)
    }

    /// Highest next role of a collective's parts, or a primitive's own.
    pub fn next_role_of(&self, id: ResourceId) -> Role {
        let r = self.resource(id);
        if r.is_primitive() {
            return r.next_role;
        }
        r.children.iter().map(|c| self.next_role_of(*c)).max().unwrap_or(Role::Unknown)
    }

    /// The single node to which the parts of a resource are assigned; none if they have several.
    pub fn assigned_node(&self, id: ResourceId) -> Option<NodeId> {
        let r = self.resource(id);
        if r.children.is_empty() {
            return r.assigned.map(|a| a.node);
        }
        let mut found = None;
        for leaf in self.leaves(id) {
            if let Some(a) = self.resource(leaf).assigned {
                match found {
                    None => found = Some(a.node),
                    Some(node) if node == a.node => {}
                    Some(_) => return None,
                }
            }
        }
        found
    }

    /// Is the node available and, for a guest node, its launcher assigned to exactly one node?
    pub fn available_guest_checked(&self, node: NodeId) -> bool {
        if !self.node(node).available() {
            return false;
        }
        if !self.is_guest(node) {
            return true;
        }
        self.node(node)
            .connection
            .and_then(|c| self.resource(c).launcher)
            .is_some_and(|l| self.assigned_node(l).is_some())
    }
}
