//! What a cluster runs. The other stack must find the same.

use std::collections::BTreeSet;

use policy_engine::status::{InstanceKind, NodeKind, NodeState, State, Status};
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Snapshot {
    /// Cluster nodes that are online.
    pub online: BTreeSet<String>,
    /// Remote, guest and bundle nodes that are online.
    pub remote: BTreeSet<String>,
    /// Resource, role and node of each resource.
    pub running: BTreeSet<(String, String, String)>,
    /// Resource and node of the fence devices and remote connections. They are part of a stack and end with it.
    pub built_in: BTreeSet<(String, String)>,
    /// Active resources that have failed.
    pub failed: BTreeSet<String>,
    pub in_maintenance: bool,
}

impl Snapshot {
    pub fn of(status: &Status) -> Snapshot {
        let mut snapshot =
            Snapshot { in_maintenance: status.in_maintenance(), ..Snapshot::default() };
        for node in status.nodes().iter().filter(|node| node.state == NodeState::Online) {
            let is_remote = node.kind != NodeKind::Cluster;
            let nodes = if is_remote { &mut snapshot.remote } else { &mut snapshot.online };
            nodes.insert(node.name.clone());
        }
        let active =
            status.instances().filter(|it| matches!(it.state, State::Running | State::Failed));
        for instance in active.filter(|it| !it.removed) {
            let id = || instance.name().to_owned();
            snapshot.failed.extend(instance.failed.then(id));
            for node in instance.nodes.iter().cloned() {
                match instance.kind {
                    InstanceKind::FenceDevice | InstanceKind::Connection => {
                        snapshot.built_in.insert((id(), node))
                    }
                    _ => snapshot.running.insert((id(), instance.role.to_string(), node)),
                };
            }
        }
        snapshot
    }

    pub fn is_online(&self, node: &str) -> bool {
        self.online.contains(node) || self.remote.contains(node)
    }

    /// The resources that do not run in `other`.
    pub fn missing_in(&self, other: &Snapshot) -> Vec<String> {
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
    fn resources_are_distinguished_from_fence_devices_and_connections() {
        let snapshot = |last: &str| {
            let history = [("far", "start"), ("ipmi", "start"), ("s", last)].map(|(id, task)| {
                format!(
                    "<lrm_resource id='{id}'><lrm_rsc_op id='{id}_last_0' operation='{task}' call-id='1' \
                     rc-code='0' op-status='0' interval='0' \
                     transition-key='1:1:0:00000000-0000-0000-0000-000000000000'/></lrm_resource>"
                )
            });
            let text = format!(
                "<cib validate-with='pacemaker-3.0' epoch='1' admin_epoch='0' num_updates='0' dc-uuid='1'>\
                 <configuration><crm_config/><nodes><node id='1' uname='a'/><node id='2' uname='b'/></nodes>\
                 <resources><primitive id='far' class='ocf' provider='pacemaker' type='remote'/>\
                 <primitive id='ipmi' class='stonith' type='external/ipmi'/>\
                 <master id='ms'><primitive id='s' class='ocf' provider='pacemaker' type='Stateful'/></master>\
                 </resources><constraints/></configuration><status><node_state id='far' uname='far'/>\
                 <node_state id='1' uname='a' in_ccm='true' crmd='online' join='member' expected='member'>\
                 <lrm><lrm_resources>{}</lrm_resources></lrm></node_state></status></cib>",
                history.concat()
            );
            let cib = cib_model::Document::parse(&text).unwrap();
            Snapshot::of(cluster_client::Status::from_cib(cib).unwrap().typed())
        };
        let [before, same, after] = ["promote", "promote", "demote"].map(snapshot);
        assert_eq!(before.remote, ["far".to_owned()].into());
        assert_eq!(before.online, ["a".to_owned()].into());
        assert_eq!(before.built_in_ids(), ["far", "ipmi"].into());
        assert_eq!(before.missing_in(&same), [""; 0]);
        assert_eq!(before.missing_in(&after), ["s (Promoted on a)"]);
    }
}
