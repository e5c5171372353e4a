//! Has the scheduler subsystem run [`policy_engine::healing::review`], and executes its steps.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::Document;
use cib_model::records::{Announced, AnnouncedFinding, Record, Records, Retry, Stored};
use cluster_messages::tenure::Terms;
use cluster_messages::{
    ActionRequest, AgentName, CibOperation, ReviewAnswer, ReviewRequest, Scope, SharedDocument,
    ToController, ToScheduler,
};
use cluster_types::log;
use policy_engine::healing::{self, CONTINUATION, Decision, Memory, Step};
use policy_engine::transition::{ActionResource, GraphAction};

use super::announcements::Announcements;
use super::run::{base, fence_target, node, task};
use super::schedule::WAIT_LIMIT;
use super::stage::{Planning, Stage};
use super::start_waits::may_wait;
use super::{Leader, Timer};
use crate::context::{Call, Context};
use crate::requests::host_of;
use crate::status::{delete_all, modify_status, resource_removal};
use crate::task::Task;

/// From a transition to its review, so that a failover need not share the DC with it.
pub(super) const SOON: Duration = Duration::from_secs(1);
/// The time for changed fail counts to pass through the ring. After that, scheduling knows to wait for them.
const DELIVERY: Duration = Duration::from_millis(100);

/// The time for the nodes to erase a history. A later erasure only repeats the probe, and a recovery may be waiting.
const ERASURE: Duration = Duration::from_millis(20);

#[derive(Default)]
pub(super) struct Healing {
    memory: Memory,
    /// As of the scheduler's last input.
    failed_to_start: BTreeSet<String>,
    announcements: Announcements,
    /// The time for which [`Timer::Review`] was last armed.
    due: Duration,
    /// The token and the CIB of the routine review that the scheduler has, while [`Timer::Reviewing`] is armed.
    routine: Option<(u64, SharedDocument)>,
}

impl Healing {
    /// The start of a primitive that has failed to start elsewhere counts too, since it may fail as slowly.
    pub fn is_part_of_retry(&self, action: &GraphAction) -> bool {
        let place = base(action).zip(node(&action.head));
        self.memory.attempts().any(|(id, node)| place == Some((id, node)))
            || task(action) == Task::Start
                && base(action).is_some_and(|id| self.failed_to_start.contains(id))
    }

    /// Whether the start only adds an instance to a clone that is up, and cannot be cancelled.
    pub fn is_optional(&self, action: &GraphAction) -> bool {
        task(action) == Task::Start
            && !may_wait(action)
            && base(action).is_some_and(|id| self.memory.adds_instance(id))
    }

    /// Whether a retry may have to probe again before the starts that follow this action.
    pub fn needs_review_after(&self, action: &GraphAction, now: Duration) -> bool {
        matches!(task(action), Task::Start | Task::Stop)
            && base(action).is_some_and(|id| self.memory.needs_review_after(id, now))
    }
}

impl Leader {
    pub(super) fn review_in(&mut self, cx: &Context, pause: Duration) {
        let (due, is_needed) = (cx.now.elapsed + pause, cx.self_healing || cx.has_summaries());
        if is_needed && (due < self.healing.due || !self.timers.is_armed(&Timer::Review)) {
            self.healing.due = due;
            self.timers.arm(Timer::Review, due);
        }
    }

    pub(super) fn review_soon(&mut self, cx: &Context) {
        self.review_in(cx, SOON);
    }

    pub(super) fn request_review(&mut self, cx: &mut Context) {
        cx.cib(CibOperation::Query { scope: Scope::All, children: true }, Some(Call::Review));
    }

    /// Continues with [`Leader::plan_reviewed`], after a review of the scheduler's input if it needs one.
    pub(super) fn review_input(&mut self, cx: &mut Context, cib: Document) {
        self.review_soon(cx);
        if !cx.has_summaries() {
            publish(cx, &cib, &Records::none::<Announced>());
            publish(cx, &cib, &Records::none::<AnnouncedFinding>());
        }
        self.healing.failed_to_start =
            if cx.self_healing { healing::failed_to_start(&cib) } else { BTreeSet::new() };
        let cib = SharedDocument::new(cib);
        match self.ask_for_review(cx, &cib, None) {
            Some(token) => self.enter(cx, Stage::Planning(Planning::Reviewing { token, cib })),
            None => self.plan_reviewed(cx, cib.into_document()),
        }
    }

