//! The part of a CIB that a user may see.

use super::marks::Marks;
use super::permissions::Permissions;
use crate::document::{Document, ElementId, NodeId};
use crate::schema::claimed;
use crate::settings::ClusterOption;
use crate::validate::conforms;

/// Whether ACLs have visibly removed something from a cluster's CIB: its schema's name, or a part that the schema requires
/// or another refers to. The CIB manager accepts no invalid configuration.
pub fn is_partial(cib: &Document) -> bool {
    let options = cib.root().child("configuration").and_then(|all| all.child("crm_config"));
    let may_have_acls = options.is_some_and(|section| {
        section
            .descendants()
            .any(|pair| pair.attribute("name") == Some(ClusterOption::EnableAcl.name()))
    });
    cib.root().attribute("validate-with").is_none()
        || may_have_acls && claimed(cib).is_ok_and(|schema| !conforms(cib, schema))
}

/// Marks a [partial](is_partial) CIB as not validated, so that it can still be interpreted.
pub fn with_schema(mut cib: Document) -> Document {
    if is_partial(&cib) {
        cib.set_attribute(cib.root_id(), "validate-with", "none");
    }
    cib
}

impl Permissions {
    /// Filters a document down to the subtrees that the user may read, with their ancestors as bare elements. Returns
    /// `None` if nothing is readable.
    pub fn visible(&self, document: &Document) -> Option<Document> {
        if self.is_empty() {
            return None;
        }
        let marks = self.marks(document);
        let mut filter =
            Filter { gone: vec![false; document.id_bound()], document: document.clone(), marks };
        for denied in std::mem::take(&mut filter.marks.denied) {
            if !filter.gone[denied.index()] && !filter.keep(denied) && denied != filter.root() {
                filter.remove(denied);
            }
        }
        let root = filter.root();
        filter.keep(root).then_some(filter.document)
    }
}

struct Filter {
    document: Document,
    marks: Marks,
    /// By node index: removed already.
    gone: Vec<bool>,
}

impl Filter {
    fn root(&self) -> ElementId {
        self.document.root_id()
    }

    /// Reduces an element that is not readable as a whole to its id and its readable children.
    /// Returns false if nothing is left.
    fn keep(&mut self, id: ElementId) -> bool {
        if self.marks.show(self.document.element(id)) {
            return true;
        }
        let names: Vec<String> =
            self.document.element(id).attributes().map(|(name, _)| name.to_owned()).collect();
        for name in names.iter().filter(|name| *name != "id") {
            self.document.remove_attribute(id, name);
        }
        let children: Vec<NodeId> =
            self.document.element(id).child_nodes().map(|child| child.id()).collect();
        let mut any = false;
        for child in children {
            let is_element = self.document.node(child).as_element().is_some();
            if is_element && self.keep(child) {
                any = true;
            } else {
                self.remove(child);
            }
        }
        any
    }

    fn remove(&mut self, node: NodeId) {
        self.gone[node.index()] = true;
        if let Some(element) = self.document.node(node).as_element() {
            for below in element.descendants() {
                self.gone[below.id().index()] = true;
            }
        }
        self.document.remove(node);
    }
}
