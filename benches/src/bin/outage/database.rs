//! The PostgreSQL rows.

use std::time::{Duration, Instant};

use cluster_lab::postgresql::{CREATE_TABLE, Client, Database, local_query};
use cluster_lab::recipe::{FLOATING_ADDRESS, Site};
use cluster_lab::{Machine, Outcome, TIMEOUT, wait_for};

use crate::cluster::{Cluster, Stack, random_pause};
use crate::table::{POWER_LOSS, REJOIN, SWITCHOVER, Table};

/// From the end of the outage until the old primary is powered on.
const BOOT_DELAY: Duration = Duration::from_secs(3);

fn sql(node: &Machine, query: &str) -> Outcome {
    Outcome::of(&mut local_query(node, query))
}

pub fn create(primary: &Machine) {
    let role = "create role app login password 'app'; grant all on rows to app";
    sql(primary, &format!("{CREATE_TABLE}; {role}")).unwrap();
}

/// The primary, if it streams to this many replicas.
pub fn primary(site: &Site, replicas: usize) -> Option<&Machine> {
    let query = "select count(*) from pg_stat_replication where state = 'streaming' and not pg_is_in_recovery()";
    site.nodes.iter().find(|node| sql(node, query).stdout.trim().parse() == Ok(replicas))
}

/// A client with a host list, and one for the floating address if the stack has it.
struct Clients(Vec<(Client, Database)>);

impl Clients {
    fn start(cluster: &Cluster, primary: &Machine) -> Clients {
        sql(primary, "delete from rows").unwrap();
        let second = cluster.next(primary);
        let list = [primary, second, cluster.next(second)].map(Machine::address).join(",");
        let floating = (cluster.stack != Stack::Patroni).then_some((FLOATING_ADDRESS, 1 << 32));
        let start = |(hosts, first)| {
            let conninfo = format!("host={hosts} user=app password=app");
            let database = Database::new(&cluster.site.client, &conninfo);
            (Client::start(&database, first), database)
        };
        let clients =
            Clients([(list.as_str(), 1)].into_iter().chain(floating).map(start).collect());
        clients.wait_for_writes();
        clients
    }

    fn wait_for_writes(&self) {
        self.0.iter().for_each(|(client, _)| client.wait_for_writes("the client writes"));
    }

    /// Each client's longest gap. Panics if an acknowledged row is lost.
    fn outages(&self, since: Instant) -> impl Iterator<Item = Duration> {
        self.wait_for_writes();
        self.0.iter().map(move |(client, database)| {
            let written = client.written();
            let lost = written.lost(&database.rows());
            assert!(lost.is_empty(), "acknowledged rows are lost: {lost:?}");
            written.longest_gap(since)
        })
    }
}

pub fn switchover(cluster: &Cluster, table: &Table) {
    let old = cluster.ready();
    let clients = Clients::start(cluster, old);
    random_pause();
    let start = Instant::now();
    let printed = old.run(&cluster.step(&format!("move {}", cluster.next(old).name())));
    // Polling the nodes during the outage would prolong it.
    clients.wait_for_writes();
    let new = cluster.ready();
    assert_ne!(old.name(), new.name(), "the primary has not moved: {printed}");
    for (row, outage) in SWITCHOVER.into_iter().zip(clients.outages(start)) {
        table.add(row, cluster.stack, Some(outage), &format!("{} to {}", old.name(), new.name()));
    }
}

pub fn power_loss(cluster: &Cluster, table: &Table, leads: bool) {
    let (old, note) = cluster.victim(leads);
    let clients = Clients::start(cluster, old);
    random_pause();
    let start = Instant::now();
    old.set_links(false);
    sql(old, "set synchronous_commit = local; insert into rows values (0)").unwrap();
    old.power_off();
    clients.wait_for_writes();
    std::thread::sleep(BOOT_DELAY);
    for (row, outage) in POWER_LOSS.into_iter().zip(clients.outages(start)) {
        table.add(row, cluster.stack, Some(outage), &note);
    }

    let time = rejoin(old, wait_for("a primary with a replica", || primary(&cluster.site, 1)));
    table.add(REJOIN, cluster.stack, time, time.map_or("fenced again", |_| &note));
    if time.is_none() {
        cluster.site.client.write("/share/repair", "");
        old.power_on();
        old.wait_for_boot();
        old.run(&cluster.step("repair"));
    }
}

/// The time from power-on until `old` streams and has replayed the WAL up to then. `None` if it is fenced instead.
fn rejoin(old: &Machine, primary: &Machine) -> Option<Duration> {
    let position = sql(primary, "select pg_current_wal_lsn()").unwrap();
    // A loop in the server takes less CPU time from the booting node than a process for each poll.
    let wait = format!(
        "do $$ begin for attempt in 1..50 loop
           perform pg_sleep(0.02), pg_stat_clear_snapshot();
           perform from pg_stat_replication where application_name = '{}' and state = 'streaming' and replay_lsn >= '{}';
           if found then return; end if;
         end loop; raise 'not yet'; end $$",
        old.name(),
        position.trim()
    );
    let start = Instant::now();
    old.power_on();
    while !sql(primary, &wait).succeeded() {
        assert!(start.elapsed() < TIMEOUT, "the old primary does not replicate");
        if !old.is_on() {
            return None;
        }
    }
    let time = start.elapsed();
    let query = "select count(*) from rows where number = 0";
    let diverged = wait_for("the old primary answers", || sql(old, query).ok());
    assert_eq!(diverged, "0\n", "the old primary still has its unreplicated row");
    Some(time)
}
