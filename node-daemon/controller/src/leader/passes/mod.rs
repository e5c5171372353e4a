//! Every change that the DC makes to the scheduler's transition. The scheduler itself must give Pacemaker's result.

mod cycles;
pub(super) mod precautions;
pub(super) mod redefined;
mod second_copies;

use cib_model::Document;
use policy_engine::StartRules;
use policy_engine::transition::Transition;

use self::second_copies::SecondCopies;
use super::independence::InFlight;
use super::overtaking::Failover;
use super::removals::Remnants;
use super::reprobes::Due;
use super::run::{Run, task};
use super::{stale_history, unrecovered};
use crate::context::Context;
use crate::recorder;
use crate::task::Task;

/// How often an aborted recovery is repeated for its notifications. Their own agents may cause the aborts.
const MAX_REPEATS: u32 = 3;

/// What the passes need to know of the scheduler's input.
#[derive(Debug, Default)]
pub(super) struct InputFacts {
    migration_targets: Vec<String>,
    has_interrupted_migration: bool,
    has_quorum: bool,
    active: redefined::Active,
    forgotten: redefined::Active,
    /// `None` unless an earlier transition has actions in flight.
    pub in_flight: Option<InFlight>,
    /// If this is set, the input is only for these probes.
    pub reprobes: Option<Due>,
    pub remnants: Remnants,
    /// The nodes whose startup fencing waits.
    pub unfenced: Vec<String>,
    second_copies: SecondCopies,
}

impl InputFacts {
    pub fn read(
        cx: &mut Context,
        cib: &Document,
        in_flight: Option<InFlight>,
        remnants: Remnants,
    ) -> InputFacts {
        InputFacts {
            migration_targets: precautions::migration_targets(cib),
            has_interrupted_migration: stale_history::has_interrupted_migration(cib),
            has_quorum: cib.root().attribute("have-quorum") == Some("1"),
            active: redefined::active(cib),
            forgotten: redefined::forgotten(cib)
                .map(|(node, id)| (node.into(), id.into()))
                .collect(),
            in_flight,
            reprobes: None,
            remnants,
            unfenced: super::startup_fencing::review(cx, cib),
            second_copies: match cx.self_healing && cx.handover.unrecovered().is_empty() {
                true => SecondCopies::find(cib, cx.date()),
                false => SecondCopies::default(),
            },
        }
    }

    pub fn for_reprobes(due: Due) -> InputFacts {
        InputFacts { reprobes: Some(due), ..InputFacts::default() }
    }

    pub fn left_behind(&self, transition: &Transition) -> redefined::Active {
        redefined::left_behind(transition, &self.forgotten)
    }
}

/// Turns the scheduler's transition into the one to execute, and records the decision.
pub(super) fn prepare(
    cx: &mut Context,
    mut transition: Transition,
    input: &InputFacts,
    rules: &StartRules,
    source: Option<String>,
    failover: &mut Failover,
) -> Run {
    renumber(cx, &mut transition);
    let requested = std::mem::take(&mut failover.repeated_starts);
    let fencing = recorder::planned_fencings(&transition);
    let (mut delayed, mut remaining) = (Default::default(), unrecovered::States::new());
    if let Some(in_flight) = &input.in_flight {
        let waiting = in_flight.waiting(&transition);
        delayed = waiting.delayed(&transition);
        failover.repeated_starts = requested.after(&transition, in_flight, &waiting);
        remaining = unrecovered::remaining(cx, &in_flight.cib, &transition, &waiting);
        transition = waiting.independent_part(transition, &input.forgotten);
    } else if failover.recovery_attempts < MAX_REPEATS {
        remaining = unrecovered::until_notified(cx, &transition);
    }
    // The next transition drops the retained states, or repeats their recovery.
    let retains = input.in_flight.is_none() && !remaining.is_empty();
    failover.recovery_attempts += u32::from(retains);
    let (transition, fenced) = unrecovered::without_repeated_fencing(cx, transition);
    let (transition, is_followed) = add_precautions(cx, transition, input, rules);
    recorder::decided(cx, &transition, fencing, source.as_deref());
    recorder::delayed(cx, delayed);
    let mut run = Run::new(transition, source);
    run.recovers = remaining.keys().cloned().collect();
    (run.is_followed, run.unrecovered) = (is_followed || retains, remaining);
    fenced.iter().for_each(|target| run.skip_fencing(cx, target));
    run
}

/// A restarted scheduler counts from 1 again. With a repeated transition key, an old result could confirm a new action.
pub(super) fn renumber(cx: &mut Context, transition: &mut Transition) {
    if let Some((_, id)) =
        transition.attributes.iter_mut().find(|(name, _)| name == "transition_id")
    {
        cx.last_transition = cx.last_transition.wrapping_add(1).max(id.parse().unwrap_or(0));
        *id = cx.last_transition.to_string();
    }
}

/// Removes the actions with these numbers. The remaining ones no longer wait for them.
pub(super) fn without(transition: Transition, is_removed: impl Fn(u32) -> bool) -> Transition {
    if !transition.synapses().iter().any(|step| is_removed(step.action.head.id)) {
        return transition;
    }
    let kept = transition.synapses().iter().filter(|step| !is_removed(step.action.head.id));
    let mut steps: Vec<_> = kept.cloned().collect();
    steps.iter_mut().for_each(|step| step.inputs.retain(|input| !is_removed(input.id)));
    Transition::new(transition.attributes, steps)
}

/// Also returns whether another transition must follow even if this one succeeds.
fn add_precautions(
    cx: &Context,
    mut transition: Transition,
    input: &InputFacts,
    rules: &StartRules,
) -> (Transition, bool) {
    let mut actions = transition.synapses().iter().map(|step| &step.action);
    let mut is_followed = input.has_interrupted_migration
        && actions.any(|action| action.resource.is_some() && task(action) == Task::Stop);
    // Without quorum, `freeze` and `demote` allow a restart but no start in a later transition.
    let can_wait =
        |resource: &str| input.has_quorum || rules.recovery_without_quorum(resource).is_none();
    if let Some(first) = redefined::without_unprobed_starts(&transition, &input.active, can_wait) {
        (transition, is_followed) = (first, true);
    }
    let (mut transition, awaits_removals) = input.remnants.apply(transition);
    is_followed |= awaits_removals | input.second_copies.stop_alone(&mut transition);
    transition = precautions::without_shutdown_of(transition, &input.migration_targets);
    precautions::wait_for_probes(&mut transition);
    precautions::find_guests_before_fencing(&mut transition);
    transition = precautions::without_unreachable_arrivals(transition, |node| {
        cx.remotes.host(node).is_some()
    });
    if cx.has_watchdog || cx.arms_watchdogs {
        precautions::start_devices_after_fencing(&mut transition);
    }
    cycles::untie(&mut transition);
    precautions::fence_first(&mut transition);
    (transition, is_followed)
}
