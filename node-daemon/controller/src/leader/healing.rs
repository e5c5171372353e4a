//! Calls [`policy_engine::healing::review`], and executes its steps.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::Document;
use cib_model::self_healing::{Kind, Record};
use cluster_mailbox::tenure::Terms;
use cluster_mailbox::{ActionRequest, AgentName, CibOperation, Scope, ToController};
use policy_engine::healing::{self, CONTINUATION, Decision, Memory, Moment, Occasion, Step};
use policy_engine::transition::{ActionResource, GraphAction};

use super::announcements::Announcements;
use super::run::{base, fence_target, node, task};
use super::{Leader, Timer};
use crate::context::{Call, Context};
use crate::requests::host_of;
use crate::status::{delete_all, modify_status, resource_removal};
use crate::task::Task;

/// From a transition to its review, so that a failover need not share the DC with it.
pub(super) const SOON: Duration = Duration::from_secs(1);
/// The time for changed fail counts to pass through the ring. After that, scheduling knows to wait for them.
const DELIVERY: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(super) struct Healing {
    memory: Memory,
    announcements: Announcements,
    /// The time for which [`Timer::Review`] was last armed.
    due: Duration,
}

impl Healing {
    pub fn is_part_of_retry(&self, action: &GraphAction) -> bool {
        let place = base(action).zip(node(&action.head));
        self.memory.attempts().any(|(id, node)| place == Some((id, node)))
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

    /// Reviews the scheduler's input, and updates its records. Returns false if other steps have outdated it.
    pub(super) fn review_input(&mut self, cx: &mut Context, cib: &mut Document) -> bool {
        self.review_soon(cx);
        if !cx.has_summaries() {
            publish(cx, cib, Kind::Announced, &BTreeSet::new());
        }
        let steps = self.heal(cx, cib, Occasion::BeforeScheduling);
        steps.iter().for_each(|step| step.apply(cib));
        steps.iter().all(|step| matches!(step, Step::Record(..)))
    }

    pub fn review(&mut self, cx: &mut Context, cib: Option<Document>) {
        let is_complete = self.stage.is_joined()
            && cx.is_ring_settled()
            && !self.timers.is_armed(&Timer::Cleanup);
        let Some(mut cib) = cib.filter(|_| is_complete && !cx.calls.any_awaited()) else {
            return self.review_in(cx, if is_complete { CONTINUATION } else { SOON });
        };
        if cib_model::schema::upgrade(&mut cib).is_err() {
            return;
        }
        if cx.has_summaries()
            && let Some(pause) = self.healing.announcements.review(cx, &cib)
        {
            self.review_in(cx, pause);
        }
        let actions = self
            .run
            .iter()
            .chain(&self.failover.overtaken)
            .flat_map(|run| run.executor.under_way());
        let in_flight = &actions
            .filter_map(|action| base(action).or(fence_target(action)))
            .map(str::to_owned)
            .collect();
        let steps = self.heal(cx, &cib, Occasion::Routine { in_flight });
        if steps
            .iter()
            .any(|step| !matches!(step, Step::Record(Kind::Retry, _) | Step::RepeatStop(_)))
        {
            self.failover.is_active = true;
            self.restart_transition(cx, "Self-healing");
        }
    }

    fn heal(&mut self, cx: &mut Context, cib: &Document, occasion: Occasion<'_>) -> Vec<Step> {
        let (date, elapsed) = (cx.date(), cx.now.elapsed);
        let review =
            healing::review(cib, Moment { date, elapsed, occasion }, &mut self.healing.memory);
        if let Some(deadline) = review.deadline {
            self.review_in(cx, deadline.saturating_sub(elapsed));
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
            Step::Record(kind, records) => publish(cx, cib, *kind, records),
            Step::Probe { resource, node } => {
                let ActionResource { id, class, provider, agent: kind, .. } = resource.clone();
                let agent = Some(AgentName { class, provider, kind });
                invoke(cx, ActionRequest { agent, ..history_action("delete", &id, node) });
                self.timers.arm(Timer::Pace, cx.now.elapsed + DELIVERY);
            }
            Step::RemoveFailure { resource, node } => {
                let mut action = history_action("clear_failcount", resource, node);
                // No operation has this name, so the fail counts stay.
                action.attributes.insert("CRM_meta_clear_failure_op".to_owned(), "none".to_owned());
                invoke(cx, action);
            }
            Step::SetAttribute { node, name, value } => {
                crate::attributes::restore(cx, node, name, *value);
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

/// Makes `wanted` the CIB's records of this kind.
pub(super) fn publish(cx: &mut Context, cib: &Document, kind: Kind, wanted: &BTreeSet<Record>) {
    let present = BTreeSet::from_iter(kind.read(cib));
    let removal =
        |record| delete_all(format!("/cib/status/{}[@id='{}']", kind.tag(), kind.id(record)));
    let additions = wanted.difference(&present).map(|record| modify_status(kind.element(record)));
    let updates = Vec::from_iter(present.difference(wanted).map(removal).chain(additions));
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
