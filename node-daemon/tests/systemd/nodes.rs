//! The defaults of a new cluster, `node replace` and `node set-address`.

use cluster_lab::{FenceMode, wait_until};

use crate::setup::{self, run_on_all};

const POLICY: &str = "[resource]
power = { agent = 'stonith:fence_lab', params = { pcmk_host_list = 'n1 n2' } }
web = { agent = 'ocf:pacemaker:Dummy', prefers = { n2 = 50 } }";

#[test]
#[ignore = "needs root and systemd"]
fn a_new_pair_has_no_fence_race_and_keeps_its_arbiter_when_a_host_is_replaced() {
    let (lab, hosts) = setup::boot(["n1", "n2", "arbiter", "spare"]);
    let [n1, n2, arbiter, spare] = &hosts;
    setup::install_binary(&hosts);
    arbiter.run("understudy token --generate --arbiter >/share/token");
    n1.run("understudy init --token-timeout 2s --name shop --address 10.78.0.1 --token-file /share/token");
    n2.run(&format!("understudy join n1 {}", n1.run("understudy token --quiet")));
    n1.write("/share/shop.toml", POLICY);
    n1.run("understudy apply /share/shop.toml --yes");
    n1.exits(0, "understudy plan /share/shop.toml", "No changes");
    n1.exits(0, "understudy export", "resource-stickiness = .?1");
    assert!(!n1.sh("understudy status --all --json").stdout.contains("fence-race"));

    // The device serves n1 only after n2 has begun its delay.
    let device = lab.fence_device();
    device.set_mode(FenceMode::Waits);
    n2.set_partition(1);
    n2.until("journalctl -u understudy | grep 'Delaying .* targeting n1 .* for 10s'");
    device.set_mode(FenceMode::Works);
    wait_until("a node is fenced", || !device.targets().is_empty());
    n1.until_online("n1 n2");
    assert_eq!(device.targets(), ["n2"]);
    n1.until("journalctl NODE=n2 | grep 'n2 was terminated'");

    for output in ["is now the arbiter", "nothing was changed"] {
        arbiter.exits(0, "understudy arbiter --join 10.78.0.1 --token-file /share/token", output);
    }
    n2.exits(1, "understudy node replace n1", "is not down");
    n2.exits(1, "understudy node replace n7", "no node named n7");
    n2.run("journalctl --cursor-file /root/cursor -n 1");
    device.set_boot_delay(None);
    device.set_mode(FenceMode::Waits);
    n1.cut_power();
    n2.until("understudy node replace n1 --dry-run 2>&1 | grep confirm-down");
    device.set_mode(FenceMode::Works);
    let key = || n2.run("md5sum /etc/corosync/authkey");
    let configuration = || n2.run("understudy export");
    let (old_key, before) = (key(), configuration());
    n2.until("understudy node replace n1 --dry-run");
    assert_eq!(key(), old_key);
    n2.exits(1, "understudy node replace n1 --timeout 1s", "timed out waiting for the new host");
    n2.run("systemd-run -u replacing -p StandardOutput=truncate:/replace.log understudy node replace n1");
    let join = n2.until("grep 'understudy join' /replace.log");

    // The old host has the lower id, but gets neither into the ring nor the arbiter's vote.
    n1.power_on();
    arbiter.until("understudy arbiter status | grep -E '10.78.0.1 .* no$'");
    n1.exits(2, "understudy ring status", "members 1\n");
    n1.until("understudy status --json | grep 'fail authentication'");
    n1.exits(1, &join, "another key");
    n1.power_off();

    spare.exits(1, &join.replace("--node n1", ""), "use --node n1");
    spare.run(&join);
    n2.until("grep 'n1 is online on its new host' /replace.log");
    spare.until("understudy ring status | grep -E 'Total votes: +3$'");
    arbiter.until("understudy arbiter status | grep -E '10.78.0.4 .* yes$'");
    assert_eq!(configuration(), before);
    assert_eq!(device.targets(), ["n2", "n1"]);
    let log = n2.run("journalctl --cursor-file /root/cursor");
    assert!(!log.contains("Delaying") && !log.contains("non-primary"), "{log}");
}

#[test]
#[ignore = "needs root and systemd"]
fn a_node_gets_a_stable_address_and_changes_it_in_any_state() {
    let (_lab, hosts) = setup::boot(["n1", "n2"]);
    let [n1, n2] = &hosts;
    setup::install_binary(&hosts);
    run_on_all(&hosts, "sysctl net.ipv6.conf.eth0.{disable_ipv6=0,accept_dad=0,use_tempaddr=2}
         ip address add fd00::${HOSTNAME#n}/64 dev eth0 mngtmpaddr valid_lft 9999 preferred_lft 9999");
    n2.until("ip -6 address show temporary -tentative | grep fd00");
    n1.exits(0, "understudy init --name shop --address fd00::1", "fd00::1 is leased");
    n2.exits(
        0,
        &format!("understudy join fd00::1 {}", n1.run("understudy token --quiet")),
        "n2 at fd00::2 has",
    );

    let set = |address: &str| format!("understudy node set-address n2 fd00::{address}");
    let move_to = |old, new| {
        n2.run(&format!(
            "ip address add fd00::{new}/64 dev eth0; ip address del fd00::{old}/64 dev eth0"
        ))
    };
    let expect = |address| {
        for node in &hosts {
            let listed = node.run("awk '/_addr/ { print $2 }' /etc/corosync/corosync.conf");
            assert_eq!(listed, format!("fd00::1\nfd00::{address}\n"));
        }
    };
    let ring = || n1.run("understudy ring status | grep members");
    let first_ring = ring();
    n1.exits(1, &set("1"), "node n1 has fd00::1");
    n1.exits(1, &set("12"), "cannot listen on");
    n2.run("ip address add fd00::12/64 dev eth0");
    n1.exits(0, &set("12 --dry-run"), "Nothing was changed");
    n2.filter("ip6 daddr fd00::12 drop");
    n1.exits(1, &set("12 --timeout 1s"), "has not answered on UDP port 5406");
    for signal in ["INT", "KILL"] {
        expect("2");
        n1.run(&format!("{} >/{signal}.log 2>&1 & echo $! >/pid", set("12")));
        n1.until(&format!("grep waiting /{signal}.log"));
        n1.run(&format!("kill -{signal} $(cat /pid)"));
        n1.until("! kill -0 $(cat /pid)");
    }
    n2.filter("");
    n1.run(&set("12"));
    expect("12");
    assert_eq!(ring(), first_ring);

    n2.run("systemctl stop understudy understudy-messaging");
    move_to("12", "22");
    n2.run("systemctl start understudy");
    n2.until("understudy status --json | grep 'fd00::12.*node set-address n2'");
    n1.run(&set("22 --no-wait"));
    n2.run(&set("22"));
    n1.until_online("n1 n2");
    expect("22");

    n2.run("systemctl stop understudy understudy-messaging");
    move_to("22", "32");
    n2.run(&set("32"));
    n1.exits(1, &set("32 --timeout 1s --json"), "timed_out");
    n2.run("systemctl start understudy");
    n1.run(&set("32"));
    expect("32");
}
