//! Carries out a transition. Which actions may start is decided by policy-engine's executor.

use std::sync::Arc;
use std::time::Duration;

use cluster_messages::NodeId;
use cluster_messages::mutation::{Mutation, planted};
use cluster_types::log;
use policy_engine::StartRules;
use policy_engine::transition::executor::{CompletionAction, INFINITY, Progress};

use super::overtaking::Failover;
use super::results::record_lost;
use super::run::{Budget, Collector, Run};
use super::schedule::QUORUM_GAINED;
use super::stage::Stage;
use super::{Leader, Next, Timer};
use crate::context::{Call, Context, Expected};
use crate::status;
use crate::task::Task;

/// How long a controller may take to restart if the tolerance is shorter.
const CONTROLLER_RETURNS: Duration = Duration::from_secs(1);

/// Each pass looks at all steps that wait for a limit. With more than so many, as when a large cluster is probed, results
/// share a pass: one after each would take all the DC's time.
const MANY_HELD: u32 = 2000;
const PAUSE_FOR_EACH: Duration = Duration::from_nanos(500);

impl Leader {
    /// Takes a transition; its first pass comes with the next [`Leader::pass`].
    pub(super) fn load(&mut self, cx: &mut Context, mut run: Run, rules: Arc<StartRules>) {
        cx.handover.scheduled(&cx.uuid, run.id);
        run.rules = Some((rules, cx.is_quorate()));
        run.waived = std::mem::take(&mut self.refusals.waived);
        if let Some(last) = self.run.take_if(|_| planted(Mutation::KeepFencingTokens)) {
            run.fences = last.fences;
        }
        // In the words, and with the name of the controller, by which `crm history` finds transitions.
        log::info!(
            "crmd: Processing graph {} with {} steps, derived from {}",
            run.id,
            run.executor.transition().synapses().len(),
            run.source.as_deref().unwrap_or("an input that was not saved")
        );
        self.run = Some(run);
    }

    /// Fires what may run, until nothing more can be fired.
    pub(super) fn pass(&mut self, cx: &mut Context) -> Next {
        let Some(run) = self.run.as_mut().filter(|run| !run.over && cx.is_ring_settled()) else {
            return Next::Stay;
        };
        if self.timers.is_armed(&Timer::Pass) || self.timers.is_armed(&Timer::Scores) {
            return Next::Stay;
        }
        let mut budget = self.failover.budget(run);
        run.has_advanced = false;
        let (progress, held) = run.fire(cx, budget.as_mut());
        if progress != Progress::Pending {
            return self.complete(cx, progress);
        }
        // An action that could not be sent is over at once, but keeps its place in the budget until the next pass.
        if held > MANY_HELD || held > 0 && run.has_advanced {
            self.timers.arm(Timer::Pass, cx.now.elapsed + PAUSE_FOR_EACH * held);
        }
        Next::Stay
    }

    fn complete(&mut self, cx: &mut Context, progress: Progress) -> Next {
        let Some(run) = &mut self.run else { return Next::Stay };
        run.over = true;
        let (mut completion, _) = run.executor.completion();
        // A transition that did not go as planned may leave something running here; the next one
        // will have the shutdown in it again.
        if run.shutdown && completion == CompletionAction::Done {
            completion = CompletionAction::Shutdown;
        }
        if run.is_followed && completion == CompletionAction::Done {
            completion = CompletionAction::Restart;
        }
        run.log_end(progress);

        if run.executor.tally().pending == 0 && run.fences.is_empty() {
            run.forget_steps();
        }
        match completion {
            CompletionAction::Done | CompletionAction::Wait => {
                if matches!(self.stage, Stage::Executing)
                    && self.failover.overtaken.is_empty()
                    && !self.wanted
                {
                    self.failover = Failover::default();
                    self.enter(cx, Stage::Idle);
                }
            }
            CompletionAction::Restart => {
                self.wanted = true;
                self.delay_transition(cx);
            }
            CompletionAction::Shutdown => return Next::Leave,
        }
        self.review_soon(cx);
        self.check_join(cx);
        Next::Stay
    }

    pub(super) fn delay_transition(&mut self, cx: &Context) {
        if matches!(self.stage, Stage::Executing) && !cx.options.transition_delay.is_zero() {
            self.timers.arm(Timer::TransitionDelay, cx.now.elapsed + cx.options.transition_delay);
        }
    }

    /// An action is over. False if it was not in flight.
    pub(super) fn confirm_action(&mut self, number: u32, failed: bool) -> bool {
        self.run.as_mut().is_some_and(|run| run.confirm(number, failed))
    }

    /// Aborts the current or pending transition, and requests a new one.
    pub fn restart_transition(&mut self, cx: &mut Context, reason: &str) {
        self.abort(cx, INFINITY, CompletionAction::Restart, reason);
    }

