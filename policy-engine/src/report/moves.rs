//! Finds the location constraints that move and ban resources.

use cib_model::{DateTime, Document, Element};

/// An existing `cli-prefer-*` (move) or `cli-ban-*` (ban) location constraint in the configuration.
#[derive(Debug, Clone, Copy)]
pub struct Existing<'d> {
    pub id: &'d str,
    pub resource: &'d str,
    pub node: Option<&'d str>,
    pub is_ban: bool,
    element: Element<'d>,
}

impl<'d> Existing<'d> {
    fn read(element: Element<'d>) -> Option<Existing<'d>> {
        let (id, resource) = (element.xml_id()?, element.attribute("rsc")?);
        if id.strip_prefix("cli-prefer-") == Some(resource) {
            let by_rule =
                element.descendants().find(|e| e.attribute("attribute") == Some("#uname"));
            let node = element.attribute("node").or_else(|| by_rule?.attribute("value"));
            return Some(Existing { id, resource, node, is_ban: false, element });
        }
        let node = id.strip_prefix("cli-ban-")?.strip_prefix(resource)?.strip_prefix("-on-")?;
        Some(Existing { id, resource, node: Some(node), is_ban: true, element })
    }

    pub fn is_on(&self, node: &str) -> bool {
        self.node.is_some_and(|own| own.eq_ignore_ascii_case(node))
    }

    pub fn ends(&self) -> impl Iterator<Item = &'d str> {
        let dates = self.element.descendants().filter(|e| e.name() == "date_expression");
        dates.filter_map(|date| date.attribute("end"))
    }

    pub fn has_expired(&self, now: DateTime) -> bool {
        self.ends().any(|end| DateTime::parse(end, now).is_ok_and(|end| end.epoch() < now.epoch()))
    }
}

fn existing(cib: &Document) -> impl Iterator<Item = Existing<'_>> {
    let section = cib.root().child("configuration").and_then(|c| c.child("constraints"));
    section
        .into_iter()
        .flat_map(|all| all.children_named("rsc_location"))
        .filter_map(Existing::read)
}

/// Finds the move and ban constraints in the configuration, optionally only those of one resource or one node.
pub fn select<'d>(
    cib: &'d Document,
    resource: Option<&str>,
    node: Option<&str>,
) -> Vec<Existing<'d>> {
    existing(cib)
        .filter(|old| resource.is_none_or(|resource| old.resource == resource))
        .filter(|old| node.is_none_or(|node| old.is_on(node)))
        .collect()
}
