//! Boots machines, and installs and configures a stack on them.

use std::path::Path;
use std::process::Command;

use cluster_lab::{CorosyncConf, Lab, Machine, Outcome, UNPACKED, cib};
pub use cluster_lab::{recipe::boot, run_on_all};

pub const BINARY: &str = env!("CARGO_BIN_EXE_node-daemon");
pub const FENCE_DEVICE: &str =
    r#"primitive fence stonith:fence_lab params pcmk_host_list="n1 n2 n3""#;
pub const PURGE_PACEMAKER: &str = "apt-get purge corosync pacemaker pacemaker-cli-utils pacemaker-common pacemaker-resource-agents";
pub const INSTALL_PACKAGE: &str = "apt-get install /share/debian/understudy_*.deb";
pub const INSTALL_BOTH_PACKAGES: &str = "apt-get install /share/debian/understudy*.deb";

pub fn install_binary(machines: &[Machine]) {
    run_on_all(machines, &format!("'{BINARY}' install"));
}

/// Adds the files of a downloaded package, without running its scripts.
pub fn unpack(machines: &[Machine], package: &str) {
    let archive = format!("dpkg --fsys-tarfile {UNPACKED}/{package}.deb");
    run_on_all(machines, &format!("{archive} | tar -xC / --keep-directory-symlink"));
}

/// Builds a package in `target/debian`, with the scripts of the `node-daemon` folder at `source`.
pub fn build_package(source: &str, binary: &str, target: &Path) {
    let mut build = Command::new(format!("{source}/debian/package"));
    build.env("CARGO_TARGET_DIR", target).env("DPKG_DEB_COMPRESSOR_TYPE", "none");
    Outcome::of(build.arg(binary)).unwrap();
}

/// Builds the package in `/share/debian`, and lets the machines' apt work unattended and without a mirror.
pub fn provide_package(lab: &Lab) {
    build_package(env!("CARGO_MANIFEST_DIR"), BINARY, lab.folder());
    run_on_all(
        &lab.machines(),
        "rm -rf /etc/apt/sources.list* /etc/apt/apt.conf.d/* /var/lib/man-db/auto-update /usr/sbin/policy-rc.d
         echo 'APT::Get::Assume-Yes true;' >/etc/apt/apt.conf.d/unattended",
    );
}

pub fn encrypted_ring(nodes: &[Machine]) -> CorosyncConf {
    CorosyncConf::of(nodes)
        .set("totem.token", 3000)
        .set("totem.crypto_cipher", "aes256")
        .set("totem.crypto_hash", "sha256")
}

/// Writes `corosync.conf`, the keys, and a CIB that has the defaults of `init` and no resources.
pub fn configure(machines: &[Machine], file: &CorosyncConf) {
    configure_with(machines, file, crate::init_defaults::add_to);
}

/// The same with Pacemaker's defaults, which an adopted cluster keeps.
pub fn configure_as_pacemaker(machines: &[Machine], file: &CorosyncConf) {
    configure_with(machines, file, |cib| cib);
}

fn configure_with(machines: &[Machine], file: &CorosyncConf, edit: fn(String) -> String) {
    // Pacemaker would wait 20 s for a DC at each start, and throttle itself by the host's load.
    let options = [("dc-deadtime", "5s"), ("load-threshold", "9000%")];
    let cib = edit(cib::document(&cib::pairs("cib-bootstrap-options", &options), "", "", ""));
    for machine in machines {
        machine.write("/etc/corosync/corosync.conf", file.to_string());
        machine.write("/var/lib/pacemaker/cib/cib.xml", &cib);
        machine.run(
            "[ -e /share/key ] || head -c 256 /dev/urandom >/share/key
             install -m 400 /share/key /etc/corosync/authkey
             install -D -m 640 -g haclient /share/key /etc/pacemaker/authkey
             cd /var/lib/pacemaker/cib; chmod 600 cib.xml; chown hacluster: cib.xml",
        );
    }
}

/// Adds configuration in crmsh's syntax, and waits for its effects.
#[track_caller]
pub fn load(node: &Machine, configuration: &str) {
    let lines: Vec<&str> = configuration.lines().map(str::trim).collect();
    node.write("/root/update.crm", lines.join("\n"));
    node.run("crm --force configure load update /root/update.crm");
    node.settle();
}

/// Three Understudy nodes without resources.
pub fn cluster() -> (Lab, [Machine; 3]) {
    cluster_of(BINARY)
}

pub fn cluster_of(binary: &str) -> (Lab, [Machine; 3]) {
    let (lab, nodes) = boot(["n1", "n2", "n3"]);
    configure(&nodes, &encrypted_ring(&nodes));
    run_on_all(&nodes, &format!("'{binary}' install"));
    run_on_all(&nodes, "systemctl enable --now understudy");
    nodes[0].until_online("n1 n2 n3");
    (lab, nodes)
}

/// Gives the nodes that start from now on a watchdog that resets nothing. It is `/dev/zero`, which the machine's own
/// view of sysfs lists as a watchdog, and whose ioctls `strace` answers.
pub fn simulate_watchdogs(machines: &[Machine]) {
    const DROP_IN: &str = "[Service]
ExecStartPre=sh -c 'cd /sys/dev; mount -t tmpfs devices char; mkdir char/1:5; cd char/1:5; ln -s watchdog subsystem; echo inactive >state'
ExecStart=
ExecStart=strace -D -f --seccomp-bpf -qq -o /dev/null -e trace=ioctl -P /dev/zero -e inject=ioctl:retval=0 /usr/sbin/node-daemon run
";
    run_on_all(machines, "mkdir -p /etc/systemd/system/understudy.service.d");
    for machine in machines {
        machine.write("/etc/systemd/system/understudy.service.d/watchdog.conf", DROP_IN);
    }
    run_on_all(machines, "systemctl daemon-reload");
}
