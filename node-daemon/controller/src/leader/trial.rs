//! Decides a trial change (`apply --try`), and reverts it at the first failure or if resources do not run at its
//! deadline. Each step follows from the CIB alone, so a new DC can take over at any time.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::configuration::stage::{Stage, retired_by};
use cib_model::configuration::trial::{self, Baseline, Outcome, Phase, Revert, Trial};
use cib_model::settings::Settings;
use cib_model::{CibVersion, DateTime, Document, Element, schema};
use cluster_messages::{
    CibOperation, CibUpdate, ControllerPeer, ControllerRequest, Scope, SharedDocument,
};
use cluster_types::log;
use policy_engine::healing::{Failure, FailureAttribute, failure_attributes, failures};
use policy_engine::start_rules;
use policy_engine::status::{Action, Instance, NodeState, Resource, Status};
use policy_engine::trial::running_counts;

use super::{Leader, Timer};
use crate::attributes;
use crate::context::{Call, Context};
use crate::requests::host_of;
use crate::status::modify_status;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long the scheduler waits for one step to show in the CIB, and for consecutive steps in all.
const STEP_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// How long a phase waits for the cluster, in seconds.
const PHASE_TIMEOUT: i64 = 600;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    Busy,
    BetweenTransitions,
    Idle,
}

impl Leader {
    /// Polls the CIB for as long as `configuration` records a trial.
    pub fn watch_trial(&mut self, cx: &Context, configuration: &Document) {
        if trial::deadline(configuration.root()).is_none() {
            self.timers.cancel(&Timer::Trial);
        } else if !self.timers.is_armed(&Timer::Trial) {
            self.timers.arm(Timer::Trial, cx.now.elapsed + POLL_INTERVAL);
        }
    }

    pub(super) fn poll_trial(&mut self, cx: &mut Context) {
        self.timers.arm(Timer::Trial, cx.now.elapsed + POLL_INTERVAL);
        if !cx.calls.any_awaited() {
            cx.cib(CibOperation::Query { scope: Scope::All, children: true }, Some(Call::Trial));
        }
    }

    pub fn trial_polled(&mut self, cx: &mut Context, cib: &Document) {
        if !cx.calls.any_awaited() {
            let activity = if self.is_settled(cx) { Activity::Idle } else { Activity::Busy };
            self.advance_trial(cx, cib, activity);
        }
    }

    /// Runs before the scheduler, whose transition could erase a failure by fencing or expiry, or act on a fail count
    /// that is about to be reset. Returns whether scheduling is postponed.
    pub(super) fn pause_for_trial(&mut self, cx: &mut Context, cib: &Document) -> bool {
        if !self.advance_trial(cx, cib, Activity::BetweenTransitions) {
            self.trial_pause = None;
            return false;
        }
        let pauses = cx.now.elapsed < *self.trial_pause.get_or_insert(cx.now.elapsed + MAX_PAUSE);
        if pauses {
            self.want_calculation();
            self.timers.arm(Timer::Pace, cx.now.elapsed + STEP_PAUSE);
        }
        pauses
    }

    /// Takes the next step, and returns whether one was due.
    fn advance_trial(&self, cx: &mut Context, cib: &Document, activity: Activity) -> bool {
        // The status is incomplete during a join, and a partition without quorum must leave the decision to the other.
        let may_decide = self.stage.is_joined() && cx.is_ring_settled() && cx.is_quorate();
        let deadline = cib.root().child("configuration").and_then(trial::deadline);
        let Some(deadline) = deadline.filter(|_| may_decide) else { return false };
        let now = cx.date();
        let step = Step { cib, deadline, baseline: Baseline::read(cib), activity, now };
        step.take(cx).unwrap_or_else(|cause| {
            log::error!("controller: failed to revert the change from `apply --try`: {cause}; the change stays");
            step.end(cx, Outcome::RevertFailed(cause));
            true
        })
    }
}

struct Step<'c> {
    cib: &'c Document,
    deadline: i64,
    baseline: Option<Baseline>,
    activity: Activity,
    now: DateTime,
}

