//! The PostgreSQL guide, with a client that writes throughout.

mod administration;
mod agent;
mod guide;
mod upkeep;

use cluster_lab::postgresql::{CREATE_TABLE, Client, Database};
use cluster_lab::recipe::{FLOATING_ADDRESS, Site};
use cluster_lab::{Machine, Status};

use crate::setup::BINARY;

const DATA: &str = "/var/lib/postgresql/15/main";

fn psql(sql: &str) -> String {
    format!("cd /; runuser -u postgres -- /usr/lib/postgresql/15/bin/psql -XAtqc \"{sql}\"")
}

fn until_replicas(primary: &Machine, count: usize) {
    let query = psql("select count(*) from pg_stat_replication where sync_state = 'quorum'");
    primary.until(&format!("{query} | grep -x {count}"));
}

/// Commits without waiting for a replica.
fn write_locally(primary: &Machine) {
    primary.run(&psql(
        "set synchronous_commit = local; create table diverged as select generate_series(1, 9999)",
    ));
}

#[test]
#[ignore = "needs root and systemd"]
fn no_row_is_lost_in_a_power_loss_a_switchover_and_a_roll() {
    let site = Site::formed(BINARY);
    let [anna, bert, _] = &site.nodes;
    site.lab.fence_device().set_boot_delay(None);
    site.follow("postgresql", "Set up");
    until_replicas(site.address_holder(), 2);
    bert.until("attrd_updater -n db-lag -QA | grep -c 'value=\"[0-9]' | grep -x 2");
    anna.until("(understudy status --all || true) | grep 'bert: replica, lag 0 MiB'");
    anna.until(&format!("journalctl -u understudy | grep 'db: watching.*{DATA}/postmaster.pid'"));
    anna.run(&psql("create user app password 'sesame'; grant all on schema public to app"));
    let login = |password| {
        Database::new(
            &site.client,
            &format!("host={FLOATING_ADDRESS} user=app password={password}"),
        )
    };
    let database = login("sesame");
    database.query(CREATE_TABLE).unwrap();
    assert!(!login("wrong").query("select 1").succeeded());
    let client = Client::start(&database, 1);
    client.wait_for_writes("after the set-up");

    anna.run(
        "nft 'add table ip t; add chain ip t c { type filter hook output priority 0; };
              add rule ip t c tcp sport 5432 drop'",
    );
    write_locally(anna);
    anna.cut_power();
    client.wait_for_writes("after the power loss");
    let second = site.address_holder();
    anna.power_on();
    until_replicas(second, 2);
    anna.run(&format!("ls {DATA}.rejoin/wal-*/0000000100*; test ! -e {DATA}.rejoin/previous"));
    anna.until("attrd_updater -n db-lag -Q | grep 'value=\"[0-9]'");
    site.until_all_online();
    assert_eq!(site.address_holder().name(), second.name());

    let configure = |line| {
        let script = format!("echo {line} >>/etc/postgresql/15/main/conf.d/cluster.conf");
        cluster_lab::run_on_all(&site.nodes, &script);
    };
    configure("max_connections = 80");
    site.follow("postgresql", "Switch over");
    until_replicas(site.address_holder(), 2);
    client.wait_for_writes("after the roll");
    assert_eq!(database.query("show max_connections").unwrap(), "100\n");
    let primary = site.address_holder();
    primary.run(&psql("create unlogged table staging as select 7"));
    anna.run("understudy resource restart db");
    client.wait_for_writes("after the restart");
    assert_eq!(database.query("show max_connections").unwrap(), "80\n");
    assert_eq!(primary.run(&psql("table staging")), "7\n");
    // The power loss, the move and the roll have each begun a timeline.
    anna.exits(0, "crm_attribute -n db-promotion -Gq", ":4:");
    assert_eq!(client.stop().lost(&database.rows()), [0; 0]);
    assert_eq!(site.lab.fence_device().targets(), ["anna"]);
    assert_eq!(Status::of(anna).unwrap().failures, [].into());
    anna.run("IPMI_PASSWORD=secret understudy plan --detailed-exitcode /root/postgresql.toml");
    anna.exits(1, "(journalctl; cibadmin -Q; cat /var/log/postgresql/*) | grep CHANGE-ME", "");

    // Planned actions that would stop the commits, or a subscriber.
    anna.until("attrd_updater -n db-lag -QA | grep -c 'value=\"[0-9]' | grep -x 2");
    let replicas =
        Vec::from_iter(site.nodes.iter().map(Machine::name).filter(|it| *it != primary.name()));
    anna.run(&format!("understudy node standby {}", replicas[0]));
    let reason = "has 0 of 1 synchronous replicas";
    anna.exits(1, &format!("understudy node standby {}", replicas[1]), reason);
    anna.until(&format!("(understudy survey -L --single --json || true) | grep '{reason}'"));
    anna.run(&format!("understudy node online {}", replicas[0]));
    until_replicas(primary, 2);
    anna.exits(
        1,
        "cd; sed '/clone-max/s/3/1/; /^.\\[expect/,$d' postgresql.toml >one.toml; IPMI_PASSWORD=secret understudy apply --yes one.toml",
        reason,
    );
    configure("wal_level = logical");
    anna.run("understudy resource restart db");
    until_replicas(primary, 2);
    primary.run(&psql("select pg_create_logical_replication_slot('feed', 'pgoutput')"));
    anna.until("attrd_updater -n db-lag -QA | grep -c 'value=\"[0-9]' | grep -x 2");
    anna.until("attrd_updater -n db-holds -QA | grep feed");
    let reason = "ends logical replication through the slot feed";
    anna.exits(1, "understudy resource move db", reason);
    anna.exits(0, "understudy resource move db --force --dry-run", reason);
    anna.until(&format!("(understudy roll --dry-run -- true || true) 2>&1 | grep '{reason}'"));
    primary.run(&psql("select pg_drop_replication_slot('feed')"));

    // Two mistakes that make every commit wait.
    primary.run(&psql("alter role replicator password 'other'"));
    primary.run(&psql("select pg_terminate_backend(pid) from pg_stat_replication"));
    anna.until("(understudy status --json || true) | grep 'cannot query the primary'");
    anna.until("(understudy status || true) | grep 'CRITICAL: Resource db .* does not serve'");
    anna.until("(understudy roll --dry-run -- true || true) 2>&1 | grep agent-outage");
    configure("synchronous_standby_names = n1");
    cluster_lab::run_on_all(&site.nodes, "pg_ctlcluster 15 main reload");
    anna.until("(understudy status --json || true) | grep synchronous_standby_names");
    anna.settle();
    assert_eq!(Status::of(anna).unwrap().promoted("db"), [primary.name()]);
    anna.exits(0, "crm_attribute -n db-promotion -Gq", ":4:");
}
