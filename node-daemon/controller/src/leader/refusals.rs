//! The DC's handling of an action whose claim (permission to run a resource on a node) was refused because of another
//! node. The DC has the resource probed on that node, or has the node fenced if it is absent.
//!
//! Either that node's claim is stale and the probe releases it, or the operation history was wrong and the probe
//! corrects it.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_mailbox::tenure::{TenureRequest, Terms};
use cluster_mailbox::{
    ActionRequest, Extension, FenceRequest, FenceVerb, FencingTask, NodeId, Room,
};
use cluster_tenure::{Claim, Holder, Refusal, Requires, State};
use policy_engine::transition::TransitionKey;

use super::{Leader, Timer};
use crate::context::{Call, Context, Phase};
use crate::status;

/// The pause before the second recovery of one resource. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(16);
/// A refusal counts as the first again after so long without one.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);
/// So many attempts, 7.5 s in all, are left to a holder that may be about to join or to be connected.
const ATTEMPTS_BEFORE_FENCING: u32 = 5;

#[derive(Debug, Default)]
pub(super) struct Refusals {
    /// By resource: how often it was refused in a row, and when last.
    counts: BTreeMap<String, (u32, Duration)>,
    due: BTreeMap<String, Recovery>,
}

#[derive(Debug)]
struct Recovery {
    refusal: Refusal,
    action: ActionRequest,
    terms: Terms,
    /// From 1.
    attempt: u32,
}

impl Leader {
    /// Handles an action that did not run because its claim (permission to run a resource on a node) was refused. The
    /// transition continues with the actions that do not depend on it.
    pub fn action_refused(&mut self, cx: &mut Context, key: &str, refusal: Refusal) {
        let ours = TransitionKey::parse(key).filter(|key| key.uuid == cx.uuid);
        let refused = ours.zip(self.run.as_ref()).and_then(|(key, run)| {
            let action = run.action(key.action.try_into().ok()?)?;
            let terms = run.terms(action)?;
            (key.transition == run.id).then(|| (action.head.id, run.request(cx, action), terms))
        });
        let Some((number, action, terms)) = refused else {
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
        self.refusals.counts.retain(|_, (_, last)| now < *last + FORGOTTEN_AFTER);
        let (attempt, last) = self.refusals.counts.entry(resource.clone()).or_default();
        (*attempt, *last) = (attempt.saturating_add(1), now);
        let attempt = *attempt;
        self.refusals.due.insert(resource, Recovery { refusal, action, terms, attempt });
        if attempt == 1 || !self.timers.is_armed(&Timer::Recovery) {
            self.timers.arm(Timer::Recovery, now + pause(attempt));
        }
    }

    pub(super) fn recover_from_refusals(&mut self, cx: &mut Context) {
        let transition = self.run.as_ref().map_or(0, |run| run.id);
        for recovery in std::mem::take(&mut self.refusals.due).into_values() {
            match recovery.refusal.clone() {
                Refusal::Held { holder, claim } => recovery.held(cx, holder, claim, transition),
                // Its fencing may have ended since. If this repeats, the requester has not seen that.
                Refusal::Unfenced(node)
                    if !cx.tenures.state(node).has_ended() || recovery.attempt > 2 =>
                {
                    have_fenced(cx, node);
                }
                _ => {}
            }
        }
        self.restart_transition(cx, "Action refused");
    }
}

fn pause(attempt: u32) -> Duration {
    match attempt.checked_sub(2) {
        Some(doublings) => (FIRST_PAUSE * (1 << doublings.min(8))).min(LONGEST_PAUSE),
        None => Duration::ZERO,
    }
}

impl Recovery {
    fn held(self, cx: &mut Context, holder: Holder, claim: Claim, transition: i32) {
        let is_overdue = self.attempt >= ATTEMPTS_BEFORE_FENCING;
        let needs_fencing = self.terms.requires != Requires::Nothing;
        if is_overdue && !needs_fencing {
            waive_absent_migration_sources(cx);
        }
        match holder {
            Holder::Node(node) => match cx.peers.get(node).map(|peer| (peer.member, peer.phase)) {
                Some((true, Phase::Confirmed)) => {
                    let name = cx.peers.name(node).to_owned();
                    self.probe(cx, node, name, claim, transition);
                }
                Some((true, _)) if !is_overdue => {}
                _ if cx.tenures.state(node) == State::Fenced && !is_overdue => {}
                _ => have_fenced(cx, node),
            },
            Holder::Remote(name) => match cx.remotes.host(&name) {
                Some(host) => self.probe(cx, host, name, claim, transition),
                None if !needs_fencing => {
                    cx.ask_tenures(TenureRequest::Revoke { node: name, resource: claim.resource });
                }
                None if is_overdue => fence_remote(cx, name),
                None => {}
            },
            _ => {}
        }
    }

    /// Without history the scheduler probes the holder, with the parameters that the resource has there.
    fn probe(self, cx: &mut Context, through: NodeId, node: String, claim: Claim, transition: i32) {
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
        let may_run = is_same && self.attempt > 1;
        cx.out.node(through, Room::Controller, Extension::Reprobe { probe, may_run });
    }
}

/// The scheduler fences a listed node that is expected as a member.
fn have_fenced(cx: &mut Context, node: NodeId) {
    if cx.peers.entry(node).is_active() {
        return;
    }
    log::warn!(
        "controller: {} left without a clean shutdown and may still run resources; treating it as unclean",
        cx.peers.name(node)
    );
    cx.suspect(node);
    let listing = status::node_entries(cx, &[node]);
    cx.write(vec![listing], Call::Write { what: "nodes" });
}

/// The scheduler takes a remote node whose connection was stopped for cleanly offline, and cannot be made to fence it.
fn fence_remote(cx: &mut Context, target: String) {
    log::warn!(
        "controller: {target} is unreachable and may still run a resource that it has claimed; requesting fencing"
    );
    let task = FencingTask::Fence {
        target,
        action: FenceVerb::Reboot,
        timeout_s: 60,
        delay_s: 0,
        tolerance_s: 0,
        allow_self: false,
        by_id: false,
    };
    if cx.is_quorate() {
        cx.out.here(Room::Fencer, FenceRequest { token: 0, client: "claims".to_owned(), task });
    }
}

/// No probe releases the claim of a migration's target while the source's tenure is open, and without fencing
/// nothing would end that tenure.
fn waive_absent_migration_sources(cx: &mut Context) {
    if cx.tenures.fencing_enabled {
        return;
    }
    let absent = cx.peers.iter().filter(|(_, peer)| !peer.member).map(|(node, _)| node);
    for node in absent.collect::<Vec<_>>() {
        cx.vouch(node, false);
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
}
