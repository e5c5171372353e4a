//! The state that a DC copies to all controllers, because its successor cannot find it in the CIB.

use std::collections::BTreeMap;

use cib_model::digest::{md5_hex, on_wire};
use cib_model::{Document, Element};
use cluster_messages::{DcState, SharedDocument, ToController};

use super::Context;

/// An operation that outlasts more DCs counts as scheduled under an unknown configuration.
const MAX_DCS: usize = 8;

#[derive(Default)]
pub(crate) struct Handover {
    state: DcState,
    /// Whether another controller may lack the current state.
    pub is_due: bool,
}

impl Handover {
    pub fn received(&mut self, state: DcState) {
        self.state = state;
    }

    /// The other DC sends its own state after the join.
    pub fn follow_other_dc(&mut self) {
        self.state.unrecovered.clear();
    }

    /// Notes the configuration for the next transitions.
    pub fn configured(&mut self, cib: &Document) {
        let sections = cib.root().child("configuration").into_iter().flat_map(Element::children);
        let relevant = sections
            .filter(|part| {
                matches!(part.name(), "resources" | "constraints" | "tags" | "rsc_defaults")
            })
            .flat_map(Element::children)
            .filter(|element| element.name() != "rsc_location");
        let digest = md5_hex(relevant.map(on_wire).collect::<String>());
        if digest != self.state.digest {
            self.state.digest = digest;
            self.state.first_transitions.clear();
        }
    }

    /// It changes with the resources and the constraints between them.
    pub fn digest(&self) -> &str {
        &self.state.digest
    }

    pub fn scheduled(&mut self, uuid: &str, transition: i32) {
        if !self.has_same_configuration(uuid, transition) {
            self.state.first_transitions.insert(0, (uuid.to_owned(), transition));
            self.state.first_transitions.truncate(MAX_DCS);
            self.is_due = true;
        }
    }

    /// Whether the resources and their relations are known to be unchanged since a transition.
    pub fn has_same_configuration(&self, uuid: &str, transition: i32) -> bool {
        self.state.first_transitions.iter().any(|(dc, first)| dc == uuid && *first <= transition)
    }

    pub fn unrecovered(&self) -> &BTreeMap<String, SharedDocument> {
        &self.state.unrecovered
    }

    pub fn set_unrecovered(&mut self, node: &str, state: Option<SharedDocument>) {
        self.is_due |= self.state.unrecovered.remove(node) != state;
        self.state.unrecovered.extend(state.map(|state| (node.to_owned(), state)));
    }
}

impl Context {
    /// Call it before sending actions, so that no successor repeats a recovery.
    pub fn share_dc_state(&mut self) {
        if std::mem::take(&mut self.handover.is_due) && !self.handover.state.digest.is_empty() {
            self.out.broadcast(ToController::DcState(self.handover.state.clone()));
        }
    }
}
