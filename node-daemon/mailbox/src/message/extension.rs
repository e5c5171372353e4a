//! The envelope for all messages that are newer than [`Body`].
//!
//! `Body` is exhaustive and encoded by position, so it cannot grow. An extension travels in its only opaque variant,
//! [`Body::FencerPeer`], as a marker, a format version and the encoded value. No fencer message has that marker.

use cluster_tenure::Refusal;
use serde::{Deserialize, Serialize};

use super::tenure::{TenureEvent, TenureRequest, Terms};
use super::{ActionRequest, Body, ExecutorPlace, Operation};
use crate::{NodeId, Room, decode, encode};

const MARKER: &[u8] = b"\0EXT";
/// Changes only if an existing variant changes. A new variant goes to the end, and older nodes ignore it.
const VERSION: u8 = 1;

/// A message between the daemon's own subsystems.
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
    /// From messaging, ahead of the group view: these nodes' processes have exited, but the nodes are still in the ring.
    PeersExited(Vec<NodeId>),
    /// To messaging: a request about tenures or claims.
    TenureRequest(TenureRequest),
    /// From messaging: an event about tenures or claims.
    TenureEvent(TenureEvent),
    /// From the DC to a controller: an action that needs a claim.
    Invoke {
        /// As in `ControllerPeer::Invoke`.
        action: ActionRequest,
        /// The conditions for granting the claim.
        terms: Terms,
    },
    /// From the controller to the executor: an operation that needs a claim.
    Execute {
        /// Where it is to run.
        place: ExecutorPlace,
        /// As in `ExecutorRequest::Execute`.
        operation: Operation,
        /// The conditions for granting the claim.
        terms: Terms,
    },
    /// From the executor to the controller: an operation did not get its claim, and has not run.
    OperationRefused {
        /// Where it was to run.
        place: ExecutorPlace,
        /// The operation.
        operation: Operation,
        /// The reason.
        refusal: Refusal,
    },
    /// From a controller to the DC: an action did not get its claim, and has not run.
    ActionRefused {
        /// The action's transition key.
        key: String,
        /// The reason.
        refusal: Refusal,
    },
    /// From the DC to a controller: find out whether a claimed resource is running.
    Reprobe {
        /// Names the node and the resource.
        probe: ActionRequest,
        /// Whether `probe` itself may be run, if the scheduler does not probe there.
        may_run: bool,
    },
    /// From any node's messaging to all controllers: claims of this cluster node were released by force.
    ClaimsRevoked(NodeId),
    /// To and from messaging: a message of `cluster-incident` about the record of events.
    Events(Vec<u8>),
}

impl From<Extension> for Body {
    fn from(extension: Extension) -> Body {
        // A value that is too long arrives as `Unknown`.
        Body::FencerPeer([MARKER, &[VERSION], &encode(&extension).unwrap_or_default()].concat())
    }
}

impl Body {
    /// The extension that this body carries, if it is one.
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
