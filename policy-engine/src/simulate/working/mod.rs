//! The CIB of a simulated cluster, which is updated in the same way as the CIB of a live cluster.

mod results;

pub(crate) use results::Recorded;

use crate::cluster::Cluster;
use crate::cluster::history::entry::Entry;
use crate::cluster::history::folded;
use crate::cluster::published::PRESUMED;
use cib_model::scalar::{parse_integer, sanitize_id};
use cib_model::settings::MetaAttribute;
use cib_model::{Document, Element, ElementId};
use foldhash::{HashMap, HashSet};
use std::sync::Arc;

/// Why the simulator cannot apply a change to the CIB.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WorkingError {
    /// A node has several `node_state` elements.
    #[error("Multiple node_state entries for node '{0}': one is needed")]
    SeveralStates(String),
    /// The node is not configured, and no earlier event brought it up.
    #[error(
        "Node '{0}' is not in the configuration: name a configured node, or bring it up first (--node-up)"
    )]
    UnknownNode(String),
    /// The resource has no history on the node, and creating one requires its agent's class and type.
    #[error(
        "Resource {resource} not found in the status section of {node} (supply class and type to continue)"
    )]
    NoAgent {
        /// Id of the resource.
        resource: String,
        /// Id of the node.
        node: String,
    },
    /// The resource's agent standard (`class`) is not supported.
    #[error("Invalid class for {resource}: {class}")]
    InvalidClass {
        /// Id of the resource.
        resource: String,
        /// The resource's `class`.
        class: String,
    },
    /// The resource has an OCF agent but no provider.
    #[error("Please specify the provider for resource {0}")]
    NoProvider(String),
}

/// A resource's agent, needed to create its `lrm_resource` history element.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Agent<'t> {
    /// Standard, such as `ocf`.
    pub class: &'t str,
    pub provider: Option<&'t str>,
    pub agent: &'t str,
}

/// The CIB that a simulation changes.
#[derive(Debug, Clone)]
pub(crate) struct Working {
    /// Copied at the first change if it is still used elsewhere.
    document: Arc<Document>,
    /// Nodes that are not configured are added to the configuration when they are needed.
    pub create_nodes: bool,
    /// Results are recorded as by a live controller, not as by `crm_simulate`: with all digests,
    /// and each one later than all before it.
    live: bool,
    now: i64,
    index: Option<Index>,
    /// A search has found no failed stop, and none was recorded since.
    has_no_failed_stop: bool,
    /// There are changes since the version was last raised.
    changed: bool,
}

/// Positions of elements in the status section.
#[derive(Debug, Clone, Default)]
struct Index {
    states: HashMap<String, Vec<ElementId>>,
    histories: HashMap<ElementId, Arc<Histories>>,
    /// Nodes with a history that has an instance number, or with two of the same id.
    irregular: HashSet<ElementId>,
    /// Epoch seconds of the newest history entry.
    latest: i64,
}

/// Histories of a node by id; none if several entries have the same id, which then identifies none
/// of them.
type Histories = HashMap<String, Option<ElementId>>;

impl Index {
    fn build(document: &Document) -> Index {
        let mut index = Index::default();
        let status = document.root().child("status");
        for state in status.iter().flat_map(|status| status.children_named("node_state")) {
            if let Some(name) = state.attribute("uname") {
                index.states.entry(name.to_owned()).or_default().push(state.id());
            }
            let histories = Arc::make_mut(index.histories.entry(state.id()).or_default());
            for resource in state.descendants().filter(|e| e.name() == "lrm_resource") {
                if let Some(id) = resource.xml_id() {
                    if id.contains(':') || histories.contains_key(id) {
                        index.irregular.insert(state.id());
                    }
                    histories
                        .entry(id.to_owned())
                        .and_modify(|known| *known = None)
                        .or_insert(Some(resource.id()));
                }
                let times = resource.children().filter_map(|op| Entry::read(op).last_change());
                index.latest = times.fold(index.latest, i64::max);
            }
        }
        index
    }
}

impl Working {
    /// Creates a simulated CIB from `document`. `now`, in seconds since the epoch, is the timestamp of all new status
    /// entries.
    pub fn new(document: Arc<Document>, now: i64) -> Working {
        Working {
            document,
            create_nodes: false,
            live: false,
            now,
            index: None,
            has_no_failed_stop: false,
            changed: false,
        }
    }

    /// Like [`Working::new`], but for a simulation of several transitions, in which each scheduler run reads the
    /// results of the previous transition.
    pub fn live(document: Arc<Document>, now: i64) -> Working {
        Working { live: true, ..Working::new(document, now) }
    }

    /// Does the searches now that each copy would otherwise repeat.
    pub fn indexed(mut self) -> Working {
        self.index();
        self.has_failed_stop();
        self
    }

