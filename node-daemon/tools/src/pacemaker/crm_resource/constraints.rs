//! The constraints that concern a resource: `-a`, `-A`.

use cib_model::Document;
use clap::ArgMatches;
use cluster_cli::source;
use policy_engine::report::relations::{Colocated, Located, Relations, relations};

use super::Work;
use crate::pacemaker::command_line::given;
use crate::pacemaker::exit;
use crate::pacemaker::output::Output;

/// Shows a resource's constraints; with `all`, also those of the resources that it is colocated with.
pub fn show(work: &Work, matches: &ArgMatches, name: &str, all: bool, out: &mut Output) -> u8 {
    let exactly = given(matches, "force");
    let found = relations(&work.current, source::now(), name, exactly, all).unwrap_or_default();
    if out.is_xml() {
        let mut list = Document::new("constraints");
        elements(&found, &mut list);
        out.element(list.root());
        return exit::OK;
    }
    let mut lines = Lines::new();
    tell(&found, 0, &mut lines);
    for (level, text) in lines {
        let bullet = if level == 0 { "" } else { "* " };
        out.line(format!("{}{bullet}{text}", "  ".repeat(level)));
    }
    exit::OK
}

/// Lines of a listing with their levels.
type Lines = Vec<(usize, String)>;

/// All on one level.
fn elements(relations: &Relations, list: &mut Document) {
    let mut add = |name: &str, attributes: &[(&str, &str)]| {
        let root = list.root_id();
        let made = list.append_element(root, name);
        for (key, value) in attributes {
            list.set_attribute(made, key, value);
        }
    };
    for Located { id, resource, node, score, .. } in &relations.locations {
        let score = score.to_string();
        add("rsc_location", &[("node", node), ("rsc", resource), ("id", id), ("score", &score)]);
    }
    for colocation in relations.dependents.iter().chain(&relations.primaries) {
        let root = list.root_id();
        let made = list.append_element(root, "rsc_colocation");
        let score = colocation.score.to_string();
        for (key, value) in [
            ("id", Some(colocation.id.as_str())),
            ("rsc", Some(&colocation.dependent)),
            ("with-rsc", Some(&colocation.primary)),
            ("score", Some(&score)),
            ("node-attribute", Some(&colocation.node_attribute)),
            ("rsc-role", colocation.dependent_role),
            ("with-rsc-role", colocation.primary_role),
        ] {
            if let Some(value) = value {
                list.set_attribute(made, key, value);
            }
        }
        if let Some(beyond) = &colocation.beyond {
            elements(beyond, list);
        }
    }
}

fn tell(relations: &Relations, level: usize, lines: &mut Lines) {
    let name = &relations.resource;
    if !relations.locations.is_empty() {
        lines.push((level, "Locations:".to_owned()));
    }
    for Located { id, resource, node, score, .. } in &relations.locations {
        lines.push((level + 1, format!("Node {node} (score={score}, id={id}, rsc={resource})")));
    }
    let dependents = format!("Resources colocated with {name}:");
    let primaries = format!("Resources {name} is colocated with:");
    for (title, role, colocations) in [
        (dependents, "needs role", &relations.dependents),
        (primaries, "with role", &relations.primaries),
    ] {
        if !colocations.is_empty() {
            lines.push((level, title));
        }
        for colocation in colocations {
            let other =
                if role == "needs role" { &colocation.dependent } else { &colocation.primary };
            colocated(colocation, other, role, level + 1, lines);
        }
    }
}

fn colocated(
    Colocated { id, score, primary_role, beyond, .. }: &Colocated,
    other: &str,
    role: &str,
    level: usize,
    lines: &mut Lines,
) {
    let Some(beyond) = beyond else {
        return lines.push((level, format!("{other} (id={id} - loop)")));
    };
    let role = primary_role.map(|name| format!("{role}={name}, ")).unwrap_or_default();
    lines.push((level, format!("{other} (score={score}, {role}id={id})")));
    tell(beyond, level + 1, lines);
}
