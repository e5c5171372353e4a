//! The DC's recovery from an action that the start gate has refused. `cluster_tenure::remedy` has the rules.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::{Document, Element};
use cluster_messages::tenure::{TenureRequest, Terms};
use cluster_messages::{
    ActionRequest, FenceRequest, FenceVerb, FencingResult, FencingTask, SubsystemId, ToController,
};
use cluster_tenure::remedy::{Presence, Remedy};
use cluster_tenure::{Claim, Holder, Refusal, State};
use cluster_types::log;
use policy_engine::transition::TransitionKey;

use super::{Leader, Timer};
use crate::context::{Call, Context, Phase};
use crate::status;

/// The pause before the second recovery of one resource. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(16);
/// A refusal counts as the first again after so long without one.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);
/// A holder that may be about to join or to be connected gets at least so many attempts, and so much time.
const ATTEMPTS_UNTIL_OVERDUE: u32 = 5;
const TIME_UNTIL_OVERDUE: Duration = Duration::from_millis(7500);

#[derive(Debug, Default)]
pub(super) struct Refusals {
    /// By resource.
    series: BTreeMap<String, Series>,
    due: BTreeMap<String, Recovery>,
    /// The resources whose actions have waived terms in the next transition.
    pub waived: BTreeSet<String>,
    /// The targets of pending fencing requests, by token.
    pub fencing: BTreeMap<u64, String>,
    /// The names of the cluster and remote nodes in the scheduler's last input, by id.
    listed: BTreeMap<String, String>,
}

#[derive(Debug)]
struct Recovery {
    refusal: Refusal,
    action: ActionRequest,
    terms: Terms,
    series: Series,
}

/// Consecutive refusals of one resource that one node has caused.
#[derive(Debug, Clone)]
struct Series {
    /// The node's name.
    cause: Option<String>,
    /// From 1. All instances of a clone in one transition are one attempt.
    attempt: u32,
    transition: i32,
    first: Duration,
    last: Duration,
}

impl Series {
    fn is_overdue(&self, tolerance: Duration) -> bool {
        self.attempt >= ATTEMPTS_UNTIL_OVERDUE
            && self.last >= self.first + TIME_UNTIL_OVERDUE.max(tolerance)
    }
}

impl Refusals {
    fn count(
        &mut self,
        resource: &str,
        cause: Option<String>,
        transition: i32,
        now: Duration,
    ) -> Series {
        self.series.retain(|id, it| {
            now < it.last + FORGOTTEN_AFTER && (id != resource || it.cause == cause)
        });
        let new = Series { cause, attempt: 1, transition, first: now, last: now };
        let series = self.series.entry(resource.to_owned()).or_insert(new);
        series.attempt = series.attempt.saturating_add((series.transition != transition).into());
        (series.transition, series.last) = (transition, now);
        series.clone()
    }

    /// A refusal that is still in flight must not get the node fenced again.
    pub fn node_fenced(&mut self, name: &str) {
        self.series.retain(|_, it| it.cause.as_deref() != Some(name));
    }

    pub fn read_nodes(&mut self, cib: &Document) {
        let nodes = cib.root().child("configuration").and_then(|it| it.child("nodes"));
        let entries =
            cib.root().child("status").into_iter().chain(nodes).flat_map(Element::children);
        let named = entries
            .filter_map(|it| Some((it.xml_id()?.to_owned(), it.attribute("uname")?.to_owned())));
        self.listed = named.collect();
    }
}