    /// The start of many scenarios, with [folded](folded) probes. `cluster` was read from this CIB, which must be stable
    /// and keep its resources. The CIB can no longer be written as XML.
    pub fn with_folded_probes(mut self, cluster: &Cluster<'_>) -> Working {
        let latest = self.index().latest;
        for (list, histories) in folded::redundant(cluster) {
            self.edit().set_attribute(list, folded::MARK, "");
            histories.into_iter().for_each(|history| self.edit().remove(history));
        }
        // A copy has no gaps where they were.
        let mut compact =
            Working::live(Arc::new(Document::from_subtree(self.document.root())), self.now)
                .indexed();
        compact.index().latest = latest;
        compact
    }

    pub fn has_failed_stop(&mut self) -> bool {
        self.has_no_failed_stop =
            self.has_no_failed_stop || !crate::healing::has_failed_stop(&self.document);
        !self.has_no_failed_stop
    }

    pub fn is_live(&self) -> bool {
        self.live
    }

    /// Replaces the configuration by that of another CIB.
    pub fn replace_configuration(&mut self, other: &Document) {
        let root = self.document.root_id();
        if let Some(old) = self.document.root().child("configuration").map(Element::id) {
            self.edit().remove(old);
        }
        if let Some(new) = other.root().child("configuration") {
            self.edit().copy_node_at(root, 0, new.as_node());
        }
        self.changed = true;
        self.commit_configuration();
    }

    fn index(&mut self) -> &mut Index {
        self.index.get_or_insert_with(|| Index::build(&self.document))
    }

    fn edit(&mut self) -> &mut Document {
        Arc::make_mut(&mut self.document)
    }

    pub fn set(&mut self, element: ElementId, name: &str, value: &str) {
        if self.document.element(element).attribute(name) != Some(value) {
            self.changed = true;
            self.edit().set_attribute(element, name, value);
        }
    }

    fn append(&mut self, parent: ElementId, name: &str) -> ElementId {
        self.changed = true;
        self.edit().append_element(parent, name)
    }

    /// Completes an update of the simulated CIB. If anything changed, increments `num_updates` as the CIB manager
    /// would.
    pub fn commit(&mut self) {
        if std::mem::take(&mut self.changed) {
            self.raise("num_updates");
        }
    }

    /// Ends an update of the configuration, which raises `epoch`.
    fn commit_configuration(&mut self) {
        if std::mem::take(&mut self.changed) {
            self.raise("epoch");
            self.set_root_attribute("num_updates", "0");
        }
    }

    fn raise(&mut self, counter: &str) {
        let before = self.document.root().attribute(counter).and_then(parse_integer).unwrap_or(0);
        self.set_root_attribute(counter, &before.saturating_add(1).to_string());
    }

    /// The document as it is now.
    pub fn document(&self) -> &Document {
        &self.document
    }

    /// The present document, which later changes do not affect.
    pub fn snapshot(&self) -> Arc<Document> {
        Arc::clone(&self.document)
    }

    pub fn into_document(self) -> Arc<Document> {
        self.document
    }

    fn set_root_attribute(&mut self, name: &str, value: &str) {
        let root = self.document.root_id();
        self.edit().set_attribute(root, name, value);
    }

    /// Records a loss of quorum as the DC does. `no-quorum-policy=fence` applies only after one.
    pub fn lose_quorum(&mut self) {
        self.set(self.document.root_id(), "no-quorum-panic", "1");
        self.set_quorum("0");
    }

    /// Sets `have-quorum`.
    pub fn set_quorum(&mut self, quorum: &str) {
        self.set(self.document.root_id(), "have-quorum", quorum);
        self.commit();
    }

    /// The child element of that name, which is created if there is none; `id` is for a new one.
    fn child(&mut self, parent: ElementId, name: &str, id: Option<&str>) -> ElementId {
        if let Some(found) = self.document.element(parent).child(name) {
            return found.id();
        }
        let made = self.append(parent, name);
        if let Some(id) = id {
            self.set(made, "id", id);
        }
        made
    }

    fn configuration(&mut self, section: &str) -> ElementId {
        let root = self.document.root_id();
        let configuration = self.child(root, "configuration", None);
        self.child(configuration, section, None)
    }

    /// Sets a cluster property.
    pub fn set_property(&mut self, name: &str, value: &str) {
        let section = self.configuration("crm_config");
        let existing = self
            .document
            .element(section)
            .descendants()
            .find(|e| e.name() == "nvpair" && e.attribute("name") == Some(name))
            .map(Element::id);
        if let Some(pair) = existing {
            self.set(pair, "value", value);
            return self.commit_configuration();
        }
        const SET: &str = "cib-bootstrap-options";
        let set = self
            .document
            .element(section)
            .children_named("cluster_property_set")
            .find(|e| e.xml_id() == Some(SET))
            .map(Element::id);
        let set = set.unwrap_or_else(|| {
            let made = self.append(section, "cluster_property_set");
            self.set(made, "id", SET);
            made
        });
        let pair = self.append(set, "nvpair");
        self.set(pair, "id", &format!("{SET}-{name}"));
        self.set(pair, "name", name);
        self.set(pair, "value", value);
        self.commit_configuration();
    }

