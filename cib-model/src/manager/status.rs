//! Results of operations and node attributes, which are most of a cluster's changes.
//!
//! They are merged into a `node_state` that is there, which cannot fail. So they need no copy of the CIB to go back to.

use super::message::{CibUpdate, Scope};
use crate::document::{Document, Element, ElementId};
use crate::operation::Merge;
use crate::patch::{Growth, Patch, bump};

/// What is merged, how, and into which `node_state`.
pub(super) struct StatusMerges<'u>(Vec<(Element<'u>, Merge, ElementId)>);

impl<'u> StatusMerges<'u> {
    /// None unless all updates are of this kind.
    pub fn of(cib: &Document, updates: &'u [CibUpdate]) -> Option<StatusMerges<'u>> {
        let status = cib.root().child("status")?;
        let merge = |update: &'u CibUpdate| match update {
            CibUpdate::Modify { scope: Scope::Section(section), content, create, scores }
                if section == "status" && content.root().name() == "node_state" =>
            {
                let data = content.root();
                let state = status
                    .children_named("node_state")
                    .find(|state| state.xml_id() == data.xml_id())?;
                Some((data, Merge { create: *create, compute: *scores }, state.id()))
            }
            _ => None,
        };
        updates.iter().map(merge).collect::<Option<_>>().map(StatusMerges)
    }

    /// Makes them and raises the version. None if they change nothing.
    pub fn make(self, cib: &mut Document) -> Option<Patch> {
        self.merge(cib).record(cib)
    }

    /// The same without the patch, which costs more than the change. False if they change nothing.
    pub fn make_unrecorded(self, cib: &mut Document) -> bool {
        let has_changed = self.merge(cib).has_changed(cib);
        if has_changed {
            bump(cib, false);
        }
        has_changed
    }

    fn merge(self, cib: &mut Document) -> Growth {
        let mut growth = Growth::default();
        for (data, merge, state) in self.0 {
            merge.onto_noting(cib, state, data, &mut |element| growth.note(element));
        }
        growth
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manager::update;

    #[test]
    fn document_and_patch_are_those_of_a_change_of_a_copy() {
        let cib = "<cib admin_epoch='0' epoch='1' num_updates='7'><configuration/><status>\
            <node_state id='1' a='1'><!--c--><lrm><r id='x' v='1'/><r id='y'><op id='o'/></r></lrm></node_state>\
            <node_state id='2'/></status></cib>";
        let cib = Document::parse(cib).unwrap();
        let updates = [
            "<node_state id='1' a='1'/>",
            "<node_state id='1' a='2'/>",
            "<node_state b='2' id='1' a='2'><!--c--><!--d--></node_state>",
            "<node_state id='1'><lrm><r id='z'/><r id='y'><op id='p'/></r><r id='x' v='v++'/></lrm></node_state>",
            "<node_state id='1'><lrm><r id='z' v='1'><op id='o'/></r><r v='1'/></lrm></node_state>",
            "<node_state id='2'><lrm><r id='x'/><r id='x' v='2'/></lrm></node_state>",
        ]
        .map(|xml| CibUpdate::Modify {
            scope: Scope::Section("status".into()),
            content: Document::parse(xml).unwrap().into(),
            create: true,
            scores: true,
        });
        let text = |patch: Option<Patch>| patch.map(|patch| patch.to_document().to_xml());
        for first in &updates {
            for second in &updates {
                let both = [first.clone(), second.clone()];
                let (mut copy, mut in_place) = (cib.clone(), cib.clone());
                for change in &both {
                    update::apply(&mut copy, change).unwrap();
                }
                let patch = StatusMerges::of(&cib, &both).unwrap().make(&mut in_place);
                assert_eq!(text(patch), text(crate::patch::record(&cib, &mut copy)));
                assert_eq!(in_place, copy);
                let mut unrecorded = cib.clone();
                StatusMerges::of(&cib, &both).unwrap().make_unrecorded(&mut unrecorded);
                assert_eq!(unrecorded, copy);
            }
        }
    }
}
