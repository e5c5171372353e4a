//! What a user of one package has to build.

use std::process::Command;

const TLS: [&str; 2] = ["ring", "rustls"];
const DAEMON_AND_DBUS: &str = "agent-process cluster-admin cluster-configuration cluster-controller \
    cluster-ipc cluster-messages cluster-subsystems cluster-cli cluster-tools cpg node-daemon zbus";

fn assert_lacks(package: &str, unwanted: impl IntoIterator<Item = &'static str>) {
    let arguments = format!("tree --frozen --edges no-dev --prefix none --package {package}");
    let output = Command::new(env!("CARGO")).args(arguments.split(' ')).output().unwrap();
    let tree = String::from_utf8(output.stdout).unwrap();
    let has = |name: &&str| tree.lines().any(|line| line.split(' ').next() == Some(name));
    assert!(has(&"cib-model"), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(Vec::from_iter(unwanted.into_iter().filter(has)), [""; 0], "under {package}");
}

#[test]
fn the_policy_packages_build_no_daemon_or_dbus_and_tls_only_for_the_web_ui() {
    assert_lacks("understudy-policy", DAEMON_AND_DBUS.split(' '));
    for package in ["understudy-policy --no-default-features", "cluster-policy"] {
        assert_lacks(package, DAEMON_AND_DBUS.split(' ').chain(TLS).chain(["cluster-page"]));
    }
}

#[test]
fn an_embedded_node_builds_no_command_and_no_reader_of_reports() {
    assert_lacks(
        "cluster-node",
        ["cluster-cli", "cluster-tools", "understudy-policy", "clap", "rayon", "rcgen", "tar"],
    );
}
