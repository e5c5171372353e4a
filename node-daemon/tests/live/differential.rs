//! The scenarios in `benches/lab/scenarios` and a few random histories, compared with the installed Pacemaker.

use cluster_lab::differential::{compare, generate};
use cluster_lab::scenario::Scenario;

const BINARY: &str = env!("CARGO_BIN_EXE_node-daemon");
const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../benches/lab/scenarios");
const STEPS: usize = 15;
const PACEMAKER_REPLAYS: usize = 2;

pub fn read(name: &str) -> Scenario {
    std::fs::read_to_string(format!("{FOLDER}/{name}.scenario")).unwrap().parse().unwrap()
}

/// Every step must be compared, so a listed difference must not end the history.
fn agrees(scenario: &Scenario) {
    let result = compare(scenario, BINARY.as_ref(), PACEMAKER_REPLAYS);
    let is_complete = result.difference.is_none() && !result.ended_early;
    assert!(is_complete && result.errors.is_empty(), "{result}");
}

macro_rules! tests {
    ($($name:ident: $check:expr,)*) => {$(
        #[test]
        #[ignore = "needs root and Pacemaker"]
        fn $name() {
            $check
        }
    )*};
}

tests! {
    agent_change: agrees(&read("agent-change")),
    agent_change_remote: agrees(&read("agent-change-remote")),
    cleanup: agrees(&read("cleanup")),
    crm_resource: agrees(&read("crm-resource")),
    failover: agrees(&read("failover")),
    fenced_before_quorum: agrees(&read("fenced-before-quorum")),
    maintenance_after_migration: agrees(&read("maintenance-after-migration")),
    promotion: agrees(&read("promotion")),
    slow_start: agrees(&read("slow-start")),
    unique_to_anonymous: agrees(&read("unique-to-anonymous")),
    seed_13: agrees(&generate(13, STEPS)),
    seed_14: agrees(&generate(14, STEPS)),
    seed_18: agrees(&generate(18, STEPS)),
}
