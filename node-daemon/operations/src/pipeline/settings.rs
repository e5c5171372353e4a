//! Turns boolean node attributes and cluster options on and off.

use cib_model::scalar::is_true;
use cib_model::{Document, Element};
use cluster_client::Lifetime;
use cluster_client::edit::Edit;
use cluster_client::edit::attribute::{Selector, Setting, missing_entry};
use policy_engine::status::{Node, NodeKind};

use super::{Error, Pipeline};

/// A change to the configuration, and to the transient attribute that would override it.
#[derive(Default)]
pub(crate) struct Change {
    pub edits: Vec<Edit>,
    /// The node and the name of the attribute to delete, and the effect of that on the CIB.
    transient: Option<(String, &'static str, Edit)>,
}

impl From<Vec<Edit>> for Change {
    fn from(edits: Vec<Edit>) -> Change {
        Change { edits, transient: None }
    }
}

impl Change {
    pub fn of_node(cib: &Document, node: &Node, name: &'static str, on: bool) -> Change {
        let permanent = Selector::of_node(&node.id, name);
        let entry = missing_entry(cib, &node.id).filter(|_| on && node.kind != NodeKind::Cluster);
        let edits = entry.into_iter().chain(switch(cib, &permanent, on)).collect();
        let status = Selector { section: "status".to_owned(), ..permanent };
        let transient =
            status.find(cib).first().map(|it| (node.name.clone(), name, status.unset(it)));
        Change { edits, transient }
    }

    pub fn of_cluster(cib: &Document, name: &str, on: bool) -> Change {
        let option = Selector {
            section: "crm_config".to_owned(),
            node_id: None,
            ..Selector::of_node("", name)
        };
        switch(cib, &option, on).into()
    }

    pub(super) fn preview(&self) -> Vec<Edit> {
        self.edits.iter().chain(self.transient.iter().map(|(.., edit)| edit)).cloned().collect()
    }

    pub(super) fn commit(&self, pipeline: &mut Pipeline<'_>) -> Result<(), Error> {
        pipeline.commit(&self.edits)?;
        if let Some((node, name, _)) = &self.transient {
            pipeline.cluster.delete_attribute(node, name, Lifetime::Transient)?;
            pipeline.has_changed = true;
            let id = pipeline.node(node)?.id;
            let selector =
                Selector { section: "status".to_owned(), ..Selector::of_node(&id, name) };
            pipeline.until(|now| {
                Ok(selector
                    .find(now.status.cib())
                    .first()
                    .map(|_| format!("the removal of {name} from {node}")))
            })?;
        }
        Ok(())
    }
}

/// A setting under a rule, such as a maintenance window, is policy and stays.
fn switch(cib: &Document, selector: &Selector, on: bool) -> Vec<Edit> {
    let mut found = selector.find(cib);
    found.retain(|it| {
        cib.get_by_id(&it.id)
            .and_then(Element::parent)
            .is_none_or(|set| set.child("rule").is_none())
    });
    let is_on = |it: &Setting| is_true(Some(&it.value));
    match on {
        true if !found.is_empty() && found.iter().all(is_on) => Vec::new(),
        true => selector.assign(&found, "true"),
        false => found.iter().filter(|it| is_on(it)).map(|it| selector.unset(it)).collect(),
    }
}
