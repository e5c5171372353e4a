//! Each service of the host hangs, on one node and then on all, under Understudy and under Pacemaker. Meanwhile a
//! monitoring account polls the status, and Understudy's controller on the first node is killed.

use std::fs::File;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use cluster_lab::{Machine, Outcome, Signal, Stack};

use crate::setup::{self, FENCE_DEVICE, load, run_on_all};

/// Longer than a monitor's interval and timeout together.
const HANG: Duration = Duration::from_secs(30);

const RESOURCES: &str = "primitive app systemd:app op monitor interval=3s timeout=15s
    primitive db ocf:lab:Db op monitor interval=3s timeout=15s
    group both app db
    clone everywhere both";

/// As the agents of databases do, its monitor reads a node attribute.
const AGENT: &str = r#"#!/bin/sh
case $1 in
meta-data) exec /usr/lib/ocf/resource.d/pacemaker/Dummy meta-data ;;
start) touch /run/db.state ;;
stop) echo db >>/share/stops; rm -f /run/db.state ;;
monitor) test -e /run/db.state || exit 7; crm_attribute -l reboot -n state -G -d none -q ;;
esac
"#;
const UNIT: &str =
    "[Service]\nExecStart=/bin/sleep infinity\nExecStopPost=/bin/sh -c 'echo app >>/share/stops'\n";

/// A name server that never answers.
const SILENCE: &str = r#"echo nameserver 127.0.0.1 >/etc/resolv.conf; systemd-run -u silent python3 -c \
    'import socket, time; s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", 53)); time.sleep(999)'"#;

/// Each with the commands that begin and end it. Pacemaker fences nodes for the last one.
fn faults() -> [(&'static str, String, &'static str); 5] {
    let names = "cp /root/hosts /etc/hosts; systemctl stop silent";
    let users = "cp /root/nsswitch.conf /etc; systemctl stop silent";
    let directory = r"printf 'passwd: files hesiod\ngroup: files hesiod\nhosts: files\n' >/etc/nsswitch.conf
        printf 'lhs=.ns\nrhs=.test\n' >/etc/hesiod.conf";
    [
        ("user directory", format!("{SILENCE}; {directory}"), users),
        ("DNS", format!("{SILENCE}; echo 127.0.0.1 localhost >/etc/hosts"), names),
        (
            "journal",
            "systemctl kill -s STOP systemd-journald".to_owned(),
            "systemctl kill -s CONT systemd-journald",
        ),
        // The node's processes cannot be killed while it is frozen, so the thaw must not depend on the test.
        (
            "state disk",
            "systemd-run sh -c 'fsfreeze -f /mnt; sleep 30; fsfreeze -u /mnt'".to_owned(),
            "true",
        ),
        ("D-Bus", "systemctl kill -s STOP dbus".to_owned(), "systemctl kill -s CONT dbus"),
    ]
}

/// Moves the node's state to a loop device, which the kernel detaches with the node and the returned file.
fn attach_state_disk(node: &Machine) -> File {
    let image = node.folder().join("state.img");
    Outcome::of(Command::new("mkfs.ext4").arg("-q").arg(&image).arg("64M")).unwrap();
    let device =
        Outcome::of(Command::new("losetup").args(["--find", "--show"]).arg(image)).unwrap();
    let (device, open) = (device.trim(), File::open(device.trim()));
    Outcome::of(Command::new("losetup").args(["--detach", device])).unwrap();
    Outcome::of(Command::new("cp").args(["-a", device]).arg(node.host_path("/dev/state"))).unwrap();
    node.run(
        "mount /dev/state /mnt
         for name in understudy pacemaker corosync; do
             mkdir -p /var/lib/$name; cp -a /var/lib/$name /mnt; mount --bind /mnt/$name /var/lib/$name
         done",
    );
    open.unwrap()
}

/// The first fault that stops a resource or fences a node.
fn first_disturbance(is_understudy: bool) -> Option<String> {
    let (lab, nodes) = setup::boot(["n1", "n2", "n3"]);
    let mut ring = setup::encrypted_ring(&nodes);
    for (index, node) in nodes.iter().enumerate() {
        ring = ring.set(&format!("nodelist.node#{}.ring0_addr", index + 1), node.name());
        node.write("/etc/systemd/system/app.service", UNIT);
        node.run("mkdir -p /usr/lib/ocf/resource.d/lab");
        node.write("/usr/lib/ocf/resource.d/lab/Db", AGENT);
    }
    setup::configure_as_pacemaker(&nodes, &ring.set("totem.token", 6000));
    let _disks = nodes.each_ref().map(attach_state_disk);
    run_on_all(
        &nodes,
        "chmod +x /usr/lib/ocf/resource.d/lab/Db; useradd -M -u 4711 -g users -G haclient monitor
         echo 'hosts: files dns' >>/etc/nsswitch.conf; cp /etc/hosts /etc/nsswitch.conf /root",
    );
    if is_understudy {
        setup::install_binary(&nodes);
    }
    let units = if is_understudy { "understudy" } else { "corosync pacemaker" };
    run_on_all(&nodes, &format!("systemctl start {units}"));
    let n1 = &nodes[0];
    n1.until_online("n1 n2 n3");
    load(n1, &format!("{FENCE_DEVICE}\n{RESOURCES}"));
    if is_understudy {
        n1.run("understudy self-healing on");
    }
    let poll = "timeout 5 chroot --userspec=+4711:+100 --groups=+$(grep ^haclient: /etc/group | cut -d: -f3) / crm_mon -1";
    for (name, begin, end) in faults() {
        for sick in [&nodes[..1], &nodes[..]] {
            run_on_all(sick, &begin);
            let is_answered = n1.sh(poll).succeeded();
            if is_understudy {
                Stack::Understudy("".into()).subsystem(n1, "controller")[0].signal(Signal::KILL);
            }
            sleep(HANG);
            sick.iter().filter(|node| node.is_on()).for_each(|node| drop(node.sh(end)));
            assert!(is_answered || !is_understudy, "no status while the {name} hangs");
            sleep(Duration::from_secs(10));
            if !lab.fence_device().targets().is_empty() || n1.sh("test -s /share/stops").succeeded()
            {
                return Some(format!("{name} on {} nodes", sick.len()));
            }
            n1.until_online("n1 n2 n3");
        }
    }
    None
}

#[test]
#[ignore = "needs root and systemd"]
fn a_hanging_host_service_disturbs_nothing() {
    let pacemaker = std::thread::spawn(|| first_disturbance(false));
    let understudy = first_disturbance(true);
    println!("Pacemaker's first disturbance: {:?}", pacemaker.join().unwrap());
    assert_eq!(understudy, None);
}
