//! The `alerts` section.

use super::reader::Reader;
use super::sets::ValueSet;
use crate::document::Element;
use crate::elements;

/// A program that is run at events in the cluster (`alert`).
#[derive(Clone, Debug, PartialEq)]
pub struct Alert<'d> {
    /// The element that it was read from.
    pub element: Element<'d>,
    /// `id`; empty if the element has none.
    pub id: &'d str,
    /// The program to run.
    pub path: &'d str,
    /// Text for people.
    pub description: Option<&'d str>,
    /// Meta-attributes: options of the alert for the cluster, such as `timeout`.
    pub meta: Vec<ValueSet<'d>>,
    /// What the program finds in its environment.
    pub parameters: Vec<ValueSet<'d>>,
    /// What it is told of; absent means everything but attributes.
    pub selection: Option<AlertSelection<'d>>,
    /// Who is told, each by a run of its own.
    pub recipients: Vec<Recipient<'d>>,
}

/// One receiver of an alert (`recipient`).
#[derive(Clone, Debug, PartialEq)]
pub struct Recipient<'d> {
    /// The element that it was read from.
    pub element: Element<'d>,
    /// `id`; empty if the element has none.
    pub id: &'d str,
    /// What the program makes of it: an address, a file.
    pub value: &'d str,
    /// Text for people.
    pub description: Option<&'d str>,
    /// Options that come before those of the alert.
    pub meta: Vec<ValueSet<'d>>,
    /// Environment that comes before that of the alert.
    pub parameters: Vec<ValueSet<'d>>,
}

/// The `select` of an alert.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AlertSelection<'d> {
    /// The program is told when a node is fenced (`select_fencing`).
    pub fencing: bool,
    /// The program is told when nodes join or leave (`select_nodes`).
    pub nodes: bool,
    /// The program is told the results of resource actions (`select_resources`).
    pub resources: bool,
    /// Node attributes: these, or all when the list is empty.
    pub attributes: Option<Vec<&'d str>>,
}

impl<'d> Alert<'d> {
    pub(super) fn read(reader: &mut Reader, element: Element<'d>) -> Alert<'d> {
        let xml = elements::Alert(element);
        Alert {
            element,
            id: reader.id(element),
            path: reader.required(xml.path()),
            description: xml.description().text(),
            meta: ValueSet::read_all(reader, element, "meta_attributes"),
            parameters: ValueSet::read_all(reader, element, "instance_attributes"),
            selection: element.child("select").map(|select| AlertSelection::read(reader, select)),
            recipients: xml
                .recipients()
                .map(|recipient| Recipient::read(reader, *recipient))
                .collect(),
        }
    }
}

impl<'d> Recipient<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Recipient<'d> {
        let xml = elements::Recipient(element);
        Recipient {
            element,
            id: reader.id(element),
            value: reader.required(xml.value()),
            description: xml.description().text(),
            meta: ValueSet::read_all(reader, element, "meta_attributes"),
            parameters: ValueSet::read_all(reader, element, "instance_attributes"),
        }
    }
}

impl<'d> AlertSelection<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> AlertSelection<'d> {
        let attributes = element.child("select_attributes").map(|select| {
            let selected = select.children_named("attribute").map(elements::AlertAttribute);
            selected.map(|one| reader.required(one.name())).collect()
        });
        AlertSelection {
            fencing: element.child("select_fencing").is_some(),
            nodes: element.child("select_nodes").is_some(),
            resources: element.child("select_resources").is_some(),
            attributes,
        }
    }
}
