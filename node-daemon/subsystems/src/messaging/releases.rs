//! Keeps nodes whose release is too old out of the cluster.
//!
//! A node announces its release in the group of the tenures. Release 0.5.0 does not, so a member that speaks there
//! without an announcement is asked with the call `version`. A member that has not joined that group is older still.
//!
//! An older node knows nothing of this, so the newer one decides who leaves. If it has been part of a
//! working cluster since its start, it makes the older node exit. Otherwise the older node may be serving, and this one shuts down.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster_ipc::control::calls::MAX_TIMEOUT;
use cluster_ipc::control::release::{OLDEST_PEER, RELEASE, is_too_old};
use cluster_messages::NodeId;
use cluster_types::log;
use cpg::protocol::Configuration;

use super::Messaging;
use super::calls::{Answer, Request};

/// The first byte of an announcement; the release follows. It does not mark a first fragment, so a node that is too old drops it.
pub(super) const MARK: u8 = 0xa0;
/// Plus a node's id, the ticket of the call to that node. The control socket's tickets are lower.
const FIRST_TICKET: u64 = u64::MAX - u32::MAX as u64;

#[derive(Debug, Default)]
pub(super) struct Releases {
    /// The members whose release is not known yet, and whether each has been asked.
    unchecked: BTreeMap<NodeId, bool>,
    /// This node has had quorum and an open tenure among compatible nodes. Quorum alone is no evidence: a starting node
    /// may have it by its own votes.
    has_served: bool,
    must_shut_down: bool,
}

pub(super) fn announcement() -> Bytes {
    [&[MARK], RELEASE.as_bytes()].concat().into()
}

impl Messaging {
    /// Whether this node has joined nodes of a release that is too old, and must shut down.
    pub fn is_too_new(&self) -> bool {
        self.releases.must_shut_down
    }

    /// Call this before `self.membership` follows the change.
    pub(super) fn expect_releases(&mut self, change: &Configuration) {
        let Releases { unchecked, has_served, must_shut_down } = &mut self.releases;
        *has_served |= self.membership.quorate
            && unchecked.is_empty()
            && !*must_shut_down
            && self.tenures.gate.is_open();
        unchecked.retain(|node, _| change.members.contains(&(*node).into()));
        let joined = change.joined.iter().map(|node| NodeId::from(*node));
        unchecked.extend(joined.filter(|node| *node != self.me).map(|node| (node, false)));
    }

    pub(super) fn release_announced(&mut self, node: NodeId, release: &[u8]) {
        self.check_release(node, &String::from_utf8_lossy(release));
    }

    /// Follows each message of a member's start gate, which an announcement would have preceded.
    pub(super) fn ask_release(&mut self, node: NodeId) {
        if let Some(is_asked @ false) = self.releases.unchecked.get_mut(&node) {
            *is_asked = true;
            let payload = "version\nnull".to_owned();
            let request = Request { node: node.to_string(), timeout: MAX_TIMEOUT, payload };
            self.call(FIRST_TICKET + u64::from(node.get()), request);
        }
    }

    /// Takes the answer to a call if [`Messaging::ask_release`] has made it, and returns whether it has.
    pub(super) fn release_answered(&mut self, ticket: u64, answer: &Answer) -> bool {
        let id = ticket.checked_sub(FIRST_TICKET).and_then(|id| u32::try_from(id).ok());
        let Some(node) = id.and_then(NodeId::new) else { return false };
        match answer.as_deref().ok().and_then(release_in) {
            Some(release) => self.check_release(node, &release),
            // Only evidence ends a node. It is asked again after its next message.
            None => {
                _ = self.releases.unchecked.entry(node).and_modify(|is_asked| *is_asked = false)
            }
        }
        true
    }

    /// Follows a quorum result. Nodes join the group of the tenures before they vote.
    pub(super) fn refuse_members_without_gate(&mut self) {
        let has_voted = |node: &NodeId| self.membership.members.contains(node);
        let voters = self.releases.unchecked.keys().copied().filter(has_voted);
        for node in Vec::from_iter(voters.filter(|node| !self.tenures.group.contains(node))) {
            self.refuse(node, "a release without the start gate");
        }
    }

    fn check_release(&mut self, node: NodeId, release: &str) {
        if is_too_old(release) {
            self.refuse(node, &format!("release {}", release.escape_debug()));
        }
        self.releases.unchecked.remove(&node);
    }

    fn refuse(&mut self, node: NodeId, release: &str) {
        if self.releases.unchecked.remove(&node).is_none() {
            return;
        }
        let name = self.name_of(node.get());
        let cause = format!(
            "{name} runs {release}, and this node needs {OLDEST_PEER} or later on all nodes"
        );
        if self.releases.has_served {
            log::error!(
                "messaging: {cause}; stopping {name}: stop its service there, and upgrade it"
            );
            self.order_end(node);
        } else {
            log::error!(
                "messaging: {cause}; shutting this node down: upgrade the cluster one release at a time"
            );
            self.releases.must_shut_down = true;
        }
    }
}

/// The reply is the last line of a call's output.
fn release_in(output: &[u8]) -> Option<String> {
    let last_line = output.rsplit(|byte| *byte == b'\n').next()?;
    let reply: serde_json::Value = serde_json::from_slice(last_line).ok()?;
    Some(reply["Answer"].as_str()?.to_owned())
}
