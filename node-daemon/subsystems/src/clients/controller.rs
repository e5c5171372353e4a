//! The IPC endpoint for clients of the controller.

use cib_model::{Document, Element};
use cluster_ipc::parts::Message;
use cluster_messages::{
    AgentName, CibAnswer, CibOperation, CibRequest, CibUpdate, ControllerAnswer, ControllerRequest,
    NodeId, Now, Outputs, PeerListing, Scope, SubsystemId, ToController,
};
use cluster_types::log;

use super::authority::{Permit, Right};
use super::envelope::{Answerer, Request};
use super::session::SessionId;
use super::tag::Tag;
use super::{Clients, Kind};

/// A request in flight, with what its answer repeats.
#[derive(Debug, Clone)]
pub(super) struct Call {
    request: Request,
    subject: Option<Subject>,
}

/// The resource an action is about.
#[derive(Debug, Clone)]
struct Subject {
    resource: String,
    agent: Option<AgentName>,
    node: String,
    transition_key: String,
}

impl Clients {
    pub(super) fn controller_message(
        &mut self,
        id: SessionId,
        message: Message,
        document: &Document,
        out: &mut Outputs,
    ) {
        self.acknowledge(id, &message, 112);
        let Some(request) = Request::read(document) else {
            return log::warn!("ipc: crmd: ignoring a client message without crm_task");
        };
        if request.task == "hello" {
            return self.hello(id, document);
        }
        let Some(session) = self.sessions.get_mut(&id) else { return };
        if session.client.is_none() && request.task != "rm_node_cache" {
            log::warn!(
                "ipc: crmd: process {} sent a request before its hello message; disconnecting it",
                session.access.pid
            );
            return self.close(id);
        }
        let right = match request.task.as_str() {
            "lrm_fail" | "probe_again" => Some(Right::DirectController),
            "lrm_delete" => Some(Right::CleanUp),
            "rm_node_cache" => Some(Right::RemoveNode),
            _ => None,
        };
        if right.is_some_and(|right| session.permit(right) == Permit::Denied) {
            log::warn!(
                "ipc: crmd: permission denied: user {} may not request {}; disconnecting the client",
                session.access.user,
                request.task
            );
            return self.close(id);
        }
        if let Some(phase) = document.root().attribute("understudy_cleanup") {
            let is_complete = phase != "begin";
            session.is_cleaning_up = !is_complete;
            // Other users may pause the scheduler only once the ACLs have let them erase a history.
            if is_complete || session.has(Right::DirectController) {
                out.send(ToController::Cleanup { session: id.0, is_complete });
            }
        }
        self.controller_request(
            id,
            message,
            document.root(),
            request,
            Request::payload(document),
            out,
        );
    }

    fn hello(&mut self, id: SessionId, document: &Document) {
        let options = Request::payload(document);
        let text = |name| options.and_then(|options| options.attribute(name));
        let version = ["major_version", "minor_version"]
            .into_iter()
            .all(|name| text(name).is_some_and(|text| text.parse::<u32>().is_ok()));
        let name = text("client_name").filter(|name| !name.is_empty());
        match (name, self.sessions.get_mut(&id)) {
            (Some(name), Some(session)) if version => session.client = Some(name.to_owned()),
            _ => self.close(id),
        }
    }

