//! Writes attributes to the CIB.

use std::time::Duration;

use cluster_types::log;

use super::manager::{AttributeManager, Output};
use super::table::{NodeKey, SetType, Value};
use crate::document::Document;
use crate::scalar::sanitize_id;

/// How long to wait before a failed write of an attribute without dampening is tried again.
const RETRY: Duration = Duration::from_secs(2);
/// How long a value waits if it changed while it was being written. Each write costs the whole
/// cluster more than the update of an attribute does; this limits a stream of updates to a hundred
/// writes a second.
const STREAM: Duration = Duration::from_millis(10);

/// All values of one attribute, written in one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CibWrite {
    /// Identifies the write. Pass it back in [`Input::Written`](super::Input::Written).
    pub call: u64,
    /// The user whose ACLs apply to the write; `None` for the daemon itself.
    pub user: Option<String>,
    /// Changes of the status section.
    pub changes: Vec<CibChange>,
}

/// The change of one value in the status section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CibChange {
    /// The id of the node in the CIB, such as `1`.
    pub node_id: String,
    /// The type of attribute set that holds the value.
    pub set_type: SetType,
    /// Id of the element in which the value is written.
    pub set_id: String,
    /// Id of the `nvpair`.
    pub pair_id: String,
    /// Name of the attribute.
    pub name: String,
    /// New value; none deletes the attribute.
    pub value: Option<String>,
}

/// An attribute change to report to alert agents.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AttributeAlert {
    /// The name of the node.
    pub node: String,
    /// The id of the node in the CIB, such as `1`.
    pub node_id: String,
    /// Name of the attribute.
    pub name: String,
    /// New value; none if it was deleted.
    pub value: Option<String>,
}

/// Why a write failed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum WriteFailure {
    /// A retry may succeed: the write failed on a missing element, a mismatch or a timeout.
    Transient,
    /// Any other failure; a retry would not help.
    Other,
}

impl CibChange {
    /// The element to be merged into the status section.
    pub fn to_document(&self) -> Document {
        let mut document = Document::new("node_state");
        let state = document.root_id();
        document.set_attribute(state, "id", &self.node_id);
        let transient = document.append_element(state, "transient_attributes");
        document.set_attribute(transient, "id", &self.node_id);
        let set = document.append_element(transient, self.set_type.as_str());
        document.set_attribute(set, "id", &self.set_id);
        let pair = document.append_element(set, "nvpair");
        document.set_attribute(pair, "id", &self.pair_id);
        document.set_attribute(pair, "name", &self.name);
        if let Some(value) = &self.value {
            document.set_attribute(pair, "value", value);
        }
        document
    }

    /// XPath expression of the element to be deleted.
    pub fn xpath(&self) -> String {
        let CibChange { node_id, set_type, set_id, pair_id, name, .. } = self;
        let set_type = set_type.as_str();
        format!(
            "/cib/status/node_state[@id='{node_id}']/transient_attributes[@id='{node_id}']\
             /{set_type}[@id='{set_id}']/nvpair[@id='{pair_id}' and @name='{name}']"
        )
    }
}

impl AttributeManager {
    /// Writes an attribute if this node is the writer. Otherwise makes sure that there is a writer.
    pub(super) fn write_or_elect(&mut self, name: &str) {
        if self.is_writer() {
            self.write(name, false);
        } else {
            self.elect(false);
        }
    }

    pub(super) fn write_all(&mut self, ignore_delay: bool) {
        let names: Vec<String> = self.attributes.keys().cloned().collect();
        for name in names {
            self.write(&name, ignore_delay);
        }
    }

    /// Writes attributes that changed, or whose last write failed.
    pub(super) fn write_changed(&mut self) {
        let due = |(name, attribute): (&String, &super::Attribute)| {
            let due = attribute.changed || attribute.unknown_id || attribute.force_write;
            due.then(|| (name.clone(), attribute.force_write))
        };
        let names: Vec<(String, bool)> = self.attributes.iter().filter_map(due).collect();
        for (name, ignore_delay) in names {
            self.write(&name, ignore_delay);
        }
    }

