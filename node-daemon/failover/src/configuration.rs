//! Validates a CIB before it is accepted as the cluster's configuration.

use std::collections::BTreeMap;

use cib_model::settings::{ClusterOption, Editor, Scope, Settings};
use cib_model::{Document, Element, schema, validate};
use cluster_member::Cluster;
use fencing::fencer::Configuration;
use policy_engine::lint::{Assumptions, Code, NoAgents, Severity, lint};

use crate::{Error, now};

/// Options and operation attributes that only the controller of `node-daemon` implements.
const IGNORED: [&str; 21] = [
    "cluster-delay",
    "cluster-recheck-interval",
    "dc-deadtime",
    "election-timeout",
    "enable-acl",
    "fence-reaction",
    "fencing-max-attempts",
    "fencing-reaction",
    "interval-origin",
    "join-finalization-timeout",
    "join-integration-timeout",
    "load-threshold",
    "migration-limit",
    "node-action-limit",
    "priority-fencing-delay",
    "shutdown-escalation",
    "shutdown-lock",
    "start-delay",
    "stonith-max-attempts",
    "transition-delay",
    cib_model::self_healing::OPTION,
];

/// Upgrades and checks a CIB and drops its status. Returns the names of the nodes by id.
pub(crate) fn prepare(cib: &mut Document) -> Result<BTreeMap<u32, String>, String> {
    if cib.root().name() != "cib" {
        return Err(format!("the root element is <{}>, not <cib>", cib.root().name()));
    }
    if let Ok(claimed) = schema::claimed(cib)
        && let Some(finding) = validate::validate(cib, claimed).first()
    {
        return Err(finding.to_string());
    }
    schema::upgrade(cib).map_err(|error| error.to_string())?;
    if let Some(status) = cib.root().child("status").map(Element::id) {
        cib.remove_children(status);
    }
    // Only a leader plans, and only a quorate partition has one.
    cib.set_attribute(cib.root_id(), "have-quorum", "1");

    let mut names = BTreeMap::new();
    for element in cib.root().descendants() {
        let id = element.xml_id().unwrap_or_default();
        if let Some(feature) = unsupported(element) {
            return Err(format!("{id} needs {feature}, which only node-daemon has"));
        }
        if cfg!(not(feature = "systemd")) && element.attribute("class") == Some("systemd") {
            return Err(format!("{id} needs the feature `systemd` of cluster-failover"));
        }
        if let ("node", Some(name)) = (element.name(), element.attribute("uname")) {
            let number = id.parse::<u32>().ok().filter(|n| *n > 0 && n.to_string() == id);
            let number =
                number.ok_or_else(|| format!("{name} has id {id}, which is no node id"))?;
            names.insert(number, name.to_owned());
        }
    }
    Ok(names)
}

/// A cluster begins with the same nodes in its CIB and in its node list.
pub(crate) fn check_nodes(names: &BTreeMap<u32, String>, cluster: &Cluster) -> Result<(), String> {
    if let Some((id, name)) = names.iter().find(|(id, _)| cluster.ids().all(|known| known != **id))
    {
        return Err(format!("{name} has id {id}, which the cluster does not list"));
    }
    match cluster.ids().find(|id| !names.contains_key(id)) {
        Some(id) => Err(format!("the cluster's node {id} is missing in <nodes>")),
        None => Ok(()),
    }
}

/// The fence devices that a node may use now, and the topology.
pub(crate) fn fencing(cib: &Document, node: &str) -> Result<Configuration, Error> {
    let mut fencing = cluster_fence_config::read(cib, node, None, now()).configuration;
    fencing.check()?;
    // The fencer would rely on every node's watchdog; the coordinator knows which ones are armed.
    fencing.watchdog_timeout = None;
    Ok(fencing)
}

pub(crate) fn set_option(cib: &mut Document, name: &str, value: &str) {
    // Every replica must get the same result, whatever its clock.
    let mut editor = Editor::unconditional(cib);
    match editor.set(Scope::Cluster, name, value) {
        Ok(()) => *cib = editor.into_cib(),
        Err(error) => log::warn!("failed to set the option {name}: {error}"),
    }
}

pub(crate) fn has_fencing(cib: &Document) -> bool {
    Settings::at(cib, now()).options().flag(ClusterOption::FencingEnabled)
}

