//! The differences between two scheduler inputs.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::configuration::stage::Stage;
use cib_model::configuration::{Difference, DifferenceKind};
use cib_model::{CibVersion, Score};
use cluster_incident::event::{self, agent_text};
use cluster_incident::secrets::{MASK, mask_value};
use policy_engine::report::monitor::{Failure, failed_resource};
use policy_engine::report::snapshot::NodeStatus;
use policy_engine::report::status::is_masked_probe;

use super::{Item, State, redactor};

/// Without an `old` input, the differences from a healthy cluster, and the author of the configuration.
pub fn changes(old: Option<&State>, new: &State) -> Vec<Item> {
    let mut out = membership(old, new);
    out.extend(failures(old, new));
    let known = old.map(State::failed_probes).unwrap_or_default();
    out.extend(new.failed_probes().difference(&known).map(|&(resource, node, exit, status)| {
        let result = event::Failure { exit, status };
        Item::new("failure", format!("probe of {resource} on {node} {result}"))
            .of(resource)
            .on(node)
    }));
    match old {
        Some(old) => {
            out.extend([configuration(old, new), tickets(old, new), attributes(old, new)].concat())
        }
        None => out.extend(author(new, "last configuration change")),
    }
    out
}

/// The state of a node in one word.
pub fn node_state(node: &NodeStatus) -> &'static str {
    match node {
        NodeStatus { unclean: true, .. } => "unclean",
        NodeStatus { pending: true, .. } => "joining",
        NodeStatus { online: false, .. } => "offline",
        NodeStatus { shutdown: true, .. } => "leaving",
        NodeStatus { maintenance: true, .. } => "maintenance",
        NodeStatus { standby: true, .. } | NodeStatus { standby_onfail: true, .. } => "standby",
        _ => "online",
    }
}

impl State {
    pub(super) fn node(&self, name: &str) -> Option<&NodeStatus> {
        self.monitored.snapshot.nodes.iter().find(|node| node.name == name)
    }

    /// Resource, node, exit code and status of the probes that ban a resource without being listed as failures.
    fn failed_probes(&self) -> BTreeSet<(&str, &str, i32, i32)> {
        let entries =
            self.cib.elements().filter(|it| it.name() == "lrm_rsc_op" && is_masked_probe(*it));
        BTreeSet::from_iter(entries.filter_map(|entry| {
            let number = |name| entry.attribute(name)?.parse().ok();
            let node = entry.ancestors().find_map(|it| it.attribute("uname"))?;
            Some((entry.parent()?.xml_id()?, node, number("rc-code")?, number("op-status")?))
        }))
    }

    fn attributes(&self) -> BTreeMap<(&str, &str), &str> {
        let nodes = self.monitored.details.node_attributes.iter();
        nodes
            .flat_map(|(node, all)| all.iter().map(|it| ((&**node, &*it.name), &*it.value)))
            .collect()
    }
}

fn membership(old: Option<&State>, new: &State) -> Vec<Item> {
    let (mut out, quorate) = (Vec::new(), new.monitored.facts.quorate);
    if old.is_none_or(|old| old.monitored.facts.quorate) != quorate {
        out.push(Item::new("quorum", if quorate { "quorum is back" } else { "quorum is lost" }));
    }
    if old.is_some_and(|old| old.dc() != new.dc()) {
        out.extend(new.dc().map(|dc| Item::new("dc", format!("{dc} became the DC")).on(dc)));
    }
    for node in &new.monitored.snapshot.nodes {
        let (name, state) = (&node.name, node_state(node));
        let text = match old.and_then(|old| old.node(name)).map(node_state) {
            Some(before) if before != state => format!("{name}: {before} → {state}"),
            None if old.is_some() || state != "online" => format!("{name}: {state}"),
            _ => continue,
        };
        out.push(Item::new("node", text).on(name));
    }
    out
}

fn failures(old: Option<&State>, new: &State) -> Vec<Item> {
    let key =
        |it: &Failure| (it.op_key.clone(), it.node.clone(), it.call.clone(), it.last_rc_change);
    let known = old.iter().flat_map(|old| &old.monitored.details.failures);
    let mut known = BTreeSet::from_iter(known.map(key));
    // An operation that failed may still have had the old password.
    let redact = std::cell::LazyCell::new(|| redactor(old.into_iter().chain([new]), ""));
    let failures = new.monitored.details.failures.iter().filter(|it| known.insert(key(it)));
    Vec::from_iter(failures.map(|failure| {
        let (resource, Failure { task, node, .. }) = (failed_resource(failure), failure);
        let result = event::Failure { exit: failure.exit_code, status: failure.status };
        let mut text = format!("{task} of {resource} on {node} {result}");
        let reason = failure.exit_reason.as_deref().and_then(|it| agent_text(&redact(it)));
        text.extend(reason.map(|reason| format!(": {reason}")));
        let time = failure.last_rc_change.and_then(|it| u32::try_from(it).ok());
        let time = time.map(|it| new.now.zone().at(it.into()));
        text.extend(time.map(|time| format!(", at {time}")));
        Item::new("failure", text).of(resource).on(node)
    }))
}

fn tickets(old: &State, new: &State) -> Vec<Item> {
    let both = [old, new].map(|state| &state.monitored.details.tickets);
    let ids = BTreeSet::from_iter(both.into_iter().flatten().map(|ticket| &ticket.id));
    Vec::from_iter(ids.into_iter().filter_map(|id| {
        let [before, after] =
            both.map(|all| match all.iter().find(|it| it.id == *id && it.granted) {
                Some(ticket) if ticket.standby => "in standby",
                Some(_) => "granted",
                None => "revoked",
            });
        (before != after).then(|| Item::new("ticket", format!("ticket {id} is {after}")))
    }))
}

