//! Estimates quorum from the CIB, assuming one vote per cluster node.

use crate::cluster::presumed;
use cib_model::Document;
use cib_model::elements::{NodeState, Presence};

/// The cluster nodes that vote.
pub struct Votes<'d> {
    configured: usize,
    /// Names of the nodes that are members.
    present: Vec<&'d str>,
}

impl<'d> Votes<'d> {
    pub fn of(document: &'d Document) -> Votes<'d> {
        let is_member = |id: Option<&str>, name: &str| {
            let status = document.root().child("status");
            let mut states = status.iter().flat_map(|status| status.children_named("node_state"));
            let state = states.find(|s| s.xml_id() == id || s.attribute("uname") == Some(name));
            let member = state.and_then(|state| NodeState(state).in_ccm().get());
            member.is_some_and(|m| !matches!(m.0, Presence::Absent | Presence::Since(..=0)))
        };
        let present = presumed::members(document).filter_map(|node| {
            let name = node.attribute("uname").or(node.xml_id())?;
            is_member(node.xml_id(), name).then_some(name)
        });
        Votes { configured: presumed::members(document).count(), present: present.collect() }
    }

    pub fn present(&self) -> usize {
        self.present.len()
    }

    /// Whether the cluster has quorum after losing the nodes in `lost`. In a two-node cluster one node is enough, as
    /// with corosync's `two_node`.
    pub fn suffice_without(&self, lost: &[&str]) -> bool {
        let left = self.present.iter().filter(|name| !lost.contains(name)).count();
        2 * left > self.configured || (self.configured == 2 && left == 1)
    }
}
