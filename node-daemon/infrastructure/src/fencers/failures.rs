//! What the status of a CIB says about its fence devices.

use std::collections::BTreeMap;

use cib_model::{DateTime, Document};
use cib_text::without_number;
use policy_engine::forecast::infrastructure::{Condition, Topic};
use policy_engine::report::monitor::{failed_resource, monitor};
use policy_engine::report::status::Display;
use policy_engine::status::{State, Status};

use crate::Reach;

/// The recorded failures of fence devices that still stand.
#[derive(Debug, Default)]
pub(super) struct Failures {
    /// The devices that have failed and run nowhere, each with its last failure.
    everywhere: BTreeMap<String, String>,
    /// The other devices, with the nodes on which they could not be started.
    starts: Vec<(String, String)>,
}

impl Failures {
    pub fn read(cib: &Document, now: DateTime) -> Failures {
        let mut out = Failures::default();
        if !may_have_any(cib) {
            return out;
        }
        let status = Status::of_current(cib, now);
        let mut recorded = monitor(cib, now, &Display::monitor()).details.failures;
        recorded.sort_by_key(|failure| failure.last_rc_change);
        for failure in &recorded {
            let (id, node) = (without_number(failed_resource(failure)), &failure.node);
            let is_device = |it: &&policy_engine::status::Resource| {
                it.instances().any(|part| part.is_fence_device())
            };
            let Some(device) = status.resource(id).filter(is_device) else { continue };
            let mut running =
                device.instances().filter(|part| part.state == State::Running).peekable();
            if running.peek().is_none() {
                let reason =
                    format!("the {} of {id} on {node} failed: {}", failure.task, failure.cause());
                out.everywhere.insert(id.to_owned(), reason);
            } else if failure.task == "start" && running.all(|part| !part.nodes.contains(node)) {
                out.starts.push((id.to_owned(), node.clone()));
            }
        }
        out
    }

    pub fn is_empty(&self) -> bool {
        self.everywhere.is_empty() && self.starts.is_empty()
    }

    /// Corrects what the configuration says about the use of a device by `node`.
    pub fn apply(&self, node: &str, device: &str, configured: Reach) -> Reach {
        let id = without_number(device);
        let has_failed_here = self.starts.iter().any(|(failed, on)| failed == id && on == node);
        match (configured, self.everywhere.get(id)) {
            (Reach::Works | Reach::If(_) | Reach::Unknown(_), Some(reason)) => {
                Reach::Fails(reason.clone())
            }
            (Reach::Works | Reach::If(_), None) if has_failed_here => {
                Reach::If(Condition::missing(
                    Topic::Fencing,
                    format!("{id} works from {node}, although its start has failed there"),
                    format!("repair {id} on {node}, and clean up its failure"),
                ))
            }
            (configured, _) => configured,
        }
    }
}

/// Spares most CIBs two more readings of their status.
pub(super) fn may_have_any(cib: &Document) -> bool {
    let status = cib.root().child("status").into_iter().flat_map(|status| status.children());
    let histories = status.filter_map(|node| node.child("lrm")?.child("lrm_resources"));
    let devices = histories
        .flat_map(|all| all.children())
        .filter(|it| it.attribute("class") == Some("stonith"));
    let mut entries = devices.flat_map(|device| device.children());
    entries.any(|entry| {
        !matches!(entry.attribute("rc-code"), Some("0" | "7")) || {
            entry.xml_id().is_some_and(|id| id.ends_with("_last_failure_0"))
        }
    })
}
