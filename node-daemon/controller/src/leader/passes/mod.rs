//! Every change that the DC makes to the scheduler's transition. The scheduler itself must give Pacemaker's result.

pub(super) mod busy;
mod circles;
pub(super) mod precautions;
pub(super) mod redefined;

use cib_model::Document;
use policy_engine::transition::Transition;

use super::run::task;
use super::stale_history;
use crate::context::Context;
use crate::task::Task;

/// What the passes need to know of the scheduler's input.
#[derive(Debug, Default)]
pub(super) struct InputFacts {
    migration_targets: Vec<String>,
    has_interrupted_migration: bool,
    has_quorum: bool,
    active: redefined::Active,
    /// `None` unless an earlier transition has actions in flight.
    busy: Option<Box<(busy::Busy, busy::Dependencies)>>,
}

impl InputFacts {
    pub fn read(cib: &Document, busy: Option<busy::Busy>) -> InputFacts {
        InputFacts {
            migration_targets: precautions::migration_targets(cib),
            has_interrupted_migration: stale_history::has_interrupted_migration(cib),
            has_quorum: cib.root().attribute("have-quorum") == Some("1"),
            active: redefined::active(cib),
            busy: busy.map(|busy| Box::new((busy, busy::Dependencies::read(cib)))),
        }
    }
}

/// Returns the transition to execute, and whether another must follow even if it succeeds.
pub(super) fn apply(
    cx: &Context,
    mut transition: Transition,
    input: &InputFacts,
) -> (Transition, bool) {
    let mut actions = transition.synapses().iter().map(|step| &step.action);
    let mut is_followed = input.has_interrupted_migration
        && actions.any(|action| action.resource.is_some() && task(action) == Task::Stop);
    // Without quorum, `freeze` allows a restart but no start in a later transition.
    if input.has_quorum
        && let Some(first) = redefined::without_unprobed_starts(&transition, &input.active)
    {
        (transition, is_followed) = (first, true);
    }
    transition = precautions::without_shutdown_of(transition, &input.migration_targets);
    precautions::wait_for_probes(&mut transition);
    precautions::find_guests_before_fencing(&mut transition);
    transition = precautions::without_unreachable_arrivals(transition, |node| {
        cx.remotes.host(node).is_some()
    });
    circles::untie(&mut transition);
    if let Some((busy, dependencies)) = input.busy.as_deref() {
        transition = dependencies.omit(busy, transition);
        // The same empty transition would follow until the overtaken one is over.
        is_followed &= transition.synapses().iter().any(|step| step.action.resource.is_some());
    }
    precautions::fence_first(&mut transition);
    (transition, is_followed)
}
