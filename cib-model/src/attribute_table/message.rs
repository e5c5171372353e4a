//! Messages between attribute managers, and from their clients.

use thiserror::Error;

use crate::document::{Document, Element, ElementId};

/// The version of the attribute manager protocol that this crate implements.
pub const PROTOCOL_VERSION: u32 = 7;

/// The type of an attribute manager message.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Set attribute values.
    Update,
    /// Set an attribute's dampening (write delay).
    UpdateDelay,
    /// Set values and dampening.
    UpdateBoth,
    /// Merge the sender's attribute table into the local one.
    SyncResponse,
    /// Delete the `fail-count-*` and `last-failure-*` attributes of resources.
    ClearFailure,
    /// Remove a node's attribute values.
    PeerRemove,
    /// Confirms that the message with this call id was applied.
    Confirm,
    /// Return values; only from clients.
    Query,
    /// Write the attributes that the message's parts name to the CIB, or all if it has no parts; only from clients.
    Refresh,
}

const TASKS: [(Task, &str); 9] = [
    (Task::Update, "update"),
    (Task::UpdateDelay, "update-delay"),
    (Task::UpdateBoth, "update-both"),
    (Task::SyncResponse, "sync-response"),
    (Task::ClearFailure, "clear-failure"),
    (Task::PeerRemove, "peer-remove"),
    (Task::Confirm, "confirm"),
    (Task::Query, "query"),
    (Task::Refresh, "refresh"),
];

/// The point that an update must reach before the client is answered, as in `attrd_updater --wait`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SyncPoint {
    /// The update has been applied on the node that the client is connected to.
    Local,
    /// The update is applied on all nodes.
    Cluster,
}

/// New value and properties of an attribute.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Update {
    /// Name of the attribute.
    pub name: Option<String>,
    /// A regular expression that selects attributes by name. Only clients may send it.
    pub regex: Option<String>,
    /// The value; none deletes it.
    pub value: Option<String>,
    /// The XML element that holds the attribute in the CIB, such as `instance_attributes`.
    pub set_type: Option<String>,
    /// The id of the attribute set that holds the attribute in the CIB.
    pub set: Option<String>,
    /// User who requested the update, for access control.
    pub user: Option<String>,
    /// Dampening as a duration: the time for which changes are collected before they are written.
    pub dampening: Option<String>,
    /// Name of the node; none for all nodes that have a value.
    pub host: Option<String>,
    /// Id of the node.
    pub host_id: Option<String>,
    /// The node is a Pacemaker Remote node.
    pub is_remote: bool,
    /// The attribute is never written to the CIB.
    pub is_private: bool,
    /// Write the attribute even if it has not changed.
    pub force_write: bool,
}

/// Selects the failures to be cleared.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClearFailure {
    /// Id of the resource; none for all.
    pub resource: Option<String>,
    /// Name of the operation; none for all.
    pub operation: Option<String>,
    /// Interval of the operation, as unparsed text.
    pub interval: Option<String>,
}

/// A message of the attribute protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The message type.
    pub task: Task,
    /// Protocol version of the sender.
    pub version: Option<u32>,
    /// The sender's state in the writer election, as a number; 3 means that the sender is the writer.
    pub writer_state: Option<u8>,
    /// The sender wants a confirmation.
    pub confirm: bool,
    /// Number by which the sender identifies the request.
    pub call_id: Option<i64>,
    /// The sync point to reach before the client is answered.
    pub sync_point: Option<SyncPoint>,
    /// The attribute update that the message carries. Its fields are also the defaults for each update in `parts`.
    pub update: Update,
    /// Several attribute updates batched in one message, or the sender's whole attribute table.
    pub parts: Vec<Update>,
    /// Which failures to clear.
    pub clear: ClearFailure,
    /// When removing a node, whether to purge it from the node caches in addition to deleting its attribute values.
    pub reap: bool,
}

/// The element is not a valid message.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum MessageError {
    /// The message's `task` is not a known message type.
    #[error(
        "unknown task {0:?}: expected update, update-delay, update-both, sync-response, \
             clear-failure, peer-remove, confirm, query or refresh"
    )]
    Task(String),
}

impl Message {
    /// Creates a message of the given type with all other fields unset.
    pub fn new(task: Task) -> Message {
        Message {
            task,
            version: None,
            writer_state: None,
            confirm: false,
            call_id: None,
            sync_point: None,
            update: Update::default(),
            parts: Vec::new(),
            clear: ClearFailure::default(),
            reap: true,
        }
    }

