//! The Debian package without corosync and Pacemaker, and beside them.

use cluster_lab::{Machine, UNPACKED};

use crate::setup::{self, INSTALL_BOTH_PACKAGES, INSTALL_PACKAGE, PURGE_PACEMAKER};

/// Longer than the intervals of the monitors, which would notice a missing agent or tool.
const LET_MONITORS_RUN: &str = "sleep 4";

fn start_resources(node: &Machine) {
    node.until_online("n1");
    // Without --force, so that crmsh validates against the agents' metadata.
    node.run(
        "crm configure load update - <<END
property stonith-enabled=false
primitive net ocf:pacemaker:ping params host_list=127.0.0.1 attempts=1 dampen=0 op monitor interval=1s
clone net-clone net
primitive db ocf:pacemaker:Stateful op monitor interval=2s role=Promoted op monitor interval=3s role=Unpromoted
clone db-clone db meta promotable=true
primitive web ocf:pacemaker:Dummy op monitor interval=1s
primitive flag ocf:pacemaker:attribute op monitor interval=1s
primitive cpu ocf:pacemaker:HealthCPU op monitor interval=10s
location connected web rule -inf: not_defined pingd or pingd number:lt 1
colocation together inf: web db-clone:Promoted
order first Mandatory: db-clone:promote web:start
END",
    );
    node.until("test -e /run/Dummy-web.state");
}

/// Failures, and when each resource was started.
fn state(node: &Machine) -> String {
    node.settle();
    node.run(
        "set -o pipefail; crm_mon -1 --exclude=all --include=failures,failcounts | sed /pacemakerd/d
         stat -c '%n %y' /run/*.state /run/ping-*",
    )
}

/// Deletes the agents ahead of dpkg, while monitors are paused: a monitor fails if its agent disappears between the
/// executor's lookup and `exec`. They then run without a file or link of that name, until the purge is complete.
const DELETE_AGENTS: &str = "crm_attribute -n maintenance-mode -v true; crm_resource --wait
    rm $(dpkg -L pacemaker-resource-agents | grep resource.d/pacemaker/)
    crm_attribute -n maintenance-mode -D; crm_resource --wait";

#[test]
#[ignore = "needs root and systemd"]
fn crmsh_pcs_and_paf_work_without_pacemaker() {
    let (lab, [node]) = setup::boot(["n1"]);
    setup::provide_package(&lab);
    node.run(&format!(
        "{PURGE_PACEMAKER}; {INSTALL_BOTH_PACKAGES} {UNPACKED}/crmsh.deb {UNPACKED}/resource-agents-paf.deb
         test -z \"$(dpkg -l corosync pacemaker pacemaker-cli-utils pacemaker-common | grep ^i)\"
         test -z \"$(dpkg --verify understudy understudy-compat)\"
         test -s /usr/share/doc/understudy/docs/README.md"
    ));
    node.write("/etc/corosync/corosync.conf", setup::encrypted_ring(&lab.machines()).to_string());
    node.run("understudy keygen; systemctl enable --now understudy");
    start_resources(&node);
    node.run(
        "install -o hacluster /dev/null /var/log/alerts
         crm configure alert log /usr/share/understudy/alerts/alert_file to /var/log/alerts
         crm resource restart flag",
    );
    node.until("grep 'Resource flag: start on n1: ok' /var/log/alerts");
    node.run("crm status; crm configure verify; pcs status resources; pcs config");
    node.exits(0, "crm configure show web", "ocf:pacemaker:Dummy");
    node.exits(0, "pcs resource describe ping", "host_list");
    for agent in ["ocf:heartbeat:pgsqlms", "ocf:pacemaker:remote", "stonith:fence_watchdog"] {
        node.exits(0, &format!("crm ra info {agent}"), "\nParameters");
    }

    let before = state(&node);
    node.run(&format!(
        "apt-get install {UNPACKED}/pacemaker-resource-agents.deb
         test ! -L /usr/lib/ocf/resource.d/pacemaker/ping; dpkg --verify understudy; {LET_MONITORS_RUN}
         {DELETE_AGENTS}; apt-get purge pacemaker-resource-agents
         test -L /usr/lib/ocf/resource.d/pacemaker/ping; {LET_MONITORS_RUN}"
    ));
    assert_eq!(state(&node), before);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_running_pacemaker_is_adopted_and_purged() {
    let (lab, nodes) = setup::boot(["n1"]);
    let [node] = &nodes;
    setup::configure_as_pacemaker(&nodes, &setup::encrypted_ring(&nodes));
    node.run("systemctl enable --now corosync pacemaker");
    setup::provide_package(&lab);
    start_resources(node);
    let before = state(node);
    node.run(&format!(
        r#"apt-mark auto corosync; {INSTALL_PACKAGE}
           test -z "$(apt-get -s autoremove | grep -E '^Remv (corosync|pacemaker)')"
           test -z "$(dpkg --verify pacemaker pacemaker-resource-agents pacemaker-common | grep -v /usr/share/)"
           test ! -e /usr/share/pacemaker/pacemaker-4.0.rng"#
    ));
    let replace = format!(
        "understudy maintenance on; {INSTALL_BOTH_PACKAGES}; understudy maintenance off
         test ! -e /usr/sbin/policy-rc.d; test -x /usr/lib/ocf/resource.d/pacemaker/SysInfo
         test -e /etc/init.d/pacemaker
         systemctl disable corosync pacemaker; test $(systemctl is-enabled understudy) != enabled
         systemctl enable corosync pacemaker; test $(systemctl is-enabled understudy) = enabled"
    );
    let purge = format!(
        "{DELETE_AGENTS}; {PURGE_PACEMAKER}; {LET_MONITORS_RUN}; crm configure verify; understudy check
         for unit in understudy corosync pacemaker; do test $(systemctl is-enabled $unit) = enabled; done"
    );
    for step in ["understudy adopt", "understudy release", "understudy adopt", &replace, &purge] {
        node.run(step);
        assert_eq!(state(node), before, "after {step}");
    }
    node.run(
        "dpkg --remove --force-depends understudy-compat
         test ! -e /etc/apt/preferences.d/understudy-compat; systemctl is-active corosync",
    );
}
