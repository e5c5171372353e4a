//! The scheduler's first stage: reads the cluster's configuration and current state from the CIB.
//!
//! - Input: a CIB and the current time ([`read`]).
//! - Output: a [`Cluster`] with nodes, resources and constraints, the state derived from the operation history, and the
//!   node scores before placement.
//!
//! This stage chooses no nodes and creates no actions. Actions that history and constraints require are listed as
//! [`Demand`]s, and changed resource definitions as [`Redefinition`]s.
//!
//! All methods that change a cluster are private to this module.

pub mod constraint;
mod criteria;
pub mod demand;
pub(crate) mod dependencies;
pub mod excerpt;
pub mod fencing;
pub mod history;
pub mod input;
pub mod node;
mod node_index;
pub mod options;
pub mod presumed;
pub mod published;
pub mod read;
pub mod resource;
pub mod restrictions;
pub(crate) mod rust_agents;
pub mod situation;
pub mod unfencing;

pub use self::criteria::has_fail_counts;

use self::constraint::{Colocation, Location, Ticket};
use self::demand::Demand;
use self::excerpt::Filtered;
use self::history::definition_changes::Redefinition;
use self::node::Node;
use self::node_index::NodeIndex;
use self::options::Options;
use self::resource::{Definition, Resource};
use crate::model::ids::{ColocationId, LocationId, NodeId, ResourceId, TicketId};
use crate::model::notes::{Level, Notes};
use crate::model::score_trace::{Cause, ScoreTrace};
use crate::model::table::Entry;
use crate::model::task::Names;
use cib_model::scalar::natural_cmp;
use cib_model::settings::ClusterOption;
use cib_model::{DateTime, Document, Element, Score};
use foldhash::{HashMap, HashMapExt};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};

/// A failed operation, as listed under "Failed Resource Actions".
#[derive(Debug, Clone, Copy)]
pub(crate) struct FailedOperation<'d> {
    /// The `lrm_rsc_op` element that records the failed operation.
    pub element: Element<'d>,
    /// The node on which the operation failed.
    pub node: NodeId,
    /// The resource whose operation failed.
    pub resource: ResourceId,
}

/// Options from the caller that affect how the cluster is read.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Switches {
    /// Whether private parameters may be masked in the input CIB. If so, a digest that differs only in private
    /// parameters counts as unchanged.
    pub sanitized: bool,
    /// Whether to collect allocation and promotion scores for output.
    pub scores: bool,
    /// Whether to collect node capacity and resource utilization for output.
    pub utilization: bool,
    /// Record score changes for explanations.
    pub trace: bool,
    /// The caller inspects individual actions afterwards, so probes must not be stored in a compact table.
    pub all_actions: bool,
    /// Whether the transition is for a live cluster, so that it may differ from Pacemaker's.
    pub live: bool,
    /// Whether a recorded input is being explained: reasons lead to their root cause, and a digest that covers a masked
    /// value counts as unchanged.
    pub replay: bool,
}

fn is_mask(value: &str) -> bool {
    value.len() >= 3 && value.bytes().all(|byte| byte == b'*')
}

impl Switches {
    /// The options for a CIB of unknown origin. Private parameters are treated as masked only if some value consists of
    /// asterisks, as in `crm_report` output. Always treating them as masked would hide the restart that a changed
    /// password causes. A CIB that Understudy's DC has written is scheduled as that DC does.
    pub fn for_document(document: &Document) -> Switches {
        let configuration = document.root().child("configuration");
        let mut elements = configuration.into_iter().flat_map(Element::descendants);
        let sanitized = elements.any(|element| element.attribute("value").is_some_and(is_mask));
        Switches { sanitized, live: is_native(document), ..Switches::default() }
    }
}

/// Whether Understudy's DC has written the CIB.
pub fn is_native(document: &Document) -> bool {
    let options = cib_model::settings::Settings::unconditional(document).options();
    options
        .configured(ClusterOption::DcVersion.name())
        .is_some_and(|(_, version)| version.contains("understudy"))
}

