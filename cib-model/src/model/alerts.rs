//! The `alerts` section.

use super::reader::Reader;
use super::sets::ValueSet;
use crate::document::Element;
use crate::elements;

/// An alert agent, which is run on cluster events (`alert`).
#[derive(Clone, Debug, PartialEq)]
pub struct Alert<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// The path of the alert agent's executable.
    pub path: &'d str,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// Meta-attributes: options of the alert for the cluster, such as `timeout`.
    pub meta: Vec<ValueSet<'d>>,
    /// Instance attributes, which are passed to the alert agent as environment variables.
    pub parameters: Vec<ValueSet<'d>>,
    /// The event types to report; `None` means all except attribute changes.
    pub selection: Option<AlertSelection<'d>>,
    /// The recipients. The alert agent runs once for each.
    pub recipients: Vec<Recipient<'d>>,
}

/// One receiver of an alert (`recipient`).
#[derive(Clone, Debug, PartialEq)]
pub struct Recipient<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// The recipient as passed to the alert agent, such as an email address or a file name.
    pub value: &'d str,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// Meta-attributes for this recipient, which override those of the alert.
    pub meta: Vec<ValueSet<'d>>,
    /// Instance attributes for this recipient, which override those of the alert.
    pub parameters: Vec<ValueSet<'d>>,
}

/// The `select` element of an alert: the event types to report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AlertSelection<'d> {
    /// Whether to report fencing events (`select_fencing`).
    pub fencing: bool,
    /// Whether to report nodes joining and leaving (`select_nodes`).
    pub nodes: bool,
    /// Whether to report the results of resource actions (`select_resources`).
    pub resources: bool,
    /// The node attributes whose changes are reported. An empty list means all attributes; `None` means none.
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