    fn controller_request(
        &mut self,
        id: SessionId,
        message: Message,
        root: Element<'_>,
        request: Request,
        payload: Option<Element<'_>>,
        out: &mut Outputs,
    ) {
        let number =
            |name| root.attribute(name).and_then(|id| id.parse().ok()).and_then(NodeId::new);
        let name = root.attribute("uname").map(str::to_owned);
        let (session, own) = (id, self.node.clone());
        let subject =
            payload.and_then(|payload| subject(payload, request.host.as_deref().unwrap_or(&own)));
        let (task, host, system) =
            (request.task.clone(), request.host.clone(), request.system.clone());
        if task == "rm_node_cache" {
            return out.here(
                SubsystemId::Controller,
                ControllerRequest::ForgetNode { id: number("id"), name },
            );
        }
        let router = payload.and_then(|payload| payload.attribute("on_node")).map(str::to_owned);
        let call = Call { request, subject: subject.clone() };
        let mut ask = |clients: &mut Clients, asked: &dyn Fn(u64) -> ControllerRequest| {
            let token = clients.ask(
                id,
                message.clone(),
                Kind::Controller(Call {
                    request: call.request.clone(),
                    subject: call.subject.clone(),
                }),
            );
            out.here(SubsystemId::Controller, asked(token));
        };
        match (task.as_str(), subject) {
            ("ping", _) => {
                let node = host.clone().filter(|_| system != "dc");
                ask(self, &|token| ControllerRequest::Ping { token, node: node.clone() });
            }
            ("node-info", _) => {
                let id = number("id");
                let remote = self.sessions.get(&session).and_then(|own| own.remote.clone());
                let name = name.or(remote.filter(|_| id.is_none()));
                ask(self, &|token| ControllerRequest::NodeInfo { token, id, name: name.clone() });
            }
            ("list-nodes", _) => ask(self, &|token| ControllerRequest::ListNodes { token }),
            ("probe_again", _) => {
                ask(self, &|token| ControllerRequest::Reprobe { token, node: router.clone() });
            }
            ("lrm_delete", Some(subject)) if !self.has(session, Right::CleanUp) => {
                let token = self.ask(id, message, Kind::Permission(call));
                self.ask_permission(session, token, &subject, out);
            }
            ("lrm_delete", Some(subject)) => ask(self, &|token| clean_up(token, &subject)),
            ("lrm_fail", Some(Subject { resource, agent, node, .. })) => ask(self, &|token| {
                let (node, resource, agent) = (node.clone(), resource.clone(), agent.clone());
                ControllerRequest::Fail { token, node, resource, agent }
            }),
            _ => log::warn!("ipc: crmd: ignoring unsupported or incomplete request {task}"),
        }
    }

    /// Asks the CIB manager, which knows the ACLs, whether the user may delete the resource's
    /// history. Whoever may do that may also have it cleaned up.
    fn ask_permission(&self, id: SessionId, token: u64, subject: &Subject, out: &mut Outputs) {
        let Some(session) = self.sessions.get(&id) else { return };
        let Subject { resource, node, .. } = subject;
        let expression = format!(
            "//node_state[@uname='{node}']/lrm/lrm_resources/lrm_resource[@id='{resource}']"
        );
        let scope = Scope::XPath { expression, multiple: true };
        let update = CibUpdate::Delete { scope, content: None };
        let operation = CibOperation::Update { update, dry_run: true };
        let (client, user) = (session.name(), session.user(None));
        out.here(SubsystemId::Cib, CibRequest { token, operation, client, user });
    }

    /// Takes the answer to such a question. False if it is one to something else.
    pub(super) fn permission(&mut self, now: Now, answer: &CibAnswer, out: &mut Outputs) -> bool {
        if self.attribute_permission(answer, out) {
            return true;
        }
        let Some(pending) = self.pending.get_mut(&answer.token) else { return false };
        let Kind::Permission(call) = &pending.kind else { return false };
        let (call, token) = (call.clone(), answer.token);
        let subject = call.subject.clone();
        pending.kind = Kind::Controller(call);
        match (&answer.result, subject) {
            (Ok(_), Some(subject)) => {
                if self.sessions.get(&pending.session).is_some_and(|it| it.is_cleaning_up) {
                    let session = pending.session.0;
                    out.send(ToController::Cleanup { session, is_complete: false });
                }
                out.here(SubsystemId::Controller, clean_up(token, &subject));
            }
            (Err(error), _) => {
                let result = Err(error.to_string());
                self.controller_answer(now, ControllerAnswer::Done { token, result });
            }
            (Ok(_), None) => {}
        }
        true
    }

