//! Nodes die and are fenced, or cannot be.

use cluster_lab::{FenceMode, TIMEOUT};

use crate::bed::{Bed, Cluster};

/// Kills a node that runs `d`; it is fenced once, and only then is `d` taken over.
fn survive(cluster: &mut Cluster, victim: &str) {
    if cluster.place() != victim {
        cluster.run(&format!("crm_resource --move -r d -N {victim}"));
        cluster.until("d is there", |status| status.places("d") == [victim]);
    }
    cluster.settle();
    cluster.mark();
    let before = cluster.orders().len();
    let killed = cluster.kill(victim);
    let started = cluster.started(|node| node != victim);
    let orders = cluster.orders().split_off(before);
    assert_eq!(orders.len(), 1, "{orders:?}");
    assert!(orders[0].target == victim && orders[0].at < started.at, "{orders:?} {started:?}");
    eprintln!("started elsewhere after {} ms", (started.at - killed) / 1_000_000);
    cluster.settled_with("the dead node is off and the rest is well", |status| {
        !status.online.contains(victim)
            && status.unclean.is_empty()
            && status.promoted("s").len() == 1
    });
    // Survivors are left alone.
    assert_eq!((cluster.did("s", "start"), cluster.did("s", "stop")), (vec![], vec![]));
    cluster.wait("the history of fencing is known", || {
        let history = cluster.run(&format!("stonith_admin -H {victim}"));
        history.contains(victim) && history.contains("reboot")
    });
    cluster.run("crm_resource --clear -r d");
    cluster.start(victim);
    cluster.until("it is back", |status| status.online.contains(victim));
    cluster.settled_with("all is where it was", |status| {
        status.places("d") == ["node2"] && status.places("s").len() == 3
    });
    assert_eq!(cluster.orders().len(), before + 1);
}

fn both_die_in_turn(bed: Bed) {
    let mut cluster = bed.settled();
    let dc = cluster.settle();
    survive(&mut cluster, &dc);
    let dc = cluster.settle();
    let victim = cluster.other_than(&[&dc]);
    survive(&mut cluster, &victim);
    assert_eq!(cluster.settle(), dc);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_dead_node_is_fenced_once_before_its_service_is_taken_over_dc_or_not() {
    both_die_in_turn(Bed::three());
}

#[test]
fn on_loopback_a_dead_node_is_fenced_before_its_service_is_taken_over() {
    both_die_in_turn(Bed::three().on_loopback());
}

/// Has a node that runs be fenced in name; its daemon must end with this status.
fn fenced_in_name(bed: Bed, status: i32) {
    let cluster = bed.settled();
    let dc = cluster.settle();
    let victim = cluster.other_than(&[&dc]);
    cluster.fencing(FenceMode::Lies);
    cluster.machine(&dc).run(&format!("stonith_admin --reboot {victim} --timeout 60"));
    assert_eq!(cluster.daemon(&victim).wait(TIMEOUT), Some(status));
    cluster.fencing(FenceMode::Works);
    cluster.kill(&victim);
    cluster.start(&victim);
    cluster.until("it is back", |status| status.online.contains(&victim));
    // What ran there may have run twice: no cluster can help that with such a device.
    cluster.settle();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_node_that_was_fenced_in_name_only_takes_its_services_down_and_stays_away() {
    fenced_in_name(Bed::three(), 100);
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_node_that_was_fenced_in_name_only_may_have_to_take_its_machine_down() {
    let mut bed = Bed::three();
    bed.options.push(("fencing-reaction", "panic"));
    fenced_in_name(bed, 101);
}
