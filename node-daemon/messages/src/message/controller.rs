//! The controller's messages.

use std::collections::BTreeMap;
use std::time::Duration;

use quorum::election::Candidate;
use serde::{Deserialize, Serialize};

use crate::{NodeId, QuorateVersion, SharedDocument};

/// An election ballot, as the XML attributes of Pacemaker's vote message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ElectionBallot(pub Vec<(String, String)>);

impl ElectionBallot {
    /// Converts an election ballot to its wire format.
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
    pub quorate_version: QuorateVersion,
    /// `admin_epoch`, `epoch`, `num_updates`; compared in that order.
    pub version: [i64; 3],
    /// The schema that the joining node's CIB conforms to (`validate-with`).
    pub schema: Option<String>,
}

/// Names the agent of a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentName {
    /// The resource agent's standard, such as `ocf`.
    pub class: String,
    /// The resource agent's provider, such as `heartbeat`, if its standard has providers.
    pub provider: Option<String>,
    /// The resource agent's type, such as `IPaddr2`.
    pub kind: String,
}

impl AgentName {
    /// Whether the resource is a fence device.
    pub fn is_fence_device(&self) -> bool {
        self.class == "stonith"
    }

    /// Whether this agent is `ocf:pacemaker:remote`, which manages the connection to a Pacemaker Remote node.
    pub fn is_connection(&self) -> bool {
        is_connection(&self.class, self.provider.as_deref(), &self.kind)
    }
}

/// Whether class, provider and type name `ocf:pacemaker:remote`, the agent that manages the connection to a Pacemaker
/// Remote node.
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
    /// The name of the node on which the action runs. For a Pacemaker Remote node, the request is sent to the cluster
    /// node that hosts the connection.
    pub on_node: String,
    /// The resource's id, and its alternative id if it has one.
    pub resource: Option<(String, Option<String>)>,
    /// The agent that implements the resource.
    pub agent: Option<AgentName>,
    /// The resource parameters and meta-attributes to pass to the agent.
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

/// One operation history entry (`lrm_rsc_op`), with the resource that it belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRecord {
    /// Id of the resource.
    pub resource: String,
    /// The agent that implements the resource.
    pub agent: AgentName,
    /// The XML attributes of the `lrm_rsc_op` history entry, as ordered name-value pairs.
    pub entry: Vec<(String, String)>,
}

impl HistoryRecord {
    /// The value of one XML attribute of this operation history entry.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.entry.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }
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
        /// The node that the sender regards as the DC, which may be the sender itself.
        dc: Option<NodeId>,
        /// Whether the sender is waiting for a DC.
        pending: bool,
        /// Always 0. Release 0.6.0 decodes this field, but ignores its value.
        unused: u8,
    },
    /// A vote, or the answer to one, in the election of the DC.
    Ballot(ElectionBallot),
    /// The sending controller asks the DC for a join offer.
    JoinAnnounce,
    /// The DC invites a node's controller to join; the first step of the join protocol.
    JoinOffer {
        /// The join round (join id); answers to earlier rounds are ignored.
        round: u32,
        /// The DC is shutting down.
        leaving: bool,
        /// The DC's CRM feature set version.
        feature_set: String,
    },
    /// A node answers the DC's join offer by requesting to join.
    JoinRequest {
        /// The join round (join id) of the DC's offer that this message follows from.
        round: u32,
        /// The joining node's CRM feature set version.
        feature_set: String,
        /// The version of the node's CIB.
        generation: JoinGeneration,
    },
    /// The DC accepts or rejects a node's join request.
    JoinResult {
        /// The join round (join id) of the DC's offer that this message follows from.
        round: u32,
        /// Whether the join request was accepted.
        accepted: bool,
        /// The DC is shutting down.
        leaving: bool,
    },
    /// A node confirms its join and reports its `node_state`.
    JoinConfirm {
        /// The join round (join id) of the DC's offer that this message follows from.
        round: u32,
        /// The `node_state` with the history of the node's resources.
        state: SharedDocument,
        /// The operation history of Pacemaker Remote nodes, as fragments of their `node_state` elements. For a
        /// connected remote node it has all operations since the sender connected; for a disconnected one, only the
        /// operations that are still pending.
        remote: Vec<SharedDocument>,
        /// The Pacemaker Remote nodes to which the sender is connected. An operation that the CIB shows as pending
        /// there, but that is not in `remote`, was started by another node and its result will never arrive.
        connected: Vec<String>,
    },
    /// Never sent. It keeps the positions of the variants after it.
    Retired,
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
    /// A client request, forwarded to the controller of another node.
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
        /// The id of the node that the request is about, if the client specified one.
        id: Option<NodeId>,
        /// The name of the node to query. If neither id nor name is given, the local node is queried.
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
        /// The agent that implements the resource.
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
        /// The agent that implements the resource.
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
        /// The id of the node that the request is about, if the client specified one.
        id: Option<NodeId>,
        /// The name of the node to remove, if the client specified one.
        name: Option<String>,
    },
    /// Shut down gracefully and leave the cluster.
    Shutdown,
}

/// One node in the controller's answer to a node query or node list request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerListing {
    /// The node's id in the CIB.
    pub id: String,
    /// Name of the node.
    pub name: String,
    /// Whether the node is in the cluster membership.
    pub member: bool,
    /// Whether the node's controller is running and in the controllers' process group.
    pub online: bool,
    /// Whether the node is a Pacemaker Remote node.
    pub is_remote: bool,
}

/// The controller's answer to a client request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControllerAnswer {
    /// Answer to a ping.
    State {
        /// The id of the request that this message answers.
        token: u64,
        /// The node whose controller state is reported.
        node: String,
        /// The controller state, as `crmadmin -S` prints it.
        state: String,
        /// The name of the DC, as known to the controller that was pinged.
        dc: Option<String>,
    },
    /// The answer to a query for one node's id, name and membership state.
    Node {
        /// The id of the request that this message answers.
        token: u64,
        /// The node; `None` if it is unknown.
        node: Option<PeerListing>,
        /// Whether the local partition has quorum.
        quorate: bool,
    },
    /// The answer to a request to list all nodes.
    Nodes {
        /// The id of the request that this message answers.
        token: u64,
        /// The nodes that the controller knows.
        nodes: Vec<PeerListing>,
    },
    /// The request was carried out, or failed.
    Done {
        /// The id of the request that this message answers.
        token: u64,
        /// Success, or the reason for the failure.
        result: Result<(), String>,
    },
}
