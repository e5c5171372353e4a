//! The DC's handling of fencing results, for its own requests and those of other clients.

use std::time::Duration;

use cib_model::records::{FencingRetry, Record};
use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::{FenceAnswer, FenceVerb, FencerNotice, FencingResult};
use cluster_types::log;
use policy_engine::healing::backoff;
use policy_engine::transition::GraphAction;

use super::{Leader, Timer};
use crate::context::{Call, Context, Phase};
use crate::status::{delete_all, modify_status};
use crate::{attributes, remote};

/// This many attempts to fence a node follow each other without a pause.
const IMMEDIATE_ATTEMPTS: u32 = 3;

impl Leader {
    /// Handles the result of a fencing action of the current transition.
    pub fn fence_answer(&mut self, cx: &mut Context, answer: FenceAnswer) {
        let FenceAnswer::Ended { token, result } = answer else { return };
        self.holder_fenced(cx, token, &result);
        let Some(run) = &mut self.run else { return };
        let Some((number, target)) = run.fences.remove(&token) else { return };
        if planted(Mutation::KeepFencingTokens) {
            run.fences.insert(token, (number, target.clone()));
        }
        if !result.ok && !planted(Mutation::TrustFailedFencing) {
            return self.fencing_failed(cx, number, &target, reason(&result), result.no_device);
        }
        let unfencing = run.action(number).filter(|action| {
            action.attributes.get("CRM_meta_stonith_action").and_then(FenceVerb::from_name)
                == Some(FenceVerb::On)
        });
        if let Some(action) = unfencing {
            cx.fence_failures.remove(&target);
            record_unfenced(cx, &target, action);
            self.confirm_action(number, false);
            return;
        }
        run.closing.insert(cx.sync_tenures(), (number, target));
    }

    /// The previous fencer's operations will not be answered, so the next transition requests them again.
    pub fn fencer_restarted(&mut self, cx: &mut Context) {
        self.refusals.fencing.clear();
        let lost = self.run.as_mut().map(|run| std::mem::take(&mut run.fences));
        for (number, _) in lost.unwrap_or_default().into_values() {
            self.confirm_action(number, true);
        }
        cx.fence_failures.clear();
        self.restart_transition(cx, "Fencer restarted");
    }

    /// The tenures show the successes that the fencer had reported when messaging was asked with this token.
    pub(super) fn fencing_recorded(&mut self, cx: &mut Context, token: u64) {
        let Some(run) = &mut self.run else { return };
        let later = run.closing.split_off(&(token + 1));
        let recorded = std::mem::replace(&mut run.closing, later);
        for (_, (number, target)) in recorded {
            // A node that is back already has a new tenure, and joins when the transition is over.
            let is_still_open = |node| {
                !cx.tenures.state(node).has_ended()
                    && !cx.peers.get(node).is_some_and(|it| it.member)
            };
            if cx.peers.by_name(&target).is_some_and(is_still_open)
                && !planted(Mutation::TrustFailedFencing)
            {
                let reason = "the node may have restarted since the operation began";
                self.fencing_failed(cx, number, &target, reason, false);
            } else {
                self.fenced(cx, number, &target);
            }
        }
    }

    fn fenced(&mut self, cx: &mut Context, number: u32, target: &str) {
        cx.fence_failures.remove(target);
        record_fenced(cx, target);
        self.confirm_action(number, false);
        self.failover.is_active = true;
        let remaining = self.run.as_mut().and_then(|run| run.unrecovered.remove(target));
        cx.handover.set_unrecovered(target, remaining);
    }

    fn fencing_failed(
        &mut self,
        cx: &mut Context,
        number: u32,
        target: &str,
        reason: &str,
        lacks_device: bool,
    ) {
        self.confirm_action(number, true);
        // The wait for a watchdog fails when the target's fencer is back, which may be long after its messaging.
        if let Some(since) = cx.peers.by_name(target).and_then(|node| cx.booting.get_mut(&node)) {
            *since = cx.now.elapsed;
        }
        // During a pause, the actions that do not depend on it continue.
        match count_failure(cx, target, reason, lacks_device) {
            Some(Duration::ZERO) => self.restart_transition(cx, "Stonith failed"),
            Some(pause) => self.timers.arm(Timer::Fencing, cx.now.elapsed + pause),
            None => {}
        }
    }

