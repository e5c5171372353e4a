//! `roll` with real reboots, and its ways to stop and resume.

use cluster_lab::{Lab, Machine, Signal, TIMEOUT, poll};

use crate::setup::{self, BINARY, FENCE_DEVICE, load};

const RESOURCES: &str = "rsc_defaults resource-stickiness=100
    primitive address ocf:heartbeat:IPaddr2 params ip=10.78.0.100 cidr_netmask=24 op monitor interval=20s
    primitive server systemd:nginx op monitor interval=20s
    group web address server
    primitive db ocf:pacemaker:Stateful op monitor interval=20s role=Promoted op monitor interval=21s role=Unpromoted
    clone db-clone db meta promotable=true
    location home web 10: n2";
const FETCH_PAGE: &str = "curl --head --max-time 1 http://10.78.0.100/";
const TAKE_RUNS: &str = "sort /share/ran | xargs; rm /share/ran";
const FINISHED: &str = "Roll finished after 3 of 3";

fn cluster(binary: &str) -> (Lab, [Machine; 3]) {
    let (lab, nodes) = setup::cluster_of(binary);
    load(&nodes[0], &format!("{FENCE_DEVICE}\n{RESOURCES}"));
    nodes[0].until("crm_resource -r db-clone --locate | grep -E 'Promoted|Master'");
    until_healthy(&nodes[0]);
    (lab, nodes)
}

#[track_caller]
fn until_healthy(node: &Machine) {
    node.until_online("n1 n2 n3");
    node.until("understudy status");
}

/// Writes `/share/job`, which records its node, waits while `/share/hold` exists, and runs `script`.
fn write_job(lab: &Lab, script: &str) {
    let start = "echo $UNDERSTUDY_NODE >>/share/ran; while [ -e /share/hold ]; do sleep 0.2; done";
    std::fs::write(lab.folder().join("job"), format!("{start}\n{script}")).unwrap();
}

/// Checks where the job has run, and that the cluster is unharmed.
#[track_caller]
fn assert_ran_on(lab: &Lab, names: &str) {
    let n1 = lab.machine("n1");
    assert_eq!(n1.run(TAKE_RUNS).trim(), names);
    until_healthy(&n1);
    n1.until(FETCH_PAGE);
    assert_eq!(lab.fence_device().history(), []);
}

#[test]
#[ignore = "needs root and systemd"]
fn nodes_reboot_one_at_a_time_while_the_others_serve() {
    let (lab, nodes) = cluster(BINARY);
    let [n1, n2, _] = &nodes;
    lab.fence_device().set_boot_delay(None);
    write_job(
        &lab,
        "case $UNDERSTUDY_NODE in
         n1) shutdown -r +1 ;;
         n2) systemctl reboot; sleep 600 ;;
         n3) (sleep 5; reboot) & ;;
         esac",
    );
    // In a unit, because a process that has entered a machine from outside would delay its shutdown.
    n1.run("systemd-run understudy roll -- sh /share/job");
    for _ in &nodes {
        let down = poll(2 * TIMEOUT, || nodes.iter().find(|node| !node.is_on())).expect("a reboot");
        for other in nodes.iter().filter(|node| node.name() != down.name()) {
            other.until(FETCH_PAGE);
        }
        down.power_on();
    }
    n2.until("understudy roll --status | grep -E '^Roll (finished|stopped)'");
    assert_ran_on(&lab, "n1 n2 n3");
    let report = n1.exits(0, "understudy roll --status", FINISHED);
    assert_eq!(report.matches("rebooted)").count(), 3, "{report}");
}

