//! Three machines of the lab, of which only the network is used.

use super::Failure;
use crate::live::node::{lab, output};
use cluster_lab::{Kind, Lab, node_name};
use std::net::Ipv4Addr;
use std::panic::AssertUnwindSafe;

/// Nodes of every measured cluster.
pub const NODES: usize = 3;

/// The namespaces; they go when this is dropped.
#[derive(Debug)]
pub struct Namespaces {
    pub(super) lab: AssertUnwindSafe<Lab>,
}

/// The address of a node (from 1), the same in every set of namespaces.
pub fn address(node: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 78, 0, node as u8)
}

impl Namespaces {
    /// Makes the switch and the hosts. Needs root and the `ip` tool.
    pub fn create() -> Result<Namespaces, Failure> {
        let lab = lab()?;
        for node in 1..=NODES {
            lab.add(&node_name(node), Kind::Light);
        }
        Ok(Namespaces { lab })
    }

    /// The name of a node's machine.
    pub fn host(&self, node: usize) -> String {
        node_name(node)
    }

    /// Pulls a node's cable.
    pub fn unplug(&self, node: usize) -> Result<(), Failure> {
        // Without a shell, whose start would count as detection time.
        let port = self.lab.machine(&self.host(node)).port(0);
        output(self.lab.switch().command("ip").args(["link", "set", &port, "down"]), None).map(drop)
    }
}