    /// Aborts the transition in flight, or plans anew if there is none.
    pub(super) fn abort(
        &mut self,
        cx: &mut Context,
        priority: i32,
        completion: CompletionAction,
        reason: &str,
    ) {
        let delay = cx.options.transition_delay;
        self.timers.cancel(&Timer::QuorumGained);
        if priority > 0 {
            self.failover.abort(reason);
        }
        let planning = self.call_off_calculation();
        let running = self.run.as_mut().filter(|run| !run.over);
        if let Some(run) = running {
            log::info!("controller: transition {} aborted: {reason}", run.id);
            let priority = if planted(Mutation::AbortTooLow) { 0 } else { priority };
            run.executor.abort(priority, completion, reason);
            self.wanted |= planning || self.tasks.are_configured && run.is_fencing();
            return;
        }
        if planning || completion == CompletionAction::Restart {
            let level = if planning || self.wanted { log::Level::Debug } else { log::Level::Info };
            log::log!(level, "controller: running the scheduler: {reason}");
            self.wanted = true;
            if !delay.is_zero() {
                self.timers.arm(Timer::TransitionDelay, cx.now.elapsed + delay);
            }
        }
        self.calculate_if_wanted(cx);
    }

    /// Lets no more of the transition begin; what is in flight ends.
    pub(super) fn halt_transition(&mut self) {
        self.break_off(CompletionAction::Wait, "Peer halt");
    }

    /// After a join: what was planned before counts no longer.
    pub(super) fn cancel_transition(&mut self) {
        self.break_off(CompletionAction::Restart, "Peer cancelled");
    }

    fn break_off(&mut self, completion: CompletionAction, reason: &str) {
        self.call_off_calculation();
        self.wait_limit = None;
        self.failover.abort(reason);
        if let Some(run) = self.run.as_mut().filter(|run| !run.over) {
            run.executor.abort(INFINITY, completion, reason);
        }
    }

    /// A node did not answer for an action.
    pub(super) fn action_lost(&mut self, cx: &mut Context) {
        let overdue =
            self.runs().find_map(|run| Some((run.deadlines.pop_due(cx.now.elapsed)?, run)));
        let Some((number, run)) = overdue else { return };
        let Some(action) = run.action(number).cloned() else { return };
        if run.over {
            return;
        }
        log::error!(
            "controller: timeout waiting for the result of {}; treating the action as failed",
            action.head.operation_key
        );
        let key = run.transition_key(cx, &action);
        run.confirm(number, true);
        record_lost(cx, &action, &key);
        self.restart_transition(cx, "Action lost");
    }

    /// Handles a member that left, cleanly or not.
    pub fn member_lost(&mut self, cx: &mut Context, node: NodeId) {
        // A cleanup may be waiting for that node, and must not delay its fencing.
        self.timers.cancel(&Timer::Cleanup);
        let xml_id = node.to_string();
        let name = cx.peers.name(node).to_owned();
        match self.run.as_ref().and_then(|run| run.takes_down(&xml_id)) {
            Some(Task::Fence) => {
                self.failover.overtaken.iter_mut().for_each(|run| run.fail_node(&name, &xml_id))
            }
            Some(_) => {
                log::info!("controller: {name} has left the cluster after a clean shutdown");
                // Whatever else was in flight there, a probe for instance, will not be heard of again.
                self.fail_actions(&name, &xml_id);
            }
            None if planted(Mutation::ExpectLossOfAll) => {
                let run = self.run.as_mut().filter(|run| !run.over);
                run.map(|run| run.executor.fail_node(&name, &xml_id));
                cx.write(status::history_removal(cx, &name), Call::Write { what: "history" });
                self.want_calculation();
            }
            None => {
                self.fail_actions(&name, &xml_id);
                self.failover.is_active = true;
                // What is planned next has to know it.
                status::write_node_state(cx, node);
                self.await_return(cx, node);
                if matches!(self.stage, Stage::Integration(_) | Stage::Finalization(_)) {
                    self.halt_transition();
                    self.want_calculation();
                } else {
                    self.restart_transition(cx, "Node failure");
                }
                return;
            }
        }
        status::write_node_state(cx, node);
    }

    /// Handles a change in whether a node may be running resources, and so in its expected state.
    pub fn expectation_changed(&mut self, cx: &mut Context, node: NodeId) {
        status::write_node_state(cx, node);
        if !lacks_controller(cx) {
            self.timers.cancel(&Timer::ControllerReturn);
        }
        let run = self.run.as_ref().filter(|run| !run.is_over());
        let is_arriving = cx.peers.get(node).is_some_and(|peer| peer.member) || !cx.is_quorate();
        if matches!(self.stage, Stage::Idle)
            && (is_arriving || self.timers.is_armed(&Timer::QuorumGained))
        {
            // Nodes are about to join, and resources would start elsewhere and then move to them.
            self.timers.arm(Timer::QuorumGained, cx.now.elapsed + QUORUM_GAINED);
        } else if run.is_none_or(|run| run.takes_down(&node.to_string()).is_none()) {
            self.restart_transition(cx, "Tenure change");
        }
    }