    /// Writes one attribute, unless it waits for another write or for its dampening.
    pub(super) fn write(&mut self, name: &str, ignore_delay: bool) {
        let stand_alone = self.settings.stand_alone;
        let last_completed = self.last_completed;
        let Some(attribute) = self.attributes.get_mut(name) else { return };
        if !(attribute.is_private || stand_alone) {
            if attribute.is_being_dampened() && !ignore_delay {
                self.to_fill.insert(name.to_owned());
            }
            // Writes are completed in order, so an older one that is still open was lost.
            if attribute.pending.is_some_and(|call| call > last_completed) {
                // That write may precede the change of the CIB that this one is to repair.
                attribute.changed = true;
                if ignore_delay {
                    self.end_dampening(name);
                }
                return;
            }
            if attribute.deadline.is_some() && !ignore_delay {
                return;
            }
        }
        self.end_dampening(name);
        let Some(attribute) = self.attributes.get_mut(name) else { return };
        attribute.changed = false;
        attribute.force_write = false;
        attribute.unknown_id = false;
        if attribute.is_private || stand_alone {
            return;
        }
        let (mut changes, mut alerts, mut unknown_id) = (Vec::new(), Vec::new(), false);
        for (key, value) in &self.attributes[name].values {
            let Some(change) = self.change(name, key, value) else {
                log::info!(
                    "cannot write attribute {name} for {} to the CIB: node id unknown; will retry",
                    value.node
                );
                unknown_id = true;
                continue;
            };
            alerts.push(AttributeAlert {
                node: value.node.clone(),
                node_id: change.node_id.clone(),
                name: name.to_owned(),
                value: value.current.clone(),
            });
            changes.push(change);
        }
        let Some(attribute) = self.attributes.get_mut(name) else { return };
        attribute.unknown_id = unknown_id;
        if changes.is_empty() {
            return;
        }
        self.next_write += 1;
        attribute.pending = Some(self.next_write);
        let user = attribute.user.clone();
        self.emit(Output::Write(CibWrite { call: self.next_write, user, changes }));
        self.emit(Output::Alert(alerts));
    }

    /// Takes the current values that the CIB may have lost while their attribute is being dampened, each with
    /// the user whose ACLs apply. The caller adds each one only if the CIB has no value for that node.
    pub fn take_values_to_fill(&mut self) -> Vec<(CibChange, Option<String>)> {
        let mut fills = Vec::new();
        for name in std::mem::take(&mut self.to_fill) {
            let attribute = &self.attributes[&name];
            if attribute.is_private || self.settings.stand_alone {
                continue;
            }
            let values = attribute.values.iter();
            let values = values.filter(|(_, value)| value.is_published && value.current.is_some());
            let changes = values.filter_map(|(key, value)| self.change(&name, key, value));
            fills.extend(changes.map(|change| (change, attribute.user.clone())));
        }
        fills
    }

    /// The change that writes one value, unless the id of its node is unknown.
    fn change(&self, name: &str, key: &NodeKey, value: &Value) -> Option<CibChange> {
        let attribute = &self.attributes[name];
        let node_id = match value.is_remote || self.remote_nodes.contains(key) {
            true => value.node.clone(),
            false => self.node_ids.get(key)?.clone(),
        };
        let set_id = attribute.set_id.clone().unwrap_or_else(|| format!("status-{node_id}"));
        Some(CibChange {
            pair_id: sanitize_id(&format!("{set_id}-{name}")),
            set_id: sanitize_id(&set_id),
            set_type: attribute.set_type,
            name: name.to_owned(),
            value: value.current.clone(),
            node_id,
        })
    }

    /// Handles the result of a write.
    pub(super) fn written(&mut self, call: u64, result: Result<(), WriteFailure>) {
        let pending =
            |(_, attribute): &(&String, &super::Attribute)| attribute.pending == Some(call);
        let Some(name) = self.attributes.iter().find(pending).map(|(name, _)| name.clone()) else {
            return;
        };
        let Some(attribute) = self.attributes.get_mut(&name) else { return };
        attribute.pending = None;
        match result {
            Ok(()) => self.last_completed = self.last_completed.max(call),
            Err(WriteFailure::Transient) => {
                log::warn!("failed to write attribute {name} to the CIB; retrying");
                attribute.changed = true;
            }
            Err(WriteFailure::Other) => {
                log::error!("failed to write attribute {name} to the CIB");
                attribute.changed = true;
            }
        }
        let (changed, dampening) = (attribute.changed, attribute.dampening);
        let waits = attribute.deadline.is_some();
        if !changed || !self.is_writer() {
            return;
        }
        match result {
            Ok(()) if waits => {}
            Ok(()) => self.start_timer(&name, STREAM),
            Err(_) if dampening.is_zero() => self.start_timer(&name, RETRY),
            Err(_) => self.start_timer(&name, dampening),
        }
    }

    /// The id under which the status section has the node.
    pub(super) fn node_id(&self, node: &str) -> Option<&str> {
        self.node_ids.get(&NodeKey::new(node)).map(String::as_str)
    }
}