#[test]
#[ignore = "needs root and systemd"]
fn a_roll_is_refused_retried_or_aborted() {
    let (lab, [n1, n2, n3]) = cluster(BINARY);
    n1.run("crm_resource -r web --ban -N n1; crm_resource -r web --ban -N n3");
    n1.settle();
    n1.exits(1, "understudy roll -- true", "without n2, address would not be running");
    n1.run("crm_resource -r web --clear");
    n3.run("systemctl stop understudy-messaging");
    n1.until_online("n1 n2");
    n1.exits(1, "understudy roll --exclude n3 -- true", "quorum would be lost");
    n3.run("systemctl start understudy");
    until_healthy(&n3);

    write_job(&lab, "[ -e /fixed ] || exit 3; systemctl restart understudy-messaging");
    n1.exits(1, "understudy roll --node n2 -- 'sh /share/job'", "exited with status 3");
    n3.run("understudy status --all | grep 'roll has stopped'");
    let policy = n3.run("understudy export");
    assert!(!policy.contains("roll") && policy.contains("stickiness = 100"), "{policy}");
    n3.write("/root/policy.toml", policy.replace("stickiness = 100", "stickiness = 200"));
    n3.run("understudy apply --yes /root/policy.toml");
    n2.exits(0, "touch /fixed; understudy roll --resume --retry", "Roll finished");
    assert_ran_on(&lab, "n2 n2");

    write_job(&lab, "false");
    n1.exits(1, "understudy roll --node n3 -- sh /share/job", "exited with status 1");
    n2.exits(0, "understudy roll --abort", "Roll aborted");
    assert_ran_on(&lab, "n3");

    n1.run("crm_attribute --set-name understudy-roll --name understudy-roll --update damaged");
    n1.exits(1, "understudy roll --status", "is invalid");
    n1.exits(0, "understudy roll --abort; understudy roll --dry-run -- true", "invalid record");
}

#[test]
#[ignore = "needs root and systemd"]
fn an_upgrade_resumes_after_an_interrupt_and_after_its_driver_is_killed() {
    let (lab, [n1, _, n3]) = cluster(BINARY);
    n1.run("cp /usr/sbin/node-daemon /share; echo newer >>/share/node-daemon");
    write_job(&lab, "/share/node-daemon install --only node");
    n1.run("touch /share/hold");
    let command = n1.spawn("roll", "understudy roll -- sh /share/job");
    n1.until("test -s /share/ran");
    command.signal(Signal::INT);
    assert_eq!(command.wait(TIMEOUT), Some(1));
    n3.exits(1, "understudy roll --status", "interrupted");
    n3.exits(0, "rm /share/hold; understudy roll --resume", FINISHED);
    assert_eq!(n1.run(TAKE_RUNS).trim(), "n1 n2 n3");
    n1.exits(1, "understudy status", "outdated binary");

    write_job(&lab, "systemctl restart understudy-messaging");
    n1.run("touch /share/hold; systemd-run understudy roll -- sh /share/job");
    let line = n1.until("test -s /share/ran; understudy roll --status | grep 'drives it'");
    let driver = lab.machine(line.split(' ').next().unwrap());
    driver.run("systemctl kill --signal KILL 'understudy-roll-*'");
    driver.until("test -z \"$(systemctl list-units --no-legend 'understudy-roll-*')\"");
    driver.exits(1, "understudy roll --status", "does not run");
    driver.exits(0, "rm /share/hold; understudy roll --resume", FINISHED);
    assert_ran_on(&lab, "n1 n2 n3");
}

/// Upgrades the previous release to this one, with the `roll` of `cli`.
fn upgrade_with(cli: &str) {
    let (lab, nodes) = cluster(cluster_lab::Release::previous().daemon().to_str().unwrap());
    let upgrade = format!("'{BINARY}' install; systemctl restart understudy-messaging understudy");
    write_job(&lab, &format!("set -e; {upgrade}; {FETCH_PAGE} --retry 5"));
    nodes[0].exits(0, &format!("'{cli}' roll -- sh /share/job"), FINISHED);
    // `status` fails on a node that does not run the installed binary.
    for node in &nodes {
        node.until(&format!("cmp '{BINARY}' /usr/sbin/node-daemon; understudy status"));
    }
    assert_ran_on(&lab, "n1 n2 n3");
}

#[test]
#[ignore = "needs root, systemd and .ci/previous-release"]
fn this_release_upgrades_the_previous_one() {
    upgrade_with(BINARY);
}

#[test]
#[ignore = "needs root, systemd and .ci/previous-release"]
fn the_previous_release_upgrades_itself() {
    upgrade_with(cluster_lab::Release::previous().daemon().to_str().unwrap());
}
