//! The controller's messages.

use std::collections::BTreeMap;
use std::time::Duration;

use quorum::election::Candidate;
use serde::{Deserialize, Serialize};

use crate::{Certificate, NodeId, SharedDocument};

/// An election ballot, as the XML attributes of Pacemaker's vote message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ElectionBallot(pub Vec<(String, String)>);

impl ElectionBallot {
    /// The ballot in the form in which it is sent.
    pub fn new(ballot: &quorum::election::Ballot) -> ElectionBallot {
        let attributes = ballot.to_attributes();
        ElectionBallot(
            attributes.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
        )
    }

    /// Parses the ballot.
    ///
    /// # Errors
    /// When attributes are missing or invalid.
    pub fn read(&self) -> Result<quorum::election::Ballot, quorum::election::BallotError> {
        quorum::election::Ballot::from_attributes(|name| {
            self.0.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
        })
    }
}

/// The identity with which a node takes part in elections.
pub fn candidate(me: NodeId, name: &str, timeout: Duration) -> Candidate {
    let version = policy_engine::transition::FEATURE_SET.parse().expect("our own feature set");
    Candidate { id: me.into(), name: name.to_owned(), version, timeout }
}

/// The version of a node's CIB, which the DC compares during a join.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinGeneration {
    /// The last quorate version of the CIB. A CIB that a majority agreed on outranks any version made by a minority.
    pub certificate: Certificate,
    /// `admin_epoch`, `epoch`, `num_updates`; compared in that order.
    pub version: [i64; 3],
    /// The schema that its CIB conforms to (`validate-with`).
    pub schema: Option<String>,
}

/// Names the agent of a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentName {
    /// Standard, such as `ocf`.
    pub class: String,
    /// Provider, for standards that have them.
    pub provider: Option<String>,
    /// Type, such as `IPaddr2`.
    pub kind: String,
}

impl AgentName {
    /// Whether the resource is a fence device.
    pub fn is_fence_device(&self) -> bool {
        self.class == "stonith"
    }

    /// Whether this is the agent of connections to Pacemaker Remote nodes.
    pub fn is_connection(&self) -> bool {
        is_connection(&self.class, self.provider.as_deref(), &self.kind)
    }
}

/// Whether the agent of this class, provider and kind is that of connections to Pacemaker Remote nodes.
pub fn is_connection(class: &str, provider: Option<&str>, kind: &str) -> bool {
    class.eq_ignore_ascii_case("ocf")
        && provider.is_some_and(|provider| provider.eq_ignore_ascii_case("pacemaker"))
        && kind.eq_ignore_ascii_case("remote")
}

/// An action of a transition, as sent to the node that executes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionRequest {
    /// Name of the task, such as `start`.
    pub operation: String,
    /// The node it is for; a remote node may be reached through another.
    pub on_node: String,
    /// The resource's id, and its alternative id if it has one.
    pub resource: Option<(String, Option<String>)>,
    /// The agent that implements the resource.
    pub agent: Option<AgentName>,
    /// Parameters and meta-attributes.
    pub attributes: BTreeMap<String, String>,
    /// Identifies the action and its transition.
    pub transition_key: String,
    /// When the resource was locked to its node by `shutdown-lock`, in epoch seconds.
    pub shutdown_lock: Option<i64>,
}

impl ActionRequest {
    /// The value of a parameter; names of meta-attributes begin with `CRM_meta_`.
    pub fn meta(&self, name: &str) -> Option<&str> {
        self.attributes.get(name).map(String::as_str)
    }
}

/// One history entry with the resource it belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRecord {
    /// Id of the resource.
    pub resource: String,
    /// The agent that implements it.
    pub agent: AgentName,
    /// Attributes of the `lrm_rsc_op` in their order.
    pub entry: Vec<(String, String)>,
}

impl HistoryRecord {
    /// The value of one attribute of the entry.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.entry.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }
}

/// Whether a node reports that it is running resources.
#[doc(alias = "resources")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Services {
    /// No resource is running on the node.
    None,
    /// Resources are running. If the node is lost, it must be fenced before they start elsewhere.
    Running,
    /// Resources are running that the node leaves behind or that the CIB does not show. Unless it reports otherwise
    /// before it exits, the node must be fenced, even after a shutdown request.
    Abandoned,
}

/// The connection state of a Pacemaker Remote node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemoteState {
    /// The sender is connected to the remote node.
    Up {
        /// The uptime of the remote executor in milliseconds, if it reports one.
        running_ms: Option<u64>,
        /// For how long the sender has been connected, in milliseconds.
        connected_ms: u64,
    },
    /// The sender should be connected to the remote node, but is not.
    Unreachable,
    /// The remote node was stopped or fenced.
    Down,
}

