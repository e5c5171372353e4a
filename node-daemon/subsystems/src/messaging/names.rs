//! Names of nodes that are unnamed in the configuration: each announces its host name.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_messages::{NodeId, NodeName};
use cluster_types::log;

/// Before a name, among the votes' messages, none of which looks like it.
const TELLS: &[u8] = b"the name of this node is ";
/// How long a ring waits for names.
const WAIT_LIMIT: Duration = Duration::from_secs(2);
/// Most bytes of a name.
const LONGEST: usize = 255;

/// See the [module](self).
#[derive(Debug, Default)]
pub(super) struct Names {
    /// What the others cannot know.
    own: Option<String>,
    /// Nodes without a name in the configuration.
    nameless: BTreeSet<NodeId>,
    told: BTreeMap<NodeId, String>,
    /// The names in the CIB, for nodes that have announced none.
    listed: BTreeMap<NodeId, String>,
    /// Until when names are waited for.
    until: Option<Duration>,
}

impl Names {
    /// Sets the unnamed nodes after a configuration change; `own` is this node's name if it is one of them.
    pub fn expect(&mut self, own: Option<String>, nameless: BTreeSet<NodeId>) {
        (self.own, self.nameless) = (own, nameless);
    }

    /// Called when nodes join the ring. Returns the message that announces this node's name, if it is unnamed.
    pub fn greet(&mut self, now: Duration) -> Option<Vec<u8>> {
        self.until = Some(now + WAIT_LIMIT);
        self.own.as_ref().map(|own| [TELLS, own.as_bytes()].concat())
    }

    /// Handles a name announcement. Returns false for any other message.
    pub fn hear(&mut self, from: NodeId, message: &[u8]) -> bool {
        let Some(name) = message.strip_prefix(TELLS) else { return false };
        match std::str::from_utf8(name) {
            Ok(name) if !name.is_empty() && name.len() <= LONGEST => {
                self.told.insert(from, name.to_owned());
            }
            _ => log::warn!("messaging: ignoring invalid node name from node {from}"),
        }
        true
    }

    /// Takes the names in the CIB. Returns whether a node goes by one of them.
    pub fn list(&mut self, nodes: &[NodeName]) -> bool {
        self.listed.extend(nodes.iter().map(|node| (node.id, node.name.clone())));
        nodes
            .iter()
            .any(|node| self.nameless.contains(&node.id) && !self.told.contains_key(&node.id))
    }

    /// Fills in the names.
    pub fn complete(&self, configured: &mut [NodeName]) {
        for node in configured.iter_mut().filter(|node| self.nameless.contains(&node.id)) {
            // A host may have returned under another id.
            let is_free =
                |name: &&String| self.told.values().chain(&self.own).all(|other| other != *name);
            let is_own = self.own.as_ref() == Some(&node.name);
            let listed = self.listed.get(&node.id).filter(is_free).filter(|_| !is_own);
            if let Some(name) = self.told.get(&node.id).or(listed) {
                node.name.clone_from(name);
            }
        }
    }

    /// The deadline for the missing names of these members; `None` if all names are known.
    pub fn awaited(&self, members: &[NodeId]) -> Option<Duration> {
        let missing = |node: &NodeId| self.nameless.contains(node) && !self.told.contains_key(node);
        self.until.filter(|_| members.iter().any(missing))
    }

    /// Stops waiting for names once the deadline has passed.
    pub fn give_up(&mut self, now: Duration) {
        self.until = self.until.filter(|until| *until > now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_waits_for_names_but_not_for_ever() {
        let ids = [1, 2, 3].map(|id| NodeId::new(id).unwrap());
        let mut names = Names::default();
        names.expect(Some("anna".to_owned()), ids[..2].iter().copied().collect());
        assert_eq!(names.awaited(&ids), None, "before there is a ring");
        let greeting = names.greet(Duration::ZERO).unwrap();
        assert!(names.hear(ids[0], &greeting));
        assert_eq!(names.awaited(&ids), Some(WAIT_LIMIT));
        assert_eq!(
            names.awaited(&[ids[0], ids[2]]),
            None,
            "one has told, one is in the configuration"
        );
        assert!(!names.hear(ids[1], b"a vote"));
        names.give_up(WAIT_LIMIT);
        assert_eq!(names.awaited(&ids), None);
        let mut configured = ids.map(|id| NodeName { id, name: format!("node{id}") });
        names.complete(&mut configured);
        assert_eq!(configured.map(|node| node.name), ["anna", "node2", "node3"]);
    }
}
