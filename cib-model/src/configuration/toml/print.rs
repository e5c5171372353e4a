//! Prints TOML with one section for each resource or constraint. The library's printer would open another one for
//! every table inside.

use toml::{Table, Value};

use crate::configuration::Configuration;

const WIDTH: usize = 100;

impl Configuration {
    /// Serializes the configuration as TOML.
    pub fn to_toml(&self) -> String {
        let (sections, settings): (Vec<_>, Vec<_>) =
            tree(self).into_iter().partition(|(_, value)| is_section(value));
        let mut out = String::new();
        for (name, value) in &settings {
            entry(&mut out, &key(name), value);
        }
        for (name, value) in &sections {
            let depth = match name.as_str() {
                "node" | "template" | "resource" | "alert" => 1,
                "acl" => 2,
                _ => 0,
            };
            section(&mut out, name, value, depth);
        }
        // An empty file is more often an accident than a configuration.
        if out.is_empty() { "nodes = []\n".to_owned() } else { out.trim_start().to_owned() }
    }
}

pub(super) fn tree(configuration: &Configuration) -> Table {
    Table::try_from(configuration).expect("a configuration has only strings as keys, and no null")
}

fn is_section(value: &Value) -> bool {
    value.is_table() || value.as_array().is_some_and(|items| items.iter().any(Value::is_table))
}

/// `depth` more levels of keys belong in the header.
fn section(out: &mut String, header: &str, value: &Value, depth: usize) {
    let mut body = |header: String, table: &Table| {
        out.push_str(&format!("\n{header}\n"));
        table.iter().for_each(|(name, value)| entry(out, &key(name), value));
    };
    match value {
        Value::Array(items) => items
            .iter()
            .filter_map(Value::as_table)
            .for_each(|item| body(format!("[[{header}]]"), item)),
        Value::Table(table) if depth == 0 => body(format!("[{header}]"), table),
        Value::Table(table) => {
            table.iter().for_each(|(name, value)| {
                section(out, &format!("{header}.{}", key(name)), value, depth - 1)
            });
        }
        _ => {}
    }
}

fn entry(out: &mut String, name: &str, value: &Value) {
    let line = format!("{name} = {}\n", inline(value));
    match value {
        Value::Table(table) if !table.is_empty() && (line.len() > WIDTH || name == "op") => {
            table
                .iter()
                .for_each(|(inner, value)| entry(out, &format!("{name}.{}", key(inner)), value));
        }
        Value::Array(items) if line.len() > WIDTH => {
            out.push_str(&format!("{name} = [\n"));
            items.iter().for_each(|item| out.push_str(&format!("  {},\n", inline(item))));
            out.push_str("]\n");
        }
        _ => out.push_str(&line),
    }
}

/// A value on one line.
pub(super) fn inline(value: &Value) -> String {
    match value {
        Value::Table(table) if table.is_empty() => "{}".to_owned(),
        Value::Table(table) => {
            let entries: Vec<_> = table
                .iter()
                .map(|(name, value)| format!("{} = {}", key(name), inline(value)))
                .collect();
            format!("{{ {} }}", entries.join(", "))
        }
        Value::Array(items) => {
            format!("[{}]", items.iter().map(inline).collect::<Vec<_>>().join(", "))
        }
        Value::String(text) => quoted(text),
        scalar => scalar.to_string(),
    }
}

fn quoted(text: &str) -> String {
    let style = toml_writer::TomlStringBuilder::new(text);
    toml_writer::ToTomlValue::to_toml_value(
        &style.as_basic_pretty().or(style.as_literal()).unwrap_or(style.as_basic()),
    )
}

pub(super) fn key(name: &str) -> String {
    toml_writer::ToTomlKey::to_toml_key(name)
}
