//! The dependencies between the workspace's crates. Before you add one, read "Roles" in `node-daemon/README.md`.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::Value;

/// Without the prefix `cluster-`. Any crate may also use [`SHARED`].
const ALLOWED: &str = "
    benches: cib-model incident ipc lab member cpg lrm policy-engine
    census: cib-model policy-engine
    client: cib-model census control incident infrastructure input ipc policy policy-engine quorum
    configuration: cib-model control files ipc mailbox cpg lrm quorum
    control: incident tenure cpg quorum
    controller: cib-model census fence-config incident mailbox tenure lrm policy-engine quorum
    cpg: corosync-conf
    drill: cib-model fence-config infrastructure policy fencing policy-engine
    fence-config: cib-model fencing policy-engine
    fencing: agent-process
    health: census cib-model incident infrastructure policy policy-engine quorum
    infrastructure: cib-model fence-config fencing policy-engine quorum
    input: cib-model corosync-conf incident infrastructure quorum
    lrm: agent-process
    mailbox: cib-model incident tenure lrm policy-engine quorum
    member: files cpg quorum
    messaging: agent-process configuration control files incident ipc mailbox services tenure transport cpg quorum
    node-daemon: cib-model configuration controller ipc mailbox messaging node operations postgresql subsystems tools transport understudy-policy cpg fencing lrm policy-engine quorum
    node: cib-model client configuration controller files incident infrastructure input ipc mailbox messaging operations policy subsystems transport fencing lrm
    operations: agent-process cib-model client configuration control drill fence-config files health incident infrastructure input ipc join policy cpg fencing lrm policy-engine quorum
    page: cib-model drill health incident infrastructure policy policy-engine
    policy-engine: cib-model
    policy: cib-model census incident infrastructure input policy-engine
    postgresql: files
    services: ipc cpg quorum
    subsystems: cib-model fence-config files incident ipc mailbox tenure fencing lrm policy-engine quorum
    tools: agent-process cib-model client configuration drill health incident infrastructure input ipc operations page policy understudy-policy cpg fencing lrm policy-engine quorum
    transport: mailbox
    understudy-policy: cib-model files infrastructure input page policy policy-engine
";
const SHARED: [&str; 2] = ["types", "cib-text"];

fn name(package: &Value) -> &str {
    package["name"].as_str().unwrap().trim_start_matches("cluster-")
}

#[test]
fn the_crates_have_exactly_the_allowed_dependencies() {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
        .current_dir(crate::pages::root())
        .output()
        .unwrap();
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut found = BTreeSet::new();
    for package in metadata["packages"].as_array().unwrap() {
        let all = package["dependencies"].as_array().unwrap().iter();
        let ours = all.filter(|it| it["path"].is_string() && it["kind"] != "dev").map(name);
        found.extend(ours.filter(|to| !SHARED.contains(to)).map(|to| (name(package), to)));
    }
    let lines = ALLOWED.lines().filter_map(|line| line.trim().split_once(": "));
    let allowed =
        BTreeSet::from_iter(lines.flat_map(|(from, all)| all.split(' ').map(move |to| (from, to))));
    assert_eq!(&found - &allowed, BTreeSet::new(), "not allowed");
    assert_eq!(&allowed - &found, BTreeSet::new(), "no longer needed");
}

/// Each package with its features, in a build of the whole workspace.
fn features(edges: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args([
            "tree",
            "--frozen",
            "--workspace",
            "--prefix=none",
            "--format={p} {f}",
            "--edges",
            edges,
        ])
        .current_dir(crate::pages::root())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout).unwrap();
    tree.lines().map(|line| line.trim_end_matches("(*)").trim().to_owned()).collect()
}

#[test]
fn the_tests_reuse_the_build_of_the_demo() {
    let mut rebuilt = &features("normal") - &features("normal,dev");
    // The daemon does not use it.
    rebuilt.retain(|package| !package.starts_with("tokio "));
    assert_eq!(rebuilt, BTreeSet::new(), "add the tests' features to benches/Cargo.toml");
}
