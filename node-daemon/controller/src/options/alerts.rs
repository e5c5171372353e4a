//! Parses the `alerts` section of the configuration.

use cib_model::document::References;
use cib_model::nvpair::{Blocks, NameValues};
use cib_model::rule::{NextChange, RuleInput};
use cib_model::scalar::{parse_boolean, parse_interval_ms};
use cib_model::{DateTime, Element, elements};

/// The default timestamp format.
pub const TIMESTAMP_FORMAT: &str = "%H:%M:%S.%06N";

/// The kind of event that triggers an alert.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A node joined or left the cluster.
    Node,
    /// A fencing operation completed.
    Fencing,
    /// A resource action completed.
    Resource,
    /// A node attribute changed.
    Attribute,
}

impl Kind {
    pub const fn name(self) -> &'static str {
        match self {
            Kind::Node => "node",
            Kind::Fencing => "fencing",
            Kind::Resource => "resource",
            Kind::Attribute => "attribute",
        }
    }
}

/// One alert agent with one recipient.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alert {
    pub(crate) id: String,
    pub(crate) path: String,
    pub(crate) recipient: Option<String>,
    pub(crate) timeout_ms: u64,
    pub(crate) kinds: [bool; 4],
    has_select: bool,
    /// The meta attribute `summary`.
    summary: Option<bool>,
    /// The attributes it is told of; all if none is named.
    pub(crate) attributes: Vec<String>,
    pub(crate) timestamp_format: String,
    pub(crate) environment: Vec<(String, String)>,
}

/// Parses the alerts in a `configuration` element. Returns them in execution order, which is the reverse of their order
/// in the XML.
pub fn read(configuration: Element<'_>, now: DateTime) -> Vec<Alert> {
    let references = References::new(configuration.document());
    let mut alerts = Vec::new();
    let section = configuration.child("alerts");
    for element in section.into_iter().flat_map(|section| section.children_named("alert")) {
        let (Some(id), Some(path)) = (element.xml_id(), elements::Alert(element).path().text())
        else {
            continue;
        };
        let select = element.child("select").filter(|select| !select.is_empty());
        let selected = |name: &str| select.and_then(|select| select.child(name));
        let names = ["select_nodes", "select_fencing", "select_resources", "select_attributes"];
        let kinds = names.map(|name| match select {
            Some(_) => selected(name).is_some(),
            None => name != "select_attributes",
        });
        let attributes = selected("select_attributes").into_iter();
        let attributes = attributes.flat_map(|selected| selected.children_named("attribute"));
        let attributes =
            attributes.filter_map(|a| elements::AlertAttribute(a).name().text().map(str::to_owned));
        let base = Alert {
            id: id.to_owned(),
            path: path.to_owned(),
            recipient: None,
            timeout_ms: 30_000,
            kinds,
            has_select: select.is_some(),
            summary: None,
            attributes: attributes.collect(),
            timestamp_format: TIMESTAMP_FORMAT.to_owned(),
            environment: Vec::new(),
        };
        let Some(base) = base.with(element, &references, now) else { continue };
        let before = alerts.len();
        for recipient in element.children_named("recipient") {
            let mut alert = base.clone();
            alert.recipient = elements::Recipient(recipient).value().text().map(str::to_owned);
            alerts.extend(alert.with(recipient, &references, now));
        }
        if alerts.len() == before && element.child("recipient").is_none() {
            alerts.push(base);
        }
    }
    alerts.reverse();
    alerts
}

impl Alert {
    pub(crate) fn receiver(&self) -> crate::alerts::Receiver {
        (self.id.clone(), self.recipient.clone().unwrap_or_default())
    }

    /// Other agents do not know that kind, so they get it only on request.
    pub(crate) fn has_summaries(&self, self_healing: bool) -> bool {
        let directory = std::path::Path::new(&self.path).parent();
        let is_ours = directory.is_some_and(|directory| directory.ends_with("understudy/alerts"));
        self.summary.unwrap_or(self_healing && is_ours)
    }

    /// Whether it gets each result of a failing resource only once. Retries would flood it.
    pub(crate) fn folds_repeats(&self, self_healing: bool) -> bool {
        self.summary.unwrap_or(self_healing)
    }

    /// An alert that asks for summaries gets only the events that it selects.
    pub(crate) fn gets(&self, kind: Kind) -> bool {
        self.kinds[kind as usize] && (self.has_select || self.summary != Some(true))
    }

    /// With the attributes of an `alert` or a `recipient`; nothing if they disable it.
    fn with(
        mut self,
        element: Element<'_>,
        references: &References<'_>,
        now: DateTime,
    ) -> Option<Alert> {
        // Both borrow from the same document, whatever their lifetimes are called here.
        let document = element.document();
        let references = if std::ptr::eq(references.document(), document) {
            References::new(document)
        } else {
            return None;
        };
        let values = |block| {
            let mut values = NameValues::default();
            Blocks::read(element, block, None, &references, now).fill(
                &RuleInput::at(now),
                &mut values,
                &mut NextChange::default(),
            );
            values
        };
        let meta = values("meta_attributes");
        if meta.get("enabled").and_then(parse_boolean) == Some(false) {
            return None;
        }
        if let Some(millis) = meta.get("timeout").and_then(|text| parse_interval_ms(text).ok()) {
            self.timeout_ms = millis;
        }
        self.summary = meta.get("summary").and_then(parse_boolean).or(self.summary);
        if let Some(format) = meta.get("timestamp-format") {
            format.clone_into(&mut self.timestamp_format);
        }
        for (name, value) in values("instance_attributes").iter() {
            self.environment.retain(|(known, _)| known != name);
            self.environment.push((name.to_owned(), value.to_owned()));
        }
        Some(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_model::Document;

    #[test]
    fn alerts_select_what_they_are_told_of() {
        let kinds = |select: &str| {
            let text = format!(
                "<configuration><alerts><alert id='a' path='/a'>{select}</alert></alerts>\
                 </configuration>"
            );
            let document = Document::parse(&text).unwrap();
            let read = read(document.root(), DateTime::from_epoch(0, 0));
            (read[0].kinds, read[0].attributes.join(" "))
        };
        let usual = ([true, true, true, false], String::new());
        assert_eq!(kinds(""), usual);
        assert_eq!(kinds("<select/>"), usual);
        assert_eq!(
            kinds("<select><select_attributes/></select>"),
            ([false, false, false, true], String::new())
        );
        let some = "<select><select_nodes/><select_attributes><attribute id='x' name='a'/>\
                    <attribute id='y' name='b'/></select_attributes></select>";
        assert_eq!(kinds(some), ([true, false, false, true], "a b".to_owned()));
    }
}