/// Fail counts and attributes, except those that come and go with their node.
fn attributes(old: &State, new: &State) -> Vec<Item> {
    let (both, mut out) = ([old, new], Vec::new());
    let stays = |node: &str| both.iter().all(|state| state.node(node).is_some_and(|it| it.online));
    let counts = both.map(|state| state.status.fail_counts());
    for key @ (resource, node) in BTreeSet::from_iter(counts.iter().flat_map(|it| it.keys())) {
        let [before, after] = counts.map(|it| it.get(key).copied().unwrap_or(Score::ZERO));
        if before != after && stays(node) {
            let text = format!("fail count of {resource} on {node}: {before} → {after}");
            out.push(Item::new("fail_count", text).of(resource).on(node));
        }
    }
    let values = both.map(State::attributes);
    for key @ (node, name) in BTreeSet::from_iter(values.iter().flat_map(|it| it.keys())) {
        let values = values.each_ref().map(|it| it.get(key));
        if values[0] != values[1] && stays(node) {
            let [before, after] = values.map(|value| match value {
                Some(_) if both.iter().any(|it| it.secrets.names.contains(*name)) => {
                    MASK.to_owned()
                }
                Some(value) => mask_value(name, value),
                None => "not set".to_owned(),
            });
            let text = format!("attribute {name} on {node}: {before} → {after}");
            out.push(Item::new("attribute", text).on(node));
        }
    }
    out
}

fn author(state: &State, subject: &str) -> Option<Item> {
    let parts = [
        ("by", "update-user"),
        ("with", "update-client"),
        ("on", "update-origin"),
        ("at", "cib-last-written"),
    ];
    let part = |(word, name)| Some(format!(" {word} {}", state.cib.root().attribute(name)?));
    let mut text = String::from_iter(parts.into_iter().filter_map(part));
    text.extend(state.cib.root().attribute("cib-last-written").map(|_| " (the node's time)"));
    (!text.is_empty()).then(|| Item::new("author", format!("{subject}{text}")))
}

fn configuration(old: &State, new: &State) -> Vec<Item> {
    let both = [old, new];
    let [before, after] =
        both.map(|it| it.cib.root().child("configuration").map(|it| it.to_xml_compact()));
    let [first, last] = both.map(|it| CibVersion::of(it.cib.root(), 0).epoch);
    // A masked password changes the epoch alone.
    if before == after && first == last {
        return Vec::new();
    }
    let subject = match last.saturating_sub(first) {
        // Pacemaker raises the epoch twice for a patch.
        2.. => "configuration changed, last".to_owned(),
        _ => "configuration change".to_owned(),
    };
    let mut out = Vec::from_iter(author(new, &subject));
    let [was, is] =
        both.map(|it| Stage::read(&it.cib).map(|stage| stage.resources).unwrap_or_default());
    for (verb, ids) in [("stops", &is - &was), ("no longer stops", &was - &is)] {
        out.extend(
            ids.iter().map(|id| Item::new("configuration", format!("`apply` {verb} {id}")).of(id)),
        );
    }
    let Ok(differences) = Difference::between(&old.cib, &new.cib, &BTreeSet::new()) else {
        out.push(Item::new(
            "configuration",
            "the configuration changed, and cannot be compared as a policy",
        ));
        return out;
    };
    let resources = BTreeSet::from_iter(both.iter().flat_map(|it| it.resource_names()));
    let nodes = BTreeSet::from_iter(both.iter().flat_map(|it| it.node_names()));
    let sections =
        both.iter().filter_map(|it| it.cib.root().child("configuration")?.child("constraints"));
    let mut mentions = BTreeMap::<&str, BTreeSet<&str>>::new();
    for constraint in sections.flat_map(|section| section.children()) {
        let values = constraint.descendants().chain([constraint]).flat_map(|it| it.attributes());
        mentions
            .entry(constraint.xml_id().unwrap_or_default())
            .or_default()
            .extend(values.map(|it| it.1));
    }
    out.extend(differences.iter().map(|difference| {
        let (_, id, _) = split(&difference.key);
        let names = mentions.get(id).into_iter().flatten().copied().chain([id]);
        let [resources, nodes] = [&resources, &nodes].map(|known| {
            names.clone().filter(|it| known.contains(it)).map(str::to_owned).collect()
        });
        Item { resources, nodes, ..Item::new("configuration", shown(difference)) }
    }));
    out
}

/// The section, the id and the rest of a dotted key. An id with dots is quoted.
fn split(key: &str) -> (&str, &str, &str) {
    let (section, rest) = key.split_once('.').unwrap_or((key, ""));
    let quoted = rest.strip_prefix('"').and_then(|rest| rest.split_once('"'));
    let (id, rest) = quoted.or(rest.split_once('.')).unwrap_or((rest, ""));
    (section, id, rest.trim_start_matches('.'))
}

/// Leaves out values that may hold an agent's parameters: a CIB does not record which of them were given as secrets.
fn shown(difference: &Difference) -> String {
    let has_parameters = match split(&difference.key) {
        ("resource" | "template", _, rest) => !rest.starts_with("meta."),
        (section, ..) => section == "alert",
    };
    let sign = match difference.kind {
        _ if !has_parameters => return difference.to_string(),
        DifferenceKind::Added => '+',
        DifferenceKind::Removed => '-',
        DifferenceKind::Reordered => return difference.to_string(),
        _ => '~',
    };
    format!("{sign} {}", difference.key)
}
