//! Makes starts give way that only wait for a health check or a unit.
//!
//! A cancelled wait stops nothing and is no failure. The start stays pending in the history, so the next transition
//! repeats it beside the other work, or stops the resource.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_messages::ToController;
use cluster_types::Timers;
use policy_engine::transition::{GraphAction, Transition};

use super::Timer;
use super::healing::Healing;
use super::independence::{InFlight, Unfinished};
use super::passes::precautions::with_followers;
use super::passes::without;
use super::run::{Run, base, is_probe, is_same_instance, node, repeats, task};
use crate::context::Context;
use crate::task::Task;

/// A start whose agent still runs ignores a cancellation, so that is repeated.
const REPEAT: Duration = Duration::from_millis(500);
const HEALTH_CHECK: &str = "CRM_meta_health_check";

#[derive(Default)]
pub(super) struct StartWaits {
    /// The starts in flight that hold up other work.
    in_the_way: Vec<GraphAction>,
    /// The primitives whose waits were cancelled since the DC was last idle.
    cancelled: BTreeSet<String>,
}

/// A remote node's executor cannot cancel a start.
pub(super) fn may_wait(action: &GraphAction) -> bool {
    task(action) == Task::Start
        && action.head.router_node.is_none()
        && [HEALTH_CHECK, "CRM_meta_unit_timeout"]
            .iter()
            .any(|name| action.attributes.get(name).is_some())
}

/// The starts in flight that are no longer wanted, as in maintenance, or hold up an action that need not follow them.
fn in_the_way(transition: &Transition, in_flight: &InFlight) -> Vec<GraphAction> {
    // The settings of an adopted start are unknown. Its executor ignores the cancellation unless it waits.
    let starts = Vec::from_iter(in_flight.actions.iter().filter(|work| {
        may_wait(&work.action) || work.adopted.is_some() && task(&work.action) == Task::Start
    }));
    if starts.is_empty() {
        return Vec::new();
    }
    let waiting = in_flight.waiting(transition);
    let expected = with_followers(transition, |step| {
        in_flight
            .actions
            .iter()
            .any(|work| work.has_same_configuration && repeats(&step.action, &work.action))
    });
    let actions = || transition.synapses().iter().map(|step| &step.action);
    let held = Vec::from_iter(actions().filter(|action| {
        let matters = match task(action) {
            Task::Fence | Task::ShutDown => true,
            Task::Start | Task::Stop | Task::Promote | Task::Demote | Task::MigrateTo => {
                action.resource.is_some()
            }
            _ => is_probe(action),
        };
        matters && waiting.holds(action) && !expected.contains(&action.head.id)
    }));
    let set = |action: &GraphAction| in_flight.sets.get(base(action)?);
    let needed = starts.into_iter().filter(
        |Unfinished { action: start, has_same_configuration, is_retry, .. }| {
            let is_wanted =
                actions().any(|action| task(action) == Task::Start && base(action) == base(start));
            // After a cleanup, a probe would replace the wait, and take a slow start for complete or failed.
            let is_erased =
                actions().any(|action| is_probe(action) && is_same_instance(action, start));
            let holds_up = |action: &&GraphAction| {
                !has_same_configuration || set(action).is_none() || set(action) == set(start)
            };
            !is_wanted || (*is_retry || !is_erased) && held.iter().any(holds_up)
        },
    );
    needed.map(|work| work.action.clone()).collect()
}

impl StartWaits {
    /// Cancels the waits that hold up a transition, and removes the starts that would hold up the shutdown of the DC.
    pub(super) fn give_way(
        &mut self,
        cx: &mut Context,
        transition: Transition,
        in_flight: Option<&InFlight>,
        runs: &[Run],
        timers: &mut Timers<Timer>,
    ) -> Transition {
        self.in_the_way = in_flight.map_or_else(Vec::new, |work| in_the_way(&transition, work));
        self.cancel(cx, runs, timers);
        // The DC has to outlast the whole transition, so it leaves the cancelled starts to its successor.
        let mut actions = transition.synapses().iter().map(|step| &step.action);
        let shutdown = actions
            .find(|action| task(action) == Task::ShutDown && node(&action.head) == Some(&cx.name));
        let Some(shutdown) = shutdown.map(|action| action.head.id) else { return transition };
        let cancelled = &self.cancelled;
        let left = with_followers(&transition, |step| {
            task(&step.action) == Task::Start
                && base(&step.action).is_some_and(|id| cancelled.contains(id))
        });
        without(transition, |number| left.contains(&number) && !left.contains(&shutdown))
    }

    /// The numbers of the starts that continue a cancelled wait, or may wait as part of a retry. Under load, one of them
    /// would take the only place that the limits leave.
    pub(super) fn starts_that_give_way(
        &self,
        transition: &Transition,
        healing: &Healing,
    ) -> BTreeSet<u32> {
        let cancelled = &self.cancelled;
        let starts = transition.synapses().iter().map(|step| &step.action).filter(|action| {
            (base(action).is_some_and(|id| cancelled.contains(id))
                || healing.is_part_of_retry(action))
                && may_wait(action)
        });
        starts.map(|action| action.head.id).collect()
    }

    pub(super) fn cancel(&mut self, cx: &mut Context, runs: &[Run], timers: &mut Timers<Timer>) {
        self.in_the_way.retain(|start| {
            runs.iter()
                .flat_map(|run| run.executor.in_flight())
                .any(|action| action.head == start.head)
        });
        for start in &self.in_the_way {
            let host = node(&start.head).and_then(|name| cx.peers.by_name(name));
            if let Some((resource, host)) = start.resource.as_ref().zip(host) {
                cx.out.send_to(host, ToController::CancelWait(resource.id.clone()));
                self.cancelled.extend(base(start).filter(|_| may_wait(start)).map(str::to_owned));
                timers.arm(Timer::CancelWaits, cx.now.elapsed + REPEAT);
            }
        }
    }
}
