//! Lets the recovery of a lost node overtake slow actions.
//!
//! The aborted transition is set aside and finishes on its own. Until then, new transitions leave out the resources
//! that its actions may affect.

use std::collections::BTreeSet;
use std::time::Duration;

use policy_engine::transition::executor::{CompletionAction, INFINITY, Progress};
use policy_engine::transition::{GraphAction, Transition, TransitionKey};

use super::run::{Run, node};
use super::{Leader, Timer};
use crate::context::Context;

/// Most actions finish within this time, and one complete transition is better than two partial ones.
const GRACE: Duration = Duration::from_secs(1);

/// Aborted transitions with actions in flight.
#[derive(Default)]
pub(super) struct Overtaken(pub Vec<Run>);

impl Overtaken {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn action(&self, key: &TransitionKey) -> Option<&GraphAction> {
        self.0.iter().find(|run| run.id == key.transition)?.action(key.action.try_into().ok()?)
    }

    pub fn confirm(&mut self, key: &TransitionKey, failed: bool) {
        let run = self.0.iter_mut().find(|run| run.id == key.transition);
        if let Some((run, number)) = run.zip(key.action.try_into().ok()) {
            run.confirm(number, failed);
        }
    }

    /// The resources of the actions in flight, and the connections through which they run.
    pub fn busy(&self) -> BTreeSet<&str> {
        let actions = self.0.iter().flat_map(|run| run.executor.under_way());
        actions.flat_map(subjects).collect()
    }
}

/// The resource of an action, and the remote node on which it runs.
pub(super) fn subjects(action: &GraphAction) -> impl Iterator<Item = &str> {
    let remote = node(&action.head).filter(|_| action.head.router_node.is_some());
    super::run::base(action).into_iter().chain(remote)
}

impl Leader {
    fn is_delayed(&self) -> bool {
        let is_slow = |run: &Run| {
            !run.is_over() && !run.is_fencing() && run.executor.completion().1.is_some()
        };
        self.is_recovering && self.stage.is_joined() && self.run.as_ref().is_some_and(is_slow)
    }

    pub(super) fn watch_for_delay(&mut self, cx: &Context) {
        if !self.is_delayed() {
            self.timers.cancel(&Timer::Overtake);
        } else if !self.timers.is_armed(&Timer::Overtake) {
            self.timers.arm(Timer::Overtake, cx.now.elapsed + GRACE);
        }
    }

    pub(super) fn overtake(&mut self) {
        let is_delayed = self.is_delayed();
        let Some(mut run) = self.run.take_if(|_| is_delayed) else { return };
        let slow: Vec<_> =
            run.executor.under_way().map(|action| &*action.head.operation_key).collect();
        log::info!(
            "controller: recovering from a node failure without waiting for {}",
            slow.join(", ")
        );
        run.executor.abort(INFINITY, CompletionAction::Restart, "Node failure");
        // Failures are counted with the options of the last transition.
        let mut empty = Run::new(
            Transition::new(run.executor.transition().attributes.clone(), Vec::new()),
            None,
        );
        (empty.over, empty.rules, empty.downed) = (true, run.rules.clone(), run.downed.clone());
        self.run = Some(empty);
        self.overtaken.0.push(run);
        self.want_calculation();
    }

    /// Sends the notifications that follow their actions, and drops the transitions that have finished.
    pub(super) fn finish_overtaken(&mut self, cx: &mut Context) {
        if self.overtaken.is_empty() || !cx.is_ring_settled() {
            return;
        }
        let before = self.overtaken.0.len();
        self.overtaken.0.retain_mut(|run| {
            let (progress, _) = run.fire(cx);
            if progress != Progress::Pending {
                run.log_end(progress);
            }
            progress == Progress::Pending
        });
        if self.overtaken.0.len() < before {
            self.restart_transition(cx, "Earlier transition complete");
        }
    }
}
