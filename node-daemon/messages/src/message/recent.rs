//! Recently changed attributes that may not have reached the CIB yet.
//!
//! An agent sets its promotion score before it exits, so all attribute managers know the score before any CIB has the
//! agent's result; the score itself reaches the CIB later. Before it runs the scheduler, the DC asks its attribute
//! manager for such values and waits for the missing ones.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::Document;

use crate::{AttributeValue, AttributesRequest, SharedDocument};

/// How long a changed node attribute may take to reach the CIB. The DC waits at most this long for it before running
/// the scheduler.
pub const WRITTEN_WITHIN: Duration = Duration::from_millis(500);

/// The task of the question. It is answered with the values of each attribute, and then with `Accepted`.
const TASK: &str = "recent";

/// A request to the local attribute manager for the recently changed attributes.
pub fn question(token: u64) -> AttributesRequest {
    let mut message = Document::new("attrd");
    message.set_attribute(message.root_id(), "task", TASK);
    AttributesRequest { token, message: SharedDocument::new(message) }
}

/// Whether a request to the attribute manager is the query for recently changed attributes that [`question`] creates.
pub fn is_question(message: &Document) -> bool {
    message.root().attribute("task") == Some(TASK)
}

/// The recently changed node attribute values that the DC has received from its attribute manager, by attribute name.
#[derive(Debug, Default)]
pub struct Recent(BTreeMap<String, Vec<AttributeValue>>);

impl Recent {
    /// Adds the values of one attribute.
    pub fn add(&mut self, name: String, values: Vec<AttributeValue>) {
        self.0.insert(name, values);
    }

    /// Whether `cib` already contains all the recently changed attribute values. Values of nodes that have no
    /// `node_state` in `cib` are ignored.
    pub fn are_in(&self, cib: &Document) -> bool {
        if self.0.is_empty() {
            return true;
        }
        let mut written: BTreeMap<&str, BTreeMap<&str, &str>> = BTreeMap::new();
        let states = cib.root().child("status").into_iter();
        for state in states.flat_map(|status| status.children_named("node_state")) {
            let Some(node) = state.attribute("uname") else { continue };
            let known = written.entry(node).or_default();
            let transient = state.child("transient_attributes").into_iter();
            let pairs = transient.flat_map(|set| set.descendants());
            for pair in pairs.filter(|element| element.name() == "nvpair") {
                if let (Some(name), Some(value)) = (pair.attribute("name"), pair.attribute("value"))
                {
                    known.insert(name, value);
                }
            }
        }
        self.0.iter().all(|(name, values)| {
            values.iter().all(|value| {
                let known = written.get(value.node.as_str());
                known
                    .is_none_or(|known| known.get(name.as_str()).copied() == value.value.as_deref())
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cib_lacks_what_it_has_otherwise_or_not_or_still() {
        let cib = Document::parse(
            "<cib><status><node_state id='1' uname='n1'><transient_attributes id='1'>\
             <instance_attributes id='s'><nvpair id='p' name='master-db' value='10'/></instance_attributes>\
             </transient_attributes></node_state><node_state id='2' uname='n2'/></status></cib>",
        )
        .unwrap();
        let has = |name: &str, node: &str, value: Option<&str>| {
            let mut recent = Recent::default();
            let value = AttributeValue { node: node.to_owned(), value: value.map(str::to_owned) };
            recent.add(name.to_owned(), vec![value]);
            recent.are_in(&cib)
        };
        assert!(Recent::default().are_in(&cib));
        assert!(has("master-db", "n1", Some("10")));
        assert!(!has("master-db", "n1", Some("5")));
        assert!(!has("master-db", "n1", None));
        assert!(!has("master-db", "n2", Some("10")));
        assert!(has("master-db", "n2", None));
        assert!(has("master-db", "unknown", Some("10")));
    }
}
