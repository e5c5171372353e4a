//! `drill --fence`, with a device that works, one that lies, and two swapped plugs.

use cluster_lab::{FenceMode, Lab, Machine};

use crate::setup::{self, BINARY, load};

/// The agent passes its input through this script of sed.
fn cluster(wiring: &str) -> (Lab, [Machine; 3]) {
    let (lab, nodes) = setup::cluster_of(BINARY);
    for node in &nodes {
        node.write(
            "/usr/sbin/fence_wired",
            format!("#!/bin/sh\nsed '{wiring}' | /usr/sbin/fence_lab \"$@\"\n"),
        );
        node.run("chmod +x /usr/sbin/fence_wired");
    }
    let device = "primitive fence stonith:fence_wired params pcmk_host_list='n1 n2 n3'";
    load(
        &nodes[0],
        &format!("{device}\nprimitive service ocf:heartbeat:Dummy op monitor interval=20s"),
    );
    nodes[0].until("understudy status");
    (lab, nodes)
}

#[test]
#[ignore = "needs root and systemd"]
fn a_proof_holds_until_a_test_fails() {
    let (lab, [n1, n2, _]) = cluster("");
    n1.exits(3, "understudy drill --fence </dev/null", "fence:  by fence(?s).*Nothing was changed");
    n1.exits(0, "understudy drill --fence --node n2,n3 --yes", "Each test has fenced its node");
    let mut targets = lab.fence_device().targets();
    targets.sort();
    assert_eq!(targets, ["n2", "n3"]);
    n2.run(
        "understudy drill >/root/drill || true; grep 'n3 dies.*by fence was proven at' /root/drill",
    );

    lab.fence_device().set_mode(FenceMode::Lies);
    n1.exits(
        2,
        "understudy drill --fence --node n3 --yes",
        "n3 by fence: it reported success, but the node kept running",
    );
    n1.until("crm_mon -1 | grep 'n3: standby'");
    n1.run("understudy roll --abort; understudy drill >/root/drill || true");
    n1.run("grep 'n3 dies.*CANNOT FENCE.*did not pass' /root/drill");
    assert_eq!(n1.run("grep proven /root/drill | cut -d' ' -f2"), "n2\n");
}

#[test]
#[ignore = "needs root and systemd"]
fn swapped_plugs_stop_the_drill() {
    let (_lab, [n1, ..]) = cluster("/^plug=/y/23/32/");
    n1.exits(2, "understudy drill --fence --node n2 --yes", "n2 by fence: n3 went down");
}
