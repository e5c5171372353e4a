//! The agent's guards, on real servers. The tests call its actions in place of a cluster, to fix the order of faults.

use cluster_lab::recipe::{Site, listings, with_lab_addresses};
use cluster_lab::{Machine, TIMEOUT, poll, run_on_all};

use super::{DATA, psql, until_replicas, write_locally};
use crate::setup::BINARY;

const PARAMETERS: [&str; 12] = [
    "bindir=/usr/lib/postgresql/15/bin",
    "pgdata=/var/lib/postgresql/15/main",
    "config=/etc/postgresql/15/main/postgresql.conf",
    "hosts='anna=192.0.2.1 bert=192.0.2.2 cleo=192.0.2.3'",
    "conninfo=connect_timeout=10",
    "rejoin=true",
    "CRM_meta_notify=true",
    "CRM_meta_notify_all_uname='anna bert cleo'",
    "CRM_meta_notify_type=pre",
    "CRM_meta_promoted_max=1",
    "CRM_meta_clone_max=3",
    "CRM_meta_interval=2000",
];

/// The guide's servers, with `anna` as the primary. `db ACTION [PARAMETER=VALUE]` runs the agent.
pub(super) fn site() -> Site {
    site_with(&current_agent())
}

pub(super) fn current_agent() -> String {
    format!("exec '{BINARY}' postgresql-agent $1")
}

pub(super) fn site_with(agent: &str) -> Site {
    let site = Site::boot();
    let parameters = with_lab_addresses(&PARAMETERS.map(|it| format!("OCF_RESKEY_{it}")).join(" "));
    let db = format!(
        "#!/bin/sh\nexec env OCF_RESOURCE_INSTANCE=db {parameters} ${{2:+OCF_RESKEY_$2}} bash /root/agent $1"
    );
    for node in &site.nodes {
        node.write("/root/agent", agent);
        node.write("/usr/sbin/db", &db);
        node.write("/usr/sbin/attrd_updater", include_str!("attributes.sh"));
        node.run("cd /usr/sbin; chmod +x db attrd_updater; ln -sf attrd_updater crm_attribute; ln -sf attrd_updater crm_node");
    }
    for listing in listings("postgresql", "Set up") {
        site.run_listing(listing.split("understudy example").next().unwrap());
    }
    let [anna, bert, cleo] = &site.nodes;
    anna.exits(1, "db start; db promote", "the first promotion needs 3 nodes");
    run_on_all(&site.nodes, "db start");
    bert.exits(1, "db promote", "this copy is incomplete");
    anna.run("db promote");
    until_streaming(anna, &[bert, cleo]);
    until_replicas(anna, 2);
    site
}

/// Runs the monitors of the primary and of these replicas.
pub(super) fn until_streaming(primary: &Machine, replicas: &[&Machine]) {
    let monitor = "lag=/share/db-lag@$(hostname); flock /share/lock rm -f $lag
                   db monitor || true; tail -5 /var/log/postgresql/db.log; test -e $lag";
    let mut waiting = Vec::new();
    let have_streamed = poll(TIMEOUT, || {
        let outcomes = replicas.iter().map(|node| node.sh(monitor));
        waiting = outcomes.filter(|it| !it.succeeded()).map(|it| it.text()).collect();
        primary.sh("db monitor");
        waiting.is_empty().then_some(())
    });
    assert!(have_streamed.is_some(), "the replicas do not stream:\n{}", waiting.join("\n"));
}

pub(super) fn elect(candidate: &Machine, voter: &Machine) {
    candidate.run("db start");
    voter.run("db start");
    voter
        .until("db notify CRM_meta_notify_operation=promote; test -e /share/db-ballot@$(hostname)");
    candidate.run("db promote");
}

pub(super) fn crash(node: &Machine) {
    node.run(&format!("kill -KILL $(head -1 {DATA}/postmaster.pid)"));
    node.until("db monitor && exit 1; test $? = 7");
    node.run("db demote; db stop");
}

/// Repeats the start, which gives no result while the server is still replaying its WAL.
fn assert_refuses(node: &Machine, parameter: &str, reason: &str) {
    node.until(&format!("(db start {parameter} || true) 2>&1 | grep 'ocf-exit-reason:.*{reason}'"));
    node.exits(7, "db stop; db monitor", "");
}