    /// Decodes a message from XML. The element's name is ignored.
    ///
    /// # Errors
    /// Fails if the `task` is unknown.
    pub fn read(element: Element<'_>) -> Result<Message, MessageError> {
        let text = |name: &str| element.attribute(name).map(str::to_owned);
        let named = element.attribute("task").unwrap_or_default();
        let task = TASKS.into_iter().find(|(_, name)| *name == named);
        let (task, _) = task.ok_or_else(|| MessageError::Task(named.to_owned()))?;
        let parts: Vec<Element<'_>> = element.children().collect();
        let own_sync = element.attribute("attr_sync_point");
        let sync_point =
            own_sync.or_else(|| parts.iter().find_map(|part| part.attribute("attr_sync_point")));
        Ok(Message {
            task,
            version: element.attribute("attr_version").and_then(|text| text.parse().ok()),
            writer_state: element.attribute("attr_writer").and_then(|text| text.parse().ok()),
            confirm: crate::scalar::is_true(element.attribute("confirm")),
            call_id: element.attribute("call-id").and_then(|text| text.parse().ok()),
            sync_point: match sync_point {
                Some("local") => Some(SyncPoint::Local),
                Some("cluster") => Some(SyncPoint::Cluster),
                _ => None,
            },
            update: Update::read(element),
            parts: parts.into_iter().map(Update::read).collect(),
            clear: ClearFailure {
                resource: text("attr_resource"),
                operation: text("attr_clear_operation"),
                interval: text("attr_clear_interval"),
            },
            reap: element.attribute("reap").is_none_or(|text| crate::scalar::is_true(Some(text))),
        })
    }

    /// Encodes the message as XML, with `sender` as the source node.
    pub fn to_document(&self, sender: &str) -> Document {
        let mut document = Document::new("attrd");
        let root = document.root_id();
        let name = TASKS.into_iter().find(|(task, _)| *task == self.task).map_or("", |(_, n)| n);
        let mut set = |name: &str, value: &str| document.set_attribute(root, name, value);
        set("t", "attrd");
        set("src", sender);
        set("task", name);
        if let Some(version) = self.version {
            set("attr_version", &version.to_string());
        }
        if let Some(state) = self.writer_state {
            set("attr_writer", &state.to_string());
        }
        if self.task != Task::Confirm {
            set("confirm", if self.confirm { "true" } else { "false" });
        }
        if let Some(call_id) = self.call_id {
            set("call-id", &call_id.to_string());
        }
        if let Some(point) = self.sync_point {
            set("attr_sync_point", if point == SyncPoint::Local { "local" } else { "cluster" });
        }
        let clear = &self.clear;
        for (name, value) in [
            ("attr_resource", &clear.resource),
            ("attr_clear_operation", &clear.operation),
            ("attr_clear_interval", &clear.interval),
        ] {
            if let Some(value) = value {
                set(name, value);
            }
        }
        if self.task == Task::PeerRemove {
            set("reap", if self.reap { "true" } else { "false" });
        }
        self.update.write(&mut document, root);
        let part_name = if self.task == Task::SyncResponse { "value" } else { "op" };
        for part in &self.parts {
            let element = document.append_element(root, part_name);
            part.write(&mut document, element);
        }
        document
    }

    /// The updates in the message: its parts with the common properties, or the message itself.
    pub(super) fn updates(&self) -> Vec<Update> {
        if self.parts.is_empty() {
            return vec![self.update.clone()];
        }
        self.parts.iter().map(|part| part.inherit(&self.update)).collect()
    }
}

impl Update {
    fn read(element: Element<'_>) -> Update {
        let text = |name: &str| element.attribute(name).map(str::to_owned);
        let flag = |name: &str| crate::scalar::is_true(element.attribute(name));
        Update {
            name: text("attr_name"),
            regex: text("attr_regex"),
            value: text("attr_value"),
            set_type: text("attr_set_type"),
            set: text("attr_set"),
            user: text("attr_user"),
            dampening: text("attr_dampening"),
            host: text("attr_host"),
            host_id: text("attr_host_id"),
            is_remote: flag("attr_is_remote"),
            is_private: flag("attr_is_private"),
            force_write: flag("attrd_is_force_write"),
        }
    }

    fn write(&self, document: &mut Document, element: ElementId) {
        for (name, value) in [
            ("attr_name", &self.name),
            ("attr_regex", &self.regex),
            ("attr_set_type", &self.set_type),
            ("attr_set", &self.set),
            ("attr_user", &self.user),
            ("attr_host", &self.host),
            ("attr_host_id", &self.host_id),
            ("attr_value", &self.value),
            ("attr_dampening", &self.dampening),
        ] {
            if let Some(value) = value {
                document.set_attribute(element, name, value);
            }
        }
        for (name, flag) in [
            ("attr_is_remote", self.is_remote),
            ("attr_is_private", self.is_private),
            ("attrd_is_force_write", self.force_write),
        ] {
            document.set_attribute(element, name, if flag { "1" } else { "0" });
        }
    }

    fn inherit(&self, parent: &Update) -> Update {
        let or =
            |own: &Option<String>, other: &Option<String>| own.clone().or_else(|| other.clone());
        Update {
            name: or(&self.name, &parent.name),
            regex: or(&self.regex, &parent.regex),
            value: or(&self.value, &parent.value),
            set_type: or(&self.set_type, &parent.set_type),
            set: or(&self.set, &parent.set),
            user: or(&self.user, &parent.user),
            dampening: or(&self.dampening, &parent.dampening),
            host: or(&self.host, &parent.host),
            host_id: or(&self.host_id, &parent.host_id),
            is_remote: self.is_remote || parent.is_remote,
            is_private: self.is_private || parent.is_private,
            force_write: self.force_write || parent.force_write,
        }
    }
}
