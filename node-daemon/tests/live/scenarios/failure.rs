//! Operations fail.

use std::time::{Duration, Instant};

use cluster_lab::{Fault, Status};

use crate::bed::Bed;

fn key(node: &str) -> (String, String) {
    ("d".to_owned(), node.to_owned())
}

fn count_is(status: &Status, node: &str, count: &str) -> bool {
    status.failures.get(&key(node)).map(String::as_str) == Some(count)
}

fn monitor_failures(bed: Bed) {
    let mut cluster = bed.settled();
    cluster.kill_service("d", "node2");
    assert_eq!(cluster.started(|_| true).node, "node2");
    cluster.settled_with("one failure is counted", |status| count_is(status, "node2", "1"));
    cluster.mark();
    cluster.kill_service("d", "node2");
    assert_ne!(cluster.started(|_| true).node, "node2");
    cluster.settled_with("two failures are counted", |status| count_is(status, "node2", "2"));
    cluster.mark();
    cluster.run("crm_resource --cleanup -r d");
    cluster.started(|node| node == "node2");
    cluster.settled_with("the failures are forgotten", |status| {
        !status.failures.contains_key(&key("node2")) && status.places("d") == ["node2"]
    });
    assert_eq!(cluster.did("d", "start").len(), 1);
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_failed_service_is_restarted_then_moved_and_comes_back_after_a_cleanup() {
    monitor_failures(Bed::three());
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn on_loopback_a_failed_service_is_restarted_then_moved_and_comes_back() {
    monitor_failures(Bed::three().on_loopback());
}

#[test]
#[ignore = "needs root, for namespaces"]
fn a_killed_service_does_not_wait_for_its_hourly_monitor() {
    let mut bed = Bed::three();
    let place = "<rsc_location id='at' rsc='d' node='node2' score='INFINITY'/>";
    bed.resources = Some((Bed::service("d", "", 3600), place.to_owned()));
    let mut cluster = bed.settled();
    let daemon = cluster.daemon("node2");
    let is_logged = |text: &str| daemon.log().contains(text);
    cluster.wait("it is watched", || is_logged("d: watching the processes"));
    cluster.kill_service("d", "node2");
    cluster.started(|node| node == "node2");
    cluster.settled_with("one failure is counted", |status| count_is(status, "node2", "1"));

    cluster.mark();
    cluster.run("crm_resource -r d -m -p monitor-watch -v maybe");
    cluster.wait("the value is reported", || is_logged("monitor-watch of d is \"maybe\""));
    cluster.settle();
    assert_eq!(cluster.changes(), []);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn what_does_not_start_is_started_elsewhere_and_what_does_not_stop_has_its_node_fenced() {
    let mut cluster = Bed::three().settled();
    cluster.run("crm_resource -r d -m -p target-role -v Stopped");
    cluster.until("stopped", |status| status.places("d").is_empty());
    cluster.settle();
    cluster.mark();
    cluster.agents().inject("d.start@node2", Fault::Exit(1));
    cluster.run("crm_resource -r d -m -p target-role -v Started");
    let there = cluster.started(|node| node != "node2").node;
    cluster.settled_with("it is never tried again", |status| count_is(status, "node2", "INFINITY"));
    assert_eq!(cluster.did("d", "failed-start").len(), 1);
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.mark();
    cluster.agents().clear("d.start@node2");
    cluster.agents().inject(&format!("d.stop@{there}"), Fault::Exit(1));
    cluster.run("crm_resource --cleanup -r d");
    let started = cluster.started(|node| node == "node2");
    assert_eq!(cluster.fenced(), [there.as_str()]);
    assert!(cluster.orders()[0].at < started.at);
    cluster.start(&there);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_change_while_a_start_is_under_way_wins() {
    let mut cluster = Bed::three().settled();
    cluster.run("crm_resource -r d -m -p target-role -v Stopped");
    cluster.until("stopped", |status| status.places("d").is_empty());
    cluster.settle();
    cluster.mark();
    cluster.agents().inject("d.start", Fault::Hold);
    cluster.run("crm_resource -r d -m -p target-role -v Started");
    cluster.wait("the start is in flight", || cluster.agents().is_delayed("d.start"));
    cluster.run("crm_resource -r d -m -p target-role -v Stopped");
    cluster.agents().clear("d.start");
    cluster.wait("the start has ended and is undone", || !cluster.did("d", "stop").is_empty());
    cluster.settled_with("it is stopped", |status| status.places("d").is_empty());
    assert_eq!(cluster.did("d", "start").len(), 1);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_higher_score_moves_the_promoted_role_once() {
    // A monitor would reset the score.
    let clone = Bed::promotable().replace("'4s'", "'4h'").replace("'5s'", "'5h'");
    let resources = Some((Bed::service("d", "", 1) + &clone, String::new()));
    let cluster = Bed { resources, ..Bed::three() }.settled();
    let status = cluster.until("one is promoted", |status| status.promoted("s").len() == 1);
    let before = status.promoted("s")[0].to_owned();
    let other = cluster.other_than(&[&before]);
    cluster.run(&format!("crm_attribute -N {other} -l reboot -n master-s -v 50"));
    cluster.until("promoted there", |status| status.promoted("s") == [other.as_str()]);
    cluster.settle();
    assert_eq!((cluster.did("s", "demote").len(), cluster.did("s", "promote").len()), (1, 1));
    assert_eq!(cluster.did("s", "start"), []);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_dampened_attribute_is_written_once_for_all_its_changes() {
    let cluster = Bed::three().settled();
    let written = |cluster: &crate::bed::Cluster| {
        let text = cluster.run("cibadmin -Q -l");
        let document = roxmltree::Document::parse(&text).unwrap();
        let pair = document.descendants().find(|pair| pair.attribute("name") == Some("x"));
        pair.and_then(|pair| pair.attribute("value")).map(str::to_owned)
    };
    let begun = Instant::now();
    cluster.run("attrd_updater -n x -B 1 -d 3");
    cluster.run("attrd_updater -n x -B 2 -d 3");
    while begun.elapsed() < Duration::from_secs(2) {
        assert!(written(&cluster).is_none() || begun.elapsed() >= Duration::from_secs(3));
        // The same value once more does not put it off.
        cluster.run("attrd_updater -n x -U 2");
    }
    cluster.wait("it is written", || written(&cluster).is_some());
    let took = begun.elapsed();
    assert_eq!(written(&cluster).as_deref(), Some("2"));
    assert!(took >= Duration::from_secs(3), "{took:?}");
    cluster.finish();
}
