//! The names of corosync's and Pacemaker's units report and change the state of ours.

use cluster_lab::Machine;

use crate::setup;

const NAMES: [&str; 4] = ["corosync", "understudy-messaging", "pacemaker", "understudy"];

fn ask(node: &Machine, question: &str) -> String {
    node.sh(&format!("systemctl {question} {} | xargs", NAMES.join(" "))).stdout.trim().to_owned()
}

/// `guard` is tied to the old names as sbd is, and logs its starts and stops beside those of the node.
fn node() -> (cluster_lab::Lab, Machine) {
    let (lab, nodes) = setup::boot(["n1"]);
    setup::install_binary(&nodes);
    setup::configure(&nodes, &setup::encrypted_ring(&nodes));
    let [node] = nodes;
    node.write(
        "/etc/systemd/system/guard.service",
        "[Unit]\nBefore=pacemaker.service\nPartOf=corosync.service\n\
         [Service]\nType=oneshot\nRemainAfterExit=yes\n\
         ExecStart=/bin/sh -ec 'sleep 1; test ! -e /run/broken; echo guard >>/run/order'\n\
         ExecStop=/bin/sh -c 'echo unguarded $(pidof pacemakerd) >>/run/order'\n\
         [Install]\nRequiredBy=corosync.service pacemaker.service\n",
    );
    node.run(
        "mkdir -p /etc/systemd/system/pacemaker.service.d
         printf '%s\n' [Service] 'ExecStartPre=/bin/sh -c \"echo node >>/run/order\"' \
             >/etc/systemd/system/pacemaker.service.d/own.conf
         systemctl disable corosync pacemaker; understudy install --only names; systemctl enable guard",
    );
    (lab, node)
}

#[test]
#[ignore = "needs root and systemd"]
fn either_name_enables_starts_and_stops_the_node_and_both_report_it() {
    let (_lab, node) = node();
    for [messaging, manager] in [["corosync", "pacemaker"], ["understudy-messaging", "understudy"]]
    {
        assert_eq!(ask(&node, "is-enabled"), ["disabled"; 4].join(" "));
        node.run(&format!("systemctl start {messaging} {manager}"));
        node.until_online("n1");
        assert_eq!(ask(&node, "is-active"), ["active"; 4].join(" "));
        assert!(node.sh("understudy status").stdout.contains("n1 does not start at boot"));
        node.run(&format!("systemctl enable {messaging} {manager}; systemctl restart {messaging}"));
        assert_eq!(ask(&node, "is-enabled"), ["enabled"; 4].join(" "));
        node.until_online("n1");
        assert!(!node.sh("understudy status").stdout.contains("at boot"));
        node.run(&format!("systemctl stop {manager}; ! pidof pacemakerd"));
        assert_eq!(ask(&node, "is-active"), "active active inactive inactive");
        node.run(&format!("systemctl disable {manager}"));
        assert_eq!(ask(&node, "is-enabled"), "enabled enabled disabled disabled");
        node.run(&format!(
            "systemctl disable {messaging}; systemctl stop {messaging}; ! pidof corosync"
        ));
        node.until("! systemctl is-active guard");
        assert_eq!(
            node.run("xargs </run/order; rm /run/order").trim(),
            ["guard node unguarded"; 2].join(" ")
        );
        node.run("systemctl reset-failed");
    }
    node.run("systemctl enable pacemaker; understudy install --remove --only names");
    assert_eq!(
        node.sh("systemctl is-enabled corosync pacemaker | xargs").stdout.trim(),
        "disabled disabled"
    );
}

#[test]
#[ignore = "needs root and systemd"]
fn what_the_old_names_require_precedes_the_node_and_outlasts_its_crash() {
    let (_lab, node) = node();
    node.run(
        "touch /run/broken; ! systemctl start understudy; test ! -e /run/order; rm /run/broken",
    );
    node.run("systemctl start understudy");
    node.until_online("n1");
    let main = |unit: &str| format!("$(systemctl show --value -p MainPID {unit})");
    let old = node.run(&format!("echo {}", main("understudy")));
    node.run("systemctl kill --kill-who=main -s KILL pacemaker");
    let (new, shared) = (main("understudy"), main("pacemaker"));
    node.until(&format!("test {new} != 0 -a {new} != {} -a {new} = {shared}", old.trim()));
    node.run("systemctl kill -s KILL corosync");
    node.until("systemctl is-failed corosync || journalctl -u corosync | grep signal");
    node.run("sleep 3; systemctl is-active guard; ! grep unguarded /run/order");
}

#[test]
#[ignore = "needs root and systemd"]
fn the_settings_and_orderings_of_both_names_apply_to_the_node_once() {
    let (_lab, node) = node();
    let log = |word: &str| {
        format!("/bin/sh -c 'sleep 1; pidof -q pacemakerd && echo {word} >>/run/order'")
    };
    let write = |path: &str, text: &str| node.write(format!("/etc/systemd/system/{path}"), text);
    node.run("mkdir /etc/systemd/system/understudy.service.d; echo 'x /srv none noauto,x-systemd.before=pacemaker.service' >/etc/fstab");
    write(
        "understudy.service.d/override.conf",
        &format!("[Unit]\nBefore=ours.service\n[Service]\nExecStop={}\n", log("hook")),
    );
    write(
        "pacemaker.service.d/override.conf",
        "[Service]\nLimitNOFILE=7777\nExecStart=\nExecStart=@/usr/sbin/node-daemon /usr/sbin/pacemakerd run\n",
    );
    for (name, after) in [("ours", "theirs"), ("theirs", "pacemaker")] {
        let service = format!("ExecStart=/bin/sleep infinity\nExecStop={}", log(name));
        write(
            &format!("{name}.service"),
            &format!("[Unit]\nAfter={after}.service\n[Service]\n{service}\n"),
        );
    }
    node.run("systemctl daemon-reload; systemctl start pacemaker ours theirs");
    node.until_online("n1");
    node.exits(0, "systemctl show -p After -p LimitNOFILE understudy", "(?s)7777.*srv.mount");
    let order =
        node.run("systemctl stop ours theirs pacemaker; xargs </run/order; ! pidof pacemakerd");
    assert_eq!(order.trim(), "guard node ours theirs hook");
}

#[test]
#[ignore = "needs root and systemd"]
fn a_mask_or_a_drop_in_that_refuses_keeps_the_node_out() {
    let (_lab, node) = node();
    let stays_out = "systemctl start understudy || true; test -z \"$(pidof pacemakerd)\"
                     systemctl stop understudy understudy-messaging; systemctl reset-failed";
    for name in ["corosync", "pacemaker"] {
        node.run(&format!("systemctl mask {name}"));
        node.run(stays_out);
        node.run("systemctl enable understudy; systemctl start multi-user.target; sleep 3");
        node.run("! pidof pacemakerd");
        node.run(&format!("systemctl stop corosync; systemctl unmask {name}"));
    }
    node.run("mkdir /etc/systemd/system/corosync.service.d");
    for guard in ["[Service]\nExecStartPre=/bin/false", "[Unit]\nConditionPathExists=/none"] {
        node.write("/etc/systemd/system/corosync.service.d/guard.conf", guard);
        node.run("systemctl daemon-reload");
        node.run(stays_out);
    }
}