    pub(super) fn controller_answer(&mut self, now: Now, answer: ControllerAnswer) {
        let token = match &answer {
            ControllerAnswer::State { token, .. }
            | ControllerAnswer::Node { token, .. }
            | ControllerAnswer::Nodes { token, .. }
            | ControllerAnswer::Done { token, .. } => *token,
        };
        let of_supervisor =
            self.pending.get(&token).is_some_and(|p| matches!(p.kind, Kind::Supervisor(_)));
        if let (true, ControllerAnswer::State { state, .. }) = (of_supervisor, &answer) {
            self.wait_limit.retain(|(_, waiting)| *waiting != token);
            return self.supervisor_state(now, token, Some(state));
        }
        let Some(pending) = self.answered(token) else { return };
        let (Kind::Controller(call), Some(session)) =
            (&pending.kind, self.sessions.get(&pending.session))
        else {
            return;
        };
        let mut from = Answerer { system: "crmd", node: Some(self.node.as_str()) };
        let mut task = call.request.task.as_str();
        let payload = match &answer {
            ControllerAnswer::State { state, dc, node, .. } => {
                from.node = Some(node.as_str());
                if call.request.system == "dc" {
                    from = Answerer { system: "dc", node: dc.as_deref() };
                }
                ping_response(from.system, state)
            }
            ControllerAnswer::Node { node, quorate, .. } => node_info(node.as_ref(), *quorate),
            ControllerAnswer::Nodes { nodes, .. } => list_nodes(nodes),
            ControllerAnswer::Done { result, .. } => match &call.subject {
                Some(subject) => {
                    (task, from.system) = ("lrm_invoke", "lrmd");
                    invoked(subject, &call.request.task, result.as_ref().err())
                }
                // A ping has no error reply.
                None if result.is_err() && task == "ping" => return self.close(pending.session),
                None => String::new(),
            },
        };
        let text = call.request.answer(session, now, from, task, &payload);
        self.event(pending.session, &text);
    }
}

fn clean_up(token: u64, subject: &Subject) -> ControllerRequest {
    let Subject { resource, agent, node, .. } = subject.clone();
    ControllerRequest::CleanUp { token, node, resource, agent }
}

fn subject(payload: Element<'_>, node: &str) -> Option<Subject> {
    let primitive = payload.child("primitive")?;
    let text = |name| primitive.attribute(name).map(str::to_owned);
    let agent = text("class").zip(text("type")).map(|(class, kind)| AgentName {
        class,
        provider: text("provider"),
        kind,
    });
    Some(Subject {
        resource: text("id")?,
        agent,
        node: payload.attribute("on_node").unwrap_or(node).to_owned(),
        transition_key: payload.attribute("transition-key").unwrap_or_default().to_owned(),
    })
}

fn ping_response(system: &str, state: &str) -> String {
    Tag::new("ping_response")
        .attribute("crm_subsystem", system)
        .attribute("crmd_state", state)
        .attribute("result", "ok")
        .closed()
}

fn node_info(node: Option<&PeerListing>, quorate: bool) -> String {
    let state = node.map(|node| if node.member { "member" } else { "lost" });
    Tag::new("node")
        .attribute("crm_subsystem", "crmd")
        .attribute("have-quorum", if quorate { "true" } else { "false" })
        .maybe("id", node.map(|node| node.id.as_str()))
        .maybe("uname", node.map(|node| node.name.as_str()))
        .maybe("crmd", state)
        .attribute("remote_node", if node.is_some_and(|n| n.is_remote) { "true" } else { "false" })
        .closed()
}

fn list_nodes(nodes: &[PeerListing]) -> String {
    let listed: String = nodes
        .iter()
        .map(|node| {
            Tag::new("node")
                .attribute("id", &node.id)
                .attribute("uname", &node.name)
                .attribute("in_ccm", if node.member { "member" } else { "lost" })
                .closed()
        })
        .collect();
    Tag::new("nodes").around(&listed)
}

/// The history entry with which a controller answers that an action was done.
fn invoked(subject: &Subject, task: &str, failure: Option<&String>) -> String {
    let Subject { resource, agent, node, transition_key } = subject;
    let operation = if task == "lrm_fail" { "asyncmon" } else { "delete" };
    let (code, status) = if failure.is_some() { ("1", "4") } else { ("0", "0") };
    let kind = if operation == "delete" { "last" } else { "last_failure" };
    let entry = Tag::new("lrm_rsc_op")
        .attribute("id", &format!("{resource}_{kind}_0"))
        .attribute("operation_key", &format!("{resource}_{operation}_0"))
        .attribute("operation", operation)
        .attribute("transition-key", transition_key)
        .attribute("transition-magic", &format!("{status}:{code};{transition_key}"))
        .maybe("exit-reason", failure.map(String::as_str))
        .attribute("rc-code", code)
        .attribute("op-status", status)
        .attribute("call-id", "0")
        .attribute("interval", "0")
        .closed();
    let history = Tag::new("lrm_resource")
        .attribute("id", resource)
        .maybe("class", agent.as_ref().map(|agent| agent.class.as_str()))
        .maybe("provider", agent.as_ref().and_then(|agent| agent.provider.as_deref()))
        .maybe("type", agent.as_ref().map(|agent| agent.kind.as_str()))
        .around(&entry);
    let lrm =
        Tag::new("lrm").attribute("id", node).around(&Tag::new("lrm_resources").around(&history));
    Tag::new("node_state").attribute("id", node).attribute("uname", node).around(&lrm)
}

