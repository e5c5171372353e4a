//! Messages from an executor to its clients: replies and event notifications.

use std::time::Duration;

use roxmltree::Node;

use super::command::{milliseconds, needed_id, read_action, read_agent, write_agent};
use super::element::{Writer, needed, number};
use super::{Completion, ProtocolError, ProtocolVersion, ProxyMessage};
use crate::agent::AgentSpec;
use crate::executor::Recurring;
use crate::operation::{CallId, Interval, ResourceId};

/// A message from an executor to a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerMessage {
    /// The reply to a command, or the acknowledgement of a proxied message.
    Reply(Reply),
    /// An unsolicited event notification.
    Notification(Notification),
    /// A proxied IPC message from a client on the executor's node, for a cluster node.
    Proxy(ProxyMessage),
}

/// The answer to a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    /// The return code: zero or positive on success, otherwise a negative error number. For an accepted operation it is
    /// the call id.
    pub code: i32,
    /// The command's call id, counted over all clients of the executor.
    pub call: CallId,
    /// The data that the command requested.
    pub body: ReplyBody,
}

/// The data in a reply besides its return code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplyBody {
    /// No data. Also the reply to a request for recurring operations when no resource is registered.
    Empty,
    /// The reply to a client's `Hello`.
    Hello {
        /// The id that the executor assigned to this client.
        client: String,
        /// The executor's protocol version.
        version: ProtocolVersion,
        /// The executor's uptime in whole seconds, if it reports one.
        uptime: Option<Duration>,
        /// The state in which the executor's node joins the cluster (`PCMK_node_start_state`), if configured.
        start_state: Option<String>,
    },
    /// A resource and the agent that it is registered with.
    Resource(ResourceId, AgentSpec),
    /// Resources with their recurring operations.
    Recurring(Vec<(ResourceId, Vec<Recurring>)>),
}

/// An event notification for clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notification {
    /// A resource was registered.
    Registered {
        /// Id of the resource.
        resource: ResourceId,
        /// The call id of the command that registered the resource.
        call: CallId,
    },
    /// A resource was unregistered, or was not registered.
    Unregistered {
        /// Id of the resource.
        resource: ResourceId,
        /// The call id of the command that unregistered the resource.
        call: CallId,
        /// Whether an operation of the resource was still running when it was unregistered.
        busy: bool,
    },
    /// An operation has a result.
    Completed(Box<Completion>),
    /// A client sent a poke (liveness check) to the executor.
    Poked(CallId),
    /// Another client has connected and sent its `Hello`.
    NewClient,
}

/// `EINPROGRESS`: an operation of the resource still runs.
pub(super) const IN_PROGRESS: i32 = -115;

impl Reply {
    /// A reply with a return code and no data.
    #[must_use]
    pub fn plain(code: i32, call: CallId) -> Self {
        Self { code, call, body: ReplyBody::Empty }
    }

    pub(super) fn write(&self, text: &mut Writer) {
        text.begin("lrmd_reply");
        text.attribute("lrmd_rc", self.code);
        text.attribute("lrmd_callid", self.call.0);
        match &self.body {
            ReplyBody::Empty => {}
            ReplyBody::Hello { client, version, uptime, start_state } => {
                text.attribute("lrmd_op", "register");
                text.attribute("lrmd_clientid", client);
                text.attribute("lrmd_protocol_version", version);
                text.optional("uptime", uptime.map(|time| time.as_secs()));
                text.optional("node_start_state", start_state.as_ref());
            }
            ReplyBody::Resource(id, agent) => {
                text.attribute("lrmd_rsc_id", id);
                write_agent(text, agent);
            }
            ReplyBody::Recurring(resources) => {
                for (id, operations) in resources {
                    text.begin("lrmd_rsc");
                    text.attribute("lrmd_rsc_id", id);
                    for operation in operations {
                        text.begin("lrmd_rsc_op");
                        text.attribute("lrmd_rsc_action", &operation.action);
                        text.attribute("lrmd_rsc_interval", operation.interval.as_millis());
                        text.attribute("lrmd_timeout", operation.timeout.as_millis());
                        text.end();
                    }
                    text.end();
                }
            }
        }
    }

