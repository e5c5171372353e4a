//! The packages on a minimal Debian that never had corosync or Pacemaker, and has only what they depend on.

use std::path::Path;
use std::process::Command;

use cluster_lab::services::{self, Service};
use cluster_lab::{Lab, Machine, Outcome};

use crate::setup::{self, BINARY};

const INSTALL: &str = "DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends";

/// The hosts can also install the `packages`.
fn hosts(suite: &str, folder: &str, packages: &str) -> (Lab, [Machine; 2]) {
    let lab = Lab::with_links(1);
    setup::build_package(env!("CARGO_MANIFEST_DIR"), BINARY, lab.folder());
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join(folder);
    let mut build = Command::new("sh");
    build.env("DOWNLOAD", packages);
    build.args(["-c", r#"exec "$0" "$1" "$2" "$3"/debian/*.deb"#]);
    build.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/systemd/minimal-debian.sh"));
    Outcome::of(build.arg(suite).arg(&root).arg(lab.folder())).unwrap();
    let hosts = ["n1", "n2"].map(|name| lab.add_installed(name, &root));
    hosts.iter().for_each(Machine::wait_for_boot);
    setup::run_on_all(
        &hosts,
        &format!("! dpkg -s dbus 2>/dev/null && {INSTALL} /share/debian/*.deb"),
    );
    (lab, hosts)
}

/// Runs a unit under the cluster, and cuts the power of both nodes.
fn a_unit_returns_after_a_power_cut(hosts: &[Machine; 2]) {
    let node = &hosts[0];
    for host in hosts {
        host.write("/etc/systemd/system/app.service", "[Service]\nExecStart=/bin/sleep infinity\n");
        host.run("systemctl daemon-reload; understudy check");
    }
    node.write(
        "/root/policy.toml",
        "[options]\nstonith-enabled = false\n\
         [resource.app]\nagent = 'systemd:app'\nmonitor = '5s'\nprefers = { n1 = 100 }\n",
    );
    node.until_online("n1 n2");
    node.run("understudy apply --yes --force /root/policy.toml; systemctl is-active app");
    hosts.iter().for_each(Machine::cut_power);
    hosts.iter().for_each(Machine::power_on);
    node.until_online("n1 n2");
    node.until("systemctl is-active app");
}

fn init_makes_a_cluster(suite: &str) {
    let (_lab, hosts) = hosts(suite, suite, "pcs");
    let [n1, n2] = &hosts;
    n1.run(&format!("understudy init --token-timeout 2s --name shop --address {}", n1.address()));
    n2.run(&format!("understudy join n1 {}", n1.run("understudy token --quiet").trim()));
    a_unit_returns_after_a_power_cut(&hosts);
}

fn pcs_makes_a_cluster(suite: &str) {
    let (_lab, hosts) = hosts(suite, suite, "pcs");
    let [n1, n2] = &hosts;
    setup::run_on_all(
        &hosts,
        &format!(
            "{INSTALL} pcs; systemctl enable --now pcsd; echo hacluster:only-a-test | chpasswd"
        ),
    );
    n1.until("pcs host auth n1 n2 -u hacluster -p only-a-test");
    n1.run("pcs cluster setup shop n1 n2 --start --wait");
    n1.exits(0, "pcs status", r"corosync: active/disabled\s+pacemaker: active/disabled");
    assert!(n1.sh("understudy status").stdout.contains("n2 does not start at boot"));
    // What Puppet does.
    setup::run_on_all(
        &hosts,
        &format!(
            "{INSTALL} corosync pacemaker; dpkg -s understudy-compat | grep 'ok installed'
             for unit in corosync pacemaker; do systemctl is-enabled $unit || systemctl enable $unit; done"
        ),
    );
    n1.exits(0, "pcs status", r"corosync: active/enabled\s+pacemaker: active/enabled");
    n2.run("test -s /var/log/corosync/corosync.log");
    a_unit_returns_after_a_power_cut(&hosts);
    n1.until("pcs pcsd status");
    n1.run("pcs cluster stop --all; ! systemctl is-active understudy understudy-messaging app");
}

#[test]
#[ignore = "needs root, systemd, mmdebstrap and a Debian mirror"]
fn debian_12() {
    init_makes_a_cluster("bookworm");
    pcs_makes_a_cluster("bookworm");
}

#[test]
#[ignore = "needs root, systemd, mmdebstrap and a Debian mirror"]
fn debian_13() {
    init_makes_a_cluster("trixie");
    pcs_makes_a_cluster("trixie");
}

/// `nfs-server` needs a kernel of its own, and is among the tests on virtual machines.
#[test]
#[ignore = "needs root, systemd, mmdebstrap and a Debian mirror"]
fn debians_services_run_once() {
    let all = [
        ("postgresql", "postgresql", "postgres"),
        ("mariadb", "mariadb-server", "mariadbd"),
        ("nginx", "nginx", "nginx"),
        ("haproxy", "haproxy", "haproxy"),
        ("cron", "cron", "cron"),
        ("redis-server", "redis-server", "redis-server"),
        ("uuidd", "uuid-runtime", "uuidd"),
    ]
    .map(|(unit, package, process)| Service { unit, package, process });
    let packages = format!(
        "procps {} postgresql-15 postgresql-common nginx-common",
        all.map(|it| it.package).join(" ")
    );
    let (lab, hosts) = hosts("bookworm", "services", &packages);
    let [n1, n2] = &hosts;
    setup::run_on_all(&hosts, &format!("{INSTALL} {packages}"));
    n1.run(&format!("understudy init --token-timeout 2s --name shop --address {}", n1.address()));
    n2.run(&format!("understudy join n1 {}", n1.run("understudy token --quiet").trim()));
    n1.run("crm_attribute --name load-threshold --update 9000%");
    let device = "[resource.fence]\nagent = 'stonith:fence_lab'\nparams.pcmk_host_list = 'n1 n2'";
    // The server's own package, and a client of the socket, try a start too.
    let reinstall = format!(
        "uuidd --time || true; {INSTALL} --reinstall postgresql-15 postgresql-common nginx-common"
    );
    services::check(&hosts, &all, device, &reinstall);
    assert_eq!(lab.fence_device().history(), []);
}
