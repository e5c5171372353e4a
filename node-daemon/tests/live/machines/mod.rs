//! Real containers and virtual machines. `.ci/machines` installs what they need and runs them.

mod bundle;
mod guest;
mod image;
mod postgresql;
mod storage;
mod vms;
mod watchdog;

use cluster_lab::Machine;

use crate::bed::{Bed, Cluster};

/// Three nodes with a token timeout that an emulated processor can keep.
fn patient_bed() -> Bed {
    Bed::three().token(5000)
}

/// Nodes without daemons and without `ocf:lab:Service`, which only the image has.
fn hosts(resources: String) -> Cluster {
    let cluster = Bed { resources: Some((resources, String::new())), ..patient_bed() }.dark();
    for node in cluster.nodes() {
        node.run("rm -r /usr/lib/ocf/resource.d/lab");
    }
    cluster
}

/// Puts a node's card into the bridge `br0`, for virtual machines. The node loses its address.
fn bridge(node: &Machine) {
    node.run(
        "mkdir /dev/net; mknod /dev/net/tun c 10 200
        ip addr flush dev eth0
        ip link add br0 address $(ip -br link show eth0 | awk '{print $3}') type bridge
        ip link set eth0 master br0
        ip link set br0 up",
    );
}
