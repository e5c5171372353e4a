//! What local clients ask the subsystems of a node.

use cib_model::Document;
use cluster_messages::tenure::TenureRequest;
use cluster_messages::{
    AgentName, AttributesRequest, Body, CibOperation, CibPeer, CibRequest, CibUpdate,
    ControllerPeer, ControllerRequest, FenceRequest, FenceVerb, FencingTask, HistoryRecord, NodeId,
    Outputs, Scope, SharedDocument, SubsystemId, UpdateOrigin,
};

use super::{Simulated, World, name};

impl World {
    /// Sends a request as `node-daemon claims` does.
    pub fn ask_tenures(&mut self, node: NodeId, request: TenureRequest) {
        let mut out = Outputs::default();
        request.send(&mut out);
        self.take(node, SubsystemId::Observer, out);
    }

    /// Sets a transient attribute of a node there, as a command line does.
    pub fn set_attribute(&mut self, node: NodeId, attribute: &str, value: Option<&str>) {
        let host = name(node);
        // On a machine without an attribute manager it is asked through the connection.
        let node = self.clients_of(node).pop().unwrap_or(node);
        let mut pairs = vec![("task", "update"), ("attr_name", attribute), ("attr_host", &host)];
        pairs.extend(value.map(|value| ("attr_value", value)));
        self.tell_attributes(node, &pairs);
    }

    pub fn tell_attributes(&mut self, node: NodeId, pairs: &[(&str, &str)]) {
        let mut message = Document::new("attrd");
        let root = message.root_id();
        for (key, text) in pairs {
            message.set_attribute(root, key, text);
        }
        let message = SharedDocument::new(message);
        self.deliver(node, SubsystemId::Attributes, AttributesRequest { token: 1, message }.into());
    }

    pub fn modify(&mut self, node: NodeId, token: u64, section: &str, text: &str) {
        let content = SharedDocument::new(Document::parse(text).unwrap());
        let scope = Scope::Section(section.to_owned());
        let update = CibUpdate::Modify { scope, content, create: true, scores: false };
        let origin = UpdateOrigin {
            node,
            node_name: name(node),
            client: "cibadmin".to_owned(),
            user: None,
            groups: Vec::new(),
            wall: self.moment(node).wall,
        };
        let mut out = Outputs::default();
        let (number, updates) = (token, vec![update]);
        out.all(SubsystemId::Cib, CibPeer::Apply { number, origin, updates, dry_run: false });
        self.take(node, SubsystemId::Clients, out);
    }

    pub(super) fn define(&mut self, node: NodeId, id: &str, value: u8) {
        let text = format!(
            "<primitive id='{id}' class='ocf' provider='virtual' type='Virtual'><instance_attributes id='{id}-i'>\
             <nvpair id='{id}-state' name='state' value='{value}'/></instance_attributes><operations>\
             <op id='{id}-monitor' name='monitor' interval='10s' timeout='20s'/></operations></primitive>"
        );
        self.modify(node, 0, "resources", &text);
    }

    pub(super) fn delete(&mut self, node: NodeId, id: &str) {
        let scope =
            Scope::XPath { expression: format!("//primitive[@id='{id}']"), multiple: false };
        let update = CibUpdate::Delete { scope, content: None };
        let operation = CibOperation::Update { update, dry_run: false };
        let request = CibRequest { token: 0, operation, client: "cibadmin".to_owned(), user: None };
        self.deliver(node, SubsystemId::Cib, request.into());
    }

    pub(super) fn clean_up(&mut self, node: NodeId, resource: String) {
        let host = name(node);
        self.tell_attributes(
            node,
            &[("task", "clear-failure"), ("attr_resource", &resource), ("attr_host", &host)],
        );
        let request = ControllerRequest::CleanUp { token: 0, node: host, resource, agent: None };
        self.deliver(node, SubsystemId::Controller, request.into());
    }

    pub(super) fn reboot(&mut self, node: NodeId, target: NodeId) {
        let task = FencingTask::Fence {
            target: name(target),
            action: FenceVerb::Reboot,
            timeout_s: 60,
            delay_s: 0,
            tolerance_s: 0,
            allow_self: false,
            by_id: false,
        };
        let request = FenceRequest { token: 0, client: "stonith_admin".to_owned(), task };
        self.deliver(node, SubsystemId::Fencer, request.into());
    }

    pub(super) fn grant(&mut self, node: NodeId, granted: bool) {
        let state =
            format!("<ticket_state id='site' granted='{granted}' last-granted='1700000000'/>");
        self.modify(node, 0, "status", &format!("<status><tickets>{state}</tickets></status>"));
    }

    /// Gives each DC the successes of its history and the answers of its fencer again.
    pub(super) fn repeat_results(&mut self) {
        let mut late = Vec::new();
        for (node, sim) in self.core.nodes.iter().filter(|(_, sim)| sim.controller.leads()) {
            let entries = sim.cib.document().root().descendants();
            for entry in entries.filter(|entry| entry.attribute("rc-code") == Some("0")) {
                let resource = entry.parent().and_then(|parent| parent.xml_id()).unwrap();
                late.push((*node, result(resource, entry.attributes())));
            }
            late.extend(sim.own.fence_answers.iter().map(|answer| (*node, answer.clone())));
        }
        for (node, body) in late {
            self.deliver(node, SubsystemId::Controller, body);
        }
    }

    pub(super) fn write_option(&mut self, node: NodeId, key: &str) {
        if !self.core.nodes.contains_key(&node) {
            return;
        }
        let token = self.next_write;
        self.next_write += 1;
        let quorate = self.is_quorate(node);
        self.asked.insert(token, (key.to_owned(), quorate));
        let text = format!(
            "<cluster_property_set id='cib-bootstrap-options'><nvpair id='written-{key}' name='written-{key}' \
             value='{key}'/></cluster_property_set>"
        );
        self.modify(node, token, "crm_config", &text);
    }
}

/// The result of an operation as a node tells it to the DC.
pub fn result<'e>(resource: &str, entry: impl IntoIterator<Item = (&'e str, &'e str)>) -> Body {
    let agent = AgentName { class: "ocf".into(), provider: None, kind: "Virtual".into() };
    let entry = entry.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
    let record = HistoryRecord { resource: resource.to_owned(), agent, entry };
    Body::from(Box::new(ControllerPeer::Acknowledge(record)))
}
