//! Compatibility with nodes of release 0.1.0, which do not track tenures. That information is exchanged with them in
//! the controllers' hello messages instead.

use std::collections::BTreeSet;

use cib_model::Document;
use cluster_mailbox::{CibOperation, NodeId, Scope, Services};
use cluster_tenure::State;

use crate::context::{Call, Context};

#[derive(Debug, Default)]
pub(crate) struct OlderNodes {
    /// Controllers that have asked to leave.
    leaving: BTreeSet<NodeId>,
}

impl OlderNodes {
    pub fn wants_to_leave(&mut self, node: NodeId) {
        self.leaving.insert(node);
    }

    pub fn controller_left(&mut self, node: NodeId) {
        self.leaving.remove(&node);
    }

    /// Handles a hello message from a 0.1.0 node, which sends a last one when it shuts down.
    pub fn greeted(&self, cx: &mut Context, from: NodeId, services: Services) {
        if !cx.tenures.is_upgraded(from) {
            cx.vouch(from, !self.leaving.contains(&from) || services == Services::Abandoned);
        }
    }
}

/// What this node's greeting says. An older DC fences a node that vanishes after `Abandoned`, as with an open tenure.
pub(crate) fn services(is_open: bool, may_serve: bool) -> Services {
    match (is_open, may_serve) {
        (true, _) => Services::Abandoned,
        (false, true) => Services::Running,
        (false, false) => Services::None,
    }
}

/// Whether another controller in the ring is of such a release.
pub(crate) fn is_present(cx: &Context) -> bool {
    cx.peers.active().iter().any(|node| *node != cx.me && !cx.tenures.is_upgraded(*node))
}

/// If all other members are older, only the CIB knows which nodes shut down before this one joined.
pub(crate) fn ask_who_is_down(cx: &mut Context) {
    if is_present(cx) {
        let expression = "/cib/status/node_state[@expected='down' and @in_ccm='0']".to_owned();
        let scope = Scope::XPath { expression, multiple: true };
        cx.cib(CibOperation::Query { scope, children: false }, Some(Call::DownNodes));
    }
}

pub(crate) fn take_down_nodes(cx: &mut Context, states: &Document) {
    for id in states.root().descendants().filter_map(|state| state.xml_id()) {
        if let Some(node) = cx.peers.by_xml_id(id)
            && cx.tenures.state(node) == State::Unknown
        {
            cx.vouch(node, false);
        }
    }
}
