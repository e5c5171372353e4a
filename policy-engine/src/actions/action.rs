//! Scheduler actions, the ordering relations between them, and the container that owns both.

use super::flags::Flags;
use crate::actions::order::Order;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::{Key, Task};
use cib_model::Score;
use foldhash::HashMap;
use smallvec::SmallVec;
use std::borrow::Cow;

/// An ordering relation with another action, as stored in an action's `before` or `after` list.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Relation {
    /// The other action in this ordering relation.
    pub other: ActionId,
    /// The ordering flags. Propagation may clear them in an action's `before` list, but never in its `after` list.
    pub flags: Order,
    /// Whether the other action is an input of this one in the transition graph.
    pub in_graph: bool,
    /// Whether the other action does not belong to a group, clone or bundle.
    pub other_is_plain: bool,
}

impl Relation {
    /// Whether this ordering at most sequences two actions, without making either one required or unrunnable. Valid
    /// only if the action that holds this relation does not belong to a group, clone or bundle.
    ///
    /// Most orderings in a new cluster are of this kind, because a start waits for its resource's probes on all nodes.
    /// Skipping them saves 2 % of the instructions for a new cluster of 32 nodes and 1000 resources.
    pub fn is_mere_sequence(&self) -> bool {
        self.flags.is_empty() || (self.flags == Order::ORDER && self.other_is_plain)
    }
}

/// The orderings of an action with earlier or with later actions. Two are stored inline, because most actions of a
/// large cluster are probes, which have one or two.
pub(crate) type Relations = SmallVec<Relation, 2>;

/// The precondition for a start or promote action: quorum, fencing, or nothing. Other actions have no precondition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Needs {
    #[default]
    Nothing,
    /// The action requires the partition to have quorum.
    Quorum,
    /// The action requires lost nodes to have been fenced.
    Fencing,
}

#[derive(Debug, Clone)]
pub(crate) struct Action<'d> {
    /// The action number in the transition graph, assigned from 1 in order of creation. Optional actions and the
    /// initial probes stored in [`Sweeps`](super::sweeps::Sweeps) also use up numbers.
    pub number: u32,
    /// The operation key, which identifies the action among the actions of its resource.
    pub key: Key,
    /// The operation to perform; differs from the key's task for cancel and notify.
    pub task: Task,
    /// The resource; none for actions of a node, such as fencing.
    pub resource: Option<ResourceId>,
    /// The node on which the action runs; `None` until that is known.
    pub node: Option<NodeId>,
    pub(super) flags: Flags,
    /// Whether this is the stop on the source node of a dangling migration: one that succeeded on the source but was
    /// not completed on the target.
    pub migration_abort: bool,
    /// Whether this recurring action must be rescheduled because its parameters changed.
    pub reschedule: bool,
    pub needs: Needs,
    /// Why the action is required or unrunnable, for the transition summary.
    pub reason: Option<Cow<'d, str>>,
    /// The action's priority: INFINITY if it marks the completion of a group's, clone's or bundle's actions, otherwise
    /// 0.
    pub priority: Score,
    /// The orderings with actions that come before this action, in order of creation.
    pub before: Relations,
    /// The orderings with actions that come after this action, in order of creation.
    pub after: Relations,
    /// For a `one-or-more` pseudo-action, the minimum number of earlier actions that must be runnable; 0 for all other
    /// actions.
    pub min_inputs: u32,
    /// The exit code that a monitor is expected to return (`op_target_rc`), if it is not 0.
    pub target_rc: Option<i32>,
    /// Meta-attributes that override those configured for the operation. All other meta-attributes are read from the
    /// configuration when the transition graph is written.
    pub meta: Vec<(Cow<'static, str>, Cow<'d, str>)>,
    /// The operation name used to look up the configured `op` element. A monitor action that was turned into a
    /// cancellation keeps `Monitor` here.
    pub definition_task: Task,
    /// Whether the action does not belong to a group, clone or bundle.
    pub plain: bool,
    /// Whether the action is included in the transition graph.
    pub in_graph: bool,
}

impl Action<'_> {
    pub fn flags(&self) -> Flags {
        self.flags
    }

    pub fn required(&self) -> bool {
        !self.optional()
    }

    pub fn optional(&self) -> bool {
        self.flags.optional()
    }

    pub fn runnable(&self) -> bool {
        self.flags.runnable()
    }

    pub fn pseudo(&self) -> bool {
        self.flags.pseudo()
    }

    pub fn migratable(&self) -> bool {
        self.flags.migratable()
    }

    pub fn forced(&self) -> bool {
        self.flags.forced()
    }

    /// Whether the DC executes the action itself, so that the state of the action's node does not matter.
    pub fn on_dc(&self) -> bool {
        self.task == Task::LrmDelete
    }

    /// The value of a meta-attribute that was set on this action, ignoring the operation's configuration.
    pub fn meta(&self, name: &str) -> Option<&str> {
        self.meta.iter().find(|(n, _)| n == name).map(|(_, v)| &**v)
    }
}

