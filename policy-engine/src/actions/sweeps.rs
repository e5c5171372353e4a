//! Compact storage for the initial probes of resources that no node has probed yet.
//!
//! Nearly all actions of a new cluster are probes, one per resource and node. These probes are runnable, have no
//! inputs, and differ only in node and action number. They are therefore stored as a table of action numbers, with a
//! row per node and a column per resource.
//!
//! Without the table, scheduling a new cluster of 32 nodes and 1000 resources takes 2.3 times the instructions.
//! `tests/suite/random` checks that the transition is the same either way.

use crate::actions::action::Action;
use crate::actions::order::Order;
use crate::cluster::history::entry::rc;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::{Key, Task};
use foldhash::HashMap;
use smallvec::SmallVec;

/// The table of initial probes, by node and resource.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sweeps {
    /// The column of each resource, if it has one.
    columns: Vec<Option<u32>>,
    /// By column: actions that each of these probes precedes, oldest entry first.
    after: Vec<SmallVec<ActionId, 2>>,
    /// The node of each row.
    nodes: Vec<NodeId>,
    /// The numbers of the probes, row by row.
    numbers: Vec<u32>,
    /// Whose probes precede an action, sorted by resource.
    before: HashMap<ActionId, SmallVec<(ResourceId, Order), 1>>,
}

impl Sweeps {
    /// Adds a column for a resource to the table of initial probes. All resources must be added before the first node.
    pub fn add_resource(&mut self, resource: ResourceId) {
        if self.columns.len() <= resource.index() {
            self.columns.resize(resource.index() + 1, None);
        }
        self.columns[resource.index()] = Some(self.after.len() as u32);
        self.after.push(SmallVec::new());
    }

    /// Begins a row for a node in the table of initial probes. The caller must then add one action number per resource.
    pub fn add_node(&mut self, node: NodeId) {
        self.nodes.push(node);
        self.numbers.reserve(self.after.len());
    }

    /// Appends the action number of the next probe to the current node's row in the table of initial probes.
    pub fn add_number(&mut self, number: u32) {
        self.numbers.push(number);
    }

    /// The resource's column in the table of initial probes; `None` if its probes are stored as ordinary actions.
    pub fn column(&self, resource: ResourceId) -> Option<usize> {
        self.columns.get(resource.index()).copied().flatten().map(|column| column as usize)
    }

    /// The node of each row in the table of initial probes, in order of action number.
    pub fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    /// The action number of the initial probe for the given resource (`column`) and node (`row`).
    pub fn number(&self, column: usize, row: usize) -> u32 {
        self.numbers[row * self.after.len() + column]
    }

    /// The number of resources (columns) in the table of initial probes.
    pub fn columns(&self) -> usize {
        self.after.len()
    }

    /// The action numbers of all initial probes, grouped by node and then by resource.
    pub fn numbers(&self) -> &[u32] {
        &self.numbers
    }

    /// Builds a full action for the initial probe of the given resource (`column`) on the given node (`row`).
    pub fn probe<'d>(&self, resource: ResourceId, column: usize, row: usize) -> Action<'d> {
        let probe =
            Action::new(Key::op(Task::Monitor), Task::Monitor, Some(self.nodes[row]), false);
        Action {
            number: self.number(column, row),
            resource: Some(resource),
            target_rc: Some(rc::NOT_RUNNING),
            ..probe
        }
    }

    /// The actions that are ordered after each of a resource's probes, oldest entry first.
    pub fn after(&self, resource: ResourceId) -> &[ActionId] {
        self.column(resource).map_or(&[], |column| &self.after[column])
    }

    /// The resources whose initial probes are ordered before `then`, each with its ordering flags, sorted by resource.
    pub fn before(&self, then: ActionId) -> &[(ResourceId, Order)] {
        self.before.get(&then).map_or(&[], |before| before)
    }

    /// Orders all initial probes of `resource` before `then`, as [`Actions::relate`](super::action::Actions::relate)
    /// would for each probe. Applies only to resources in the table of initial probes.
    pub fn relate(&mut self, resource: ResourceId, then: ActionId, flags: Order) {
        let Some(column) = self.column(resource) else {
            return;
        };
        let before = self.before.entry(then).or_default();
        let end = before.partition_point(|(other, _)| *other <= resource);
        let mut known = before[..end].iter().rev().take_while(|(other, _)| *other == resource);
        if !flags.is_empty() && !known.any(|(_, known)| known.intersects(flags)) {
            before.insert(end, (resource, flags));
            self.after[column].push(then);
        }
    }
}
