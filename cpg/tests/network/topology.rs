//! Three machines of the lab, with IPv6 addresses, small paths and addresses for a relay.

use cluster_lab::{Kind, Lab, Machine, node_name};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

pub struct Network {
    pub lab: Lab,
    pub links: usize,
    /// Where node `a` sends what is meant for node `b`, when a relay stands between them.
    pub relayed: bool,
    /// Nodes use their IPv6 addresses.
    pub ipv6: bool,
    /// Data goes to a multicast group.
    pub multicast: bool,
    /// Bytes that are added to each message.
    pub padding: usize,
}

impl Network {
    pub fn new(links: usize) -> Network {
        let lab = Lab::with_links(links);
        for node in 1..=3 {
            let host = lab.add(&node_name(node as usize), Kind::Light);
            for link in 0..links {
                host.run(&format!("ip addr add {}/64 dev eth{link} nodad", address_v6(node, link)));
            }
        }
        Network { lab, links, relayed: false, ipv6: false, multicast: false, padding: 0 }
    }

    pub fn host(&self, node: u32) -> Machine {
        self.lab.machine(&node_name(node as usize))
    }

    pub fn remove_card(&self, node: u32, link: usize) {
        self.host(node).run(&format!("ip link del eth{link}"));
    }

    /// Adds or removes a node's IPv4 address.
    pub fn set_address(&self, node: u32, link: usize, present: bool) {
        let (verb, address) = (if present { "add" } else { "del" }, address(node, link));
        self.host(node).run(&format!("ip addr {verb} {address}/24 dev eth{link}"));
    }

    /// The switch drops longer packets to and from a node, without ICMP.
    pub fn limit_port(&self, node: u32, mtu: usize) {
        for host in self.lab.machines() {
            // A bridge would pass on unsegmented rows of any length.
            host.run("ip link set eth0 gso_max_segs 1");
        }
        self.lab.switch().run(&format!("ip link set {} mtu {mtu}", self.host(node).port(0)));
    }

    /// What `from` sends to `to` passes a router, which answers longer packets with ICMP.
    pub fn route_through_small_path(&self, from: u32, to: u32, mtu: usize) {
        let (router, to) = (relay_address(0), address(to, 0));
        self.lab.switch().run(&format!(
            "cd /proc/sys/net/ipv4; echo 1 >ip_forward
             echo 0 >conf/all/send_redirects; echo 0 >conf/br0/send_redirects
             ip addr add {router}/24 dev br0; ip route add {to}/32 dev br0 mtu lock {mtu}"
        ));
        self.host(from).run(&format!("ip route add {to}/32 via {router}"));
    }

    /// Drops what `from` sends to `to`, or stops dropping.
    pub fn drop_one_way(&self, from: u32, to: u32, drop: bool) {
        let (verb, to) = (if drop { "add" } else { "del" }, address(to, 0));
        self.host(from).run(&format!("ip route {verb} blackhole {to}/32; ip route flush cache"));
    }

    /// Gives the switch one address per node on link 0, for a relay.
    pub fn add_relay_addresses(&mut self) {
        for node in 1..=3 {
            self.lab.switch().run(&format!("ip addr add {}/24 dev br0", relay_address(node)));
        }
        self.relayed = true;
    }
}

/// The lab's address of a node, for processes that have no handle to its machine.
pub fn address(node: u32, link: usize) -> IpAddr {
    Ipv4Addr::new(10, 78, link as u8, node as u8).into()
}

pub fn address_v6(node: u32, link: usize) -> IpAddr {
    Ipv6Addr::new(0xfd77, link as u16, 0, 0, 0, 0, 0, node as u16).into()
}

pub fn relay_address(node: u32) -> IpAddr {
    Ipv4Addr::new(10, 78, 0, 100 + node as u8).into()
}
