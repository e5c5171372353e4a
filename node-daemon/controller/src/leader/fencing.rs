//! What the DC makes of fencing, its own and that of others.

use cluster_mailbox::mutation::{Mistake, Mutation, planted};
use cluster_mailbox::{FenceAnswer, FenceVerb, FencerNotice};
use policy_engine::transition::GraphAction;
use policy_engine::transition::executor::{CompletionAction, INFINITY};

use super::Leader;
use crate::context::{Call, Context, Phase};
use crate::status::{delete_all, modify_status};
use crate::{attributes, remote};

impl Leader {
    /// The end of a fencing action of our transition.
    pub fn fence_answer(&mut self, cx: &mut Context, answer: FenceAnswer) {
        let FenceAnswer::Ended { token, result } = answer else { return };
        let Some(run) = &mut self.run else { return };
        let Some((number, target)) = run.fences.remove(&token) else { return };
        if Mistake::KeepFencingTokens.is_planted() {
            run.fences.insert(token, (number, target.clone()));
        }
        if result.ok || planted(Mutation::TrustFailedFencing) {
            cx.fence_failures.remove(&target);
            let unfencing = run.action(number).filter(|action| {
                action.attributes.get("CRM_meta_stonith_action").and_then(FenceVerb::from_name)
                    == Some(FenceVerb::On)
            });
            match unfencing {
                Some(action) => record_unfenced(cx, &target, action),
                None => record_fenced(cx, &target),
            }
            self.confirm_action(number, false);
            return;
        }
        let failures = cx.fence_failures.entry(target.clone()).or_default();
        *failures += 1;
        let failures = *failures;
        self.confirm_action(number, true);
        if result.no_device || failures >= cx.options.fencing_max_attempts {
            log::warn!(
                "controller: too many failures ({failures}) to fence {target}, giving up: {}",
                result.reason.as_deref().unwrap_or("no device")
            );
            // What does not depend on it goes on; the rest waits for news.
            return;
        }
        self.abort(cx, INFINITY, CompletionAction::Restart, "Stonith failed");
    }

    /// Whether the end of fencing is awaited of a node that is here, as when it boots faster than the agent ends.
    pub(super) fn fences_a_member(&self, cx: &Context) -> bool {
        let targets = self.run.iter().flat_map(|run| run.fences.values());
        targets.filter_map(|(_, name)| cx.peers.by_name(name)).any(|node| cx.peers.is_active(node))
    }

    /// Takes news that a node was fenced, or could not be.
    pub fn fencing_notice(&mut self, cx: &mut Context, notice: &FencerNotice) {
        let own = notice.client.starts_with("controller.") && notice.origin == cx.name;
        if notice.result.ok && !own {
            record_fenced(cx, &notice.target);
            self.restart_transition(cx, "External Fencing Operation");
        }
    }
}

/// Records that a node is fenced: it runs nothing and is expected to be gone.
pub(super) fn record_fenced(cx: &mut Context, target: &str) {
    let Some(node) = cx.peers.by_name(target) else {
        return remote::record_fenced(cx, target);
    };
    let peer = cx.peers.entry(node);
    (peer.phase, peer.seen) = (Phase::None, true);
    peer.fenced();
    let name = peer.name.clone();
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
