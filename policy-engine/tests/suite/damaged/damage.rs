//! Changes that make a document one that nobody would write.

use cib_model::{Document, Element, ElementId};
use proptest::prelude::*;

/// One change. Numbers count elements or attributes in document order, beginning anew at the end.
#[derive(Debug, Clone)]
pub enum Damage {
    /// An element is gone, with all in it.
    Remove(usize),
    /// An element is there twice.
    Double(usize),
    /// What is in an element is gone.
    Empty(usize),
    /// An element stands in another one too.
    Copy { what: usize, to: usize },
    /// An element stands many levels deep in others like its parent.
    Bury { what: usize, levels: usize },
    /// An attribute is gone.
    Forget(usize),
    /// An attribute has an odd value.
    Set { attribute: usize, value: &'static str },
    /// An attribute has the value of another one: references lead to something else, or in circles.
    Confuse { attribute: usize, with: usize },
    /// An attribute has a very long value.
    Stretch { attribute: usize, times: usize },
}

/// Values at the edge of what is meant.
const ODD: [&str; 30] = [
    "",
    " ",
    "0",
    "1",
    "-1",
    "7",
    "true",
    "false",
    "+INFINITY",
    "-INFINITY",
    "2147483647",
    "2147483648",
    "-2147483648",
    "4294967295",
    "18446744073709551616",
    "0.5",
    "1e9",
    "PT0S",
    "P99999999Y",
    "2026-02-30",
    ":",
    ":0",
    "a:b:7",
    "_",
    "x_start_0",
    "%9",
    "(",
    "255.255.255.254",
    "Promoted",
    "größe\u{1f980}",
];

/// Up to a few changes.
pub fn damages() -> impl Strategy<Value = Vec<Damage>> {
    let any = || any::<usize>();
    let one = prop_oneof![
        3 => any().prop_map(Damage::Remove),
        2 => any().prop_map(Damage::Double),
        1 => any().prop_map(Damage::Empty),
        2 => (any(), any()).prop_map(|(what, to)| Damage::Copy { what, to }),
        1 => (any(), 1..200usize).prop_map(|(what, levels)| Damage::Bury { what, levels }),
        2 => any().prop_map(Damage::Forget),
        6 => (any(), 0..ODD.len())
            .prop_map(|(attribute, i)| Damage::Set { attribute, value: ODD[i] }),
        4 => (any(), any()).prop_map(|(attribute, with)| Damage::Confuse { attribute, with }),
        1 => (any(), 1..5_000usize)
            .prop_map(|(attribute, times)| Damage::Stretch { attribute, times }),
    ];
    proptest::collection::vec(one, 1..6)
}

/// Elements below the root, in document order.
fn elements(document: &Document) -> Vec<Element<'_>> {
    document.root().descendants().filter(|e| e.id() != document.root_id()).collect()
}

fn pick(document: &Document, i: usize) -> Option<Element<'_>> {
    let elements = elements(document);
    elements.get(i.checked_rem(elements.len())?).copied()
}

/// An attribute: whose, its name, its value.
fn attribute(document: &Document, i: usize) -> Option<(ElementId, String, String)> {
    let elements = elements(document);
    let all = elements
        .iter()
        .flat_map(|e| e.attributes().map(|(name, value)| (e.id(), name.to_owned(), value)));
    let all: Vec<_> = all.collect();
    let (element, name, value) = all.get(i.checked_rem(all.len())?)?;
    Some((*element, name.clone(), (*value).to_owned()))
}

/// Changes a document; nothing happens if it has no element left to be changed.
pub fn apply(document: &mut Document, damage: &Damage) -> Option<()> {
    match damage {
        Damage::Remove(i) => {
            let node = pick(document, *i)?.as_node().id();
            document.remove(node);
        }
        Damage::Double(i) => {
            let element = pick(document, *i)?;
            let (parent, id) = (element.parent()?.id(), element.id());
            document.duplicate(parent, id);
        }
        Damage::Empty(i) => {
            let id = pick(document, *i)?.id();
            document.remove_children(id);
        }
        Damage::Copy { what, to } => {
            let (what, to) = (pick(document, *what)?.id(), pick(document, *to)?.id());
            document.duplicate(to, what);
        }
        Damage::Bury { what, levels } => {
            let element = pick(document, *what)?;
            let (id, mut parent) = (element.id(), element.parent()?.id());
            let name = element.parent()?.name().to_owned();
            for level in 0..*levels {
                parent = document.append_element(parent, &name);
                document.set_attribute(parent, "id", &format!("level-{level}"));
            }
            document.duplicate(parent, id);
        }
        Damage::Forget(i) => {
            let (element, name, _) = attribute(document, *i)?;
            document.remove_attribute(element, &name);
        }
        Damage::Set { attribute: i, value } => {
            let (element, name, _) = attribute(document, *i)?;
            document.set_attribute(element, &name, value);
        }
        Damage::Confuse { attribute: i, with } => {
            let (element, name, _) = attribute(document, *i)?;
            let (_, _, value) = attribute(document, *with)?;
            document.set_attribute(element, &name, &value);
        }
        Damage::Stretch { attribute: i, times } => {
            let (element, name, value) = attribute(document, *i)?;
            document.set_attribute(element, &name, &value.repeat(*times));
        }
    }
    Some(())
}
