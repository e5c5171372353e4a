//! Lets the recovery of a lost node overtake slow actions, and any work overtake a retry or a start that only waits.
//!
//! A transition that delays the next one is set aside and finishes on its own. Until then, new transitions act
//! only on independent resources. Its expected results abort nothing: two clones would otherwise interrupt each other
//! after their pre-notifications for ever.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_text::without_number;
use cluster_types::log;
use policy_engine::transition::executor::{CompletionAction, INFINITY, Progress};
use policy_engine::transition::{ActionKind, GraphAction, Transition, TransitionKey};

use super::independence::{Unfinished, fenced_guest};
use super::repeated_starts::RepeatedStarts;
use super::run::{Budget, Ranks, Run, base, task};
use super::stage::{Planning, Stage};
use super::start_waits::{StartWaits, may_wait};
use super::{Leader, Timer};
use crate::context::Context;
use crate::task::Task;

/// Lets actions that were just sent be recorded as pending, and results that arrive together share a scheduler run.
const GRACE: Duration = Duration::from_millis(100);

/// Lasts from the loss of a node until the DC is idle.
#[derive(Default)]
pub(super) struct Failover {
    pub is_active: bool,
    /// The transitions that were set aside.
    pub overtaken: Vec<Run>,
    /// Their unfinished actions when the scheduler last ran.
    unfinished: Vec<Unfinished>,
    pub repeated_starts: RepeatedStarts,
    pub start_waits: StartWaits,
    /// The transitions with nothing else in flight that were to send the notifications about a saved state.
    pub recovery_attempts: u32,
    pub ranks: Ranks,
    /// The remote connections whose failure was counted before their fencing began.
    pub failed_connections: BTreeSet<String>,
}

impl Failover {
    /// The overtaken transition and the action number that a key refers to. An action that was given up and then
    /// adopted is in two of them, and the later one counts.
    pub fn find(&mut self, uuid: &str, key: &TransitionKey) -> Option<(&mut Run, u32)> {
        let run = self.overtaken.iter_mut().rfind(|run| run.has_key(uuid, key));
        run.map(|run| (run, key.action.cast_unsigned()))
    }

    pub fn abort(&mut self, reason: &str) {
        for run in &mut self.overtaken {
            run.executor.abort(INFINITY, CompletionAction::Restart, reason);
        }
    }

    fn current_work(&self, cx: &Context) -> Vec<Unfinished> {
        let actions = self.overtaken.iter().flat_map(|run| {
            let uuid = run.adopted.as_ref().map_or(&cx.uuid, |key| &key.uuid);
            let has_same_configuration = cx.handover.has_same_configuration(uuid, run.id);
            let actions = run.executor.in_flight().chain(run.executor.upcoming());
            actions.filter(|action| base(action).or(fenced_guest(action)).is_some()).map(
                move |action| Unfinished {
                    action: action.clone(),
                    adopted: run.adopted.clone(),
                    has_same_configuration,
                    is_retry: false,
                },
            )
        });
        actions.collect()
    }

    /// The actions that the next transition must not interfere with.
    pub fn snapshot(&mut self, cx: &Context) -> Vec<Unfinished> {
        self.unfinished = self.current_work(cx);
        self.unfinished.clone()
    }

    /// A stop that fencing implies is a pseudo-action.
    pub fn note_displaced(&mut self, transition: &Transition) {
        let heads = transition.synapses().iter().map(|step| &step.action.head);
        let pseudo = heads.filter(|head| head.kind == ActionKind::Pseudo);
        let ids =
            pseudo.filter_map(|it| it.operation_key.strip_suffix("_stop_0").map(without_number));
        self.ranks.displaced.extend(ids.map(str::to_owned));
    }

    pub fn budget(&self, current: &Run) -> Option<Budget<'_>> {
        self.is_active.then(|| Budget::new(self.overtaken.iter().chain([current]), &self.ranks))
    }
}

impl Leader {
    fn is_delayed(&self) -> bool {
        let delays = |run: &Run| {
            let delays_own_shutdown = run.shutdown && run.executor.in_flight().any(may_wait);
            !run.is_over()
                && !run.is_fencing()
                && (run.is_aborted() || self.wanted || delays_own_shutdown)
        };
        self.run.as_ref().is_some_and(|run| {
            delays(run) && (self.failover.is_active || self.yielding(run).next().is_some())
        })
    }

