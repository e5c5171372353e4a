//! The messages of `arbiter --join`, in their order. Later releases may only add fields that have defaults.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::join_channel::Bytes;

/// From the member.
#[derive(Serialize, Deserialize)]
pub(super) struct Introduction {
    pub cluster: String,
    /// The name and the ring addresses of each node.
    pub nodes: Vec<(String, Vec<IpAddr>)>,
}

/// From the arbiter, whose server now accepts the cluster.
#[derive(Serialize, Deserialize)]
pub(super) struct Enrollment {
    /// `None` for the address from which the arbiter connected.
    pub host: Option<String>,
    pub port: u16,
    /// The cluster's key and certificate, and the authority's certificate, in PEM.
    pub credentials: Bytes,
}

/// From the member. A refusal in its place means that the cluster has no quorum device.
#[derive(Serialize, Deserialize)]
pub(super) enum Outcome {
    /// Every node has the device's vote.
    Added { device_votes: u32, expected_votes: u32, warnings: Vec<String> },
    /// The change failed, but some nodes may have the device.
    InDoubt(String),
}
