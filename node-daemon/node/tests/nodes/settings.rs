//! Settings that a start refuses, and those from files.

use std::fs;

use cluster_lab::TIMEOUT;
use cluster_node::Event;

use crate::bed::{Bed, await_on, policy_event, writer};

#[test]
fn a_start_names_the_wrong_setting() {
    let bed = Bed::new(2);
    let taken = Bed::new(1);
    let _port = std::net::UdpSocket::bind(&taken.peers[0].1).unwrap();
    let running = bed.builder("bert").start().unwrap();
    for (builder, cause) in [
        (bed.builder("dora"), "must include this node"),
        (bed.bare("anna").peers(bed.peers.clone()), "key is missing"),
        (bed.builder("anna").key("short"), "128"),
        (bed.builder("anna").setting("totem.tokn", 1), "tokn"),
        (bed.builder("anna").peer(3, "dora", "127.0.0.1:9"), "same port"),
        (bed.builder("anna").peer(2, "dora", bed.peers[1].1.replace(".2:", ".4:")), "id"),
        (bed.builder("anna").configuration("/nowhere"), "excludes peers"),
        (bed.builder("anna").policy("resource.web.agnet = 1"), "agnet"),
        (bed.builder("anna").policy("resource.all.group = ['web']"), "web"),
        (bed.builder("bert"), "already running"),
        (bed.builder("anna").socket_directory(bed.directory.path().join("bert")), "in use"),
        (taken.builder("anna"), "in use"),
    ] {
        let error = builder.start().unwrap_err().to_string();
        assert!(error.contains(cause), "{cause}: {error}");
    }
    running.client().status().unwrap();
    running.kill();
}

#[test]
fn a_node_on_files_shares_a_cluster_with_one_on_code() {
    let bed = Bed::new(2);
    let anna = bed.start("anna", &writer(""));
    let bert = bed.bare("bert").configuration(bed.directory.path().join("anna")).start().unwrap();
    await_on(&bert, "writer", "anna");
    anna.shutdown(TIMEOUT).unwrap();
    await_on(&bert, "writer", "bert");
}

#[test]
fn the_peers_change_only_while_all_nodes_are_stopped() {
    let (mut bed, policy) = (Bed::new(3), writer(""));
    let third = bed.peers.pop().unwrap();
    drop(bed.start_all(&policy));
    let other_key = bed.builder("anna").key([8; 128]);
    bed.peers.push(third);
    for builder in [other_key, bed.builder("anna")] {
        assert!(builder.start().unwrap_err().to_string().contains("stop all nodes"));
    }
    for name in ["anna", "bert"] {
        fs::remove_file(bed.directory.path().join(name).join("corosync.conf")).unwrap();
    }
    let nodes = bed.start_all(&policy);
    await_on(&nodes[2], "writer", "anna");
    assert!(bed.record.with(|state| state.calls.iter().all(|call| !call.starts_with("off"))));
}

#[test]
fn a_first_policy_that_apply_would_refuse_is_not_applied() {
    for (right, wrong) in [("fence_test", "fence_tset"), ("Probe", "Prboe")] {
        let bed = Bed::new(1);
        let node = bed.start("anna", &writer("").replace(right, wrong));
        let event = policy_event(&node);
        assert!(matches!(&event, Event::PolicyNotApplied(text) if text.contains(wrong)), "{event}");
        assert_eq!(node.client().status().unwrap().resources(), []);
    }
}
