//! Incremental validation of a previously valid document after a patch.
//!
//! A changed attribute value can only violate the rules of its own element. Changes that can affect other elements
//! (ids, references, and added, removed or moved elements) trigger a full validation.

use super::check::Checker;
use super::finding::Finding;
use super::grammar::ElementRule;
use super::{sections, sorted, validate};
use crate::document::{Document, Element, Node};
use crate::patch::{self, Change, Patch};
use crate::schema_version::{Schema, SchemaSet};

/// Like [`validate`], for a document that was valid against `schema` before `patch` was applied. For most patches the
/// cost is proportional to the size of the patch, not of the document.
pub(crate) fn validate_patched(document: &Document, schema: Schema, patch: &Patch) -> Vec<Finding> {
    let mut checker = Checker::new(SchemaSet::only(schema), true);
    checker.itself(document.root(), &sections::CIB);
    for change in &patch.changes {
        match scope(document, change) {
            Scope::Free => {}
            Scope::Element(element, _) if element == document.root() => {}
            Scope::Element(element, rule) => checker.itself(element, rule),
            Scope::Whole => return validate(document, schema),
        }
    }
    sorted(checker)
}

/// What a change can have made wrong.
enum Scope<'d> {
    /// Nothing: there is no grammar at its place.
    Free,
    /// What this element is held against.
    Element(Element<'d>, &'static ElementRule),
    /// Anything: the whole document is checked.
    Whole,
}

fn scope<'d>(document: &'d Document, change: &Change) -> Scope<'d> {
    let Change::Modify { path, list, .. } = change else { return Scope::Whole };
    let found = patch::resolve(document, path, None).and_then(Node::as_element);
    let Some(element) = found else { return Scope::Whole };
    // Without an id the path may mean one of its siblings.
    if element.xml_id().is_none() && element != document.root() {
        return Scope::Whole;
    }
    let mut way: Vec<Element<'d>> = element.ancestors().collect();
    way.pop(); // the root
    let mut rule = &sections::CIB;
    for step in way.into_iter().rev() {
        match rule.all_children().find(|known| known.name == step.name()) {
            Some(known) if known.rule.open => return Scope::Free,
            Some(known) => rule = known.rule,
            None => return Scope::Whole,
        }
    }
    let matters_elsewhere = |name: &str| {
        let known = rule.all_attributes().find(|known| known.name == name);
        let (ids, references) =
            known.map_or((SchemaSet::EMPTY, SchemaSet::EMPTY), |known| known.value.identity());
        name == "validate-with" || !ids.is_empty() || !references.is_empty()
    };
    match list.iter().any(|change| matters_elsewhere(&change.name)) {
        true => Scope::Whole,
        false => Scope::Element(element, rule),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::patch::AttributeOrder;

    const CONFORMING: &str = "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='0' num_updates='0'>\
        <configuration><crm_config><cluster_property_set id='options'>\
        <nvpair id='o1' name='stonith-enabled' value='true'/></cluster_property_set></crm_config><nodes/>\
        <resources><group id='g'><primitive id='a' class='ocf' provider='heartbeat' type='Dummy'>\
        <meta_attributes id='m'><rule id='r' score='5'><expression id='e' attribute='x' operation='defined'/>\
        </rule><nvpair id='m1' name='priority' value='1'/></meta_attributes>\
        <operations><op id='op1' name='monitor' interval='10s'/></operations></primitive></group>\
        <primitive id='b' class='systemd' type='cron'/></resources>\
        <constraints><rsc_location id='l' rsc='a' node='n1' score='3'/>\
        <rsc_order id='o' first='a' then='b'/></constraints></configuration>\
        <status><node_state id='1'/></status></cib>";

    /// Every attribute there is takes each of these values, is removed, and gets a neighbour.
    #[test]
    fn it_finds_what_a_validation_of_the_whole_finds() {
        let before = Document::parse(CONFORMING).unwrap();
        let schema = Schema::V3_9;
        assert_eq!(validate(&before, schema), []);
        let values = [
            "",
            "a",
            "b",
            "l",
            "nobody",
            "1",
            "-5",
            "true",
            "INFINITY",
            "started",
            "pacemaker-1.0",
        ];
        let names = ["id", "rsc", "value", "class", "node", "score", "with-rsc", "nonsense"];
        let elements: Vec<_> = before.root().descendants().map(Element::id).collect();
        let (mut wrong, mut local) = (0, 0);
        for id in elements {
            let mut present: Vec<String> =
                before.element(id).attributes().map(|(name, _)| name.to_owned()).collect();
            present.extend(names.map(str::to_owned));
            for name in present {
                for value in values.iter().map(Some).chain([None]) {
                    let mut after = before.clone();
                    match value {
                        Some(value) => after.set_attribute(id, &name, value),
                        None => drop(after.remove_attribute(id, &name)),
                    }
                    let Some(patch) = Patch::between(&before, &after, AttributeOrder::Significant)
                    else {
                        continue;
                    };
                    let whole = validate(&after, schema);
                    assert_eq!(validate_patched(&after, schema, &patch), whole, "{name}={value:?}");
                    wrong += usize::from(!whole.is_empty());
                    let few = |change| !matches!(scope(&after, change), Scope::Whole);
                    local += usize::from(patch.changes.iter().all(few));
                }
            }
        }
        assert!(wrong > 500 && local > 500, "{wrong} {local}");
    }
}
