//! The pages from the JSON schema of policy files.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Page, code};

/// A heading, the schema's name of a table, and an introduction besides the schema's.
type Section = (&'static str, &'static str, &'static str);

const RESOURCES: &[Section] = &[
    ("Resource", "Resource", "\
| kind | key | is |
|---|---|---|
| primitive | `agent` or `template` | one service, controlled by one agent |
| group | `group` | primitives that run on one node, start in order and stop in reverse |
| clone | `clone` | instances of a primitive or group on several nodes |
| promotable clone | `clone`, with the meta attribute `promotable` | a clone whose instances are unpromoted or promoted |
| bundle | `bundle` | containers with their network and storage, and optionally a primitive inside |

See also [meta attributes](meta-attributes.md) and [operation options](operations.md)."),
    ("Bundle", "Bundle", ""),
    ("Bundle network", "BundleNetwork", ""),
    ("Port mapping", "PortMapping", ""),
    ("Storage mapping", "StorageMapping", ""),
];
const CONSTRAINTS: &[Section] = &[
    ("Location", "Location", ""),
    ("Colocation", "Colocation", ""),
    ("Order", "Order", ""),
    ("Ticket", "Ticket", ""),
    ("Resource set", "ResourceSetTable", "A list of ids is short for a set with only `resources`."),
    ("Fencing level", "FencingLevel", ""),
];
const RULES: &[Section] = &[
    (
        "Rule",
        "RuleTable",
        "Tests of node attributes can also be [a string](policy-format.md#rules).",
    ),
    ("Attribute test", "AttributeTest", ""),
    ("Date test", "DateTest", ""),
    ("Agent test", "AgentTest", ""),
    ("Operation test", "OperationTest", ""),
];
const PAGES: [(&str, &str, &str, &[Section]); 3] = [
    ("resources.md", "Resources", "The keys of `[resource.ID]`", RESOURCES),
    (
        "constraints.md",
        "Constraints",
        "The keys of `[[location]]`, `[[colocation]]`, `[[order]]`, `[[ticket]]` and `[[fencing-level]]`",
        CONSTRAINTS,
    ),
    (
        "rules.md",
        "Rules",
        "A rule limits a [location constraint](constraints.md#location) or a set of settings.\nThese are its keys",
        RULES,
    ),
];

const FORMAT: &str =
    "[The format](policy-format.md) has examples; `understudy export` converts a CIB to it.";

pub(super) fn pages(schema: &str) -> Vec<Page> {
    let schema: Value = serde_json::from_str(schema).unwrap();
    let definitions = &schema["definitions"];
    let pages = PAGES.into_iter().map(|(file, title, subject, sections)| {
        let introduction = format!("{subject} in a policy file.\n{FORMAT}");
        let mut page = Page::new(file, title, &introduction);
        for (heading, name, more) in sections {
            page.heading(heading);
            page.paragraph(description(&definitions[name]));
            if !more.is_empty() {
                page.paragraph(more);
            }
            let properties = definitions[name]["properties"].as_object().unwrap();
            let row = |(key, property)| {
                [code([key]), values(definitions, property), description(property).to_owned()]
            };
            let rows = properties.iter().collect::<BTreeMap<_, _>>().into_iter().map(row);
            page.table(["key", "values", "meaning"], rows);
        }
        page
    });
    pages.collect()
}

fn description(schema: &Value) -> &str {
    schema["description"].as_str().unwrap_or_else(|| panic!("no description in {schema}"))
}

/// The values that a schema allows, in words.
fn values(definitions: &Value, schema: &Value) -> String {
    if let Some(reference) = schema["$ref"].as_str() {
        return named(definitions, reference.trim_start_matches("#/definitions/"));
    }
    if let Some(words) = schema["enum"].as_array() {
        let mut words: Vec<&str> = words.iter().filter_map(Value::as_str).collect();
        // Roles and kinds are accepted in two spellings.
        let all = words.clone();
        words.retain(|word| *word == word.to_lowercase() || !all.contains(&&*word.to_lowercase()));
        // The names of roles before Pacemaker 2.1.
        words.retain(|word| !["master", "slave"].contains(word));
        return code(words);
    }
    let mut parts: Vec<String> = match schema["anyOf"].as_array().or(schema["allOf"].as_array()) {
        Some(choices) => choices.iter().map(|choice| values(definitions, choice)).collect(),
        None => {
            let types =
                schema["type"].as_array().map_or(std::slice::from_ref(&schema["type"]), |all| all);
            let of_type = |name: &Value| match name.as_str().unwrap() {
                "array" => format!("list of {}", values(definitions, &schema["items"])),
                "object" => "table".to_owned(),
                other => other.to_owned(),
            };
            types.iter().map(of_type).collect()
        }
    };
    parts.retain(|part| !part.is_empty() && part != "null");
    match &parts[..] {
        [one, many] if *many == format!("list of {one}") => format!("{one} or list"),
        _ => parts.join(" or "),
    }
}

/// A link to the section of a definition, if it has one.
fn named(definitions: &Value, name: &str) -> String {
    let mut sections =
        PAGES.iter().flat_map(|(file, .., all)| all.iter().map(move |one| (file, one)));
    match (sections.find(|(_, (_, table, _))| table.trim_end_matches("Table") == name), name) {
        (Some((file, (heading, ..))), _) => {
            let text = heading.to_lowercase();
            format!("[{text}]({file}#{})", text.replace(' ', "-"))
        }
        (None, "Settings") => "[settings](policy-format.md#settings)".to_owned(),
        (None, "Monitor") => "interval, [operation](operations.md)".to_owned(),
        (None, "Score") => "score".to_owned(),
        (None, "Text") => "value".to_owned(),
        (None, "TimeSpan") => "duration".to_owned(),
        (None, _) => values(definitions, &definitions[name]),
    }
}
