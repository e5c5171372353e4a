//! The differences between the configurations of two CIBs, in the terms of the TOML form.

use std::collections::BTreeSet;
use std::fmt;

use cib_text::secret::MISSING;
use indexmap::IndexSet;
use toml::{Table, Value};

use super::print::{inline, key, tree};
use crate::Document;
use crate::configuration::resource::outermost;
use crate::configuration::trial::without_status;
use crate::configuration::{Configuration, Error, Node, Secrets};

/// How a value differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DifferenceKind {
    /// The key exists only in the new configuration.
    Added,
    /// The key exists only in the old configuration.
    Removed,
    /// The key's value changed.
    Changed,
    /// The entries were reordered, which can change how ties are broken. `before` and `after` list the affected
    /// entries.
    Reordered,
}

/// One difference between two configurations.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Difference {
    /// How the value differs.
    pub kind: DifferenceKind,
    /// The dotted key of the value, such as `resource.web.params.port`. Constraints are keyed by id.
    pub key: String,
    /// The old value, as TOML.
    pub before: Option<String>,
    /// The new value, as TOML.
    pub after: Option<String>,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [before, after] =
            [&self.before, &self.after].map(|value| value.as_deref().unwrap_or_default());
        match self.kind {
            DifferenceKind::Added => write!(f, "+ {} = {after}", self.key),
            DifferenceKind::Removed => write!(f, "- {} = {before}", self.key),
            DifferenceKind::Changed => write!(f, "~ {} = {before} -> {after}", self.key),
            DifferenceKind::Reordered => {
                write!(f, "~ {} is reordered: {before} -> {after}", self.key)
            }
        }
    }
}

impl Difference {
    /// Compares the configurations of two CIBs, as read by [`Configuration::from_cib`]. Secrets and
    /// the values of `secret_names` are masked with numbered placeholders.
    ///
    /// # Errors
    /// Fails if either CIB is invalid.
    pub fn between(
        before: &Document,
        after: &Document,
        secret_names: &BTreeSet<String>,
    ) -> Result<Vec<Difference>, Error> {
        let names = &(&Secrets::of(before).names | &Secrets::of(after).names) | secret_names;
        let (secrets, mut values) = (Secrets { names }, IndexSet::new());
        let mut read = |cib| -> Result<Configuration, Error> {
            let mut configuration = Configuration::from_cib(&masked(cib, &secrets, &mut values))?;
            let plain_nodes = configuration.nodes.drain(..).map(|name| (name, Node::default()));
            configuration.node.extend(plain_nodes);
            Ok(configuration)
        };
        let (before, after) = (read(before)?, read(after)?);
        let (old, new) = (keyed(&before), keyed(&after));
        let mut found = Vec::new();
        compare_tables("", &old, &new, &mut found);
        found.extend(reordered(
            "resource",
            &outermost(&before.resource)?,
            &outermost(&after.resource)?,
        ));
        for kind in ["colocation", "order"] {
            let [old, new] = [&old, &new].map(|tree| {
                let table = tree.get(kind).and_then(Value::as_table);
                table.into_iter().flat_map(Table::keys).map(String::as_str).collect::<Vec<_>>()
            });
            found.extend(reordered(kind, &old, &new));
        }
        Ok(found)
    }
}

fn masked(cib: &Document, secrets: &Secrets, values: &mut IndexSet<String>) -> Document {
    let mut cib = without_status(cib);
    for element in cib.clone().root().descendants() {
        // A number that was copied from a plan must not compare equal to the secret.
        let copied = element.attributes().filter(|(_, value)| value.starts_with("(secret "));
        for (name, value) in secrets.attributes(element).chain(copied).filter(|it| it.1 != MISSING)
        {
            let number = values.insert_full(value.to_owned()).0 + 1;
            cib.set_attribute(element.id(), name, &format!("(secret {number})"));
        }
    }
    cib
}

/// The TOML form with every section present, and constraints and suppressions in tables by id.
fn keyed(configuration: &Configuration) -> Table {
    let mut tree = tree(configuration);
    for kind in ["location", "colocation", "order", "ticket"] {
        let Some(Value::Array(items)) =
            tree.get_mut(kind).map(|list| std::mem::replace(list, false.into()))
        else {
            continue;
        };
        let by_id =
            |mut item: Value| Some((item.as_table_mut()?.remove("id")?.as_str()?.to_owned(), item));
        tree.insert(kind.to_owned(), Value::Table(items.into_iter().filter_map(by_id).collect()));
    }
    let suppressions = configuration.suppress.iter().filter_map(|entry| {
        let id = format!("{}:{}", entry.code.as_ref()?, entry.subject.as_ref()?);
        Some((id, entry.reason.clone().map_or(true.into(), Value::from)))
    });
    tree.insert("suppress".to_owned(), Value::Table(suppressions.collect()));
    tree
}

fn compare_tables(path: &str, old: &Table, new: &Table, found: &mut Vec<Difference>) {
    let empty = Table::new();
    for name in new.keys().chain(old.keys().filter(|name| !new.contains_key(*name))) {
        let key = if path.is_empty() { key(name) } else { format!("{path}.{}", key(name)) };
        let (before, after) = (old.get(name), new.get(name));
        if let (Some(Value::Array(old)), Some(Value::Array(new))) = (before, after)
            && old.len() == new.len()
            && old.iter().chain(new).all(Value::is_table)
        {
            let tables =
                old.iter().filter_map(Value::as_table).zip(new.iter().filter_map(Value::as_table));
            for (index, (old, new)) in tables.enumerate() {
                compare_tables(&format!("{key}[{index}]"), old, new, found);
            }
            continue;
        }
        // A section, or a resource's settings, differs by its entries even if one side lacks it.
        let is_container = path.is_empty()
            || path.contains('.')
                && matches!(name.as_str(), "params" | "meta" | "attributes" | "op");
        let absent = is_container.then_some(&empty);
        let kind =
            match (before.map_or(absent, Value::as_table), after.map_or(absent, Value::as_table)) {
                (Some(old), Some(new)) => {
                    compare_tables(&key, old, new, found);
                    continue;
                }
                _ if before == after => continue,
                _ if before.is_none() => DifferenceKind::Added,
                _ if after.is_none() => DifferenceKind::Removed,
                _ => DifferenceKind::Changed,
            };
        found.push(Difference { kind, key, before: before.map(inline), after: after.map(inline) });
    }
}

fn reordered(key: &str, old: &[&str], new: &[&str]) -> Option<Difference> {
    let common = |ids: &[&str], others: &[&str]| -> Vec<Value> {
        let others: BTreeSet<_> = others.iter().collect();
        ids.iter().filter(|id| others.contains(id)).map(|id| Value::from(*id)).collect()
    };
    let (old, new) = (common(old, new), common(new, old));
    let differs = |(old, new): (&Value, &Value)| old != new;
    let range =
        old.iter().zip(&new).position(differs)?..=old.iter().zip(&new).rposition(differs)?;
    let [before, after] =
        [old, new].map(|ids| Some(inline(&Value::Array(ids[range.clone()].to_vec()))));
    Some(Difference { kind: DifferenceKind::Reordered, key: key.to_owned(), before, after })
}
