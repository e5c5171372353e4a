//! How a member learns the decision on a staged change that it has missed: it asks each new ring for its versions.

use std::collections::BTreeSet;

use cluster_messages::NodeId;

use super::{Body, Output, Reloads, RoundId};

/// A staged change for which this member has voted, and whose decision it does not know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Doubt {
    /// The `config_version` that the change introduces.
    pub version: u64,
    /// The nodes that may have applied it.
    pub nodes: BTreeSet<NodeId>,
}

#[derive(Debug)]
pub(super) struct Inquiry {
    doubt: Doubt,
    /// The question to the present ring, once it is sent.
    question: Option<RoundId>,
    /// The nodes that answered it with another version. Older answers do not count: a node may have followed since.
    denied: BTreeSet<NodeId>,
}

impl Inquiry {
    pub(super) fn new(doubt: Doubt) -> Inquiry {
        Inquiry { doubt, question: None, denied: BTreeSet::new() }
    }

    /// Whether one of these members may still report that it has applied the change.
    pub(super) fn awaits(&self, members: &BTreeSet<NodeId>) -> bool {
        self.doubt.nodes.intersection(members).any(|node| !self.denied.contains(node))
    }
}

impl Reloads {
    pub(super) fn inquire(&mut self) {
        let (Some(inquiry), Some(_)) = (&mut self.inquiry, &self.members) else { return };
        if inquiry.question.is_none_or(|question| question.ring != self.ring) {
            self.proposals += 1;
            let id = RoundId { ring: self.ring, coordinator: self.me, number: self.proposals };
            (inquiry.question, inquiry.denied) = (Some(id), BTreeSet::new());
            self.send(id, Body::AskVersion);
        }
    }

    pub(super) fn version_reported(&mut self, from: NodeId, question: RoundId, version: u64) {
        let Some(inquiry) = self.inquiry.as_mut().filter(|it| it.question == Some(question)) else {
            return;
        };
        inquiry.denied.insert(from);
        if version == inquiry.doubt.version {
            self.outputs.push_back(Output::Complete);
        } else if inquiry.doubt.nodes.is_subset(&inquiry.denied) {
            self.outputs.push_back(Output::Abandon);
        } else {
            return;
        }
        self.inquiry = None;
    }
}