impl<'d> Action<'d> {
    /// An action in its initial state.
    pub(super) fn new(key: Key, task: Task, node: Option<NodeId>, optional: bool) -> Action<'d> {
        Action {
            number: 0,
            key,
            task,
            resource: None,
            node,
            flags: Flags::new(optional),
            migration_abort: false,
            reschedule: false,
            needs: Needs::Nothing,
            reason: None,
            priority: Score::ZERO,
            before: Relations::new(),
            after: Relations::new(),
            min_inputs: 0,
            target_rc: None,
            meta: Vec::new(),
            definition_task: task,

            plain: true,
            in_graph: false,
        }
    }

    pub fn set_meta(&mut self, name: impl Into<Cow<'static, str>>, value: impl Into<Cow<'d, str>>) {
        let (name, value) = (name.into(), value.into());
        match self.meta.iter_mut().find(|(n, _)| *n == name) {
            Some(slot) => slot.1 = value,
            None => self.meta.push((name, value)),
        }
    }
}

/// Most resources have no more than four actions.
type Few = SmallVec<ActionId, 4>;

/// The actions of one resource, in creation order: a large cluster has a probe per node, which must
/// not be looked through for anything else.
#[derive(Debug, Clone, Default)]
struct OfResource {
    all: Few,
    probes: Few,
    others: Few,
    /// The oldest probe on each node.
    probe_on: Vec<Option<ActionId>>,
    /// Probes that have no node yet.
    unplaced_probes: Vec<ActionId>,
}

impl OfResource {
    fn push(&mut self, id: ActionId, action: &Action<'_>) {
        self.all.push(id);
        if !action.key.is_op(Task::Monitor) {
            self.others.push(id);
            return;
        }
        self.probes.push(id);
        match action.node {
            Some(node) => self.note_probe(id, node),
            None => self.unplaced_probes.push(id),
        }
    }

    fn note_probe(&mut self, id: ActionId, node: NodeId) {
        if self.probe_on.len() <= node.index() {
            self.probe_on.resize(node.index() + 1, None);
        }
        let slot = &mut self.probe_on[node.index()];
        *slot = Some(slot.map_or(id, |oldest| oldest.min(id)));
    }
}

/// All actions of a scheduler run in order of creation, with their orderings and lookup indexes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Actions<'d> {
    /// All actions, indexed by action id.
    pub list: Vec<Action<'d>>,
    by_resource: Vec<OfResource>,
    /// The actions that belong to no resource, by operation key.
    pub global: HashMap<Key, ActionId>,
    changes: u64,
    /// By resource: the last of the changes that was one of its own actions.
    changed: Vec<u64>,
    arrangements: u64,
    numbers: u32,
}

impl<'d> Actions<'d> {
    /// The ids of all actions, in order of creation.
    pub fn ids(&self) -> impl DoubleEndedIterator<Item = ActionId> + use<> {
        (0..self.list.len()).map(ActionId::from)
    }

    /// A counter that increases whenever an action is created or mutably borrowed. Cached results are valid while it is
    /// unchanged.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// The value of [`Actions::changes`] after the last change to an action of this resource.
    pub fn last_change(&self, resource: ResourceId) -> u64 {
        self.changed.get(resource.index()).copied().unwrap_or(0)
    }

    fn note_change(&mut self, of: Option<ResourceId>) {
        self.changes += 1;
        if let Some(r) = of {
            if self.changed.len() <= r.index() {
                self.changed.resize(r.index() + 1, 0);
            }
            self.changed[r.index()] = self.changes;
        }
    }

    /// A counter that increases whenever an action is added or changes its task or node. Cached lookups are valid while
    /// it is unchanged.
    pub fn arrangements(&self) -> u64 {
        self.arrangements
    }

    /// Allocates the next action number, for an action or for an initial probe that is stored only as a number.
    pub fn take_number(&mut self) -> u32 {
        self.numbers += 1;
        self.numbers
    }

    fn of_mut(&mut self, r: ResourceId) -> &mut OfResource {
        if self.by_resource.len() <= r.index() {
            self.by_resource.resize_with(r.index() + 1, OfResource::default);
        }
        &mut self.by_resource[r.index()]
    }

    /// Appends an action with the next free number.
    pub fn push(&mut self, mut action: Action<'d>) -> ActionId {
        self.note_change(action.resource);
        self.arrangements += 1;
        action.number = self.take_number();
        let id = ActionId::from(self.list.len());
        match action.resource {
            Some(r) => self.of_mut(r).push(id, &action),
            None => {
                self.global.insert(action.key, id);
            }
        }
        self.list.push(action);
        id
    }

    /// Actions of a resource in creation order ("oldest first").
    pub fn of(&self, resource: ResourceId) -> &[ActionId] {
        self.by_resource.get(resource.index()).map_or(&[], |of| &of.all)
    }

    /// Probes of a resource in creation order.
    pub fn probes(&self, resource: ResourceId) -> &[ActionId] {
        self.by_resource.get(resource.index()).map_or(&[], |of| &of.probes)
    }