#[test]
#[ignore = "needs root and systemd"]
fn a_promotion_keeps_every_acknowledged_commit() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;

    // A stale replica is not promoted alone, and catches up from a copy that has restarted.
    crash(cleo);
    anna.run(&psql("create table first as select generate_series(1, 999)"));
    crash(anna);
    crash(bert);
    cleo.exits(1, "db start; db promote", "may be only on anna, bert");
    cleo.run("db monitor || true; test ! -e /share/master-db@cleo");
    elect(cleo, bert);
    cleo.run(&psql("table first"));

    // cleo's timeline has the longest WAL. anna never learns of it, and bert gets no record of it.
    let wal = format!("cd {DATA}/pg_wal");
    cleo.run(&format!("{wal}; cp -p 00000002.history $(ls 000000020* | head -1) /share"));
    bert.run(&format!(
        "db stop; {wal}; cp -p /share/00000002* .; truncate -s 8K 000000020*; truncate -s 16M 000000020*"
    ));
    write_locally(cleo);
    crash(cleo);
    elect(anna, bert);
    until_streaming(anna, &[bert]);
    anna.run(&psql("create table second ()"));
    crash(anna);
    crash(bert);
    elect(bert, cleo);
    until_streaming(bert, &[cleo]);
    cleo.until(&psql("table second"));
    cleo.exits(1, &psql("table diverged"), "does not exist");

    anna.exits(9, "systemctl start postgresql@15-main; db monitor", "has not promoted it");
    anna.run("db stop");

    crash(bert);
    cleo.run("rm /var/lib/understudy-postgresql/db.json");
    cleo.exits(1, "db promote", "was restored or replaced");
    site.follow("postgresql", "If nothing is promoted");
    cleo.exits(8, "db promote; test ! -e /share/db-force@cleo; db monitor", "");
}

#[test]
#[ignore = "needs root and systemd"]
fn a_rejoin_destroys_nothing_and_survives_an_interruption() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    run_on_all(&site.nodes[1..], "db stop");
    write_locally(anna);
    crash(anna);
    elect(bert, cleo);
    assert_refuses(anna, "rejoin=false", "has diverged from the primary, and rejoin is off");

    // A rewind that stalls after it has damaged the copy.
    let stalls = format!("#!/bin/sh\nrm -r {DATA}/base; exec sleep infinity");
    anna.write("/usr/lib/postgresql/15/bin/pg_rewind", stalls);
    anna.until(&format!("db start; test ! -e {DATA}/base"));
    anna.run(&format!("grep -r diverged {DATA}.rejoin/wal-*; db stop"));
    bert.run("db demote");
    anna.exits(1, "db start; db promote", "this copy is incomplete");
    anna.run(&format!("grep -v intact /share/db-ballot@anna; test ! -e {DATA}/postmaster.pid"));
    elect(bert, cleo);

    anna.run("sed -i.good s/CHANGE-ME/wrong/ ~postgres/.pgpass");
    anna.until("(db monitor || true) 2>&1 | grep 'cannot query the primary on bert'");
    anna.run("grep 'password authentication failed' /share/db-waiting@anna");
    anna.run("mv ~postgres/.pgpass.good ~postgres/.pgpass; db stop; db start");
    until_streaming(bert, &[anna]);
    anna.run(&format!("test -e {DATA}.rejoin/previous/PG_VERSION"));

    cleo.run("db stop");
    cleo.run("su - postgres -c '/usr/lib/postgresql/15/bin/initdb -N other'");
    cleo.run("mkdir /volume; mount -t tmpfs none /volume");
    assert_refuses(cleo, "pgdata=/var/lib/postgresql/other", "has database system");
    assert_refuses(cleo, "pgdata=/var/lib/postgresql", "neither empty nor a database");
    assert_refuses(cleo, "pgdata=/volume", "mount point");
    assert_refuses(cleo, "conninfo=password=sesame", "put the password in .pgpass");

    assert_refuses(cleo, "hosts=n1=localhost", "hosts names none of the nodes");
    for (names, reason) in [("n1", "every commit would wait"), ("n-1", "PostgreSQL rejects")] {
        cleo.write("/etc/other.conf", format!("synchronous_standby_names = '{names}'"));
        assert_refuses(cleo, "config=/etc/other.conf", reason);
    }

    // A complete copy that cannot connect starts, and is then degraded.
    cleo.run("db start conninfo=user=nobody");
    cleo.until(
        "(db monitor conninfo=user=nobody || true) 2>&1 | grep 'reason:cannot query the primary'",
    );
    cleo.run("db stop");

    // The primary removes WAL that cleo needs.
    bert.run(&psql("alter system set wal_keep_size = 0"));
    bert.run(&psql("select pg_reload_conf()"));
    bert.until(&psql("select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name ~ 'cleo'"));
    let segments = psql("checkpoint; select min(name) from pg_ls_waldir() where size > 9999");
    bert.until(&format!("{segments} | grep ^00000002"));
    for table in ["one", "two"] {
        bert.run(&psql(&format!("select pg_switch_wal(); checkpoint; create table {table} ()")));
    }
    cleo.run(&format!("mkdir -p {DATA}.rejoin/previous/earlier; db start"));
    until_streaming(bert, &[cleo]);
    cleo.run("grep 'needs WAL that the primary has removed' /var/log/postgresql/db.log");
    cleo.run(&format!("cd {DATA}.rejoin; ls previous/PG_VERSION previous.~1~/earlier"));
}

