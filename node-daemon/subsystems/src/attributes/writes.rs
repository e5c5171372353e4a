//! The attribute manager's changes of the CIB.
//!
//! The CIB applies the changes of one node in order, but those of a former writer or a starting node may follow the
//! writer's later ones. If such a change deletes or replaces a current value, its sender asks the writer to write that
//! attribute again.

use std::collections::BTreeSet;

use cib_model::Document;
use cib_model::attribute_table::{CibChange, CibWrite, Input, Message, Task, Update, WriteFailure};
use cluster_messages::{
    AttributesRequest, CibError, CibOperation, CibRequest, CibUpdate, Now, Outputs, Scope,
    SharedDocument, SubsystemId,
};
use cluster_types::log;

use super::Attributes;

/// A change that the CIB has not answered yet.
pub(super) enum Sent {
    Values { call: u64, changes: Vec<CibChange> },
    Fill(CibChange),
    Deletion { node: String, kept: BTreeSet<String> },
}

fn merge_into_status(node_state: Document) -> CibUpdate {
    let (scope, content) = (Scope::Section("status".to_owned()), SharedDocument::new(node_state));
    CibUpdate::Modify { scope, content, create: true, scores: false }
}

impl Attributes {
    pub(super) fn write(&mut self, write: CibWrite, out: &mut Outputs) {
        let update = |change: &CibChange| match &change.value {
            Some(_) => merge_into_status(change.to_document()),
            None => CibUpdate::Delete {
                scope: Scope::XPath { expression: change.xpath(), multiple: false },
                content: None,
            },
        };
        let CibWrite { call, user, changes } = write;
        let updates = changes.iter().map(update).collect();
        self.send(Sent::Values { call, changes }, updates, user, out);
    }

    /// Restores the values of dampened attributes that the CIB has lost. The CIB evaluates that condition, because this
    /// node cannot know which side's copy survives a partition. The update fails with "not found" if the value exists,
    /// so each value needs its own transaction.
    pub(super) fn fill(&mut self, out: &mut Outputs) {
        for (change, user) in self.manager.take_values_to_fill() {
            let CibChange { node_id, pair_id, .. } = &change;
            let set = change.set_type.as_str();
            let expression = format!(
                "/cib/status/node_state[@id='{node_id}']\
                 [not(transient_attributes/{set}/nvpair[@id='{pair_id}'])]"
            );
            // A CIB that has restarted lacks the `node_state` too.
            let mut state = Document::new("node_state");
            state.set_attribute(state.root_id(), "id", node_id);
            let addition = CibUpdate::Modify {
                scope: Scope::XPath { expression, multiple: false },
                content: SharedDocument::new(change.to_document()),
                create: false,
                scores: false,
            };
            self.send(Sent::Fill(change), vec![merge_into_status(state), addition], user, out);
        }
    }

    /// Deletes the attributes of a node from the CIB, except those in `kept`.
    pub(super) fn erase(&mut self, node: String, kept: BTreeSet<String>, out: &mut Outputs) {
        let mut expression =
            format!("/cib/status/node_state[@uname='{node}']/transient_attributes");
        if !kept.is_empty() {
            let names = Vec::from_iter(kept.iter().map(|name| format!("@name='{name}'")));
            expression += &format!("//nvpair[not({})]", names.join(" or "));
        }
        let scope = Scope::XPath { expression, multiple: true };
        let updates = vec![CibUpdate::Delete { scope, content: None }];
        self.send(Sent::Deletion { node, kept }, updates, None, out);
    }

    /// Deletes the attributes that the CIB has of this node and the table lacks. They may date from before a restart
    /// that the other nodes have not noticed, or from a partition.
    pub(super) fn sweep(&mut self, out: &mut Outputs) {
        let known = self.names_with_value(&self.name).filter(|name| !name.contains('\''));
        let known = known.map(str::to_owned).collect();
        self.erase(self.name.clone(), known, out);
    }

