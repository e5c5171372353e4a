//! Administrative commands, as the requests that the CLI tools send.

use cib_model::Element;
use cluster_messages::{ControllerRequest, NodeId, SubsystemId};

use super::{World, name};

#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Command {
    /// `crm_resource --refresh --node`, for the node on which it runs.
    Refresh,
    /// `crm_resource --refresh`
    RefreshAll,
    /// `crm_resource --cleanup`
    CleanUpAll,
    /// `crm_resource --move --node`
    Move(String, NodeId),
    /// Sets `maintenance-mode`.
    Maintenance(bool),
    /// Sets the attribute `maintenance` of the node on which it runs.
    NodeMaintenance(bool),
    /// Sets `multiple-active` of a resource back to its default.
    RecoverMultipleActive(String),
}

impl World {
    pub(super) fn administer(&mut self, node: NodeId, command: Command) {
        if !self.core.nodes.contains_key(&node) {
            return;
        }
        match command {
            Command::Refresh => self.refresh(node, Some(node)),
            Command::RefreshAll => self.refresh(node, None),
            Command::CleanUpAll => self.clean_up_all(node),
            Command::Move(resource, target) => {
                let text = format!(
                    "<rsc_location id='cli-prefer-{resource}' rsc='{resource}' role='Started' node='{}' \
                     score='INFINITY'/>",
                    name(target)
                );
                self.modify(node, 0, "constraints", &text);
            }
            Command::Maintenance(on) => {
                let text = format!(
                    "<cluster_property_set id='cib-bootstrap-options'><nvpair id='o-maintenance-mode' \
                     name='maintenance-mode' value='{on}'/></cluster_property_set>"
                );
                self.note_maintenance(None, on);
                self.modify(node, 0, "crm_config", &text);
            }
            Command::NodeMaintenance(on) => {
                let text = format!(
                    "<node id='{node}'><instance_attributes id='nodes-{node}'><nvpair \
                     id='nodes-{node}-maintenance' name='maintenance' value='{on}'/></instance_attributes></node>"
                );
                self.note_maintenance(Some(node), on);
                self.modify(node, 0, "nodes", &text);
            }
            Command::RecoverMultipleActive(resource) => {
                let text = format!("<nvpair id='{resource}-multiple-active' value='stop_start'/>");
                self.modify(node, 0, "resources", &text);
            }
        }
    }

    fn note_maintenance(&mut self, scope: Option<NodeId>, on: bool) {
        if !on {
            self.reality.lock().unwrap().exemptions.maintenance_ended.insert(scope, self.core.now);
        }
    }

    fn refresh(&mut self, node: NodeId, only: Option<NodeId>) {
        let mut reality = self.reality.lock().unwrap();
        for host in only.map_or_else(|| reality.powered.clone(), |host| [host].into()) {
            reality.history_erased(host);
        }
        drop(reality);
        let host = only.map(name);
        let mut pairs = vec![("task", "clear-failure")];
        pairs.extend(host.as_deref().map(|host| ("attr_host", host)));
        self.tell_attributes(node, &pairs);
        let request = ControllerRequest::Reprobe { token: 0, node: host };
        self.deliver(node, SubsystemId::Controller, request.into());
    }

    fn clean_up_all(&mut self, node: NodeId) {
        let request = |history: Element<'_>| {
            let host = history.ancestors().find_map(|state| state.attribute("uname"))?.to_owned();
            let resource = history.xml_id()?.to_owned();
            Some(ControllerRequest::CleanUp { token: 0, node: host, resource, agent: None })
        };
        let failed = self.core.nodes[&node].cib.document().elements().filter(|history| {
            history.name() == "lrm_resource" && history.children_named("lrm_rsc_op").any(is_failure)
        });
        let requests: Vec<_> = failed.filter_map(request).collect();
        self.tell_attributes(node, &[("task", "clear-failure")]);
        for request in requests {
            self.deliver(node, SubsystemId::Controller, request.into());
        }
    }
}

fn is_failure(entry: Element<'_>) -> bool {
    let text = |name| entry.attribute(name).unwrap_or_default();
    let code = text("rc-code");
    let is_probe = text("operation") == "monitor" && text("interval") == "0";
    let is_expected = text("transition-key").split(':').nth(2) == Some(code);
    match text("op-status") {
        "-1" | "1" => false,
        "0" => !(is_expected || code == "0" || is_probe && matches!(code, "7" | "8")),
        _ => true,
    }
}
