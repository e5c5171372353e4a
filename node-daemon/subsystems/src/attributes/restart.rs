//! Transient attributes last as long as their node is in the ring, also if its attribute manager restarts.
//!
//! A manager saves a snapshot of its node's values, from which its successor starts. Meanwhile the other managers leave
//! that node's values in the CIB, so the DC sees no change.

use std::time::Duration;

use cib_model::Document;
use cib_model::attribute_table::{Input, Message, Task, Update};
use cluster_messages::{NodeId, Now};

use super::Attributes;

/// Each manager announces this attribute itself, and the change starts the first election.
const PROTOCOL: &str = "#attrd-protocol";
/// Pauses between snapshots, per value in the table and per value saved. They bound the share of time spent on
/// snapshots during a stream of updates.
const PAUSE_PER_VALUE: Duration = Duration::from_micros(1);
const PAUSE_PER_SAVED_VALUE: Duration = Duration::from_micros(20);

type Save = Box<dyn FnMut(&Document) + Send>;

pub(super) struct Snapshots {
    save: Save,
    saved: Vec<Update>,
    is_stale: bool,
    not_before: Duration,
}

impl Attributes {
    /// Makes this node's transient attributes survive a restart of the attribute manager. `save` is called with a
    /// snapshot whenever they change, and must not block. `previous` is the last snapshot saved since the node's
    /// messaging subsystem started.
    #[must_use]
    pub fn with_snapshots(
        mut self,
        previous: Option<&Document>,
        save: impl FnMut(&Document) + Send + 'static,
    ) -> Attributes {
        let previous = previous.and_then(|snapshot| Message::read(snapshot.root()).ok());
        let saved = previous.map(|message| message.parts).unwrap_or_default();
        self.is_restored = !saved.is_empty();
        let (save, not_before) = (Box::new(save), Duration::ZERO);
        self.snapshots = Some(Snapshots { save, saved, is_stale: false, not_before });
        self
    }

    /// Loads the saved values of this node, or those of Pacemaker Remote nodes, into the table.
    pub(super) fn restore(&mut self, now: Now, of_remote_nodes: bool) {
        let Some(snapshots) = self.snapshots.as_ref().filter(|_| self.is_restored) else { return };
        let parts = snapshots.saved.iter().filter(|part| part.is_remote == of_remote_nodes);
        let parts: Vec<Update> = parts.cloned().collect();
        let message = Message { parts: parts.clone(), ..Message::new(Task::UpdateBoth) };
        self.manager.handle(now.elapsed, Input::Peer { from: self.name.clone(), message });
        self.manager.learn_published(&parts);
    }

    /// Removes the values of nodes that left the ring while their managers were restarting.
    pub(super) fn forget_departed(&mut self, now: Now, ring: &[NodeId]) {
        let departed = self.restarting.iter().copied().filter(|node| !ring.contains(node));
        for node in departed.collect::<Vec<_>>() {
            self.restarting.remove(&node);
            let update = Update { host: Some(self.name_of(node)), ..Update::default() };
            let message = Message { update, reap: false, ..Message::new(Task::PeerRemove) };
            self.manager.handle(now.elapsed, Input::Peer { from: self.name.clone(), message });
        }
    }

    pub(super) fn is_restarting(&self, name: &str) -> bool {
        self.restarting.iter().any(|node| self.name_of(*node).eq_ignore_ascii_case(name))
    }

    pub(super) fn mark_snapshot_stale(&mut self) {
        if let Some(snapshots) = &mut self.snapshots {
            snapshots.is_stale = self.begun;
        }
    }

    pub(super) fn snapshot_due(&self) -> Option<Duration> {
        let snapshots = self.snapshots.as_ref()?;
        snapshots.is_stale.then_some(snapshots.not_before)
    }

    pub(super) fn save_snapshot_if_due(&mut self, now: Now) {
        let is_due = self.snapshot_due().is_some_and(|at| at <= now.elapsed);
        let Some(snapshots) = self.snapshots.as_mut().filter(|_| is_due) else { return };
        let (mut parts, mut pause) = (Vec::new(), Duration::ZERO);
        for (name, attribute) in self.manager.attributes().filter(|(name, _)| *name != PROTOCOL) {
            for value in attribute.values() {
                pause += PAUSE_PER_VALUE;
                let is_wanted = value.is_remote || value.node.eq_ignore_ascii_case(&self.name);
                if !is_wanted || value.current.is_none() {
                    continue;
                }
                pause += PAUSE_PER_SAVED_VALUE;
                parts.extend(attribute.entries(value).map(|entry| Update {
                    name: Some(name.to_owned()),
                    value: entry,
                    set_type: Some(attribute.set_type.as_str().to_owned()),
                    set: attribute.set_id.clone(),
                    user: attribute.user.clone(),
                    dampening: Some(format!("{}ms", attribute.dampening.as_millis())),
                    host: Some(value.node.clone()),
                    is_remote: value.is_remote,
                    is_private: attribute.is_private,
                    ..Update::default()
                }));
            }
        }
        (snapshots.is_stale, snapshots.not_before) = (false, now.elapsed + pause);
        if parts != snapshots.saved {
            let message = Message { parts, ..Message::new(Task::SyncResponse) };
            (snapshots.save)(&message.to_document(&self.name));
            snapshots.saved = message.parts;
        }
    }
}
