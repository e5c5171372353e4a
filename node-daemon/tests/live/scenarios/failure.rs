//! Operations fail.

use cluster_lab::Status;

use crate::bed::Bed;

fn key(node: &str) -> (String, String) {
    ("d".to_owned(), node.to_owned())
}

fn count_is(status: &Status, node: &str, count: &str) -> bool {
    status.failures.get(&key(node)).map(String::as_str) == Some(count)
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_failed_service_is_restarted_then_moved_and_comes_back_after_a_cleanup() {
    let mut cluster = Bed::three().settled();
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
