use std::time::Duration;

use super::{Key, options};
use crate::nvpair::NameValues;
use crate::scalar::{is_true, parse_interval_ms};
use crate::{Element, Score};

/// The values in force for the cluster, a node, a resource or an operation.
#[derive(Debug, Clone, Default)]
pub struct Values<'d> {
    pub(super) table: NameValues<'d>,
    /// The `nvpair` elements of the active sets, in order of precedence.
    pub(super) pairs: Vec<Element<'d>>,
    pub(super) are_options: bool,
}

impl<'d> Values<'d> {
    /// The value of a known setting as text.
    pub fn text(&self, key: impl Key) -> Option<&'d str> {
        self.get(key.name())
    }

    /// Whether a known setting is `true`, `on`, `yes`, `y` or `1`.
    pub fn flag(&self, key: impl Key) -> bool {
        is_true(self.text(key))
    }

    /// The value of a known setting, if it is a duration. A bare number means seconds.
    pub fn time(&self, key: impl Key) -> Option<Duration> {
        duration(self.text(key)?)
    }

    /// The value of a known setting, if it is an integer or `INFINITY`.
    pub fn number(&self, key: impl Key) -> Option<Score> {
        Score::parse(self.text(key)?).ok()
    }

    /// The value as text, for any name, such as that of a parameter.
    pub fn get(&self, name: &str) -> Option<&'d str> {
        match self.are_options {
            true => options::resolve(&self.table, name).value,
            false => self.table.get(name),
        }
    }

    /// [`flag`](Values::flag) for any name.
    pub fn is_true(&self, name: &str) -> bool {
        is_true(self.get(name))
    }

    /// The name and the value as they are written, even if the name is a former one or the value is invalid.
    pub fn configured<'n>(&self, name: &'n str) -> Option<(&'n str, &'d str)> {
        match self.are_options {
            true => options::resolve(&self.table, name).configured,
            false => Some(name).zip(self.table.get(name)),
        }
    }

    /// The `nvpair` that has the [configured](Values::configured) value.
    pub fn source(&self, name: &str) -> Option<Element<'d>> {
        let setting = self.configured(name)?;
        let mut pairs = self.pairs.iter().copied();
        pairs.find(|pair| pair.attribute("name").zip(pair.attribute("value")) == Some(setting))
    }

    /// The configured names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&'d str, &'d str)> + '_ {
        self.table.iter()
    }

    pub(super) fn or(mut self, fallback: Values<'d>) -> Values<'d> {
        fallback.iter().for_each(|(name, value)| self.table.insert_if_absent(name, value));
        self.pairs.extend(fallback.pairs);
        self
    }
}

fn duration(text: &str) -> Option<Duration> {
    parse_interval_ms(text).ok().map(Duration::from_millis)
}
