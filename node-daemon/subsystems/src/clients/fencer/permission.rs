//! Authorises fencing requests from members of the group `haclient`. Fencing changes a node's status, so with ACLs
//! enabled the user needs write access to the target's `node_state`. The CIB manager checks that with a dry run.

use cib_model::Document;
use cluster_ipc::parts::Message;
use cluster_messages::{
    CibAnswer, CibOperation, CibRequest, CibUpdate, FencingTask, Outputs, Scope, SubsystemId,
};
use cluster_types::log;

use super::{Call, orders};
use crate::clients::session::SessionId;
use crate::clients::{Clients, Kind};

/// Whether a task changes the state of a node or the record of it.
pub(super) fn is_needed(task: &FencingTask) -> bool {
    matches!(
        task,
        FencingTask::Fence { .. }
            | FencingTask::Confirm { .. }
            | FencingTask::CleanUpHistory { .. }
    )
}

impl Clients {
    pub(super) fn ask_fence_permission(
        &mut self,
        id: SessionId,
        message: Message,
        call: Call,
        task: FencingTask,
        out: &mut Outputs,
    ) {
        let Some(session) = self.sessions.get(&id) else { return };
        let (client, user) = (session.name(), session.user(None));
        // Creating an entry also tests a target that has none yet.
        let mut content = Document::new("node_state");
        let root = content.root_id();
        content.set_attribute(root, "id", "fencing-permission");
        content.set_attribute(root, "uname", call.target.as_deref().unwrap_or("*"));
        let update = CibUpdate::Create {
            scope: Scope::Section("status".to_owned()),
            content: content.into(),
        };
        let operation = CibOperation::Update { update, dry_run: true };
        let token = self.ask(id, message, Kind::FencePermission(call, task));
        out.here(SubsystemId::Cib, CibRequest { token, operation, client, user });
    }

    /// Takes the result of the dry run. False if the answer is to another request.
    pub(in crate::clients) fn fence_permission(
        &mut self,
        answer: &CibAnswer,
        out: &mut Outputs,
    ) -> bool {
        let awaited = self.pending.get(&answer.token).map(|pending| &pending.kind);
        if !matches!(awaited, Some(Kind::FencePermission(..))) {
            return false;
        }
        if let Some(pending) = self.answered(answer.token)
            && let Kind::FencePermission(call, task) = pending.kind
        {
            let (id, question) = (pending.session, pending.question);
            match &answer.result {
                Ok(_) => self.order(id, question, call, task, out),
                Err(error) => {
                    log::info!("ipc: refused {} of an unprivileged user: {error}", call.operation);
                    self.fence_reply(id, &question, &call, &orders::denied(), None, "");
                }
            }
        }
        true
    }
}
