//! The PostgreSQL guide with a node whose page cache is lost with its power. After each power loss, the latest
//! rows are only on that node. Three emulated database servers would be too slow for two cores.

use cluster_lab::postgresql::{CREATE_TABLE, Client, Database, local_query};
use cluster_lab::recipe::{FLOATING_ADDRESS, listings};
use cluster_lab::{Machine, Outcome, poll};

use super::vms::{self, RECOVERY};

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn ten_power_losses_lose_no_row() {
    let site = vms::site_with_one_vm();
    // Under emulation, a login takes seconds.
    let slower = r#"| sed -e '/^rejoin/a conninfo = "connect_timeout=20 sslmode=disable"' \
        -e '/^monitor/s/"\([23]\)s"/"\1s", timeout = "120s"/g' \
        -e '/^op =/{s/60s/120s/g; s/{/{ start.timeout = "120s", notify.timeout = "120s",/}' >postgresql.toml"#;
    for listing in listings("postgresql", "Set up") {
        site.run_listing(&listing.replace(">postgresql.toml", slower));
    }
    let sql = |node: &Machine, query: &str| Outcome::of(&mut local_query(node, query));
    let primary_with_two_replicas = || {
        let query = "select count(*) from pg_stat_replication where sync_state = 'quorum'";
        let found = poll(RECOVERY, || {
            std::thread::sleep(RECOVERY / 100);
            site.nodes.iter().for_each(Machine::power_on);
            site.nodes.iter().find(|node| sql(node, query).stdout == "2\n")
        });
        found.expect("the replicas do not stream")
    };
    let role = "create role app login password 'app'; grant all on rows to app";
    sql(primary_with_two_replicas(), &format!("{CREATE_TABLE}; {role}")).unwrap();
    let [anna, bert, vm] = &site.nodes;
    vm.run("sync");
    let conninfo = format!(
        "host={FLOATING_ADDRESS} user=app password=app sslmode=disable connect_timeout=10 tcp_user_timeout=5000"
    );
    let database = Database::new(&site.client, &conninfo);
    let (client, mut vanished) = (Client::start(&database, 1), 0);
    for round in 1..=10 {
        let primary = primary_with_two_replicas();
        let (lagging, holder) =
            if primary.name() == anna.name() { (bert, anna) } else { (anna, bert) };
        lagging.filter("tcp sport 5432 drop");
        vm.run(&format!("echo unsynced >/root/{round}"));
        client.wait_for_writes("before the power loss");
        vm.cut_power();
        holder.cut_power();
        lagging.filter("");
        vm.power_on();
        let before = client.acknowledged();
        poll(RECOVERY, || (client.acknowledged() > before + 5).then_some(())).expect("no writes");
        assert_eq!(client.written().lost(&database.rows()), [0; 0]);
        vanished += u32::from(!vm.sh(&format!("test -s /root/{round}")).succeeded());
        eprintln!(
            "{round}: primary {}, {before} rows, {vanished} unsynced files lost",
            primary.name()
        );
    }
    assert!(vanished > 0, "the disks keep unsynced writes");
}