impl Leader {
    /// The transition continues with the actions that do not depend on the refused one.
    pub fn action_refused(&mut self, cx: &mut Context, key: &str, refusal: Refusal) {
        let ours = TransitionKey::parse(key).filter(|key| key.uuid == cx.uuid);
        if let Some(key) = &ours {
            self.confirm_overtaken(cx, key, true);
        }
        let refused = ours.zip(self.run.as_ref()).and_then(|(key, run)| {
            let action = run.action(key.action.try_into().ok()?)?;
            let terms = run.terms(action)?;
            (key.transition == run.id)
                .then(|| (run.id, action.head.id, run.request(cx, action), terms))
        });
        let Some((transition, number, action, terms)) = refused else {
            return self.restart_transition(cx, "Old event");
        };
        self.confirm_action(number, true);
        if refusal == Refusal::MembershipChanged {
            return self.restart_transition(cx, "Membership changed");
        }
        // A rule about the time of day may have changed a limit.
        self.rules = None;
        let now = cx.now.elapsed;
        let resource = action.resource.as_ref().map(|(id, _)| id.clone()).unwrap_or_default();
        let cause = refusal.cause().and_then(|cause| self.name_of(cx, &cause));
        let series = self.refusals.count(&resource, cause.clone(), transition, now);
        let recovery = Recovery { refusal, action, terms, series };
        let remedy = self.remedy(cx, &recovery);
        // Not after the pause, by when the reason may be gone.
        if let Some(target) = cause.filter(|_| remedy == Remedy::Fence) {
            self.fence_holder(cx, target, &resource);
        }
        let pause =
            if remedy == Remedy::Waive { Duration::ZERO } else { pause(recovery.series.attempt) };
        self.refusals.due.insert(resource, recovery);
        if pause.is_zero() || !self.timers.is_armed(&Timer::Recovery) {
            self.timers.arm(Timer::Recovery, now + pause);
        }
    }

    pub(super) fn recover_from_refusals(&mut self, cx: &mut Context) {
        let transition = self.run.as_ref().map_or(0, |run| run.id);
        for (resource, recovery) in std::mem::take(&mut self.refusals.due) {
            let Some(cause) = recovery.refusal.cause() else { continue };
            let name = self.name_of(cx, &cause).unwrap_or_else(|| cause.to_string());
            match (self.remedy(cx, &recovery), recovery.refusal.clone()) {
                (Remedy::Probe, Refusal::Held { claim, .. }) => {
                    recovery.probe(cx, name, claim, transition)
                }
                (Remedy::Forget, refusal) => forget(cx, &name, refusal),
                (Remedy::Waive, _) => {
                    log::warn!(
                        "controller: {resource} may still run on {name}; starting it anyway, because it does not require fencing"
                    );
                    self.refusals.waived.insert(resource);
                }
                _ => {}
            }
        }
        self.restart_transition(cx, "Action refused");
    }

    fn remedy(&self, cx: &Context, recovery: &Recovery) -> Remedy {
        let Recovery { refusal, terms, series, .. } = recovery;
        let Some(cause) = refusal.cause() else { return Remedy::Wait };
        let presence = match &cause {
            Holder::Remote(name) if cx.remotes.host(name).is_some() => Presence::Online,
            Holder::Node(node) if cx.peers.get(*node).is_some_and(|peer| peer.member) => {
                let has_joined =
                    cx.peers.get(*node).is_some_and(|peer| peer.phase == Phase::Confirmed);
                if has_joined { Presence::Online } else { Presence::Pending }
            }
            _ if self.name_of(cx, &cause).is_none() => Presence::Removed,
            Holder::Node(node) => match (cx.tenures.state(*node), refusal) {
                // The refusal may be older than that.
                (State::Fenced, _) | (State::Closed, Refusal::Unfenced(_)) => Presence::Pending,
                _ => Presence::Absent,
            },
            _ => Presence::Pending,
        };
        refusal.remedy(terms.requires, presence, series.is_overdue(cx.tolerance))
    }

    /// The name in the node list or the CIB.
    fn name_of(&self, cx: &Context, holder: &Holder) -> Option<String> {
        let listed = &self.refusals.listed;
        match holder {
            Holder::Node(id) => {
                let mut configured = cx.membership.iter().flat_map(|it| &it.configured);
                let named = configured.find(|node| node.id == *id && node.name != id.to_string());
                named.map(|node| &node.name).or(listed.get(&id.to_string())).cloned()
            }
            remote => Some(remote.to_string()).filter(|name| {
                let rules = self.run.as_ref().and_then(|run| run.rules.as_ref());
                listed.contains_key(name) || rules.is_none_or(|(rules, _)| rules.contains(name))
            }),
        }
    }

