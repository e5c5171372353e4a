//! Nodes as processes in network namespaces: real sockets, real kills, real outages. Needs root.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

mod process;
mod relay;
mod topology;

use process::{Cluster, run_node};
use std::time::{Duration, Instant};
use topology::Network;

const TOKEN: Duration = Duration::from_millis(1000);
/// Longer than anything takes on a busy machine.
const SOON: Duration = Duration::from_secs(60);

/// Started by the other tests as a process of its own; does nothing when run as a test.
#[test]
fn node_process() {
    if std::env::var_os("CPG_NODE").is_some() {
        run_node();
    }
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_killed_node_is_excluded_before_its_token_is_missed_and_may_return() {
    let network = Network::new(1);
    let mut cluster = Cluster::start(&network, TOKEN);
    cluster.expect_ring(&[1, 2, 3], SOON);
    for victim in [2, 1] {
        cluster.expect_traffic(SOON);
        let killed = cluster.kill(victim);
        let rest: Vec<u32> = (1..=3).filter(|node| *node != victim).collect();
        let view = cluster.expect_ring(&rest, SOON);
        let took = view.saturating_sub(killed);
        println!("kill -9 of node {victim}: new view after {took:?}");
        assert!(took < TOKEN * 12 / 10, "{took:?}");
        cluster.start_node(&network, victim);
        cluster.expect_ring(&[1, 2, 3], SOON);
    }
    cluster.expect_traffic(SOON);
    cluster.assert_same_order();
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_partition_forms_two_rings_that_merge_when_it_ends() {
    let network = Network::new(1);
    let cluster = Cluster::start(&network, TOKEN);
    cluster.expect_ring(&[1, 2, 3], SOON);
    cluster.expect_traffic(SOON);
    network.host(3).set_link(0, false);
    // Taken afterwards, because the command may be slow to start on a busy host.
    let cut = process::wall();
    let view = cluster.expect_ring_of(&[1, 2], &[1, 2], SOON);
    let took = view.saturating_sub(cut);
    println!("cable of node 3 out: new view after {took:?}");
    assert!(took < TOKEN * 12 / 10, "{took:?}");
    cluster.expect_ring_of(&[3], &[3], SOON);
    network.host(3).set_link(0, true);
    cluster.expect_ring(&[1, 2, 3], SOON);
    cluster.expect_traffic(SOON);
    cluster.assert_same_order();
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_one_way_path_does_not_make_the_ring_form_again_and_again() {
    let network = Network::new(1);
    let cluster = Cluster::start(&network, TOKEN);
    cluster.expect_ring(&[1, 2, 3], SOON);
    network.drop_one_way(1, 3, true);
    // The fault's duration. The pause between attempts to merge grows with it.
    std::thread::sleep(Duration::from_secs(8));
    let before = cluster.rings_formed();
    std::thread::sleep(Duration::from_secs(6));
    let formed = cluster.rings_formed() - before;
    assert!(formed <= 3, "{formed} rings in six seconds of a lasting one-way path");
    network.drop_one_way(1, 3, false);
    cluster.expect_ring(&[1, 2, 3], SOON);
    cluster.assert_same_order();
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn the_second_link_takes_over_without_a_change_of_the_ring() {
    let network = Network::new(2);
    let cluster = Cluster::start(&network, TOKEN);
    cluster.expect_ring(&[1, 2, 3], SOON);
    cluster.expect_all_links();
    let before = cluster.rings_formed();
    network.host(2).set_link(0, false);
    std::thread::sleep(Duration::from_secs(4));
    assert_eq!(cluster.rings_formed(), before, "the ring changed");
    cluster.expect_traffic(SOON);
    cluster.assert_same_order();
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn thirty_per_cent_loss_is_repaired() {
    let mut network = Network::new(1);
    let relay = relay::Relay::start(&mut network, 0.3);
    let cluster = Cluster::start(&network, TOKEN);
    cluster.expect_ring(&[1, 2, 3], SOON);
    let before = cluster.rings_formed();
    std::thread::sleep(Duration::from_secs(8));
    println!("rings formed in 8 s of 30 % loss: {}", cluster.rings_formed() - before);
    cluster.expect_traffic(SOON);
    cluster.assert_same_order();
    cluster_lab::wait_until("the relay has dropped 100 datagrams", || relay.dropped() > 100);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn datagrams_played_back_or_altered_neither_reform_the_ring_nor_hold_it_up() {
    let mut network = Network::new(1);
    let relay = relay::Relay::start_replaying(&mut network);
    let mut cluster = Cluster::start(&network, TOKEN);
    cluster.expect_ring(&[1, 2, 3], SOON);
    // Recordings of an earlier ring, and of an earlier life of node 2, are among them.
    cluster.kill(2);
    cluster.expect_ring(&[1, 3], SOON);
    cluster.start_node(&network, 2);
    cluster.expect_ring(&[1, 2, 3], SOON);
    cluster.expect_traffic(SOON);
    let (formed, before, begun) = (cluster.rings_formed(), relay.replayed(), Instant::now());
    let replayed = || relay.replayed() - before;
    while begun.elapsed() < Duration::from_secs(8) || replayed() <= 10_000 {
        assert!(begun.elapsed() < SOON, "{} only", replayed());
        std::thread::sleep(Duration::from_millis(100));
    }
    println!("{} datagrams played back or altered in {:?}", replayed(), begun.elapsed());
    assert_eq!(cluster.rings_formed(), formed, "the ring changed");
    cluster.expect_traffic(SOON);
    cluster.assert_same_order();
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn ipv6_and_multicast_carry_the_ring_too() {
    for (ipv6, multicast) in [(true, false), (false, true)] {
        let mut network = Network::new(1);
        (network.ipv6, network.multicast) = (ipv6, multicast);
        let cluster = Cluster::start(&network, TOKEN);
        cluster.expect_ring(&[1, 2, 3], SOON);
        cluster.expect_traffic(SOON);
        cluster.assert_same_order();
    }
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_link_works_whenever_its_card_and_address_are_there() {
    for multicast in [false, true] {
        let mut network = Network::new(1);
        network.multicast = multicast;
        network.remove_card(3, 0);
        let cluster = Cluster::start(&network, TOKEN);
        let comes_back = |restore: &dyn Fn()| {
            cluster.expect_ring_of(&[1, 2], &[1, 2], SOON);
            cluster.expect_ring_of(&[3], &[3], SOON);
            restore();
            cluster.expect_ring(&[1, 2, 3], SOON);
            cluster.expect_traffic(SOON);
        };
        comes_back(&|| network.host(3).add_interface(0));
        network.set_address(3, 0, false);
        comes_back(&|| network.set_address(3, 0, true));
        network.remove_card(3, 0);
        comes_back(&|| network.host(3).add_interface(0));
    }
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_node_without_its_second_card_joins_and_uses_it_once_it_is_there() {
    let network = Network::new(2);
    network.remove_card(3, 1);
    let cluster = Cluster::start(&network, TOKEN);
    cluster.expect_ring(&[1, 2, 3], SOON);
    network.remove_card(3, 0);
    cluster.expect_ring_of(&[3], &[3], SOON);
    network.host(3).add_interface(1);
    cluster.expect_ring(&[1, 2, 3], SOON);
    cluster.expect_traffic(SOON);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn long_messages_pass_a_small_path_with_and_without_icmp() {
    for icmp in [false, true] {
        let mut network = Network::new(1);
        network.padding = 3000;
        network.limit_port(3, if icmp { 1500 } else { 1000 });
        if icmp {
            network.route_through_small_path(1, 3, 1000);
        }
        let cluster = Cluster::start(&network, TOKEN);
        cluster.expect_ring(&[1, 2, 3], SOON);
        cluster.expect_traffic(SOON);
        cluster.assert_same_order();
        cluster.expect_traffic(SOON);
    }
}