impl Step<'_> {
    fn take(&self, cx: &mut Context) -> Result<bool, String> {
        let trial =
            Trial::read(self.cib).ok_or("its record in the cluster options is malformed")?;
        let Some(revert) = Revert::read(self.cib) else {
            let Some(causes) = self.judge(&trial)? else { return Ok(false) };
            if causes.is_empty() {
                log::info!(
                    "controller: keeping the change from `apply --try`: all resources are running"
                );
                self.end(cx, Outcome::Kept);
                return Ok(true);
            }
            let cause = causes.join(", ");
            log::warn!("controller: reverting the change from `apply --try`: {cause}");
            return self.restore(cx, &trial, self.enter(Phase::Stopping, cause));
        };
        match &revert.phase {
            Phase::Stopping => self.restore(cx, &trial, revert),
            Phase::Resetting => self.reset_counts(cx, &trial, revert),
            Phase::Erasing(ids) => self.erase_history(cx, ids, &revert),
        }
    }

    /// The reasons to revert the change; `None` while the trial goes on.
    fn judge(&self, trial: &Trial) -> Result<Option<Vec<String>>, String> {
        let (exempt, own) = self.new_failures();
        let causes = BTreeSet::from_iter(own.iter().filter(|it| it.counts).map(Failure::to_string));
        if !causes.is_empty() {
            return Ok(Some(Vec::from_iter(causes)));
        } else if self.now.epoch() < self.deadline {
            return Ok(None);
        }
        let mut actual = running_counts(&self.upgraded()?, self.now);
        // After an unrelated fault, only the resources that the change affects count, and they get time to recover.
        let is_disturbed = actual.online_nodes < trial.required.online_nodes
            || !exempt.is_empty()
            || self.baseline.as_ref().is_some_and(|it| it.has_lost_node(self.cib));
        if let Some(Baseline { touched, exempt, .. }) = &self.baseline {
            actual.resources.retain(|it| {
                touched.contains(&it.resource) || !is_disturbed && !exempt.contains(&it.resource)
            });
        }
        let mut causes = trial.required.shortfall(&actual);
        if let Ok(before) = trial.revert(self.cib) {
            causes.extend(policy_engine::trial::failing_new_checks(&before, self.cib, self.now));
        }
        // Nor does a resource count against the change while an administrator's command restarts or moves it.
        let is_commanded = matches!(
            self.cib.root().attribute("update-client"),
            Some("understudy" | "crm_resource" | "roll")
        );
        let is_held =
            self.cib.elements().filter_map(Element::xml_id).any(|id| id.ends_with(".temporary"));
        let may_recover = (is_held && is_commanded
            || (is_disturbed || is_commanded || is_held) && self.activity != Activity::Idle)
            && !self.is_overdue(self.deadline);
        Ok((causes.is_empty() || !may_recover).then_some(causes))
    }

    /// Stops the resources that the revert retires, and then restores the configuration.
    fn restore(&self, cx: &mut Context, trial: &Trial, revert: Revert) -> Result<bool, String> {
        let mut cause = revert.cause.clone();
        let mut reverted = trial.revert(self.cib).map_err(|error| format!("{cause}; {error}"))?;
        let retired =
            |old: &Document, new: &Document| retired_by(old, &Settings::at(new, self.now));
        let (stopping, status) = (stage(retired(self.cib, &reverted)), self.status()?);
        let active = Vec::from_iter(stopping.resources.iter().flat_map(|id| active(&status, id)));
        // A running transition may be about to start one.
        let may_start = !stopping.resources.is_empty() && self.activity == Activity::Busy;
        // Its deletion would stop a resource on which somebody is working. The stop's timeout begins afterwards.
        let mut parts = stopping
            .resources
            .iter()
            .filter_map(|id| status.resource(id))
            .flat_map(Resource::instances);
        let is_paused = parts.any(|part| {
            part.maintenance
                && (part.may_be_active()
                    || part.unprobed_on.iter().any(|node| is_online(&status, node)))
        });
        if is_paused && self.is_overdue(revert.since.saturating_sub(PHASE_TIMEOUT / 2)) {
            self.commit(cx, &trial.aborted(self.cib, &cause, self.now.epoch()), None);
            return Ok(true);
        }
        if may_start || is_paused || active.iter().any(|it| it.managed && !it.blocked) {
            if Revert::read(self.cib).is_none() || Stage::read(self.cib).as_ref() != Some(&stopping)
            {
                self.commit(cx, &trial.stopping(self.cib, &stopping, &revert), None);
                return Ok(true);
            }
            // An operation in flight has its own timeout.
            let is_stopping =
                active.iter().any(|it| matches!(it.pending, Some(Action::Stop | Action::Demote)));
            if is_stopping || !self.is_overdue(revert.since) {
                return Ok(false);
            }
        }
        if let Some(stuck) = active.first() {
            cause += &format!("; {} could not be stopped", stuck.primitive);
            // A deleted resource loses its `on-fail=block`.
            let rules = start_rules(&reverted, self.now);
            let is_fatal =
                |it: &&Instance| it.blocked && it.failed && !rules.contains(&it.primitive);
            if rules.fencing_enabled() && active.iter().any(is_fatal) {
                return Err(format!("{cause}, and deleting it would get its node fenced"));
            }
            // Any resource that comes back may be the same service under its former name.
            let held = &retired(&reverted, self.cib) - &stopping.resources;
            if !held.is_empty() {
                let names = Vec::from_iter(held.iter().cloned()).join(", ");
                cause += &format!(", so the cluster keeps {names} stopped until the next `apply`");
                stage(held).write(&mut reverted);
            }
            log::error!("controller: the revert of `apply --try` is incomplete: {cause}");
        }
        trial.write_reverted(self.cib, &mut reverted, &self.enter(Phase::Resetting, cause.clone()));
        self.commit(cx, &reverted, Some(Outcome::Reverted(cause)));
        Ok(true)
    }

    /// Sets the fail counts back to the baseline, until the last operation of the trial has completed.
    fn reset_counts(
        &self,
        cx: &mut Context,
        trial: &Trial,
        revert: Revert,
    ) -> Result<bool, String> {
        if self.activity == Activity::Busy {
            return Ok(false);
        }
        let status = self.status()?;
        if let Some(baseline) = &self.baseline {
            let mut is_raised = false;
            for it in
                failure_attributes(self.cib).filter(|it| !baseline.exempt.contains(it.primitive))
            {
                let former = baseline.attributes.get(&it.id()).map(String::as_str);
                if is_online(&status, it.node) && former.is_none_or(|former| exceeds(&it, former)) {
                    attributes::restore(cx, it.node, it.name, former);
                    is_raised = true;
                }
            }
            let is_pending = status.instances().any(|it| it.pending.is_some());
            if (is_raised || is_pending) && !self.is_overdue(revert.since) {
                return Ok(is_raised);
            }
        }
        let ids = self.new_failures().1.into_iter().map(|it| it.id).collect();
        let mut cib = self.cib.clone();
        trial.write_reverted(self.cib, &mut cib, &self.enter(Phase::Erasing(ids), revert.cause));
        self.commit(cx, &cib, None);
        Ok(true)
    }

    /// Waits for the recovery first: after a cleanup, a resource that still ran with the trial's parameters would
    /// adopt the restored ones without a restart.
    fn erase_history(
        &self,
        cx: &mut Context,
        ids: &BTreeSet<String>,
        revert: &Revert,
    ) -> Result<bool, String> {
        let status = self.status()?;
        let left = failures(self.cib).filter(|it| {
            // The history is the only record that a deleted resource is still active.
            let is_needed = active(&status, it.primitive).any(|it| it.removed || it.maintenance);
            ids.contains(&it.id) && is_online(&status, it.node) && !is_needed
        });
        let left = BTreeSet::from_iter(left.map(|it| (it.node, it.resource)));
        let is_last = left.is_empty() || self.is_overdue(revert.since);
        if !is_last && self.activity != Activity::Idle {
            return Ok(false);
        }
        for (node, resource) in left {
            let Some(host) = host_of(cx, node) else { continue };
            log::info!(
                "controller: cleaning up {resource} on {node} after the revert of `apply --try`"
            );
            let (node, resource) = (node.to_owned(), resource.to_owned());
            let request = ControllerRequest::CleanUp { token: 0, node, resource, agent: None };
            cx.tell_node(host, ControllerPeer::Request(Box::new(request)));
        }
        if is_last {
            self.end(cx, Outcome::Reverted(revert.cause.clone()));
        }
        Ok(true)
    }

    /// The failures since the commit: those of exempt resources, and the others.
    fn new_failures(&self) -> (Vec<Failure<'_>>, Vec<Failure<'_>>) {
        let Some(baseline) = &self.baseline else { return Default::default() };
        let new = failures(self.cib).filter(|it| !baseline.failures.contains(&it.id));
        new.partition(|it| baseline.exempt.contains(it.primitive))
    }

    fn upgraded(&self) -> Result<Document, String> {
        let mut cib = self.cib.clone();
        schema::upgrade(&mut cib).map_err(|error| error.to_string())?;
        Ok(cib)
    }

    fn status(&self) -> Result<Status, String> {
        Ok(Status::of_current(&self.upgraded()?, self.now))
    }

    fn enter(&self, phase: Phase, cause: String) -> Revert {
        Revert { cause, phase, since: self.now.epoch() }
    }

    fn is_overdue(&self, since: i64) -> bool {
        self.now.epoch().saturating_sub(since) >= PHASE_TIMEOUT
    }

    fn end(&self, cx: &mut Context, outcome: Outcome) {
        let mut cib = self.cib.clone();
        trial::remove(&mut cib);
        if Revert::read(self.cib).is_some_and(|it| it.phase == Phase::Stopping) {
            cib_model::configuration::stage::remove(&mut cib);
        }
        self.commit(cx, &cib, Some(outcome));
    }

    fn commit(&self, cx: &mut Context, cib: &Document, outcome: Option<Outcome>) {
        let mut updates = vec![unless_changed(self.cib)];
        updates.extend(cib.root().child("configuration").map(|configuration| CibUpdate::Replace {
            scope: Scope::Section("configuration".to_owned()),
            content: SharedDocument::new(Document::from_subtree(configuration)),
            keep_version: false,
        }));
        updates.extend(outcome.map(|it| modify_status(it.to_status(self.deadline))));
        cx.write(updates, Call::Write { what: "step of a trial, which is retried" });
    }
}