#[test]
#[ignore = "needs root and systemd"]
fn the_archive_outlasts_a_rewind_and_spares_a_clone() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    let settings = "archive_mode = on\narchive_command = 'cp %p /share/wal/%f'\n\
                    restore_command = 'cp /share/wal/%f %p'\nwal_keep_size = 0";
    site.nodes
        .iter()
        .for_each(|node| node.write("/etc/postgresql/15/main/conf.d/wal.conf", settings));
    anna.run("db demote");
    // The last copy to stop keeps its heartbeat, which would admit cleo to the next quorum.
    cleo.run("db stop");
    run_on_all(&site.nodes[..2], "db stop");
    elect(anna, bert);
    until_streaming(anna, &[bert]);
    anna.run(&psql("select pg_switch_wal(); create table replicated ()"));
    bert.run("db stop");
    write_locally(anna);
    crash(anna);
    bert.run("db start; db promote");
    anna.run("db start");
    until_streaming(bert, &[anna]);
    anna.run(&format!("ls {DATA}.rejoin/unarchived/000000010*; mkdir -m 777 /share/wal"));
    anna.until(&format!("db monitor || true; rmdir {DATA}.rejoin/unarchived"));

    let reserves =
        "select pg_drop_replication_slot(slot_name) from pg_replication_slots where not active";
    bert.run(&psql(&format!("{reserves}; select pg_switch_wal(); create table later ()")));
    bert.until(&format!(
        "{}; ! ls {DATA}/pg_wal | grep -E '^000000010[0-9A-F]*$'",
        psql("checkpoint")
    ));
    cleo.run("db start");
    until_streaming(bert, &[cleo]);
    cleo.run(&format!(
        "grep 'restored log file' /var/log/postgresql/db.log; test ! -e {DATA}.rejoin/previous"
    ));
}

#[test]
#[ignore = "needs root and systemd"]
fn a_raised_limit_outlasts_a_failover_and_a_restart() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    let has_limit = |value| format!("{} | grep -x {value}", psql("show max_connections"));
    anna.run(&psql("alter system set max_connections = 150"));
    anna.run("db demote");
    run_on_all(&site.nodes[1..], "db notify CRM_meta_notify_operation=promote");
    anna.run("db promote");
    cleo.run("db monitor");
    bert.until(&format!("db monitor || true; {}", has_limit(150)));

    // No monitor has restarted cleo before the primary is lost.
    cleo.until(&format!("{} | grep t", psql("select pg_is_wal_replay_paused()")));
    anna.run(&psql("create table later ()"));
    crash(anna);
    elect(cleo, bert);
    cleo.run(&psql("table later"));
    cleo.run(&has_limit(150));
    until_streaming(cleo, &[bert]);
    cleo.exits(191, "db monitor", "max_connections stays at a primary's 150");
    // anna is absent, and her files may still ask for it.
    cleo.run("db demote; db stop");
    elect(cleo, bert);
    cleo.run(&has_limit(150));
}

