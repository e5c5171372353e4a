//! Merges data into existing objects.

use std::collections::BTreeMap;

use super::change::Place;
use super::error::{Failure, OperationError};
use super::section::{append_copy, find, matches, section_or_create};
use crate::document::{Document, Element, ElementId, NodeKind};
use crate::scalar::Score;

/// How data are merged.
pub(crate) struct Merge {
    /// Whether to create the object if it does not exist.
    pub create: bool,
    /// Compute values given as `name++` and `name+=score`.
    pub compute: bool,
}

/// Merges data into the object with the same id.
pub(super) fn modify(
    document: &mut Document,
    place: Place<'_>,
    data: &Document,
    merge: &Merge,
) -> Result<(), Failure> {
    let data = place.narrow(data)?;
    let section = match place {
        Place::XPath { expression, multiple } => {
            return Ok(modify_matches(document, expression, multiple, data, merge)?);
        }
        Place::Section(section) => section_or_create(document, section)?,
    };
    let target = find(document.element(section), data.name(), data.xml_id()).map(Element::id);
    match target {
        Some(target) => merge.onto(document, target, data),
        None if merge.create => {
            append_copy(document, section, data);
        }
        None => {
            let about = [Some(data.name()), data.xml_id()].into_iter().flatten();
            let about = Some(about.collect::<Vec<_>>().join(" "));
            return Err(Failure { error: OperationError::NotFound, about, output: None });
        }
    }
    Ok(())
}

fn modify_matches(
    document: &mut Document,
    expression: &str,
    multiple: bool,
    data: Element<'_>,
    merge: &Merge,
) -> Result<(), OperationError> {
    let mut result = Err(OperationError::NotFound);
    for start in matches(document, expression, true)? {
        let target = find(document.element(start), data.name(), data.xml_id()).map(Element::id);
        let Some(target) = target else { continue };
        merge.onto(document, target, data);
        result = Ok(());
        if !multiple {
            break;
        }
    }
    result
}

/// Above this number of children, an index is built to find them.
const MANY_CHILDREN: usize = 32;

impl Merge {
    /// Copies attributes and children of `data` onto `target`. Nothing is removed.
    fn onto(&self, document: &mut Document, target: ElementId, data: Element<'_>) {
        self.onto_noting(document, target, data, &mut |_| {});
    }

    /// The same; `note` sees each element that was there before it is changed.
    pub(crate) fn onto_noting(
        &self,
        document: &mut Document,
        target: ElementId,
        data: Element<'_>,
        note: &mut dyn FnMut(Element<'_>),
    ) {
        for (name, value) in data.attributes().filter(|(name, _)| *name != "replace") {
            let old = document.element(target).attribute(name);
            let change = old.filter(|_| self.compute).and_then(|old| computed(name, old, value));
            let value = change.as_deref().unwrap_or(value);
            if old != Some(value) {
                note(document.element(target));
                document.set_attribute(target, name, value);
            }
        }
        let has_many = |parent: Element<'_>| parent.children().nth(MANY_CHILDREN).is_some();
        let (mut index, many_sought) = (None, has_many(data));
        for node in data.child_nodes() {
            let Some(child) = node.as_element() else {
                if node.kind() == NodeKind::Comment {
                    note(document.element(target));
                    self.comment(document, target, node.text());
                }
                continue;
            };
            if index.is_none() && many_sought && has_many(document.element(target)) {
                index = Some(Index::of(document.element(target)));
            }
            let counterpart = match &index {
                Some(index) => index.find(child),
                None => counterpart(document.element(target), child),
            };
            match counterpart {
                Some(counterpart) => self.onto_noting(document, counterpart, child, note),
                None => {
                    note(document.element(target));
                    let added = document.append_element(target, child.name());
                    self.onto(document, added, child);
                    if let Some(index) = &mut index {
                        index.add(document.element(added));
                    }
                }
            }
        }
    }

    fn comment(&self, document: &mut Document, target: ElementId, text: &str) {
        let known = document
            .element(target)
            .child_nodes()
            .any(|node| node.kind() == NodeKind::Comment && node.text() == text);
        if !known {
            document.append_comment(target, text);
        }
    }
}

/// The child of `target` that corresponds to `data`: the one with the same name and id (or
/// `id-ref`), or only the same name if the data have neither.
fn counterpart(target: Element<'_>, data: Element<'_>) -> Option<ElementId> {
    let mut children = target.children_named(data.name());
    let found = match (data.xml_id(), data.attribute("id-ref")) {
        (Some(id), _) => children.find(|child| child.xml_id() == Some(id)),
        (None, Some(id)) => children.find(|child| child.attribute("id-ref") == Some(id)),
        (None, None) => children.next(),
    };
    found.map(Element::id)
}

/// The same for parents with many children.
struct Index(BTreeMap<(String, Key), ElementId>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Id(String),
    IdRef(String),
    First,
}

impl Index {
    fn of(target: Element<'_>) -> Index {
        let mut index = Index(BTreeMap::new());
        target.children().for_each(|child| index.add(child));
        index
    }

    fn add(&mut self, child: Element<'_>) {
        let keys = [
            child.xml_id().map(|id| Key::Id(id.to_owned())),
            child.attribute("id-ref").map(|id| Key::IdRef(id.to_owned())),
            Some(Key::First),
        ];
        for key in keys.into_iter().flatten() {
            self.0.entry((child.name().to_owned(), key)).or_insert(child.id());
        }
    }

    fn find(&self, data: Element<'_>) -> Option<ElementId> {
        let key = match (data.xml_id(), data.attribute("id-ref")) {
            (Some(id), _) => Key::Id(id.to_owned()),
            (None, Some(id)) => Key::IdRef(id.to_owned()),
            (None, None) => Key::First,
        };
        self.0.get(&(data.name().to_owned(), key)).copied()
    }
}

/// The new value of attribute `name` if it is given as a change of the old one: `name++`,
/// `name+=score`.
fn computed(name: &str, old: &str, value: &str) -> Option<String> {
    let change = value.strip_prefix(name)?;
    let amount = if change == "++" {
        Score::new(1)
    } else {
        Score::parse(change.strip_prefix("+=")?).unwrap_or(Score::ZERO)
    };
    let old = Score::parse(old).unwrap_or(Score::ZERO);
    Some((old + amount).value().to_string())
}
