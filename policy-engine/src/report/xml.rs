//! Status and simulation in Pacemaker's XML format.

use super::modification::Modification;
use super::snapshot::{NodeStatus, PrimitiveStatus, ResourceFacts, ResourceStatus, Snapshot};
use super::step::Step;
use super::summary::Summary;
use crate::model::score_line::ScoreLine;
use cib_model::{Document, ElementId};

/// Adds an element with attributes and returns it.
pub fn element(
    out: &mut Document,
    parent: ElementId,
    name: &str,
    attributes: &[(&str, &str)],
) -> ElementId {
    let made = out.append_element(parent, name);
    for (name, value) in attributes {
        out.set_attribute(made, name, value);
    }
    made
}

fn word(yes: bool) -> &'static str {
    if yes { "true" } else { "false" }
}

/// Appends the `nodes` and `resources` elements for a cluster status snapshot to `parent`.
pub fn snapshot(out: &mut Document, parent: ElementId, status: &Snapshot) {
    let nodes = element(out, parent, "nodes", &[]);
    for n in &status.nodes {
        node(out, nodes, n);
    }
    if status.resources.is_empty() {
        return;
    }
    let resources = element(out, parent, "resources", &[]);
    for r in &status.resources {
        resource(out, resources, r);
    }
}

/// Appends a `node` element with one node's status to `parent`, and returns it.
pub fn node(out: &mut Document, parent: ElementId, n: &NodeStatus) -> ElementId {
    let running = n.resources_running.to_string();
    let mut attributes = vec![
        ("name", n.name.as_str()),
        ("id", &n.id),
        ("online", word(n.online)),
        ("standby", word(n.standby)),
        ("standby_onfail", word(n.standby_onfail)),
        ("maintenance", word(n.maintenance)),
        ("pending", word(n.pending)),
        ("unclean", word(n.unclean)),
        ("health", n.health),
    ];
    attributes.extend(n.feature_set.as_deref().map(|f| ("feature_set", f)));
    attributes.extend([
        ("shutdown", word(n.shutdown)),
        ("expected_up", word(n.expected_up)),
        ("is_dc", word(n.is_dc)),
        ("resources_running", running.as_str()),
        ("type", n.kind),
    ]);
    attributes.extend(n.id_as_resource.as_deref().map(|r| ("id_as_resource", r)));
    element(out, parent, "node", &attributes)
}

/// Appends the status element of a primitive, group, clone or bundle to `parent`.
pub fn resource(out: &mut Document, parent: ElementId, status: &ResourceStatus) {
    match status {
        ResourceStatus::Primitive(p) => primitive(out, parent, p),
        ResourceStatus::Group { facts: f, members } => {
            let count = members.len().to_string();
            let made = element(
                out,
                parent,
                "group",
                &[
                    ("id", &f.id),
                    ("number_resources", &count),
                    ("maintenance", word(f.maintenance)),
                    ("managed", word(f.managed)),
                    ("disabled", word(f.disabled)),
                ],
            );
            for member in members {
                resource(out, made, member);
            }
        }
        ResourceStatus::Clone { facts: f, multi_state, unique, instances } => {
            let mut attributes = vec![
                ("id", f.id.as_str()),
                ("multi_state", word(*multi_state)),
                ("unique", word(*unique)),
            ];
            attributes.extend(state(f));
            attributes.insert(5, ("disabled", word(f.disabled)));
            let made = element(out, parent, "clone", &attributes);
            for instance in instances {
                resource(out, made, instance);
            }
        }
        ResourceStatus::Bundle { facts: f, kind, image, unique, replicas } => {
            let made = element(
                out,
                parent,
                "bundle",
                &[
                    ("id", &f.id),
                    ("type", kind),
                    ("image", image),
                    ("unique", word(*unique)),
                    ("maintenance", word(f.maintenance)),
                    ("managed", word(f.managed)),
                    ("failed", word(f.failed)),
                ],
            );
            for (i, parts) in replicas.iter().enumerate().filter(|(_, parts)| !parts.is_empty()) {
                let replica = element(out, made, "replica", &[("id", &i.to_string())]);
                for part in parts {
                    resource(out, replica, part);
                }
            }
        }
    }
}

