//! Finds the secrets in a CIB.

use std::collections::BTreeSet;

use cib_text::secret::{find, private_names};

use crate::{Document, Element};

/// Recognises secrets. The default knows only those that every cluster has in common.
#[derive(Debug, Clone, Default)]
pub struct Secrets {
    /// Further names of secret settings, and ids of secret recipients. A name counts in every resource, because
    /// templates, groups and references share parameters.
    pub names: BTreeSet<String>,
}

impl Secrets {
    /// Also recognises the parameters that the CIB's operation history lists as private.
    pub fn of(cib: &Document) -> Secrets {
        let lists = cib.elements().filter_map(|entry| entry.attribute("op-secure-params"));
        Secrets { names: lists.flat_map(private_names).map(str::to_owned).collect() }
    }

    /// Whether an attribute of the element is, or contains, a secret.
    pub fn is_in(&self, element: Element<'_>) -> bool {
        self.attributes(element).next().is_some()
    }

    /// The names and values of the attributes that are, or contain, a secret.
    pub fn attributes<'d>(&self, element: Element<'d>) -> impl Iterator<Item = (&'d str, &'d str)> {
        element.attributes().filter(move |(attribute, value)| {
            let is_amount = element.parent().is_some_and(|set| set.name() == "utilization");
            let name = match setting_name(element).filter(|_| *attribute == "value") {
                Some(name) if self.names.contains(name) => name,
                Some(_) if !is_amount => element.attribute("name").unwrap_or(element.name()),
                _ => "",
            };
            !find(name, value, &|name| self.names.contains(name)).is_empty()
        })
    }
}

/// The name or id of an element whose `value` a configuration can give as a reference.
pub(super) fn setting_name(element: Element<'_>) -> Option<&str> {
    match element.name() {
        "nvpair" => element.attribute("name"),
        "recipient" => element.xml_id(),
        _ => None,
    }
}
