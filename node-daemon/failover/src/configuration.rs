//! Validates a CIB before it is accepted as the cluster's configuration.

use std::collections::BTreeMap;

use cib_model::{Document, Element, schema, validate};
use cluster_member::Cluster;
use fencing::fencer::Configuration;

use crate::{Error, now};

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
    let fencing = cluster_fence_config::read(cib, node, None, now()).configuration;
    fencing.check()?;
    if fencing.watchdog_timeout.is_some() {
        return Err(Error::Cib("watchdog fencing needs node-daemon".to_owned()));
    }
    Ok(fencing)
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
