//! Members that have not joined, as while their controller begins anew. The plan trusts their history and does not wait
//! for them.

use cib_model::{Document, Element};
use cluster_mailbox::NodeId;
use policy_engine::transition::{ActionKind, Synapse, Transition};

use super::run::{base, task};
use crate::context::{Context, Expected, Peer, Phase};
use crate::task::Task;

/// A node or its controller was lost, and is back without having been fenced. The CIB may lack what it started last, so
/// all starts and promotions are held back, unless the plan fences it. A new plan follows when it joins or is lost.
pub(super) fn hold_back_for_the_returned(cx: &Context, transition: &mut Transition) {
    let is_awaited = |(node, peer): &(NodeId, &Peer)| {
        peer.is_active()
            && peer.phase != Phase::Confirmed
            && matches!(peer.expected, Some(Expected::Member | Expected::Leaving))
            && !fences(transition, &node.to_string())
    };
    let Some((_, peer)) = cx.peers.iter().find(is_awaited) else { return };
    log::warn!("controller: nothing is started before {} has joined", peer.name);
    for Synapse { action, inputs, .. } in transition.synapses_mut() {
        if action.head.kind == ActionKind::Resource
            && matches!(task(action), Task::Start | Task::Promote)
        {
            // What waits for itself never runs.
            inputs.push(action.head.clone());
        }
    }
}

/// What may be promoted on such members, where the plan cannot demote it: the id of the node, and the name that all
/// instances share.
#[derive(Debug, Default)]
pub(super) struct Promoted(Vec<(String, String)>);

impl Promoted {
    pub fn on_pending_nodes(cib: &Document) -> Promoted {
        let is_pending = |state: &Element<'_>| {
            state.attribute("in_ccm").is_some_and(|since| !["0", "false"].contains(&since))
                && state.attribute("join").is_some_and(|join| join != "member")
        };
        let states = cib.root().child("status").into_iter().flat_map(Element::children);
        let mut found = Vec::new();
        for state in states.filter(is_pending) {
            let resources = state.descendants().filter(|element| element.name() == "lrm_resource");
            for id in resources.filter(may_be_promoted).filter_map(Element::xml_id) {
                let name = id.split(':').next().unwrap_or_default();
                found.push((state.xml_id().unwrap_or_default().to_owned(), name.to_owned()));
            }
        }
        Promoted(found)
    }

    /// Holds promotions of the same resources back, unless the plan fences the node. A new plan follows when the node
    /// joins or is lost.
    pub fn hold_back(mut self, transition: &mut Transition) {
        self.0.retain(|(node, _)| !fences(transition, node));
        for Synapse { action, inputs, .. } in transition.synapses_mut() {
            if let Some((node, name)) = self.0.iter().find(|(_, name)| base(action) == Some(name))
                && action.head.kind == ActionKind::Resource
                && task(action) == Task::Promote
            {
                log::warn!(
                    "controller: {name} is not promoted: it may be so on node {node}, which has not joined"
                );
                // What waits for itself never runs.
                inputs.push(action.head.clone());
            }
        }
    }
}

fn fences(transition: &Transition, node_id: &str) -> bool {
    let mut actions = transition.synapses().iter().map(|step| &step.action);
    actions
        .any(|action| task(action) == Task::Fence && action.downed.iter().any(|id| id == node_id))
}

fn may_be_promoted(resource: &Element<'_>) -> bool {
    // An operation under way has the call number -1, and is the latest.
    let call = |operation: &Element<'_>| {
        operation.attribute("call-id").and_then(|id| id.parse::<u32>().ok()).unwrap_or(u32::MAX)
    };
    let verdict = |operation: Element<'_>| {
        let is_promoted = match (operation.attribute("operation")?, operation.attribute("rc-code")?)
        {
            ("promote", _) | (_, "8" | "9" | "191") => true,
            ("demote", code) => code != "0",
            ("start" | "stop" | "monitor", "0" | "7") => false,
            _ => return None,
        };
        Some((call(&operation), is_promoted))
    };
    resource.children().filter_map(verdict).max().is_some_and(|(_, is_promoted)| is_promoted)
}
