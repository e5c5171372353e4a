//! What a node has observed. These types travel between releases, so they may only gain fields that have defaults.
//!
//! A *fingerprint* is a short digest, salted anew for each drill. It shows only whether two contents are equal.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

/// Why a node gave no answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoAnswer(pub String);

/// The state of a node that does not depend on a resource.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Host {
    /// What all nodes must agree on, by a name for people: a fingerprint, or a value that is not secret.
    pub settings: BTreeMap<String, String>,
    /// The keys of `corosync.conf` on disk, with the fingerprints of their values; none if it is unreadable.
    pub configuration: Option<BTreeMap<String, String>>,
    /// The fingerprint of the key for remote nodes.
    pub remote_key: Option<String>,
    /// Faults of the node itself, such as a full disk or a configuration with which it would not start.
    pub faults: Vec<String>,
    /// The votes, as this node sees them.
    pub votes: Option<Votes>,
    /// How long a node may be silent.
    pub token_ms: u64,
    /// The timeout of the watchdog that the node or sbd feeds.
    pub watchdog_ms: Option<u64>,
    /// How many actions the node runs at once, unless `node-action-limit` is set.
    pub action_limit: usize,
    /// The sockets that are listening.
    pub listeners: Vec<Listener>,
    /// The latest fencing operations that this node executed.
    pub fencings: Vec<Fencing>,
    /// What `drill --fence` has proven.
    pub proofs: Vec<crate::drill::Proof>,
    /// The last duration in milliseconds, by resource and action.
    pub operations: BTreeMap<String, BTreeMap<String, u64>>,
    /// The time from the last loss of a member until quorum was known again.
    pub quorum_ms: Option<u64>,
}

/// The votes of a partition. Only `device` is read, but a node of 0.6.0 rejects an answer that lacks a field.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Votes {
    /// The votes of each member.
    pub members: BTreeMap<String, u32>,
    /// The votes that quorum needs.
    pub needed: u32,
    /// The votes of the complete cluster.
    pub expected: u32,
    /// The votes that a configured quorum device casts for this node; 0 if it is down.
    pub device: Option<u32>,
    /// The members without which the others would win a tie.
    pub outvoted: BTreeSet<String>,
    /// Both sides of a split keep quorum (`two_node`).
    pub is_shared: bool,
}

/// A listening socket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listener {
    /// `TCP` or `UDP`.
    pub protocol: String,
    /// Its local address.
    pub address: SocketAddr,
    /// The name of the process that has it.
    pub process: String,
}

/// A fencing operation that succeeded.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Fencing {
    /// The node that was fenced.
    pub target: String,
    /// The last device that was used.
    pub device: String,
    /// From the start of the first agent to the result, without configured delays.
    pub duration_ms: u64,
    /// When it completed, since 1970.
    pub wall_ms: u64,
}

/// What a node has observed of a resource.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ResourceAnswer {
    /// Why the agent, script or unit cannot be used.
    pub unusable: Option<String>,
    /// The fingerprint of the agent, script or unit files.
    pub fingerprint: Option<String>,
    /// Whether the agent may create missing directories.
    pub makes_directories: bool,
    /// For each secret parameter, its fingerprint or why it cannot be loaded.
    pub secrets: BTreeMap<String, Result<String, String>>,
    /// The result of `validate-all`.
    pub validation: Option<Validation>,
    /// The result of the server's own configuration test, such as `nginx -t`.
    pub configuration_test: Option<Validation>,
    /// The service is running here.
    pub is_running: bool,
    /// What starts the service at boot, such as `nginx.service`.
    pub started_at_boot: Option<String>,
    /// The files, users and interfaces that its parameters or its unit name.
    pub needs: Vec<Need>,
    /// The sockets on which the running service listens.
    pub listeners: Vec<Listener>,
}

/// The result of a validation.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Validation {
    /// It found no fault.
    Passed,
    /// It gave no result, for this reason.
    Inconclusive(String),
    /// It found a fault.
    Failed {
        /// The exit status.
        exit: i32,
        /// One line for people.
        reason: String,
        /// What the agent printed, without secrets.
        output: String,
    },
}

/// Something that a resource names, and its state on a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Need {
    /// The parameter or unit setting.
    pub name: String,
    /// A path, or the name of a user, group or interface.
    pub value: String,
    /// How certain it is that the resource needs it.
    pub origin: Origin,
    /// What the node has under that name.
    pub found: Found,
    /// The path without symbolic links, if that is another.
    pub real: Option<String>,
    /// Why nothing can be written there, such as `is full`.
    pub unwritable: Option<String>,
}

/// How certain it is that a resource needs something.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Origin {
    /// It is the default of a parameter, which the agent may never use.
    Default,
    /// It is part of a configured value.
    Configured,
    /// The start certainly fails without it.
    Required,
    /// The start executes it.
    Program,
}

/// What a node has under a name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "fields are documented where the name does not suffice")]
pub enum Found {
    Missing,
    File {
        mode: u32,
        owner: String,
        /// Fingerprints of a configuration file: as it is, and without comments and the node's own names.
        fingerprints: Vec<String>,
    },
    Directory {
        mode: u32,
        owner: String,
        is_mount: bool,
    },
    Device,
    /// A user or a group.
    Account {
        id: u32,
    },
    Interface {
        is_up: bool,
    },
    /// A socket or a pipe.
    Other,
}

/// What a node has observed of a fence device, by target. A target that the device does not know is absent.
pub type DeviceAnswer = BTreeMap<String, Reach>;

/// Whether a device could fence one target from one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reach {
    /// The device answers, in this many milliseconds.
    Ready(u64),
    /// It cannot be tested, for this reason.
    Untested(String),
    /// It would fail, for this reason.
    Failed(String),
}