    pub(super) fn read(root: Node<'_, '_>) -> Result<Self, ProtocolError> {
        let resources: Vec<_> =
            root.children().filter(|child| child.has_tag_name("lrmd_rsc")).collect();
        let body = if root.attribute("lrmd_op") == Some("register") {
            ReplyBody::Hello {
                client: root.attribute("lrmd_clientid").unwrap_or_default().into(),
                version: needed(root, "lrmd_protocol_version")?.parse()?,
                uptime: match root.attribute("uptime") {
                    Some(_) => Some(Duration::from_secs(number(root, "uptime")?)),
                    None => None,
                },
                start_state: root.attribute("node_start_state").map(Into::into),
            }
        } else if root.has_attribute("lrmd_class") {
            ReplyBody::Resource(needed_id(root)?, read_agent(root)?)
        } else if resources.is_empty() {
            ReplyBody::Empty
        } else {
            ReplyBody::Recurring(
                resources.into_iter().map(read_recurring).collect::<Result<_, _>>()?,
            )
        };
        Ok(Self { code: number(root, "lrmd_rc")?, call: read_call(root)?, body })
    }
}

fn read_recurring(node: Node<'_, '_>) -> Result<(ResourceId, Vec<Recurring>), ProtocolError> {
    let id = needed_id(node)?;
    let operations = node.children().filter(|child| child.has_tag_name("lrmd_rsc_op"));
    let operations = operations.map(|operation| {
        Ok(Recurring {
            resource: id.clone(),
            action: read_action(operation)?,
            interval: Interval::from_millis(number(operation, "lrmd_rsc_interval")?),
            timeout: milliseconds(operation, "lrmd_timeout")?,
        })
    });
    let operations = operations.collect::<Result<_, ProtocolError>>()?;
    Ok((id, operations))
}

fn read_call(root: Node<'_, '_>) -> Result<CallId, ProtocolError> {
    number(root, "lrmd_callid").map(CallId)
}

impl Notification {
    pub(super) fn write(&self, text: &mut Writer) {
        text.begin("lrmd_notify");
        let mut generic = |code: i32, call: &CallId, operation: &str, id: Option<&ResourceId>| {
            text.attribute("lrmd_rc", code);
            text.attribute("lrmd_callid", call.0);
            text.attribute("lrmd_op", operation);
            text.optional("lrmd_rsc_id", id);
        };
        match self {
            Self::Registered { resource, call } => {
                generic(0, call, "lrmd_rsc_register", Some(resource));
            }
            Self::Unregistered { resource, call, busy } => {
                let code = if *busy { IN_PROGRESS } else { 0 };
                generic(code, call, "lrmd_rsc_unregister", Some(resource));
            }
            Self::Poked(call) => generic(0, call, "lrmd_rsc_poke", None),
            Self::NewClient => text.attribute("lrmd_op", "lrmd_rsc_new_client"),
            Self::Completed(completion) => completion.write(text),
        }
    }

    pub(super) fn read(root: Node<'_, '_>) -> Result<Self, ProtocolError> {
        Ok(match needed(root, "lrmd_op")? {
            "lrmd_rsc_register" => {
                Self::Registered { resource: needed_id(root)?, call: read_call(root)? }
            }
            "lrmd_rsc_unregister" => Self::Unregistered {
                resource: needed_id(root)?,
                call: read_call(root)?,
                busy: number::<i32>(root, "lrmd_rc")? == IN_PROGRESS,
            },
            "lrmd_rsc_exec" => Self::Completed(Box::new(Completion::read(root)?)),
            "lrmd_rsc_poke" => Self::Poked(read_call(root)?),
            "lrmd_rsc_new_client" => Self::NewClient,
            other => return Err(ProtocolError::Operation(other.into())),
        })
    }
}
