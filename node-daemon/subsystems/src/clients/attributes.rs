//! The IPC endpoint for clients of the attribute manager. Their messages are forwarded unchanged.

use cib_model::Document;
use cib_model::manager::{CibAnswer, CibOperation, CibRequest, CibUpdate, Scope};
use cib_model::self_healing::{ALERT_TEST, Kind as RecordKind, Record};
use cluster_ipc::frame::flag;
use cluster_ipc::parts::Message;
use cluster_mailbox::{AttributesAnswer, AttributesRequest, Outputs, Room, SharedDocument};

use super::authority::Right;
use super::session::SessionId;
use super::tag::Tag;
use super::{Clients, Kind};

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
        let is_alert_test = task != "query"
            && document.elements().any(|part| part.attribute("attr_name") == Some(ALERT_TEST));
        if is_alert_test && !session.has(Right::TestAlerts) {
            let record = Record::new(&session.uuid, "", None, "");
            let (client, user) = (session.name(), session.user(None));
            let mut status = Document::new("status");
            status.copy_subtree(status.root_id(), RecordKind::AlertTest.element(&record).root());
            let (scope, content) = (Scope::Section("status".to_owned()), status.into());
            let update = CibUpdate::Modify { scope, content, create: false, scores: false };
            let operation = CibOperation::Update { update, dry_run: true };
            let token = self.ask(id, message, Kind::AlertTest(SharedDocument::new(document)));
            return out.here(Room::Cib, CibRequest { token, operation, client, user });
        }
        // An update is acknowledged even when the client did not ask for it.
        let wanted = message.flags & flag::RESPONSE_WANTED != 0
            || task.starts_with("update")
            || task == "query";
        let token = if wanted { self.ask(id, message, Kind::Attributes) } else { 0 };
        out.here(
            Room::Attributes,
            AttributesRequest { token, message: SharedDocument::new(document) },
        );
    }

    /// Takes the CIB manager's decision whether a user may test the alerts. False if the answer is to something else.
    pub(super) fn alert_permission(&mut self, answer: &CibAnswer, out: &mut Outputs) -> bool {
        let token = answer.token;
        let Some(pending) = self.pending.get_mut(&token) else { return false };
        let Kind::AlertTest(message) = &pending.kind else { return false };
        let message = message.clone();
        pending.kind = Kind::Attributes;
        if answer.result.is_ok() {
            out.here(Room::Attributes, AttributesRequest { token, message });
        } else if let Some(pending) = self.answered(token) {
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
