//! The input of an assessment.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use cib_model::{DateTime, Document};
use cluster_incident::report::NearMiss;
use cluster_infrastructure::Environment;
use policy_engine::lint::{AgentLookup, Suppression};

/// The result of collecting one fact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Probe<T> {
    /// The fact.
    Known(T),
    /// The daemon that has it is not running.
    NotRunning,
    /// It could not be collected, for this reason.
    Failed(String),
    /// It was not asked for, or depends on a fact that is missing.
    Skipped,
}

impl<T> Probe<T> {
    /// The fact, if there is one.
    pub fn known(&self) -> Option<&T> {
        match self {
            Probe::Known(fact) => Some(fact),
            _ => None,
        }
    }
}

/// What one node, or a CIB file, shows of a cluster. Not `Debug`, because the CIB may contain passwords.
#[derive(Clone)]
pub struct Facts {
    /// The time at which rules and expiry are evaluated.
    pub now: DateTime,
    /// The name of this program in suggested commands.
    pub program: &'static str,
    /// The role of this host.
    pub host: Host,
    /// The CIB, in the current schema.
    pub cib: Probe<Document>,
    /// Members, links and votes.
    pub membership: Probe<Membership>,
    /// The fencing history, pending operations first and then the newest.
    pub fencing: Probe<Vec<FenceOperation>>,
    /// This node's watchdog.
    pub watchdog: Probe<Watchdog>,
    /// The shortest `fencing-watchdog-timeout` that is safe with it.
    pub least_watchdog_wait: Option<Duration>,
    /// The timeout that `corosync.conf` needs, if that of `watchdog on` is shorter.
    pub needed_watchdog_timeout: Option<Duration>,
    /// Why the DLM on this node cannot ask about fencing.
    pub dlm_problem: Option<String>,
    /// How long a node may be silent.
    pub tolerance: Option<Duration>,
    /// The path of the node's binary, if it was replaced or removed since the node started.
    pub replaced_binary: Probe<Option<String>>,
    /// How `corosync.conf` differs from the settings in effect.
    pub drift: Probe<Drift>,
    /// The time of the last drill in seconds since 1970, if it found a fault.
    pub drill_alarm: Option<i64>,
    /// This node's recent near misses of the token timeout.
    pub late_tokens: Option<NearMiss>,
    /// What forecasts need besides the CIB.
    pub environment: Environment,
    /// The metadata of the configured agents, by their full names.
    pub agents: Probe<BTreeMap<String, AgentLookup>>,
    /// The nodes' own addresses.
    pub ring_addresses: Vec<IpAddr>,
    /// The members that are known not to start at boot.
    pub disabled_nodes: Vec<String>,
    /// Accepted findings, besides those that the CIB suppresses.
    pub suppressions: Vec<Suppression>,
}

impl Facts {
    /// Facts that consist of a CIB alone.
    pub fn of_cib(cib: Probe<Document>, now: DateTime, program: &'static str) -> Facts {
        Facts {
            now,
            program,
            host: Host::Node,
            cib,
            membership: Probe::Skipped,
            fencing: Probe::Skipped,
            watchdog: Probe::Skipped,
            replaced_binary: Probe::Skipped,
            drift: Probe::Skipped,
            least_watchdog_wait: None,
            needed_watchdog_timeout: None,
            dlm_problem: None,
            tolerance: None,
            drill_alarm: None,

            late_tokens: None,
            environment: Environment::default(),
            agents: Probe::Skipped,
            ring_addresses: Vec::new(),
            disabled_nodes: Vec::new(),
            suppressions: Vec::new(),
        }
    }
}

/// The role of a host, as far as it explains why no cluster is seen from there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Host {
    /// A node, or a host that was not examined.
    Node,
    /// A node that has rejected packets, and has had no answer from any peer.
    RejectsPeers,
    /// A node whose host has none of its addresses in the ring, which are these.
    LacksAddresses(Vec<String>),
    /// Only an arbiter, and whether that answers.
    Arbiter(Probe<()>),
    /// Neither a cluster node nor an arbiter.
    Unconfigured,
}

/// The state of messaging and quorum on one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Membership {
    /// The name of that node.
    pub local: String,
    /// `cluster_name`.
    pub cluster: Option<String>,
    /// The nodes are agreeing on a new membership, so the rest may be out of date.
    pub forming: bool,
    /// The nodes of `corosync.conf`.
    pub nodes: Vec<Voter>,
    /// This node's links to the others.
    pub links: Vec<Link>,
    /// Whether this partition has quorum.
    pub quorate: bool,
    /// The votes of this partition, including the quorum device's.
    pub votes: u32,
    /// The votes that quorum needs.
    pub needed: u32,
    /// The votes of the complete cluster.
    pub expected: u32,
    /// `wait_for_all` is in use.
    pub wait_for_all: bool,
    /// `auto_tie_breaker` is in use.
    pub tie_breaker: bool,
    /// The quorum device, if one is configured.
    pub device: Option<QuorumDevice>,
}

/// A node of `corosync.conf`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voter {
    /// Its name.
    pub name: String,
    /// Its votes if it is a member of this partition.
    pub votes: Option<u32>,
}

/// One link to another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// The other node.
    pub node: String,
    /// The link number.
    pub number: u8,
    /// The other node's IP address.
    pub address: String,
    /// Whether pings are answered.
    pub connected: bool,
}

/// A quorum device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumDevice {
    /// The votes that it has.
    pub votes: u32,
    /// Whether it casts them for this partition.
    pub casts: bool,
}

/// An entry of the fencing history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FenceOperation {
    /// The node to be fenced.
    pub target: String,
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// Its result so far.
    pub state: FenceState,
}

/// The result of a [`FenceOperation`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FenceState {
    /// It is in flight.
    Pending,
    /// It succeeded.
    Succeeded,
    /// It failed, for this reason if one is recorded.
    Failed(Option<String>),
}

/// The watchdog of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Watchdog {
    /// Neither the node nor sbd has a watchdog device open.
    Unused,
    /// The node has this device open.
    Own(String),
    /// sbd has this device open.
    Sbd(String),
}

/// The keys of `corosync.conf` whose values are not in effect.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Drift {
    /// A reload applies these.
    pub reload: Vec<String>,
    /// Only a restart applies these.
    pub restart: Vec<String>,
}