    /// The numbers of the actions in flight that any other work may overtake.
    fn yielding(&self, run: &Run) -> impl Iterator<Item = u32> {
        let actions = run.executor.in_flight();
        actions
            .filter(|action| may_wait(action) || self.healing.is_part_of_retry(action))
            .map(|action| action.head.id)
    }

    pub(super) fn watch_for_delay(&mut self, cx: &Context) {
        if !self.is_delayed() {
            self.timers.cancel(&Timer::Overtake);
        } else if !self.timers.is_armed(&Timer::Overtake) {
            self.timers.arm(Timer::Overtake, cx.now.elapsed + GRACE);
        }
    }

    pub(super) fn overtake(&mut self, cx: &Context) {
        let is_delayed = self.is_delayed();
        let Some(mut run) = self.run.take_if(|_| is_delayed) else { return };
        self.failover.is_active = true;
        let yielding = Vec::from_iter(self.yielding(&run));
        run.before_loss.extend(yielding);
        let slow: Vec<_> =
            run.executor.in_flight().map(|action| &*action.head.operation_key).collect();
        log::info!(
            "controller: scheduling without waiting for transition {} (in flight: {})",
            run.id,
            slow.join(", ")
        );
        // Only the current transition takes nodes down.
        let downs = |action: &GraphAction| matches!(task(action), Task::Fence | Task::ShutDown);
        if run.is_aborted() || run.executor.upcoming().any(downs) {
            run.executor.abort(INFINITY, CompletionAction::Restart, "Node failure");
            self.delay_transition(cx);
        }
        // Failures are counted with the options of the last transition.
        let mut empty = Run::new(
            Transition::new(run.executor.transition().attributes.clone(), Vec::new()),
            None,
        );
        (empty.over, empty.rules, empty.downed) = (true, run.rules.clone(), run.downed.clone());
        self.run = Some(empty);
        self.failover.overtaken.push(run);
        self.want_calculation();
    }

    /// Returns false unless the action belongs to an overtaken transition and was in flight.
    pub(super) fn confirm_overtaken(
        &mut self,
        cx: &mut Context,
        key: &TransitionKey,
        failed: bool,
    ) -> bool {
        let Some((run, number)) = self.failover.find(&cx.uuid, key) else { return false };
        let was_in_flight = run.confirm(number, failed);
        if was_in_flight && run.action(number).is_some_and(|it| run.precedes_promotion(it)) {
            self.scores.begin(cx, &mut self.timers);
        }
        // The scheduler's input must have this result, and the attributes that its agent has set.
        if matches!(
            self.stage,
            Stage::Planning(Planning::Gathering { .. } | Planning::Reviewing { .. })
        ) {
            self.want_calculation();
        }
        was_in_flight
    }

    pub(super) fn schedule_released(&mut self, cx: &Context) {
        let current = self.failover.current_work(cx);
        let busy: BTreeSet<_> = current.iter().map(|work| base(&work.action)).collect();
        self.wanted |=
            self.failover.unfinished.iter().any(|work| !busy.contains(&base(&work.action)));
    }

    /// Continues the overtaken transitions, and drops the finished ones. A node refuses actions while it joins.
    pub(super) fn finish_overtaken(&mut self, cx: &mut Context) {
        let Failover { overtaken, ranks, .. } = &mut self.failover;
        let may_act =
            cx.is_ring_settled() && self.stage.is_joined() && !self.timers.is_armed(&Timer::Scores);
        if overtaken.is_empty() || !may_act {
            return;
        }
        let mut budget = Budget::new(overtaken.iter().chain(&self.run), ranks);
        overtaken.retain_mut(|run| {
            let (progress, _) = run.fire(cx, Some(&mut budget));
            if progress != Progress::Pending {
                if run.adopted.is_none() {
                    run.log_end(progress);
                }
                self.wanted = true;
            } else if std::mem::take(&mut run.has_advanced)
                && !self.timers.is_armed(&Timer::Released)
            {
                self.timers.arm(Timer::Released, cx.now.elapsed + GRACE);
            }
            progress == Progress::Pending
        });
    }
}
