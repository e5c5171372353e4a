//! The IPC endpoints for clients of the CIB manager.

use cib_model::operation::{CallOptions, SECTIONS};
use cib_model::patch::Patch;
use cib_model::{Document, Element};
use cluster_ipc::endpoint::Endpoint;
use cluster_ipc::frame::Layout;
use cluster_ipc::parts::Message;
use cluster_messages::{
    CibAnswer, CibError, CibOperation, CibPeer, CibRequest, CibUpdate, Now, Outputs, Scope,
    SharedDocument, SharedPatch, SubsystemId, UpdateOrigin,
};

use super::legacy::{for_old_clients, from_old_client};
use super::session::{Session, SessionId};
use super::subscriptions::Subscriber;
use super::tag::Tag;
use super::{Clients, Kind, missing_feature, replies};
use crate::cib::concerns_one_node;

/// The answer is discarded.
const DISCARD_REPLY: u32 = 16;
/// Elements without what is below them.
const NO_CHILDREN: u32 = 32;
/// The answer goes out as a response.
const SYNCHRONOUS: u32 = 4096;

const NOT_FOUND: i32 = -6;
const INVALID: i32 = -22;
const DENIED: i32 = -13;
const NOT_PERMITTED: i32 = -1;
const NOT_SUPPORTED: i32 = -93;

/// A call in flight, as its answer names it.
#[derive(Debug, Clone)]
pub(super) struct Call {
    operation: String,
    id: Option<String>,
    options_text: Option<String>,
    options: u32,
    /// The generation of clients whose form of the CIB applies. Our `cibadmin` may ask for the old one in new frames.
    layout: Layout,
    /// Why it is refused, for those who can read it.
    reason: Option<String>,
    /// An XPath, if the paths of what it selects are wanted in place of the elements.
    addresses: Option<String>,
    /// What is to be created.
    created: Option<SharedDocument>,
}

impl Call {
    fn read(root: Element<'_>, layout: Layout) -> Call {
        let text = |name| root.attribute(name).map(str::to_owned);
        let options_text = text("cib_callopt");
        let options = options_text.as_deref().and_then(|text| text.parse().ok()).unwrap_or(0);
        let wanted = CallOptions::XPATH.0 | CallOptions::XPATH_ADDRESS.0;
        let is_query = root.attribute("cib_op") == Some("cib_query");
        Call {
            operation: text("cib_op").unwrap_or_default(),
            id: text("cib_callid"),
            options,
            options_text,
            layout,
            reason: None,
            addresses: text("cib_section").filter(|_| is_query && options & wanted == wanted),
            created: None,
        }
    }

    fn reply(&self, session: &Session, code: i32, output: Option<&Document>) -> String {
        let content = match output {
            Some(output) => Tag::new("cib_calldata").around(&text_for(self.layout, output)),
            None => String::new(),
        };
        Tag::new("cib-reply")
            .attribute("t", "cib")
            .attribute("cib_op", &self.operation)
            .maybe("cib_callid", self.id.as_deref())
            .attribute("cib_clientid", &session.uuid)
            .maybe("cib_callopt", self.options_text.as_deref())
            .attribute("cib_rc", &code.to_string())
            .maybe("cib_reason", self.reason.as_deref())
            .around(&content)
    }
}

/// What a command asks for.
enum Asked {
    Operation(CibOperation),
    Nothing,
}

impl Clients {
    pub(super) fn cib_message(
        &mut self,
        now: Now,
        id: SessionId,
        message: Message,
        document: &Document,
        out: &mut Outputs,
    ) {
        let wants_old = document.root().attribute("cib_dialect") == Some("2.1");
        let layout = if wants_old { Layout::Old } else { message.layout };
        let converted = (layout == Layout::Old).then(|| from_old_client(document));
        let root = converted.as_deref().unwrap_or(document).root();
        let call = Call::read(root, layout);
        let Some(session) = self.sessions.get_mut(&id) else { return };
        if session.client.is_none() {
            session.client = root.attribute("cib_clientname").map(str::to_owned);
        }
        match call.operation.as_str() {
            "register" => {
                let reply = Tag::new("cib_common_callback_worker")
                    .attribute("cib_op", "register")
                    .attribute("cib_clientid", &session.uuid)
                    .closed();
                self.respond(id, &message, &reply);
            }
            "cib_notify" => self.notify_of_changes(id, &message, root, out),
            _ => self.command(now, id, message, root, call, out),
        }
    }

    fn notify_of_changes(
        &mut self,
        id: SessionId,
        message: &Message,
        root: Element<'_>,
        out: &mut Outputs,
    ) {
        let known = root.attribute("cib_notify_type") == Some("cib_diff_notify");
        let on = root.attribute("cib_notify_activate").and_then(cib_model::scalar::parse_boolean);
        let (true, Some(on)) = (known, on) else { return self.acknowledge(id, message, 2) };
        if let Some(session) = self.sessions.get_mut(&id) {
            session.subscriber =
                on.then(|| Subscriber { user: session.cib_user(named_user(root)) });
        }
        if on {
            self.subscriber_added(out);
        }
        self.acknowledge(id, message, 0);
    }

