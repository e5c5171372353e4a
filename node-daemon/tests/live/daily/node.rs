use cluster_lab::FenceMode;

use super::shop;
use crate::bed::{Bed, Cluster};
use crate::scenarios::remote::with_machine;

/// Both nodes lose power, and only node1 returns.
pub fn reboot_alone(cluster: &Cluster) {
    cluster.fencing(FenceMode::Fails);
    cluster.kill("node2");
    cluster.kill("node1");
    cluster.machine("node1").power_on();
    cluster.start("node1");
    cluster.until("node1 has joined", |status| status.online.contains("node1"));
}

#[test]
#[ignore = "needs root"]
fn standby_and_maintenance_begin_and_end() {
    let cluster = shop().settled();
    assert!(cluster.does_once("node standby node2").contains(&"start d node1".to_owned()));
    cluster.refuses("resource move shop node2", "node2 is in standby");
    cluster.run("crm_standby -N node2 -l reboot -v on");
    cluster.wait("the CIB has it", || cluster.run("cibadmin -Q -o status").contains("\"standby\""));
    assert_eq!(cluster.does_once("node online node2"), ["start s node2"]);

    for (name, reason) in
        [("", "the cluster is in"), ("node1", "node1 is in"), ("shop", "shop is in")]
    {
        assert!(cluster.does_once(&format!("maintenance on {name}")).is_empty());
        for line in
            ["resource stop d", "resource restart d", "resource move d", "node standby node1"]
        {
            cluster.refuses(line, &format!("{reason} maintenance"));
        }
        cluster.refuses("maintenance off d", name);
        assert!(cluster.does_once(&format!("maintenance off {name}")).is_empty());
    }
    cluster.run("crm_resource -r app --meta -p is-managed -v false");
    cluster.refuses("resource stop app", "unmanaged");
    cluster.kill_service("app", "node1");
    cluster.does("resource cleanup app --refresh");
    assert_eq!(cluster.does("maintenance off app"), ["start app node1"]);
    cluster.finish();
}

#[test]
#[ignore = "needs root"]
fn a_remote_node_is_drained_and_fenced() {
    let cluster = with_machine();
    assert!(cluster.does_once("node standby node4").contains(&"stop r node4".to_owned()));
    assert!(cluster.does("node online node4").contains(&"start r node4".to_owned()));
    cluster.does("maintenance on node4");
    cluster.refuses("resource stop r", "node4 is in maintenance");
    cluster.does("maintenance off node4");
    cluster.refuses("node confirm-down node4 --yes", "not down");
    cluster.command("node fence node4 --off --yes", "reached");
    assert!(!cluster.machine("node4").is_on());
    assert_eq!(cluster.agents().places("r").len(), 1);
}

#[test]
#[ignore = "needs root"]
fn fencing_recovers_and_quorum_needs_all_absent_nodes_confirmed() {
    let cluster = Bed::three().settled();
    cluster.refuses("node fence node2 </dev/null", "not confirmed");
    cluster.refuses("node fence node1 --yes", "local node");
    cluster.refuses("node confirm-down node1 --yes", "local node");
    cluster.refuses("node confirm-down node2 --yes", "not down");
    cluster.changes_nothing("node fence node2 --dry-run", "dry_run", "");
    assert!(cluster.fenced().is_empty());
    cluster.does("node fence node2 --off --yes");
    assert!(!cluster.machine("node2").is_on());
    assert_eq!(cluster.agents().places("d").len(), 1);

    cluster.fencing(FenceMode::Fails);
    cluster.fails("node fence node3 --yes", "fencing (reboot) of node3 failed");
    cluster.kill("node3");
    cluster.wait("all has stopped", || cluster.agents().instances().is_empty());
    cluster.refuses("resource start d", "no quorum");
    cluster.refuses("node confirm-down node3 --yes", "may be running on node2");
    cluster.command("node confirm-down node2 node3 --yes", "reached");
    assert_eq!(cluster.agents().places("d"), ["node1"]);
    cluster.finish();
}

#[test]
#[ignore = "needs root"]
fn the_survivor_of_two_goes_on_also_after_a_reboot() {
    let cluster = shop().settled();
    cluster.fencing(FenceMode::Fails);
    cluster.kill("node2");
    cluster.wait("fencing has failed", || !cluster.orders().is_empty());
    cluster.command("node confirm-down node2 --yes", "reached");
    assert_eq!(cluster.agents().places("d"), ["node1"]);

    reboot_alone(&cluster);
    cluster.command("node confirm-down node2 --dry-run", "dry_run");
    assert_eq!(cluster.agents().instances(), []);
    cluster.command("node confirm-down node2 --yes", "reached");
    assert_eq!(cluster.agents().places("app"), ["node1"]);
    cluster.settled_with("s is promoted", |status| status.promoted("s") == ["node1"]);
    cluster.changes_nothing("node confirm-down node2 --yes", "reached", "");
    cluster.finish();
}

#[test]
#[ignore = "needs root"]
fn a_user_has_the_same_rights_on_a_remote_node() {
    let cluster = with_machine();
    cluster.create(
        "configuration",
        "<acls><acl_role id='reader'><acl_permission id='all' kind='read' xpath='/cib'/></acl_role>\
         <acl_target id='nobody'><role id='reader'/></acl_target></acls>",
    );
    cluster.run("crm_attribute -n enable-acl -v true");
    for node in ["node1", "node4"].map(|name| cluster.machine(name)) {
        node.run("cibadmin -Q");
        for (line, is_allowed) in [
            ("cibadmin -Q", true),
            ("stonith_admin --reboot node2", false),
            ("stonith_admin --register-level node2 --index 1 --device F", false),
            ("crm_attribute -n maintenance-mode -v true", false),
        ] {
            let outcome =
                node.sh(&format!("setpriv --reuid nobody --regid haclient --clear-groups {line}"));
            assert_eq!(
                outcome.succeeded(),
                is_allowed,
                "{line} on {}: {}",
                node.name(),
                outcome.text()
            );
        }
    }
    assert!(cluster.fenced().is_empty());
    cluster.create("acls", "<acl_target id='far' name='node4'><role id='reader'/></acl_target>");
    assert!(!cluster.machine("node4").sh("crm_attribute -n maintenance-mode -v true").succeeded());
}

#[test]
#[ignore = "needs root"]
fn a_node_cannot_take_the_address_of_a_resource() {
    let cluster = shop().settled();
    cluster.run("crm_resource -r ip -p ip -v 192.0.2.99; crm_resource --wait");
    cluster.refuses("node set-address node2 192.0.2.99", "belongs to the resource ip");
}
