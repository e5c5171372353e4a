//! The controller's cache of operation history, in CIB form, for this node and the Pacemaker Remote nodes to which it
//! is connected.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::Document;
use cluster_messages::{Acceptance, AgentName, Definition, ExecutorPlace, HiddenValues, NodeId};
use lrm::outcome::OcfExit;

use super::definitions::Attempt;

/// What marks history that is sent again with a confirmation of a join: failures in it were counted.
pub(crate) const RESENT: &str = "build_active_RAs";

/// The attribute with which a pending entry reports its timeout at a join, in milliseconds.
pub(crate) const TIMEOUT: &str = "timeout";

// Execution statuses of operations.
pub(crate) const DONE: i32 = 0;
pub(crate) const CANCELLED: i32 = 1;
pub(crate) const TIMED_OUT: i32 = 2;
pub(crate) const INVALID: i32 = 9;

/// The attributes of a history entry.
pub(crate) type Entry = Vec<(String, String)>;

/// What is known of one resource on this node.
#[derive(Debug, Clone)]
pub(crate) struct Known {
    pub agent: AgentName,
    pub attempt: Option<Attempt>,
    pub last_working: Option<Definition>,
    /// Those of the last action that may have left the resource running, with its meta attributes.
    pub last_parameters: Option<HiddenValues>,
    /// The result that the default monitor expects, while that runs.
    pub default_monitor: Option<OcfExit>,
    pub last: Option<Entry>,
    pub last_failure: Option<Entry>,
    pub recurring: BTreeMap<(String, u32), Entry>,
    /// The resource's pending operations, by action and interval.
    pub pending: BTreeMap<(String, u32), Entry>,
    /// Whether the history was erased, and only the operations that were in flight then are left.
    pub is_erased: bool,
    /// The longest that the pending operations may take in all, in milliseconds; 0 if unknown.
    pub timeout_ms: u64,
    /// Recurring operations that the executor runs.
    pub active: BTreeSet<(String, u32)>,
    /// When the resource was locked to this node by `shutdown-lock`, in epoch seconds, according to the latest request.
    pub lock: Option<i64>,
    /// The recurring operations to remove from the history once they are cancelled, each with the transition key of its
    /// cancellation.
    pub removing: BTreeMap<(String, u32), Option<String>>,
}

impl Known {
    pub fn new(agent: AgentName) -> Known {
        Known {
            agent,
            attempt: None,
            last_working: None,
            last_parameters: None,
            default_monitor: None,
            last: None,
            last_failure: None,
            recurring: BTreeMap::new(),
            pending: BTreeMap::new(),
            is_erased: false,
            timeout_ms: 0,
            active: BTreeSet::new(),
            lock: None,
            removing: BTreeMap::new(),
        }
    }

    /// Whether the resource has any completed or pending operation.
    pub fn has_history(&self) -> bool {
        self.last.is_some() || self.last_failure.is_some() || !self.pending.is_empty()
    }

    /// Removes the resource's completed operations from the cache. Returns false if there were none.
    pub fn forget_results(&mut self) -> bool {
        let recurring = std::mem::take(&mut self.recurring);
        self.last.take().or(self.last_failure.take()).is_some() || !recurring.is_empty()
    }

    /// The part that outlasts a cleanup: the next DC must learn of a change of role that is in flight.
    pub fn erased(mut self) -> Option<Known> {
        self.pending.retain(|(action, interval), _| action != "monitor" && *interval == 0);
        self.is_changing().then(|| Known {
            pending: self.pending,
            timeout_ms: self.timeout_ms,
            is_erased: true,
            ..Known::new(self.agent)
        })
    }

    pub fn is_service(&self) -> bool {
        !self.agent.is_fence_device() && !self.agent.is_connection()
    }

    /// Whether it is a service that was not last seen stopped.
    pub fn was_active(&self) -> bool {
        let is_stopped = |entry: &Entry| {
            let found = (get(entry, "operation"), get(entry, "rc-code"));
            matches!(found, (Some("stop"), Some("0")) | (Some("monitor"), Some("5" | "7")))
        };
        self.is_service()
            && self.last.as_ref().map_or(!self.recurring.is_empty(), |last| !is_stopped(last))
    }

