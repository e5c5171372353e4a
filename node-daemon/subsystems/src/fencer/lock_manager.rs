//! Requests from DLM, which keeps a failed node's locks until the history has a fencing that is later than the failure.
//! If it finds none, it requests a reboot itself, at the same moment as the DC.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_messages::{
    Address, FenceAnswer, FenceRequest, FenceVerb, FencingTask, Membership, NodeId, Now, Outputs,
};
use fencing::message::State;
use fencing::name::NodeName;
use fencing::outcome::Outcome;

use super::request::{record, result_of};
use super::{FenceAgents, FencerSubsystem, MAX_CALLS};

/// The client name of `dlm_stonith`, before its process id.
pub(super) const CLIENT: &str = "stonith-api.";
/// How long a request waits for the DC's, which has the configured action and `priority-fencing-delay`. The DC itself
/// waits 5 s when quorum has just returned.
const DC_FIRST: Duration = Duration::from_secs(8);

#[derive(Debug, Default)]
pub(super) struct LockManager {
    /// The nodes that cannot have been in a ring with any member since they were fenced.
    fenced: BTreeSet<NodeId>,
    ring_sequence: u64,
    /// The requests that wait for the DC's, oldest first, with their deadlines.
    waiting: Vec<(Duration, Address, FenceRequest)>,
}

impl LockManager {
    pub fn set_fenced(&mut self, node: NodeId, is_fenced: bool) {
        self.fenced.remove(&node);
        self.fenced.extend(is_fenced.then_some(node));
    }

    pub fn ring_changed(&mut self, before: &[NodeId], ring: &Membership) {
        if std::mem::replace(&mut self.ring_sequence, ring.sequence) != ring.sequence {
            let has_only_shrunk = ring.members.len() < before.len()
                && ring.members.iter().all(|node| before.contains(node));
            self.fenced.retain(|node| has_only_shrunk && !ring.members.contains(node));
        }
    }

    pub fn deadline(&self) -> Option<Duration> {
        self.waiting.first().map(|(deadline, ..)| *deadline)
    }
}

impl<A: FenceAgents> FencerSubsystem<A> {
    pub(super) fn lock_manager_request(
        &mut self,
        now: Now,
        from: Address,
        request: FenceRequest,
        out: &mut Outputs,
    ) {
        match &request.task {
            // A node that is fenced as a member fails later, when the ring excludes it.
            FencingTask::History { target: Some(target) } if self.is_still_fenced(target) => {
                let mut entries =
                    self.fencer.history().entries(NodeName::new(target).ok().as_ref());
                entries.retain(|entry| entry.state == State::Done);
                let completed_ns = now.wall.as_nanos().try_into().unwrap_or(u64::MAX);
                let mut records = Vec::from_iter(entries.first().map(record));
                records.iter_mut().for_each(|latest| latest.completed_ns = completed_ns);
                out.reply(from, FenceAnswer::History { token: request.token, records });
            }
            FencingTask::Fence { action: FenceVerb::Off | FenceVerb::Reboot, .. }
                if self.lock_manager.waiting.len() < MAX_CALLS =>
            {
                self.lock_manager.waiting.push((now.elapsed + DC_FIRST, from, request));
            }
            _ => self.request(now, from, request, out),
        }
    }

    /// Merges waiting requests with a pending operation, or else makes them at their deadlines.
    pub(super) fn resume_lock_manager(&mut self, now: Now, out: &mut Outputs) {
        for (deadline, from, mut request) in std::mem::take(&mut self.lock_manager.waiting) {
            let FencingTask::Fence { target, action, .. } = &mut request.task else { continue };
            let pending = self.fencer.history().iter().find(|record| {
                record.state.is_pending()
                    && record.action.is_fencing()
                    && record.target.as_str() == target
            });
            let pending = pending.and_then(|record| FenceVerb::from_name(record.action.as_str()));
            if self.is_still_fenced(target) {
                let result = result_of(&Outcome::ok());
                out.reply(from, FenceAnswer::Ended { token: request.token, result });
            } else if pending.is_some() || deadline <= now.elapsed {
                *action = pending.unwrap_or(*action);
                self.request(now, from, request, out);
            } else {
                self.lock_manager.waiting.push((deadline, from, request));
            }
        }
    }

    /// DLM also needs the entry in the history, which may have been cleaned up.
    fn is_still_fenced(&self, target: &str) -> bool {
        let is_down =
            |node| self.lock_manager.fenced.contains(&node) && !self.peers.ring.contains(&node);
        let mut history = self.fencer.history().iter();
        self.id_of(target).is_some_and(is_down)
            && history.any(|record| record.state == State::Done && record.target.as_str() == target)
    }
}
