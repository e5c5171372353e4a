//! Messages from a client to an executor.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use roxmltree::Node;

use super::element::{Writer, child, needed, number, pairs, parameters};
use super::{ProtocolError, ProxyMessage};
use crate::agent::AgentSpec;
use crate::executor::Alert;
use crate::operation::{Action, Interval, Request, Resource, ResourceId};
use crate::systemd::ManagedUnits;

const UNITS: &str = "understudy_units";
/// Cancel recurring operations when the client that asked for them leaves.
const DROP_RECURRING: u32 = 1;
/// Tell results to the asking client alone.
const ORIGINATOR_ONLY: u32 = 2;
/// Tell only results that differ from the last one told.
const CHANGES_ONLY: u32 = 4;

/// A message from a client to an executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientMessage {
    /// A command to the executor.
    Command(Command),
    /// A proxied IPC message from a cluster node, for a client on the executor's node.
    Proxy(ProxyMessage),
}

/// A version of the protocol, such as 1.2.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProtocolVersion {
    /// The major version, which changes with incompatible changes.
    pub major: u32,
    /// The minor version, which changes with compatible additions.
    pub minor: u32,
}

impl fmt::Display for ProtocolVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

impl FromStr for ProtocolVersion {
    type Err = ProtocolError;

    fn from_str(text: &str) -> Result<Self, ProtocolError> {
        let (major, minor) = text.split_once('.').unwrap_or((text, "0"));
        match (major.parse(), minor.parse()) {
            (Ok(major), Ok(minor)) => Ok(Self { major, minor }),
            _ => Err(ProtocolError::Value {
                attribute: "lrmd_protocol_version",
                value: text.into(),
                expected: "a version like 1.1",
            }),
        }
    }
}

/// A client's first message, with its name and protocol version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hello {
    /// The client's name, for logs. A client without a name receives no events.
    pub name: String,
    /// The client's protocol version.
    pub version: ProtocolVersion,
    /// Whether the client is a cluster node that proxies IPC for clients on the executor's node.
    pub is_provider: bool,
}

/// A client command. Every command except [`CheckWatchdog`](Self::CheckWatchdog) gets a reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// The first command of a connection.
    Hello(Hello),
    /// Register a resource. All clients are notified.
    Register(Resource),
    /// Unregister a resource. All clients are notified.
    Unregister(ResourceId),
    /// Query whether a resource is registered, and with which agent.
    #[doc(alias = "rsc_info")]
    Look(ResourceId),
    /// Run an operation. The reply's code is the call id, which the results carry.
    Execute(Request),
    /// Cancel a queued or recurring operation. The operation then reports a cancelled result.
    Cancel {
        /// The resource of the operation.
        resource: ResourceId,
        /// The action of the operation.
        action: Action,
        /// The interval of the operation; it must be the one that was requested.
        interval: Interval,
    },
    /// List the recurring operations, of all resources or of one.
    ListRecurring(Option<ResourceId>),
    /// A liveness check. It is answered with a reply and a notification.
    Poke,
    /// Tell a remote node which units the cluster manages. Other executors take it for a [`Poke`](Self::Poke).
    Units(ManagedUnits),
    /// Check that the cluster's `fencing-watchdog-timeout` is compatible with this node's watchdog. If it is not, the
    /// executor exits.
    CheckWatchdog(Option<String>),
    /// Run an alert agent.
    Alert(Alert),
}

