//! The guide's rarer procedures, on a cluster.

use cluster_lab::postgresql::{CREATE_TABLE, Client, Database};
use cluster_lab::recipe::{FLOATING_ADDRESS, Site, listings};
use cluster_lab::run_on_all;

use super::{psql, until_replicas};
use crate::setup::BINARY;

#[test]
#[ignore = "needs root and systemd"]
fn no_row_is_lost_in_an_emergency_an_upgrade_and_a_rename() {
    let site = Site::formed(BINARY);
    let [anna, bert, cleo] = &site.nodes;
    site.lab.fence_device().set_boot_delay(None);
    site.follow("postgresql", "Set up");
    until_replicas(anna, 2);
    anna.run(&psql("create user app password 'sesame'; grant all on schema public to app"));
    let conninfo = format!("host={FLOATING_ADDRESS} user=app password=sesame");
    let database = Database::new(&site.client, &conninfo);
    database.query(CREATE_TABLE).unwrap();
    let client = Client::start(&database, 1);
    client.wait_for_writes("after the set-up");

    bert.cut_power();
    cleo.cut_power();
    anna.until("test ! -e /run/postgresql-db/pending && ! pgrep -x postgres");
    let emergency = listings("postgresql", "Serve from the last node");
    site.run_listing(&emergency[0].replace("confirm-down", "confirm-down --yes"));
    client.wait_for_writes("on the last node");
    bert.power_on();
    cleo.power_on();
    anna.until(&format!("{} | grep -x 2", psql("select count(*) from pg_stat_replication")));
    site.run_listing(&emergency[1]);
    until_replicas(anna, 2);
    site.until_all_online();

    // Debian has one major version, which pg_upgrade also accepts as the target.
    run_on_all(&site.nodes, "test -e /usr/lib/postgresql/17 || ln -s 15 /usr/lib/postgresql/17");
    for listing in listings("postgresql", "Upgrade to a new major version") {
        site.run_listing(&listing.replace("apply --force", "apply --force --yes"));
    }
    client.wait_for_writes("after the upgrade");
    until_replicas(anna, 2);
    anna.until("attrd_updater -n db-lag -QA | grep -c 'value=\"[0-9]' | grep -x 2");

    anna.run(
        r#"cd; sed -i 's/^clone = "db"/clone = "orders"/; s/^.resource.db.params/[resource.orders.params/
               s/^.resource.db]/[resource.orders]\nrenamed-from = "db"/' postgresql.toml
           IPMI_PASSWORD=secret understudy apply postgresql.toml --yes"#,
    );
    client.wait_for_writes("after the rename");
    assert_eq!(client.stop().lost(&database.rows()), [0; 0]);
    run_on_all(
        &site.nodes,
        "cd /var/lib/understudy-postgresql; test -e orders.json -a ! -e db.json",
    );
}