    /// The actions of a resource other than its probes, in order of creation.
    pub fn besides_probes(&self, resource: ResourceId) -> &[ActionId] {
        self.by_resource.get(resource.index()).map_or(&[], |of| &of.others)
    }

    /// Actions among which those of a key are, in creation order.
    fn candidates(&self, resource: ResourceId, key: Key) -> &[ActionId] {
        if key.is_op(Task::Monitor) { self.probes(resource) } else { self.besides_probes(resource) }
    }

    /// All actions of a resource that have the given operation key, in order of creation.
    pub fn with_key(&self, resource: ResourceId, key: Key) -> impl Iterator<Item = ActionId> {
        self.candidates(resource, key).iter().copied().filter(move |id| self[*id].key == key)
    }

    /// The most recently created action of a resource with the given task. If a node is given, only actions already
    /// assigned to that node match.
    pub fn newest(
        &self,
        resource: ResourceId,
        task: Task,
        node: Option<NodeId>,
    ) -> Option<ActionId> {
        self.newest_first(resource, task).find(|id| node.is_none() || self[*id].node == node)
    }

    /// All actions of a resource with this task, the newest first.
    pub fn newest_first(&self, resource: ResourceId, task: Task) -> impl Iterator<Item = ActionId> {
        let ids = match task {
            Task::Monitor => self.of(resource),
            _ => self.besides_probes(resource),
        };
        ids.iter().rev().copied().filter(move |id| self[*id].task == task)
    }

    /// The earliest created action of a resource with the given operation key. If `node` is given, the action must be
    /// assigned to that node.
    pub fn oldest(&self, resource: ResourceId, key: Key, node: Option<NodeId>) -> Option<ActionId> {
        self.with_key(resource, key).find(|id| node.is_none() || self[*id].node == node)
    }

    /// The earliest created action with the given operation key that is either assigned to the given node or not yet
    /// assigned to any node.
    pub fn oldest_adoptable(
        &self,
        resource: ResourceId,
        key: Key,
        node: Option<NodeId>,
    ) -> Option<ActionId> {
        let of = self.by_resource.get(resource.index())?;
        if let Some(node) = node
            && key.is_op(Task::Monitor)
        {
            let there = of.probe_on.get(node.index()).copied().flatten();
            let nowhere = of.unplaced_probes.first().copied();
            return there.into_iter().chain(nowhere).min();
        }
        self.with_key(resource, key).find(|id| {
            let on = self[*id].node;
            node.is_none() || on.is_none() || on == node
        })
    }

    /// Assigns a node to an action that has none.
    pub fn place(&mut self, id: ActionId, node: NodeId) {
        self.note_change(self.list[id.index()].resource);
        self.arrangements += 1;
        let action = &mut self.list[id.index()];
        action.node = Some(node);
        if let Some(r) = action.resource.filter(|_| action.key.is_op(Task::Monitor)) {
            let of = &mut self.by_resource[r.index()];
            of.unplaced_probes.retain(|probe| *probe != id);
            of.note_probe(id, node);
        }
    }

    /// Changes the task of an action.
    pub fn assign_task(&mut self, id: ActionId, task: Task) {
        self.arrangements += 1;
        self[id].task = task;
    }

    /// Orders `first` before `then`. Returns `false` and adds nothing if `flags` is empty, both are the same action, or
    /// an existing ordering between them already has one of `flags`.
    pub fn relate(&mut self, first: ActionId, then: ActionId, flags: Order) -> bool {
        if flags.is_empty() || first == then {
            return false;
        }
        let after = &self.list[first.index()].after;
        let before = &self.list[then.index()].before;
        // The after copies keep their flags for good, so they decide; the shorter list tells whether
        // the pair is related at all.
        let related = if after.len() <= before.len() {
            after.iter().any(|r| r.other == then && r.flags.intersects(flags))
        } else {
            before.iter().any(|r| r.other == first)
                && after.iter().any(|r| r.other == then && r.flags.intersects(flags))
        };
        if related {
            return false;
        }
        let relation =
            |other, other_is_plain| Relation { other, flags, in_graph: false, other_is_plain };
        let plain = (self.list[first.index()].plain, self.list[then.index()].plain);
        append(&mut self.list[first.index()].after, relation(then, plain.1));
        append(&mut self.list[then.index()].before, relation(first, plain.0));
        true
    }
}

/// Appends to a list that stays as short as it is, or else becomes as long as there are nodes.
fn append(relations: &mut Relations, relation: Relation) {
    if relations.len() == relations.capacity() {
        relations.reserve(4 * relations.len());
    }
    relations.push(relation);
}

impl<'d> std::ops::Index<ActionId> for Actions<'d> {
    type Output = Action<'d>;
    fn index(&self, id: ActionId) -> &Action<'d> {
        &self.list[id.index()]
    }
}

impl<'d> std::ops::IndexMut<ActionId> for Actions<'d> {
    fn index_mut(&mut self, id: ActionId) -> &mut Action<'d> {
        self.note_change(self.list[id.index()].resource);
        &mut self.list[id.index()]
    }
}
