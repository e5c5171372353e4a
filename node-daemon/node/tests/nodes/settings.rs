//! Settings that a start refuses, and those from files.

use cluster_lab::TIMEOUT;

use crate::bed::{Bed, await_on, writer};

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
        (bed.bare("anna").peers(bed.peers.iter().rev().cloned()).key([7; 128]), "Builder::peer"),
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
