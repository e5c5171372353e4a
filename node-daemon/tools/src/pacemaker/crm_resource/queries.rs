//! Read-only queries of resources.

use std::cmp::Reverse;

use cib_model::{Document, Element};
use cib_text::without_number;
use clap::ArgMatches;
use cluster_cli::source;
use cluster_client::leaves;
use cluster_configuration::dialect;
use policy_engine::report::digests::digests;
use policy_engine::report::monitor::{PrimitiveLine, monitor_some};
use policy_engine::report::selection::Filter;
use policy_engine::report::snapshot::{PrimitiveStatus, ResourceStatus};
use policy_engine::report::status::Display;
use policy_engine::report::tables::{date, execution_text};
use policy_engine::report::text::{Entry, Style, render};
use policy_engine::report::xml;

use super::{Work, failed, refused};
use crate::pacemaker::command_line::text;
use crate::pacemaker::exit;
use crate::pacemaker::output::{Output, escape};

/// The primitives that are a resource or in it, and whether they are active.
pub fn primitives<'w>(work: &'w Work, name: &str) -> Vec<&'w PrimitiveStatus> {
    let ids: Vec<&str> =
        work.primitives(&work.seen.lines, name).iter().map(|l| l.id.as_str()).collect();
    let all = work.seen.snapshot.resources.iter().flat_map(leaves);
    all.filter(|primitive| ids.contains(&primitive.facts.id.as_str())).collect()
}

/// `-L`
pub fn list(work: &Work, out: &mut Output) -> u8 {
    if out.is_xml() {
        let mut status = Document::new("status");
        let root = status.root_id();
        let mut snapshot = work.seen.snapshot.clone();
        snapshot.resources.iter_mut().for_each(ResourceStatus::leave_out_descriptions);
        xml::snapshot(&mut status, root, &snapshot);
        return match status.root().child("resources") {
            Some(resources) => {
                out.element(resources);
                exit::OK
            }
            None => {
                out.xml("  <resources>\n    <item>No resources</item>\n  </resources>\n");
                failed(out, exit::text(exit::NO_SUCH), exit::NO_SUCH)
            }
        };
    }
    let is_list =
        |e: &&Entry| matches!(e, Entry::List { title, .. } if title == "Full List of Resources");
    let mut listing = String::new();
    if let Some(section) = work.seen.sections.iter().find(is_list) {
        render(std::slice::from_ref(section), 0, Style::Fancy, &mut listing);
    }
    out.raw(&listing);
    if work.seen.snapshot.resources.is_empty() {
        return failed(out, exit::text(exit::NO_SUCH), exit::NO_SUCH);
    }
    exit::OK
}

/// `-l`
pub fn list_raw(work: &Work, out: &mut Output) -> u8 {
    if work.seen.lines.is_empty() {
        out.line("NO resources configured");
        return failed(out, exit::text(exit::NO_SUCH), exit::NO_SUCH);
    }
    let names: Vec<String> = work.seen.lines.iter().map(|line| line.id.clone()).collect();
    names.iter().for_each(|name| out.line(name));
    out.items("resource names", Some("resource"), &names);
    exit::OK
}

/// `-O`, `-o`
pub fn operations(work: &Work, matches: &ArgMatches, active: bool, out: &mut Output) -> u8 {
    let (resource, node) = (text(matches, "resource"), text(matches, "node"));
    let states = work.cib.root().child("status");
    let mut listed = Document::new("operations");
    let mut lines = std::collections::HashMap::new();
    for line in &work.bare {
        for name in line.within.iter().chain([&line.id]) {
            lines.entry(name.as_str()).or_insert(&line.text);
        }
    }
    for state in states.into_iter().flat_map(|status| status.children_named("node_state")) {
        let name = state.attribute("uname").unwrap_or_default();
        let known = work.seen.snapshot.nodes.iter().find(|n| n.name == name);
        let shown = known.is_some_and(|n| !active || n.online || n.unclean);
        if !shown || node.is_some_and(|node| node != name) {
            continue;
        }
        let resources = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
        for history in resources.into_iter().flat_map(|all| all.children_named("lrm_resource")) {
            let id = history.attribute("id").unwrap_or_default();
            if resource.is_some_and(|resource| resource != id) {
                continue;
            }
            let Some(line) = lines.get(id) else { continue };
            let mut entries: Vec<Element<'_>> = history.children_named("lrm_rsc_op").collect();
            entries.sort_by_key(|e| e.attribute("call-id").and_then(|c| c.parse::<i64>().ok()));
            let first = if active { first_active(&entries) } else { 0 };
            for entry in entries.into_iter().skip(first) {
                out.line(operation(line, name, entry));
                list_operation(&mut listed, history, name, entry);
            }
        }
    }
    if listed.root().children().next().is_some() {
        out.element(listed.root());
    }
    exit::OK
}

