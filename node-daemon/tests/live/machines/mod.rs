//! Real containers and virtual machines. `.ci/machines` installs what they need and runs them.

mod bundle;
mod guest;
mod image;
mod watchdog;

use crate::bed::namespaces::output;
use crate::bed::{Bed, Node};

/// Runs a shell script on a node; what it prints.
fn shell(node: &Node, script: &str) -> String {
    output(node.command("sh").args(["-ec", script])).unwrap()
}

/// Three nodes with a token time-out that an emulated processor can keep.
fn patient_bed() -> Bed {
    let totem = vec![("token", "5000".into()), ("token_coefficient", "0".into())];
    Bed { totem, link: Vec::new(), ..Bed::three() }
}

/// Puts a node's card into the bridge `br0`, for virtual machines. The node loses its address.
fn bridge(node: &Node) {
    shell(
        node,
        "ip addr flush dev eth0
        ip link add br0 address $(ip -br link show eth0 | awk '{print $3}') type bridge
        ip link set eth0 master br0
        ip link set br0 up",
    );
}

/// Lets a node know the others by name.
fn name_hosts(node: &Node) {
    shell(
        node,
        "echo 127.0.0.1 localhost >/run/hosts
        for n in 1 2 3; do echo 10.78.0.$n node$n; done >>/run/hosts
        mount --bind /run/hosts /etc/hosts",
    );
}
