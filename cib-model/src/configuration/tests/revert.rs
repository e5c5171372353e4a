use crate::Document;
use crate::configuration::ownership::{Owners, entries};
use crate::configuration::trial::{Baseline, RunningCounts, Trial};
use crate::configuration::{Configuration, Rendered};

const DB: &str = "nodes = ['a']\n[resource.db]\nagent = 'lsb:db'\n";

pub(super) fn render(toml: &str, current: Option<&Document>) -> Rendered {
    Configuration::from_toml(toml).unwrap().render(current, &|_| Ok(None)).unwrap()
}

pub(super) fn on_trial(toml: &str, before: &Document) -> Document {
    let rendered = render(toml, Some(before));
    let mut cib = rendered.recorded();
    Trial::new(before, &cib, 0, RunningCounts::default()).write(&mut cib);
    Baseline::new(before, rendered.renames).write(&mut cib);
    cib
}

/// Sets or deletes an attribute of the node.
fn set(cib: &mut Document, name: &str, value: Option<&str>) {
    let node = cib.elements().find(|it| it.name() == "node").unwrap();
    let pair = node.descendants().find(|it| it.attribute("name") == Some(name)).map(|it| it.id());
    let (node, set) = (node.id(), node.child("instance_attributes").map(|it| it.id()));
    let mut create = |parent, tag, id| {
        let element = cib.append_element(parent, tag);
        cib.set_attribute(element, "id", id);
        element
    };
    let set = set.unwrap_or_else(|| create(node, "instance_attributes", "nodes-1-params"));
    let pair = pair.unwrap_or_else(|| create(set, "nvpair", name));
    cib.set_attribute(pair, "name", name);
    match value {
        Some(value) => cib.set_attribute(pair, "value", value),
        None => cib.remove(pair),
    }
}

/// The node's attributes after the revert; `*` marks those of agents.
fn reverted(cib: &Document) -> Vec<String> {
    let cib = Trial::read(cib).unwrap().revert(cib).unwrap();
    let state = Owners::of(&cib).agent_state(&cib);
    let pairs = entries(&cib).filter(|(key, _)| key.to_string().starts_with("attribute"));
    let mut lines = Vec::from_iter(pairs.map(|(key, it)| {
        let [name, value] = ["name", "value"].map(|name| it.attribute(name).unwrap());
        format!("{name}={value}{}", if state.contains(&key) { "*" } else { "" })
    }));
    lines.sort();
    lines
}

#[test]
fn an_agents_value_survives_in_a_set_that_the_revert_deletes_or_restores() {
    let rack = format!("{DB}[node.a]\nattributes.rack = 1");
    for (old, new, expected) in [(DB, &*rack, &["lag=5*"][..]), (&rack, DB, &["lag=5*", "rack=1"])]
    {
        for before in [render(old, None).cib, render(old, None).recorded()] {
            let mut cib = on_trial(new, &before);
            set(&mut cib, "lag", Some("5"));
            assert_eq!(reverted(&cib), expected);
        }
    }
}

#[test]
fn a_reverted_rename_takes_the_latest_state_back() {
    let mut before = render(DB, None).recorded();
    ["master-db", "db-status", "db-site"].iter().for_each(|name| set(&mut before, name, Some("1")));
    let mut cib = on_trial(&(DB.replace(".db", ".pg") + "renamed-from = 'db'"), &before);
    assert_eq!(reverted(&cib), ["db-site=1*", "db-status=1*", "master-db=1*"]);
    ["master-pg", "pg-status", "db-site"].iter().for_each(|name| set(&mut cib, name, Some("2")));
    assert_eq!(reverted(&cib), ["db-site=2*", "db-status=2*", "master-db=2*", "pg-status=2*"]);
    set(&mut cib, "master-pg", None);
    assert_eq!(reverted(&cib), ["db-site=2*", "db-status=2*", "pg-status=2*"]);
}
