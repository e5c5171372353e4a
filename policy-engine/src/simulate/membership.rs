//! Follows the members of a simulated cluster, and asks the model about their quorum and fencing.

use super::Working;
use crate::cluster::presumed;
use crate::model::infrastructure::{
    Basis, Delay, FenceRequest, Isolation, Model, Partition, Topic,
};
use cib_model::Document;
use cib_model::elements::{NodeState, Presence};
use cib_model::scalar::is_true;
use std::sync::Arc;

pub(crate) struct Membership {
    pub model: Arc<dyn Model>,
    /// An event has set quorum, so it is not recalculated.
    pub has_fixed_quorum: bool,
    /// Whether all remaining members were reset or fenced for lack of quorum.
    pub is_reset: bool,
    /// The nodes on the other side of a network split.
    pub rivals: Vec<String>,
    /// The delay after which the first of them is fenced.
    pub fencing_delay: Option<Delay>,
    /// Whether any of them is fenced by a device that would also let it fence back.
    pub may_race: bool,
    pub basis: Basis,
    /// The nodes that the current transition has fenced, and that keep running.
    pub isolated: Vec<(String, Isolation)>,
    /// Those for which quorum was last calculated.
    members: Vec<String>,
}

/// The cluster nodes that the status shows as members.
pub fn members(cib: &Document) -> Vec<String> {
    let is_member = |id: Option<&str>, name: &str| {
        let status = cib.root().child("status");
        let mut states = status.iter().flat_map(|status| status.children_named("node_state"));
        let state = states.find(|s| s.xml_id() == id || s.attribute("uname") == Some(name));
        let member = state.and_then(|state| NodeState(state).in_ccm().get());
        member.is_some_and(|m| !matches!(m.0, Presence::Absent | Presence::Since(..=0)))
    };
    let present = presumed::members(cib)
        .filter_map(|node| presumed::name(node).filter(|name| is_member(node.xml_id(), name)));
    present.map(str::to_owned).collect()
}

pub fn has_quorum(cib: &Document) -> bool {
    is_true(cib.root().attribute("have-quorum"))
}

impl Membership {
    pub fn new(cib: &Document, model: Arc<dyn Model>) -> Membership {
        let (rivals, fencing_delay, basis) = Default::default();
        Membership {
            model,
            has_fixed_quorum: false,
            is_reset: false,
            may_race: false,
            rivals,
            fencing_delay,
            basis,
            isolated: Vec::new(),
            members: members(cib),
        }
    }

    /// Recalculates quorum, and returns whether it has just been lost. Losing nodes never gains quorum and adding nodes
    /// never loses it, because the recorded quorum may depend on votes that the model lacks.
    pub fn update(&mut self, working: &mut Working) -> bool {
        let before = std::mem::replace(&mut self.members, members(working.document()));
        let had_quorum = has_quorum(working.document());
        self.is_reset |= !had_quorum && !before.is_empty() && self.members.is_empty();
        let (from, to) =
            if had_quorum { (&before, &self.members) } else { (&self.members, &before) };
        if self.has_fixed_quorum || from.iter().all(|node| to.contains(node)) {
            return false;
        }
        let partition =
            Partition { before: &before, had_quorum, members: &self.members, rivals: &self.rivals };
        match self.basis.record(Topic::Quorum, self.model.quorum(&partition)) {
            None if !had_quorum => working.set_quorum("1"),
            Some(reason) if had_quorum => {
                self.lose_quorum(working, reason);
                return true;
            }
            _ => {}
        }
        false
    }

    fn lose_quorum(&mut self, working: &mut Working, mut reason: String) {
        let reset: Vec<String> =
            self.members.extract_if(.., |node| self.model.resets_without_quorum(node)).collect();
        for node in &reset {
            if let Ok(state) = working.node_state(node, None) {
                working.set_membership(state, ["false", "offline", "down", "down"]);
                working.forget_node(state);
            }
        }
        if !reset.is_empty() {
            self.is_reset = self.members.is_empty();
            reason += &format!(", so the watchdog resets {}", reset.join(", "));
        }
        working.lose_quorum();
        self.basis.quorum_lost = Some(reason);
    }

    /// Whether fencing succeeds. `priority_delay` is in seconds.
    pub fn fence(
        &mut self,
        cib: &Document,
        target: &str,
        action: &str,
        priority_delay: u64,
    ) -> bool {
        let request =
            FenceRequest { target, action, members: &self.members, has_quorum: has_quorum(cib) };
        let (answer, Delay { min, max }) = self.model.fence(&request);
        if let Some(reason) = self.basis.record(Topic::Fencing, answer) {
            self.basis.unfenced =
                Some(format!("Recovery waits for the fencing of {target}, but {reason}."));
            return false;
        }
        let is_rival = self.rivals.iter().any(|rival| rival == target);
        if is_rival || !self.basis.damage.nodes.contains(target) {
            self.isolated
                .extend(self.model.isolation(&request).map(|kind| (target.to_owned(), kind)));
        }
        if is_rival {
            self.may_race |= !self.model.decides_race(&request);
            let delay = Delay { min: min + priority_delay, max: max + priority_delay };
            self.fencing_delay = Some(self.fencing_delay.map_or(delay, |first| first.min(delay)));
        }
        true
    }
}
