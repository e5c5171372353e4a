//! The IPC endpoint for clients of the attribute manager. Their messages are forwarded unchanged.

use cib_model::manager::{CibAnswer, CibOperation, CibRequest, CibUpdate, Scope};
use cib_model::{Document, Element};
use cluster_ipc::frame::flag;
use cluster_ipc::parts::Message;
use cluster_messages::{AttributesAnswer, AttributesRequest, Outputs, SharedDocument, SubsystemId};
use cluster_types::log;

use super::authority::Right;
use super::session::SessionId;
use super::tag::Tag;
use super::{Clients, Kind};

/// A change of the `status` section that needs the same rights as a request. A request without a name, such as one with a
/// pattern, needs the right to write every attribute of its nodes.
fn like_change(
    request: &Document,
    status: Element<'_>,
    own_node: Option<&str>,
    value: &str,
) -> CibUpdate {
    let mut content = Document::new("status");
    let mut add = |ids: [&str; 4], name: &str| {
        let mut parent = content.root_id();
        for (tag, id) in ["node_state", "transient_attributes", "instance_attributes", "nvpair"]
            .into_iter()
            .zip(ids)
        {
            parent = content.append_element(parent, tag);
            content.set_attribute(parent, "id", id);
        }
        content.set_attribute(parent, "name", name);
        content.set_attribute(parent, "value", value);
    };
    for part in
        request.elements().filter(|part| part.is_empty() || part.attribute("attr_name").is_some())
    {
        let name = part.attribute("attr_name");
        let host = part.attribute("attr_host").filter(|host| !matches!(*host, "" | "localhost"));
        let host = host.or(own_node.filter(|_| name.is_some()));
        let is_host = |state: &Element<'_>| {
            host.is_none() || [state.xml_id(), state.attribute("uname")].contains(&host)
        };
        let states = Vec::from_iter(status.children_named("node_state").filter(is_host));
        let unknown = host.filter(|_| states.is_empty()).map(|host| (host, None));
        for (node, state) in
            states.iter().filter_map(|it| Some((it.xml_id()?, Some(*it)))).chain(unknown)
        {
            let pairs = state
                .and_then(|it| it.child("transient_attributes"))
                .into_iter()
                .flat_map(Element::descendants);
            let pairs = pairs.filter(|it| {
                it.name() == "nvpair" && (name.is_none() || it.attribute("name") == name)
            });
            let mut is_new = true;
            for pair in pairs {
                let [set, id] = [pair.parent(), Some(pair)]
                    .map(|it| it.and_then(Element::xml_id).unwrap_or_default());
                add([node, node, set, id], pair.attribute("name").unwrap_or_default());
                is_new = false;
            }
            if is_new {
                let name = name.unwrap_or("any");
                add(
                    [node, node, &format!("status-{node}"), &format!("status-{node}-{name}")],
                    name,
                );
            }
        }
    }
    CibUpdate::Modify {
        scope: Scope::Section("status".to_owned()),
        content: content.into(),
        create: true,
        scores: false,
    }
}