/// Where in a history what is still in effect begins: with the last start that no stop followed.
fn first_active(entries: &[Element<'_>]) -> usize {
    let last = |names: &[&str]| {
        entries.iter().rposition(|e| e.attribute("operation").is_some_and(|o| names.contains(&o)))
    };
    let interval = |e: &Element<'_>| e.attribute("interval").unwrap_or("0") != "0";
    let start = last(&["start", "migrate_from"]);
    // What is promoted or monitored runs, however it was started.
    let implied = last(&["promote", "demote"]).or_else(|| entries.iter().position(interval));
    let stop = entries.iter().rposition(|e| {
        e.attribute("operation") == Some("stop") && e.attribute("rc-code") == Some("0")
    });
    match (start.or(implied), stop) {
        (Some(start), stop) if stop.is_none_or(|stop| stop < start) => start,
        (None, None) => 0,
        _ => entries.len(),
    }
}

fn list_operation(listed: &mut Document, history: Element<'_>, node: &str, entry: Element<'_>) {
    let text = |element: Element<'_>, name| element.attribute(name).unwrap_or_default().to_owned();
    let agent = ["class", "provider", "type"].map(|part| text(history, part)).join(":");
    let root = listed.root_id();
    let made = listed.append_element(root, "operation");
    let changed = entry.attribute("last-rc-change").and_then(|at| at.parse().ok());
    let changed = changed.map(|at: i64| date(at, source::now()));
    let key = entry.attribute("operation_key").or_else(|| entry.attribute("id"));
    for (name, value) in [
        ("op", key.unwrap_or_default().to_owned()),
        ("node", node.to_owned()),
        ("call", text(entry, "call-id")),
        ("rc", text(entry, "rc-code")),
        ("status", status_word(entry).to_owned()),
        ("rsc", text(history, "id")),
        ("agent", agent),
    ] {
        listed.set_attribute(made, name, &value);
    }
    if let Some(changed) = changed {
        listed.set_attribute(made, "last-rc-change", &changed);
        listed.set_attribute(made, "exec-time", entry.attribute("exec-time").unwrap_or("0"));
    }
}

/// The execution status of an operation.
fn status_word(entry: Element<'_>) -> &'static str {
    match entry.attribute("op-status").and_then(|code| code.parse().ok()).unwrap_or(0) {
        -1 if dialect::is_2_1() => "pending",
        0 if dialect::is_2_1() => "complete",
        2 if dialect::is_2_1() => "Timed Out",
        3 if dialect::is_2_1() => "NOT SUPPORTED",
        status => execution_text(status),
    }
}

fn operation(line: &str, node: &str, entry: Element<'_>) -> String {
    let text = |name| entry.attribute(name).unwrap_or_default();
    let changed = entry.attribute("last-rc-change").and_then(|at| at.parse().ok());
    let changed = changed.map(|at: i64| format!(", last-rc-change='{}'", date(at, source::now())));
    let status = status_word(entry);
    format!(
        "{line}: {} (node={node}, call={}, rc={}{}, exec={}ms): {status}",
        entry.attribute("operation_key").or_else(|| entry.attribute("id")).unwrap_or_default(),
        text("call-id"),
        text("rc-code"),
        changed.unwrap_or_default(),
        entry.attribute("exec-time").unwrap_or("0"),
    )
}

/// `-W`
pub fn locate(work: &Work, name: &str, out: &mut Output) -> u8 {
    let mut found = Vec::new();
    let direct = work.element(name).map(|element| element.name().to_owned());
    let mut instances = primitives(work, name);
    if direct.as_deref() == Some("group") && !name.contains(':') {
        // A group is where its first active member is.
        instances.retain(|primitive| primitive.active);
        instances.truncate(1);
    }
    let is_bundle = direct.as_deref() == Some("bundle");
    for primitive in instances.iter().rev().filter(|primitive| primitive.active) {
        for (node, ..) in primitive.nodes.iter().rev() {
            let promoted = if primitive.role == "Promoted" { " Promoted" } else { "" };
            // Most of a bundle's parts are on the same nodes.
            if !is_bundle || !found.iter().any(|(known, _)| known == node) {
                found.push((node.clone(), promoted));
            }
        }
    }
    if is_bundle {
        let states = work.cib.root().child("status");
        let states = states.into_iter().flat_map(|status| status.children_named("node_state"));
        let order: Vec<&str> = states.filter_map(|state| state.attribute("uname")).collect();
        found.sort_by_key(|(node, _)| Reverse(order.iter().position(|name| name == node)));
    }
    out.xml(&format!("  <nodes resource=\"{}\">\n", escape(name)));
    for (node, promoted) in &found {
        if out.quiet {
            out.line(node);
        } else {
            out.line(format!("resource {name} is running on: {node}{promoted}"));
        }
        let state = if promoted.is_empty() { "" } else { " state=\"promoted\"" };
        out.xml(&format!("    <node{state}>{}</node>\n", escape(node)));
    }
    out.xml("  </nodes>\n");
    if found.is_empty() && !out.is_xml() {
        out.error(format!("resource {name} is NOT running"));
    }
    exit::OK
}

/// The resource of a name, or the first instance that has it as base.
fn named<'s>(all: &'s [ResourceStatus], name: &str) -> Option<&'s ResourceStatus> {
    all.iter().find_map(|status| {
        let (facts, parts): (_, Vec<&[ResourceStatus]>) = match status {
            ResourceStatus::Primitive(primitive) => (&primitive.facts, Vec::new()),
            ResourceStatus::Group { facts, members } => (facts, vec![members]),
            ResourceStatus::Clone { facts, instances, .. } => (facts, vec![instances]),
            ResourceStatus::Bundle { facts, replicas, .. } => {
                (facts, replicas.iter().map(Vec::as_slice).collect())
            }
        };
        let base = without_number(&facts.id);
        if facts.id == name || base == name {
            return Some(status);
        }
        parts.into_iter().find_map(|parts| named(parts, name))
    })
}