#[test]
#[ignore = "needs root and systemd"]
fn a_restored_or_manually_promoted_copy_does_not_count() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    bert.run(&format!("db stop; cp -a {DATA} /snapshot; db start"));
    until_streaming(anna, &[bert, cleo]);
    cleo.run("db stop");
    anna.run(&psql("create table kept ()"));
    crash(anna);
    bert.run(&format!("db stop; cp -aT /snapshot {DATA}; db start"));
    cleo.exits(1, "db start; db promote", "may be only on anna, bert");
    elect(cleo, anna);
    until_streaming(cleo, &[anna, bert]);

    // Its clone keeps a separate WAL directory and a tablespace apart from the old ones.
    run_on_all(&site.nodes, "install -d -o postgres /space /wal");
    cleo.run(&psql("create tablespace space location '/space'"));
    cleo.run(&psql("alter table kept set tablespace space"));
    bert.until("ls /space/*/*/*");
    bert.run(&format!("db stop; mv -T {DATA}/pg_wal /wal; ln -s /wal {DATA}/pg_wal; systemctl start postgresql@15-main"));
    bert.run("pg_ctlcluster 15 main promote; systemctl stop postgresql@15-main");
    cleo.run(&psql("create table beyond ()"));
    cleo.until(r#"db monitor || true; grep '"quorum":.*"of":."anna".}' /share/db-record"#);
    crash(cleo);
    anna.run("db notify CRM_meta_notify_operation=promote");
    bert.exits(
        1,
        &format!("touch {DATA}/standby.signal; db start; db promote"),
        "writable outside the cluster",
    );
    elect(anna, cleo);
    until_streaming(anna, &[bert, cleo]);
    bert.run(&psql("table kept"));
    bert.exits(
        0,
        &format!("readlink {DATA}/pg_wal {DATA}/pg_tblspc/*"),
        "/wal/clone-.*\n/space/clone-",
    );

    // A replica that has left is not waited for.
    bert.run("db stop");
    anna.until(r#"db monitor || true; grep '"quorum":.*"of":."cleo".}' /share/db-record"#);
    anna.run(&psql("create table last ()"));
    crash(anna);
    cleo.run(&format!("db promote; {}", psql("table last")));
    cleo.run("db notify CRM_meta_notify_operation=start; rm /share/db-outage@cleo");
    cleo.until("db monitor || true; grep 'commits hang' /share/db-outage@cleo");
    // Nor does it wait for ever for a primary whose monitor is suspended.
    bert.run("db start");
    bert.until("db monitor || true; test -e /share/db-open -a -e /share/db-lag@bert");
    cleo.run(&psql("create table slotless ()"));
    crash(cleo);
    bert.run("db stop");
    anna.exits(1, "db start; db promote", "may be only on bert, cleo");
}

#[test]
#[ignore = "needs root and systemd"]
fn harmless_administration_prevents_no_failover() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    anna.run(&psql("alter role postgres set synchronous_commit = local"));
    // As in maintenance, each copy moves to another disk.
    for node in &site.nodes {
        let control = format!(
            "runuser -u postgres -- /usr/lib/postgresql/15/bin/pg_ctl -l /dev/null -D {DATA}"
        );
        node.run(&format!(
            "cd /; {control} stop; mv {DATA} {DATA}.old; cp -a {DATA}.old {DATA}; {control} restart"
        ));
    }
    until_replicas(anna, 2);
    anna.exits(191, "db monitor", "synchronous_commit is lowered for postgres");
    until_streaming(anna, &[bert, cleo]);
    crash(anna);
    elect(bert, cleo);
    until_streaming(bert, &[cleo]);

    bert.run(&psql("alter system set synchronous_standby_names = ''"));
    bert.run(&psql("select pg_reload_conf(); create table asynchronous ()"));
    bert.until("(db monitor || true) 2>&1 | grep 'no replica would take over'");
    bert.run("db demote; db stop");
    cleo.run(&format!("db promote; {}", psql("table asynchronous")));
}