#[cfg(test)]
mod tests {
    use cluster_ipc::endpoint::Endpoint;
    use cluster_ipc::frame::Layout;
    use cluster_messages::{Address, Body, CibError, Envelope, Target};

    use super::*;
    use crate::clients::{Access, Action};

    const HELLO: &str = "<create_request crm_task='hello' crm_sys_to='crmd' reference='1'><crm_xml><options \
                         client_name='crm_resource' major_version='0' minor_version='1'/></crm_xml></create_request>";
    const DELETE: &str = "<create_request crm_task='lrm_delete' crm_sys_to='lrmd' reference='2'><crm_xml><rsc_op \
                          on_node='n1'><primitive id='d' class='lsb' type='x'/></rsc_op></crm_xml></create_request>";

    fn say(clients: &mut Clients, id: SessionId, text: &str) -> Outputs {
        let mut out = Outputs::default();
        let message = Message { id: 1, flags: 0, layout: Layout::New, text: text.to_owned() };
        clients.received(Now::default(), id, message, &mut out);
        out
    }

    #[test]
    fn only_a_user_who_may_clean_up_pauses_the_scheduler() {
        let begin = "<create_request crm_task='ping' crm_sys_to='crmd' reference='3' understudy_cleanup='begin'/>";
        let pauses = |out: Outputs| {
            matches!(
                out.envelopes.front(),
                Some((_, Body::ToController(ToController::Cleanup { is_complete: false, .. })))
            )
        };
        for (privileged, allowed) in [(true, true), (false, true), (false, false)] {
            let mut clients = Clients::new(NodeId::new(1).unwrap(), "n1", |_| Vec::new());
            let access = Access { pid: 7, user: "anna".to_owned(), privileged };
            let id = clients.connected(Endpoint::Controller, access, 1 << 16);
            say(&mut clients, id, HELLO);
            assert_eq!(pauses(say(&mut clients, id, begin)), privileged);
            if !privileged {
                let (token, mut out) = (clients.next_token, Outputs::default());
                say(&mut clients, id, DELETE);
                let result = if allowed { Ok(None) } else { Err(CibError::Denied) };
                assert!(clients.permission(Now::default(), &CibAnswer { token, result }, &mut out));
                assert_eq!(pauses(out), allowed);
            }
        }
    }

    #[test]
    fn whoever_may_delete_a_history_may_have_it_cleaned_up() {
        for (result, allowed) in [(Ok(None), true), (Err(CibError::Denied), false)] {
            let me = NodeId::new(1).unwrap();
            let mut clients = Clients::new(me, "n1", |_| Vec::new());
            let access = Access { pid: 7, user: "anna".to_owned(), privileged: false };
            let id = clients.connected(Endpoint::Controller, access, 1 << 16);
            say(&mut clients, id, HELLO);
            let asked = say(&mut clients, id, DELETE).envelopes.pop_front();
            let Some((_, Body::CibRequest(request))) = asked else { panic!("{asked:?}") };
            assert_eq!(request.user.as_deref(), Some("anna"));
            assert!(matches!(request.operation, CibOperation::Update { dry_run: true, .. }));
            let (from, to) = (
                Address { node: me, subsystem: SubsystemId::Cib },
                Target::Here(SubsystemId::Clients),
            );
            let body = CibAnswer { token: request.token, result }.into();
            let mut out = Outputs::default();
            clients.handle(Now::default(), Envelope { from, to, body }, &mut out);
            let ordered = matches!(
                out.envelopes.pop_front(),
                Some((_, Body::ControllerRequest(ControllerRequest::CleanUp { .. })))
            );
            let mut answers = std::iter::from_fn(|| clients.poll_action());
            let answered = answers.any(|action| matches!(action, Action::Send { .. }));
            assert_eq!((ordered, answered), (allowed, !allowed));
        }
    }
}
