//! `report` and `cibsecret` on several nodes.

use std::fs;

use cluster_lab::Status;

use crate::PROGRAM;
use crate::bed::{Bed, Node};

const REPORT: &str = "node-daemon report --from 1m --logfile $PWD/large.log";

/// Two running nodes of `configured`, with a resource. Their `ssh` only records its destination.
fn cluster(configured: u32, totem: &str) -> (Bed, [Node; 2]) {
    let bed = Bed::new();
    let nodes = [1, 2].map(|n| {
        bed.configure(n, configured, 7, totem);
        bed.machine(n).run(&format!(
            "mkdir -p $LAB_HOME/bin; cd $LAB_HOME/bin
             for tool in node-daemon cibadmin cibsecret crm_mon; do ln -sf {PROGRAM} $tool; done
             printf '#!/bin/sh\necho $2 >>$LAB_HOME/logins; echo no sshd >&2; exit 255' >ssh; chmod +x ssh"
        ));
        bed.start(n)
    });
    bed.until("two nodes", || Status::of(&bed.machine(1)).is_some_and(|it| it.online.len() == 2));
    let resource = r#"<primitive id="db" class="ocf" provider="none" type="None"><instance_attributes id="a">
        <nvpair id="p" name="password" value="xyzzy"/></instance_attributes></primitive>"#;
    run(&bed, 0, &format!("cibadmin --create --scope resources --xml-text '{resource}'"));
    bed.until("the resource", || bed.machine(2).run("cibadmin --query").contains("xyzzy"));
    (bed, nodes)
}

#[track_caller]
fn run(bed: &Bed, status: i32, script: &str) -> String {
    let outcome = bed.machine(1).sh(&format!("cd $LAB_HOME; {script}"));
    assert_eq!(outcome.status, Some(status), "{script}: {}", outcome.text());
    outcome.text()
}

#[test]
#[ignore = "waits for real nodes to join"]
fn only_an_offline_node_needs_ssh() {
    let (bed, _nodes) = cluster(3, "");
    let offline = "node3: the node is offline, and ssh failed (exit status: 255): no sshd";
    run(&bed, 0, "head -c 400000 /dev/urandom | od -An -tx8 >large.log");
    let output =
        run(&bed, 1, &format!("{REPORT} all")) + &run(&bed, 0, "tar -xf all.tar.bz2; ls -R all");
    assert!(output.contains(offline), "{output}");
    run(&bed, 0, "cd all/node2; cmp large.log ../../large.log; grep -r node2 events");
    run(&bed, 0, "cd all/node2; grep node2/authkey corosync.conf; grep 'Current DC' crm_mon.txt");
    run(&bed, 0, "grep password all/node2/cib.xml; ! grep -r xyzzy all");

    bed.machine(2).run("cibsecret --local set gone password old");
    assert!(run(&bed, 1, "cibsecret sync").contains("nothing was copied"));
    let output = run(&bed, 1, "cibsecret stash db password");
    assert!(output.contains(offline) && output.contains("nodes: node3; run"), "{output}");
    assert!(run(&bed, 0, "cibadmin --query").contains("lrm://"));
    assert_eq!(bed.machine(2).run("cibsecret get db password"), "xyzzy\n");
    assert_eq!(bed.machine(2).sh("cibsecret get gone password").status, Some(105));

    bed.configure(3, 3, 7, "");
    let _third = bed.start(3);
    bed.until("three nodes", || Status::of(&bed.machine(1)).is_some_and(|it| it.online.len() == 3));
    run(&bed, 0, "cibsecret sync");
    assert_eq!(run(&bed, 0, "cat ../node3/state/secrets/db/password").trim(), "xyzzy");
    let compare = "diff -r state/secrets ../node3/state/secrets; ls state/secrets/db | xargs";
    let set = "for name in a b c d e; do printf %065536d 1 | cibsecret --local set db $name; done";
    let files = run(&bed, 0, &format!("{set}; cibsecret delete db password; {compare}"));
    assert_eq!(files.trim(), "a a.sign b b.sign c c.sign d d.sign e e.sign");
    assert!(!run(&bed, 0, "cat logins").contains("node2"));
}

#[test]
#[ignore = "waits for real nodes to join"]
fn an_unencrypted_ring_carries_no_secret() {
    let (bed, _nodes) = cluster(2, "crypto_cipher: none\ncrypto_hash: none\n");
    let report = format!("{REPORT} --as-directory");
    for (status, script) in [(1, &*format!("{report} first")), (1, "cibsecret stash db password")] {
        let output = run(&bed, status, script);
        let has_reasons = output.contains("node2: the ring is not encrypted");
        assert!(has_reasons && output.contains("no sshd"), "{output}");
    }
    run(
        &bed,
        0,
        "test ! -e first/node2; test ! -e ../node2/state/secrets; cibadmin -Q | grep xyzzy",
    );

    // The nodes share a file system, so this login also translates the paths.
    let login =
        r#"export UNDERSTUDY_IPC_DIRECTORY=${LAB_HOME%1}2/state; sh -c "${2//node1/node2}""#;
    fs::write(bed.home(1).join("login"), login).unwrap();
    run(&bed, 0, &format!("{report} --rsh 'bash login' second; grep -r node2 second/node2/events"));
    run(&bed, 0, "cibsecret --rsh 'bash login' stash db password; cibadmin -Q | grep lrm://");
    assert_eq!(bed.machine(2).run("cibsecret get db password"), "xyzzy\n");
    assert_eq!(run(&bed, 0, "find ../node2/state/secrets -perm /077").trim(), "");
}
