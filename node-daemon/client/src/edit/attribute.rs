//! Node attributes, cluster options and defaults in the CIB.

use cib_model::operation::{CallOptions, Operation};
use cib_model::{Document, Element};

use super::{Edit, pair};
use crate::cib::Call;
use crate::fencer::element;

/// Selects `nvpair` settings that do not belong to a resource, such as node attributes, cluster options and defaults.
#[derive(Debug, Clone)]
pub struct Selector {
    /// The CIB section to search: `crm_config`, `nodes`, `status`, `tickets`, `rsc_defaults` or `op_defaults`.
    pub section: String,
    pub node_id: Option<String>,
    /// The element name of a node's sets: `instance_attributes` or `utilization`.
    pub kind: &'static str,
    pub name: Option<String>,
    /// The id of the attribute set that contains the `nvpair`, to restrict the selection to that set.
    pub set: Option<String>,
    /// The id of the `nvpair`.
    pub id: Option<String>,
}

/// An `nvpair` in the CIB.
#[derive(Debug, Clone)]
pub struct Setting {
    pub id: String,
    pub name: String,
    pub value: String,
}

impl Setting {
    /// The settings in the answer to a [`query`].
    pub fn in_answer(answer: &Document) -> Vec<Setting> {
        let read = |pair: Element<'_>| {
            let text = |name| pair.attribute(name).unwrap_or_default().to_owned();
            Setting { id: text("id"), name: text("name"), value: text("value") }
        };
        answer.root().descendants().filter(|pair| pair.name() == "nvpair").map(read).collect()
    }
}

/// Builds the CIB query for an XPath from [`Selector::xpath`]. The CIB manager answers with error code -6 if nothing
/// matches.
pub fn query(xpath: &str) -> Call<'_> {
    Call { section: Some(xpath), options: CallOptions::XPATH.0, data: None }
}

/// Returns an edit that creates a known node's `node` element, if it is missing. Only remote and guest nodes lack one,
/// until they get their first permanent attribute.
pub fn missing_entry(cib: &Document, node_id: &str) -> Option<Edit> {
    let nodes = cib.root().child("configuration")?.child("nodes")?;
    if nodes.children_named("node").any(|node| node.xml_id() == Some(node_id)) {
        return None;
    }
    let entry = element("node", &[("type", "remote"), ("id", node_id), ("uname", node_id)]);
    Some(Edit {
        options: CallOptions::CAN_CREATE.0,
        ..Edit::new(Operation::Modify, "nodes", entry)
    })
}

impl Selector {
    /// Selects a permanent attribute of a node.
    pub fn of_node(node_id: &str, name: &str) -> Selector {
        Selector {
            section: "nodes".to_owned(),
            node_id: Some(node_id.to_owned()),
            kind: "instance_attributes",
            name: Some(name.to_owned()),
            set: None,
            id: None,
        }
    }

    fn stored_in(&self) -> &str {
        if self.section == "tickets" { "status" } else { &self.section }
    }

    fn set_kind(&self) -> &'static str {
        match self.section.as_str() {
            "crm_config" => "cluster_property_set",
            "nodes" | "status" => self.kind,
            "tickets" => "instance_attributes",
            _ => "meta_attributes",
        }
    }

    pub fn xpath(&self) -> String {
        let equals = |key: &str, value: &str| format!("@{key}='{}'", value.replace('\'', ""));
        let owner = match (self.section.as_str(), &self.node_id) {
            ("nodes", Some(id)) => format!("configuration/nodes//node[{}]", equals("id", id)),
            ("status", Some(id)) => {
                format!("status//node_state[{}]//transient_attributes", equals("id", id))
            }
            ("tickets", _) => "status//tickets".to_owned(),
            (section, _) => format!("configuration/{section}"),
        };
        let predicate = |keys: &[(&str, &Option<String>)]| {
            let given = keys.iter().filter_map(|(key, value)| Some(equals(key, value.as_ref()?)));
            let conditions = given.collect::<Vec<_>>().join(" and ");
            if conditions.is_empty() { conditions } else { format!("[{conditions}]") }
        };
        let set = predicate(&[("id", &self.set)]);
        let pair = predicate(&[("id", &self.id), ("name", &self.name)]);
        format!("//cib/{owner}//{}{set}//nvpair{pair}", self.set_kind())
    }

    /// Returns the edits that set the `found` settings to `value`. If none was found and the selector has a name, the
    /// edits create the setting.
    pub fn assign(&self, found: &[Setting], value: &str) -> Vec<Edit> {
        let data = match (found, &self.name) {
            ([], Some(name)) => vec![self.skeleton(name, value)],
            _ => found.iter().map(|old| pair(&old.id, &old.name, Some(value))).collect(),
        };
        data.into_iter().map(|data| Edit::new(Operation::Modify, self.stored_in(), data)).collect()
    }

    pub fn unset(&self, setting: &Setting) -> Edit {
        Edit::new(Operation::Delete, self.stored_in(), pair(&setting.id, &setting.name, None))
    }

    fn set_id(&self) -> String {
        self.set.clone().unwrap_or_else(|| match (self.section.as_str(), &self.node_id) {
            ("crm_config", _) => "cib-bootstrap-options".to_owned(),
            ("nodes" | "status", Some(id)) if self.kind == "utilization" => {
                format!("{}-{id}-utilization", self.section)
            }
            ("nodes" | "status", Some(id)) => format!("{}-{id}", self.section),
            ("tickets", _) => "status-tickets".to_owned(),
            (section, _) => format!("{section}-options"),
        })
    }

    /// The id for a new setting. Different names may get the same one.
    fn new_id(&self, name: &str) -> String {
        let id = self.id.clone().unwrap_or_else(|| format!("{}-{name}", self.set_id()));
        id.replace(|c: char| !c.is_alphanumeric() && !matches!(c, '-' | '_'), ".")
    }

    /// A new setting, inside the elements that lead to it.
    fn skeleton(&self, name: &str, value: &str) -> Document {
        let with_id = |name, id| element(name, &[("id", id)]);
        let (mut document, inner) = match (self.section.as_str(), self.node_id.as_deref()) {
            ("nodes", Some(node)) => (with_id("node", node), None),
            ("status", Some(node)) => {
                (with_id("node_state", node), Some(with_id("transient_attributes", node)))
            }
            ("tickets", _) => (Document::new("status"), Some(Document::new("tickets"))),
            (section, _) => (Document::new(section), None),
        };
        let set = element(self.set_kind(), &[("id", &self.set_id())]);
        let mut parent = document.root_id();
        for part in inner.into_iter().chain([set, pair(&self.new_id(name), name, Some(value))]) {
            parent = document.copy_subtree(parent, part.root());
        }
        document
    }
}
