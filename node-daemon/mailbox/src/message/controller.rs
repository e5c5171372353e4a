//! The controller's messages.

use std::collections::BTreeMap;
use std::time::Duration;

use quorum::election::Candidate;
use serde::{Deserialize, Serialize};

use crate::{Certificate, NodeId, SharedDocument};

/// A ballot of an election, as the attributes of the classic message.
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

    /// The ballot.
    ///
    /// # Errors
    /// When attributes are missing or wrong.
    pub fn read(&self) -> Result<quorum::election::Ballot, quorum::election::BallotError> {
        quorum::election::Ballot::from_attributes(|name| {
            self.0.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
        })
    }
}

/// Who elects and is elected: the candidate of a node.
pub fn candidate(me: NodeId, name: &str, timeout: Duration) -> Candidate {
    let version = policy_engine::transition::FEATURE_SET.parse().expect("our own feature set");
    Candidate { id: me.into(), name: name.to_owned(), version, timeout }
}

/// How new a node's CIB is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinGeneration {
    /// How far it is the cluster's: what a majority decided outranks any version that a minority made.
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
    /// The resource, its name in history, and other names.
    pub resource: Option<(String, Option<String>)>,
    /// The agent that implements the resource.
    pub agent: Option<AgentName>,
    /// Parameters and meta-attributes.
    pub attributes: BTreeMap<String, String>,
    /// Identifies the action and its transition.
    pub transition_key: String,
    /// Since when the resource waits for its node, which is shut down (epoch seconds).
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

/// What a node says of the services on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Services {
    /// No service runs there.
    None,
    /// Some run: should the node vanish, nobody else may run them until it is fenced.
    Running,
    /// Some run that the node leaves behind, or that the CIB does not show. If it goes without another word, it has
    /// to be fenced, even if it wanted to leave.
    Abandoned,
}

/// How a Pacemaker Remote node stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemoteState {
    /// The sender is connected to it.
    Up {
        /// For how long its executor has been running, in milliseconds, if it tells.
        running_ms: Option<u64>,
        /// For how long the sender has been connected, in milliseconds.
        connected_ms: u64,
    },
    /// The sender should be, and is not.
    Unreachable,
    /// It was stopped or fenced.
    Down,
}

/// What controllers say to each other.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ControllerPeer {
    /// Who the sender is and whom it follows; sent when the group changes.
    Hello {
        /// The sender's DC, itself if it leads.
        dc: Option<NodeId>,
        /// Whether it waits for one.
        pending: bool,
        /// Whether it runs services.
        services: Services,
    },
    /// A vote, or the answer to one, in the election of the DC.
    Ballot(ElectionBallot),
    /// A node wants to join.
    JoinAnnounce,
    /// The DC offers membership.
    JoinOffer {
        /// Number of the round of joins; answers of earlier rounds are ignored.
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
        /// How new its CIB is.
        generation: JoinGeneration,
    },
    /// The DC lets a node in or not.
    JoinResult {
        /// The round of the offer.
        round: u32,
        /// Whether the node is let in.
        accepted: bool,
        /// The DC is shutting down.
        leaving: bool,
    },
    /// A node is in; with it comes its `node_state`.
    JoinConfirm {
        /// The round of the offer.
        round: u32,
        /// The `node_state` with the history of the node's resources.
        state: SharedDocument,
        /// What happened on Pacemaker Remote nodes since the node is connected to them, and what is still under way on
        /// others, as parts of the `node_state` of each.
        remote: Vec<SharedDocument>,
        /// The Pacemaker Remote nodes to which the node is connected. What the CIB says is under way there and is
        /// not in `remote` was ordered by others, and its end is not heard of.
        connected: Vec<String>,
    },
    /// The DC wants an action executed.
    Invoke(ActionRequest),
    /// A result that is not recorded in the CIB, to whoever asked for the action.
    Acknowledge(HistoryRecord),
    /// A node wants to leave.
    ShutdownRequest,
    /// The DC allows a node to leave.
    DoShutdown,
    /// News of a Pacemaker Remote node.
    RemoteState {
        /// Name of the Pacemaker Remote node.
        node: String,
        /// Whether it can be reached.
        state: RemoteState,
    },
    /// Pacemaker Remote nodes that are in maintenance from now on, or no longer.
    RemoteMaintenance(Vec<(String, bool)>),
    /// A request of a client, passed on.
    Request(Box<ControllerRequest>),
    /// A peer's cached data shall be forgotten.
    Forget {
        /// Id of the node, if known.
        id: Option<NodeId>,
        /// Name of the node, if known.
        name: Option<String>,
    },
    /// How the sender's machine does.
    Load {
        /// Whether it has too much to do.
        strain: Strain,
        /// How many actions it takes at most at once.
        limit: u32,
    },
}

/// How much too much a machine has to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Strain {
    /// It can take as many actions as its limit says.
    None,
    /// It can take half as many.
    Low,
    /// It can take a quarter.
    Medium,
    /// It can hardly do anything more.
    High,
}

/// What a client can ask of a controller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControllerRequest {
    /// The state of a node's controller.
    Ping {
        /// Comes back with the answer.
        token: u64,
        /// The node; the local one without.
        node: Option<String>,
    },
    /// What is known of a node.
    NodeInfo {
        /// Comes back with the answer.
        token: u64,
        /// Id of the node, if the client gives it.
        id: Option<NodeId>,
        /// Its name; the local node if neither is given.
        name: Option<String>,
    },
    /// List all nodes that the controller has heard of.
    ListNodes {
        /// Comes back with the answer.
        token: u64,
    },
    /// Forget the history of a resource on a node and look again.
    CleanUp {
        /// Comes back with the answer.
        token: u64,
        /// Name of the node.
        node: String,
        /// Id of the resource.
        resource: String,
        /// The agent that implements it.
        agent: Option<AgentName>,
    },
    /// Take a resource for failed on a node.
    Fail {
        /// Comes back with the answer.
        token: u64,
        /// Name of the node.
        node: String,
        /// Id of the resource.
        resource: String,
        /// The agent that implements it.
        agent: Option<AgentName>,
    },
    /// Forget the history of all resources of a node and look again.
    Reprobe {
        /// Comes back with the answer.
        token: u64,
        /// The node; all without.
        node: Option<String>,
    },
    /// Forget a node that is gone.
    ForgetNode {
        /// Id of the node, if the client gives it.
        id: Option<NodeId>,
        /// Name of the node, if the client gives it.
        name: Option<String>,
    },
    /// Leave the cluster in order.
    Shutdown,
}

/// A node in a listing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerListing {
    /// Its id, as the CIB has it.
    pub id: String,
    /// Name of the node.
    pub name: String,
    /// Whether it is in the ring.
    pub member: bool,
    /// Its controller is in the group.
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
        /// The node whose it is.
        node: String,
        /// As `crmadmin -S` prints it.
        state: String,
        /// The name of the DC it follows.
        dc: Option<String>,
    },
    /// Answer to a question about one node.
    Node {
        /// The request's token.
        token: u64,
        /// What is known; nothing if it is not.
        node: Option<PeerListing>,
        /// Whether this node may act.
        quorate: bool,
    },
    /// Answer to a question about all nodes.
    Nodes {
        /// The request's token.
        token: u64,
        /// Those that the controller knows.
        nodes: Vec<PeerListing>,
    },
    /// The request was carried out, or failed.
    Done {
        /// The request's token.
        token: u64,
        /// The reason of a failure.
        result: Result<(), String>,
    },
}
