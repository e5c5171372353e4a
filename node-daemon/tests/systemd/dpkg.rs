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
const UNITS: &str = "systemctl show -p ActiveState,MainPID understudy understudy-messaging
     find /etc/systemd/system -path '*.wants/*' | sort";
/// What an installation changes outside its own files.
const HOST: &str = "dpkg-divert --list | sort; md5sum /usr/bin/deb-systemd-*
     find /etc/{alternatives,dpkg,logrotate.d} -name '*understudy*' -o -name policy-rc.d
     find /etc/systemd /usr/sbin /usr/lib/{ocf,pacemaker} -xtype l | sort
     find /var/lib/{pacemaker,systemd/deb-*,dpkg/info} /var/log -name '*understudy*'
     grep -l Understudy /var/lib/dpkg/info/{corosync,pacemaker}* || true";

const UNTIL_COPIED: &str =
    "sleep 1; while systemctl is-active -q understudy-coexistence.service; do sleep 0.2; done";

/// A stopped Pacemaker node.
fn host() -> (Lab, Machine) {
    let (lab, nodes) = setup::boot(["n1"]);
    setup::configure_as_pacemaker(&nodes, &setup::encrypted_ring(&nodes));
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
        format!("dpkg -i --force-confold {UNPACKED}/{{corosync,pacemaker,pacemaker-common}}.deb");
    is_harmless(&node, &install_classic);
    node.exits(2, "dpkg -i /missing.deb", "cannot access");
    node.run("systemctl restart understudy");

    node.run("systemd-run -u other sleep infinity");
    is_harmless(
        &node,
        "for unit in corosync other; do deb-systemd-invoke stop $unit.service; done",
    );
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
    node.run(": >/root/interrupt; systemctl start understudy");
    assert_eq!(node.run(FILES), files);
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
    is_harmless(
        &node,
        &format!("{PURGE} {CLASSIC}; {UNTIL_COPIED}; test -L /usr/sbin/corosync-cfgtool"),
    );
    node.run("systemctl stop understudy; understudy install --remove");
    assert_eq!(node.run("systemctl list-units --no-legend 'understudy*'"), "");
    assert_eq!(node.run(HOST), pristine);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_purge_keeps_the_latest_configuration_and_brings_back_no_deleted_key() {
    let (_lab, node) = host();
    node.run(&format!("{INSTALL}; understudy install --only names; systemctl start understudy"));
    node.until_online("n1");
    let units = node.run(UNITS);
    // As under apt, dpkg runs and the packages are marked for a while before their purge begins.
    node.write(
        "/root/edit",
        "sed -i '$a # edited' /etc/corosync/corosync.conf; rm /etc/pacemaker/authkey; sleep 3
         for count in 1 2 3 4; do sleep 0.6; crm_attribute -n count -v $count; done",
    );
    node.run(&format!(
        "dpkg --remove --force-depends {CLASSIC}; printf '%s purge\n' corosync pacemaker-common | dpkg --set-selections
         dpkg --purge --force-depends --pre-invoke 'bash -e /root/edit' {CLASSIC}; {UNTIL_COPIED}"
    ));
    assert_eq!(node.run(UNITS), units);
    node.power_off();
    node.power_on();
    node.wait_for_boot();
    node.run("grep edited /etc/corosync/corosync.conf; test ! -e /etc/pacemaker/authkey; systemctl start understudy");
    node.until_online("n1");
    assert_eq!(node.run("crm_attribute -n count -Gq").trim(), "4");
}

#[test]
#[ignore = "needs root and systemd"]
fn check_names_the_line_that_the_hosts_own_policy_needs() {
    const POLICY: &str = "/usr/sbin/policy-rc.d";
    let (_lab, node) = host();
    node.write(POLICY, "#!/bin/sh\n[ $1 != nginx.service ] || exit 101\n");
    node.run(&format!("chmod +x {POLICY}; {INSTALL}"));
    let advice = || node.run(&format!("understudy check | sed -n 's,.*line of {POLICY}: ,,p'"));
    node.write("/root/line", advice());
    node.run(&format!(
        "sed -i '1r /root/line' {POLICY}; understudy install --only names; systemctl start understudy"
    ));
    assert_eq!(advice(), "");
    is_harmless(&node, &format!("dpkg -i --force-confold {UNPACKED}/{{corosync,pacemaker}}.deb"));
    node.exits(101, &format!("{POLICY} nginx.service start"), "");

    node.run(&format!("rm /usr/libexec/understudy/policy-rc.d; {POLICY} ssh.service start"));

    node.write(POLICY, "#!/bin/sh\nexit 101\n");
    assert_eq!(advice(), "");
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
    node.run("systemctl is-active corosync; systemctl is-active pacemaker");
    is_harmless(&node, old);
    assert_eq!(node.run(HOST), before);
    node.run("systemctl stop corosync; test -z \"$(pidof pacemakerd corosync)\"; systemctl start pacemaker");
    node.until_online("n1");
}

#[test]
#[ignore = "needs root and systemd"]
fn the_package_refuses_to_replace_one_that_changed_other_packages() {
    let (_lab, node) = host();
    node.run(
        "dpkg-deb --raw-extract /share/debian/understudy_*.deb /root/old; cd /root/old
         sed -i 's/^Version: .*/Version: 0.4.0/' DEBIAN/control
         dpkg-deb -Znone --build . ../old.deb; dpkg -i ../old.deb",
    );
    node.exits(1, INSTALL, "understudy 0.4.0 is too old");
    node.exits(
        0,
        "dpkg-query -W -f '${Version} ${Status}' understudy",
        "0.4.0 install ok installed",
    );
}
