//! Self-healing on the DC. Shortly after each transition, and whenever something is due, it reviews the CIB: it
//! [`retries`] failed resources and [`stops`], bans addresses from dead [`links`], and makes [`announcements`].
//!
//! Only the scheduler starts or moves a resource. A review changes its input, after trying that change on a copy.

mod announcements;
mod failback;
mod links;
mod retries;
mod stops;
mod view;

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::self_healing::{Kind, Record};
use cib_model::{DateTime, Document};
use cluster_mailbox::internal::ToController;
use cluster_mailbox::{ActionRequest, CibOperation, Scope};

use super::{Leader, Timer};
use crate::context::{Call, Context};
use crate::requests::host_of;
use crate::status::{delete_all, modify_status};
use view::View;

/// From a transition to its review, so that a failover need not share the DC with it.
const SOON: Duration = Duration::from_secs(1);
/// Between the reviews of a longer search. Each runs the scheduler only a few times, or the controller would stall.
const STEP: Duration = Duration::from_millis(100);
/// The pauses before consecutive attempts double up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(15);
/// A resource that has not failed for this long has recovered.
const STABLE: Duration = Duration::from_secs(120);

/// The pause after this many failed attempts.
pub(super) fn backoff(attempts: u32) -> Duration {
    Duration::from_secs(2 << attempts.min(8)).min(LONGEST_PAUSE)
}

/// The times that the DC has observed. A new DC starts them again, so no decision compares two nodes' clocks.
#[derive(Default)]
pub(super) struct Healing {
    retries: retries::Retries,
    holds: failback::Holds,
    stops: stops::Stops,
    links: links::Links,
    announcements: announcements::Announcements,
    /// The time for which [`Timer::Review`] was last armed.
    due: Duration,
}

impl Leader {
    fn review_in(&mut self, cx: &Context, pause: Duration) {
        let (due, is_needed) = (cx.now.elapsed + pause, cx.self_healing || cx.has_summaries());
        if is_needed && (due < self.healing.due || !self.timers.is_armed(&Timer::Review)) {
            self.healing.due = due;
            self.timers.arm(Timer::Review, due);
        }
    }

    pub(super) fn review_soon(&mut self, cx: &Context) {
        self.review_in(cx, SOON);
    }

    pub(super) fn review_now(&mut self, cx: &Context) {
        self.review_in(cx, Duration::ZERO);
    }

    pub(super) fn request_review(&mut self, cx: &mut Context) {
        cx.cib(CibOperation::Query { scope: Scope::All, children: true }, Some(Call::Review));
    }

    /// Brings the records in the scheduler's input up to date.
    pub(super) fn prepare_healing(&mut self, cx: &mut Context, cib: &mut Document) {
        self.review_soon(cx);
        if cx.self_healing {
            stops::limit_fencing(cx, cib);
        }
        let unused = [Kind::Retry, Kind::FailedStop, Kind::NoFailback, Kind::LinkBan]
            .into_iter()
            .filter(|_| !cx.self_healing);
        for kind in Vec::from_iter(unused.chain((!cx.has_summaries()).then_some(Kind::Announced))) {
            publish(cx, cib, kind, &BTreeSet::new());
        }
    }

    pub fn review(&mut self, cx: &mut Context, cib: Option<Document>) {
        let is_complete = self.stage.is_joined()
            && cx.is_ring_settled()
            && !self.timers.is_armed(&Timer::Cleanup);
        let Some(mut cib) = cib.filter(|_| is_complete && !cx.calls.any_awaited()) else {
            return self.review_in(cx, if is_complete { STEP } else { SOON });
        };
        if cib_model::schema::upgrade(&mut cib).is_err() {
            return;
        }
        let view =
            View::new(&cib, DateTime::from_epoch(cx.now.epoch(), cx.utc_offset), cx.now.elapsed);
        if cx.has_summaries() {
            self.healing.announcements.review(cx, &view);
        }
        if cx.self_healing {
            self.heal(cx, &view);
        }
        if let Some(pause) = view.next_review() {
            self.review_in(cx, pause);
        }
    }

    /// Makes at most one change, because each was tried without the others.
    fn heal(&mut self, cx: &mut Context, view: &View<'_>) {
        let Healing { retries, holds, stops, links, .. } = &mut self.healing;
        // The failures during a trial decide it.
        let is_on_trial = view
            .cib
            .root()
            .child("configuration")
            .and_then(cib_model::configuration::trial::deadline)
            .is_some();
        if links.review(cx, view) {
            view.review_in(STEP);
            self.failover.is_active = true;
            self.restart_transition(cx, "Network link change");
        } else if stops.forget_recovered(cx, view) || holds.review(cx, view) {
            view.review_in(STEP);
            self.restart_transition(cx, "End of a recovery");
        } else if !is_on_trial
            && (stops.review(cx, view, self.run.as_ref())
                || links.make_room(cx, view)
                || retries.review(cx, view))
        {
            // A slow attempt must not delay other resources.
            self.failover.is_active = true;
            // Fail counts and history reach the CIB separately.
            self.timers.arm(Timer::Pace, cx.now.elapsed + 2 * STEP);
            view.review_in(SOON);
        }
    }
}

/// Makes `wanted` the CIB's records of this kind. Returns whether that changes anything.
fn publish(cx: &mut Context, cib: &Document, kind: Kind, wanted: &BTreeSet<Record>) -> bool {
    let present = BTreeSet::from_iter(kind.read(cib));
    let removal =
        |record| delete_all(format!("/cib/status/{}[@id='{}']", kind.tag(), kind.id(record)));
    let additions = wanted.difference(&present).map(|record| modify_status(kind.element(record)));
    let updates = Vec::from_iter(present.difference(wanted).map(removal).chain(additions));
    let has_changed = !updates.is_empty();
    if has_changed {
        cx.write(updates, Call::Write { what: "state of self-healing" });
    }
    has_changed
}

/// Sends an action that belongs to no transition, and needs no claim.
fn invoke(cx: &mut Context, mut action: ActionRequest) {
    action.transition_key = format!("-1:{}:0:{}", cx.token() % (1 << 31), cx.uuid);
    if let Some(host) = host_of(cx, &action.on_node) {
        cx.out.send_to(host, ToController::Invoke { action, terms: None });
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
