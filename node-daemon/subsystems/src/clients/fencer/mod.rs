//! The IPC endpoint for clients of the fencer.

mod answers;
mod orders;
mod permission;

use cib_model::{Document, Element};

pub(super) use self::answers::News;
use cluster_ipc::parts::Message;
use cluster_messages::{FenceRequest, FencingResult, FencingTask, Now, Outputs, SubsystemId};

use self::answers::with_result;
use super::authority::{Permit, Right};
use super::session::{Session, SessionId};
use super::tag::Tag;
use super::{Clients, Kind};

/// Fencing of oneself is allowed.
const ALLOW_SELF: u32 = 2;
/// A human says that the node is down.
const MANUAL: u32 = 8;
/// The target is given by its id.
const BY_ID: u32 = 1 << 9;
/// Nobody reads the answer.
const DISCARD_REPLY: u32 = 16;
/// The answer goes out as a response.
const SYNCHRONOUS: u32 = 4096;
/// Past operations are to be forgotten.
const CLEAN_UP: u32 = 1 << 19;
/// Past operations are to be compared with those of peers.
const BROADCAST: u32 = 1 << 20;

/// A call in flight, as its answer names it.
#[derive(Debug, Clone)]
pub(super) struct Call {
    operation: String,
    id: String,
    options_text: Option<String>,
    options: u32,
    target: Option<String>,
    action: Option<String>,
    /// Past operations were asked for, not their deletion.
    lists: bool,
}

impl Call {
    fn read(root: Element<'_>) -> Call {
        let text = |name| root.attribute(name).map(str::to_owned);
        let within = |name| root.descendants().find_map(|e| e.attribute(name)).map(str::to_owned);
        let options_text = text("st_callopt");
        let options = options_text.as_deref().and_then(|text| text.parse().ok()).unwrap_or(0);
        Call {
            operation: text("st_op").unwrap_or_default(),
            id: text("st_callid").unwrap_or_else(|| "0".to_owned()),
            options,
            options_text,
            target: within("st_target"),
            action: within("st_device_action"),
            lists: options & CLEAN_UP == 0,
        }
    }

    fn reply(
        &self,
        session: &Session,
        result: &FencingResult,
        delegate: Option<&str>,
        data: &str,
    ) -> String {
        let content =
            if data.is_empty() { String::new() } else { Tag::new("st_calldata").around(data) };
        let client = format!("{}.{}", session.name(), session.access.pid);
        let tag = Tag::new("st-reply")
            .attribute("t", "stonith-ng")
            .attribute("st_op", &self.operation)
            .attribute("st_callid", &self.id)
            .attribute("st_clientid", &session.uuid)
            .attribute("st_clientname", &client)
            .maybe("st_callopt", self.options_text.as_deref())
            .maybe("st_delegate", delegate);
        with_result(tag, result).around(&content)
    }
}

impl Clients {
    pub(super) fn fencer_message(
        &mut self,
        _: Now,
        id: SessionId,
        message: Message,
        document: &Document,
        out: &mut Outputs,
    ) {
        let root = document.root();
        let mut call = Call::read(root);
        let by_id = call.target.as_ref().filter(|_| call.options & BY_ID != 0);
        if let Some(name) = by_id.and_then(|id| self.names.get(&id.parse().ok()?)) {
            call.target = Some(name.clone());
            call.options &= !BY_ID;
        }
        let Some(session) = self.sessions.get_mut(&id) else { return };
        if root.attribute("crm_task").is_some() {
            // Peers forget a node when the controller says so.
            return self.acknowledge(id, &message, 112);
        }
        if session.client.is_none() {
            session.client = root.attribute("st_clientname").map(str::to_owned);
        }
        match call.operation.as_str() {
            "register" => {
                let reply = Tag::new("stonith_command")
                    .attribute("st_op", "register")
                    .attribute("st_clientid", &session.uuid)
                    .closed();
                self.respond(id, &message, &reply);
            }
            "st_notify" => {
                let news = |name| root.attribute(name).and_then(News::from_name);
                if let Some(news) = news("st_notify_activate") {
                    session.fencing.insert(news);
                }
                if let Some(news) = news("st_notify_deactivate") {
                    session.fencing.remove(&news);
                }
                self.acknowledge(id, &message, 0);
            }
            "poke" => {}
            _ => match orders::task(self.has(id, Right::ConfigureFencing), root, &call) {
                Ok(task) if permission::is_needed(&task) => match self.permit(id, Right::Fence) {
                    Permit::Granted => self.order(id, message, call, task, out),
                    Permit::ByAcls => self.ask_fence_permission(id, message, call, task, out),
                    Permit::Denied => {
                        self.fence_reply(id, &message, &call, &orders::denied(), None, "")
                    }
                },
                Ok(task) => self.order(id, message, call, task, out),
                Err(result) => self.fence_reply(id, &message, &call, &result, None, ""),
            },
        }
    }

    fn order(
        &mut self,
        id: SessionId,
        message: Message,
        call: Call,
        task: FencingTask,
        out: &mut Outputs,
    ) {
        let client = self.sessions.get(&id).map(|s| format!("{}.{}", s.name(), s.access.pid));
        let token = self.ask(id, message, Kind::Fencer(call));
        out.here(
            SubsystemId::Fencer,
            FenceRequest { token, client: client.unwrap_or_default(), task },
        );
    }
}

#[cfg(test)]
mod tests {
    use cluster_ipc::endpoint::Endpoint;
    use cluster_ipc::frame::Layout;
    use cluster_messages::{Body, NodeId};

    use super::*;
    use crate::clients::Access;

    #[test]
    fn an_id_is_resolved_for_every_kind_of_request() {
        let mut clients = Clients::new(NodeId::new(1).unwrap(), "n1", |_| Vec::new());
        clients.names.insert(NodeId::new(2).unwrap(), "bert".to_owned());
        let access = Access { pid: 7, user: "root".to_owned(), privileged: true };
        let session = clients.connected(Endpoint::Fencer, access, 1 << 16);
        for (operation, options) in
            [("st_fence", 0), ("st_fence", MANUAL), ("st_fence_history", 0), ("st_query", 0)]
        {
            let options = options | BY_ID;
            let text = format!(
                "<c st_op='{operation}' st_callopt='{options}' st_target='2' st_device_action='off'/>"
            );
            let mut out = Outputs::default();
            clients.received(
                Now::default(),
                session,
                Message { id: 1, flags: 0, layout: Layout::New, text },
                &mut out,
            );
            let Some((_, Body::FenceRequest(request))) = out.envelopes.pop_back() else {
                panic!("{operation}")
            };
            assert!(format!("{:?}", request.task).contains("bert"), "{request:?}");
        }
    }
}
