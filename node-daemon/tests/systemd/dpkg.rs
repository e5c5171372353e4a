//! Package operations under a node, also those that fail, overlap or are killed.

use cluster_lab::{Lab, Machine, Release, UNPACKED};

use crate::setup::{self, BINARY};

const INSTALL: &str = "dpkg -i /share/debian/understudy_*.deb";
/// Forced, because crmsh and pcs depend on these packages.
const PURGE: &str = "dpkg --purge --force-depends";
const CLASSIC: &str = "corosync pacemaker pacemaker-cli-utils pacemaker-common";
const FILES: &str =
    "md5sum /etc/corosync/{corosync.conf,authkey} /etc/pacemaker/authkey /etc/default/pacemaker
     ls -d /var/lib/pacemaker/{cib/cib.xml,pengine} /var/log/{corosync,pacemaker}";
/// Changes if the node is stopped, restarted or enabled.
const UNITS: &str = "systemctl show -p ActiveState,InvocationID understudy understudy-messaging
     find /etc/systemd/system -path '*.wants/*'";
/// What an installation changes outside its own files.
const HOST: &str = "dpkg-divert --list | sort; md5sum /usr/bin/deb-systemd-*
     find /etc/systemd /usr/sbin /usr/lib/{ocf,pacemaker} -xtype l | sort
     find /var/lib/{pacemaker,systemd/deb-*,dpkg/info} /var/log -name '*understudy*'
     grep -l Understudy /var/lib/dpkg/info/{corosync,pacemaker}* || true";

/// A stopped Pacemaker node.
fn host() -> (Lab, Machine) {
    let (lab, nodes) = setup::boot(["n1"]);
    setup::configure(&nodes, &setup::encrypted_ring(&nodes));
    setup::provide_package(&lab);
    let [node] = nodes;
    (lab, node)
}

#[track_caller]
fn is_harmless(node: &Machine, script: &str) {
    let state = || node.run(&format!("{FILES}; {UNITS}"));
    let before = state();
    node.run(script);
    assert_eq!(state(), before, "after {script}");
}

#[test]
#[ignore = "needs root and systemd"]
fn no_package_operation_harms_a_node_and_a_purge_leaves_nothing() {
    let (_lab, node) = host();
    let (pristine, files) = (node.run(HOST), node.run(FILES));
    node.run(&format!(
        "umask 027
         for attempt in installation upgrade; do
             {INSTALL}; test ! -L /etc/understudy/unit-aliases/corosync.service
             understudy install --only names
             [ $attempt = upgrade ] || understudy install --remove --only names
         done
         test $(stat -c %a /etc/understudy) = 755
         systemctl start pacemaker; systemctl is-active understudy"
    ));
    let install_classic =
        format!("dpkg -i --force-confnew {UNPACKED}/{{corosync,pacemaker,pacemaker-common}}.deb");
    is_harmless(&node, &install_classic);
    node.exits(2, "dpkg -i /missing.deb", "cannot access");
    node.run("systemctl restart understudy");

    // Other units are controlled as before, subject to the host's policy.
    node.run(
        "systemd-run -u other sleep infinity
         install <(printf '#!/bin/sh\nexit 101') /usr/sbin/policy-rc.d
         deb-systemd-invoke stop other.service; systemctl is-active other; rm /usr/sbin/policy-rc.d",
    );
    is_harmless(&node, "deb-systemd-invoke stop corosync.service other.service");
    node.exits(0, "systemctl show -p ActiveState other", "inactive");

    // Once the purge has run its `rm`s: a second dpkg, a stop, SIGKILL and a power loss.
    node.write(
        "/root/interrupt",
        "dpkg --configure -a; systemctl stop understudy && echo stopped >&2; kill -9 $1",
    );
    node.run(
        r#"sed -i '1a [ $1 != purge ] || trap "env -i PATH=$PATH sh /root/interrupt $PPID" EXIT' \
               /var/lib/dpkg/info/pacemaker-common.postrm"#,
    );
    node.exits(137, &format!("{PURGE} {CLASSIC}; true"), "(?s)locked by another.*stopped");
    node.power_off();
    node.power_on();
    node.wait_for_boot();
    assert_eq!(node.run(FILES), files);
    node.run(": >/root/interrupt; test ! -e /usr/sbin/crm_mon; systemctl start understudy");
    node.exits(0, "readlink /usr/sbin/crm_mon", "node-daemon");
    is_harmless(&node, &format!("{PURGE} {CLASSIC}; {install_classic}"));

    node.until_online("n1");
    node.run(
        "systemctl enable --now understudy understudy-health understudy-drill.timer
         systemctl enable understudy-arbiter; understudy token",
    );
    is_harmless(&node, "! dpkg --remove --force-depends understudy");
    node.exits(1, "understudy install --remove", "belong to the package");
    node.exits(0, "dpkg --status understudy", "ok installed");
    node.run("for unit in health join drill.timer; do systemctl is-active understudy-$unit; done");
    node.run(&format!("systemctl stop understudy; {PURGE} understudy"));
    assert_eq!(node.run("systemctl list-units --no-legend 'understudy*'"), "");
    node.run("test ! -e /usr/sbin/pacemaker-remoted; test ! -L /etc/understudy/unit-aliases/corosync.service");
    assert_eq!((node.run(HOST), node.run(FILES)), (pristine.clone(), files));

    node.run(&format!(
        "'{BINARY}' install; understudy install --only names
         systemctl enable --now understudy understudy-health"
    ));
    is_harmless(&node, &format!("{PURGE} {CLASSIC}; test -L /usr/sbin/corosync-cfgtool"));
    node.run("systemctl stop understudy; understudy install --remove");
    assert_eq!(node.run("systemctl list-units --no-legend 'understudy*'"), "");
    assert_eq!(node.run(HOST), pristine);
}

/// Returns the command that installs it.
fn package_of(lab: &Lab, release: &Release) -> &'static str {
    setup::build_package(
        release.source().join("node-daemon").to_str().unwrap(),
        release.daemon().to_str().unwrap(),
        &lab.folder().join("old"),
    );
    "dpkg -i /share/old/debian/understudy_*.deb"
}

#[test]
#[ignore = "needs root, systemd and .ci/previous-release"]
fn the_package_replaces_the_last_one_and_back() {
    let (lab, node) = host();
    let old = package_of(&lab, &Release::previous());
    node.run(&format!("{old}; understudy install --only names; systemctl start understudy"));
    let before = node.run(HOST);
    is_harmless(&node, INSTALL);
    is_harmless(&node, old);
    assert_eq!(node.run(HOST), before);
}

#[test]
#[ignore = "needs root, systemd and .ci/previous-release"]
fn the_package_replaces_that_of_0_2_and_back() {
    let (lab, node) = host();
    let old = package_of(&lab, &Release::v0_2());
    node.run(&format!("{old}; understudy install --only names; systemctl start understudy"));
    let before = node.run(HOST);
    // After a fatal error, its hook has left saved files and refuses stops.
    node.exits(2, "dpkg --purge", "at least one package");
    let can_stop = "systemctl show --value -p RefuseManualStop understudy understudy-messaging";
    node.exits(0, can_stop, "yes");
    for install in [INSTALL, old] {
        is_harmless(&node, &format!("{install} {UNPACKED}/corosync.deb"));
        node.exits(0, can_stop, r"^no\s+no\s*$");
    }
    assert_eq!(node.run(HOST), before);
}
