//! What a node is asked. These types travel between releases, so they may only gain fields that have defaults. They are
//! not `Debug`, because parameters may be passwords.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Asks about one resource.
#[derive(Clone, Serialize, Deserialize)]
pub struct ResourceQuestion {
    /// The id of the primitive.
    pub id: String,
    /// Such as `ocf:heartbeat:nginx`.
    pub agent: String,
    /// The parameters of its start, with the meta attributes as `CRM_meta_*`.
    pub parameters: BTreeMap<String, String>,
    /// What the node is to the resource.
    pub role: Role,
    /// The configured timeout of `validate-all`, or else of the start.
    #[serde(default)]
    pub timeout: Option<Duration>,
}

/// What a node is to a resource. A node that has several roles is asked in the last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// It takes no part in a failover. Only the agent or unit is inspected.
    Bystander,
    /// The resource runs there, so the node shows what it needs. No action but `meta-data` is run.
    Active,
    /// The resource runs there, and `validate-all` has failed on another node, so it is run for comparison.
    Control,
    /// It would promote a running instance, or start an instance of a clone: `validate-all` is run.
    Peer,
    /// It would start the resource: `validate-all` is run.
    Standby,
}

/// Asks whether a fence device works from a node.
#[derive(Clone, Serialize, Deserialize)]
pub struct DeviceQuestion {
    /// The id of the device.
    pub id: String,
    /// Such as `fence_ipmilan`.
    pub agent: String,
    /// Its parameters on that node.
    pub parameters: BTreeMap<String, String>,
    /// The nodes that it may be able to fence.
    pub targets: Vec<String>,
    /// The action with which the cluster fences: `reboot` or `off`. It is never run.
    pub action: String,
    /// For a query that has no `pcmk_*_timeout`.
    #[serde(default)]
    pub timeout: Option<Duration>,
}
