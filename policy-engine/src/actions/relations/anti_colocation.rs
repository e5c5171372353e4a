//! Orderings implied by a mandatory anti-colocation: one resource must stop or be demoted on a node before the other
//! starts or is promoted there.

use crate::actions::Graph;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::constraint::Colocation;
use crate::model::ids::ResourceId;
use crate::model::role::Role;
use crate::model::task::Task;
use cib_model::Score;

/// Records the orderings of a colocation if its score is −INFINITY.
pub fn create(graph: &mut Graph<'_, '_>, c: &Colocation<'_>) {
    if c.score > Score::MINUS_INFINITY {
        return;
    }
    let dependent = (c.dependent, c.dependent_role);
    let primary = (c.primary, c.primary_role);
    relate(graph, dependent, primary);
    relate(graph, primary, dependent);
}

fn relate(graph: &mut Graph<'_, '_>, x: (ResourceId, Role), y: (ResourceId, Role)) {
    let leaves: &[Task] = match x.1 {
        Role::Promoted => &[Task::Demote],
        Role::Unpromoted => &[Task::Stop, Task::Promote],
        _ => &[Task::Stop],
    };
    let gains: &[Task] = match y.1 {
        Role::Promoted => &[Task::Promote],
        Role::Unpromoted => &[Task::Start, Task::Demote],
        _ => &[Task::Start],
    };
    for leave in leaves {
        for gain in gains {
            let first = End::of(x.0, *leave);
            let then = End::of(y.0, *gain);
            graph.defer(first, then, Order::REQ_SAME_NODE);
        }
    }
}
