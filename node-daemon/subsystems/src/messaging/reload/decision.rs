//! Whether the members' votes allow a reload.

use std::collections::{BTreeMap, BTreeSet};

use cluster_messages::NodeId;
use serde::{Deserialize, Serialize};

use super::{TIMEOUT, Vote};

/// A part of the configuration that must be the same on all members. Encoded by position: only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    /// The key that encrypts the ring.
    Key,
    /// The `totem` section, without the keys that are local to a node.
    Totem,
    /// The `nodelist` section.
    Nodes,
    /// The `quorum` section, without the keys that are local to a node.
    Quorum,
    /// `totem.config_version`. A difference is only a warning: a member's file may arrive late.
    Version,
}

impl Subject {
    fn name(self) -> &'static str {
        match self {
            Subject::Key => "key (authkey)",
            Subject::Totem => "totem section",
            Subject::Nodes => "nodelist",
            Subject::Quorum => "quorum section",
            Subject::Version => "config_version",
        }
    }
}

/// Digests of one subject on one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    /// Of the running configuration.
    pub old: u128,
    /// Of the files.
    pub new: u128,
}

/// What a reload would change on a member whose files are valid.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// The digests of each subject.
    pub subjects: BTreeMap<Subject, Fingerprint>,
    /// Nodes that the new node list no longer has.
    pub removed: BTreeSet<NodeId>,
    /// Something that weakens the cluster but does not refuse the reload.
    pub warning: Option<String>,
}

/// A reason to refuse a reload, or a warning or error about one that was committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// A member's own error or warning.
    Failed(NodeId, String),
    /// A member's files differ from the coordinator's.
    Differs {
        /// The member.
        node: NodeId,
        /// The part that differs.
        subject: Subject,
        /// The node with which it was compared.
        coordinator: NodeId,
    },
    /// A member did not vote in time.
    Silent(NodeId),
    /// A member left the ring during the request.
    Left(NodeId),
    /// A member left or timed out between the decision and its confirmation.
    Unconfirmed(NodeId),
    /// A member is not in the new node list, so it takes no part.
    Removed(NodeId),
    /// A node that a staged change needs is no member.
    Absent(NodeId),
    /// A node that is no member cannot show that it has the new key.
    AbsentKey(NodeId),
    /// The membership changed, or was never known for long enough.
    Unstable,
}

impl Problem {
    /// The text for administrators, with nodes named by `name`.
    pub fn describe(&self, name: impl Fn(NodeId) -> String) -> String {
        let (node, text) = match self {
            Problem::Unstable => return "the membership is changing".to_owned(),
            Problem::Failed(node, reason) => (node, reason.clone()),
            Problem::Differs { node, subject, coordinator } => (
                node,
                format!("its {} differs from that of {}", subject.name(), name(*coordinator)),
            ),
            Problem::Silent(node) => {
                (node, format!("did not validate its files within {} s", TIMEOUT.as_secs()))
            }
            Problem::Absent(node) => (node, "is offline".into()),
            Problem::AbsentKey(node) => {
                (node, "is offline, and cannot join unless it has the new key".into())
            }
            Problem::Left(node) => (node, "left the cluster during the reload".into()),
            Problem::Unconfirmed(node) => {
                (node, "did not confirm the reload, and may still have the old settings".into())
            }
            Problem::Removed(node) => {
                (node, "is not in the new nodelist but still runs; stop it".into())
            }
        };
        format!("node {}: {text}", name(*node))
    }
}

/// An approved reload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Decision {
    /// The members that apply it.
    pub members: BTreeSet<NodeId>,
    pub warnings: Vec<Problem>,
}

/// Decides on the votes of all voters. A difference refuses the reload only if the reload changes that subject
/// somewhere, so that an old difference does not block unrelated changes.
pub(super) fn decide(
    coordinator: NodeId,
    votes: &BTreeMap<NodeId, Vote>,
) -> Result<Decision, Vec<Problem>> {
    let none = Summary::default();
    let own = votes.get(&coordinator).and_then(|vote| vote.as_ref().ok()).unwrap_or(&none);
    let (mut errors, mut warnings, mut valid) = (Vec::new(), Vec::new(), BTreeMap::new());
    for (node, vote) in votes {
        match vote {
            _ if own.removed.contains(node) => warnings.push(Problem::Removed(*node)),
            Err(reason) => errors.push(Problem::Failed(*node, reason.clone())),
            Ok(summary) => {
                warnings.extend(summary.warning.clone().map(|text| Problem::Failed(*node, text)));
                valid.insert(*node, summary);
            }
        }
    }
    for (&subject, reference) in &own.subjects {
        let found =
            || valid.iter().filter_map(|(node, s)| Some((*node, s.subjects.get(&subject)?)));
        let changes = found().any(|(_, digest)| digest.old != digest.new);
        let differing = found().filter(|(_, digest)| digest.new != reference.new);
        let list = if changes && subject != Subject::Version { &mut errors } else { &mut warnings };
        list.extend(differing.map(|(node, _)| Problem::Differs { node, subject, coordinator }));
    }
    match errors.is_empty() {
        true => Ok(Decision { members: valid.into_keys().collect(), warnings }),
        false => Err(errors),
    }
}