    fn command(
        &mut self,
        now: Now,
        id: SessionId,
        message: Message,
        root: Element<'_>,
        mut call: Call,
        out: &mut Outputs,
    ) {
        let Some(session) = self.sessions.get(&id) else { return };
        let asked = operation(root, &call);
        let modifies =
            !matches!(&asked, Ok(Asked::Nothing | Asked::Operation(CibOperation::Query { .. })));
        let added =
            root.child("cib_calldata").filter(|_| modifies && call.operation != "cib_delete");
        call.reason = added.and_then(missing_feature);
        let asked = match asked {
            Ok(_) if modifies && session.endpoint == Endpoint::CibRead => Err(DENIED),
            Ok(_) if call.reason.is_some() => Err(INVALID),
            other => other,
        };
        let (user, client) = (session.cib_user(named_user(root)), session.name());
        let is_agent = session.is_agent && client != "apply";
        let groups = match (&user, self.groups_of) {
            (Some(user), Some(groups_of)) => Some(groups_of(user)),
            // Only a change that bypasses the manager can be marked as an agent's. Other sessions may be old.
            (Some(_), None) => session.groups.clone().filter(|_| is_agent),
            (None, _) => Some(Vec::new()),
        };
        // The user of a remote node has no groups here.
        let groups = groups.or(session.remote.as_ref().map(|_| Vec::new()));
        // An agent's stop must not fail for lack of quorum.
        let is_direct = groups.is_some()
            && self.cib_restriction.as_ref().is_none_or(|it| is_agent && *it != CibError::Unusable);
        let mut groups = groups.or_else(|| session.groups.clone()).unwrap_or_default();
        match asked {
            Ok(Asked::Nothing) => self.finish(id, &message, &call, 0, None),
            Ok(Asked::Operation(operation)) => {
                if let CibOperation::Update { update: CibUpdate::Create { content, .. }, .. } =
                    &operation
                {
                    call.created = Some(content.clone());
                }
                let only_tried = call.options & CallOptions::DRY_RUN.0 != 0;
                let number = self.ask(id, message, Kind::Cib(call));
                let (updates, dry_run) = match operation {
                    CibOperation::Update { update, dry_run }
                        if is_direct && !concerns_one_node(&update) =>
                    {
                        (vec![update], dry_run)
                    }
                    CibOperation::Transaction(updates)
                        if only_tried || is_direct && !updates.iter().any(concerns_one_node) =>
                    {
                        (updates, only_tried)
                    }
                    // The manager answers questions, and checks upgrades, watchdog timeouts, and changes without
                    // quorum or with a full disk.
                    operation => {
                        let request = CibRequest { token: number, operation, client, user };
                        return out.here(SubsystemId::Cib, request);
                    }
                };
                // Straight into the order of changes; this node's manager answers when it comes out of it.
                groups.extend(is_agent.then(|| crate::cib::agents::GROUP.to_owned()));
                let (node, node_name) = (self.me, self.node.clone());
                let origin = UpdateOrigin { node, node_name, client, user, groups, wall: now.wall };
                out.all(SubsystemId::Cib, CibPeer::Apply { number, origin, updates, dry_run });
            }
            Err(code) => self.finish(id, &message, &call, code, None),
        }
    }

    fn finish(
        &mut self,
        id: SessionId,
        question: &Message,
        call: &Call,
        code: i32,
        output: Option<&Document>,
    ) {
        if call.options & DISCARD_REPLY != 0 {
            return;
        }
        let Some(session) = self.sessions.get(&id) else { return };
        let reply = call.reply(session, code, output);
        if call.options & SYNCHRONOUS != 0 {
            self.respond(id, question, &reply);
        } else {
            self.event(id, &reply);
        }
    }

    pub(super) fn cib_answer(&mut self, answer: CibAnswer) {
        if answer.token == 0 {
            self.cib_restriction = answer.result.err();
            return;
        }
        let Some(pending) = self.answered(answer.token) else { return };
        let code = answer.result.as_ref().err().map_or(0, CibError::code);
        let reason = match &answer.result {
            Err(CibError::Invalid(reason)) => Some(reason.clone()),
            _ => None,
        };
        let (output, refused) = match answer.result {
            Ok(output) => (output, None),
            Err(CibError::Schema { rejected, .. }) => (rejected, None),
            Err(CibError::Exists(id)) => (None, Some(id)),
            Err(_) => (None, None),
        };
        match pending.kind {
            Kind::Cib(call) => {
                let call = Call { reason, ..call };
                let (session, question) = (pending.session, &pending.question);
                if let Some(expression) = &call.addresses {
                    let found = output.as_deref().map(|cib| replies::addresses(cib, expression));
                    return match found {
                        Some(Ok(found)) => self.finish(session, question, &call, 0, Some(&found)),
                        _ => self.finish(session, question, &call, code.min(NOT_FOUND), None),
                    };
                }
                let created = call.created.as_deref().zip(refused);
                let layout = call.layout;
                let object = created.and_then(|(data, id)| replies::refused(data, &id, layout));
                let output = object.as_ref().or(output.as_deref());
                self.finish(session, question, &call, code, output);
            }
            Kind::Attributes
            | Kind::AttributePermission(..)
            | Kind::Fencer(_)
            | Kind::FencePermission(..)
            | Kind::Controller(_)
            | Kind::Permission(_)
            | Kind::Supervisor(_) => {}
        }
    }
}