/// A message between the controllers of different nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ControllerPeer {
    /// Announces the sender's state and its DC; sent when the controllers' group membership changes.
    Hello {
        /// The sender's DC, which may be the sender itself.
        dc: Option<NodeId>,
        /// Whether the sender is waiting for a DC.
        pending: bool,
        /// Whether the sender is running resources.
        services: Services,
    },
    /// A vote, or the answer to one, in the election of the DC.
    Ballot(ElectionBallot),
    /// A node wants to join.
    JoinAnnounce,
    /// The DC offers membership.
    JoinOffer {
        /// The join round (join id); answers to earlier rounds are ignored.
        round: u32,
        /// The DC is shutting down.
        leaving: bool,
        /// The DC's feature set.
        feature_set: String,
    },
    /// A node accepts the offer.
    JoinRequest {
        /// The round of the offer.
        round: u32,
        /// The node's feature set.
        feature_set: String,
        /// The version of the node's CIB.
        generation: JoinGeneration,
    },
    /// The DC accepts or rejects a node's join request.
    JoinResult {
        /// The round of the offer.
        round: u32,
        /// Whether the join request was accepted.
        accepted: bool,
        /// The DC is shutting down.
        leaving: bool,
    },
    /// A node confirms its join and reports its `node_state`.
    JoinConfirm {
        /// The round of the offer.
        round: u32,
        /// The `node_state` with the history of the node's resources.
        state: SharedDocument,
        /// Operation history of Pacemaker Remote nodes, as fragments of each one's `node_state`: all operations since
        /// the sender connected, and those still pending on nodes to which it is no longer connected.
        remote: Vec<SharedDocument>,
        /// The Pacemaker Remote nodes to which the sender is connected. An operation that the CIB shows as pending
        /// there, but that is not in `remote`, was started by another node and its result will never arrive.
        connected: Vec<String>,
    },
    /// The DC wants an action executed.
    Invoke(ActionRequest),
    /// An action result that is sent directly to the requester instead of being recorded in the CIB.
    Acknowledge(HistoryRecord),
    /// A node requests a graceful shutdown.
    ShutdownRequest,
    /// The DC allows a node to shut down.
    DoShutdown,
    /// The state of a Pacemaker Remote node has changed.
    RemoteState {
        /// Name of the Pacemaker Remote node.
        node: String,
        /// The new connection state.
        state: RemoteState,
    },
    /// Pacemaker Remote nodes that enter (true) or leave (false) maintenance.
    RemoteMaintenance(Vec<(String, bool)>),
    /// A request of a client, passed on.
    Request(Box<ControllerRequest>),
    /// Remove a node from the peer cache.
    Forget {
        /// Id of the node, if known.
        id: Option<NodeId>,
        /// Name of the node, if known.
        name: Option<String>,
    },
    /// Reports the load on the sender's node, for throttling.
    Load {
        /// The load level.
        strain: Strain,
        /// The maximum number of concurrent actions on the node.
        limit: u32,
    },
}

/// The load level of a node, which throttles the actions sent to it.
#[doc(alias = "throttle")]
#[doc(alias = "load")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Strain {
    /// No throttling: the node's full action limit applies.
    None,
    /// Half of the node's action limit applies.
    Low,
    /// A quarter of the node's action limit applies.
    Medium,
    /// The node is overloaded and runs one action at a time.
    High,
}

/// A client request to a controller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControllerRequest {
    /// Query the state of a node's controller.
    Ping {
        /// The request id, echoed in the answer.
        token: u64,
        /// The node's name; `None` for the local node.
        node: Option<String>,
    },
    /// Query the id, name and membership state of a node.
    NodeInfo {
        /// The request id, echoed in the answer.
        token: u64,
        /// Id of the node, if the client gives it.
        id: Option<NodeId>,
        /// Its name; the local node if neither is given.
        name: Option<String>,
    },
    /// List all nodes that the controller knows.
    ListNodes {
        /// The request id, echoed in the answer.
        token: u64,
    },
    /// Erase the operation history of a resource on a node, so that it is probed again.
    CleanUp {
        /// The request id, echoed in the answer.
        token: u64,
        /// Name of the node.
        node: String,
        /// Id of the resource.
        resource: String,
        /// The agent that implements it.
        agent: Option<AgentName>,
    },
    /// Mark a resource as failed on a node.
    Fail {
        /// The request id, echoed in the answer.
        token: u64,
        /// Name of the node.
        node: String,
        /// Id of the resource.
        resource: String,
        /// The agent that implements it.
        agent: Option<AgentName>,
    },
    /// Erase the operation history of all resources on a node, so that they are probed again.
    Reprobe {
        /// The request id, echoed in the answer.
        token: u64,
        /// The node's name; `None` for all nodes.
        node: Option<String>,
    },
    /// Remove an offline node from the peer cache.
    ForgetNode {
        /// Id of the node, if the client gives it.
        id: Option<NodeId>,
        /// Name of the node, if the client gives it.
        name: Option<String>,
    },
    /// Shut down gracefully and leave the cluster.
    Shutdown,
}

/// A node in a listing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerListing {
    /// Its id, as the CIB has it.
    pub id: String,
    /// Name of the node.
    pub name: String,
    /// Whether the node is in the cluster membership.
    pub member: bool,
    /// Whether the node's controller is running and in the controllers' process group.
    pub online: bool,
    /// A Pacemaker Remote node.
    pub is_remote: bool,
}

/// The controller's answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControllerAnswer {
    /// Answer to a ping.
    State {
        /// The request's token.
        token: u64,
        /// The node whose controller state is reported.
        node: String,
        /// The controller state, as `crmadmin -S` prints it.
        state: String,
        /// The name of that controller's DC.
        dc: Option<String>,
    },
    /// Answer to a question about one node.
    Node {
        /// The request's token.
        token: u64,
        /// The node; `None` if it is unknown.
        node: Option<PeerListing>,
        /// Whether the local partition has quorum.
        quorate: bool,
    },
    /// Answer to a question about all nodes.
    Nodes {
        /// The request's token.
        token: u64,
        /// The nodes that the controller knows.
        nodes: Vec<PeerListing>,
    },
    /// The request was carried out, or failed.
    Done {
        /// The request's token.
        token: u64,
        /// Success, or the reason for the failure.
        result: Result<(), String>,
    },
}
