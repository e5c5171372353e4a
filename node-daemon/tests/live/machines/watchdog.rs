//! node3 is a virtual machine with an emulated watchdog, and nothing else can fence it. The watchdog of the machine
//! that runs the tests is not involved.

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::process::{Child, Stdio};
use std::time::Duration;

use cluster_lab::cib::fence_device;
use cluster_lab::{TIMEOUT, now, wait_for};
use serde_json::Value;

use super::image::{Image, KERNEL, KERNEL_OPTIONS};
use super::{bridge, patient_bed};
use crate::bed::{Bed, Cluster};

/// The shortest `fencing-watchdog-timeout` for a watchdog of 10 s.
const OTHERS_WAIT: Duration = Duration::from_secs(20);

struct Machine {
    qemu: Child,
    /// qemu's machine protocol, QMP.
    monitor: UnixStream,
}

impl Machine {
    fn boot(cluster: &Cluster) -> Machine {
        let image = Image::new(cluster);
        cluster.run(
            "cd /share/image; cp -r /etc/corosync etc
            install -D -m 600 -t var/lib/understudy/cib /var/lib/pacemaker/cib/cib.xml",
        );
        let initrd = image.bootable(
            "10.78.0.3",
            "node-daemon run --name node3 --watchdog /dev/watchdog --watchdog-timeout 10",
        );
        let (node, socket) = (cluster.machine("node3"), cluster.folder().join("qmp"));
        bridge(&node);
        node.run("ip tuntap add tap0 mode tap; ip link set tap0 master br0 up");
        let qemu = node
            .command("qemu-system-x86_64")
            .args("-accel tcg -m 768 -nodefaults -display none -serial stdio -no-reboot".split(' '))
            .args(
                "-device i6300esb -nic tap,ifname=tap0,script=no,downscript=no,model=e1000"
                    .split(' '),
            )
            .args(["-qmp", &format!("unix:{},server=on,wait=off", socket.display())])
            .args(["-kernel", &format!("{KERNEL}/vmlinuz"), "-append", KERNEL_OPTIONS, "-initrd"])
            .arg(initrd)
            .stdin(Stdio::piped())
            .stdout(File::create(cluster.daemon("node3").log_file()).unwrap())
            .spawn()
            .unwrap();
        let mut monitor = wait_for("qemu", || UnixStream::connect(&socket).ok());
        monitor.set_read_timeout(Some(TIMEOUT)).unwrap();
        monitor.write_all(br#"{"execute": "qmp_capabilities"}"#).unwrap();
        Machine { qemu, monitor }
    }

    fn type_on_console(&self, line: &str) {
        writeln!(self.qemu.stdin.as_ref().unwrap(), "{line}").unwrap();
    }

    /// When the watchdog fired, in nanoseconds since 1970. qemu ends at the reset.
    fn reset(mut self) -> u128 {
        let lines = BufReader::new(&self.monitor).lines().map(|line| line.expect("no reset"));
        let events: Vec<Value> = lines.map(|line| serde_json::from_str(&line).unwrap()).collect();
        self.qemu.wait().unwrap();
        let fired = events.iter().find(|event| event["event"] == "WATCHDOG");
        let fired = fired.unwrap_or_else(|| panic!("it ended without its watchdog: {events:?}"));
        let part = |name| u128::from(fired["timestamp"][name].as_u64().unwrap());
        part("seconds") * 1_000_000_000 + part("microseconds") * 1_000
    }
}

fn resets_in_time(fault: impl FnOnce(&Cluster, &Machine)) {
    let mut bed = patient_bed();
    bed.options.extend([("stonith-watchdog-timeout", "20s"), ("startup-fencing", "false")]);
    bed.devices =
        Some(fence_device("watchdog", "node3", &[]).replace("fence_lab", "fence_watchdog"));
    let there = "<rsc_location id='there' rsc='d' node='node3' score='100'/>";
    bed.resources = Some((Bed::service("d", "", 5), there.to_owned()));
    let mut cluster = bed.dark();
    let machine = Machine::boot(&cluster);
    for name in ["node1", "node2"] {
        cluster.start(name);
    }
    cluster.until("the virtual machine serves", |status| status.places("d") == ["node3"]);
    cluster.mark();
    // Long enough for a watchdog that is not fed to fire.
    std::thread::sleep(OTHERS_WAIT / 2);

    let began = now();
    fault(&cluster, &machine);
    let since = |at: u128| {
        Duration::from_nanos(at.checked_sub(began).expect("it came before the fault") as u64)
    };
    let reset = since(machine.reset());
    let taken_over = since(cluster.started(|_| true).at);
    eprintln!("reset after {reset:.1?}, service started elsewhere after {taken_over:.1?}");
    assert!(reset < OTHERS_WAIT && OTHERS_WAIT <= taken_over);
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn all_daemons_are_killed() {
    resets_in_time(|_, machine| machine.type_on_console("kill -KILL -1"));
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn the_supervisor_is_stopped() {
    resets_in_time(|_, machine| machine.type_on_console("kill -STOP $(cat /run/daemon.pid)"));
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn quorum_is_lost() {
    resets_in_time(|cluster, _| cluster.cable("node3", false));
}