/// A document as text for clients of a layout.
pub(super) fn text_for(layout: Layout, document: &Document) -> String {
    match layout {
        Layout::Old => for_old_clients(document).root().to_xml_compact(),
        Layout::New => document.root().to_xml_compact(),
    }
}

/// The user on whose behalf a privileged client makes a request.
fn named_user(root: Element<'_>) -> Option<&str> {
    root.attribute("acl_target").or_else(|| root.attribute("cib_user"))
}

/// A request of our own.
pub(super) fn request(token: u64, operation: CibOperation) -> CibRequest {
    CibRequest { token, operation, client: "clients".to_owned(), user: None }
}

/// Reads what a command asks for, or says with which code it is refused.
fn operation(root: Element<'_>, call: &Call) -> Result<Asked, i32> {
    let (name, options) = (call.operation.as_str(), call.options);
    let data = root.child("cib_calldata").and_then(|data| data.children().next());
    let scope = match scope(root, options) {
        _ if call.addresses.is_some() => Scope::All,
        // To clients of the 2.1 series a section that does not exist is the whole CIB.
        Scope::Section(section)
            if call.layout == Layout::Old
                && matches!(name, "cib_query" | "cib_delete")
                && !SECTIONS.contains(&section.as_str())
                && !matches!(section.as_str(), "status" | "configuration") =>
        {
            Scope::All
        }
        scope => scope,
    };
    let operation = match name {
        "cib_query" => CibOperation::Query { scope, children: options & NO_CHILDREN == 0 },
        "cib_commit_transact" => CibOperation::Transaction(transaction(data)?),
        "noop" | "ping" | "cib_sync" | "cib_sync_one" => return Ok(Asked::Nothing),
        "cib_ismaster" | "cib_master" | "cib_slave" | "cib_shutdown_req" => {
            return Err(NOT_PERMITTED);
        }
        "cib_schemas" => return Err(NOT_SUPPORTED),
        _ => CibOperation::Update {
            update: update(name, scope, options, data)?,
            dry_run: options & CallOptions::DRY_RUN.0 != 0,
        },
    };
    Ok(Asked::Operation(operation))
}

fn scope(root: Element<'_>, options: u32) -> Scope {
    match root.attribute("cib_section") {
        None | Some("" | "cib" | "all") => Scope::All,
        Some(expression) if options & CallOptions::XPATH.0 != 0 => Scope::XPath {
            expression: expression.to_owned(),
            multiple: options & CallOptions::MULTIPLE.0 != 0,
        },
        Some(name) => Scope::Section(name.to_owned()),
    }
}

fn update(
    name: &str,
    scope: Scope,
    options: u32,
    data: Option<Element<'_>>,
) -> Result<CibUpdate, i32> {
    let content = || match data {
        Some(data) => Ok(SharedDocument::new(Document::from_subtree(data))),
        None => Err(INVALID),
    };
    Ok(match name {
        "cib_create" => CibUpdate::Create { scope, content: content()? },
        "cib_modify" => CibUpdate::Modify {
            scope,
            content: content()?,
            create: options & CallOptions::CAN_CREATE.0 != 0,
            scores: options & CallOptions::SCORE_UPDATE.0 != 0,
        },
        "cib_replace" => CibUpdate::Replace { scope, content: content()?, keep_version: false },
        "cib_delete" => {
            let content = data.map(|data| SharedDocument::new(Document::from_subtree(data)));
            if content.is_none() && !matches!(scope, Scope::XPath { .. }) {
                return Err(INVALID);
            }
            CibUpdate::Delete { scope, content }
        }
        "cib_erase" => CibUpdate::Erase,
        "cib_bump" => CibUpdate::Bump,
        "cib_upgrade" => CibUpdate::Upgrade,
        "cib_apply_diff" => {
            let patch = Patch::read(data.ok_or(INVALID)?).map_err(|_| INVALID)?;
            CibUpdate::Patch(SharedPatch::new(patch))
        }
        _ => return Err(INVALID),
    })
}

fn transaction(data: Option<Element<'_>>) -> Result<Vec<CibUpdate>, i32> {
    let commands = data.filter(|data| data.name() == "cib_transaction").ok_or(NOT_SUPPORTED)?;
    commands
        .children()
        .map(|command| {
            let options =
                command.attribute("cib_callopt").and_then(|o| o.parse().ok()).unwrap_or(0);
            let name = command.attribute("cib_op").unwrap_or_default();
            let data = command.child("cib_calldata").and_then(|data| data.children().next());
            update(name, scope(command, options), options, data)
        })
        .collect()
}
