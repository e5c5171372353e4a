//! Overlays the current membership and each node's tenure on the copy of the CIB that goes to the scheduler.
//!
//! The DC writes the same values to the real CIB. The overlay only saves waiting for that write.

use cib_model::{Document, Element, ElementId};
use cluster_messages::NodeId;
use cluster_tenure::State;

use crate::context::{Call, Context, Expected, Peer};
use crate::status;

/// Sets the DC, quorum, and the `node_state` of every cluster node that has no controller in the ring.
pub(super) fn apply(cx: &mut Context, cib: &mut Document) {
    let (root, quorate) = (cib.root_id(), cx.is_quorate());
    cib.set_attribute(root, "dc-uuid", &cx.me.to_string());
    cib.set_attribute(root, "have-quorum", if quorate { "1" } else { "0" });
    if cx.first_quorum.is_some() && !quorate {
        cib.set_attribute(root, "no-quorum-panic", "1");
    }
    let Some(status) = cib.root().child("status").map(Element::id) else { return };
    let mut updates = Vec::new();
    for (node, name) in inactive_nodes(cx, cib) {
        let Some(peer) = cx.peers.get(node) else { continue };
        if peer.expected == Some(Expected::Member) {
            undo_pending_demotions(cib, node);
        }
        let existing = status::state_of(cib, node);
        if existing.is_some_and(|state| shows(state, peer)) {
            continue;
        }
        // The scheduler applies `startup-fencing` to a node without a state.
        if existing.is_none() && cx.tenures.state(node) == State::Unknown {
            continue;
        }
        let wanted = peer.state_document(node, &name);
        let shutdown: Vec<ElementId> =
            existing.into_iter().flat_map(shutdown_requests).map(Element::id).collect();
        let state = existing.map(Element::id);
        let state = state.unwrap_or_else(|| cib.append_element(status, "node_state"));
        wanted.root().attributes().for_each(|(key, value)| cib.set_attribute(state, key, value));
        shutdown.into_iter().for_each(|pair| cib.remove(pair));
        updates.extend([status::modify_status(wanted), status::shutdown_removal(&name)]);
    }
    if !updates.is_empty() {
        cx.write(updates, Call::Write { what: "node states" });
    }
}

/// A pending demotion is all that is left of its instance's history, and the scheduler would take the instance for
/// stopped. As a pending promotion, it gets the demotion, stop and notifications that fencing implies.
fn undo_pending_demotions(cib: &mut Document, lost: NodeId) {
    let entries = status::state_of(cib, lost).into_iter().flat_map(Element::descendants);
    let demotions = entries.filter(|entry| {
        entry.attribute("op-status") == Some("-1") && entry.attribute("operation") == Some("demote")
    });
    for entry in Vec::from_iter(demotions.map(Element::id)) {
        cib.set_attribute(entry, "operation", "promote");
    }
}

/// Ids and names from the `nodes` section.
fn inactive_nodes(cx: &Context, cib: &Document) -> Vec<(NodeId, String)> {
    let nodes = cib.root().child("configuration").and_then(|section| section.child("nodes"));
    let nodes = nodes.into_iter().flat_map(Element::children);
    let cluster_nodes = nodes.filter(|node| node.attribute("type") != Some("remote"));
    let named = cluster_nodes.filter_map(|node| {
        Some((cx.peers.by_xml_id(node.xml_id()?)?, node.attribute("uname")?.to_owned()))
    });
    named.filter(|(node, _)| !cx.peers.is_active(*node)).collect()
}

fn shows(state: Element<'_>, peer: &Peer) -> bool {
    let is_set = |name| state.attribute(name).is_some_and(|since| !["0", "false"].contains(&since));
    // The scheduler does not fence a node that has asked to shut down.
    let hides_loss =
        peer.expected == Some(Expected::Member) && shutdown_requests(state).next().is_some();
    (is_set("in_ccm"), is_set("crmd")) == (peer.member, peer.online)
        && state.attribute("expected") == peer.expected.map(Expected::name)
        && !hides_loss
}

fn shutdown_requests(state: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    let pairs = state.child("transient_attributes").into_iter().flat_map(Element::descendants);
    pairs.filter(|pair| pair.attribute("name") == Some("shutdown"))
}

/// The names of nodes that may simply not have started yet.
pub(super) fn unseen_nodes(cx: &Context) -> Vec<String> {
    let is_unseen =
        |(node, peer): &(NodeId, &Peer)| !peer.seen && cx.tenures.state(*node) == State::Unknown;
    cx.peers.iter().filter(is_unseen).map(|(_, peer)| peer.name.clone()).collect()
}
