//! Membership changes on the leader: moves the Raft configuration one step at a time towards the requested set of
//! nodes.

use super::Core;
use crate::durable::message::to_bytes;

use crate::durable::roster::{Change, Instance, Step, Wanted};
use crate::durable::{Role, StateMachine};

/// A learner becomes a voter when it lacks at most this many committed entries.
const PROMOTION_LAG: u64 = 64;

impl<S: StateMachine> Core<S> {
    pub(super) fn was_removed(&self) -> bool {
        self.is_removed || (self.applied() > 0 && !self.roster().members.contains_key(&self.me))
    }

    /// Compares a change with the running processes. Returns the change to propose, or why there is none.
    pub(super) fn admit(&self, change: Change) -> Result<Change, String> {
        let (Change::Add(node, address) | Change::Replace(node, address)) = change else {
            return Ok(change);
        };
        let mut running = self.peers.keys().chain([&self.me]).filter(|one| one.node() == node);
        let is_there = |one: &&Instance| self.announced(**one).contains(&address);
        // A process with a new directory may have followed the member within the failure timeout.
        let latest = self.peer(node).map(|(instance, _)| instance);
        let Some(&running) = latest.as_ref().filter(is_there).or_else(|| running.find(is_there))
        else {
            return Ok(change);
        };
        if self.roster().being_replaced(node) == Some(running) {
            return self.admit(Change::CancelReplacement(node));
        }
        let reason = match (change, self.roster().is_wanted(running)) {
            _ if self.roster().role(node) != Some(Role::Voter) => return Ok(change),
            (Change::Replace(..), true) => "is reachable and has its state directory",
            (Change::Add(..), false) => "is a member that has lost its state directory; replace it",
            _ => return Ok(change),
        };
        Err(format!("node {node} {reason}"))
    }

    /// The last index that the leader knows a member to have.
    pub(super) fn matched(&self, member: Instance) -> u64 {
        self.raft.raft.prs().get(member.0).map_or(0, |progress| progress.matched)
    }

    /// Whether a majority of the other voters is reachable.
    pub(super) fn has_quorum_without(&self, leaver: Instance) -> bool {
        let others = || self.roster().voters().filter(|voter| *voter != leaver);
        2 * others().filter(|voter| self.is_reachable(*voter)).count() > others().count()
    }

    pub(super) fn reconcile(&mut self) {
        // The lease implies that the roster is current.
        if self.lease().is_none() || self.raft.raft.has_pending_conf() {
            return;
        }
        let joining = self.roster().wanted.iter().filter_map(|(node, one)| self.join(*node, one));
        let leaving = self.roster().members.keys().filter(|member| self.may_go(**member));
        let Some(step) = joining.chain(leaving.map(|member| Step::Remove(*member))).next() else {
            return;
        };
        if step == Step::Remove(self.me) {
            return self.resign();
        }
        if let Err(error) = self.raft.propose_conf_change(to_bytes(&step), step.conf_change()) {
            log::debug!("member: postponed {step:?}: {error}");
        }
    }

    fn join(&self, node: u32, wanted: &Wanted) -> Option<Step> {
        match wanted.instance {
            Some(voter) if self.roster().votes(voter) => None,
            Some(learner) if self.is_reachable(learner) => {
                let needed = self.raft.raft.raft_log.committed.saturating_sub(PROMOTION_LAG);
                // The larger majority may need its grant at once.
                (self.matched(learner) > needed && self.has_granted(learner))
                    .then_some(Step::Promote(learner))
            }
            // A learner has no vote to lose, so a new state directory may take its place.
            _ => {
                let (instance, peer) = self.peer(node)?;
                let is_new =
                    peer.cluster.is_none() && !self.roster().members.contains_key(&instance);
                // A named host may have a new address since the request.
                let is_named =
                    peer.hello.configured.iter().any(|(id, at)| *id == node && at.name().is_some());
                (is_new && (is_named || self.announced(instance).contains(&wanted.address)))
                    .then_some(Step::AddLearner(instance, wanted.address))
            }
        }
    }

    fn may_go(&self, member: Instance) -> bool {
        let roster = self.roster();
        if roster.is_wanted(member) {
            return false;
        }
        if !roster.votes(member) {
            return true;
        }
        // A voter that is replaced stays until its replacement votes.
        let is_replaced = |wanted: &Wanted| wanted.instance.is_some_and(|new| roster.votes(new));
        roster.wanted.get(&member.node()).is_none_or(is_replaced)
            && self.has_quorum_without(member)
            && (member != self.me || self.successor().is_some())
    }
}
