//! The DC role: it admits nodes (`join`), requests the next transition (`schedule`), executes it (`transition`,
//! `fencing`) and watches the CIB for `results`.

mod actions;
mod adoption;
mod announcements;
mod fencing;
mod healing;
mod health;
mod histories;
mod independence;
mod join;
mod overtaking;
mod passes;
mod projection;
mod promotion;
mod refusals;
mod removals;
mod repeated_starts;
mod reprobes;
mod results;
mod retries;
mod run;
mod schedule;
mod stage;
mod stale_history;
mod start_waits;
mod startup_fencing;
mod tasks;
mod transition;
mod trial;
mod unrecovered;

pub(crate) use results::{node_name, quoted};
pub(crate) use run::fence_target;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cib_model::Document;
use cluster_messages::{CibOperation, Ending, Interest, NodeId};
use cluster_types::Timers;
use cluster_types::log;
use policy_engine::StartRules;

use crate::context::{Context, Expected};
use crate::joiner::Joiner;
use crate::state::State;
use join::Join;
use refusals::Refusals;
use run::Run;
use schedule::write_leader_options;
use stage::{Planning, Stage};

/// Time in which a DC's own wish to leave reaches the CIB through the ring.
const HEARING: Duration = Duration::from_millis(100);

/// Whether a role goes on.
#[must_use]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    Stay,
    /// A DC has to be elected.
    Elect,
    /// This node has led itself out of the cluster.
    Leave,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// The phase has lasted as long as it may. Ends with the phase.
    Stage,
    /// More nodes may come after quorum came back.
    QuorumGained,
    /// A pause before the next transition.
    TransitionDelay,
    /// Calculations are wanted faster than they may be made.
    Pace,
    /// A failure is not yet counted.
    Count,
    /// An attribute that has just changed is not yet in the CIB.
    Written,
    /// The attribute writer is restoring the deleted attributes of an online node.
    Rewritten,
    /// Too few members have said how new their CIB is.
    Unheard,
    /// Many steps wait for a limit, and were looked at a moment ago.
    Pass,
    /// Actions were refused by the gate.
    Recovery,
    /// A change on trial is due for a check.
    Trial,
    /// A client is cleaning up.
    Cleanup,
    /// An agent may have changed a promotion score.
    Scores,
    /// Slow actions delay the recovery of a lost node.
    Overtake,
    /// An overtaken transition may have finished with a resource.
    Released,
    /// The controller of a member may be restarting.
    ControllerReturn,
    /// Self-healing is due to read the CIB.
    Review,
    /// The scheduler has a routine review, whose steps must precede the next calculation.
    Reviewing,
    /// Starts that hold up other work may still be in flight.
    CancelWaits,
    /// A node that has come back after failed fencing has had its time to start a controller.
    Boot,
    /// The pause after failed fencing.
    Fencing,
    /// The next assessment for the alerts is due.
    Health,
}

/// What a controller has while it leads.
pub(crate) struct Leader {
    pub joiner: Joiner,
    stage: Stage,
    join: Join,
    /// The last transition. What is in flight of it ends in whatever phase follows.
    run: Option<Run>,
    failover: overtaking::Failover,
    tasks: tasks::Tasks,
    scores: promotion::ScoreCheck,
    /// The rules for claims, with the `admin_epoch` and `epoch` of the configuration that they come from.
    rules: Option<([i64; 2], Arc<StartRules>)>,
    refusals: Refusals,
    removals: removals::Removals,
    reprobes: reprobes::Reprobes,
    healing: healing::Healing,
    health: health::Health,
    /// The clients, by node and session, for which [`Timer::Cleanup`] was last armed.
    cleanups: BTreeSet<(NodeId, u64)>,
    /// Paths of the stale history that the last transition was scheduled without.
    deleted_history: Vec<String>,
    timers: Timers<Timer>,
    /// Until when planning waits for attributes to come to the CIB.
    wait_limit: Option<Duration>,
    /// A calculation is wanted as soon as it may be made.
    wanted: bool,
    /// When the next calculation would be due if they were made at an even pace.
    paced: Duration,
    /// What the CIB was last told of quorum.
    told_quorum: Option<bool>,
    /// Until when scheduling waits for the steps of a trial.
    trial_pause: Option<Duration>,
}

