//! What a user of one package has to build.

use std::process::Command;

const TLS_AND_DBUS: [&str; 3] = ["ring", "rustls", "zbus"];
/// The drivers of `lrm`, `fencing` and `quorum` need `mio`.
const DAEMON: &str = "agent-process cluster-client cluster-configuration cluster-control cluster-controller \
    cluster-ipc cluster-mailbox cluster-messaging cluster-operations cluster-subsystems cluster-tools cpg mio \
    node-daemon";

fn assert_lacks(package: &str, unwanted: impl IntoIterator<Item = &'static str>) {
    let arguments = format!("tree --frozen --edges no-dev --prefix none --package {package}");
    let output = Command::new(env!("CARGO")).args(arguments.split(' ')).output().unwrap();
    let tree = String::from_utf8(output.stdout).unwrap();
    let has = |name: &&str| tree.lines().any(|line| line.split(' ').next() == Some(name));
    assert!(has(&"cib-model"), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(Vec::from_iter(unwanted.into_iter().filter(has)), [""; 0], "under {package}");
}

#[test]
fn the_policy_packages_build_no_daemon_tls_or_dbus() {
    for package in ["understudy-policy", "cluster-policy --no-default-features"] {
        assert_lacks(package, DAEMON.split(' ').chain(TLS_AND_DBUS));
    }
    assert_lacks("cluster-policy", TLS_AND_DBUS);
    assert_lacks("understudy-policy --no-default-features", ["cluster-page"]);
}