    fn send(
        &mut self,
        sent: Sent,
        updates: Vec<CibUpdate>,
        user: Option<String>,
        out: &mut Outputs,
    ) {
        let token = self.next_token;
        self.next_token += 1;
        self.writes.insert(token, sent);
        let operation = CibOperation::Transaction(updates);
        out.here(
            SubsystemId::Cib,
            CibRequest { token, operation, client: "attributes".to_owned(), user },
        );
    }

    pub(super) fn written(&mut self, now: Now, token: u64, error: Option<CibError>) {
        let Some(sent) = self.writes.remove(&token) else { return };
        if error.is_none() && self.manager.writer() != Some(&self.name) {
            self.to_rewrite.extend(self.outdated(&sent));
        }
        if let (Sent::Fill(change), Some(error)) = (&sent, &error)
            && !matches!(error, CibError::NotFound(_))
        {
            log::warn!("attributes: failed to restore {} in the CIB: {error}", change.name);
        }
        let Sent::Values { call, .. } = sent else { return };
        let result = match error {
            None => Ok(()),
            Some(CibError::NotFound(_) | CibError::PatchFailed(_) | CibError::NotConnected) => {
                Err(WriteFailure::Transient)
            }
            Some(_) => Err(WriteFailure::Other),
        };
        self.manager.handle(now.elapsed, Input::Written { call, result });
    }

    /// Waits until the writer is known. If that is this node, its later writes follow the outdated one anyway.
    pub(super) fn request_rewrite(&mut self, out: &mut Outputs) {
        if self.to_rewrite.is_empty() {
            return;
        }
        let Some(writer) = self.manager.writer().and_then(|name| self.id_of(name)) else { return };
        let names = std::mem::take(&mut self.to_rewrite);
        if writer != self.me {
            // A refresh ends the dampening, so it leaves the other attributes out.
            let parts =
                names.into_iter().map(|name| Update { name: Some(name), ..Update::default() });
            let refresh = Message { parts: parts.collect(), ..Message::new(Task::Refresh) };
            let message = refresh.to_document(&self.name).into();
            out.node(writer, SubsystemId::Attributes, AttributesRequest { token: 0, message });
        }
    }

    /// The attributes whose values in the table contradict an answered change. The table has every update that was
    /// ordered before the change, because the messaging subsystem forwards the CIB's answer too.
    fn outdated(&self, sent: &Sent) -> Vec<String> {
        let in_table = |change: &CibChange| {
            // The id of a Pacemaker Remote node is its name.
            let member = self.names.iter().find(|(id, _)| id.to_string() == change.node_id);
            let node = member.map_or(&change.node_id, |(_, name)| name);
            self.manager.attribute(&change.name).and_then(|all| all.value(node))
        };
        let is_outdated = |change: &&CibChange| {
            in_table(change).is_some_and(|value| value.current != change.value)
        };
        match sent {
            Sent::Deletion { node, kept } => {
                let deleted = self.names_with_value(node).filter(|name| !kept.contains(*name));
                deleted.map(str::to_owned).collect()
            }
            Sent::Values { changes, .. } => {
                Vec::from_iter(changes.iter().find(is_outdated).map(|change| change.name.clone()))
            }
            // It replaces no value, but may have undone a deletion.
            Sent::Fill(change) => {
                let deleted = in_table(change).filter(|value| value.current.is_none());
                Vec::from_iter(deleted.map(|_| change.name.clone()))
            }
        }
    }

    /// The attributes that the CIB should have of a node.
    fn names_with_value<'a>(&'a self, node: &'a str) -> impl Iterator<Item = &'a str> {
        self.manager.attributes().filter_map(move |(name, attribute)| {
            let has_value = attribute.value(node).is_some_and(|value| value.current.is_some());
            (has_value && !attribute.is_private).then_some(name)
        })
    }
}
