//! Outages with work by hand, and what goes wrong only over weeks. As in `agent`, the tests call the agent's actions.

use cluster_lab::{Machine, Release, run_on_all};

use super::agent::{crash, current_agent, elect, site, site_with, until_streaming};
use super::{DATA, psql, write_locally};

pub(super) const CONFIGURATION: &str = "/etc/postgresql/15/main/conf.d/test.conf";

pub(super) fn configure(node: &Machine, settings: &str) {
    node.write(CONFIGURATION, settings);
    node.run("pg_ctlcluster 15 main reload");
}

fn serve_by_hand(node: &Machine, table: &str) {
    node.run(&format!(
        "systemctl start postgresql@15-main
         test ! -e {DATA}/standby.signal || pg_ctlcluster 15 main promote"
    ));
    node.until(&psql(&format!("set synchronous_commit = local; create table {table} ()")));
    node.run("systemctl stop postgresql@15-main");
}

#[test]
#[ignore = "needs root and systemd"]
fn rows_that_were_served_by_hand_are_kept() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    anna.run("db demote");
    run_on_all(&site.nodes, "db stop");
    anna.run(&format!("test ! -e {DATA}/standby.signal"));
    serve_by_hand(anna, "first");
    anna.run("db start");
    run_on_all(&site.nodes[1..], "db start");
    bert.exits(1, "db promote", "anna has later commits");
    elect(bert, anna);
    until_streaming(bert, &[anna, cleo]);
    cleo.until(&psql("table first"));

    // A replica is promoted by hand, and returns too late for the election. Without a refused one, bert keeps its timeline.
    for (table, is_refused_first) in [("refused", true), ("unseen", false)] {
        run_on_all(&site.nodes, "db demote; db stop");
        serve_by_hand(cleo, table);
        if is_refused_first {
            run_on_all(&site.nodes, "db start");
            bert.exits(1, "db promote", "cleo has been a primary outside the cluster");
            cleo.run("db stop");
        }
        elect(bert, anna);
        until_streaming(bert, &[anna]);
        cleo.run("db start");
        cleo.until(
            "db monitor || true; grep 'may have commits that bert lacks' /share/db-waiting@cleo",
        );
        cleo.run(&format!("test ! -e {DATA}/standby.signal; mv {DATA} {DATA}.{table}"));
        until_streaming(bert, &[anna, cleo]);
    }

    // The administrator chooses such a copy.
    run_on_all(&site.nodes, "db demote; db stop");
    serve_by_hand(anna, "third");
    run_on_all(&site.nodes, "db start");
    anna.run("attrd_updater -n db-force -U true; db promote");
    until_streaming(anna, &[bert]);
    bert.until(&psql("table third"));

    // A primary that still runs after such work is adopted, and is lost before its rows are replicated.
    until_streaming(anna, &[bert, cleo]);
    anna.run("db demote; db stop");
    site.nodes[1..].iter().for_each(|node| node.filter("tcp sport 5432 drop"));
    serve_by_hand(anna, "fourth");
    anna.exits(8, "systemctl start postgresql@15-main; db monitor CRM_meta_interval=0", "");
    anna.run("pg_ctlcluster -m immediate 15 main stop; rm /share/*@anna");
    cleo.run("db notify CRM_meta_notify_operation=promote");
    bert.exits(1, "db promote", "may be only on anna");
}

#[test]
#[ignore = "needs root and systemd"]
fn a_forced_copy_may_repeat_the_timeline_of_a_failover_that_it_has_missed() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    anna.run("db demote; db stop; mkdir /root/cib; cp /share/db-{record,promotion} /root/cib");
    elect(bert, cleo);
    until_streaming(bert, &[cleo]);
    bert.run(&psql("create table missed ()"));
    cleo.run("db stop");
    crash(bert);
    anna.run("rm /share/db-standby@*; cp /root/cib/* /share");
    anna.exits(1, "db start; db promote", "may have taken over");
    anna.run("attrd_updater -n db-force -U true; db promote");
    anna.run("grep :2:anna /share/db-promotion");
    cleo.exits(
        1,
        "mv /share/master-db@anna /root; db start; db promote",
        "has missed a forced promotion",
    );
    anna.sh("db monitor");
    until_streaming(anna, &[cleo]);
    cleo.exits(1, &psql("table missed"), "does not exist");
    cleo.run(&format!("grep -r missed {DATA}.rejoin/previous/pg_wal"));
}

