//! What a cluster runs, according to `crm_mon`. The other stack must find the same.

use std::collections::BTreeSet;

use cib_model::Document;
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Picture {
    /// Cluster nodes that are online.
    pub online: BTreeSet<String>,
    /// Remote, guest and bundle nodes that are online.
    pub remote: BTreeSet<String>,
    /// Resource, role and node of each service.
    pub running: BTreeSet<(String, String, String)>,
    /// Resource and node of the fence devices and remote connections. They are part of a stack and end with it.
    pub built_in: BTreeSet<(String, String)>,
    /// Active resources that have failed.
    pub failed: BTreeSet<String>,
    pub in_maintenance: bool,
}

impl Picture {
    /// Reads the output of `crm_mon --output-as=xml`.
    pub fn read(text: &str) -> Option<Picture> {
        let document = Document::parse(text).ok()?;
        let mut picture = Picture::default();
        for element in document.root().descendants() {
            let text = |name: &str| element.attribute(name).unwrap_or_default().to_owned();
            let is = |name: &str| element.attribute(name) == Some("true");
            let below = |name: &str| element.parent().is_some_and(|parent| parent.name() == name);
            match element.name() {
                "cluster_options" => picture.in_maintenance = is("maintenance-mode"),
                "node" if below("nodes") && is("online") => {
                    let is_remote = text("type") == "remote";
                    let nodes = if is_remote { &mut picture.remote } else { &mut picture.online };
                    nodes.insert(text("name"));
                }
                "resource" if is("active") && !is("orphaned") => {
                    // Older versions write `ocf::pacemaker:remote`, `Master` and `Slave`.
                    let agent = text("resource_agent").replace("::", ":");
                    let role =
                        text("role").replace("Master", "Promoted").replace("Slave", "Unpromoted");
                    picture.failed.extend(is("failed").then(|| text("id")));
                    for node in element.children_named("node") {
                        let node = node.attribute("name").unwrap_or_default().to_owned();
                        if agent.starts_with("stonith:") || agent == "ocf:pacemaker:remote" {
                            picture.built_in.insert((text("id"), node));
                        } else {
                            picture.running.insert((text("id"), role.clone(), node));
                        }
                    }
                }
                _ => {}
            }
        }
        Some(picture)
    }

    pub fn is_online(&self, node: &str) -> bool {
        self.online.contains(node) || self.remote.contains(node)
    }

    /// The services that do not run in `other`.
    pub fn missing_in(&self, other: &Picture) -> Vec<String> {
        let missing = self.running.difference(&other.running);
        missing.map(|(id, role, node)| format!("{id} ({role} on {node})")).collect()
    }

    /// The ids of the fence devices and connections. A connection has the name of its node.
    pub fn built_in_ids(&self) -> BTreeSet<&str> {
        let resources = self.built_in.iter().map(|(id, _)| id);
        resources.chain(&self.remote).map(String::as_str).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_are_told_from_fence_devices_and_connections() {
        let text = |role: &str| {
            format!(
                "<pacemaker-result><nodes><node name='a' online='true'/><node name='b' online='false'/>\
                 <node name='far' type='remote' online='true'/></nodes><resources>\
                 <resource id='far' resource_agent='ocf::pacemaker:remote' active='true'><node name='a'/></resource>\
                 <resource id='ipmi' resource_agent='stonith:external/ipmi' active='true'><node name='a'/></resource>\
                 <clone><resource id='s' role='{role}' active='true' orphaned='false'><node name='a'/>\
                 </resource><resource id='s' role='Stopped' active='false'/></clone></resources></pacemaker-result>"
            )
        };
        let [before, same, after] =
            ["Promoted", "Master", "Unpromoted"].map(|role| Picture::read(&text(role)).unwrap());
        assert_eq!(before.online, ["a".to_owned()].into());
        assert_eq!(before.built_in_ids(), ["far", "ipmi"].into());
        assert_eq!(before.missing_in(&same), [""; 0]);
        assert_eq!(before.missing_in(&after), ["s (Promoted on a)"]);
    }
}