    fn is_changing(&self) -> bool {
        self.is_service() && self.pending.keys().any(|(action, _)| action != "monitor")
    }

    fn entries(&self) -> Vec<&Entry> {
        let settled = self.last_failure.iter().chain(&self.last).chain(self.recurring.values());
        let mut entries: Vec<&Entry> = settled.collect();
        // An operation in flight counts as such: nobody may take its resource for stopped.
        for pending in self.pending.values() {
            let id = id_of(pending);
            entries.retain(|entry| id_of(entry) != id);
            entries.push(pending);
        }
        entries
    }
}

pub(super) fn get<'e>(entry: &'e Entry, name: &str) -> Option<&'e str> {
    entry.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
}

pub(crate) fn id_of(entry: &Entry) -> Option<&str> {
    get(entry, "id")
}

/// All resources that one executor knows.
#[derive(Debug, Clone, Default)]
struct Place(BTreeMap<String, Known>);

/// What runs on this node, and on the Pacemaker Remote nodes to which it is connected.
#[derive(Debug, Clone, Default)]
pub(crate) struct Places(BTreeMap<ExecutorPlace, Place>);

impl Places {
    /// The cached history of all resources on the local or remote node `place`, by resource id; it may be empty.
    pub fn of(&mut self, place: &ExecutorPlace) -> &mut BTreeMap<String, Known> {
        if !self.0.contains_key(place) {
            self.0.insert(place.clone(), Place::default());
        }
        &mut self.0.get_mut(place).expect("just made").0
    }

    /// The cached history of one resource on the local or remote node `place`.
    pub fn known(&mut self, place: &ExecutorPlace, resource: &str) -> Option<&mut Known> {
        self.0.get_mut(place)?.0.get_mut(resource)
    }

    /// The resources that may be active on this node.
    pub fn active(&self) -> Vec<&str> {
        let here = self.0.get(&ExecutorPlace::Here).into_iter().flat_map(|place| &place.0);
        let active = here.filter(|(_, known)| known.was_active() || known.is_changing());
        active.map(|(id, _)| id.as_str()).collect()
    }

    /// Records a pending operation.
    pub fn begun(&mut self, place: &ExecutorPlace, accepted: Acceptance) {
        let Acceptance { resource, agent, mut entry, .. } = accepted;
        let text = |name: &str| {
            let pair = entry.iter().find(|(key, _)| key == name);
            pair.map(|(_, value)| value.clone()).unwrap_or_default()
        };
        let key = (text("operation"), text("interval").parse().unwrap_or(0));
        let known = self.of(place).entry(resource).or_insert_with(|| Known::new(agent));
        if key.1 > 0 {
            known.active.insert(key.clone());
        } else {
            entry.push((TIMEOUT.to_owned(), known.timeout_ms.to_string()));
        }
        known.pending.insert(key, entry);
    }

    /// Drops the cached history of each Pacemaker Remote node for whose name `kept` returns false.
    pub fn keep(&mut self, kept: impl Fn(&str) -> bool) {
        self.0.retain(|place, _| match place {
            ExecutorPlace::Here => true,
            ExecutorPlace::Remote(node) => kept(node),
        });
    }

    /// Drops the cached history of the local or remote node `place`.
    pub fn forget(&mut self, place: &ExecutorPlace) {
        self.0.remove(place);
    }

    /// Builds this node's `node_state` element with its full operation history, for a join confirmation.
    pub fn node_state(&mut self, node: NodeId, name: &str) -> Document {
        self.of(&ExecutorPlace::Here);
        self.0[&ExecutorPlace::Here].node_state(node, name)
    }

