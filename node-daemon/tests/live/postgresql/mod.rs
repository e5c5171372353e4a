//! PostgreSQL with an address, as a group on three nodes over shared storage. A client writes numbered rows
//! while the active node dies, is cut off, and the group is moved. No acknowledged row may be lost, and no
//! two servers may ever run at once.

mod service;
mod witness;

use std::time::{Duration, Instant};

use cluster_lab::postgresql::{Client, Database};
use cluster_lab::{FenceMode, Kind, Machine};

use service::{ADDRESS, Service};
use witness::Witness;

use crate::bed::{Bed, Cluster};

/// Counts the rows that were stored after a higher number, or by an older server after a newer one.
const OUT_OF_ORDER: &str = "select count(*) from (select number < lag(number) over stored \
    or server < lag(server) over stored as late from rows window stored as (order by place)) pairs where late";

fn database_from(machine: &Machine) -> Database {
    Database::new(machine, &format!("host={ADDRESS}"))
}

/// Where the group is, all of it.
fn place(cluster: &Cluster) -> String {
    let mut found = None;
    cluster.until("the group runs on one node", |status| {
        let (server, address) = (status.places("pgsql"), status.places("address"));
        found = server.first().map(|node| (*node).to_owned());
        server.len() == 1 && server == address
    });
    found.unwrap()
}

/// A cluster with these options that serves and looks after the service this often, and who watches it.
fn serving(options: &[(&'static str, &'static str)], monitor: &str) -> (Service, Cluster, Witness) {
    let mut bed = Bed::three();
    bed.options.extend(options);
    bed.resources = Some(Default::default());
    let cluster = bed.dark();
    let service = Service::find(&cluster);
    service.create(&cluster);
    let witness = Witness::watch(service.data());
    cluster.start_all();
    cluster.settle();
    cluster.create("resources", &service.resources(monitor));
    cluster.settle();
    (service, cluster, witness)
}

#[test]
#[ignore = "needs root and PostgreSQL"]
fn no_acknowledged_row_is_lost_and_never_two_servers_run() {
    let begun = Instant::now();
    let (service, cluster, witness) = serving(&[], "5s");
    let first = place(&cluster);
    let database = database_from(&cluster.add("client", Kind::Light));
    let client = Client::start(&database, 1);
    client.wait_for_writes("rows are written");

    cluster.kill(&first);
    client.wait_for_writes("rows are written after the active node died");
    cluster.start(&first);
    cluster.until("it is back", |status| status.online.contains(&first));
    cluster.settle();

    let second = place(&cluster);
    cluster.cable(&second, false);
    cluster.until("the one cut off is gone", |status| !status.online.contains(&second));
    cluster.wait("it is fenced", || cluster.fenced().contains(&second));
    client.wait_for_writes("rows are written after the active node was cut off");
    cluster.start(&second);
    cluster.until("it is back", |status| status.online.contains(&second));
    cluster.settle();

    let third = place(&cluster);
    let target = cluster.other_than(&[&third]);
    cluster.run(&format!("crm_resource --move -r shop -N {target}"));
    cluster.until("it has moved", |status| status.places("address") == [target.as_str()]);
    client.wait_for_writes("rows are written after the move");

    let written = client.stop();
    let rows = database.rows();
    assert_eq!(written.lost(&rows), [0_u64; 0]);
    assert!(rows.len() <= written.acknowledged.len() + written.unknown.len());
    assert_eq!(database.query(OUT_OF_ORDER).unwrap(), "0\n");
    let servers = witness.stop();
    assert_eq!(servers.most_at_once, 1, "{servers:?}");
    service.check_starts(&servers);
    assert_eq!(cluster.fenced(), [first, second]);
    eprintln!(
        "postgresql: {} rows acknowledged, {} there; {} servers in turn, looked at {} times; longest \
         gap {:?}; {:.1} s",
        written.acknowledged.len(),
        rows.len(),
        servers.seen.len(),
        servers.looks,
        written.longest_gap(begun),
        begun.elapsed().as_secs_f64()
    );
    // It takes a third of a minute where nothing else runs.
    assert!(begun.elapsed() < Duration::from_secs(300), "{:?}", begun.elapsed());
}

/// Were a node that is cut off not fenced, and went on, the test above would see it.
#[test]
#[ignore = "needs root and PostgreSQL"]
fn a_switch_that_only_claims_to_fence_is_found_out_by_two_servers_and_lost_rows() {
    // Nobody looks: the first server would be found to have lost its files to the second, and ended.
    let options = [("no-quorum-policy", "ignore")];
    let (_, cluster, witness) = serving(&options, "1h");
    let first = place(&cluster);
    let database = database_from(&cluster.add("client", Kind::Light));
    let client = Client::start(&database, 1);
    client.wait_for_writes("rows are written");
    // What the node that is cut off acknowledges goes to nobody else.
    let stranded = Client::start(&database_from(&cluster.machine(&first)), 1_000_000_000);
    stranded.wait_for_writes("rows are written on the node");
    cluster.fencing(FenceMode::Lies);
    cluster.cable(&first, false);
    cluster.wait("the switch is asked", || {
        cluster.orders().iter().any(|order| order.target == first && order.by != first)
    });
    cluster.wait("two servers run at once", || witness.most_at_once() > 1);
    client.wait_for_writes("rows are written to the second server");
    stranded.wait_for_writes("rows are written to the first server");
    let astray = stranded.stop();
    let rows = database.rows();
    assert!(!astray.lost(&rows).is_empty(), "nothing is lost: {} rows", rows.len());
    drop(client);
    assert!(witness.stop().most_at_once > 1);
}