#[test]
#[ignore = "needs root and systemd"]
fn a_standby_that_never_accepts_queries_is_promoted() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    anna.write(
        "/tmp/job.sql",
        "create table import (n int); do 'begin for i in 1..99 loop begin insert into import values (i);
         exception when others then end; end loop; perform pg_sleep(999); end'",
    );
    anna.run("systemd-run --uid postgres /usr/lib/postgresql/15/bin/psql -f /tmp/job.sql");
    anna.until(&format!("{} | grep PgSleep", psql("select wait_event from pg_stat_activity")));
    anna.run(&psql("checkpoint; create table later ()"));
    for node in [bert, cleo] {
        node.until(&psql("table later"));
        node.run(&psql("checkpoint"));
    }
    // In this order, cleo cannot get later WAL than bert.
    for node in [cleo, bert, anna] {
        node.run("pg_ctlcluster --skip-systemctl-redirect -m immediate 15 main stop; db stop");
    }
    run_on_all(&site.nodes[1..], "db start");
    bert.until("db monitor || true; grep '\"10\"' /share/master-db@bert");
    bert.exits(2, &psql("select"), "not yet accepting connections");
    elect(bert, cleo);
    until_streaming(bert, &[cleo]);
    cleo.until(&psql("table later"));
}

#[test]
#[ignore = "needs root and systemd"]
fn asynchronous_commits_survive_a_stop_and_need_one_replica_after_a_crash() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    run_on_all(&site.nodes, "sed -i 's/ bash / OCF_RESKEY_asynchronous=true bash /' /usr/sbin/db");
    site.nodes.iter().for_each(|node| configure(node, "synchronous_standby_names = ''"));
    cleo.run("db stop");
    anna.until(r#"db monitor || true; grep '"quorum":.*"streaming":."bert".}' /share/db-record"#);
    bert.filter("tcp sport 5432 drop");
    write_locally(anna);
    anna.run("db demote; db stop");
    bert.filter("");
    bert.exits(1, "db promote", "may be only on anna");
    elect(bert, anna);
    bert.run(&psql("table diverged"));

    // The shutdown checkpoint outlasts the timeout.
    until_streaming(bert, &[anna]);
    anna.filter("tcp sport 5432 drop");
    bert.run(&psql("create table unsent ()"));
    let checkpointer = psql("select pid from pg_stat_activity where backend_type = 'checkpointer'");
    bert.run(&format!("kill -STOP $({checkpointer}); db demote CRM_meta_timeout=20000; db stop"));
    anna.filter("");
    anna.exits(1, "db promote", "may be only on bert");
    elect(anna, bert);
    anna.run(&psql("table unsent"));

    until_streaming(anna, &[bert]);
    crash(anna);
    // The only candidate may restart, as after a failed promotion.
    bert.run("db stop; db start; db promote");
}

#[test]
#[ignore = "needs root, systemd and .ci/previous-release"]
fn an_upgrade_keeps_the_slots_and_the_record() {
    let old = Release::previous().daemon();
    let site = site_with(&format!("exec '{}' postgresql-agent $1", old.display()));
    let [anna, bert, cleo] = &site.nodes;
    let feedback = "hot_standby_feedback = on\nwal_receiver_status_interval = 1s";
    site.nodes.iter().for_each(|node| configure(node, feedback));
    let slots = |condition: &str, count: usize| {
        let query = format!("select count(*) from pg_replication_slots where {condition}");
        format!("db monitor || true; {} | grep -x {count}", psql(&query))
    };
    let idle = |count| slots("xmin is not null and not active", count);
    anna.until(&slots("xmin is not null", 2));
    anna.run("db demote");
    elect(bert, cleo);
    until_streaming(bert, &[anna, cleo]);

    configure(cleo, &format!("{feedback}\nrecovery_min_apply_delay = 1h"));
    for node in [anna, cleo] {
        node.write("/root/agent", current_agent());
    }
    anna.until(&idle(0));
    cleo.run("db stop; db start");
    bert.run(&psql("create table delayed ()"));
    cleo.until(&format!("db monitor || true; {}", psql("table delayed")));
    cleo.run("(db monitor || true) 2>&1 | grep 'recovery_min_apply_delay is set'");

    // The record of the old agent elects a new agent, whose record the old one follows.
    bert.run("db demote");
    elect(anna, cleo);
    until_streaming(anna, &[bert, cleo]);
    cleo.run("db stop");
    let reserve = |count| slots("slot_name = 'understudy_cleo_reserve' and xmin is null", count);
    anna.until(&reserve(1));
    anna.run("echo anna bert >/share/nodes");
    anna.until(&reserve(0));

    cleo.write(CONFIGURATION, "promote_trigger_file = '/etc/hostname'");
    cleo.run("db start");
    until_streaming(anna, &[bert, cleo]);
    cleo.run("(db monitor || true) 2>&1 | grep 'promote_trigger_file is set'");
}