/// The attributes `maintenance`, `managed`, `failed`, `failure_ignored` and `target_role`.
fn state(f: &ResourceFacts) -> Vec<(&'static str, &str)> {
    let mut out = vec![
        ("maintenance", word(f.maintenance)),
        ("managed", word(f.managed)),
        ("failed", word(f.failed)),
        ("failure_ignored", word(f.failure_ignored)),
    ];
    out.extend(f.target_role.as_deref().map(|role| ("target_role", role)));
    out
}

fn primitive(out: &mut Document, parent: ElementId, p: &PrimitiveStatus) {
    let count = p.nodes.len().to_string();
    let mut attributes =
        vec![("id", p.shown_id.as_str()), ("resource_agent", &p.resource_agent), ("role", p.role)];
    attributes.extend(p.facts.target_role.as_deref().map(|role| ("target_role", role)));
    attributes.extend([
        ("active", word(p.active)),
        ("orphaned", word(p.removed)),
        ("removed", word(p.removed)),
        ("blocked", word(p.blocked)),
        ("maintenance", word(p.facts.maintenance)),
        ("managed", word(p.facts.managed)),
        ("failed", word(p.facts.failed)),
        ("failure_ignored", word(p.facts.failure_ignored)),
        ("nodes_running_on", count.as_str()),
    ]);
    attributes.extend(p.pending.map(|w| ("pending", w)));
    attributes.extend(p.locked_to.as_deref().map(|n| ("locked_to", n)));
    attributes.extend(p.description.as_deref().map(|d| ("description", d)));
    let made = element(out, parent, "resource", &attributes);
    for (name, id, online) in &p.nodes {
        element(out, made, "node", &[("name", name), ("id", id), ("cached", word(*online))]);
    }
}

/// Adds the element `actions` with a summary.
pub fn summary(out: &mut Document, parent: ElementId, summary: &Summary) {
    let actions = element(out, parent, "actions", &[]);
    for n in &summary.nodes {
        let task = n.task.to_string();
        let attributes = [("task", task.as_str()), ("node", &n.node), ("reason", &n.reason)];
        element(out, actions, "node_action", &attributes);
    }
    for line in &summary.resources {
        let verb = line.verb.to_lowercase();
        let mut attributes = vec![("action", verb.as_str()), ("resource", line.resource.as_str())];
        attributes.extend(line.places());
        attributes.extend(line.reason.as_deref().map(|r| ("reason", r)));
        if line.blocked {
            attributes.push(("blocked", "true"));
        }
        element(out, actions, "rsc_action", &attributes);
    }
}

/// Adds score and utilization lines below an element of this name.
pub fn scores(out: &mut Document, parent: ElementId, name: &str, lines: &[ScoreLine]) {
    let list = element(out, parent, name, &[]);
    for line in lines {
        match line {
            ScoreLine::Allocation { stage, resource, node, score } => {
                let score = score.to_string();
                let attributes = [
                    ("function", stage.function()),
                    ("node", node),
                    ("score", &score),
                    ("id", resource),
                ];
                element(out, list, "node_weight", &attributes);
            }
            ScoreLine::Promotion { resource, node, score } => {
                let score = score.to_string();
                let mut attributes = vec![("id", &**resource), ("score", score.as_str())];
                attributes.extend(node.as_deref().map(|n| ("node", n)));
                element(out, list, "promotion_score", &attributes);
            }
            ScoreLine::Capacity { comment, node, values } => {
                let made = element(out, list, "capacity", &[("node", node), ("comment", comment)]);
                for (name, value) in values {
                    out.set_attribute(made, name, value);
                }
            }
            ScoreLine::Utilization { resource, node, values } => {
                let attributes = [
                    ("resource", &**resource),
                    ("node", &**node),
                    ("function", "pcmk__assign_resource"),
                ];
                let made = element(out, list, "utilization", &attributes);
                for (name, value) in values {
                    out.set_attribute(made, name, value);
                }
            }
        }
    }
}