/// What a listing shows below a resource that has instances.
fn instances(work: &Work, name: &str) -> String {
    let filter = Filter { resource: Some(name), node: None };
    let seen = monitor_some(&work.current, source::now(), &Display::monitor(), filter);
    let mut text = String::new();
    for section in &seen.sections {
        if let Entry::List { title, entries } = section
            && title.ends_with("Resources")
        {
            let below = entries.iter().flat_map(|entry| match entry {
                Entry::List { entries, .. } => entries.as_slice(),
                _ => &[],
            });
            render(&below.cloned().collect::<Vec<_>>(), 0, Style::Fancy, &mut text);
        }
    }
    text
}

/// `-q`, `-w`
pub fn configuration(work: &Work, name: &str, out: &mut Output) -> u8 {
    let Some(element) = work.element(name) else {
        return failed(out, exit::text(exit::NO_SUCH), exit::NO_SUCH);
    };
    if out.is_xml() {
        out.xml("  <resource_config>\n");
        let mut status = Document::new("status");
        let root = status.root_id();
        if let Some(seen) = named(&work.seen.snapshot.resources, name) {
            let mut seen = seen.clone();
            seen.leave_out_descriptions();
            xml::resource(&mut status, root, &seen);
        }
        for seen in status.root().children() {
            out.xml(&seen.to_xml_at(2));
        }
        let inner = element.to_xml().replace("]]>", "]]]]><![CDATA[>");
        out.xml(&format!("    <xml><![CDATA[{inner}]]></xml>\n  </resource_config>\n"));
        return exit::OK;
    }
    if ["clone", "master", "bundle"].contains(&element.name()) {
        out.raw(&instances(work, name));
    } else {
        // Of several instances, the first stands for all.
        let lines = work.primitives(&work.seen.lines, name);
        let instance = |line: &PrimitiveLine| line.id.split_once(':').map(|(_, n)| n.to_owned());
        let first = lines.first().map(|line| instance(line));
        for line in lines.iter().filter(|line| Some(instance(line)) == first) {
            out.line(&line.text);
        }
    }
    out.line("Resource XML:");
    out.raw(&element.to_xml());
    exit::OK
}

/// `--digests`
pub fn digests_of(work: &Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let Some(node) = text(matches, "node") else {
        out.error("crm_resource: Must supply a node name with -N");
        return exit::USAGE;
    };
    let is_primitive = work.element(resource).is_some_and(|e| e.name() == "primitive");
    if !is_primitive {
        return failed(out, exit::text(exit::UNSUPPORTED), exit::UNSUPPORTED);
    }
    let given = matches.get_many::<String>("overrides").into_iter().flatten();
    let changed: Vec<(String, String)> = given
        .filter_map(|word| word.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    let found = digests(&work.current, source::now(), resource, node, &changed);
    let Some(found) = found else {
        return refused(out, &format!("Node '{node}' not found"), exit::NO_SUCH);
    };
    // An instance of an anonymous clone stands for all of them.
    let is_instance = work.top(resource).is_some_and(|top| {
        ["clone", "master", "bundle"].contains(&top.name()) && !resource.contains(':')
    });
    let instance = if is_instance { format!("{resource}:0") } else { resource.to_owned() };
    let mut shown = Document::new("digests");
    let root = shown.root_id();
    let interval = format!("{}ms", found.interval_ms);
    for (name, value) in [
        ("resource", instance.as_str()),
        ("node", node),
        ("task", &found.task),
        ("interval", &interval),
    ] {
        shown.set_attribute(root, name, value);
    }
    for (kind, words, digest) in [
        ("all", "all", Some(&found.all)),
        ("nonprivate", "non-private", Some(&found.secure)),
        ("nonreloadable", "non-reloadable", found.restart.as_ref()),
    ] {
        let Some(digest) = digest else { continue };
        out.line(format!("{} ({words} parameters)", digest.hash));
        let made = shown.append_element(root, "digest");
        shown.set_attribute(made, "type", kind);
        shown.set_attribute(made, "hash", &digest.hash);
        let parameters = shown.append_element(made, "parameters");
        for (name, value) in &digest.parameters {
            shown.set_attribute(parameters, name, value);
        }
    }
    out.element(shown.root());
    exit::OK
}
