//! Changes settings through the editor, and removes the transient attribute that would override a node's.

use cib_model::Document;
use cib_model::settings::hold::Holder;
use cib_model::settings::{EditError, Editor, Scope, Settings};
use cluster_client::Lifetime;
use cluster_client::edit::{self, Edit};
use cluster_policy::health::ROLL_RECORD;

use super::{Error, Pipeline};

/// Removes the roll's hold from a node, and returns whether it had one.
pub fn release_from_roll(editor: &mut Editor, node: &str) -> bool {
    editor.release(Holder::Roll, |set| {
        let name = set.parent().and_then(|entry| entry.attribute("uname"));
        name.is_some_and(|name| name.eq_ignore_ascii_case(node))
    })
}

fn has_no_roll(cib: &Document) -> bool {
    let record = Settings::unconditional(cib).options().get(ROLL_RECORD);
    record.is_none_or(|json| json.trim() == "null")
}

#[derive(Default)]
pub struct Change {
    pub edits: Vec<Edit>,
    /// The node and the name of the attribute to delete.
    transient: Option<(String, &'static str)>,
}

impl From<Vec<Edit>> for Change {
    fn from(edits: Vec<Edit>) -> Change {
        Change { edits, transient: None }
    }
}

/// Turns a boolean setting on or off.
pub fn switch(
    editor: &mut Editor,
    scope: Scope<'_>,
    name: &str,
    on: bool,
) -> Result<(), EditError> {
    // The administrator's spelling stays.
    let own = editor.own_value(scope, name).filter(|value| cib_model::scalar::is_true(Some(value)));
    let value = own.unwrap_or("true").to_owned();
    if on { editor.set(scope, name, &value) } else { editor.reset(scope, name, "false") }
}

fn has_transient(cib: &Document, node: &str, name: &str) -> bool {
    Editor::unconditional(cib).forget_transient(node, name)
}

impl Change {
    pub fn of_node(
        cib: &Document,
        node: &str,
        name: &'static str,
        on: bool,
    ) -> Result<Change, Error> {
        let edits = edit::settings(cib, |editor| {
            // The record of a roll may have been discarded, or removed by a release that knows no holds.
            if name == "standby" && has_no_roll(cib) {
                release_from_roll(editor, node);
            }
            switch(editor, Scope::Node(node), name, on)
        })?;
        Ok(Change {
            edits,
            transient: has_transient(cib, node, name).then(|| (node.to_owned(), name)),
        })
    }

    pub fn applied_to(&self, cib: &Document) -> Result<Document, Error> {
        let cib = edit::applied(cib, &self.edits)?;
        let Some((node, name)) = &self.transient else { return Ok(cib) };
        let mut editor = Editor::unconditional(&cib);
        editor.forget_transient(node, name);
        Ok(editor.into_cib())
    }

    /// Whether it would change this CIB.
    pub fn has_effect_on(&self, cib: &Document) -> bool {
        self.transient.is_some() || !self.edits.is_empty() && self.is_undone_in(cib)
    }

    /// Whether the committed change would have an effect on this later CIB again.
    pub(super) fn is_undone_in(&self, cib: &Document) -> bool {
        let text =
            |cib: &Document| cib.root().child("configuration").map(|part| part.to_xml_compact());
        edit::applied(cib, &self.edits).map_or(true, |again| text(&again) != text(cib))
    }

    pub(super) fn commit(&self, pipeline: &mut Pipeline<'_>) -> Result<(), Error> {
        pipeline.commit_planned(&self.edits)?;
        if let Some((node, name)) = &self.transient {
            pipeline.cluster.delete_attribute(node, name, Lifetime::Transient)?;
            pipeline.has_changed = true;
            pipeline.until(|now| {
                let is_left = has_transient(now.status.cib(), node, name);
                Ok(is_left.then(|| format!("the removal of {name} from {node}")))
            })?;
        }
        Ok(())
    }
}