impl Clients {
    pub(super) fn attributes_message(
        &mut self,
        id: SessionId,
        message: Message,
        mut document: Document,
        out: &mut Outputs,
    ) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        let root = document.root_id();
        let task = document.root().attribute("task").unwrap_or_default().to_owned();
        if session.client.is_none() {
            session.client = document.root().attribute("src").map(str::to_owned);
        }
        if let Some(remote) = &session.remote {
            let host = document.root().attribute("attr_host").filter(|host| !host.is_empty());
            let is_own = |host: &str| host == "localhost" || host.eq_ignore_ascii_case(remote);
            // A query without a host is for all nodes.
            if host.map_or(task != "query", is_own) {
                document.set_attribute(root, "attr_host", remote);
                document.set_attribute(root, "attr_is_remote", "1");
            }
        }
        match session.user(document.root().attribute("attr_user")) {
            Some(user) => document.set_attribute(root, "attr_user", &user),
            None => drop(document.remove_attribute(root, "attr_user")),
        }
        if task == "peer-remove" && !session.has(Right::RemoveNode) {
            log::warn!(
                "ipc: attrd: permission denied: user {} may not remove nodes",
                session.access.user
            );
            return self.acknowledge(id, &message, 4);
        }
        // An update is acknowledged even when the client did not ask for it.
        let wanted = message.flags & flag::RESPONSE_WANTED != 0
            || task.starts_with("update")
            || task == "query";
        if task != "query" && !session.has(Right::ChangeAttributes) {
            // ACLs may name the ids of elements, so the status is read first.
            let (client, user) = (session.name(), None);
            let operation =
                CibOperation::Query { scope: Scope::Section("status".to_owned()), children: true };
            let token = self.ask(id, message, Kind::AttributePermission(document.into(), wanted));
            return out.here(SubsystemId::Cib, CibRequest { token, operation, client, user });
        }
        let token = if wanted { self.ask(id, message, Kind::Attributes) } else { 0 };
        out.here(
            SubsystemId::Attributes,
            AttributesRequest { token, message: SharedDocument::new(document) },
        );
    }

    /// Takes the CIB manager's decision whether a user may change attributes. False if the answer is to something else.
    pub(super) fn attribute_permission(&mut self, answer: &CibAnswer, out: &mut Outputs) -> bool {
        let token = answer.token;
        let Some(pending) = self.pending.get_mut(&token) else { return false };
        let Kind::AttributePermission(message, wanted) = &pending.kind else { return false };
        let (message, wanted) = (message.clone(), *wanted);
        if let (Ok(Some(status)), Some(session)) =
            (&answer.result, self.sessions.get(&pending.session))
        {
            let own_node = session.remote.is_none().then_some(&*self.node);
            let update = like_change(&message, status.root(), own_node, &session.uuid);
            let (operation, client, user) = (
                CibOperation::Update { update, dry_run: true },
                session.name(),
                session.user(None),
            );
            out.here(SubsystemId::Cib, CibRequest { token, operation, client, user });
            return true;
        }
        pending.kind = Kind::Attributes;
        if answer.result == Ok(None) {
            if !wanted {
                self.answered(token);
            }
            let token = if wanted { token } else { 0 };
            out.here(SubsystemId::Attributes, AttributesRequest { token, message });
        } else if let Some(pending) = self.answered(token).filter(|_| wanted) {
            self.acknowledge_always(pending.session, &pending.question, 4);
        }
        true
    }

    pub(super) fn attributes_answer(&mut self, answer: AttributesAnswer) {
        let token = match &answer {
            AttributesAnswer::Accepted { token }
            | AttributesAnswer::TimedOut { token }
            | AttributesAnswer::Refused { token, .. }
            | AttributesAnswer::Values { token, .. } => *token,
            AttributesAnswer::Written(_) => return,
        };
        let Some(pending) = self.answered(token) else { return };
        let (id, question) = (pending.session, &pending.question);
        match answer {
            AttributesAnswer::Written(_) => {}
            AttributesAnswer::Accepted { .. } => self.acknowledge_always(id, question, 112),
            AttributesAnswer::TimedOut { .. } => self.acknowledge_always(id, question, 124),
            AttributesAnswer::Refused { reason, .. } => {
                log::info!("ipc: attrd: rejected a client request: {reason}");
                self.acknowledge_always(id, question, 76);
            }
            AttributesAnswer::Values { name, values, .. } => {
                let nodes: String = values
                    .iter()
                    .map(|value| {
                        Tag::new("node")
                            .attribute("attr_host", &value.node)
                            .maybe("attr_value", value.value.as_deref())
                            .closed()
                    })
                    .collect();
                let reply = Tag::new("attrd_reply")
                    .attribute("t", "attrd")
                    .attribute("subt", "query")
                    .attribute("attr_version", "7")
                    .maybe("attr_name", name.as_deref())
                    .around(&nodes);
                self.respond(id, question, &reply);
            }
        }
    }
}