    /// The token of the request, or `None` if there is nothing to review.
    fn ask_for_review(
        &self,
        cx: &mut Context,
        cib: &SharedDocument,
        in_flight: Option<BTreeSet<String>>,
    ) -> Option<u64> {
        let (cib, elapsed) = (cib.clone(), cx.now.elapsed);
        let mut request =
            ReviewRequest { token: 0, cib, memory: Memory::default(), elapsed, in_flight };
        if !healing::needs_review(&request.cib, request.moment(cx.date()), &self.healing.memory) {
            return None;
        }
        let token = cx.token();
        (request.token, request.memory) = (token, self.healing.memory.clone());
        cx.out.send(ToScheduler::Review(Box::new(request)));
        Some(token)
    }

    /// Whether the CIB shows the whole cluster, and no half of a cleanup.
    fn is_cib_complete(&self, cx: &Context) -> bool {
        self.stage.is_joined() && cx.is_ring_settled() && !self.timers.is_armed(&Timer::Cleanup)
    }

    /// Discards the answer to the routine review that the scheduler has, if there is one, and repeats that review.
    pub(super) fn abandon_review(&mut self, cx: &Context) {
        if self.healing.routine.take().is_some() {
            self.timers.cancel(&Timer::Reviewing);
            self.review_in(cx, CONTINUATION);
        }
    }

    pub fn review(&mut self, cx: &mut Context, cib: Option<Document>) {
        let is_complete = self.is_cib_complete(cx);
        // Each review needs the memory of the one before, and a calculation goes first.
        let is_free = !cx.calls.any_awaited()
            && self.healing.routine.is_none()
            && !matches!(&self.stage, Stage::Planning(step) if !matches!(step, Planning::Waiting));
        let Some(mut cib) = cib.filter(|_| is_complete && is_free) else {
            return self.review_in(cx, if is_complete { CONTINUATION } else { SOON });
        };
        if cib_model::schema::upgrade(&mut cib).is_err() {
            return;
        }
        if cx.has_summaries() {
            let pause = self.healing.announcements.review(cx, &cib, &self.health.latest);
            // The message about a resource may need a finding as its cause.
            self.review_health(cx, &cib, pause.is_some());
            if let Some(pause) = pause {
                self.review_in(cx, pause);
            }
        }
        let actions = self
            .run
            .iter()
            .chain(&self.failover.overtaken)
            .flat_map(|run| run.executor.in_flight());
        let in_flight = actions
            .filter_map(|action| base(action).or(fence_target(action)))
            .map(str::to_owned)
            .collect();
        let cib = SharedDocument::new(cib);
        if let Some(token) = self.ask_for_review(cx, &cib, Some(in_flight)) {
            self.healing.routine = Some((token, cib));
            self.timers.arm(Timer::Reviewing, cx.now.elapsed + WAIT_LIMIT);
        }
    }

    pub fn reviewed(&mut self, cx: &mut Context, answer: ReviewAnswer) {
        if let Stage::Planning(Planning::Reviewing { token, cib }) = &self.stage
            && *token == answer.token
        {
            let cib = cib.clone();
            self.enter(cx, Stage::Planning(Planning::Waiting));
            if !cx.is_ring_settled() {
                return self.want_calculation();
            }
            let steps = self.heal(cx, &cib, answer);
            // Other steps outdate the input.
            if !steps.iter().all(|step| matches!(step, Step::Record(_))) {
                return self.want_calculation();
            }
            let mut cib = cib.into_document();
            healing::apply(&steps, &mut cib);
            return self.plan_reviewed(cx, cib);
        }
        if !self.is_cib_complete(cx) {
            return self.abandon_review(cx);
        }
        let Some((_, cib)) = self.healing.routine.take_if(|(token, _)| *token == answer.token)
        else {
            return;
        };
        self.timers.cancel(&Timer::Reviewing);
        let affects_scheduling = |step: &Step| match step {
            Step::Record(records) => records.tag != Retry::TAG,
            step => !matches!(step, Step::RepeatStop(_)),
        };
        if self.heal(cx, &cib, answer).iter().any(affects_scheduling) {
            self.failover.is_active = true;
            self.restart_transition(cx, "Self-healing");
        }
    }

