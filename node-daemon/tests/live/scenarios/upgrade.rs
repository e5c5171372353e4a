//! A rolling upgrade from the last release, and back.

use std::path::{Path, PathBuf};

use crate::bed::{Bed, Cluster};

const CURRENT: &str = env!("CARGO_BIN_EXE_node-daemon");
const NODES: [&str; 3] = ["node1", "node2", "node3"];

fn previous() -> PathBuf {
    let binary =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join("../previous-release/debug/node-daemon");
    binary.canonicalize().expect("needs the last release: run .ci/previous-release")
}

fn cluster_of(binary: &Path) -> Cluster {
    let cluster = Bed::three().dark();
    for name in NODES {
        cluster.install(name, binary);
    }
    cluster.started_up()
}

/// Restarts a node's daemon with another binary. `meanwhile` runs while the node is out of the cluster.
fn replace(cluster: &Cluster, name: &str, binary: &Path, meanwhile: impl FnOnce()) {
    let node = cluster.node(name);
    let before = node.run("node-daemon --version").unwrap();
    assert_eq!(cluster.leave(name), Some(0), "{name}");
    meanwhile();
    cluster.install(name, binary);
    assert_ne!(node.run("node-daemon --version").unwrap(), before);
    node.launch().unwrap();
    cluster.settled_with("all nodes and resources are back", |status| {
        status.online.len() == 3
            && status.places("d") == ["node2"]
            && status.places("s").len() == 3
            && status.promoted("s").len() == 1
    });
}

fn expect_gate(cluster: &Cluster, name: &str, state: &str) {
    let directory = cluster.folder().join(name).join("state");
    cluster.wait(&format!("the start gate is {state}"), || {
        let listing =
            cluster.node(name).run(&format!("node-daemon claims --state {}", directory.display()));
        listing.is_ok_and(|text| text.starts_with(&format!("Start gate: {state}")))
    });
}

#[test]
#[ignore = "needs root, for namespaces, and .ci/previous-release; minutes of real time"]
fn resources_move_and_changes_replicate_during_an_upgrade_and_a_downgrade() {
    let old = previous();
    let cluster = cluster_of(&old);
    let mut written = Vec::new();
    for (direction, binary) in [("up", Path::new(CURRENT)), ("down", &old)] {
        for name in NODES {
            let other = cluster.other_than(&[name]);
            replace(&cluster, name, binary, || {
                cluster.wait("the other nodes run everything", || {
                    cluster.status_at(&other).is_some_and(|status| {
                        !status.online.contains(name)
                            && status.places("d").len() == 1
                            && status.promoted("s").len() == 1
                    })
                });
            });
            let option = format!("{direction}-{name}");
            cluster.node(name).run(&format!("crm_attribute -n {option} -v written")).unwrap();
            written.push(option);
            for option in &written {
                cluster.until_read(option, "written");
            }
            if (direction, name) == ("up", "node1") {
                cluster.wait("why names the nodes that keep no record", || {
                    super::why::why(&cluster, name, "d").matches("runs an older release").count()
                        == 2
                });
            }
            match (direction, name) {
                ("up", "node3") => expect_gate(&cluster, name, "on"),
                ("up", _) => expect_gate(&cluster, name, "off"),
                ("down", "node3") => {}
                _ => expect_gate(&cluster, "node3", "off"),
            }
        }
    }
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces, and .ci/previous-release; minutes of real time"]
fn in_maintenance_mode_an_upgrade_and_a_downgrade_restart_no_resource() {
    let old = previous();
    let mut cluster = cluster_of(&old);
    cluster.settled_with("d is where it prefers to be", |status| status.places("d") == ["node2"]);
    cluster.mark();
    for binary in [Path::new(CURRENT), &old] {
        cluster.run("crm_attribute -n maintenance-mode -v true");
        cluster.settled_with("unmanaged", |status| status.unmanaged.contains("d"));
        for name in NODES.into_iter().rev() {
            replace(&cluster, name, binary, || ());
        }
        cluster.run("crm_attribute -n maintenance-mode -D");
        cluster.settled_with("managed", |status| status.unmanaged.is_empty());
    }
    let mut changes = cluster.changes();
    changes.retain(|event| event.resource == "d");
    assert_eq!((changes, cluster.fenced()), (vec![], vec![]));
    cluster.finish();
}
