//! Restores, snapshots, servers started by hand, and the user's settings. As in `agent`, the tests call its actions.

use cluster_lab::{Machine, run_on_all};

use super::agent::{crash, elect, site, until_streaming};
use super::upkeep::{CONFIGURATION, configure};
use super::{DATA, psql};

const AS_POSTGRES: &str = "cd /; PATH=/usr/lib/postgresql/15/bin:$PATH; runuser -u postgres --";
const DISKS: &str = "postgresql/15/main understudy-postgresql";

/// Ends the server as a power loss would, without the agent's knowledge.
fn lose_power(node: &Machine) {
    node.run("pkill -KILL -x postgres || true; rm -rf /run/postgresql-db /share/*@$(hostname)");
    node.until("! pgrep -x postgres");
}

fn take_snapshot(node: &Machine) {
    node.run(&format!(
        "cd /var/lib; mkdir /snapshot; pkill -STOP -x postgres; cp -a --parents {DISKS} /snapshot; pkill -CONT -x postgres"
    ));
}

/// In place, as on a block device.
fn roll_back(node: &Machine) {
    node.run(&format!(
        "cd /var/lib; find {DISKS} -depth | while read -r file; do test -e /snapshot/$file || rm -r $file; done
         cp -a /snapshot/. .; rm -r /snapshot"
    ));
}

fn until_kept(node: &Machine) {
    node.run("db start");
    node.until(
        "db monitor || true; grep 'may have acknowledged commits' /share/db-waiting@$(hostname)",
    );
    node.run(&format!("! ls {DATA}.rejoin | grep -E 'wal-|previous'"));
}

#[test]
#[ignore = "needs root and systemd"]
fn a_rolled_back_disk_does_not_cost_the_commits_of_another_copy() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;

    // The primary is rolled back, and the only copy that answers is no further than its snapshot.
    cleo.filter("tcp sport 5432 drop");
    take_snapshot(anna);
    anna.run(&psql("create table first ()"));
    site.nodes.iter().for_each(lose_power);
    roll_back(anna);
    cleo.filter("");
    anna.run("db start");
    anna.until(
        "db monitor || true; test -e /run/postgresql-db/pending; test -e /share/db-ballot@anna",
    );
    elect(anna, cleo);
    until_streaming(anna, &[cleo]);
    until_kept(bert);
    bert.until(&psql("table first"));
    bert.run(&format!("mv {DATA} /kept; db stop; ! pgrep -x postgres; db start"));
    until_streaming(anna, &[bert]);

    // Without any standby, nothing confirms the primary's disk. Its only standby is trusted, but not with a rewind.
    cleo.run("db stop");
    anna.until(r#"db monitor || true; grep '"quorum":.*"of":."bert".}' /share/db-record"#);
    take_snapshot(bert);
    anna.run(&format!("{}; db monitor || true", psql("create table second ()")));
    [anna, bert].into_iter().for_each(lose_power);
    roll_back(bert);
    cleo.run("db start");
    anna.exits(1, "db start; db promote", "may be only on bert");
    lose_power(anna);
    elect(bert, cleo);
    until_streaming(bert, &[cleo]);
    until_kept(anna);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_default_restore_crosses_the_files_that_lost_primaries_have_not_archived() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    let restore = "restore_command = 'cp /share/wal/%f %p'";
    let settings = format!(
        "archive_mode = on\n{restore}\narchive_command = 'cmp %p /share/wal/%f || {{ test ! -e /share/wal/%f && cp %p /share/wal/%f; }}'"
    );
    site.nodes.iter().for_each(|node| node.write(CONFIGURATION, &settings));
    anna.run("mkdir -m 777 /share/wal; db demote");
    run_on_all(&site.nodes, "db stop");
    elect(anna, bert);
    cleo.run("db start");
    until_streaming(anna, &[bert, cleo]);
    site.client.run(&format!(
        "{AS_POSTGRES} env PGPASSWORD=CHANGE-ME pg_basebackup -h {} -U replicator -c fast -D ~postgres/backup",
        anna.address()
    ));

    // anna leaves a segment, and bert his history file.
    let write = |node: &Machine, table| {
        node.run(&psql(&format!("create table {table} (); select pg_switch_wal()")));
        node.run(&psql(&format!("comment on table {table} is 'replicated'")));
    };
    anna.run("chmod 555 /share/wal");
    write(anna, "first");
    lose_power(anna);
    elect(bert, cleo);
    until_streaming(bert, &[cleo]);
    write(bert, "second");
    lose_power(bert);
    cleo.run("db promote; chmod 777 /share/wal");
    cleo.run(&psql("set synchronous_commit = local; create table third ()"));
    let last = cleo.run(&psql("select pg_walfile_name(pg_switch_wal() - 1)"));
    cleo.until(&format!(
        "db monitor || true; test ! -e /run/postgresql-db/gaps -a -e /share/wal/{last}"
    ));

    site.client.write("/var/lib/postgresql/backup/postgresql.conf", restore);
    site.client.run(&format!(
        "install -d -o postgres /run/postgresql
         echo local all all trust >~postgres/backup/pg_hba.conf; touch ~postgres/backup/recovery.signal
         {AS_POSTGRES} pg_ctl -D ~postgres/backup -l ~postgres/log start"
    ));
    site.client.until(&psql("table first; table second; table third"));

    // A primary that is rolled back to a clean stop must not continue a timeline of which the archive has more.
    let restart = "db start; attrd_updater -n db-standby -U '3 0 0'; db promote";
    cleo.run(&format!(
        "db demote; db stop; mkdir /snapshot; cd /var/lib; cp -a --parents {DISKS} /snapshot"
    ));
    cleo.run(&format!("cp /share/db-record /root; {restart}; grep :3:cleo /share/db-promotion"));
    let last = cleo.run(&psql("select pg_walfile_name(pg_switch_wal() - 1)"));
    cleo.until(&format!("test -e /share/wal/{last}"));
    lose_power(cleo);
    roll_back(cleo);
    cleo.run(&format!("cp /root/db-record /share; {restart}; grep :4:cleo /share/db-promotion"));

    // A forced copy gets from the archive what it has missed.
    cleo.run(&psql("set synchronous_commit = local; create table fourth ()"));
    let last = cleo.run(&psql("select pg_walfile_name(pg_switch_wal() - 1)"));
    cleo.until(&format!("test -e /share/wal/{last}"));
    lose_power(cleo);
    bert.run("db start; attrd_updater -n db-force -U true");
    bert.until("db monitor || true; test -e /share/master-db@bert");
    bert.run(&format!("db promote; {}", psql("table fourth")));
}

