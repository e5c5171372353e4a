//! Each `ring` command on running nodes, also interrupted halfway.

use cluster_lab::{Fault, FenceMode, Lab, Machine, Signal, TIMEOUT, wait_until};

use crate::setup::{self, FENCE_DEVICE, load, run_on_all};

const INTERRUPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/systemd/interrupt.py");
const ADD_ADDRESS: &str = "ip address add 10.80.0.${HOSTNAME#n}/24 dev eth0";
const ADD_LINK: &str = "add-link n1=10.80.0.1 n2=10.80.0.2 n3=10.80.0.3";

fn ring(arguments: &str) -> String {
    format!("understudy ring {arguments}")
}

fn cluster(more_resources: &str) -> (Lab, [Machine; 3]) {
    let (lab, nodes) = setup::cluster();
    let web = "primitive web ocf:lab:App op monitor interval=20s\nlocation web-home web 100: n1";
    load(&nodes[0], &format!("{FENCE_DEVICE}\n{web}\n{more_resources}"));
    (lab, nodes)
}

#[track_caller]
fn assert_web_is_undisturbed(lab: &Lab) {
    assert_eq!(lab.agents().places("web"), ["n1"]);
    let events = lab.agents().events();
    assert_eq!(events.iter().filter(|event| event.resource == "web").count(), 1, "{events:?}");
}

/// Whether the nodes have the same files and run them, and none awaits a decision. A power loss can leave an empty
/// vote file, which is no vote.
fn agree(nodes: &[Machine]) -> bool {
    let script = r#"cd /etc/corosync; test ! -s corosync.conf.vote; test ! -e corosync.conf.decided
        running=$(corosync-cmapctl -g totem.config_version | cut -sd= -f2)
        test "$running" = "$(grep config_version corosync.conf | cut -d: -f2)"
        md5sum corosync.conf authkey"#;
    let sums: Vec<_> = nodes.iter().map(|node| node.sh(script).ok()).collect();
    sums.iter().all(|sum| sum.is_some() && *sum == sums[0])
}

#[track_caller]
fn until_agreed(nodes: &[Machine]) {
    nodes[0].until_online(&nodes.iter().map(Machine::name).collect::<Vec<_>>().join(" "));
    wait_until("the nodes agree", || agree(nodes));
}

#[test]
#[ignore = "needs root and systemd"]
fn a_change_reaches_all_nodes_or_none_even_if_its_command_is_killed() {
    let (lab, nodes) = cluster("");
    let [n1, n2, n3] = &nodes;
    run_on_all(&nodes[..2], ADD_ADDRESS);
    n1.exits(1, &ring(ADD_LINK), "n3: link 1: cannot listen");
    n3.run(ADD_ADDRESS);
    n2.run("mount --bind -o ro /etc/corosync /etc/corosync");
    n1.exits(1, &ring("rotate-key"), "n2: .*Read-only file system");
    n2.run(
        "umount /etc/corosync; cp -a /etc/corosync /saved
         mount -t tmpfs -o size=64k tmpfs /etc/corosync; cp -a /saved/. /etc/corosync",
    );
    n2.exits(1, "cat /dev/zero >/etc/corosync/filler", "No space left");
    n1.exits(1, &ring("set-token 4000"), "n2: .*No space left");
    n2.run("umount /etc/corosync");

    for change in [ADD_LINK, "remove-link 1", "set-token 4000", "rotate-key"] {
        n1.run(&ring(change));
        assert!(agree(&nodes), "after {change}");
    }

    for (file, set_token) in [(".new", "set-token 4100"), (".vote", "set-token 4200")] {
        for change in [ADD_LINK, "remove-link 1", set_token, "rotate-key"] {
            // The nodes may still act on the command's last request, and nothing shows that there was none.
            n1.run(&format!("python3 '{INTERRUPT}' {file} {}; sleep 2", ring(change)));
            until_agreed(&nodes);
            let has_link = n1.sh("grep ring1_addr /etc/corosync/corosync.conf").succeeded();
            if has_link != (change == ADD_LINK) {
                n1.run(&ring(change));
            }
        }
    }
    assert_web_is_undisturbed(&lab);
    assert_eq!(lab.fence_device().history(), []);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_node_that_loses_power_during_a_change_agrees_after_its_boot() {
    let (lab, nodes) = cluster("");
    let [n1, n2, n3] = &nodes;
    for (victim, file, caller, change) in [
        (n3, ".vote", n1, "rotate-key"),
        (n3, ".decided", n1, "rotate-key"),
        (n2, ".decided", n2, "rotate-key"),
        (n2, ".vote", n2, "set-token 4200 --force"),
    ] {
        let freezer = victim.spawn("freezer", &format!("python3 '{INTERRUPT}' {file}"));
        victim.until("test -e /run/armed");
        let command = caller.spawn("ring", &ring(change));
        assert_eq!(freezer.wait(TIMEOUT), Some(0));
        victim.power_off();
        wait_until("the command has exited", || !command.is_running());
        wait_until("fencing has rebooted the node", || victim.is_on());
        until_agreed(&nodes);
    }
    assert_web_is_undisturbed(&lab);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_running_node_and_a_dead_one_are_removed() {
    let (lab, nodes) =
        cluster("primitive db ocf:lab:App op stop timeout=120s\nlocation db-home db 100: n3");
    let [n1, n2, n3] = &nodes;
    n1.run("crm_resource -r db --ban -N n1; crm_resource -r db --ban -N n2");
    n1.exits(1, &ring("remove-node n3"), "db would not run anywhere");
    n1.run("crm_resource -r db --clear; crm_resource -r db --meta -p is-managed -v false");
    n1.exits(1, &ring("remove-node n3 --force"), "db would keep running on n3");
    n1.run("crm_resource -r db --meta -d is-managed");
    n1.settle();

    lab.agents().inject("db.stop", Fault::Hold);
    let command = n1.spawn("ring", &ring("remove-node n3"));
    wait_until("n3 is shutting down", || lab.agents().is_delayed("db.stop"));
    n3.run("test -e /etc/corosync/corosync.conf.removed");
    command.signal(Signal::KILL);
    lab.agents().clear("db.stop");
    n1.until_online("n1 n2");
    n1.run(&ring("remove-node n3"));
    until_agreed(&nodes[..2]);
    n1.exits(0, "understudy claims; crm_resource -r db --locate", "running on: n[12]");
    n1.exits(0, "corosync-quorumtool -s", "Expected votes: +2");
    n3.power_off();
    n3.power_on();
    n3.until("journalctl -b -u understudy-messaging | grep 'removed from its cluster'");
    assert_eq!(lab.fence_device().history(), []);

    n1.run("crm_attribute -n stonith-action -v off");
    n1.settle();
    // Until the token timeout, n2 still counts as a member.
    n2.cut_power();
    n1.exits(1, &ring("remove-node n2"), "n2");
    n1.until_online("n1");
    n2.power_on();
    until_agreed(&nodes[..2]);

    lab.fence_device().set_mode(FenceMode::Waits);
    n2.power_off();
    n1.until("crm_mon -1 | grep 'n2: UNCLEAN'");
    n1.exits(1, &ring("remove-node n2"), "n2 is unclean");
    lab.fence_device().set_mode(FenceMode::Works);
    n1.until_online("n1");
    n1.exits(1, &ring("remove-node n2"), "n2 could have quorum");
    n1.run(&ring("remove-node n2 --force"));
    until_agreed(&nodes[..1]);
    n1.exits(0, "corosync-quorumtool -s", "Expected votes: +1");
    assert_web_is_undisturbed(&lab);
}
