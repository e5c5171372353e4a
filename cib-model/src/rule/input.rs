//! Inputs of a rule.

use std::borrow::{Borrow, Cow};
use std::collections::BTreeMap;

use crate::date::DateTime;
use crate::name_values::NameValues;

/// A table in which a rule looks up values by name.
pub trait Lookup {
    /// The value of a name, if it has one.
    fn value(&self, name: &str) -> Option<&str>;
}

impl Lookup for NameValues<'_> {
    fn value(&self, name: &str) -> Option<&str> {
        self.get(name)
    }
}

impl<K: Borrow<str> + Ord, V: AsRef<str>> Lookup for BTreeMap<K, V> {
    fn value(&self, name: &str) -> Option<&str> {
        self.get(name).map(AsRef::as_ref)
    }
}

/// Pairs of name and value; the first of a name counts.
impl<const N: usize> Lookup for [(&str, &str); N] {
    fn value(&self, name: &str) -> Option<&str> {
        self.iter().find(|(key, _)| *key == name).map(|(_, value)| *value)
    }
}

/// The capture groups of the `rsc-pattern` that selected a resource, `%0` first. A group that did not participate is
/// `None`.
pub type Submatches<'a> = &'a [Option<&'a str>];

/// The context in which a rule is evaluated. Conditions treat a field that is `None` as undefined.
#[derive(Clone, Copy)]
pub struct RuleInput<'a> {
    /// The current time. Calendar fields are evaluated in this value's UTC offset.
    pub now: DateTime,
    /// Node attributes, including built-in ones such as `#uname`.
    pub node_attributes: Option<&'a dyn Lookup>,
    /// Resource parameters (`value-source="param"`).
    pub parameters: Option<&'a dyn Lookup>,
    /// Resource meta-attributes (`value-source="meta"`).
    pub meta_attributes: Option<&'a dyn Lookup>,
    /// The agent that an `rsc_expression` is compared with.
    pub resource: Option<ResourceInput<'a>>,
    /// The operation that an `op_expression` is compared with.
    pub operation: Option<OperationInput<'a>>,
    /// The capture groups of the location constraint's `rsc-pattern` match, for `%0` to `%9`.
    pub submatches: Option<Submatches<'a>>,
}

impl std::fmt::Debug for RuleInput<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RuleInput").field("now", &self.now).finish_non_exhaustive()
    }
}

impl RuleInput<'_> {
    /// Creates a context with only the current time; all other fields are `None`.
    pub fn at(now: DateTime) -> RuleInput<'static> {
        RuleInput {
            now,
            node_attributes: None,
            parameters: None,
            meta_attributes: None,
            resource: None,
            operation: None,
            submatches: None,
        }
    }
}

/// The agent of a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ResourceInput<'a> {
    /// Standard, such as `ocf`.
    pub class: &'a str,
    /// Provider, for `ocf`.
    pub provider: Option<&'a str>,
    /// Agent name (attribute `type`).
    pub agent: &'a str,
}

/// The name and interval of the operation that an `op_expression` is compared with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OperationInput<'a> {
    /// Name, such as `monitor`.
    pub name: &'a str,
    /// Interval in milliseconds.
    pub interval_ms: u64,
}

/// The earliest time at which a date expression may change its result, so that rules must be re-evaluated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct NextChange(Option<i64>);

impl NextChange {
    /// The time of the next change in seconds since the epoch; `None` if no date expression recorded one.
    pub fn epoch(self) -> Option<i64> {
        self.0
    }

    /// Records `epoch` as the next change if it is the earliest so far.
    pub fn note(&mut self, epoch: i64) {
        self.0 = Some(self.0.map_or(epoch, |earliest| earliest.min(epoch)));
    }
}

/// Replaces `%0` to `%9` in `text` with the capture groups of an `rsc-pattern` match. Returns `text` unchanged if
/// `submatches` is `None`.
pub fn expand_submatches<'t>(text: &'t str, submatches: Option<Submatches<'_>>) -> Cow<'t, str> {
    let Some(groups) = submatches.filter(|_| text.contains('%')) else {
        return Cow::Borrowed(text);
    };
    let mut expanded = String::with_capacity(text.len());
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        match characters.peek().and_then(|next| next.to_digit(10)) {
            Some(group) if character == '%' => {
                characters.next();
                expanded.push_str(groups.get(group as usize).copied().flatten().unwrap_or(""));
            }
            _ => expanded.push(character),
        }
    }
    Cow::Owned(expanded)
}