#[test]
#[ignore = "needs root and systemd"]
fn any_server_on_the_data_is_stopped_and_no_setting_prevents_a_failover() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    anna.run(&format!("{AS_POSTGRES} pg_basebackup -c fast -D ~postgres/backup"));
    let settings = "default_transaction_isolation = serializable\nwork_mem = 7MB\nlock_timeout = 1";
    site.nodes.iter().for_each(|node| configure(node, settings));
    until_streaming(anna, &[bert, cleo]);
    site.nodes.iter().for_each(|node| configure(node, "work_men = 8MB"));

    // The primary is restarted under another name, and its directory is moved before the agent has seen that.
    anna.run(&format!(
        "ln -s /usr/lib/postgresql/15/bin/postgres /opt/postmaster; rm {CONFIGURATION}
         {AS_POSTGRES} pg_ctl -D {DATA} stop; systemd-run --uid postgres /opt/postmaster -D /etc/postgresql/15/main"
    ));
    anna.until(&psql("create table if not exists later ()"));
    anna.exits(
        1,
        &format!("mv {DATA} {DATA}.moved; db monitor"),
        "has processes, but no postmaster",
    );
    anna.exits(2, &format!("db demote; db stop; {}", psql("select")), "connection to server");
    elect(bert, cleo);
    until_streaming(bert, &[cleo]);
    assert_eq!(bert.run(&psql("show work_mem")), "7MB\n");
    bert.exits(191, "db monitor", "it runs with its last valid settings");
    site.nodes.iter().for_each(|node| node.write(CONFIGURATION, "work_mem = 8MB"));
    bert.until(&format!("db monitor || true; {} | grep 8MB", psql("show work_mem")));

    // A restore that was started by hand has continued the cluster's timeline.
    anna.run(&format!(
        "cp -a ~postgres/backup {DATA}; systemctl start postgresql@15-main; systemctl stop postgresql@15-main; db start"
    ));
    until_streaming(bert, &[anna, cleo]);
    anna.until(&psql("table later"));
    cleo.run("db stop; echo typo >>/etc/postgresql/15/main/pg_hba.conf; db start");
    until_streaming(bert, &[cleo]);
    cleo.until("(db monitor || true) 2>&1 | grep 'would fail at pg_hba.conf'");
    cleo.run("sed -i /^typo/d /etc/postgresql/15/main/pg_hba.conf");
    cleo.until("! (db monitor || true) 2>&1 | grep pg_hba.conf");
    cleo.run(&format!(
        "db stop; touch {DATA}/recovery.signal; db start; test ! -e {DATA}/recovery.signal"
    ));
    until_streaming(bert, &[anna, cleo]);

    // All hosts get new system disks.
    crash(bert);
    run_on_all(&site.nodes, "db stop; rm -r /var/lib/understudy-postgresql /run/postgresql-db");
    run_on_all(&site.nodes[..2], "db start");
    bert.exits(1, "db promote", "was restored or replaced");
    elect(bert, cleo);
    until_streaming(bert, &[anna, cleo]);
}
