//! The sets of cluster options in which `apply` keeps its records. A pair's name starts with the id of its set.

use std::fmt::Display;

use super::parts::OPTION_SET;
use crate::{Document, Element};

pub(super) fn find_in<'d>(configuration: Element<'d>, id: &str) -> Option<Element<'d>> {
    configuration.child("crm_config")?.children().find(|set| set.xml_id() == Some(id))
}

pub(super) fn find<'d>(cib: &'d Document, id: &str) -> Option<Element<'d>> {
    find_in(cib.root().child("configuration")?, id)
}

pub(super) fn value<'d>(set: Element<'d>, name: &str) -> Option<&'d str> {
    let name = format!("{}-{name}", set.xml_id()?);
    set.children().find(|pair| pair.attribute("name") == Some(&name))?.attribute("value")
}

pub(super) fn remove(cib: &mut Document, id: &str) {
    if let Some(set) = find(cib, id).map(Element::id) {
        cib.remove(set);
    }
}

pub(super) fn new(id: &str, pairs: impl IntoIterator<Item = (impl Display, String)>) -> Document {
    let mut set = Document::new(OPTION_SET);
    set.set_attribute(set.root_id(), "id", id);
    for (name, value) in pairs {
        let (pair, name) = (set.append_element(set.root_id(), "nvpair"), format!("{id}-{name}"));
        for (attribute, text) in [("id", &name), ("name", &name), ("value", &value)] {
            set.set_attribute(pair, attribute, text);
        }
    }
    set
}

pub(super) fn write(
    cib: &mut Document,
    id: &str,
    pairs: impl IntoIterator<Item = (impl Display, String)>,
) {
    let section = cib.root().child("configuration").and_then(|it| it.child("crm_config"));
    if let Some(section) = section.map(Element::id) {
        cib.copy_subtree(section, new(id, pairs).root());
    }
}
