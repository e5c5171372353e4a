//! Nodes that are away, and of which the CIB does not tell what they run.

use cib_model::{Document, Element};
use cluster_mailbox::{CibOperation, NodeId, Scope};

use crate::context::{Call, Context, Expected, Peer};

/// Asks the CIB which nodes it has a state of, if any is in doubt or was never seen.
pub(super) fn ask_who_is_known(cx: &mut Context) {
    if cx.peers.iter().any(|(_, peer)| is_in_doubt(peer) || !peer.seen) {
        cx.await_cib(states("@crmd"), Call::Known { round: cx.round });
    }
}

/// Of whom the cluster's CIB knows. It may come from a node that has begun anew and has forgotten what ran where:
/// a node that is missing there was not seen to leave in order, and nobody knows what it still runs. Or it
/// may come from a node that was with others that this one has never seen: they are members no longer.
pub fn known(cx: &mut Context, round: u32, states: Option<&Document>) {
    if round != cx.round {
        return;
    }
    let state_of = |node: NodeId| {
        let id = node.to_string();
        let mut states = states.iter().flat_map(|states| states.root().descendants());
        states.find(|state| state.name() == "node_state" && state.xml_id() == Some(&id))
    };
    for (node, peer) in cx.peers.iter_mut() {
        if !peer.seen {
            if state_of(node).is_some_and(|state| is_there(state, "in_ccm")) {
                log::warn!("controller: the CIB has {} as a member, which is away", peer.name);
                (peer.seen, peer.expected) = (true, Some(Expected::Member));
            }
        } else if is_in_doubt(peer) && state_of(node).is_none_or(awaits_fencing) {
            log::warn!("controller: nobody has seen {} leave in order", peer.name);
            peer.expected = Some(Expected::Member);
        }
    }
}

/// It is away, and this controller has neither seen it led out nor heard that it was fenced.
fn is_in_doubt(peer: &Peer) -> bool {
    peer.is_missing() || !peer.is_active() && peer.expected == Some(Expected::Leaving)
}

/// An earlier DC has recorded that its controller is gone, and has left it expected as a member.
fn awaits_fencing(state: Element<'_>) -> bool {
    state.attribute("expected") == Some("member") && !is_there(state, "crmd")
}

fn is_there(state: Element<'_>, since: &str) -> bool {
    state.attribute(since).is_some_and(|since| !["0", "false"].contains(&since))
}

/// Asks the CIB which nodes the last DC had lost, or had let in and was still looking for services on.
pub(super) fn ask_who_is_unexplored(cx: &mut Context) {
    let looking = "lrm//lrm_rsc_op[@op-status='-1' and @interval='0']";
    let unexplored = format!("@join='member' and (not(lrm//lrm_rsc_op) or {looking})");
    let lost = "@expected='member' and @crmd='0'";
    cx.await_cib(states(&format!("({unexplored}) or ({lost})")), Call::Unexplored);
}

/// What runs on these nodes the CIB may not know: an executor may have begun anew under running services. Should
/// such a node be gone, and nobody has said how it left, it has to be fenced.
pub fn unexplored(cx: &mut Context, states: Option<&Document>) {
    for state in states.iter().flat_map(|states| states.root().descendants()) {
        let Some(node) = state.attribute("id").and_then(|id| cx.peers.by_xml_id(id)) else {
            continue;
        };
        let peer = cx.peers.entry(node);
        peer.seen = true;
        peer.serves();
        if is_in_doubt(peer) && awaits_fencing(state) {
            peer.expected = Some(Expected::Member);
        }
    }
}

/// The names of nodes that neither this controller nor the CIB has ever had as members.
pub(super) fn strangers(cx: &Context, cib: &Document) -> Vec<String> {
    let has_state = |node: NodeId| {
        let (id, status) = (node.to_string(), cib.root().child("status"));
        status.is_some_and(|status| status.children().any(|state| state.xml_id() == Some(&id)))
    };
    let strangers = cx.peers.iter().filter(|(node, peer)| !peer.seen && !has_state(*node));
    strangers.map(|(_, peer)| peer.name.clone()).collect()
}

fn states(condition: &str) -> CibOperation {
    let expression = format!("/cib/status/node_state[{condition}]");
    CibOperation::Query { scope: Scope::XPath { expression, multiple: true }, children: false }
}