    /// The id of a configured node, or of a remote node that a connection resource implies.
    fn configured_id(&self, name: &str) -> Option<String> {
        let configuration = self.document.root().child("configuration")?;
        let node = configuration.child("nodes").and_then(|nodes| {
            nodes.children_named("node").find(|n| n.attribute("uname") == Some(name))
        });
        if let Some(node) = node {
            return node.xml_id().map(str::to_owned);
        }
        let resources = configuration.child("resources")?;
        let remote = resources.descendants().any(|e| match e.name() {
            "primitive" => e.xml_id() == Some(name) && e.attribute("type") == Some("remote"),
            "nvpair" => {
                e.attribute("name") == Some(MetaAttribute::RemoteNode.name())
                    && e.attribute("value") == Some(name)
            }
            _ => false,
        });
        remote.then(|| name.to_owned())
    }

    /// The state entry of a node, which is created if there is none.
    pub fn node_state(&mut self, name: &str, id: Option<&str>) -> Result<ElementId, WorkingError> {
        if self.create_nodes && self.configured_id(name).is_none() {
            let nodes = self.configuration("nodes");
            let node = self.append(nodes, "node");
            self.set(node, "id", name);
            self.set(node, "uname", name);
            self.commit_configuration();
        }
        match self.index().states.get(name).map(Vec::as_slice) {
            Some([state]) => return Ok(*state),
            Some([_, _, ..]) => return Err(WorkingError::SeveralStates(name.to_owned())),
            _ => {}
        }
        let id = id.map(str::to_owned).or_else(|| self.configured_id(name));
        let id = id.ok_or_else(|| WorkingError::UnknownNode(name.to_owned()))?;
        let root = self.document.root_id();
        let status = self.child(root, "status", None);
        let existing = self
            .document
            .element(status)
            .children_named("node_state")
            .find(|s| s.xml_id() == Some(&id))
            .map(Element::id);
        let state = existing.unwrap_or_else(|| {
            let made = self.append(status, "node_state");
            self.set(made, "id", &id);
            made
        });
        self.set(state, "uname", name);
        self.commit();
        self.index().states.insert(name.to_owned(), vec![state]);
        Ok(state)
    }

    /// Sets `in_ccm`, `crmd`, `join` and `expected` of a node.
    pub fn set_membership(&mut self, state: ElementId, values: [&str; 4]) {
        for (name, value) in ["in_ccm", "crmd", "join", "expected"].into_iter().zip(values) {
            self.set(state, name, value);
        }
        self.set(state, "crm-debug-origin", "crm_simulate");
        self.commit();
    }

    /// Deletes a node's history and transient attributes.
    pub fn forget_node(&mut self, state: ElementId) {
        for name in ["lrm", "transient_attributes"] {
            while let Some(child) = self.document.element(state).child(name).map(Element::id) {
                self.changed = true;
                self.edit().remove(child);
                self.commit();
            }
        }
        self.index().histories.remove(&state);
    }