    fn heal(&mut self, cx: &mut Context, cib: &Document, answer: ReviewAnswer) -> Vec<Step> {
        let ReviewAnswer { review, memory, .. } = answer;
        self.failover.ranks.retried = memory.attempts().map(|(id, _)| id.clone()).collect();
        self.healing.memory = memory;
        if let Some(deadline) = review.deadline {
            self.review_in(cx, deadline.saturating_sub(cx.now.elapsed));
        }
        // Scheduling waits for this write, so nothing starts without its probes, however slow the other nodes are.
        let erased = Vec::from_iter(review.steps.iter().filter_map(|step| match step {
            Step::Probe { resource, node } => Some(resource_removal(node, &resource.id)),
            _ => None,
        }));
        if !erased.is_empty() {
            cx.write(erased, Call::Write { what: "history" });
        }
        review.steps.iter().for_each(|step| self.execute_step(cx, cib, step));
        review.steps
    }

    fn execute_step(&mut self, cx: &mut Context, cib: &Document, step: &Step) {
        match step {
            Step::Record(records) => publish(cx, cib, records),
            Step::Probe { resource, node } => {
                let ActionResource { id, class, provider, agent: kind, .. } = resource.clone();
                let agent = Some(AgentName { class, provider, kind });
                invoke(cx, ActionRequest { agent, ..history_action("delete", &id, node) });
                if !self.timers.is_armed(&Timer::Pace) {
                    self.timers.arm(Timer::Pace, cx.now.elapsed + ERASURE);
                }
            }
            Step::RemoveFailure { resource, node } => {
                let mut action = history_action("clear_failcount", resource, node);
                // No operation has this name, so the fail counts stay.
                action.attributes.insert("CRM_meta_clear_failure_op".to_owned(), "none".to_owned());
                invoke(cx, action);
            }
            Step::SetAttribute { node, name, value } => {
                crate::attributes::restore(cx, node, name, value.as_deref());
                self.timers.arm(Timer::Pace, cx.now.elapsed + DELIVERY);
            }
            Step::RepeatStop(stop) => {
                let Some(action) = self.run.as_ref().map(|run| run.request(cx, stop)) else {
                    return;
                };
                log::info!(
                    "controller: trying {} on {} again",
                    stop.head.operation_key,
                    action.on_node
                );
                invoke(cx, action);
            }
            Step::Report(Decision::Retry { resource, nodes, attempt }) => {
                log::info!(resource = &**resource; "controller: trying {resource} on {} again (attempt {attempt})", nodes.join(", "));
            }
            Step::Report(Decision::Forget { resource, node }) => {
                log::info!(resource = &**resource; "controller: the failures of {resource} on {node} have expired");
            }
            Step::Report(Decision::LeaveLink { resource, node, link }) => {
                log::warn!(resource = &**resource; "controller: link {link} of {node} is down; moving {resource}");
                crate::recorder::link_lost(cx, resource, node, link);
            }
        }
    }
}

/// Makes these the CIB's only records of their type.
pub(super) fn publish(cx: &mut Context, cib: &Document, records: &Records) {
    let (removed, added) = records.changes(cib);
    let additions = added.iter().map(Stored::element).map(modify_status);
    let updates = Vec::from_iter(removed.iter().map(Stored::path).map(delete_all).chain(additions));
    if !updates.is_empty() {
        cx.write(updates, Call::Write { what: "state of self-healing" });
    }
}

/// Sends an action that belongs to no transition, and needs no claim.
fn invoke(cx: &mut Context, mut action: ActionRequest) {
    action.transition_key = format!("-1:{}:0:{}", cx.token() % (1 << 31), cx.uuid);
    if let Some(host) = host_of(cx, &action.on_node) {
        cx.out.send_to(
            host,
            ToController::Invoke { action: Box::new(action), terms: Terms::STRICTEST },
        );
    }
}

/// An action of the controller on a resource's history.
fn history_action(operation: &str, resource: &str, node: &str) -> ActionRequest {
    ActionRequest {
        operation: operation.to_owned(),
        on_node: node.to_owned(),
        resource: Some((resource.to_owned(), None)),
        agent: None,
        attributes: Default::default(),
        transition_key: String::new(),
        shutdown_lock: None,
    }
}
