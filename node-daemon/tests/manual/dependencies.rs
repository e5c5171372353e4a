//! The dependencies between the workspace's crates. Before you add one, read "Crates" in `ARCHITECTURE.md`.

use std::collections::BTreeSet;
use std::process::Command;

/// The output of `cargo tree`, without repeated lines.
fn tree(arguments: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--frozen", "--prefix=none", "--format={p} {f}"])
        .args(arguments.split(' '))
        .current_dir(crate::pages::root())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout).unwrap();
    tree.lines().map(|line| line.trim_end_matches("(*)").trim().to_owned()).collect()
}

/// The names and versions of the packages that a user of this one builds, including itself.
fn built_for(package: &str) -> BTreeSet<(String, String)> {
    let lines = tree(&format!("--edges=no-dev --package {package}"));
    let words = lines.iter().map(|line| line.split(' ').map(str::to_owned));
    words.filter_map(|mut words| words.next().zip(words.next())).collect()
}

const LAYERS: &str = "cib-model policy-engine cpg quorum lrm fencing";
const NODE: &str = "cluster-admin cluster-configuration cluster-controller cluster-messages \
    cluster-node cluster-subsystems node-daemon";
const COMMANDS: &str = "clap cluster-cli cluster-postgresql cluster-tools understudy-policy";
const TLS: &str = "libloading rustls";

#[test]
fn no_crate_builds_what_it_must_not_know() {
    let rules: &[(&str, &[&str])] = &[
        ("cib-model", &[LAYERS, NODE, COMMANDS]),
        ("policy-engine", &["cpg quorum lrm fencing", NODE, COMMANDS]),
        ("cpg", &[LAYERS, NODE, COMMANDS, TLS]),
        ("quorum", &[LAYERS, NODE, COMMANDS]),
        ("lrm --all-features", &[LAYERS, NODE, COMMANDS]),
        ("lrm --no-default-features --features=driver", &[TLS, "aws-lc-sys zbus"]),
        ("fencing", &[LAYERS, NODE, COMMANDS]),
        ("cluster-member", &["cib-model lrm fencing", NODE, COMMANDS, TLS]),
        ("cluster-controller", &["agent-process cluster-ipc cpg mio", COMMANDS, TLS]),
        ("cluster-subsystems", &["cluster-client cluster-controller cluster-policy", COMMANDS]),
        ("cluster-postgresql", &[LAYERS, NODE, COMMANDS]),
        (
            "cluster-cli",
            &["cluster-controller cluster-postgresql cluster-subsystems cluster-tools"],
        ),
        ("cluster-policy", &["agent-process cluster-ipc cpg lrm aws-lc-sys", NODE, COMMANDS]),
        ("understudy-policy", &["agent-process cluster-ipc cpg lrm zbus", NODE]),
        ("understudy-policy --no-default-features", &["aws-lc-sys cluster-page"]),
        ("cluster-client", &["aws-lc-sys cpg lrm", NODE, COMMANDS, TLS]),
        ("cluster-node", &["cluster-member rayon rcgen tar", COMMANDS]),
        ("cluster-node --no-default-features", &["zbus", TLS]),
        ("node-daemon", &["cluster-lab cluster-member curve25519-dalek ring"]),
    ];
    for (package, forbidden) in rules {
        let own = package.split(' ').next().unwrap();
        let is_forbidden = |name: &String| {
            name != own && forbidden.iter().flat_map(|it| it.split(' ')).any(|it| it == name)
        };
        let names = built_for(package).into_iter().map(|(name, _)| name);
        assert_eq!(Vec::from_iter(names.filter(is_forbidden)), [""; 0], "under {package}");
    }
}

#[test]
fn a_program_builds_no_more_packages_than_the_manual_says() {
    let page = std::fs::read_to_string(crate::pages::root().join("docs/reference/performance.md"));
    let page = page.unwrap();
    for (row, package) in [
        ("`cluster-client`", "cluster-client"),
        ("`cluster-node`", "cluster-node"),
        ("`cluster-node` without default features", "cluster-node --no-default-features"),
    ] {
        let (_, rest) = page.split_once(&format!("\n| {row} | ")).expect(row);
        let stated: usize = rest.split(' ').next().unwrap().parse().unwrap();
        let count = built_for(package).len();
        assert!(count <= stated, "{package} needs {count} packages");
    }
}

#[test]
fn the_tests_reuse_the_build_of_the_demo() {
    let mut rebuilt = &tree("--workspace --edges=normal") - &tree("--workspace --edges=normal,dev");
    // The daemon does not use it.
    rebuilt.retain(|package| !package.starts_with("tokio "));
    assert_eq!(rebuilt, BTreeSet::new(), "add the tests' features to benches/Cargo.toml");
}
