//! `check` on files and addresses as people have them, and the keys that a running node makes of them.

use std::fs;
use std::net::UdpSocket;
use std::path::Path;
use std::process::Command;

use crate::bed::{Bed, File, text};

/// Status and output of `check`.
fn check(path: &Path) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_node-daemon"));
    let output = command.args(["check", "--name", "node1"]).arg(path).output().unwrap();
    (output.status.code(), text(&output.stdout) + &text(&output.stderr))
}

fn expect(path: &Path, status: i32, wanted: &str) {
    let (code, output) = check(path);
    assert!(code == Some(status) && output.contains(wanted), "{wanted}: {code:?}\n{output}");
}

#[test]
fn devices_pipes_and_huge_files_are_refused_at_a_stated_size() {
    let bed = Bed::new();
    bed.configure(1, 1, 1, "");
    let (pipe, huge) = (bed.home(1).join("pipe"), bed.home(1).join("huge"));
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    fs::File::create(&huge).unwrap().set_len(1 << 32).unwrap();
    for path in [Path::new("/dev/zero"), &pipe, &huge] {
        expect(path, 78, "expected a regular file of at most 1 MiB");
        bed.configure(1, 1, 1, &format!("keyfile: {}\n", path.display()));
        expect(&bed.home(1), 78, "expected a regular file of at most 1 MiB");
    }
}

#[test]
fn addresses_that_cannot_work_are_named() {
    type Changes = &'static [(&'static str, &'static str)];
    let bed = Bed::new();
    bed.write_key(1, 1);
    let path = bed.home(1).join("corosync.conf");
    #[rustfmt::skip]
    let cases: [(Changes, i32, &str); 8] = [
        (&[("127.0.0.", "203.0.113.")], 0, "ring0_addr 203.0.113.1 is not an address of this host"),
        (&[("127.0.0.2", "203.0.113.2")], 78, "ring0_addr 127.0.0.1 is a loopback address"),
        (&[("127.0.0.1", "203.0.113.1")], 0, "ring0_addr 127.0.0.2 is a loopback address"),
        (&[("127.0.0.2", "127.0.0.1")], 78, "is also link 0 of node 1"),
        (&[("127.0.0.2", "0.0.0.0")], 78, "is not the address of a host"),
        (&[("node2", "NODE1")], 78, "node 1 is also named NODE1"),
        (&[("127.0.0.2", "fd00::2")], 78, "totem.ip_version"),
        (&[("127.0.0.2", "fd00::2"), ("version: 2", "version: 2\nip_version: ipv4")], 78, "totem.ip_version"),
    ];
    for (changes, status, wanted) in cases {
        bed.write(1, &File { nodes: 2, ..File::default() });
        let file = fs::read_to_string(&path).unwrap();
        fs::write(&path, changes.iter().fold(file, |file, (old, new)| file.replace(old, new)))
            .unwrap();
        expect(&path, status, wanted);
    }
}

#[test]
fn a_reload_refuses_a_node_list_that_a_start_would_refuse() {
    let bed = Bed::new();
    bed.configure(1, 1, 1, "");
    let _node = bed.start(1);
    bed.until("a ring", || bed.is(1, 1, 1));
    bed.write(1, &File { nodes: 2, ..File::default() });
    let path = bed.home(1).join("corosync.conf");
    fs::write(&path, fs::read_to_string(&path).unwrap().replace("127.0.0.2", "127.0.0.1")).unwrap();
    let errors = text(&bed.ring(1, &["reload"]).stderr);
    assert!(errors.contains("is also link 0 of node 1"), "{errors}");
}

#[test]
fn a_port_is_an_obstacle_unless_the_running_stack_has_it() {
    let bed = Bed::new();
    bed.configure(1, 1, 1, "");
    let node = bed.start(1);
    bed.until("a ring", || bed.is(1, 1, 1));
    let (code, output) = check(&bed.home(1));
    assert!(code == Some(0) && !output.contains("in use"), "{output}");
    drop(node);

    let path = bed.home(1).join("corosync.conf");
    let file = fs::read_to_string(&path).unwrap();
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let port = socket.local_addr().unwrap().port();
    let line = file.lines().find(|line| line.contains("mcastport")).unwrap();
    fs::write(&path, file.replace(line, &format!("mcastport: {port}"))).unwrap();
    expect(&path, 78, &format!("UDP port {port} of 127.0.0.1 is in use by "));
}

#[test]
fn uidgid_takes_names_and_a_directory_and_keys_have_corosyncs_types() {
    let bed = Bed::new();
    bed.write_key(1, 1);
    let directory = bed.home(1).join("uidgid.d");
    fs::create_dir(&directory).unwrap();
    bed.write(1, &File { more: "uidgid {\n uid: root\n uid: 77\n}\n", ..File::default() });
    for (content, wanted) in [
        ("uidgid {\n gid: no such\n}\n", "the group 'no such' is not found"),
        ("totem {\n token: 1\n}\n", "different than uidgid"),
    ] {
        fs::write(directory.join("more"), content).unwrap();
        expect(&bed.home(1), 78, &format!("{wanted} ({}/more:2)", directory.display()));
    }
    fs::write(directory.join("more"), "uidgid {\n gid: root\n}\n").unwrap();
    let _node = bed.start(1);
    bed.until("a ring", || bed.is(1, 1, 1));
    let tool = bed.home(1).join("corosync-cmapctl");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_node-daemon"), &tool).unwrap();
    let keys = |map: &str| {
        let mut command = Command::new(&tool);
        command.env("UNDERSTUDY_STATE_DIRECTORY", bed.home(1).join("state"));
        text(&command.args(["-m", map]).output().unwrap().stdout)
    };
    let all = keys("icmap") + &keys("stats");
    for line in [
        "uidgid.config.uid.0 (u8) = 1",
        "uidgid.config.uid.77 (u8) = 1",
        "uidgid.config.gid.0 (u8) = 1",
        "runtime.config.totem.knet_mtu (u32) = 0",
        "stats.srp.continuous_gather (u32) = ",
        "stats.srp.firewall_enabled_or_nic_failure (u8) = 0",
        "stats.srp.mtt_rx_token (u32) = ",
    ] {
        assert!(all.contains(line), "{line}\n{all}");
    }
}

#[test]
fn a_node_joins_with_a_higher_config_version_and_exits_with_a_lower_one() {
    let bed = Bed::new();
    let start = |n, version| {
        bed.configure(n, 4, 1, &format!("config_version: {version}\n"));
        bed.start(n)
    };
    let members =
        |n| bed.status(n).and_then(|ring| Some(ring["ring"]["members"].as_array()?.len()));
    let _first = [start(1, 5), start(2, 5)];
    bed.until("a ring of two", || (1..=2).all(|n| members(n) == Some(2)));
    let _newer = start(3, 6);
    bed.until("a ring of three", || (1..=3).all(|n| members(n) == Some(3)));
    bed.configure(4, 4, 1, "config_version: 5\n");
    let log = bed.home(4).join("log");
    let older = bed.start_with(4, &["--messaging-only", "--log-file", log.to_str().unwrap()]);
    let line = "Received config version (6) is different than my config version (5)! Exiting";
    bed.until(line, || bed.log(4).contains(line));
    older.wait();
}
