//! The disturbances.

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::thread;
use std::time::Duration;

use benches::process::pause;
use cluster_lab::{Lab, Machine, Outcome};

#[derive(Debug, Clone, Copy, PartialEq, clap::ValueEnum)]
pub enum Fault {
    /// The node's processes get SIGSTOP
    Pause,
    /// The switch drops the node's packets in both directions
    Drop,
    /// The node's firewall answers incoming packets with an ICMP error
    Reject,
    /// The node's interface is down
    Link,
    /// The file system with the node's state and logs is frozen during a configuration change
    Disk,
}

impl Fault {
    pub fn name(self) -> &'static str {
        match self {
            Fault::Pause => "pause",
            Fault::Drop => "dropped packets",
            Fault::Reject => "rejected packets",
            Fault::Link => "link down",
            Fault::Disk => "stalled disk",
        }
    }

    /// Returns when the disturbance is over. `write` makes the cluster write to a stalled disk.
    pub fn apply(self, lab: &Lab, nodes: &[Machine], time: Duration, write: impl FnOnce()) {
        thread::scope(|scope| {
            for node in nodes {
                scope.spawn(move || self.apply_to(lab, node, time));
            }
            if self == Fault::Disk {
                thread::sleep(Duration::from_millis(200));
                write();
            }
        });
    }

    fn apply_to(self, lab: &Lab, node: &Machine, time: Duration) {
        let mut command = node.network_command("chrt");
        let (begin, end) = match self {
            Fault::Pause => {
                lrm::driver::run_first().expect("pauses must end on time");
                return pause(node, time);
            }
            Fault::Drop => {
                command = lab.switch().command("chrt");
                command.env("port", node.port(0));
                ("ip link set $port nomaster", "ip link set $port master br0")
            }
            Fault::Reject => ("iptables -A INPUT -i eth0 -j REJECT", "iptables -F INPUT"),
            Fault::Link => ("ip link set eth0 down", "ip link set eth0 up"),
            Fault::Disk => {
                // Without the mount this directory does not exist, so no other file system can be frozen.
                command.current_dir(node.host_path("/stalling/lost+found"));
                ("fsfreeze --freeze .", "fsfreeze --unfreeze .")
            }
        };
        // The script outlives both the node and this process, so a disk is always thawed.
        let script = format!("trap '' HUP INT TERM; {begin}; sleep {}; {end}", time.as_secs_f64());
        let outcome = Outcome::of(command.args(["1", "sh", "-ec", &script]).process_group(0));
        // A fenced node has no interface to restore.
        assert!(outcome.succeeded() || !node.is_on(), "{script}: {}", outcome.text());
    }
}

/// Moves the state and log directories of both stacks to a file system that [`Fault::Disk`] can freeze.
pub fn add_disk(node: &Machine) {
    // Detaching takes effect when the node's mounts are gone.
    let script = r#"mkfs.ext4 -q "$0" 128M
        device=$(losetup --find --show "$0")
        trap 'losetup --detach "$device"' EXIT
        cp -a "$device" "/proc/$1/root/dev/stalling"
        nsenter --target "$1" --mount --pid mount --mkdir /dev/stalling /stalling"#;
    let (image, pid) = (node.folder().join("disk.ext4"), node.pid().unwrap().to_string());
    Outcome::of(Command::new("sh").args(["-ec", script]).arg(image).arg(pid).process_group(0))
        .unwrap();
    node.run(
        "for directory in /var/lib/{understudy,corosync,pacemaker} /var/log/pacemaker; do
             mkdir -p -m 700 $directory
             cp -a --parents $directory /stalling
             mount --bind /stalling$directory $directory
         done",
    );
}
