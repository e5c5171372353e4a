//! Synchronises node attributes with joining nodes by exchanging complete attribute tables.

use cluster_types::log;

use super::manager::{AttributeManager, ElectionState};
use super::message::{Message, Task, Update};
use super::table::NodeKey;

/// Election state of a sender that is the writer.
const WRITER: u8 = 3;

/// Groups the parts of a table into the [entries](super::Attribute::entries) of each value.
fn by_value(parts: &[Update]) -> impl Iterator<Item = &[Update]> {
    parts.chunk_by(|part, next| part.host == next.host && part.name == next.name)
}

impl AttributeManager {
    /// A message with all values of all attributes.
    pub(super) fn everything(&self) -> Message {
        let mut parts = Vec::new();
        for (name, attribute) in &self.attributes {
            for (key, value) in &attribute.values {
                parts.extend(attribute.entries(value).map(|entry| Update {
                    name: Some(name.clone()),
                    value: entry,
                    host: Some(value.node.clone()),
                    host_id: self.node_ids.get(key).cloned(),
                    is_remote: value.is_remote || self.remote_nodes.contains(key),
                    ..attribute.described()
                }));
            }
        }
        Message { parts, ..Message::new(Task::SyncResponse) }
    }

    /// Takes over the table of another node, except for values of the local node, for which the own
    /// table counts.
    pub(super) fn synchronise(&mut self, from: &str, message: Message) {
        let from_writer = message.writer_state == Some(WRITER);
        if from_writer {
            (self.is_table_shared, self.is_writer_lost) = (true, false);
            self.check_writer(from);
        }
        if self.is_local(from) {
            self.telling.clear();
            return self.correct(&message.parts);
        }
        if from_writer {
            for attribute in self.attributes.values_mut() {
                attribute.values.values_mut().for_each(|value| value.seen = false);
            }
        }
        for part in by_value(&message.parts).filter_map(<[Update]>::last) {
            self.apply_one(from, None, part, true);
        }
        // No node is authoritative for a remote node's value, so the sender's may be outdated.
        self.learn_from(by_value(&message.parts).filter(|entries| !entries[0].is_remote));
        if from_writer {
            self.tell_unseen();
        }
    }

    /// Learns which values are published from a snapshot whose entries have just been applied.
    pub fn learn_published(&mut self, snapshot: &[Update]) {
        self.learn_from(by_value(snapshot));
    }

    /// The CIB may have lost a published value that is new to this node.
    fn learn_from<'m>(&mut self, values: impl Iterator<Item = &'m [Update]>) {
        let is_writer = self.is_writer();
        for first in values.filter_map(<[Update]>::first).filter(|first| first.value.is_some()) {
            let (Some(name), Some(host)) = (&first.name, &first.host) else { continue };
            let attribute = self.attributes.get_mut(name);
            let attribute = attribute.filter(|attribute| attribute.is_being_dampened());
            let value =
                attribute.and_then(|attribute| attribute.values.get_mut(&NodeKey::new(host)));
            let Some(value) = value.filter(|value| !value.is_published) else { continue };
            (value.is_published, value.changed_at) = (true, Some(self.now));
            if is_writer {
                self.to_fill.insert(name.clone());
            }
        }
    }

    /// Sends again what has changed on this node and on Pacemaker Remote nodes since a synchronisation was written. The
    /// other nodes have just replaced it by older values, and each of them speaks only for itself.
    fn correct(&mut self, written: &[Update]) {
        let mut parts = Vec::new();
        let is_own = |part: &Update| part.host.as_deref().is_some_and(|host| self.is_local(host));
        let written = by_value(written).filter_map(<[Update]>::last);
        for part in written.filter(|part| part.is_remote || is_own(part)) {
            let (Some(name), Some(host)) = (&part.name, &part.host) else { continue };
            let Some(attribute) = self.attributes.get(name) else { continue };
            let value = attribute.value(host).and_then(|value| value.current.clone());
            if value != part.value {
                parts.push(Update { value, ..part.clone() });
            }
        }
        if !parts.is_empty() {
            self.broadcast(Message { parts, ..Message::new(Task::SyncResponse) });
        }
    }

    /// After a partition has ended, two nodes may both be the writer.
    fn check_writer(&mut self, from: &str) {
        if self.election == ElectionState::Won && !self.is_local(from) {
            log::info!("{from} also claims to be the attribute writer; starting a new election");
            self.writer = None;
            self.elect(false);
        } else if self.writer.as_deref() != Some(from) {
            self.writer = Some(from.to_owned());
        }
    }

    /// Sends the values of the local node that the writer does not have.
    fn tell_unseen(&mut self) {
        let local = self.settings.local.clone();
        let mut parts = Vec::new();
        for (name, attribute) in &self.attributes {
            let Some(value) = attribute.value(&local).filter(|value| !value.seen) else { continue };
            parts.extend(attribute.entries(value).map(|entry| Update {
                name: Some(name.clone()),
                value: entry,
                host: Some(value.node.clone()),
                host_id: self.node_ids.get(&NodeKey::new(&local)).cloned(),
                is_remote: value.is_remote,
                force_write: !attribute.dampening.is_zero(),
                ..attribute.described()
            }));
        }
        // Nodes that were alone are all writers when they meet; one answer reaches them all.
        if !parts.is_empty() && parts != self.telling {
            self.telling.clone_from(&parts);
            self.broadcast(Message { parts, ..Message::new(Task::SyncResponse) });
        }
    }
}