    /// For a node that the scheduler takes for cleanly offline, or does not know.
    fn fence_holder(&mut self, cx: &mut Context, target: String, resource: &str) {
        let Some((run, (rules, _))) =
            self.run.as_ref().and_then(|run| Some((run, run.rules.as_ref()?)))
        else {
            return;
        };
        let failures = cx.fence_failures.get(&target).copied().unwrap_or(0);
        // One at a time, which `concurrent-fencing` may demand.
        let is_busy = run.is_fencing() || !self.refusals.fencing.is_empty();
        let action = rules.fencing_action(cx.is_quorate()).and_then(FenceVerb::from_name);
        let Some(action) = action.filter(|_| !is_busy && failures < cx.fencing_limit) else {
            return;
        };
        log::warn!(
            "controller: {target} is unreachable and may still run {resource}; requesting fencing"
        );
        let token = cx.token();
        self.refusals.fencing.insert(token, target.clone());
        let timeout_s = run.fencing_timeout_s();
        let task = FencingTask::Fence {
            target,
            action,
            timeout_s,
            delay_s: 0,
            tolerance_s: 0,
            allow_self: false,
            by_id: false,
        };
        cx.out.here(SubsystemId::Fencer, FenceRequest { token, client: "claims".to_owned(), task });
    }

    /// A success arrives as a notice, like that of any other client.
    pub(super) fn holder_fenced(&mut self, cx: &mut Context, token: u64, result: &FencingResult) {
        if let Some(target) = self.refusals.fencing.remove(&token).filter(|_| !result.ok) {
            super::fencing::count_failure(cx, &target, super::fencing::reason(result), false);
        }
    }
}

fn pause(attempt: u32) -> Duration {
    match attempt.checked_sub(2) {
        Some(doublings) => (FIRST_PAUSE * (1 << doublings.min(8))).min(LONGEST_PAUSE),
        None => Duration::ZERO,
    }
}

fn forget(cx: &mut Context, name: &str, refusal: Refusal) {
    log::warn!(
        "controller: neither the node list nor the CIB names {name}; assuming that it runs nothing"
    );
    match refusal {
        Refusal::Unfenced(node) | Refusal::Held { holder: Holder::Node(node), .. } => {
            cx.ask_tenures(TenureRequest::Vouch { node, is_open: false });
        }
        Refusal::Held { claim, .. } => {
            cx.ask_tenures(TenureRequest::Revoke {
                node: name.to_owned(),
                resource: claim.resource,
            });
        }
        _ => {}
    }
}

impl Recovery {
    /// Without history the scheduler probes the holder, with the parameters that the resource has there.
    fn probe(self, cx: &mut Context, node: String, claim: Claim, transition: i32) {
        let Some(through) = cx.peers.by_name(&node).or(cx.remotes.host(&node)) else { return };
        let resource = claim.resource;
        log::warn!(
            "controller: {resource} may still run on {node}, which holds a claim on it; probing it there"
        );
        cx.write(vec![status::resource_removal(&node, &resource)], Call::Write { what: "history" });
        let mut action = self.action;
        let is_same = action.resource.as_ref().is_some_and(|(id, _)| *id == resource);
        action.attributes.retain(|name, _| !name.starts_with("CRM_meta_migrate_"));
        action.attributes.insert("CRM_meta_on_node".to_owned(), node.clone());
        let probe = ActionRequest {
            operation: "monitor".to_owned(),
            on_node: node,
            resource: Some((resource, None)),
            // No step of the transition has the number -1; 7 is "not running".
            transition_key: format!("-1:{transition}:7:{}", cx.uuid),
            ..action
        };
        let may_run = is_same && self.series.attempt > 1;
        cx.out.send_to(through, ToController::Reprobe { probe: Box::new(probe), may_run });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_recovery_is_at_once_and_later_ones_back_off() {
        let millis = [1, 2, 3, 4, 5, 7, u32::MAX].map(|attempt| pause(attempt).as_millis());
        assert_eq!(millis, [0, 500, 1000, 2000, 4000, 16_000, 16_000]);
    }

    #[test]
    fn a_holder_is_overdue_only_after_both_attempts_and_time() {
        let is_overdue = |refusals: &mut Refusals, transition, seconds| {
            refusals
                .count("db", Some("anna".into()), transition, Duration::from_secs(seconds))
                .is_overdue(Duration::ZERO)
        };
        let (mut instances, mut aborts) = Default::default();
        assert!(!(0..10).any(|seconds| is_overdue(&mut instances, 1, seconds)));
        assert!(!(0..10).any(|transition| is_overdue(&mut aborts, transition, 0)));
        assert!(is_overdue(&mut aborts, 10, 8));
        aborts.node_fenced("anna");
        assert!(!is_overdue(&mut aborts, 11, 9));
    }
}