impl Leader {
    /// Takes over as DC. A re-elected DC keeps waiting for its actions in flight.
    pub fn take_over(cx: &mut Context, previous: Option<Leader>) -> Leader {
        log::info!("controller: this node is now the DC");
        cx.calls.await_none();
        cx.dc = Some(cx.me);
        cx.cib(CibOperation::Primary(true), None);
        cx.cib(CibOperation::Subscribe(Interest::Leading), None);
        cx.ask_options();
        let (run, mut failover) = previous.map(|it| (it.run, it.failover)).unwrap_or_default();
        failover.is_active |= cx.peers.iter().any(|(_, peer)| {
            peer.seen && !peer.is_active() && peer.expected == Some(Expected::Member)
        });
        let mut leader = Leader {
            joiner: Joiner::default(),
            stage: Stage::Contested,
            join: Join::default(),
            run,
            failover,
            tasks: tasks::Tasks::default(),
            scores: promotion::ScoreCheck::default(),

            rules: None,
            refusals: Refusals::default(),
            removals: removals::Removals::default(),
            reprobes: reprobes::Reprobes::default(),
            healing: healing::Healing::default(),
            health: health::Health::default(),
            cleanups: BTreeSet::new(),
            deleted_history: Vec::new(),
            timers: Timers::default(),
            wait_limit: None,
            wanted: false,
            paced: cx.now.elapsed,
            told_quorum: None,
            trial_pause: None,
        };
        leader.offer_to_all(cx);
        leader
    }

    pub fn release(self, cx: &mut Context) {
        log::info!("controller: this node is no longer the DC");
        cx.cib(CibOperation::Primary(false), None);
        cx.cib(CibOperation::Subscribe(Interest::Options), None);
    }

    /// Handles the start of a DC election: halts the current transition until the election is decided.
    pub fn contest(&mut self, cx: &mut Context) {
        self.halt_transition();
        self.enter(cx, Stage::Contested);
    }

    /// Takes note of the configuration, which may change again before the scheduler can run.
    pub fn configured(&mut self, cx: &mut Context, configuration: &Document) {
        self.abandon_review(cx);
        write_leader_options(cx);
        self.watch_trial(cx, configuration);
        self.reprobes.observe(cx, configuration);
    }

    pub fn state(&self) -> State {
        self.stage.state()
    }

    pub fn is_settled(&self, cx: &Context) -> bool {
        matches!(self.stage, Stage::Idle)
            && !cx.calls.any_awaited()
            && !self.wanted
            && !self.timers.is_armed(&Timer::Recovery)
    }

    /// Briefly delays scheduling, so that this DC first receives its own shutdown request, which it has just resent.
    pub fn await_own_wish(&mut self, cx: &Context) {
        self.timers.arm(Timer::TransitionDelay, cx.now.elapsed + HEARING);
    }

    /// Handles the messaging subsystem's confirmation that the tenures reflect everything that this node reported
    /// before request `token`.
    pub fn tenures_synced(&mut self, cx: &mut Context, token: u64) {
        self.fencing_recorded(cx, token);
        if matches!(self.stage, Stage::Planning(Planning::Syncing { token: at }) if at <= token) {
            self.gather(cx);
        }
    }

    /// Advances the DC's join, scheduling and transition work as far as is possible without further input.
    pub fn proceed(&mut self, cx: &mut Context) -> Next {
        self.check_join(cx);
        cx.share_dc_state();
        self.finish_overtaken(cx);
        let next = self.pass(cx);
        self.watch_for_delay(cx);
        if next == Next::Stay {
            self.calculate_if_wanted(cx);
        }
        next
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        let action =
            self.run.iter().chain(&self.failover.overtaken).filter_map(|run| run.deadlines.next());
        self.timers.next().into_iter().chain(action).min()
    }

