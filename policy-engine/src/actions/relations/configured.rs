//! Orderings from the configuration (`rsc_order`).

use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::constraint::{Kind, Ordered, OrderedSet, Ordering, Symmetry};
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::task::Task;

/// Declares the action orderings for one `rsc_order` constraint.
pub fn create(graph: &mut Graph<'_, '_>, ordering: &Ordering<'_>) {
    let from = graph.deferred.len();
    match &ordering.ordered {
        Ordered::Pair { first, then, minimum } => pair(graph, ordering, *first, *then, *minimum),
        Ordered::Sets(sets) => ordered_sets(graph, ordering, sets),
    }
    graph.trace.ordered(from..graph.deferred.len(), ordering.id);
}

fn pair(
    graph: &mut Graph<'_, '_>,
    ordering: &Ordering<'_>,
    (first, first_task): (ResourceId, Task),
    (then, then_task): (ResourceId, Task),
    minimum: u32,
) {
    let Ordering { id, kind, symmetry, .. } = *ordering;
    let forward = flags(kind, first_task, symmetry);
    if minimum > 0 {
        let gate = gate(graph, &format!("clone-one-or-more:{id}"), minimum);
        for instance in graph.cluster.children(first) {
            let flags = Order::MIN | Order::FIRST_GRAPHS_THEN;
            graph.defer(End::of(*instance, first_task), End::Action(gate), flags);
        }
        graph.defer(End::Action(gate), End::of(then, then_task), forward | Order::FIRST_BLOCKS);
    } else {
        graph.defer(End::of(first, first_task), End::of(then, then_task), forward);
    }
    if symmetry == Symmetry::Symmetric
        && let (Some(t), Some(f)) = (then_task.inverse(), first_task.inverse())
    {
        graph.defer(End::of(then, t), End::of(first, f), flags(kind, t, Symmetry::Inverse));
    }
}

/// Relations within each set, then between it and the one before.
fn ordered_sets(graph: &mut Graph<'_, '_>, ordering: &Ordering<'_>, sets: &[OrderedSet<'_>]) {
    let Ordering { kind, symmetry, .. } = *ordering;
    for (i, set) in sets.iter().enumerate() {
        within(graph, set, set.kind, set.symmetry);
        let Some(previous) = sets[..i].last() else { continue };
        between(graph, previous, set, kind, symmetry);
        if symmetry == Symmetry::Symmetric
            && between(graph, set, previous, kind, Symmetry::Inverse).is_none()
        {
            return;
        }
    }
}

/// The kinds of relation that an ordering creates.
fn flags(kind: Kind, first: Task, symmetry: Symmetry) -> Order {
    match (kind, symmetry) {
        (Kind::Optional, _) => Order::ORDER,
        (Kind::Serialize, Symmetry::Asymmetric) => Order::SERIALIZE,
        (Kind::Serialize, _) => Order::empty(),
        (Kind::Mandatory, Symmetry::Asymmetric) => Order::ORDER | Order::ASYM,
        (Kind::Mandatory, Symmetry::Inverse) => Order::ORDER | Order::THEN_REQ,
        (Kind::Mandatory, Symmetry::Symmetric) => {
            let flags = Order::ORDER | Order::FIRST_REQ;
            match first {
                Task::Start | Task::Promote | Task::MigrateFrom => flags | Order::FIRST_BLOCKS,
                _ => flags,
            }
        }
    }
}

/// Creates a pseudo-action that can run as soon as the given number of earlier actions can.
fn gate(graph: &mut Graph<'_, '_>, name: &str, minimum: u32) -> ActionId {
    let (id, _) = graph.named_action(Task::OneOrMore, name, None);
    graph.update(id, Event::Marker);
    let action = &mut graph.actions[id];
    action.min_inputs = minimum;
    id
}

fn within(graph: &mut Graph<'_, '_>, set: &OrderedSet<'_>, kind: Kind, symmetry: Symmetry) {
    let forward = flags(kind, set.task, symmetry);
    let back = set.task.inverse();
    for (i, r) in set.members.iter().copied().enumerate() {
        if kind == Kind::Serialize {
            for later in set.members[i + 1..].iter().copied() {
                graph.defer(End::of(r, set.task), End::of(later, set.task), forward);
            }
        } else if set.sequential && i > 0 {
            graph.defer(End::of(set.members[i - 1], set.task), End::of(r, set.task), forward);
        }
    }
    if symmetry == Symmetry::Asymmetric || !set.sequential {
        return;
    }
    let Some(back) = back else {
        return;
    };
    let backward = flags(kind, back, Symmetry::Inverse);
    for pair in set.members.windows(2) {
        graph.defer(End::of(pair[1], back), End::of(pair[0], back), backward);
    }
}

/// Relations between two sets. There are none if an action has no inverse.
fn between(
    graph: &mut Graph<'_, '_>,
    first: &OrderedSet<'_>,
    then: &OrderedSet<'_>,
    kind: Kind,
    symmetry: Symmetry,
) -> Option<()> {
    let (mut first_task, mut then_task) = (first.task, then.task);
    if symmetry == Symmetry::Inverse {
        first_task = first_task.inverse()?;
        then_task = then_task.inverse()?;
    }
    let flags = flags(kind, first_task, symmetry);
    let require_all = first.require_all || matches!(first_task, Task::Stop | Task::Demote);
    if !require_all {
        let gate = gate(graph, &format!("one-or-more:{}", first.id), 1);
        for r in &first.members {
            let counts = Order::MIN | Order::FIRST_GRAPHS_THEN;
            graph.defer(End::of(*r, first_task), End::Action(gate), counts);
        }
        for r in &then.members {
            graph.defer(End::Action(gate), End::of(*r, then_task), flags | Order::FIRST_BLOCKS);
        }
        return Some(());
    }
    let inverted = symmetry == Symmetry::Inverse;
    let ends = |set: &OrderedSet<'_>, last: bool| -> Vec<ResourceId> {
        if !set.explicitly_sequential {
            return set.members.clone();
        }
        let one = if last { set.members.last() } else { set.members.first() };
        one.into_iter().copied().collect()
    };
    for f in ends(first, !inverted) {
        for t in ends(then, inverted) {
            graph.defer(End::of(f, first_task), End::of(t, then_task), flags);
        }
    }
    Some(())
}
