//! A hash of the scheduler-relevant status, without times and counters, for detecting loops.

use cib_model::scalar::parse_integer;
use cib_model::{Document, Element};
use foldhash::quality::FixedState;
use std::hash::{BuildHasher, Hash, Hasher};

/// Attributes of operations in history that change without meaning anything else.
const VOLATILE: [&str; 7] = [
    "call-id",
    "transition-key",
    "transition-magic",
    "last-rc-change",
    "exec-time",
    "queue-time",
    "crm-debug-origin",
];

/// A hash of the CIB's status section without times and counters, used to detect a simulation that loops.
pub fn of(document: &Document) -> u64 {
    let mut hasher = FixedState::default().build_hasher();
    if let Some(status) = document.root().child("status") {
        element(status, &mut hasher);
    }
    hasher.finish()
}

fn element(e: Element<'_>, hasher: &mut impl Hasher) {
    e.name().hash(hasher);
    let operation = e.name() == "lrm_rsc_op";
    for (name, value) in e.attributes() {
        if !(operation && VOLATILE.contains(&name)) {
            (name, value).hash(hasher);
        }
    }
    if e.name() == "lrm_resource" {
        // Not when operations were done counts, but in which order.
        let mut operations: Vec<(i64, Element<'_>)> = e
            .children_named("lrm_rsc_op")
            .map(|op| (op.attribute("call-id").and_then(parse_integer).unwrap_or(0), op))
            .collect();
        operations.sort_by_key(|(call, _)| *call);
        for (_, op) in operations {
            element(op, hasher);
        }
    } else {
        for child in e.children() {
            element(child, hasher);
        }
    }
    u8::MAX.hash(hasher);
}
