//! Checks the CIB with which a cluster begins.

use std::collections::BTreeMap;

use cib_model::{Document, Element, schema, validate};
use cluster_member::Cluster;

/// Upgrades and checks a CIB and drops its status. Returns the names of the nodes by id.
pub(crate) fn prepare(
    cib: &mut Document,
    cluster: &Cluster,
) -> Result<BTreeMap<u32, String>, String> {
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
        if let ("node", Some(name)) = (element.name(), element.attribute("uname")) {
            let known = cluster.ids().find(|known| known.to_string() == id);
            let known = known
                .ok_or_else(|| format!("{name} has id {id}, which the cluster does not list"))?;
            names.insert(known, name.to_owned());
        }
    }
    match cluster.ids().find(|id| !names.contains_key(id)) {
        Some(id) => Err(format!("the cluster's node {id} is missing in <nodes>")),
        None => Ok(names),
    }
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