impl Command {
    /// The operation's name in the protocol.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Hello(_) => "register",
            Self::Register(_) => "lrmd_rsc_register",
            Self::Unregister(_) => "lrmd_rsc_unregister",
            Self::Look(_) => "lrmd_rsc_info",
            Self::Execute(_) => "lrmd_rsc_exec",
            Self::Cancel { .. } => "lrmd_rsc_cancel",
            Self::ListRecurring(_) => "lrmd_get_recurring",
            Self::Poke | Self::Units(_) => "lrmd_rsc_poke",
            Self::CheckWatchdog(_) => "lrmd_check",
            Self::Alert(_) => "lrmd_alert_exec",
        }
    }

    /// Whether the executor sends a reply to this command.
    #[must_use]
    pub fn is_answered(&self) -> bool {
        !matches!(self, Self::CheckWatchdog(_))
    }

    fn options(&self) -> u32 {
        let bit = |is_set, bit| if is_set { bit } else { 0 };
        match self {
            Self::Register(resource) => bit(resource.drop_recurring, DROP_RECURRING),
            Self::Execute(request) => {
                bit(request.originator_only, ORIGINATOR_ONLY)
                    | bit(request.changes_only, CHANGES_ONLY)
            }
            _ => 0,
        }
    }

    pub(super) fn write(&self, text: &mut Writer) {
        text.begin("lrmd_command");
        text.attribute("t", "lrmd");
        text.attribute("lrmd_op", self.name());
        if let Self::Hello(hello) = self {
            text.attribute("lrmd_clientname", &hello.name);
            text.attribute("lrmd_protocol_version", hello.version);
            text.optional("lrmd_is_ipc_provider", hello.is_provider.then_some("true"));
            return;
        }
        let timeout = match self {
            Self::Execute(request) => request.timeout.as_millis(),
            _ => 0,
        };
        text.attribute("lrmd_timeout", timeout);
        text.attribute("lrmd_callopt", self.options());
        text.begin("lrmd_calldata");
        self.write_payload(text);
    }

    fn write_payload(&self, text: &mut Writer) {
        match self {
            Self::CheckWatchdog(timeout) => {
                text.begin("lrmd_op");
                return text.optional("lrmd_watchdog", timeout.as_ref());
            }
            Self::Units(units) => {
                text.begin("lrmd_rsc");
                return text.attribute(UNITS, units);
            }
            Self::Alert(alert) => {
                text.begin("lrmd_alert");
                text.attribute("lrmd_alert_id", &alert.id);
                text.attribute("lrmd_alert_path", alert.path.display());
                text.attribute("lrmd_timeout", alert.timeout.as_millis());
                let pairs = alert.environment.iter().map(|(n, v)| (n.as_str(), v.as_deref()));
                return text.parameters(pairs);
            }
            _ => text.begin("lrmd_rsc"),
        }
        match self {
            Self::Register(resource) => {
                text.attribute("lrmd_rsc_id", &resource.id);
                write_agent(text, &resource.agent);
            }
            Self::Unregister(id) | Self::Look(id) => text.attribute("lrmd_rsc_id", id),
            Self::ListRecurring(id) => text.optional("lrmd_rsc_id", id.as_ref()),
            Self::Cancel { resource, action, interval } => {
                text.attribute("lrmd_rsc_action", action);
                text.attribute("lrmd_rsc_id", resource);
                text.attribute("lrmd_rsc_interval", interval.as_millis());
            }
            Self::Execute(request) => {
                text.attribute("lrmd_rsc_id", &request.resource);
                text.attribute("lrmd_rsc_action", &request.action);
                text.attribute("lrmd_rsc_userdata_str", &request.user_data);
                text.attribute("lrmd_rsc_interval", request.interval.as_millis());
                text.attribute("lrmd_timeout", request.timeout.as_millis());
                text.attribute("lrmd_rsc_start_delay", request.start_delay.as_millis());
                text.parameters(request.parameters.iter().map(|(name, value)| (name, Some(value))));
            }
            Self::Hello(_)
            | Self::Poke
            | Self::Units(_)
            | Self::CheckWatchdog(_)
            | Self::Alert(_) => {}
        }
    }

    pub(super) fn read(root: Node<'_, '_>) -> Result<Self, ProtocolError> {
        // The element's name has no meaning: older clients use others.
        let operation = needed(root, "lrmd_op")?;
        let options: u32 = number(root, "lrmd_callopt")?;
        let data = child(root, "lrmd_calldata").unwrap_or(root);
        let payload = data.first_element_child();
        let resource = || payload.ok_or(ProtocolError::NoResource).and_then(resource_id);
        Ok(match operation {
            "register" => Self::Hello(Hello {
                name: root.attribute("lrmd_clientname").unwrap_or_default().into(),
                version: needed(root, "lrmd_protocol_version")?.parse()?,
                is_provider: root
                    .attribute("lrmd_is_ipc_provider")
                    .is_some_and(|value| value.eq_ignore_ascii_case("true")),
            }),
            "lrmd_rsc_register" => {
                let payload = payload.ok_or(ProtocolError::NoResource)?;
                Self::Register(Resource {
                    id: resource()?,
                    agent: Arc::new(read_agent(payload)?),
                    drop_recurring: options & DROP_RECURRING != 0,
                })
            }
            "lrmd_rsc_unregister" => Self::Unregister(resource()?),
            "lrmd_rsc_info" => Self::Look(resource()?),
            "lrmd_rsc_exec" => {
                Self::Execute(read_request(payload.ok_or(ProtocolError::NoResource)?, options)?)
            }
            "lrmd_rsc_cancel" => {
                let payload = payload.ok_or(ProtocolError::NoResource)?;
                Self::Cancel {
                    resource: needed_id(payload)?,
                    action: read_action(payload)?,
                    interval: Interval::from_millis(number(payload, "lrmd_rsc_interval")?),
                }
            }
            "lrmd_get_recurring" => Self::ListRecurring(resource().ok()),
            "lrmd_rsc_poke" => payload
                .and_then(|it| it.attribute(UNITS))
                .map_or(Self::Poke, |units| Self::Units(ManagedUnits::parse(units))),
            "lrmd_check" => Self::CheckWatchdog(
                payload.and_then(|op| op.attribute("lrmd_watchdog")).map(Into::into),
            ),
            "lrmd_alert_exec" => Self::Alert(read_alert(payload.unwrap_or(root))?),
            other => return Err(ProtocolError::Operation(other.into())),
        })
    }
}

