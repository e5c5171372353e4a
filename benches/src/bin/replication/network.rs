//! Three machines of the lab, of which only the network is used. Link 0 carries the traffic between nodes, and link 1
//! that of the clients, which is neither limited nor counted.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::process::{Child, Command};

use benches::process::enter_network;
use cluster_lab::{Kind, Lab, Machine, node_name};

use crate::Failure;

#[derive(Clone, Copy)]
pub struct Addresses {
    pub first_port: u16,
    /// False for loopback.
    pub in_lab: bool,
}

impl Addresses {
    fn on(self, link: u8, node: u16) -> SocketAddr {
        let host = if self.in_lab { [10, 78, link, node as u8] } else { [127, 0, 0, 1] };
        (host, self.first_port + 10 * u16::from(link) + node).into()
    }

    pub fn peer(self, node: u16) -> SocketAddr {
        self.on(0, node)
    }

    pub fn client(self, node: u16) -> SocketAddr {
        self.on(1, node)
    }
}

pub struct Network(Lab);

impl Network {
    /// Also moves this thread, which runs the clients, to the switch. It never returns to the host's network.
    pub fn create() -> io::Result<Network> {
        let lab = Lab::with_links(2);
        for node in 1..=3 {
            lab.add(&node_name(node), Kind::Light);
        }
        lab.switch().run("ip address add 10.78.1.254/24 dev br1");
        enter_network(lab.switch().pid())?;
        Ok(Network(lab))
    }

    fn machine(&self, node: u16) -> Machine {
        self.0.machine(&node_name(node.into()))
    }

    pub fn spawn(&self, node: u16, command: &mut Command) -> io::Result<Child> {
        enter_network(self.machine(node).pid().expect("the machine is off"))?;
        let child = command.spawn();
        enter_network(self.0.switch().pid())?;
        child
    }

    /// Limits what each node sends to all others together.
    pub fn limit_egress(&self, rate: &str) {
        for machine in self.0.machines() {
            machine.run(&format!(
                "tc qdisc add dev eth0 root tbf rate {rate} burst 256k latency 20ms"
            ));
        }
    }

    pub fn bytes_sent_to(&self, node: u16) -> Result<f64, Failure> {
        let pid = self.machine(node).pid().expect("the machine is off");
        let table = fs::read_to_string(format!("/proc/{pid}/net/dev"))?;
        let received = table.split_whitespace().skip_while(|word| *word != "eth0:").nth(1);
        Ok(received.ok_or("the node has no eth0")?.parse()?)
    }
}