/// The cluster's configuration and current state, as read from the CIB.
#[derive(Debug)]
pub(crate) struct Cluster<'d> {
    /// The CIB that was given to the scheduler.
    pub document: &'d Document,
    /// Elements that the CIB only implies: connections of guest nodes, and the parts of bundles.
    pub generated: &'d Document,
    /// The caller's options for reading the cluster, such as whether to record scores.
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
    /// All nodes, indexed by [`NodeId`].
    pub nodes: Vec<Node<'d>>,
    /// The nodes in natural order of their names (`n2` before `n10`). All scheduler stages iterate over nodes in this
    /// order.
    pub node_order: Vec<NodeId>,
    /// Nodes by id and name.
    node_index: NodeIndex,
    /// Some node was created for a connection resource.
    remote_nodes: bool,
    /// The designated controller, if listed.
    pub dc: Option<NodeId>,
    /// All resources, indexed by [`ResourceId`].
    pub resources: Vec<Resource<'d>>,
    /// The configured resource definitions, indexed by [`DefinitionId`].
    pub definitions: Vec<Definition<'d>>,
    /// Top-level resources in scheduling order.
    pub order: Vec<ResourceId>,
    /// Maps each template id to the ids of the resources that use the template, in the order in which they were read.
    pub templates: BTreeMap<&'d str, Vec<Box<str>>>,
    /// Maps each tag id to the ids of the tagged objects.
    pub tags: BTreeMap<&'d str, Vec<&'d str>>,
    /// Tickets, in order of first mention.
    pub tickets: Vec<Ticket<'d>>,
    /// Maps each ticket id to its index in `tickets`.
    pub ticket_index: HashMap<&'d str, TicketId>,
    /// Location constraints in order of creation.
    pub locations: Vec<Location<'d>>,
    /// Colocations in order of creation.
    pub colocations: Vec<Colocation<'d>>,
    /// The actions and orderings that are required regardless of placement, in the order in which they were found.
    pub demands: Vec<Demand<'d>>,
    /// The differences between resources' recorded operations and their current configuration.
    pub redefinitions: Vec<Redefinition<'d>>,
    /// Interned names of the non-standard operations that `demands` refers to.
    pub names: Names,
    pub notes: Notes,
    pub failed_operations: Vec<FailedOperation<'d>>,
    /// Checks of bundle connections' history that wait until placement tells the host's address.
    deferred_checks: Vec<DeferredCheck<'d>>,
    /// The recorded causes of node score changes; empty unless explanations are enabled.
    pub trace: ScoreTrace,
    /// The `rsc_defaults` element, if the CIB has exactly one.
    pub resource_defaults: Option<Element<'d>>,
    /// The `op_defaults` element, if the CIB has exactly one.
    pub operation_defaults: Option<Element<'d>>,
    pub counts: Counts,
    /// The primitives that have reached the default `migration-threshold` of self-healing on some node, with a finite
    /// fail count. Placement decides whether that moves them.
    pub crashing: BTreeSet<ResourceId>,
    records: input::self_healing::Records,
    /// What reading history leaves for later steps.
    history: history::Memory<'d>,
    /// Indexes over the document and the resources.
    pub lookups: input::Lookups<'d>,
    /// Whether any operation or the operation defaults have rules, so that an operation's settings may change over
    /// time.
    pub operation_rules: bool,
    /// The effect of a filter on status listings.
    pub filtered: Filtered,
}

/// Instance counts for the summary header.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    /// The number of primitive instances, excluding inactive orphans.
    pub instances: u32,
    /// Instances that `target-role` keeps from starting (or from promotion).
    pub disabled: u32,
    /// The number of instances on which all actions are blocked, for example after a failed stop with `on-fail=block`.
    pub blocked: u32,
}

/// A parameter digest check of a history entry, deferred until placement has determined the addresses of bundle
/// connections.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DeferredCheck<'d> {
    pub resource: ResourceId,
    /// The node whose history has the entry.
    pub node: NodeId,
    /// The `lrm_rsc_op` element.
    pub element: Element<'d>,
    /// `true` if the history entry belongs to an active resource; `false` if it is a `last_failure` entry.
    pub active: bool,
}

/// The primitives within a resource. The list is stored inline, because most resources are a single primitive or
/// contain only a few.
pub(crate) type Leaves = SmallVec<ResourceId, 6>;

