//! The network between machines, and its faults.
//!
//! Link `L` is the bridge `brL`. Machine `N` has the interface `ethL` with the address `10.78.L.N/24`, on port `pN_L`.

use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::launcher::Launcher;
use crate::machine::clean_command;
use crate::{Machine, Outcome};

/// Its mount namespace also holds the machines' disks, and its PID namespace contains theirs, so that nothing
/// outlives the test.
#[derive(Debug)]
pub struct Switch {
    pub(crate) launcher: Launcher,
    pub(crate) links: usize,
}

impl Switch {
    pub(crate) fn start(links: usize) -> Switch {
        let mut command = clean_command("unshare");
        command.args(["--net", "--mount", "--pid", "--fork", "sh", "-c"]).process_group(0);
        command.arg("read -r pid _ </proc/self/stat; echo $pid; exec env --ignore-signal=CHLD cat");
        let switch = Switch { launcher: Launcher::start(&mut command), links };
        switch.run("ip link set lo up");
        for link in 0..links {
            switch.run(&format!("ip link add br{link} up type bridge mcast_snooping 0"));
        }
        switch
    }

    pub(crate) fn enter(&self, namespaces: &[&str], program: &str) -> Command {
        let mut command = clean_command("nsenter");
        command.arg(format!("--target={}", self.launcher.pid)).args(namespaces).arg(program);
        command
    }

    /// The host's id of a process in the switch's network.
    pub fn pid(&self) -> i32 {
        self.launcher.pid
    }

    /// A command in the switch's network, with the host's files and processes.
    pub fn command(&self, program: &str) -> Command {
        self.enter(&["--net"], program)
    }

    /// Runs a script there, which must succeed.
    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        Outcome::of(self.command("sh").args(["-ec", script])).unwrap()
    }
}

/// Network faults. All of them end with the machine's next boot.
impl Machine {
    /// The name of its port on the switch.
    pub fn port(&self, link: usize) -> String {
        format!("p{}_{link}", self.number())
    }

    /// Creates its interface on a link, as a boot does.
    pub fn add_interface(&self, link: usize) {
        self.connect(self.pid().expect("the machine is off"), link);
    }

    pub(crate) fn connect(&self, pid: i32, link: usize) {
        let (port, address, number) = (self.port(link), self.address_on(link), self.number());
        // The MAC address survives a reboot, as the neighbours' ARP entries do.
        self.switch().run(&format!(
            "ip link del {port} 2>/dev/null || true
             ip link add {port} up master br{link} type veth \
                 peer name eth{link} address 02:00:00:00:{link:02x}:{number:02x} netns {pid}
             printf '%s\\n' 'link set lo up' 'address add {address}/24 dev eth{link}' 'link set eth{link} up' |
                 nsenter --target={pid} --net ip -batch -"
        ));
    }

    /// Runs `ip link` on each port that it has; a machine that is off has none.
    pub(crate) fn change_ports(&self, verb: &str, change: impl Fn(usize) -> String) {
        for link in 0..self.switch().links {
            let (port, change) = (self.port(link), change(link));
            self.switch().run(&format!("ip link {verb} {port} {change} || ! ip link show {port}"));
        }
    }

    /// Pulls one cable, or plugs it in.
    pub fn set_link(&self, link: usize, up: bool) {
        let state = if up { "up" } else { "down" };
        self.switch().run(&format!("ip link set {} {state}", self.port(link)));
    }

    /// Pulls all cables, or plugs them in.
    pub fn set_links(&self, up: bool) {
        self.change_ports("set", |_| if up { "up" } else { "down" }.to_owned());
    }

    /// Moves it to a partition, where it reaches only the machines of the same number. It boots in partition 0.
    pub fn set_partition(&self, partition: usize) {
        self.change_ports("set", |link| {
            if partition == 0 {
                return format!("master br{link}");
            }
            let bridge = format!("br{link}_{partition}");
            let create = format!("ip link add {bridge} up type bridge mcast_snooping 0");
            self.switch().run(&format!("{create} || ip link show {bridge}"));
            format!("master {bridge}")
        });
    }

    /// Replaces the nftables rule for incoming packets, such as `iifname eth0 drop`.
    pub fn filter(&self, rule: &str) {
        let rules = format!(
            "table inet faults\ndelete table inet faults\n\
             table inet faults {{\nchain incoming {{\ntype filter hook input priority 0\n{rule}\n}}\n}}\n"
        );
        let target = format!("--target={}", self.pid().expect("the machine is off"));
        let mut command = self.switch().command("nsenter");
        command.args([&target, "--net", "nft", "-f", "-"]);
        Outcome::with_input(&mut command, rules.as_bytes()).unwrap();
    }
}
