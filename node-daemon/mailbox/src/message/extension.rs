//! Messages that were added after [`Body`], the enum of messages between subsystems, was released.
//!
//! `Body` is exhaustive and encoded by position, so it cannot get new variants. A new message is therefore wrapped in
//! the only opaque variant, [`Body::FencerPeer`], as a marker, a format version and the encoded value. No real fencer
//! message has that marker.

use cluster_incident::exchange;
use cluster_tenure::Refusal;
use serde::{Deserialize, Serialize};

use super::tenure::{TenureEvent, TenureRequest, Terms};
use super::{ActionRequest, AgentName, Body, ExecutorPlace, HiddenValues, Operation};
use crate::{NodeId, Room, decode, encode};

const MARKER: &[u8] = b"\0EXT";
/// Changes only if an existing variant changes. A new variant goes to the end, and older nodes ignore it.
const VERSION: u8 = 1;

/// A message between the daemon's subsystems that is not a variant of [`Body`], because that enum cannot grow.
#[doc(hidden)]
#[derive(Debug, Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Extension {
    /// A message of a newer release. Receivers ignore it.
    Unknown,
    /// From messaging: this subsystem of the local node is not running, and will not answer its pending requests.
    SubsystemDown(Room),
    /// From messaging: this subsystem of the local node receives messages from now on.
    SubsystemUp(Room),
    /// From the messaging subsystem: the processes on these nodes have exited, but the nodes are still cluster members.
    /// Sent before the corresponding process group membership change.
    PeersExited(Vec<NodeId>),
    /// To the messaging subsystem: a request about tenures and claims.
    TenureRequest(TenureRequest),
    /// From the messaging subsystem: an event about tenures and claims.
    TenureEvent(TenureEvent),
    /// From the DC to a controller: execute an action that first needs a claim.
    Invoke {
        /// The transition action to execute, as in `ControllerPeer::Invoke`.
        action: ActionRequest,
        /// The conditions under which the cluster grants the claim.
        terms: Terms,
    },
    /// From the controller to the executor: run an operation that first needs a claim.
    Execute {
        /// The node on which the operation is to run.
        place: ExecutorPlace,
        /// The resource operation to run, as in `ExecutorRequest::Execute`.
        operation: Operation,
        /// The conditions under which the cluster grants the claim.
        terms: Terms,
    },
    /// From the executor to the controller: an operation did not run, because its claim was refused.
    OperationRefused {
        /// The node on which the refused operation was to run.
        place: ExecutorPlace,
        /// The resource operation that was refused.
        operation: Operation,
        /// Why the cluster refused permission to run the resource.
        refusal: Refusal,
    },
    /// From a controller to the DC: an action did not run, because its claim was refused.
    ActionRefused {
        /// The action's transition key.
        key: String,
        /// Why the cluster refused permission to run the resource.
        refusal: Refusal,
    },
    /// From the DC to a controller: probe a resource, to check whether the node's claim is stale.
    Reprobe {
        /// The probe action, which identifies the node and the resource to check.
        probe: ActionRequest,
        /// Whether the controller may execute `probe` directly, for a node on which the scheduler would not schedule a
        /// probe.
        may_run: bool,
    },
    /// From the messaging subsystem of any node to all controllers: claims of this cluster node were forcibly released.
    ClaimsRevoked(NodeId),
    /// To and from the messaging subsystem: an encoded message of the `cluster-incident` crate about the cluster event
    /// log.
    Events(Vec<u8>),
    /// From the host of a remote node's connection to all controllers: how a resource was started there.
    RemoteDefinition {
        /// The name of the remote node.
        node: String,
        /// The id of the resource.
        resource: String,
        /// `None` once the resource has stopped.
        definition: Option<Definition>,
    },
    /// From the DC to a controller: probe this resource, which is no longer configured, if the node has started it.
    ProbeDeleted(String),
    /// From a client to its controller, and from there to the DC: a cleanup begins or is complete. The DC does not
    /// run the scheduler in between.
    Cleanup {
        /// Identifies the client on its node.
        session: u64,
        /// Whether the CIB shows all effects of the cleanup.
        is_complete: bool,
    },
    /// From the fencer to messaging: the cluster nodes in the CIB.
    ListedNodes(Vec<crate::NodeName>),
}

/// The agent and parameters with which a resource was started or found running on a node.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    /// The resource agent.
    pub agent: AgentName,
    /// The instance attributes.
    pub parameters: HiddenValues,
    /// Whether an administrator has erased the resource's history since.
    pub is_cleaned_up: bool,
    /// Whether a stop has failed since.
    pub has_failed_stop: bool,
}

impl From<Extension> for Body {
    fn from(extension: Extension) -> Body {
        // A value that is too long arrives as `Unknown`.
        Body::FencerPeer([MARKER, &[VERSION], &encode(&extension).unwrap_or_default()].concat())
    }
}

impl From<&exchange::Message> for Body {
    fn from(message: &exchange::Message) -> Body {
        Extension::Events(message.encode()).into()
    }
}

impl Body {
    /// The message about the record of events that this body wraps.
    #[doc(hidden)]
    pub fn events(&self) -> Option<exchange::Message> {
        let Extension::Events(bytes) = self.extension()? else { return None };
        exchange::Message::decode(&bytes)
    }

    /// Decodes the [`Extension`] message that this body wraps; `None` for any other body.
    #[doc(hidden)]
    pub fn extension(&self) -> Option<Extension> {
        let Body::FencerPeer(bytes) = self else { return None };
        Some(match bytes.strip_prefix(MARKER)? {
            [VERSION, value @ ..] => decode(value).unwrap_or(Extension::Unknown),
            _ => Extension::Unknown,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_versions_and_variants_are_unknown() {
        for rest in [&[VERSION + 1, 0][..], &[VERSION, 127], &[]] {
            let body = Body::FencerPeer([MARKER, rest].concat());
            assert!(matches!(body.extension(), Some(Extension::Unknown)), "{rest:?}");
        }
    }

    #[test]
    fn a_fencer_message_is_no_extension() {
        assert!(Body::FencerPeer(b"a fencer message".to_vec()).extension().is_none());
    }
}
