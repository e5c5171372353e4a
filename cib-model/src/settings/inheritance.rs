//! The order in which a resource or an operation inherits settings. The scheduler calls these functions with its cached
//! sets, and [`Settings`](super::Settings) with sets that it reads on demand.
//!
//! `fill` adds the values of an element's active sets to a table, and replaces none.

use std::collections::BTreeSet;

use crate::Element;
use crate::elements::Op;
use crate::nvpair::{NameValues, is_default};

/// The timeout of an operation that has no valid one, in milliseconds.
pub const DEFAULT_TIMEOUT_MS: i64 = 20_000;

/// A resource's meta attributes: its own, those of its `ancestors` from the inside out, and the `defaults`.
pub fn meta<'d>(
    resource: Element<'d>,
    ancestors: impl IntoIterator<Item = Element<'d>>,
    defaults: Option<Element<'d>>,
    mut fill: impl FnMut(Element<'d>, &mut NameValues<'d>),
) -> NameValues<'d> {
    let mut values =
        NameValues::from_iter(resource.attributes().filter(|(_, value)| !is_default(value)));
    fill(resource, &mut values);
    // In a table of their own, so that an ancestor's `#default` does not remove the resource's value.
    let mut inherited = NameValues::default();
    ancestors.into_iter().for_each(|ancestor| fill(ancestor, &mut inherited));
    inherited.iter().for_each(|(name, value)| values.insert_if_absent(name, value));
    if let Some(defaults) = defaults {
        fill(defaults, &mut values);
    }
    values
}

/// An operation's meta attributes: the XML attributes of its `definition`, then its sets, for a probe the timeout of the
/// most frequent monitor, and the `defaults`.
pub fn operation<'d>(
    definition: Option<Element<'d>>,
    probe_timeout: Option<&'d str>,
    defaults: Option<Element<'d>>,
    mut fill: impl FnMut(Element<'d>, &mut NameValues<'d>),
) -> NameValues<'d> {
    let mut values = NameValues::default();
    if let Some(definition) = definition {
        fill(definition, &mut values);
        definition.attributes().for_each(|(name, value)| values.insert(name, value));
    }
    if let Some(timeout) = probe_timeout {
        values.insert_if_absent("timeout", timeout);
    }
    if let Some(defaults) = defaults {
        fill(defaults, &mut values);
    }
    values
}

/// The children of a template's `operations` that those of a primitive do not replace.
pub fn template_operations<'d>(
    own: Element<'d>,
    of_template: Element<'d>,
) -> impl Iterator<Item = Element<'d>> {
    let replaced = BTreeSet::from_iter(own.children_named("op").map(key));
    of_template.children_named("op").filter(move |op| !replaced.contains(&key(*op)))
}

/// Identifies an operation for the merge by name and role, whatever its interval.
fn key(op: Element<'_>) -> String {
    let plain = ["started", "unpromoted", "slave"];
    let role = match Op(op).role().text() {
        Some(role) if !plain.iter().any(|p| role.eq_ignore_ascii_case(p)) => role,
        _ => "Unknown",
    };
    format!("{}-{role}", Op(op).name().text().unwrap_or_default())
}