    /// Builds `node_state` fragments for Pacemaker Remote nodes, one per resource: all operations since this node
    /// connected, or only the pending ones if it is no longer connected. Older history is only in the CIB, because
    /// another node may have hosted the connection before.
    pub fn elsewhere(&self, is_connected: impl Fn(&str) -> bool) -> Vec<Document> {
        let mut found = Vec::new();
        for (place, resources) in &self.0 {
            let ExecutorPlace::Remote(node) = place else { continue };
            let connected = is_connected(node);
            for (resource, known) in &resources.0 {
                let entries =
                    if connected { known.entries() } else { known.pending.values().collect() };
                if !entries.is_empty() {
                    let agent = &known.agent;
                    found.push(history_document(node, node, resource, agent, &entries, None));
                }
            }
        }
        found
    }

    /// The highest call number in the history of a resource.
    pub fn last_call(&self, place: &ExecutorPlace, resource: &str) -> u32 {
        self.0.get(place).map_or(1, |resources| resources.last_call(resource))
    }

    /// Whether any non-recurring operation is pending.
    pub fn is_busy(&self) -> bool {
        self.0.values().any(Place::is_busy)
    }

    /// Whether a resource has a recurring operation on the local or remote node `place`.
    pub fn recurs(&self, place: &ExecutorPlace, resource: &str) -> bool {
        let known = self.0.get(place).and_then(|resources| resources.0.get(resource));
        known.is_some_and(|known| !known.active.is_empty())
    }
}

impl Place {
    fn node_state(&self, node: NodeId, name: &str) -> Document {
        let mut document = Document::new("node_state");
        let root = document.root_id();
        for (key, value) in
            [("id", &*node.to_string()), ("uname", name), ("crm-debug-origin", RESENT)]
        {
            document.set_attribute(root, key, value);
        }
        let lrm = document.append_element(root, "lrm");
        document.set_attribute(lrm, "id", &node.to_string());
        let list = document.append_element(lrm, "lrm_resources");
        for (id, known) in &self.0 {
            let resource = document.append_element(list, "lrm_resource");
            set_agent(&mut document, resource, id, &known.agent);
            for entry in known.entries() {
                let element = document.append_element(resource, "lrm_rsc_op");
                for (key, value) in entry {
                    document.set_attribute(element, key, value);
                }
                document.set_attribute(element, "crm-debug-origin", RESENT);
            }
        }
        document
    }

    fn last_call(&self, resource: &str) -> u32 {
        let entries = self.0.get(resource).map(Known::entries).unwrap_or_default();
        let call = |entry: &Entry| {
            let pair = entry.iter().find(|(name, _)| name == "call-id");
            pair.and_then(|(_, value)| value.parse().ok())
        };
        entries.into_iter().filter_map(call).max().unwrap_or(1)
    }

    fn is_busy(&self) -> bool {
        self.0.values().any(|known| known.pending.keys().any(|(_, interval)| *interval == 0))
    }
}

fn set_agent(document: &mut Document, element: cib_model::ElementId, id: &str, agent: &AgentName) {
    document.set_attribute(element, "id", id);
    document.set_attribute(element, "type", &agent.kind);
    document.set_attribute(element, "class", &agent.class);
    if let Some(provider) = &agent.provider {
        document.set_attribute(element, "provider", provider);
    }
}

/// History entries as a part of a status section.
pub(crate) fn history_document(
    node_id: &str,
    node: &str,
    resource: &str,
    agent: &AgentName,
    entries: &[&Entry],
    lock: Option<i64>,
) -> Document {
    let mut document = Document::new("node_state");
    let root = document.root_id();
    for (key, value) in [("id", node_id), ("uname", node), ("crm-debug-origin", "controller")] {
        document.set_attribute(root, key, value);
    }
    if node_id == node && node_id.parse::<u32>().is_err() {
        document.set_attribute(root, "remote_node", "true");
    }
    let lrm = document.append_element(root, "lrm");
    document.set_attribute(lrm, "id", node_id);
    let list = document.append_element(lrm, "lrm_resources");
    let element = document.append_element(list, "lrm_resource");
    set_agent(&mut document, element, resource, agent);
    if let Some(lock) = lock {
        document.set_attribute(element, "shutdown-lock", &lock.to_string());
    }
    for entry in entries {
        let operation = document.append_element(element, "lrm_rsc_op");
        for (key, value) in *entry {
            document.set_attribute(operation, key, value);
        }
    }
    document
}
