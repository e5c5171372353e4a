//! Nodes lose sight of each other, and much is lost between them.

use std::time::Duration;

use cluster_lab::cib::fence_device;
use cluster_lab::{FenceMode, Signal};

use crate::bed::Bed;

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn who_is_cut_off_stops_all_by_itself_and_is_fenced_by_the_others_alone() {
    let cluster = Bed::three().settled();
    cluster.fencing(FenceMode::Fails);
    cluster.cable("node2", false);
    cluster.wait("it stops all", || {
        let gone = |resource| cluster.did(resource, "stop").iter().any(|stop| stop.node == "node2");
        gone("d") && gone("s")
    });
    cluster.wait("it knows that it is alone", || {
        cluster.status_at("node2").is_some_and(|status| !status.quorum)
    });
    cluster.wait("fencing is tried", || !cluster.orders().is_empty());
    assert_eq!(cluster.did("d", "start"), []);
    cluster.fencing(FenceMode::Works);
    // Somebody asks for it, should the cluster have given up.
    cluster.machine("node1").sh("stonith_admin --reboot node2 --timeout 20");
    let started = cluster.started(|_| true);
    let orders = cluster.orders();
    assert!(
        orders.iter().all(|order| order.target == "node2" && order.by != "node2"),
        "{orders:?}"
    );
    let struck = orders.iter().find(|order| order.worked).expect("an order that worked");
    assert!(struck.at < started.at, "{orders:?} {started:?}");
    cluster.start("node2");
    cluster.until("it is back", |status| status.online.contains("node2"));
    cluster.settled_with("d is back", |status| status.places("d") == ["node2"]);
    cluster.finish();
}

/// Alone, the node is the attribute writer, and deletes the others' attributes. Its CIB does that after the merge.
#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn attributes_survive_the_return_of_a_node_whose_cib_is_slow() {
    let options = vec![("stonith-enabled", "false")];
    let cluster = (Bed { options, ..Bed::three() }).settled();
    cluster.run("for n in 1 2 3; do attrd_updater -N node$n -n colour -U blue; done");
    let all_have_it = || {
        let status = cluster.machine("node1").sh("cibadmin -Q -o status").stdout;
        status.matches("name=\"colour\"").count() == 3
    };
    cluster.wait("the CIB has the attributes", all_have_it);
    for slow in ["node1", "node2", "node3"] {
        let is_quorate = || cluster.machine(slow).sh("corosync-quorumtool -s").succeeded();
        let cib = cluster.subsystem(slow, "cib");
        cluster.signal(slow, "cib", Signal::STOP);
        cluster.cable(slow, false);
        cluster.wait("it is alone", || !is_quorate());
        cluster.cable(slow, true);
        cluster.wait("it is back", is_quorate);
        // The delay of the CIB outlasts the election of the writer.
        std::thread::sleep(Duration::from_millis(500));
        // On a busy host, the supervisor may have replaced it by now.
        cib.iter().for_each(|process| process.signal(Signal::CONT));
        cluster.until("all are online", |status| status.online.len() == 3);
        cluster.settle();
        cluster.wait("the CIB still has the attributes", all_have_it);
    }
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_node_that_hears_nobody_but_is_heard_does_not_hold_up_the_others() {
    let cluster = Bed::three().settled();
    cluster.machine("node2").filter("iifname eth0 drop");
    let started = cluster.started(|node| node != "node2");
    assert_eq!(cluster.fenced(), ["node2"]);
    assert!(cluster.orders()[0].at < started.at);
    cluster.settle();
    cluster.start("node2");
    cluster.until("it is back", |status| status.online.contains("node2"));
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn with_a_third_of_all_packets_lost_the_cluster_works_on() {
    let bed = Bed::three()
        .corosync("totem.token", 3000)
        .corosync("totem.token_retransmits_before_loss_const", 12)
        .corosync("totem.interface.knet_ping_interval", 200)
        .corosync("totem.interface.knet_ping_timeout", 4000);
    let cluster = bed.settled();
    for node in cluster.nodes() {
        node.filter("iifname eth0 numgen random mod 100 < 30 drop");
    }
    for target in ["node1", "node3", "node2"] {
        cluster.run(&format!("crm_resource --move -r d -N {target}"));
        cluster.until("it has moved", |status| status.places("d") == [target]);
    }
    for count in 0..20 {
        cluster.run(&format!("crm_attribute -n written -v {count}"));
    }
    cluster.until_read("written", "19");
    cluster.settle();
    for node in cluster.nodes() {
        node.filter("");
    }
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn of_two_that_lose_sight_the_favoured_one_survives() {
    let mut bed = Bed::of(2).corosync("quorum.two_node", 1);
    bed.devices = Some(
        fence_device("F", "node1", &[("pcmk_delay_base", "15s")])
            + &fence_device("F2", "node2", &[]),
    );
    let mut cluster = bed.settled();
    cluster.cable("node1", false);
    cluster.started(|node| node == "node1");
    assert_eq!(cluster.fenced(), ["node2"]);
    cluster.wait("it has taken over all", || {
        cluster.status_at("node1").is_some_and(|status| status.promoted("s") == ["node1"])
    });
    cluster.mark();
    cluster.start("node2");
    cluster.wait("node2 answers", || cluster.status_at("node2").is_some());
    std::thread::sleep(Duration::from_secs(2));
    // Back again, but alone: it waits for the other.
    assert!(cluster.status_at("node2").is_none_or(|status| !status.quorum));
    assert_eq!(cluster.changes(), []);
    cluster.cable("node1", true);
    cluster.until("whole", |status| status.online.len() == 2);
    cluster.started(|node| node == "node2");
    assert_eq!(cluster.fenced(), ["node2"]);
    cluster.finish();
}