/// The id where its absence means an unknown resource.
pub(super) fn resource_id(node: Node<'_, '_>) -> Result<ResourceId, ProtocolError> {
    let id = node.attribute("lrmd_rsc_id").and_then(|id| ResourceId::new(id).ok());
    id.ok_or(ProtocolError::NoResource)
}

/// The id where its absence is an error of the request.
pub(super) fn needed_id(node: Node<'_, '_>) -> Result<ResourceId, ProtocolError> {
    let value = needed(node, "lrmd_rsc_id")?;
    ResourceId::new(value).map_err(|_| ProtocolError::Value {
        attribute: "lrmd_rsc_id",
        value: value.into(),
        expected: "a resource id",
    })
}

pub(super) fn read_action(node: Node<'_, '_>) -> Result<Action, ProtocolError> {
    let value = needed(node, "lrmd_rsc_action")?;
    Action::new(value).map_err(|_| ProtocolError::Value {
        attribute: "lrmd_rsc_action",
        value: value.into(),
        expected: "the name of an action",
    })
}

pub(super) fn milliseconds(
    node: Node<'_, '_>,
    attribute: &'static str,
) -> Result<Duration, ProtocolError> {
    // Classic peers keep times in 32 bits; a negative one is none.
    let value: i64 = number(node, attribute)?;
    Ok(Duration::from_millis(u64::try_from(value).unwrap_or(0)))
}

fn read_request(node: Node<'_, '_>, options: u32) -> Result<Request, ProtocolError> {
    Ok(Request {
        resource: needed_id(node)?,
        action: read_action(node)?,
        interval: Interval::from_millis(number(node, "lrmd_rsc_interval")?),
        timeout: milliseconds(node, "lrmd_timeout")?,
        start_delay: milliseconds(node, "lrmd_rsc_start_delay")?,
        parameters: Arc::new(parameters(node)?),
        user_data: node.attribute("lrmd_rsc_userdata_str").unwrap_or_default().into(),
        changes_only: options & CHANGES_ONLY != 0,
        originator_only: options & ORIGINATOR_ONLY != 0,
    })
}

fn read_alert(node: Node<'_, '_>) -> Result<Alert, ProtocolError> {
    Ok(Alert {
        id: needed(node, "lrmd_alert_id")?.into(),
        path: PathBuf::from(needed(node, "lrmd_alert_path")?),
        environment: pairs(node).into_iter().map(|(name, value)| (name, Some(value))).collect(),
        timeout: milliseconds(node, "lrmd_timeout")?,
    })
}

pub(super) fn write_agent(text: &mut Writer, agent: &AgentSpec) {
    text.attribute("lrmd_class", agent.standard());
    text.optional("lrmd_provider", agent.provider());
    text.attribute("lrmd_type", agent.kind());
}

pub(super) fn read_agent(node: Node<'_, '_>) -> Result<AgentSpec, ProtocolError> {
    let standard = needed(node, "lrmd_class")?;
    AgentSpec::new(standard, node.attribute("lrmd_provider"), needed(node, "lrmd_type")?).map_err(
        |error| ProtocolError::Value {
            attribute: "lrmd_class",
            value: error.to_string(),
            expected: "a complete agent",
        },
    )
}
