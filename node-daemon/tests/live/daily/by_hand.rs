//! `maintenance off` after an administrator has worked on a service.

use super::shop;
use crate::bed::Cluster;

impl Cluster {
    fn by_hand(&self, action: &str, resource: &str, node: &str) {
        self.machine(node).run(&format!("crm_resource --force-{action} --force -r {resource}"));
    }
}

#[test]
#[ignore = "needs root"]
fn the_end_of_maintenance_finds_what_was_done_by_hand() {
    let cluster = shop().settled();
    for scope in ["", "app", "node1"] {
        cluster.does(&format!("maintenance on {scope}"));
        cluster.by_hand("stop", "app", "node1");
        cluster.by_hand("start", "app", "node2");
        let end = || cluster.command(&format!("maintenance off {scope}"), "reached").1;
        assert_eq!(end(), ["stop app node2", "start app node1"]);

        cluster.does(&format!("maintenance on {scope}"));
        cluster.by_hand("stop", "app", "node1");
        assert_eq!(end(), ["start app node1"]);
    }
    assert!(!cluster.configuration().contains("understudy-hold"));
    cluster.finish();
}

#[test]
#[ignore = "needs root"]
fn the_probes_disturb_no_dependent_and_lose_no_change() {
    let cluster = shop().settled();
    for scope in ["ip", "shop", "s-clone", "node2", ""] {
        cluster.does(&format!("maintenance on {scope}"));
        assert_eq!(cluster.does(&format!("maintenance off {scope}")), [""; 0]);
    }
    cluster.does("maintenance on app");
    cluster.run("crm_resource -r app -p colour -v red");
    assert_eq!(cluster.does("maintenance off app"), ["reload-agent app node1"]);

    cluster.does("maintenance on app");
    cluster.edit_policy("off", "s/maintenance = true/maintenance = false/");
    cluster.by_hand("stop", "app", "node1");
    cluster.by_hand("start", "app", "node2");
    cluster.run("node-daemon apply -y --no-agents /run/off.toml");
    cluster.settled_with("app is back", |status| status.places("app") == ["node1"]);
    cluster.finish();
}

#[test]
#[ignore = "needs root"]
fn a_missing_resource_may_be_on_a_node_that_nobody_watches() {
    let cluster = shop().settled();
    for scope in ["app", "node2"] {
        cluster.does(&format!("maintenance on {scope}"));
    }
    cluster.by_hand("stop", "app", "node1");
    cluster.by_hand("start", "app", "node2");
    assert_eq!(cluster.command("maintenance off app", "failed").1, [""; 0]);
    cluster.does("maintenance on");
    cluster.does("maintenance off node2");
    cluster.leave("node2");
    cluster.wait("node2 has left", || cluster.run("crm_mon -1").contains("OFFLINE"));
    cluster.refuses("maintenance off", "node2 was shut down with resources running");
    cluster.command("node fence node2 --off --yes", "reached");
    cluster.does("maintenance off");
    cluster.does("maintenance off app");

    cluster.does("maintenance on app");
    cluster.by_hand("stop", "app", "node1");
    cluster.refuses("maintenance off app", "cannot be probed on node2");
    assert_eq!(cluster.does("maintenance off app"), ["start app node1"]);
}

#[test]
#[ignore = "needs root"]
fn a_resource_that_waits_for_a_cleanup_stays_stopped() {
    let cluster = shop().settled();
    cluster.run("cibadmin -M -X '<op id=\"app-monitor\" interval=\"1s\" on-fail=\"stop\"/>'; crm_resource --wait");
    cluster.kill_service("app", "node1");
    cluster.settled_with("it is stopped", |status| status.places("app").is_empty());
    cluster.does("maintenance on");
    assert_eq!(cluster.does("maintenance off"), [""; 0]);
}
