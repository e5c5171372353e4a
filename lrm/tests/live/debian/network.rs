//! Agents that change the network, each in a namespace of its own.

use cluster_lab::Kind;

use super::{live, rig};
use crate::rig::{is_on_machine, shell};

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn ipaddr2_in_a_network_namespace() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let mut rig = rig(&["heartbeat/IPaddr2"], &["ip"]);
    let parameters = [("ip", "10.9.8.7"), ("nic", "eth0"), ("cidr_netmask", "24")];
    live(&mut rig, "ocf:heartbeat:IPaddr2", &parameters, true, || {
        assert!(shell("ip addr show eth0").contains("10.9.8.7/24"));
    });
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn a_route_in_a_network_namespace() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let mut rig = rig(&["heartbeat/Route"], &["ip"]);
    shell("ip addr add 10.9.8.1/24 dev eth0");
    let parameters = [("destination", "192.0.2.0/24"), ("device", "eth0"), ("gateway", "10.9.8.9")];
    live(&mut rig, "ocf:heartbeat:Route", &parameters, true, || {
        assert!(shell("ip route").contains("192.0.2.0/24 via 10.9.8.9 dev eth0"));
    });
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn a_source_address_in_a_network_namespace() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let mut rig = rig(&["heartbeat/IPsrcaddr"], &["ip"]);
    shell("ip addr flush dev eth0");
    for address in ["10.9.8.1/24", "10.9.8.2/24"] {
        shell(&format!("ip addr add {address} dev eth0"));
    }
    shell("ip route add default via 10.9.8.9");
    let parameters = [("ipaddress", "10.9.8.2"), ("cidr_netmask", "24")];
    live(&mut rig, "ocf:heartbeat:IPsrcaddr", &parameters, true, || {
        assert!(shell("ip route").contains("src 10.9.8.2"));
    });
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn an_interface_of_its_own_in_a_network_namespace() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let mut rig = rig(&["heartbeat/iface-macvlan"], &["ip"]);
    let parameters = [("device", "eth0"), ("name", "mv0")];
    live(&mut rig, "ocf:heartbeat:iface-macvlan", &parameters, true, || {
        assert!(shell("ip link show mv0").contains("mv0@eth0"));
    });
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn a_blocked_port_in_a_network_namespace() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let mut rig = rig(&["heartbeat/portblock"], &["ip", "iptables"]);
    let parameters =
        [("protocol", "tcp"), ("portno", "8080"), ("action", "block"), ("ip", "10.9.8.7")];
    live(&mut rig, "ocf:heartbeat:portblock", &parameters, true, || {
        assert!(shell("iptables -S INPUT").contains("8080"));
    });
}
