//! A node's side of a transition: `orders` passes actions to the executor, and `results` records their results in the
//! CIB.

mod abandoned;
mod acknowledge;
mod connection;
mod default_monitors;
mod definitions;
pub(crate) mod history;
mod orders;
mod refusals;
mod results;

use cluster_messages::SharedDocument;

use crate::context::Context;
use crate::status::resource_removal;

pub(crate) use abandoned::is_configured;
pub(crate) use definitions::Definitions;
use history::Places;

/// What runs on this node, and on the Pacemaker Remote nodes to which it is connected.
#[derive(Default)]
pub(crate) struct Resources {
    /// The last process of this embedded node has ended without a shutdown, and no DC has been told yet.
    pub has_crashed: bool,
    places: Places,
    abandoned: abandoned::Abandoned,
    default_monitors: default_monitors::DefaultMonitors,
    pub definitions: Definitions,
}

/// Marks the first [`Confirmation::state`] of an embedded node after a crash.
pub(crate) const CRASHED: &str = "understudy-crashed";

/// What a node tells the DC that has let it in.
pub(crate) struct Confirmation {
    /// This node's `node_state` element, with its full operation history.
    pub state: SharedDocument,
    /// Fragments of the `node_state` elements of Pacemaker Remote nodes, with the operations that this node ran there.
    pub remote: Vec<SharedDocument>,
    /// The names of the Pacemaker Remote nodes to which this node is connected.
    pub connected: Vec<String>,
}

impl Resources {
    /// Whether any non-recurring operation is pending.
    pub fn is_busy(&self) -> bool {
        self.places.is_busy() || !self.abandoned.pending.is_empty()
    }

    /// The resources that may be active on this node, without connections and fence devices.
    pub fn active(&self) -> Vec<&str> {
        self.places.active()
    }

    pub fn confirm(&mut self, cx: &Context) -> Confirmation {
        let mut state = self.places.node_state(cx.me, &cx.name);
        if std::mem::take(&mut self.has_crashed) {
            state.set_attribute(state.root_id(), CRASHED, "true");
        }
        let state = state.into();
        let is_connected = |node: &str| cx.remotes.host(node) == Some(cx.me);
        let remote =
            self.places.elsewhere(is_connected).into_iter().map(SharedDocument::new).collect();
        // What the controller before this one ordered through connections that are gone has no end here.
        self.places.keep(is_connected);
        Confirmation { state, remote, connected: cx.remotes.connected_to(cx.me) }
    }
}

/// Removes the history of a resource from the CIB.
fn delete_record(cx: &mut Context, node: &str, resource: &str) {
    cx.change_history(resource_removal(node, resource));
}
