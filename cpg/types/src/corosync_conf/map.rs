//! The keys of the configuration with their values and where they were written.

use super::Value;
use super::keys::{ValueError, typed};
use std::collections::BTreeMap;

/// A configuration value and the line on which it is defined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The value, in the type of its key.
    pub value: Value,
    /// The line number in the configuration file, from 1; 0 if the value was set at run time.
    pub line: usize,
}

/// The parsed corosync.conf as a flat map of dotted keys, such as `totem.token` and `nodelist.node.0.nodeid`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConfigurationMap {
    pub(super) file: String,
    pub(super) entries: BTreeMap<String, Entry>,
    pub(super) overridden: Vec<(String, usize)>,
}

impl ConfigurationMap {
    /// Iterates over keys that are set again with a different value later in the file, each with the number of the
    /// overridden line.
    pub fn overridden(&self) -> impl Iterator<Item = (&str, usize)> {
        self.overridden.iter().map(|(key, line)| (key.as_str(), *line))
    }

    pub(super) fn insert(&mut self, key: String, entry: Entry) {
        if let Some(earlier) = self.entries.get(&key).filter(|old| old.value != entry.value) {
            self.overridden.push((key.clone(), earlier.line));
        }
        self.entries.insert(key, entry);
    }

    /// Replaces the keys under `prefix` by these, with their lines and the value 1.
    pub fn replace_flags(&mut self, prefix: &str, keys: Vec<(String, usize)>) {
        self.entries.retain(|key, _| !key.starts_with(prefix));
        let flag = |(key, line)| (key, Entry { value: Value::U8(1), line });
        self.entries.extend(keys.into_iter().map(flag));
    }

    /// The name of the file from which this configuration was read, for error messages.
    pub fn file(&self) -> &str {
        &self.file
    }

    /// Iterates over all keys and their values, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.entries.iter().map(|(key, entry)| (key.as_str(), &entry.value))
    }

    /// The value of a key; `None` if it is not set.
    pub fn get(&self, key: &str) -> Option<&Value> {
        self.entries.get(key).map(|entry| &entry.value)
    }

    /// The value of a text key; `None` if the key is not set or holds a number.
    pub fn text(&self, key: &str) -> Option<&str> {
        match self.get(key)? {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The value of a numeric key; `None` if the key is not set, or holds a negative number or text.
    pub fn number(&self, key: &str) -> Option<u64> {
        self.get(key)?.number()
    }

    /// The number of the line on which a key is defined.
    pub fn line(&self, key: &str) -> Option<usize> {
        self.entries.get(key).map(|entry| entry.line)
    }

    /// Returns this map with the given keys copied from `other`. Keys that `other` lacks are removed.
    #[must_use]
    pub fn with_values_of(mut self, other: &ConfigurationMap, keys: &[&str]) -> ConfigurationMap {
        for key in keys {
            match other.entries.get(*key) {
                Some(entry) => drop(self.entries.insert((*key).to_owned(), entry.clone())),
                None => drop(self.entries.remove(*key)),
            }
        }
        self
    }

    /// Returns this map with one key set to a new value, or removed if `text` is `None`.
    ///
    /// # Errors
    /// Fails if the value is not valid for the key.
    pub fn with(mut self, key: &str, text: Option<&str>) -> Result<ConfigurationMap, ValueError> {
        let Some(text) = text else {
            self.entries.remove(key);
            return Ok(self);
        };
        // The numbers of links and nodes are no names of sections.
        let mut section: Vec<&str> =
            key.split('.').filter(|part| part.parse::<u32>().is_err()).collect();
        let name = section.pop().unwrap_or(key);
        let value = typed(&section, name, key, text)?;
        self.entries.insert(key.to_owned(), Entry { value, line: 0 });
        Ok(self)
    }

    /// The location of a key as `file:line`, for error messages.
    pub fn place(&self, key: &str) -> String {
        match self.entries.get(key).filter(|entry| entry.line > 0) {
            Some(entry) => format!("{}:{}", self.file, entry.line),
            None => self.file.clone(),
        }
    }

    /// Whether any key starts with `prefix`.
    pub fn has_prefix(&self, prefix: &str) -> bool {
        self.under(prefix).next().is_some()
    }

    /// Iterates over the keys that start with `prefix`, with the prefix stripped.
    pub fn under<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a Value)> {
        self.entries
            .range(prefix.to_owned()..)
            .map_while(move |(key, entry)| Some((key.strip_prefix(prefix)?, &entry.value)))
    }
}
