//! A node joins during an operation that outlasts `dc-deadtime`. Both scenarios have started a resource twice.

use std::time::{Duration, Instant};

use cluster_lab::Fault;
use cluster_lab::cib::pairs;

use crate::bed::{Bed, Cluster};

const DC_DEADTIME: (&str, Duration) = ("3s", Duration::from_secs(3));

struct Roles {
    dc: String,
    /// Runs `d`.
    host: String,
    /// Is shut down, and is the preferred node of `d` once that is stopped.
    joiner: String,
}

fn prepared() -> (Cluster, Roles) {
    let meta = pairs("d", &[("allow-migrate", "true"), ("resource-stickiness", "100")]);
    let operation = |name| format!("<op id='d-{name}' name='{name}' interval='0' timeout='300s'/>");
    let vm = format!(
        "<primitive id='d' class='ocf' provider='lab' type='Vm'><meta_attributes id='d-meta'>{meta}\
         </meta_attributes><operations><op id='d-monitor' name='monitor' interval='1s' timeout='20s'/>{}\
         </operations></primitive>",
        ["start", "migrate_to"].map(operation).concat()
    );
    let mut bed = Bed::three();
    bed.resources = Some((vm, String::new()));
    let mut cluster = bed.settled();
    let dc = cluster.settle();
    let host = cluster.other_than(&[&dc]);
    let joiner = cluster.other_than(&[&dc, &host]);

    // Set only now, so that a node that boots slowly is not fenced at startup.
    cluster.run(&format!("crm_attribute -n dc-deadtime -v {}", DC_DEADTIME.0));
    cluster.until_read("dc-deadtime", DC_DEADTIME.0);
    // `crm_resource --move` fails if the resource is there already.
    let constraint =
        format!("<rsc_location id='cli-prefer-d' rsc='d' node='{host}' score='INFINITY'/>");
    cluster.create("constraints", &constraint);
    cluster.settled_with("d is on its host", |status| status.places("d") == [&host]);
    cluster.run("crm_resource --clear -r d");
    for (node, score) in [(&joiner, 20), (&host, 10)] {
        let constraint =
            format!("<rsc_location id='d-{node}' rsc='d' node='{node}' score='{score}'/>");
        cluster.create("constraints", &constraint);
    }
    assert_eq!(cluster.leave(&joiner), Some(0));
    cluster.kill(&joiner);
    assert_eq!(cluster.settle(), dc);
    cluster.mark();
    (cluster, Roles { dc, host, joiner })
}

/// Boots the joiner, and returns when the cluster has acted on its join with `has_acted`, or has had the time to.
fn join(cluster: &Cluster, roles: &Roles, has_acted: impl Fn(&Cluster) -> bool) {
    cluster.start(&roles.joiner);
    cluster.wait("the joiner is a member", || {
        let members = cluster.machine(&roles.joiner).sh("crm_node -p").stdout;
        members.split_whitespace().count() == 3
    });
    // A correct cluster may do nothing until the operation completes, so there is no event to wait for.
    let outlasted = Instant::now() + 3 * DC_DEADTIME.1;
    cluster.wait("dc-deadtime is outlasted", || has_acted(cluster) || Instant::now() > outlasted);
}

/// Releases the held operation, which puts `d` on `node`, and expects that `d` never ran twice.
fn finish(cluster: Cluster, hold: &str, node: &str) {
    cluster.agents().clear(hold);
    cluster.started(|at| at == node);
    cluster.settled_with("d runs", |status| !status.places("d").is_empty());
    assert_eq!(cluster.agents().places("d").len(), 1);
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    crate::directed::verify(cluster);
}

#[test]
#[ignore = "needs root, for namespaces"]
fn a_node_joins_while_another_is_evacuated() {
    let (cluster, roles) = prepared();
    let hold = format!("d.migrate_to@{}", roles.host);
    cluster.agents().inject(&hold, Fault::Hold);
    cluster.run(&format!("crm_attribute -N {} -l forever -n standby -v on", roles.host));
    cluster.wait("the migration is in flight", || cluster.agents().is_delayed("d.migrate_to"));
    join(&cluster, &roles, |cluster| !cluster.did("d", "stop").is_empty());
    finish(cluster, &hold, &roles.dc);
}

#[test]
#[ignore = "needs root, for namespaces"]
fn a_node_joins_after_a_cleanup_during_a_recovery() {
    let (cluster, roles) = prepared();
    let hold = format!("d.start@{}", roles.host);
    cluster.agents().inject(&hold, Fault::Hold);
    cluster.kill_service("d", &roles.host);
    cluster.wait("the restart is in flight", || cluster.agents().is_delayed("d.start"));
    cluster.until("the failure is recorded", |status| !status.failures.is_empty());
    cluster.run("crm_resource --cleanup");
    cluster.until("the failure is cleared", |status| status.failures.is_empty());
    join(&cluster, &roles, |cluster| !cluster.did("d", "start").is_empty());
    finish(cluster, &hold, &roles.host);
}