/// Adds the element `modifications` with the injected events.
pub fn modifications(out: &mut Document, parent: ElementId, done: &[Modification]) {
    let list = element(out, parent, "modifications", &[]);
    for modification in done {
        match modification {
            Modification::Quorum(value) => out.set_attribute(list, "quorum", value),
            Modification::Watchdog(value) => out.set_attribute(list, "watchdog", value),
            Modification::Node { node, change } => {
                element(out, list, "modify_node", &[("action", change.name()), ("node", node)]);
            }
            Modification::Ticket { ticket, change } => {
                let attributes = [("action", change.name()), ("ticket", ticket)];
                element(out, list, "modify_ticket", &attributes);
            }
            Modification::Operation(spec) => {
                element(out, list, "inject_spec", &[("spec", spec)]);
            }
            Modification::Wrote(step) => add_step(out, list, step),
        }
    }
}

/// Appends the actions executed in a simulation to `parent` as XML.
pub fn steps(out: &mut Document, parent: ElementId, steps: &[Step]) {
    let list = element(out, parent, "transition", &[]);
    for step in steps {
        add_step(out, list, step);
    }
}

fn add_step(out: &mut Document, list: ElementId, step: &Step) {
    match step {
        Step::Pseudo { task, node } => {
            let mut attributes = vec![("task", task.as_str())];
            attributes.extend(node.as_deref().map(|n| ("node", n)));
            element(out, list, "pseudo_action", &attributes);
        }
        Step::Resource { resource, op, node, interval_ms } => {
            let interval = interval_ms.to_string();
            let mut attributes = vec![("resource", resource.as_str()), ("op", op), ("node", node)];
            if *interval_ms > 0 {
                attributes.push(("interval", &interval));
            }
            element(out, list, "rsc_action", &attributes);
        }
        Step::Cluster { task, node, resource } => {
            let mut attributes = vec![("task", task.name()), ("node", node)];
            attributes.extend(resource.as_deref().map(|r| ("id", r)));
            element(out, list, "cluster_action", &attributes);
        }
        Step::Fencing { target, op } => {
            element(out, list, "fencing_action", &[("target", target), ("op", op.name())]);
        }
        Step::Pretended { .. } => {}
        Step::Attribute { name, value, node_id } => {
            let attributes = [
                ("name", name.as_str()),
                ("value", value),
                ("node_path", "/node_state"),
                ("cib_node", node_id),
            ];
            element(out, list, "inject_attr", &attributes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::modification::{NodeChange, TicketChange};

    #[test]
    fn modifications_are_elements_of_their_own_kind() {
        let mut out = Document::new("result");
        let root = out.root_id();
        let count = Step::Attribute {
            name: "fail-count-web#monitor_10000".into(),
            value: "1".into(),
            node_id: "2".into(),
        };
        let done = [
            Modification::Quorum("0".into()),
            Modification::Node { node: "beta".into(), change: NodeChange::Failing },
            Modification::Ticket { ticket: "site".into(), change: TicketChange::Standby },
            Modification::Operation("web_monitor_10000@beta=1".into()),
            Modification::Wrote(count),
        ];
        modifications(&mut out, root, &done);
        let text = out.to_xml();
        for expected in [
            r#"<modifications quorum="0">"#,
            r#"<modify_node action="Failing" node="beta"/>"#,
            r#"<modify_ticket action="Standby" ticket="site"/>"#,
            r#"<inject_spec spec="web_monitor_10000@beta=1"/>"#,
            r#"<inject_attr name="fail-count-web#monitor_10000" value="1" node_path="/node_state" cib_node="2"/>"#,
        ] {
            assert!(text.contains(expected), "{expected} in {text}");
        }
    }
}
