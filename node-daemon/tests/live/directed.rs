//! Faults at the worst moment. `scenarios::double_start` has two more, in which a node joins.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::Duration;

use cluster_lab::{Fault, FenceMode, Instance, Signal, cib, now};

use crate::bed::{Bed, Cluster};

const DC_DEADTIME: Duration = Duration::from_secs(3);

/// A cluster with sticky resources, and its nodes with the DC first.
fn prepared<const NODES: usize>() -> (Cluster, [String; NODES]) {
    let migrates = cib::set("meta_attributes", "vm", &[("allow-migrate", "true")]);
    let vm = Bed::service("vm", &migrates, 5).replace("Service", "Vm");
    let [d, g1, g2] = ["d", "g1", "g2"].map(|id| Bed::service(id, "", 5));
    let resources = format!("<group id='g'>{g1}{g2}</group>{d}{vm}{}", Bed::promotable());
    let mut bed = Bed { resources: Some((resources, String::new())), ..Bed::of(NODES) };
    bed.options.extend([("start-failure-is-fatal", "false"), ("node-action-limit", "8")]);
    let cluster = bed.settled();
    cluster.run("crm_attribute -t rsc_defaults -n resource-stickiness -v 100");
    // Set only now, so that a node that boots slowly is not fenced at startup.
    cluster.run(&format!("crm_attribute -n dc-deadtime -v {DC_DEADTIME:?}"));
    let dc = cluster.settle();
    let mut names = std::array::from_fn(|index| cluster_lab::node_name(index + 1));
    names.sort_by_key(|name| *name != dc);
    (cluster, names)
}