/// The warning for a cluster of `count` nodes that cannot fail over, although it looks as if it could.
pub(crate) fn size_warning(count: usize) -> Option<String> {
    let text = "two nodes cannot fail over, because one is not a majority; add a third, or use cluster-node";
    (count == 2).then(|| text.to_owned())
}

fn no_quorum_policy(cib: &Document) -> Option<String> {
    let (_, policy) =
        Settings::at(cib, now()).options().configured(ClusterOption::NoQuorumPolicy.name())?;
    Some(policy.to_lowercase())
}

/// False if `no-quorum-policy` is not set, so that an upgrade from release 0.2.0 stops nothing.
pub(crate) fn acts_without_quorum(cib: &Document) -> bool {
    no_quorum_policy(cib).is_some_and(|policy| !matches!(&*policy, "freeze" | "ignore"))
}

/// A warning for each setting that does not have its usual effect, and for mistakes such as a missing fence device.
pub(crate) fn warnings(cib: &Document) -> Vec<String> {
    let all = || cib.root().children_named("configuration").flat_map(|it| it.descendants());
    let is_set = |name: &&str| {
        all().any(|it| it.attribute(name).is_some() || it.attribute("name") == Some(name))
    };
    let device = all().filter_map(|it| it.attribute("type")).find(|it| *it == "fence_watchdog");
    let ignored = IGNORED.into_iter().filter(is_set).chain(device);
    let policies = no_quorum_policy(cib).and_then(|policy| match &*policy {
        "stop" | "demote" | "freeze" => None,
        "ignore" => Some("no-quorum-policy=ignore is treated as freeze".to_owned()),
        _ => Some(format!("no-quorum-policy={policy} is treated as stop")),
    });
    let mistakes = lint(cib, now(), &Assumptions::default(), &NoAgents).into_iter().filter(|it| {
        it.severity == Severity::Error || matches!(it.code, Code::UnknownOption | Code::UnknownNode)
    });
    let ignored = ignored.map(|name| format!("{name} is ignored; it needs node-daemon"));
    let nodes = all().filter(|it| it.name() == "node").count();
    let may_run_twice = (nodes > 2 && !has_fencing(cib) && !acts_without_quorum(cib)).then(|| {
        "without fencing, a node that is cut off keeps its resources running beside their new copies; \
         set no-quorum-policy=stop"
            .to_owned()
    });
    let risks = size_warning(nodes).into_iter().chain(may_run_twice);
    ignored.chain(policies).chain(risks).chain(mistakes.map(|it| it.message)).collect()
}

fn unsupported(element: Element<'_>) -> Option<&'static str> {
    let get = |name| element.attribute(name).unwrap_or_default();
    match (element.name(), get("name"), get("value")) {
        ("bundle", ..) | ("nvpair", "remote-node", _) => Some("remote nodes"),
        ("primitive", ..) if (get("provider"), get("type")) == ("pacemaker", "remote") => {
            Some("remote nodes")
        }
        ("nvpair", "provides" | "requires", "unfencing") => Some("unfencing"),
        ("alert", ..) => Some("alerts"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use cib_model::configuration::{Configuration, Resource};

    #[test]
    fn a_missing_fence_device_and_a_misspelt_option_are_reported() {
        let warnings = |it: &Configuration| super::warnings(&it.to_cib().unwrap()).join("; ");
        let unfenced = Configuration::default()
            .nodes(["a", "b", "c"])
            .resource("r", Resource::primitive("ocf:rust:R"));
        let fenced = unfenced.clone().resource("power", Resource::primitive("stonith:fence_x"));
        assert!(warnings(&unfenced).contains("fenc"), "{}", warnings(&unfenced));
        assert_eq!(warnings(&fenced), "");
        let disabled = unfenced.clone().options("fencing-enabled", "false");
        assert!(warnings(&disabled).contains("set no-quorum-policy=stop"));
        assert_eq!(warnings(&disabled.options("no-quorum-policy", "stop")), "");
        let watchdog =
            unfenced.options("have-watchdog", "true").options("stonith-watchdog-timeout", "10s");
        assert_eq!(warnings(&watchdog), "");
        assert!(warnings(&fenced.options("no-quorum-polcy", "stop")).contains("no-quorum-policy"));
    }
}
