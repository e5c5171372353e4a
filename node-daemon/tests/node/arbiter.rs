//! Two live nodes and Debian's `corosync-qnetd`: the arbiter's vote keeps the last node quorate, as
//! long as the arbiter is there.

use std::net::TcpStream;

use cluster_lab::{CorosyncConf, Machine, wait_until};

use crate::bed::{Bed, File, text};

struct Arbiter {
    machine: Machine,
    port: u16,
}

impl Arbiter {
    fn on(machine: Machine) -> Arbiter {
        let found = machine.sh("command -v corosync-qnetd").succeeded();
        assert!(found, "needs corosync-qnetd; see quorum/tests/install.sh");
        let arbiter = Arbiter { machine, port: cluster_lab::reserve_port() };
        arbiter.start();
        arbiter
    }

    fn start(&self) {
        let Arbiter { machine, port, .. } = self;
        let files = "lock_file=$LAB_HOME/pid,local_socket_file=$LAB_HOME/socket";
        machine.power_on();
        machine.spawn(
            "qnetd",
            &format!("corosync-qnetd -f -4 -s off -l 127.0.0.1 -p {port} -S {files}"),
        );
        wait_until("the arbiter listens", || TcpStream::connect(("127.0.0.1", *port)).is_ok());
    }

    fn kill(&self) {
        self.machine.power_off();
    }

    /// Its section of `corosync.conf`.
    fn device(&self) -> String {
        CorosyncConf::default()
            .set("device.model", "net")
            .set("device.votes", 1)
            .set("device.timeout", 2500)
            .set("device.net.host", "localhost")
            .set("device.net.port", self.port)
            .set("device.net.tls", "off")
            .set("device.net.force_ip_version", 4)
            .set("device.net.algorithm", "ffsplit")
            .to_string()
    }
}

fn configure(bed: &Bed, device: &str) {
    for n in 1..=2 {
        bed.write_key(n, 1);
        bed.write(n, &File { nodes: 2, quorum: device, ..File::default() });
    }
}

fn reload(bed: &Bed, device: &str) {
    configure(bed, device);
    let output = bed.ring(2, &["reload"]);
    assert!(output.status.success(), "{}", text(&output.stderr));
}

fn is(bed: &Bed, n: u32, members: usize, quorate: bool, device: &str) -> bool {
    bed.status(n).is_some_and(|ring| {
        ring["ring"]["members"].as_array().is_some_and(|found| found.len() == members)
            && ring["quorate"] == quorate
            && ring["votes"].as_str().is_some_and(|votes| votes.contains(device))
    })
}

#[test]
#[ignore = "needs corosync-qnetd"]
fn the_last_node_is_quorate_as_long_as_the_arbiter_says_so() {
    let bed = Bed::new();
    let qnetd = Arbiter::on(bed.machine(3));
    configure(&bed, &qnetd.device());
    let [_first, second] = [bed.start(1), bed.start(2)];
    for n in 1..=2 {
        wait_until("both have the vote", || is(&bed, n, 2, true, "A,V,NMW"));
    }
    drop(second);
    wait_until("one of two has quorum", || is(&bed, 1, 1, true, "A,V,NMW"));
    qnetd.kill();
    wait_until("the vote is withdrawn", || is(&bed, 1, 1, false, "A,NV,NMW"));
    qnetd.start();
    wait_until("the vote is back", || is(&bed, 1, 1, true, "A,V,NMW"));
}

/// Added, moved to another arbiter, and removed, without a restart.
#[test]
#[ignore = "needs corosync-qnetd"]
fn a_reload_adds_changes_and_removes_the_device() {
    let bed = Bed::new();
    let [first_arbiter, second_arbiter] = [3, 4].map(|n| Arbiter::on(bed.machine(n)));
    configure(&bed, "");
    let _nodes = [bed.start(1), bed.start(2)];
    let both = |what: &str, expected: &str, device: &str| {
        for n in 1..=2 {
            wait_until(what, || is(&bed, n, 2, true, expected) && is(&bed, n, 2, true, device));
        }
    };
    both("a ring without a device", "Expected votes:   2", "Flags:            Quorate ");
    reload(&bed, &first_arbiter.device());
    both("the device's vote counts", "Expected votes:   3", "A,V,NMW");
    reload(&bed, &second_arbiter.device());
    first_arbiter.kill();
    both("the other arbiter's vote counts", "Expected votes:   3", "A,V,NMW");
    second_arbiter.kill();
    both("the vote hangs on it", "Total votes:      2", "A,NV,NMW");
    reload(&bed, "");
    both("the device is gone", "Expected votes:   2", "Flags:            Quorate ");
    assert!(!is(&bed, 1, 2, true, "Qdevice"));
}