/// Moves a resource, and leaves no constraint.
fn place(cluster: &Cluster, resource: &str, node: &str) {
    let there = format!("<rsc_location id='at' rsc='{resource}' node='{node}' score='INFINITY'/>");
    cluster.create("constraints", &there);
    cluster.until("it has moved", |status| status.places(resource) == [node]);
    cluster.settle();
    cluster.run(r#"cibadmin -D -X '<rsc_location id="at"/>'"#);
}

/// Returns when `vm` is on its target, while `migrate_to` has not exited.
fn migrate(cluster: &Cluster, target: &str) {
    cluster.agents().inject("vm.migrate_to", Fault::Linger);
    cluster.run(&format!("crm_resource --move -r vm -N {target}"));
    cluster.wait("vm has arrived", || cluster.agents().is_delayed("vm.migrate_to"));
    assert_eq!(cluster.agents().places("vm"), [target]);
}

/// Starts the nodes that were fenced or have exited, until all nodes have joined and all resources run.
fn recover(cluster: &Cluster) {
    let nodes = cluster.machines();
    cluster.wait("all nodes and resources are back", || {
        for node in nodes.iter().filter(|node| !cluster.daemon(node.name()).is_running()) {
            // A start fails if the node loses its power meanwhile.
            cluster.fencing(FenceMode::Waits);
            cluster.start(node.name());
            cluster.fencing(FenceMode::Works);
        }
        cluster.idle_dc().and_then(|dc| cluster.status_at(&dc)).is_some_and(|status| {
            ["d", "vm", "g1"].iter().all(|id| status.places(id).len() == 1)
                && status.places("g2") == status.places("g1")
                && (status.places("s").len(), status.promoted("s").len()) == (nodes.len(), 1)
        })
    });
}

/// Expects that the status shows exactly the instances that run, and that each of them is monitored.
pub fn verify(cluster: Cluster) {
    let (agents, since) = (cluster.agents(), now());
    cluster.wait("every instance is monitored", || {
        let mut calls = agents.calls();
        calls.retain(|call| call.at > since && call.is_recurring());
        agents.instances().iter().all(|Instance { service, node, .. }| {
            calls.iter().any(|call| (&call.resource, &call.node) == (service, node))
        })
    });
    cluster.until("the status is true", |status| {
        let shown = status.active.iter().filter(|(id, _)| *id != "F").flat_map(|(id, places)| {
            places.iter().map(|(node, role)| (id.clone(), node.clone(), role == "Promoted"))
        });
        let real = agents.instances().into_iter().map(|it| (it.service, it.node, it.promoted));
        shown.collect::<BTreeSet<_>>() == real.collect()
    });
    cluster.finish();
}

/// `fault` gets the DC and the node that is restarting `d`, whose failure has just been cleaned up.
fn cleanup_during_a_recovery(fault: impl FnOnce(&Cluster, &str, &str)) {
    let (cluster, [dc, host, other]) = prepared();
    place(&cluster, "d", &host);
    // A DC that has forgotten the start places `d` there.
    let elsewhere = format!("<rsc_location id='else' rsc='d' node='{other}' score='10'/>");
    cluster.create("constraints", &elsewhere);
    cluster.run("crm_attribute -t op_defaults -n timeout -v 90s");
    cluster.settle();
    let start = format!("d.start@{host}");
    cluster.agents().inject(&start, Fault::Hold);
    cluster.kill_service("d", &host);
    cluster.wait("the restart is in flight", || cluster.agents().is_delayed(&start));
    cluster.until("the failure is recorded", |status| !status.failures.is_empty());
    cluster.run("crm_resource --cleanup");
    cluster.until("the failure is cleared", |status| status.failures.is_empty());
    fault(&cluster, &dc, &host);
    // A correct cluster may do nothing until the start completes, so there is no event to wait for.
    sleep(5 * DC_DEADTIME);
    cluster.agents().clear(&start);
    recover(&cluster);
    verify(cluster);
}

#[test]
#[ignore = "needs root"]
fn the_dc_dies_after_a_cleanup_during_a_recovery() {
    cleanup_during_a_recovery(|cluster, dc, _| _ = cluster.kill(dc));
}

#[test]
#[ignore = "needs root"]
fn the_executor_dies_after_a_cleanup_during_a_recovery() {
    cleanup_during_a_recovery(|cluster, _, host| cluster.signal(host, "executor", Signal::KILL));
}

/// `fault` erases the history of a migration's source, while `vm` is wanted on a third node.
fn forgotten_migration(fault: impl FnOnce(&Cluster, &str)) {
    let (cluster, [dc, source, target]) = prepared();
    place(&cluster, "vm", &source);
    migrate(&cluster, &target);
    cluster.run(&format!("crm_resource --move -r vm -N {dc}"));
    fault(&cluster, &source);
    sleep(2 * DC_DEADTIME);
    cluster.agents().clear("vm.migrate_to");
    cluster.wait("vm reaches the third node", || cluster.agents().places("vm").contains(&dc));
    recover(&cluster);
    verify(cluster);
}

#[test]
#[ignore = "needs root"]
fn the_source_of_a_migration_loses_its_executor() {
    forgotten_migration(|cluster, source| cluster.signal(source, "executor", Signal::KILL));
}

#[test]
#[ignore = "needs root"]
fn the_source_of_a_migration_is_refreshed() {
    forgotten_migration(|cluster, source| {
        cluster.run(&format!("crm_resource --refresh -N {source}"));
    });
}

#[test]
#[ignore = "needs root"]
fn the_source_of_a_migration_dies() {
    forgotten_migration(|cluster, source| _ = cluster.kill(source));
}

/// `vm` has just migrated to a node that ran nothing, when `fault` hits that node and the DC.
fn migration_to_an_idle_node(from_dc: bool, fault: impl Fn(&cluster_lab::Machine)) {
    let (cluster, [dc, target, other, _, _]) = prepared();
    place(&cluster, "vm", if from_dc { &dc } else { &other });
    cluster.run(&format!("for r in g d s-clone F; do crm_resource --ban -r $r -N {target}; done"));
    cluster.settled_with("the target is idle", |status| {
        status.active.values().all(|places| !places.contains_key(&target))
    });
    migrate(&cluster, &target);
    let (agents, stop, lost) = (cluster.agents(), format!("vm.stop@{target}"), [target, dc]);
    agents.inject(&stop, Fault::Hold);
    lost.iter().for_each(|node| fault(&cluster.machine(node)));
    agents.clear("vm.migrate_to");
    cluster.wait("vm is recovered", || agents.places("vm").iter().any(|at| !lost.contains(at)));
    cluster.wait("both are fenced", || lost.iter().all(|node| cluster.fenced().contains(node)));
    agents.clear(&stop);
    cluster.run("crm_resource --clear -r s-clone; crm_resource --clear -r vm");
    recover(&cluster);
    verify(cluster);
}

#[test]
#[ignore = "needs root"]
fn the_idle_target_of_a_migration_is_partitioned_with_the_dc() {
    migration_to_an_idle_node(false, |node| node.set_partition(1));
}

#[test]
#[ignore = "needs root"]
fn the_idle_target_of_a_migration_is_paused_with_its_source_the_dc() {
    migration_to_an_idle_node(true, |node| node.set_paused(true));
}

#[test]
#[ignore = "needs root"]
fn the_attribute_manager_dies_while_a_stop_deletes_its_promotion_score() {
    let (mut cluster, [_, node, _]) = prepared();
    cluster.mark();
    cluster.agents().inject("s.stop", Fault::Hold);
    cluster.run(&format!("crm_resource --ban -r s-clone -N {node}"));
    cluster.wait("the stop is in flight", || cluster.agents().is_delayed("s.stop"));
    let manager = cluster.subsystem(&node, "attributes").remove(0);
    manager.signal(Signal::STOP);
    cluster.agents().clear("s.stop");
    cluster.wait("only the score is left", || !cluster.did("s", "stop").is_empty());
    cluster.wait("crm_attribute waits for the manager", || {
        let processes = cluster.machine(&node).processes();
        processes
            .iter()
            .any(|process| process.arguments[0].ends_with("crm_attribute") && process.is_sleeping())
    });
    manager.signal(Signal::KILL);
    cluster.settled_with("the stop has completed", |status| status.places("s").len() == 2);
    cluster.run("crm_resource --clear -r s-clone");
    recover(&cluster);
    assert_eq!(cluster.fenced(), [""; 0]);
    verify(cluster);
}

#[test]
#[ignore = "needs root"]
fn changes_on_the_only_running_node_survive_the_return_of_the_others() {
    let (cluster, _) = prepared::<3>();
    cluster.nodes().iter().for_each(|node| assert_eq!(cluster.leave(node.name()), Some(0)));
    cluster.start("node1");
    cluster.until("it is the DC", |status| status.dc.is_some() && status.online.len() == 1);
    cluster.run("for n in {1..10}; do crm_attribute -n change$n -v written; done");
    recover(&cluster);
    (1..=10).for_each(|n| cluster.until_read(&format!("change{n}"), "written"));
    verify(cluster);
}

#[test]
#[ignore = "needs root"]
fn a_change_in_a_minority_survives_fencing_that_strikes_as_it_rejoins() {
    let (cluster, [dc, node, _]) = prepared();
    let quorum = || cluster.status_at(&node).filter(|it| it.dc.is_some()).map(|it| it.quorum);
    cluster.fencing(FenceMode::Waits);
    cluster.machine(&node).set_partition(1);
    cluster.wait("it has no quorum", || quorum() == Some(false));
    cluster.machine(&node).run("crm_attribute -n change -v written");
    cluster.wait("the fence agent runs", || cluster.fence_device().has_pending());
    cluster.machine(&node).set_partition(0);
    cluster
        .wait("it is a member", || cluster.machine(&dc).sh("crm_node -p").stdout.contains(&node));
    cluster.fencing(FenceMode::Works);
    cluster.wait("it is fenced", || cluster.fenced().contains(&node));
    recover(&cluster);
    cluster.until_read("change", "written");
    verify(cluster);
}

#[test]
#[ignore = "needs root"]
fn all_nodes_are_paused_for_several_token_timeouts() {
    let (cluster, _) = prepared::<3>();
    cluster.nodes().iter().for_each(|node| node.set_paused(true));
    sleep(Duration::from_secs(7));
    cluster.nodes().iter().for_each(|node| node.set_paused(false));
    recover(&cluster);
    verify(cluster);
}
