//! Why resources run or do not run: `-Y`.

use cib_model::settings::ClusterOption;
use cib_model::{Document, Element, ElementId};
use cluster_cli::source;
use policy_engine::Options;
use policy_engine::report::snapshot::PrimitiveStatus;

use super::{Work, queries};
use crate::pacemaker::output::Output;
use crate::pacemaker::{cluster_option, exit};

/// What keeps a resource from running or from being promoted, as configured.
#[derive(Debug, Default)]
struct Checks {
    /// The outermost resource that it is in.
    top: String,
    stopped: bool,
    unpromoted: bool,
    unmanaged: bool,
    locked_to: Option<String>,
    /// The strategy because of which it cannot run on an unhealthy node.
    unhealthy: Option<String>,
}

impl Checks {
    /// On one node, or on any.
    fn of(work: &Work, name: &str, node: Option<&str>, instances: &[&PrimitiveStatus]) -> Checks {
        let target = instances.iter().find_map(|p| p.facts.target_role.as_deref());
        let target = target.map(str::to_ascii_lowercase);
        let strategy =
            cluster_option(&work.cib, ClusterOption::NodeHealthStrategy.name()).unwrap_or("none");
        let ill = |health: &str| match strategy {
            "none" => false,
            "migrate-on-red" => health == "red",
            _ => health != "green",
        };
        let nodes = work.seen.snapshot.nodes.iter();
        let mut asked = nodes.filter(|n| node.is_none_or(|node| n.name == node)).peekable();
        let unhealthy = asked.peek().is_some() && asked.all(|node| ill(node.health));
        Checks {
            top: work.top(name).and_then(Element::xml_id).unwrap_or(name).to_owned(),
            stopped: target.as_deref() == Some("stopped"),
            unpromoted: matches!(target.as_deref(), Some("unpromoted" | "slave")),
            unmanaged: instances.iter().any(|p| !p.facts.managed),
            locked_to: instances.iter().find_map(|p| p.locked_to.clone()),
            unhealthy: unhealthy.then(|| strategy.to_owned()),
        }
    }

    fn tell(&self, out: &mut Output) {
        let top = &self.top;
        if self.stopped {
            out.line(format!("Configuration specifies '{top}' should remain stopped"));
        }
        if self.unpromoted {
            out.line(format!("Configuration specifies '{top}' should not be promoted"));
        }
        if self.unmanaged {
            out.line(format!(
                "Configuration prevents cluster from stopping or starting unmanaged '{top}'"
            ));
        }
        if let Some(node) = &self.locked_to {
            out.line(format!("'{top}' is locked to node {node} due to shutdown"));
        }
        if let Some(strategy) = &self.unhealthy {
            out.line(format!(
                "'{top}' cannot run on unhealthy nodes due to node-health-strategy='{strategy}'"
            ));
        }
    }

    fn write(&self, document: &mut Document, parent: ElementId) {
        let check = document.append_element(parent, "check");
        document.set_attribute(check, "id", &self.top);
        for (name, value) in [
            ("remain_stopped", self.stopped.then_some("true")),
            ("promotable", self.unpromoted.then_some("false")),
            ("unmanaged", self.unmanaged.then_some("true")),
            ("locked-to", self.locked_to.as_deref()),
            ("unhealthy", self.unhealthy.as_ref().map(|_| "true")),
        ] {
            if let Some(value) = value {
                document.set_attribute(check, name, value);
            }
        }
    }
}

/// Prints the reasons that prevent a resource from running on any node.
pub fn tell(work: &Work, name: &str, instances: &[&PrimitiveStatus], out: &mut Output) {
    Checks::of(work, name, None, instances).tell(out);
}

/// `-Y`
pub fn show(work: &Work, resource: Option<&str>, node: Option<&str>, out: &mut Output) -> u8 {
    let mut reason = Document::new("reason");
    let root = reason.root_id();
    if let Some(name) = resource {
        let instances = queries::primitives(work, name);
        let runs = match node {
            None => instances.iter().any(|p| p.active),
            Some(node) => instances.iter().any(|p| p.active && p.nodes.iter().any(|n| n.0 == node)),
        };
        match node {
            None => reason.set_attribute(root, "running", if runs { "true" } else { "false" }),
            Some(node) if runs => reason.set_attribute(root, "running_on", node),
            Some(_) => {}
        }
        let not = if runs { "" } else { "not " };
        let host = node.map(|node| format!(" on host {node}")).unwrap_or_default();
        out.line(format!("Resource {name} is {not}running{host}"));
        let checks = Checks::of(work, name, node, &instances);
        checks.tell(out);
        if let Some(sentence) = deciding_reason(work, name) {
            out.line(sentence);
        }
        checks.write(&mut reason, root);
        out.element(reason.root());
        return exit::OK;
    }
    let list = reason.append_element(root, "resources");
    for name in listed(work, node) {
        let instances = queries::primitives(work, &name);
        let runs = instances.iter().any(|p| p.active);
        let (word, not) = if runs { ("true", "") } else { ("false", "not ") };
        let host = node.map(|node| format!(" on host {node}")).unwrap_or_default();
        out.line(format!("Resource {name} is {not}running{host}"));
        let element = reason.append_element(list, "resource");
        reason.set_attribute(element, "id", &name);
        reason.set_attribute(element, "running", word);
        if let Some(node) = node {
            reason.set_attribute(element, "host", node);
        }
        let checks = Checks::of(work, &name, node, &instances);
        checks.tell(out);
        checks.write(&mut reason, element);
    }
    out.element(reason.root());
    exit::OK
}

/// The first sentence of `simulate --explain`.
fn deciding_reason(work: &Work, name: &str) -> Option<String> {
    let options = Options { explain: true, ..Options::of(&work.current) };
    let record = policy_engine::plan(&work.current, source::now(), &options).record?;
    record.reason(name).map(str::to_owned)
}

/// What runs on a node, or all that is configured.
fn listed(work: &Work, node: Option<&str>) -> Vec<String> {
    if let Some(node) = node {
        let found = work.seen.snapshot.nodes.iter().find(|n| n.name == node);
        return found.map(|node| node.running.clone()).unwrap_or_default();
    }
    let resources = work.cib.root().child("configuration").and_then(|c| c.child("resources"));
    let all = resources.into_iter().flat_map(|r| r.children()).filter(|e| e.name() != "template");
    all.filter_map(|e| e.xml_id().map(str::to_owned)).collect()
}
