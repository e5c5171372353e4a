//! The history digest that a member of a large cluster sends to a new DC instead of its operation history, which the
//! CIB most likely has already.
//!
//! The DC compares the digest with its CIB. If they differ, it sends another offer in the same round, which the node
//! answers with the full history.

use cib_model::digest::md5_hex;
use cib_model::{Document, Element};

/// The suffix that a DC appends to the feature set in its join offer to ask for history digests.
pub const WELCOME: &str = ".summary";
const NAME: &str = "summary";
/// What tells one result of an operation from another.
const TELLING: [&str; 5] = ["id", "call-id", "op-status", "rc-code", "transition-key"];

/// Builds the digest of a node's `node_state` and of `understood`, the CRM feature set that its CLI tools support.
pub fn of(state: &Document, understood: &str) -> Document {
    let mut summary = Document::new(NAME);
    summary.set_attribute(summary.root_id(), "digest", &digest(state.root(), understood));
    summary
}

pub fn is_one(told: &Document) -> bool {
    told.root().name() == NAME
}

/// Whether the history digest that a joining node sent matches that node's `node_state` in the CIB.
pub fn fits(summary: &Document, state: &Document) -> bool {
    let pair = state.elements().find(|pair| pair.attribute("name") == Some("#feature-set"));
    pair.and_then(|pair| pair.attribute("value"))
        .is_some_and(|understood| *summary == of(state, understood))
}

fn digest(state: Element<'_>, understood: &str) -> String {
    let operations = state.descendants().filter(|element| element.name() == "lrm_rsc_op");
    let mut lines: Vec<String> = operations
        .map(|operation| {
            TELLING.map(|name| operation.attribute(name).unwrap_or_default()).join(" ")
        })
        .collect();
    lines.sort_unstable();
    lines.push(understood.to_owned());
    md5_hex(lines.join("\n"))
}
