use std::path::Path;

use cluster_lab::differential::{INTENDED, generate};
use cluster_lab::scenario::Scenario;

fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).expect(path)
}

#[test]
fn the_manual_lists_the_intended_differences() {
    let page = read("../../docs/reference/differences.md");
    let section = page.split("\n## ").find(|text| text.starts_with("In the same history")).unwrap();
    let rows: Vec<&str> = section.lines().filter(|line| line.starts_with('|')).skip(2).collect();
    let listed = INTENDED.iter().map(|entry| format!("| {} | {} |", entry.name, entry.reason));
    assert_eq!(rows, listed.collect::<Vec<_>>());
}

#[test]
fn histories_depend_on_the_seed_alone_and_cover_the_unusual_clusters() {
    assert_eq!(generate(7, 15).to_string(), generate(7, 15).to_string());
    let all: String = (0..60).map(|seed| generate(seed, 15).to_string()).collect();
    let policies =
        ["stop", "freeze", "ignore", "demote", "suicide"].map(|name| format!("policy={name}"));
    let others = "two_node=1,remote\n,nameless,stonith-enabled=false,maintenance-mode=true, type=Vm,\nrename ,\ndelete ";
    for wanted in others.split(',').chain(policies.iter().map(String::as_str)) {
        assert!(all.contains(wanted), "{wanted}");
    }
}

#[test]
fn a_mistake_in_a_scenario_is_reported_with_its_line() {
    for (text, error) in [
        ("off node1", "line 1: a scenario starts with `cluster"),
        ("cluster 2", "line 1: no step follows"),
        ("\u{feff}cluster 2\r\n\r\noff node3\r\n", "line 3: unknown node `node3`"),
        ("cluster 1\nprimitive web Ap", "line 2: unknown mock agent `Ap`"),
        ("cluster 2\nheal; meta web stopped", "line 2: `stopped` is not NAME=VALUE"),
        ("cluster 2\nreboot node1", "line 2: `reboot node1`: unknown action"),
    ] {
        let found = text.parse::<Scenario>().unwrap_err().to_string();
        assert!(found.starts_with(error), "{found}");
    }
}