    /// Handles a lost Pacemaker Remote node: the results of its pending actions will not arrive, unless it was due to
    /// stop.
    pub fn remote_lost(&mut self, cx: &mut Context, node: &str) {
        if self.run.as_ref().is_some_and(|run| run.takes_down(node).is_some()) {
            return self.failover.overtaken.iter_mut().for_each(|run| run.fail_node(node, node));
        }
        self.fail_actions(node, node);
        self.failover.is_active = true;
        self.restart_transition(cx, "Node failure");
    }

    /// Actions that were to be done on a node that is gone have failed.
    fn fail_actions(&mut self, name: &str, xml_id: &str) {
        self.runs().filter(|run| !run.over).for_each(|run| run.fail_node(name, xml_id));
    }

    fn await_return(&mut self, cx: &Context, node: NodeId) {
        let is_member = cx.peers.get(node).is_some_and(|peer| peer.member);
        if !is_member {
            self.timers.cancel(&Timer::TransitionDelay);
        }
        // The loss of a node neither extends nor ends the wait for another node's controller.
        if is_member || !lacks_controller(cx) {
            self.await_controllers(cx);
        }
    }

    /// The scheduler would fence a member that has lost its controller, so scheduling waits for the restart.
    pub(super) fn await_controllers(&mut self, cx: &Context) {
        if lacks_controller(cx) {
            let timeout = cx.tolerance.max(CONTROLLER_RETURNS);
            self.timers.arm(Timer::ControllerReturn, cx.now.elapsed + timeout);
        } else {
            self.timers.cancel(&Timer::ControllerReturn);
        }
    }
}

fn lacks_controller(cx: &Context) -> bool {
    let mut peers = cx.peers.iter().map(|(_, peer)| peer);
    peers.any(|peer| peer.member && !peer.online && peer.expected == Some(Expected::Member))
}

impl Run {
    /// Initiates all actions that may run. Also returns how many wait for a limit.
    pub fn fire(
        &mut self,
        cx: &mut Context,
        mut budget: Option<&mut Budget<'_>>,
    ) -> (Progress, u32) {
        self.initiate_deferred(cx);
        let limits = cx.load.job_limits(&cx.peers, &cx.options);
        let batch = cx.load.batch_limit(&cx.peers, self.batch);
        loop {
            let migration_limit = self.executor.transition().attribute("migration-limit");
            let migration_limit = migration_limit.and_then(|l| l.parse().ok()).filter(|l| *l > 0);
            self.executor.set_batch_limit(if budget.is_some() {
                0
            } else {
                self.batch_limit(batch)
            });
            let mut collector = Collector {
                limits: &limits,
                failover: budget.as_deref_mut().map(|budget| (budget, batch)),
                migration_limit,
                jobs: &mut self.jobs,
                idle: &mut self.idle,
                exempt: &self.before_loss,
                fired: Vec::new(),
                held: 0,
                local: &cx.name,
                shutdown: &mut self.shutdown,
            };
            let progress = self.executor.pass(&mut collector);
            let Collector { fired, held, .. } = collector;
            for action in fired {
                self.initiate(cx, &action);
            }
            if progress != Progress::Active {
                return (progress, held);
            }
        }
    }

    fn fail_node(&mut self, name: &str, xml_id: &str) {
        self.before_loss = self.executor.in_flight().map(|action| action.head.id).collect();
        for number in self.executor.fail_node(name, xml_id) {
            self.release_job(number);
        }
        for (number, host) in self.routed.clone() {
            if host == name && self.confirm(number, true) {
                self.executor.abort(INFINITY, CompletionAction::Restart, "Node failure");
            }
        }
    }

    pub fn log_end(&self, progress: Progress) {
        let (_, reason) = self.executor.completion();
        if progress == Progress::Terminated {
            log::warn!(
                "controller: transition {} ended with actions that could not run; \
                 unless an action failed or was refused, check for ordering cycles with crm_verify -L --advice",
                self.id
            );
        }
        let tally = self.executor.tally();
        let how = match progress {
            Progress::Terminated => "Terminated",
            _ if tally.skipped > 0 => "Stopped",
            _ => "Complete",
        };
        log::info!(
            "crmd: Transition {} (Complete={}, Pending={}, Fired=0, Skipped={}, Incomplete={}, Source={}): {how}{}",
            self.id,
            tally.complete,
            tally.pending,
            tally.skipped,
            tally.incomplete,
            self.source.as_deref().unwrap_or("none"),
            reason.map(|reason| format!(" ({reason})")).unwrap_or_default()
        );
    }
}
