//! The editor's steps. Each changes its copy of the CIB, and records the request with the same effect.

use super::Editor;
use crate::nvpair::BOOTSTRAP_OPTIONS;
use crate::operation::{CallOptions, Operation, Request};
use crate::{Document, Element, ElementId};

pub(super) fn append(
    document: &mut Document,
    parent: ElementId,
    name: &str,
    attributes: &[(&str, &str)],
) -> ElementId {
    let element = document.append_element(parent, name);
    attributes.iter().for_each(|(name, value)| document.set_attribute(element, name, value));
    element
}

pub(super) fn new_set(kind: &str, id: &str) -> Document {
    let mut set = Document::new(kind);
    set.set_attribute(set.root_id(), "id", id);
    set
}

/// The element with only the attributes that identify it.
fn address(element: Element<'_>) -> Document {
    let mut copy = Document::new(element.name());
    for (key, text) in element.attributes().filter(|(key, _)| matches!(*key, "id" | "name")) {
        copy.set_attribute(copy.root_id(), key, text);
    }
    copy
}

impl Editor {
    /// The requests as invocations of Pacemaker's `cibadmin` or ours.
    pub fn command_lines(&self) -> Vec<Vec<String>> {
        let lines = self.requests.iter().filter_map(|request| {
            let verb = if request.operation == Operation::Delete { "--delete" } else { "--modify" };
            let xml = request.data.as_ref()?.root().to_xml_compact();
            let words =
                ["cibadmin", verb, "--scope", request.section.as_ref()?, "--xml-text", &xml];
            let creates = request.options.has(CallOptions::CAN_CREATE).then_some("--allow-create");
            Some(words.into_iter().chain(creates).map(str::to_owned).collect())
        });
        lines.collect()
    }

    fn request(&self, operation: Operation, at: ElementId, data: Document) -> Request {
        let mut names = self.cib.element(at).ancestors().map(Element::name);
        let section = names.find(|name| matches!(*name, "crm_config" | "nodes" | "resources"));
        Request { section: section.map(str::to_owned), data: Some(data), ..Request::new(operation) }
    }

    pub(super) fn update(&mut self, pair: ElementId, value: &str) {
        if self.cib.element(pair).attribute("value") != Some(value) {
            self.cib.set_attribute(pair, "value", value);
            let data = Document::from_subtree(self.cib.element(pair));
            self.requests.push(self.request(Operation::Modify, pair, data));
        }
    }

    pub(super) fn delete(&mut self, element: ElementId) {
        let data = address(self.cib.element(element));
        self.requests.push(self.request(Operation::Delete, element, data));
        self.cib.remove(element);
    }

    /// Adds a set to an element, or its pairs to the set with the same id.
    pub(super) fn add_set(&mut self, owner: ElementId, set: &Document) {
        let (element, set) = (self.cib.element(owner), set.root());
        let mut data = address(element);
        data.copy_subtree(data.root_id(), set);
        self.requests.push(self.request(Operation::Modify, owner, data));
        match element.children().find(|old| old.xml_id() == set.xml_id()).map(Element::id) {
            Some(old) => set.children().for_each(|pair| _ = self.cib.copy_subtree(old, pair)),
            None => _ = self.cib.copy_subtree(owner, set),
        }
    }

    /// Remote and guest nodes have no entry until they get a permanent attribute.
    pub(super) fn add_remote_node(&mut self, nodes: ElementId, name: &str) -> ElementId {
        let attributes = [("type", "remote"), ("id", name), ("uname", name)];
        let entry = append(&mut self.cib, nodes, "node", &attributes);
        let data = Document::from_subtree(self.cib.element(entry));
        let request = self.request(Operation::Modify, entry, data);
        self.requests.push(Request { options: CallOptions::CAN_CREATE, ..request });
        entry
    }

    /// The id that Pacemaker's tools give a new set of this element.
    pub(super) fn usual_set_id(&self, owner: ElementId) -> String {
        let owner = self.cib.element(owner);
        match (owner.name(), owner.xml_id()) {
            ("node", Some(id)) => format!("nodes-{id}"),
            (_, Some(id)) => format!("{id}-meta_attributes"),
            (_, None) => BOOTSTRAP_OPTIONS.to_owned(),
        }
    }

    pub(super) fn new_set_id(&self, owner: ElementId) -> String {
        self.unused_id(&self.usual_set_id(owner))
    }

    pub(super) fn unused_id(&self, wanted: &str) -> String {
        let stem = wanted.replace(|c: char| !c.is_alphanumeric() && !matches!(c, '-' | '_'), ".");
        let numbered = (1..).map(|number| format!("{stem}-{number}"));
        let mut ids = std::iter::once(stem.clone()).chain(numbered);
        ids.find(|id| self.cib.get_by_id(id).is_none()).unwrap_or_default()
    }
}
