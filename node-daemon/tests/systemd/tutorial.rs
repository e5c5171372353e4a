//! The listings of the first-cluster tutorial on machines without corosync and Pacemaker, and joins that fail.

use cluster_lab::recipe::{Site, tutorial_listing as listing};
use cluster_lab::{Lab, Machine, wait_until};
use regex::Regex;

use crate::setup::{self, PURGE_PACEMAKER, run_on_all};

const FETCH_PAGE: &str = "curl --fail --max-time 1 http://10.78.0.10/";

/// Runs the command of a console listing, whose other lines must be in the output. Returns the printed tokens.
fn follow(host: &Machine, listing: &str) -> Vec<String> {
    let (command, expected) = listing.strip_prefix("$ ").unwrap().split_once('\n').unwrap();
    let (output, token) = (host.run(command), Regex::new("[a-z2-7]{60,}").unwrap());
    let masked = token.replace_all(&output, "TOKEN");
    for line in expected.lines().filter(|line| *line != "...") {
        assert!(masked.lines().any(|printed| printed == line), "no {line:?} in:\n{output}");
    }
    token.find_iter(&output).map(|found| found.as_str().to_owned()).collect()
}

/// Steps 1 to 4.
fn first_cluster() -> (Lab, [Machine; 3]) {
    let Site { lab, nodes: hosts, .. } = Site::boot();
    let [anna, bert, cleo] = &hosts;
    setup::provide_package(&lab);
    for host in &hosts {
        host.write("./shop.toml", listing("# shop.toml"));
    }
    run_on_all(&hosts, &format!("{PURGE_PACEMAKER}; mkdir -p target; ln -s /share/debian target/"));
    run_on_all(&hosts, listing("git clone URL").lines().last().unwrap());
    run_on_all(&hosts, &listing("apt install nginx"));

    let tokens = follow(anna, &listing("understudy init"));
    follow(bert, &listing("$ understudy join").replace("TOKEN", &tokens[0]));
    follow(cleo, &listing("$ understudy join").replace("TOKEN", &tokens[1]));
    follow(bert, &listing("understudy ring status"));
    // These hosts have no watchdog. The VMs in `live/machines` do.
    bert.exits(1, &listing("understudy watchdog on"), "cleo cannot use the watchdog /dev/watchdog");
    anna.until("! systemctl is-active understudy-join");
    assert_eq!(anna.run("ss -Hltn sport = 5405"), "");
    bert.run(&listing("understudy apply"));
    bert.until(FETCH_PAGE);
    bert.run("understudy status | grep 'power loss of anna or bert or cleo'");
    (lab, hosts)
}

#[test]
#[ignore = "needs root and systemd"]
fn the_listings_work_and_failed_joins_do_no_harm() {
    let (lab, hosts) = first_cluster();
    hosts[0].exits(0, "pcs config", "power-anna .class=stonith");
    fail_over(&lab, &hosts);
    fail_joins(&lab, &hosts);
}

/// The test of a fence device, and step 5.
fn fail_over(lab: &Lab, [anna, bert, cleo]: &[Machine; 3]) {
    bert.run("understudy node fence cleo --yes");
    assert_eq!(lab.fence_device().targets()[0], "cleo");
    cleo.until_online("anna bert cleo");

    let holder = || {
        bert.settle();
        bert.run("crm_resource --resource shop-ip --locate --quiet")
    };
    let first = holder();
    bert.run(&listing("resource move shop"));
    assert_ne!(holder(), first);

    let victim = lab.machine(holder().trim());
    let witness = if victim.name() == "anna" { bert } else { anna };
    victim.power_off();
    witness.until(FETCH_PAGE);
    let watch = "understudy status --watch";
    witness.run(&listing(watch).replace(watch, &format!("timeout 3 {watch} || [ $? = 124 ]")));
    wait_until("fencing has rebooted the node", || victim.is_on());
    witness.until_online("anna bert cleo");
    witness.run(&listing("understudy simulate"));
}

/// While bert and cleo join again, the resources stay on anna and no node is fenced, although the devices work.
fn fail_joins(lab: &Lab, [anna, bert, cleo]: &[Machine; 3]) {
    let fencings = lab.fence_device().history();
    anna.run("for node in bert cleo; do crm_resource -r power-$node --delete -t primitive; done");
    for host in [cleo, bert] {
        anna.run(&format!("understudy ring remove-node {}", host.name()));
        host.run("rm -rf /etc/corosync/* /var/lib/pacemaker/cib/*");
        host.run("ip rule add ipproto udp dport 5405 blackhole");
    }
    anna.run(
        "IPMI_PASSWORD=secret understudy apply shop.toml --yes --force
         crm_resource -r shop --meta -p resource-stickiness -v 100",
    );
    let join = || format!("understudy join 10.78.0.1 {}", anna.run("understudy token --quiet"));
    // Returns when anna has added the node, which cannot reach the ring.
    let begin = |host: &Machine, join: &str| {
        host.run(&format!(
            "systemd-run --collect -u joining -p StandardOutput=truncate:/join.log {join}"
        ));
        host.until("grep Waiting /join.log");
        anna.until(&format!("understudy claims | grep '^{}: absent'", host.name()));
    };
    let votes =
        |count| anna.exits(0, "understudy ring status", &format!("Expected votes: +{count}\n"));
    let web_started = || anna.run("systemctl show -p ActiveEnterTimestampMonotonic nginx");

    // A resource can start meanwhile, and both sides undo the join.
    begin(bert, &join());
    anna.run(
        "crm_resource -r shop-web --restart; grep 'quorum_votes: 0' /etc/corosync/corosync.conf",
    );
    let started = web_started();
    bert.until("! systemctl is-active joining");
    assert_eq!(bert.run("ls /etc/corosync"), "");
    votes(1);

    // Both sides are killed.
    begin(bert, &join());
    anna.run("systemctl kill --signal KILL understudy-join");
    bert.run("systemctl stop joining understudy-messaging");
    bert.run("rm /etc/corosync/* /var/lib/understudy/setup.journal");
    votes(1);
    bert.run(&format!("ip rule del ipproto udp dport 5405 blackhole; {}", join()));
    votes(2);

    // The new node loses power. The same command then finishes the join, or asks for a new token.
    let interrupted = join();
    begin(cleo, &interrupted);
    cleo.power_off();
    votes(2);
    cleo.power_on();
    cleo.wait_for_boot();
    if !cleo.sh(&interrupted).succeeded() {
        cleo.run(&join());
    }
    votes(3);
    assert_eq!(web_started(), started);
    assert_eq!(lab.fence_device().history(), fencings);
}
