//! Sets of name/value pairs.

use super::reader::Reader;
use super::rules::Rule;
use crate::document::Element;
use crate::elements;
use crate::scalar::Score;

/// A `cluster_property_set`, `instance_attributes`, `meta_attributes` or `utilization`.
#[derive(Clone, Debug, PartialEq)]
pub struct ValueSet<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element is an `id-ref` reference.
    pub id: &'d str,
    /// Id of the set that is used instead of this one.
    pub id_ref: Option<&'d str>,
    /// The set's precedence among sibling sets, highest first; `None` counts as 0.
    pub score: Option<Score>,
    /// The rule that must be satisfied for the set to apply.
    pub rule: Option<Rule<'d>>,
    /// The name/value pairs in document order.
    pub pairs: Vec<NameValue<'d>>,
}

/// A name with a value (`nvpair`).
#[derive(Clone, Debug, PartialEq)]
pub struct NameValue<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element is an `id-ref` reference.
    pub id: &'d str,
    /// Id of the pair that is used instead of this one.
    pub id_ref: Option<&'d str>,
    /// Name of the value. A reference may leave it out.
    pub name: Option<&'d str>,
    /// The value as written.
    pub value: Option<&'d str>,
}

impl<'d> ValueSet<'d> {
    pub(super) fn read(reader: &mut Reader, element: Element<'d>) -> ValueSet<'d> {
        let xml = elements::Block(element);
        let id_ref = xml.id_ref().text();
        let id = if id_ref.is_some() { "" } else { reader.id(element) };
        let rule = xml.rules().next().map(|rule| Rule::read(reader, *rule, 0));
        let score = reader.value(xml.score());
        let pairs = xml.pairs().map(|pair| NameValue::read(reader, *pair)).collect();
        ValueSet { element, id, id_ref, score, rule, pairs }
    }

    /// The sets of one kind among the children of `parent`.
    pub(super) fn read_all(
        reader: &mut Reader,
        parent: Element<'d>,
        name: &str,
    ) -> Vec<ValueSet<'d>> {
        parent.children_named(name).map(|set| ValueSet::read(reader, set)).collect()
    }

    /// The value of the first pair with this name. Rules are not evaluated, and references are not followed.
    pub fn get(&self, name: &str) -> Option<&'d str> {
        self.pairs.iter().find(|pair| pair.name == Some(name))?.value
    }
}

impl<'d> NameValue<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> NameValue<'d> {
        let xml = elements::Nvpair(element);
        let id_ref = xml.id_ref().text();
        let (id, name) = match id_ref {
            Some(_) => ("", xml.name().text()),
            None => (reader.id(element), Some(reader.required(xml.name()))),
        };
        NameValue { element, id, id_ref, name, value: xml.value().text() }
    }
}