fn stage(resources: BTreeSet<String>) -> Stage {
    Stage { resources, node: String::new(), command: String::new() }
}

fn active<'s>(status: &'s Status, id: &str) -> impl Iterator<Item = &'s Instance> + use<'s> {
    let all = status.resource(id).into_iter().flat_map(Resource::instances);
    all.filter(|it| it.may_be_active())
}

/// False for an unclean node, whose failures must stay until it is fenced.
fn is_online(status: &Status, node: &str) -> bool {
    status.node(node).is_some_and(|it| it.state == NodeState::Online)
}

fn exceeds(attribute: &FailureAttribute<'_>, former: &str) -> bool {
    // The only other value is INFINITY.
    let number = |text: &str| text.parse().unwrap_or(i64::MAX);
    number(attribute.value) > number(former)
}

/// An update that changes nothing, and fails its transaction if the configuration is no longer that of `cib`.
fn unless_changed(cib: &Document) -> CibUpdate {
    let [admin_epoch, epoch, _] = CibVersion::of(cib.root(), 0).fields();
    let expression = format!("/cib[@admin_epoch={admin_epoch} and @epoch={epoch}]");
    CibUpdate::Modify {
        scope: Scope::XPath { expression, multiple: false },
        content: SharedDocument::new(Document::new("cib")),
        create: false,
        scores: false,
    }
}