    /// Handles one expired timeout.
    pub fn handle_timeout(&mut self, cx: &mut Context) -> Next {
        let now = cx.now.elapsed;
        match self.timers.pop_due(now) {
            Some(Timer::Stage) => return self.stage_timed_out(cx),
            Some(Timer::QuorumGained) => self.restart_transition(cx, "Quorum gained"),
            // Its return cannot be seen while a membership forms.
            Some(Timer::ControllerReturn) if !cx.is_ring_settled() => self.await_controllers(cx),
            Some(Timer::TransitionDelay | Timer::ControllerReturn) => self.want_calculation(),
            Some(Timer::Recovery) => self.recover_from_refusals(cx),
            Some(Timer::Overtake) => self.overtake(cx),
            Some(Timer::Released) => self.schedule_released(cx),
            Some(Timer::Scores) => self.restart_transition(cx, "Timeout reading promotion scores"),
            Some(Timer::Health) => self.request_assessment(cx),
            Some(Timer::Review) => self.request_review(cx),
            Some(Timer::Reviewing) => self.abandon_review(cx),
            Some(Timer::CancelWaits) => {
                self.failover.start_waits.cancel(cx, &self.failover.overtaken, &mut self.timers)
            }
            Some(Timer::Boot | Timer::Fencing) => self.restart_transition(cx, "Stonith failed"),
            Some(Timer::Trial) => self.poll_trial(cx),
            Some(
                Timer::Pace
                | Timer::Count
                | Timer::Written
                | Timer::Rewritten
                | Timer::Unheard
                | Timer::Pass
                | Timer::Cleanup,
            ) => {}
            None => self.action_lost(cx),
        }
        Next::Stay
    }

    /// The current transition and the overtaken ones.
    fn runs(&mut self) -> impl Iterator<Item = &mut Run> {
        self.run.iter_mut().chain(&mut self.failover.overtaken)
    }

    fn enter(&mut self, cx: &mut Context, stage: Stage) {
        cx.state_changed(self.stage.state(), stage.state());
        let limit = match stage {
            Stage::Integration(_) => Some(cx.options.integration_timeout),
            Stage::Finalization(_) => Some(cx.options.finalization_timeout),
            Stage::Planning(Planning::Gathering { .. }) => Some(schedule::TOLD_WITHIN),
            Stage::Planning(Planning::Reviewing { .. } | Planning::Calculating { .. }) => {
                Some(schedule::WAIT_LIMIT)
            }
            Stage::Idle => self.recheck_after(cx),
            Stage::Contested
            | Stage::Planning(Planning::Waiting | Planning::Syncing { .. })
            | Stage::Executing => None,
        };
        self.stage = stage;
        match limit {
            Some(limit) => self.timers.arm(Timer::Stage, cx.now.elapsed + limit),
            None => self.timers.cancel(&Timer::Stage),
        }
    }

    fn stage_timed_out(&mut self, cx: &mut Context) -> Next {
        match self.stage {
            Stage::Integration(_) => return join::go_on_without_the_silent(cx),
            Stage::Finalization(_) => self.offer_to_all(cx),
            Stage::Planning(Planning::Gathering { token, .. }) => schedule::query_cib(cx, token),
            Stage::Planning(Planning::Reviewing { .. } | Planning::Calculating { .. }) => {
                log::error!(
                    "controller: timeout waiting for the scheduler; restarting the controller"
                );
                cx.out.end(Ending::Failed);
            }
            Stage::Idle => self.want_calculation(),
            Stage::Contested
            | Stage::Planning(Planning::Waiting | Planning::Syncing { .. })
            | Stage::Executing => {}
        }
        Next::Stay
    }
}
