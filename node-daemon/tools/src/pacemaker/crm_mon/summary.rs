//! The section on the cluster as a whole.

use cib_model::Document;
use cib_model::settings::ClusterOption;
use cluster_cli::source;
use policy_engine::report::monitor::Monitored;
use policy_engine::report::monitor::NoQuorumPolicy;
use policy_engine::report::tables::date;
use policy_engine::report::text::Entry;

use super::sections::Section;
use super::{Look, View};
use crate::pacemaker::cluster_option;
use crate::pacemaker::crmadmin::friendly;

/// An attribute of the CIB.
pub fn attribute<'d>(cib: &'d Document, name: &str) -> &'d str {
    cib.root().attribute(name).unwrap_or_default()
}

/// Section "Cluster Summary", and what follows it.
pub fn entries(view: &View, look: &Look) -> Vec<Entry> {
    let mut items = Vec::new();
    let shows = |section| view.sections.has(section);
    let facts = &look.monitored.facts;
    if shows(Section::Stack) {
        let stack = cluster_option(&look.cib, "cluster-infrastructure").unwrap_or("unknown");
        let state = look.supervisor.as_deref().map(|state| format!(" ({})", friendly(state)));
        items.push(Entry::labelled("Stack", format!("{stack}{}", state.unwrap_or_default())));
    }
    if shows(Section::Dc) || facts.dc.is_none() {
        items.push(Entry::labelled("Current DC", dc(view, look)));
    }
    if shows(Section::Times) {
        let now = source::now();
        let on = look.local.as_deref().map(|node| format!(" on {node}")).unwrap_or_default();
        items.push(Entry::labelled("Last updated", format!("{}{on}", date(now.epoch(), now))));
        items.push(Entry::labelled("Last change", last_change(&look.cib)));
    }
    if shows(Section::Counts) {
        let plural = |count: usize| if count == 1 { "" } else { "s" };
        items.push(Entry::item(format!("{} node{} configured", facts.nodes, plural(facts.nodes))));
        let instances = facts.instances as usize;
        let mut words = Vec::new();
        if facts.disabled > 0 {
            words.push(format!("{} DISABLED", facts.disabled));
        }
        if facts.blocked > 0 {
            words.push(format!("{} BLOCKED from further action due to failure", facts.blocked));
        }
        let more =
            if words.is_empty() { String::new() } else { format!(" ({})", words.join(", ")) };
        let text = format!("{instances} resource instance{} configured{more}", plural(instances));
        items.push(Entry::item(text));
    }
    if shows(Section::Options) {
        items.extend(options(look));
    }
    let mut out = Vec::new();
    if !items.is_empty() {
        out.push(Entry::list("Cluster Summary", items));
    }
    if shows(Section::MaintenanceMode) {
        out.extend(banner(look));
    }
    out
}

fn dc(view: &View, look: &Look) -> String {
    let facts = &look.monitored.facts;
    let Some(dc) = &facts.dc else { return "NONE".to_owned() };
    let id = match view.display.node_id && dc.id != dc.name {
        true => format!(" ({})", dc.id),
        false => String::new(),
    };
    let version = cluster_option(&look.cib, ClusterOption::DcVersion.name()).unwrap_or("unknown");
    let mixed = if facts.mixed_version { "MIXED-VERSION " } else { "" };
    let quorum = if facts.quorate { "with" } else { "WITHOUT" };
    format!("{}{id} (version {version}) - {mixed}partition {quorum} quorum", dc.name)
}

fn last_change(cib: &Document) -> String {
    let mut text = format!(" {}", attribute(cib, "cib-last-written"));
    for (name, word) in [("update-user", "by"), ("update-client", "via"), ("update-origin", "on")] {
        let value = attribute(cib, name);
        if !value.is_empty() {
            text.push_str(&format!(" {word} {value}"));
        }
    }
    text
}

fn options(look: &Look) -> Vec<Entry> {
    let facts = &look.monitored.facts;
    let fencing = if facts.fencing_enabled { "enabled" } else { "disabled" };
    let symmetric = if facts.symmetric { "symmetric" } else { "asymmetric" };
    let policy = match facts.no_quorum_policy {
        NoQuorumPolicy::Freeze => "Freeze resources",
        NoQuorumPolicy::Stop => "Stop ALL resources",
        NoQuorumPolicy::Demote => "Demote promotable resources and stop all other resources",
        NoQuorumPolicy::Ignore => "Ignore",
        NoQuorumPolicy::Fence => "Fence nodes in partition",
    };
    vec![
        Entry::item(format!("Fencing of failed nodes {fencing}")),
        Entry::item(format!("Cluster is {symmetric}")),
        Entry::item(format!("No quorum policy: {policy}")),
    ]
}

fn banner(look: &Look) -> Vec<Entry> {
    let facts = &look.monitored.facts;
    let (indent, text) = match (facts.maintenance_mode, facts.stop_all_resources) {
        (true, _) => (14, "attempt to start, stop or recover services"),
        (false, true) => (4, ""),
        _ => return Vec::new(),
    };
    let second = match text {
        "" => "  The cluster will keep all resources stopped".to_owned(),
        text => format!("  The cluster will not {text}"),
    };
    let first = format!("{}*** Resource management is DISABLED ***", " ".repeat(indent));
    vec![Entry::Spacer, Entry::Info(first), Entry::Info(second)]
}

/// Whether all nodes are online, for programs that watch.
pub(super) fn one_line(seen: &Monitored) -> String {
    let nodes = &seen.snapshot.nodes;
    let offline: Vec<String> = nodes
        .iter()
        .filter(|node| !node.online)
        .map(|node| format!("offline node: {}", node.name))
        .collect();
    let warnings: Vec<String> = [
        seen.facts.dc.is_none().then(|| "No DC".to_owned()),
        (!offline.is_empty()).then(|| offline.join(" ")),
    ]
    .into_iter()
    .flatten()
    .collect();
    if !warnings.is_empty() {
        return format!("CLUSTER WARN: {}", warnings.join(", "));
    }
    let mut counts = [("online", 0), ("standby", 0), ("maintenance", 0)];
    for node in nodes {
        counts[if node.standby { 1 } else { usize::from(node.maintenance) * 2 }].1 += 1;
    }
    let plural = |count: usize| if count == 1 { "" } else { "s" };
    let [(_, online), others @ ..] = counts;
    let mut text = format!("CLUSTER OK: {online} node{} online", plural(online));
    for (what, count) in others.into_iter().filter(|(_, count)| *count > 0) {
        text.push_str(&format!(", {count} {what} node{}", plural(count)));
    }
    let resources = seen.facts.instances as usize;
    text + &format!(", {resources} resource instance{} configured", plural(resources))
}
