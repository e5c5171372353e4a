//! Mandatory order and colocation, checked whenever an agent begins.

use std::collections::BTreeSet;

use cluster_messages::NodeId;

#[derive(Debug, Default)]
pub struct Dependencies {
    /// The second runs only where the first does: it starts after it, and stops before it.
    pub rules: Vec<(&'static str, &'static str)>,
    /// From the end of a start to the end of a stop: plans take a service for running while another DC's stop of it
    /// is in flight, and that it has died they cannot know at once.
    started: BTreeSet<(NodeId, String)>,
}

impl Dependencies {
    /// Gives the rule that an action breaks.
    pub fn begin(
        &self,
        node: NodeId,
        resource: &str,
        action: &str,
        is_active: impl Fn(&str) -> bool,
    ) -> Option<(&'static str, &'static str)> {
        self.rules.iter().copied().find(|(first, then)| match action {
            "start" => resource == *then && !self.started.contains(&(node, (*first).to_owned())),
            "stop" => resource == *first && is_active(first) && is_active(then),
            _ => false,
        })
    }

    pub fn started(&mut self, node: NodeId, resource: &str) {
        self.started.insert((node, resource.to_owned()));
    }

    pub fn stopped(&mut self, node: NodeId, resource: &str) {
        self.started.remove(&(node, resource.to_owned()));
    }

    pub fn power_lost(&mut self, node: NodeId) {
        self.started.retain(|(at, _)| *at != node);
    }
}