impl<'d> Cluster<'d> {
    /// A model without nodes and resources.
    fn new(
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
            demands: Vec::new(),
            redefinitions: Vec::new(),
            names: Names::default(),
            notes: Notes::default(),
            failed_operations: Vec::new(),
            deferred_checks: Vec::new(),
            trace: ScoreTrace { enabled: switches.trace, ..ScoreTrace::default() },
            resource_defaults: None,
            operation_defaults: None,
            counts: Counts::default(),
            crashing: BTreeSet::new(),
            records: input::self_healing::Records::read(document),
            history: Default::default(),
            lookups: input::Lookups::new(document, generated),
            operation_rules: false,
            filtered: Default::default(),
        }
    }

    pub fn node(&self, id: NodeId) -> &Node<'d> {
        &self.nodes[id.index()]
    }

    /// A node, for changing it.
    fn node_mut(&mut self, id: NodeId) -> &mut Node<'d> {
        &mut self.nodes[id.index()]
    }

    pub fn resource(&self, id: ResourceId) -> &Resource<'d> {
        &self.resources[id.index()]
    }

    /// A resource, for changing it.
    fn resource_mut(&mut self, id: ResourceId) -> &mut Resource<'d> {
        &mut self.resources[id.index()]
    }

    pub fn definition(&self, id: ResourceId) -> &Definition<'d> {
        &self.definitions[self.resource(id).definition.index()]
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
    fn message(&mut self, level: Level, text: impl Into<String>) {
        self.notes.message(level, text);
    }

    fn invalid_value(&mut self, level: Level, resource: ResourceId, text: String) {
        let subject = self.resource(resource).base_id.clone();
        self.notes.invalid_value(level, &subject, text);
    }

    /// Asks for a new calculation at this time (epoch seconds).
    fn recheck(&mut self, epoch: i64) {
        self.notes.recheck(epoch, self.now);
    }

    /// Asks a question that may have something to note, and keeps that among the cluster's notes.
    fn noting<T>(&mut self, ask: impl FnOnce(&Self, &mut Notes) -> T) -> T {
        let mut notes = std::mem::take(&mut self.notes);
        let answer = ask(self, &mut notes);
        self.notes = notes;
        answer
    }

    /// The outermost ancestor of a resource that is not a bundle; the resource itself if it has no such ancestor.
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

    /// The top-level resource that contains `id`, which may be a bundle; `id` itself if it has no parent.
    pub fn outermost(&self, id: ResourceId) -> ResourceId {
        let mut r = id;
        while let Some(parent) = self.resource(r).parent {
            r = parent;
        }
        r
    }

    /// Whether `ancestor` contains resource `id`, directly or indirectly. A resource is not its own ancestor.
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

    /// The bundle that contains the resource, or the resource itself if it is a bundle; otherwise `None`.
    pub fn bundle_of(&self, id: ResourceId) -> Option<ResourceId> {
        let top = self.outermost(id);
        self.resource(top).is_bundle().then_some(top)
    }

    /// Whether the resource is the container, IP address or remote connection of a bundle replica other than the first.
    /// As with clone instances, there may be more replicas than nodes, but each of these resources has its own id.
    pub fn is_further_replica(&self, id: ResourceId) -> bool {
        let bundle = self.resource(id).parent.and_then(|parent| self.resource(parent).as_bundle());
        bundle.is_some_and(|b| b.replicas.iter().skip(1).any(|r| r.parts().any(|part| part == id)))
    }

    /// Are there nodes that take part through Pacemaker Remote? Most clusters have none.
    pub fn has_remote_nodes(&self) -> bool {
        self.remote_nodes
    }

    /// Whether the node is a guest or bundle node: a Pacemaker Remote node that runs in a cluster-managed VM or
    /// container.
    pub fn is_guest(&self, node: NodeId) -> bool {
        let n = self.node(node);
        n.is_pacemaker_remote() && n.connection.is_some_and(|c| self.resource(c).launcher.is_some())
    }

    /// Whether the node is a remote node: a Pacemaker Remote node that is not a guest or bundle node.
    pub fn is_remote(&self, node: NodeId) -> bool {
        self.node(node).is_pacemaker_remote() && !self.is_guest(node)
    }

    /// The resource that launches a guest or bundle node.
    pub fn launcher_of(&self, node: NodeId) -> Option<ResourceId> {
        self.resource(self.node(node).connection?).launcher
    }

    /// Whether actions on the resource, or on any of its members or instances, are blocked.
    pub fn is_blocked(&self, id: ResourceId) -> bool {
        let r = self.resource(id);
        r.flags.blocked || r.children.iter().any(|c| self.is_blocked(*c))
    }

    /// Whether the node is the Pacemaker Remote node of a bundle replica.
    pub fn is_bundle_node(&self, node: NodeId) -> bool {
        self.is_guest(node)
            && self.node(node).connection.is_some_and(|c| self.bundle_of(c).is_some())
    }

    /// Looks a node up by id, then by name, without regard to letter case.
    pub fn find_node(&self, id: Option<&str>, name: Option<&str>) -> Option<NodeId> {
        id.and_then(|id| self.node_index.by_id(id))
            .or_else(|| name.and_then(|name| self.node_index.by_name(name)))
    }

    /// Adds a score in a resource's table, children first. A node without entry gets one, which
    /// starts with the node's base score.
    fn add_score(&mut self, id: ResourceId, node: NodeId, score: Score, cause: Cause) {
        for i in 0..self.resource(id).children.len() {
            let child = self.resource(id).children[i];
            self.add_score(child, node, score, cause);
        }
        let base = self.base_entry(node);
        let (before, after) = self.resource_mut(id).table.add(node, score, base);
        self.trace.note(id, node, before, after, cause);
    }

    /// Adds the score on every node in node order.
    fn add_score_everywhere(&mut self, id: ResourceId, score: Score, cause: Cause) {
        for i in 0..self.node_order.len() {
            let node = self.node_order[i];
            self.add_score(id, node, score, cause);
        }
    }

    /// The initial entry for a node in a resource's allowed nodes: the node's base score and resource discovery mode.
    pub fn base_entry(&self, node: NodeId) -> Entry {
        let n = self.node(node);
        Entry { score: n.score, probe: n.probe, count: 0 }
    }

    /// Inserts a node into the natural order of names, before nodes of the same name.
    fn insert_node(&mut self, node: Node<'d>) -> NodeId {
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
}