    /// Returns the nodes that have come back after a failure to fence them, and whose controllers may still be starting.
    /// With a watchdog, another attempt would tell such a node to reset itself and fail when it is back, at every boot.
    pub(super) fn await_returning_nodes(&mut self, cx: &Context) -> Vec<String> {
        let waits = cx
            .booting
            .iter()
            .map(|(node, at)| (cx.peers.name(*node), *at + cx.options.dc_deadtime));
        let (names, ends): (Vec<_>, Vec<_>) = waits
            .filter(|_| cx.has_watchdog || cx.arms_watchdogs)
            .filter(|(name, end)| cx.now.elapsed < *end && cx.fence_failures.contains_key(*name))
            .map(|(name, end)| (name.to_owned(), end))
            .unzip();
        if let Some(end) = ends.into_iter().min() {
            log::info!(
                "controller: waiting up to dc-deadtime for the controller of {} before fencing again",
                names.join(", ")
            );
            self.timers.arm(Timer::Boot, end);
        }
        names
    }

    /// Handles a notification of successful fencing. Unless this DC requested the fencing itself, it aborts the current
    /// transition, so that the next one treats the target as fenced.
    pub fn fencing_notice(&mut self, cx: &mut Context, notice: &FencerNotice) {
        self.refusals.node_fenced(&notice.target);
        if notice.client.starts_with("controller.") && notice.origin == cx.name {
            return;
        }
        // The status of a remote node is not derived from a tenure.
        if cx.peers.by_name(&notice.target).is_none() && !notice.is_outdated() {
            remote::record_fenced(cx, &notice.target);
        }
        self.failover.is_active = true;
        self.restart_transition(cx, "External Fencing Operation");
    }
}

pub(super) fn reason(result: &FencingResult) -> &str {
    let fallback = if result.no_device { "no device" } else { "the fence agent failed" };
    result.reason.as_deref().unwrap_or(fallback)
}

/// Returns the pause before the next attempt; `None` at the administrator's limit. A device that cannot be reached may
/// also fail to list its targets, so even the lack of a device can pass.
pub(super) fn count_failure(
    cx: &mut Context,
    target: &str,
    reason: &str,
    lacks_device: bool,
) -> Option<Duration> {
    let failures = cx.fence_failures.entry(target.to_owned()).or_default();
    *failures = failures.saturating_add(1);
    let failures = *failures;
    let pause =
        (failures < cx.fencing_limit).then(|| match failures.checked_sub(IMMEDIATE_ATTEMPTS) {
            _ if lacks_device => backoff(u32::MAX),
            later => later.map_or(Duration::ZERO, backoff),
        });
    let seconds = pause.map(|pause| pause.as_secs());
    match seconds {
        Some(seconds) => {
            log::info!("controller: failed to fence {target}: {reason}; retrying in {seconds} s")
        }
        None => log::warn!(
            "controller: too many failures ({failures}) to fence {target}, giving up: {reason}"
        ),
    }
    let next = seconds.map(|seconds| cx.now.epoch().saturating_add_unsigned(seconds));
    cx.change_history(modify_status(
        FencingRetry { node: target.to_owned(), next_attempt: next }.stored().element(),
    ));
    pause
}

/// Records that a node is fenced: it runs nothing and is expected to be gone.
pub(super) fn record_fenced(cx: &mut Context, target: &str) {
    let Some(node) = cx.peers.by_name(target) else {
        return remote::record_fenced(cx, target);
    };
    let peer = cx.peers.entry(node);
    (peer.phase, peer.seen) = (Phase::None, true);
    let name = peer.name.clone();
    cx.project();
    let mut updates: Vec<_> = cx.peers.node_state(node).map(modify_status).into_iter().collect();
    updates.push(delete_all(format!("/cib/status/node_state[@uname='{name}']/lrm")));
    cx.write(updates, Call::Fenced);
    if cx.peers.get(node).is_some_and(|peer| peer.member) {
        // Its attributes go when it does; if it is back already, those it has are new.
        return;
    }
    attributes::drop_all(cx, &name);
}

/// A node is let in, by devices that were configured like this: when they change, it is to be let in anew.
fn record_unfenced(cx: &mut Context, target: &str, action: &GraphAction) {
    let epoch = cx.now.epoch().to_string();
    let values = [
        ("#node-unfenced", Some(epoch.as_str())),
        ("#digests-all", action.attributes.get("CRM_meta_digests_all")),
        ("#digests-secure", action.attributes.get("CRM_meta_digests_secure")),
    ];
    let given: Vec<_> =
        values.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    attributes::set_together(cx, target, &given);
}