    /// Deletes those elements below `parent` that match; none of them may contain another.
    pub fn remove_below(&mut self, parent: ElementId, matches: impl Fn(Element<'_>) -> bool) {
        let below = self.document.element(parent).descendants();
        let found: Vec<ElementId> = below.filter(|e| matches(*e)).map(Element::id).collect();
        if let Some(histories) = self.index().histories.get_mut(&parent) {
            Arc::make_mut(histories)
                .retain(|_, history| history.is_none_or(|history| !found.contains(&history)));
        }
        for element in found {
            self.changed = true;
            self.edit().remove(element);
        }
        self.commit();
    }

    /// Sets an attribute of a ticket's state.
    pub fn set_ticket(&mut self, id: &str, name: &str, value: &str) {
        let root = self.document.root_id();
        let status = self.child(root, "status", None);
        let tickets = self.child(status, "tickets", None);
        let existing = self
            .document
            .element(tickets)
            .children_named("ticket_state")
            .find(|t| t.xml_id() == Some(id))
            .map(Element::id);
        let ticket = existing.unwrap_or_else(|| {
            let made = self.append(tickets, "ticket_state");
            self.set(made, "id", id);
            made
        });
        self.set(ticket, name, value);
        self.commit();
    }

    /// Sets a transient attribute of a node.
    pub fn set_transient(&mut self, state: ElementId, name: &str, value: &str) {
        self.transient_pair(state, name, value, "");
    }

    /// Sets or deletes a transient attribute, whatever the id of its element.
    pub fn replace_transient(&mut self, state: ElementId, name: &str, value: Option<&str>) {
        if let Some(all) = self.document.element(state).child("transient_attributes") {
            self.remove_below(all.id(), |pair| pair.attribute("name") == Some(name));
        }
        if let Some(value) = value {
            self.set_transient(state, name, value);
        }
    }

    /// Sets a transient attribute to a value that the input does not have.
    pub fn presume_transient(&mut self, state: ElementId, name: &str, value: &str) {
        self.replace_transient(state, name, None);
        self.transient_pair(state, name, value, PRESUMED);
    }

    fn transient_pair(&mut self, state: ElementId, name: &str, value: &str, id_suffix: &str) {
        let node_id = self.document.element(state).xml_id().unwrap_or_default().to_owned();
        let transient = self.child(state, "transient_attributes", Some(&node_id));
        let block = self.child(transient, "instance_attributes", Some(&node_id));
        let block_id = self.document.element(block).xml_id().unwrap_or_default();
        let pair_id = sanitize_id(&format!("{block_id}-{name}{id_suffix}")).replace(':', ".");
        let existing = self
            .document
            .element(block)
            .children_named("nvpair")
            .find(|p| p.xml_id() == Some(&pair_id))
            .map(Element::id);
        let pair = existing.unwrap_or_else(|| {
            let made = self.append(block, "nvpair");
            self.set(made, "id", &pair_id);
            made
        });
        self.set(pair, "name", name);
        self.set(pair, "value", value);
    }

    pub fn transient(&self, state: ElementId, name: &str) -> Option<&str> {
        let block = self.document.element(state).child("transient_attributes")?;
        block
            .descendants()
            .filter(|e| e.name() == "nvpair" && e.attribute("name") == Some(name))
            .last()
            .and_then(|e| e.attribute("value"))
    }

    /// Raises the fail count of an operation. Returns the attributes that were set, for the report.
    pub fn count_failure(
        &mut self,
        state: ElementId,
        resource: &str,
        task: &str,
        interval_ms: u64,
        rc: i32,
        infinity: bool,
    ) -> Vec<(String, String)> {
        if rc == 0 || (rc == 7 && interval_ms == 0) {
            return Vec::new();
        }
        let operation = format!("{resource}#{task}_{interval_ms}");
        let count = format!("fail-count-{operation}");
        let value = if infinity {
            "INFINITY".to_owned()
        } else {
            let before = self.transient(state, &count).and_then(parse_integer).unwrap_or(0);
            (before + 1).to_string()
        };
        let set = vec![(count, value), (format!("last-failure-{operation}"), self.now.to_string())];
        for (name, value) in &set {
            self.set_transient(state, name, value);
        }
        set
    }

    /// Finds a resource's `lrm_resource` element on a node, under the id `display` or `preferred`. Creates the element
    /// if it does not exist.
    pub fn history(
        &mut self,
        state: ElementId,
        display: &str,
        preferred: &str,
        agent: Option<Agent<'_>>,
    ) -> Result<ElementId, WorkingError> {
        for name in [display, preferred] {
            let known = self.index().histories.get(&state).and_then(|known| known.get(name));
            if let Some(Some(found)) = known {
                return Ok(*found);
            }
        }
        let node_id = self.document.element(state).xml_id().unwrap_or_default().to_owned();
        let agent = agent.filter(|a| !a.class.is_empty() && !a.agent.is_empty());
        let agent = agent.ok_or_else(|| WorkingError::NoAgent {
            resource: display.to_owned(),
            node: node_id.clone(),
        })?;
        let known = ["ocf", "stonith", "service", "systemd", "lsb"];
        if !known.iter().any(|c| c.eq_ignore_ascii_case(agent.class)) {
            let (resource, class) = (display.to_owned(), agent.class.to_owned());
            return Err(WorkingError::InvalidClass { resource, class });
        }
        if agent.class.eq_ignore_ascii_case("ocf") && agent.provider.is_none() {
            return Err(WorkingError::NoProvider(display.to_owned()));
        }
        let lrm = self.child(state, "lrm", Some(&node_id));
        let resources = self.child(lrm, "lrm_resources", None);
        let made = self.append(resources, "lrm_resource");
        self.set(made, "id", preferred);
        self.set(made, "class", agent.class);
        if let Some(provider) = agent.provider {
            self.set(made, "provider", provider);
        }
        self.set(made, "type", agent.agent);
        let known = Arc::make_mut(self.index().histories.entry(state).or_default());
        known.insert(preferred.to_owned(), Some(made));
        Ok(made)
    }
}
