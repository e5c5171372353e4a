//! `export` on the recorded directories of `cluster-failover`.

use std::fs::{self, File};
use std::path::PathBuf;
use std::time::SystemTime;

use crate::stored::{RELEASES, Stored};

const FREEZE: &str = "[options]\nno-quorum-policy = \"freeze\"\n\n";

fn each_release() -> impl Iterator<Item = Stored> {
    // Those that had `cluster-failover`.
    RELEASES[1..5].iter().map(|release| {
        println!("release {release}");
        Stored::unpack(release, "failover")
    })
}

/// The policy of the `document()` that the node had when its directory was copied.
fn held(stored: &Stored, name: &str) -> String {
    fs::write(stored.path("held.xml"), without_status(&stored.text(&format!("{name}.xml"))))
        .unwrap();
    stored.run(0, "export --show-secrets held.xml").0
}

fn without_status(cib: &str) -> String {
    format!("{}</cib>", cib.split("<status").next().unwrap())
}

fn export(stored: &Stored, name: &str) -> (String, String) {
    stored.run(0, &format!("export --show-secrets {name}"))
}

fn warnings(errors: &str) -> Vec<&str> {
    errors.lines().filter_map(|line| line.strip_prefix("warning: ")).collect()
}

#[test]
fn the_export_is_the_configuration_that_the_release_held() {
    for stored in each_release() {
        for (name, port, ids, active) in [
            ("refused", 8002, "node1=10 node2=20 node3=30", "node1, node2, node3"),
            ("compacted-unfenced", 8002, "node1=10 node2=20 node3=30", "node1, node2, node3"),
            ("compacted", 8004, "node1=10 node2=20", "node1, node2"),
        ] {
            let (policy, errors) = export(&stored, name);
            assert_eq!(policy, FREEZE.to_owned() + &held(&stored, name), "{name}");
            assert!(policy.contains(&format!("port = {port}")), "{policy}");
            assert!(errors.contains(&format!("node ids: {ids}\n")), "{errors}");
            let [warning] = warnings(&errors)[..] else { panic!("{errors}") };
            assert!(warning.contains(&format!("fencing of {active};")), "{errors}");
            assert_eq!(export(&stored, &format!("{name}/log")).0, policy);
        }
    }
}

#[test]
fn a_node_that_is_behind_has_the_lower_position() {
    let position = |errors: String| {
        let (_, rest) = errors.split_once("ends at term ").unwrap();
        let (term, entry) = rest.split_once(';').unwrap().0.split_once(", entry ").unwrap();
        [term, entry].map(|number| number.parse::<u64>().unwrap())
    };
    for stored in each_release() {
        assert!(position(export(&stored, "refused").1) < position(export(&stored, "compacted").1));
    }
}

#[test]
fn a_change_that_may_not_be_committed_is_named() {
    for stored in each_release() {
        let (policy, errors) = export(&stored, "uncommitted");
        assert_eq!(
            policy,
            FREEZE.to_owned() + &held(&stored, "uncommitted").replace("8004", "8005")
        );
        assert!(warnings(&errors)[0].contains("includes 1 change(s)"), "{errors}");
    }
}

#[test]
fn options_keep_their_effect_and_a_clean_shutdown_is_known() {
    for stored in each_release().skip(1) {
        let (policy, errors) = export(&stored, "shut-down");
        assert_eq!(policy, held(&stored, "shut-down").replace("\"ignore\"", "\"freeze\""));
        let [active, watchdog] = warnings(&errors)[..] else { panic!("{errors}") };
        assert!(active.contains("fencing of node1;"), "{errors}");
        assert!(watchdog.starts_with("stonith-watchdog-timeout is 20s"), "{errors}");
    }
}

#[test]
fn the_directory_is_not_changed() {
    let stored = Stored::unpack("0.5.0", "failover");
    let content = || {
        let files = fs::read_dir(stored.path("refused")).unwrap().map(|file| file.unwrap().path());
        let describe = |path: PathBuf| -> (PathBuf, Vec<u8>, SystemTime) {
            (path.clone(), fs::read(&path).unwrap(), path.metadata().unwrap().modified().unwrap())
        };
        std::collections::BTreeSet::from_iter(files.map(describe))
    };
    for _ in ["with a lock file", "without one"] {
        let before = content();
        export(&stored, "refused");
        assert!(content() == before);
        _ = fs::remove_file(stored.path("refused/lock"));
    }
}

#[test]
fn a_directory_that_could_give_a_wrong_policy_is_refused_with_the_cause() {
    let stored = Stored::unpack("0.5.0", "failover");
    let refuses = |stored: &Stored, path: &str, cause: &str| {
        let (policy, errors) = stored.run(1, &format!("export {path}"));
        assert!(policy.is_empty() && errors.contains(cause), "{errors}");
    };
    let lock = File::open(stored.path("refused/lock")).unwrap();
    lock.lock().unwrap();
    refuses(&stored, "refused", "a daemon is running");
    // A child of another test may have inherited the descriptor.
    lock.unlock().unwrap();

    let (path, log) = (stored.path("refused/log"), fs::read(stored.path("refused/log")).unwrap());
    let end = log.iter().rposition(|byte| *byte != 0).unwrap();
    for at in [20, 100, end / 2] {
        let mut flipped = log.clone();
        flipped[at] ^= 1;
        fs::write(&path, flipped).unwrap();
        refuses(&stored, "refused", "the log is damaged");
    }
    for length in [10, 24, end / 2] {
        fs::write(&path, &log[..length]).unwrap();
        refuses(&stored, "refused", "the log is damaged");
    }
    fs::write(&path, &log[..end - 1]).unwrap();
    let (policy, errors) = export(&stored, "refused");
    assert_eq!(policy, FREEZE.to_owned() + &held(&stored, "refused"));
    assert!(errors.contains("ends in an incomplete"), "{errors}");

    fs::write(stored.path("compacted/corrupt"), "it contradicts the leader's").unwrap();
    refuses(&stored, "compacted", "it contradicts the leader's");
    let other = Stored::unpack("0.5.0", "member");
    refuses(&other, "node", "not of cluster-failover");
    refuses(&other, "backup", "not of cluster-failover");
}

#[test]
fn a_report_with_a_file_named_log_is_still_a_report() {
    let stored = Stored::unpack("0.5.0", "node");
    fs::write(stored.path("cib/log"), "text").unwrap();
    assert_eq!(stored.run(0, "export cib").0, stored.run(0, "export cib/cib.xml").0);
}
