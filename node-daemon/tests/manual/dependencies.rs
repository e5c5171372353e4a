//! The dependencies between the workspace's crates. Before you add one, read "Crates" in `ARCHITECTURE.md`.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::Value;

/// Without the prefix `cluster-`. Any crate may also use [`SHARED`].
const ALLOWED: &str = "
    admin: agent-process cib-model client configuration cpg fencing infrastructure ipc lrm policy policy-engine quorum
    benches: cib-model client cpg fencing incident ipc lab lrm member node policy policy-engine quorum
    client: cib-model incident infrastructure ipc policy policy-engine quorum
    configuration: cib-model cpg ipc lrm messages quorum
    controller: cib-model incident infrastructure lrm messages policy-engine quorum tenure
    fencing: agent-process
    infrastructure: cib-model fencing policy-engine quorum
    ipc: cpg incident quorum tenure
    lrm: agent-process
    member: cpg quorum
    messages: cib-model incident lrm policy-engine quorum tenure
    node-daemon: admin cib-model configuration controller cpg ipc lrm messages node policy-engine quorum subsystems tools understudy-policy
    node: admin cib-model client configuration controller cpg fencing incident infrastructure ipc lrm messages policy quorum subsystems
    page: cib-model incident infrastructure policy policy-engine
    policy-engine: cib-model
    policy: cib-model fencing incident infrastructure policy-engine quorum
    subsystems: agent-process cib-model configuration cpg fencing incident infrastructure ipc lrm messages policy-engine quorum tenure
    tools: admin agent-process cib-model client configuration cpg fencing incident infrastructure ipc lrm page policy policy-engine quorum understudy-policy
    understudy-policy: cib-model infrastructure page policy policy-engine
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
