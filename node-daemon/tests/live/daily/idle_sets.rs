//! A set that is inactive or overridden changes no command's decision.

use cib_model::Document;
use serde_json::Value;

use super::shop;
use crate::bed::Cluster;

const SEEDS: u64 = 6;

const COMMANDS: [&str; 14] = [
    "resource stop shop",
    "resource stop d",
    "resource start shop",
    "resource start app",
    "resource restart d",
    "resource move shop",
    "node standby node2",
    "node online node2",
    "maintenance on",
    "maintenance off",
    "maintenance on shop",
    "maintenance off shop",
    "maintenance on node2",
    "maintenance off node2",
];

/// The owner's id or section, the name, the default, and another value.
const SETTINGS: [[&str; 4]; 11] = [
    ["crm_config", "maintenance-mode", "false", "true"],
    ["crm_config", "stop-all-resources", "false", "true"],
    ["crm_config", "stonith-enabled", "true", "false"],
    ["2", "standby", "off", "on"],
    ["2", "maintenance", "false", "true"],
    ["shop", "target-role", "Started", "Stopped"],
    ["shop", "maintenance", "false", "true"],
    ["d", "target-role", "Started", "Stopped"],
    ["d", "is-managed", "true", "false"],
    ["app", "target-role", "Started", "Stopped"],
    ["app", "maintenance", "false", "true"],
];

/// Adds a set in front of the others, where a careless reader finds it first.
fn add(cib: &mut Document, [owner, name, value]: [&str; 3], score: i32, is_inactive: bool) {
    let id = format!("set-{owner}-{name}-{score}");
    let owner =
        cib.elements().find(|found| found.xml_id().unwrap_or(found.name()) == owner).unwrap();
    let kind = match owner.name() {
        "crm_config" => "cluster_property_set",
        "node" => "instance_attributes",
        _ => "meta_attributes",
    };
    let rule = format!(
        "<rule id='{id}-r' score='0'><date_expression id='{id}-d' operation='lt' end='2001-01-01'/></rule>"
    );
    let rule = if is_inactive { &rule } else { "" };
    let set = format!(
        "<{kind} id='{id}' score='{score}'>{rule}<nvpair id='{id}-p' name='{name}' value='{value}'/></{kind}>"
    );
    cib.copy_node_at(owner.id(), 0, Document::parse(&set).unwrap().root().as_node());
}

fn decisions(cluster: &Cluster, configuration: &Document) -> Vec<(&'static str, Value)> {
    let node = &cluster.nodes()[0];
    node.write("/run/sets.xml", configuration.to_xml());
    node.run("cibadmin --replace -o configuration -x /run/sets.xml && crm_resource --wait");
    cluster.settle();
    let json = |line: &str| {
        serde_json::from_str::<Value>(&node.sh(&format!("node-daemon {line} --json")).stdout)
            .unwrap()
    };
    let commands = COMMANDS.map(|line| {
        let answer = json(&format!("{line} --dry-run"));
        (
            line,
            serde_json::json!([
                answer["outcome"],
                answer["message"],
                answer["forecast"]["operations"]
            ]),
        )
    });
    let status = json("status");
    let codes =
        status["findings"].as_array().unwrap().iter().map(|finding| finding["code"].clone());
    // This one depends on the load of the test's host.
    commands
        .into_iter()
        .chain([("status", codes.filter(|code| code != "late-token").collect())])
        .collect()
}

#[test]
#[ignore = "needs root"]
fn inactive_and_overridden_sets_change_no_decision() {
    let cluster = shop().settled();
    let original = Document::parse(&cluster.configuration()).unwrap();
    for seed in 0..SEEDS {
        let mut random = fastrand::Rng::with_seed(seed);
        let (mut plain, mut cluttered) = (original.clone(), original.clone());
        for [owner, name, default, other] in SETTINGS {
            let [value, contrary] =
                if random.u8(..4) == 0 { [other, default] } else { [default, other] };
            if random.bool() {
                add(&mut plain, [owner, name, value], 0, false);
                add(&mut cluttered, [owner, name, value], 0, false);
                add(&mut cluttered, [owner, name, contrary], -1, false);
            }
            add(&mut cluttered, [owner, name, contrary], 9, true);
        }
        for (expected, found) in
            decisions(&cluster, &plain).iter().zip(decisions(&cluster, &cluttered))
        {
            assert_eq!(*expected, found, "seed {seed}");
        }
    }
}
