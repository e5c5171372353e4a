//! `drill` on a healthy cluster, and with faults on single nodes.

use cluster_lab::cib::pairs;
use serde_json::{Value, json};

use crate::bed::{Bed, Cluster};

const PASSWORD: &str = "xyzzy-plugh";

/// A first line for each agent, with which a file on a node makes it fail there.
const FAULTS: [(&str, &str); 2] = [
    (
        "/usr/lib/ocf/resource.d/lab/Service",
        r#"[ "$1" != validate-all ] || { ! cat "/run/invalid" || { echo "$OCF_RESKEY_password" >&2; exit 5; }; exit 0; }"#,
    ),
    ("/usr/sbin/fence_lab", r#"[ ! -e "/run/locked" ] || { echo "login refused" >&2; exit 1; }"#),
];

fn drill(cluster: &Cluster, on: &str, options: &[&str]) -> (Option<i32>, String) {
    let mut command = cluster.machine(on).command("node-daemon");
    let done = command.arg("drill").args(options).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&done.stderr), "");
    (done.status.code(), String::from_utf8(done.stdout).unwrap())
}

#[test]
#[ignore = "needs root"]
fn a_drill_finds_faults_on_other_nodes_and_moves_nothing() {
    let parameters = format!(
        "<instance_attributes id='d-p'>{}</instance_attributes>",
        pairs("d", &[("password", PASSWORD)])
    );
    let locations = "<rsc_location id='l2' rsc='d' node='node2' score='20'/>\
        <rsc_location id='l3' rsc='d' node='node3' score='10'/>";
    let mut bed = Bed::three().token(3000);
    bed.resources = Some((Bed::service("d", &parameters, 60), locations.to_owned()));
    let cluster = bed.dark();
    for (file, line) in FAULTS {
        let text = cluster.run(&format!("cat {file}")).replacen('\n', &format!("\n{line}\n"), 1);
        cluster.nodes().iter().for_each(|node| node.write(file, &text));
    }
    let mut cluster = cluster.started_up();
    cluster.settled_with("d runs on node2", |status| status.places("d") == ["node2"]);
    cluster.mark();

    // The host's disks and files are not the test's, so only the failures are compared.
    let verdicts = |json: &str| {
        let report: Value = serde_json::from_str(json).unwrap();
        let failures = report["failures"].as_array().unwrap().iter();
        failures.map(|failure| failure["verdict"].clone()).collect::<Value>()
    };
    let (_, healthy) = drill(&cluster, "node1", &["--json"]);
    assert_eq!(verdicts(&healthy), json!(["ok", "ok", "ok"]), "{healthy}");
    assert_eq!(drill(&cluster, "node3", &["--last", "--json"]).1, healthy);

    let plant = |node, file| cluster.machine(node).write(format!("/run/{file}"), "");
    plant("node3", "invalid");
    let (status, text) = drill(&cluster, "node1", &[]);
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let expected = "if node2 dies d -> node3 WOULD FAIL node3: Service validate-all: <hidden>";
    assert!(words.contains(expected), "{text}");
    assert_eq!(status, Some(2));
    assert!(
        cluster.machine("node2").sh("node-daemon status --json").stdout.contains("drill-alarm")
    );
    let (_, skipped) = drill(&cluster, "node1", &["--json", "--skip", "d"]);
    assert_eq!(verdicts(&skipped), json!(["ok", "ok", "ok"]), "{skipped}");

    plant("node1", "locked");
    plant("node2", "locked");
    let (_, locked) = drill(&cluster, "node2", &["--json"]);
    assert_eq!(verdicts(&locked), json!(["at-risk", "would-fail", "cannot-fence"]), "{locked}");
    assert!(!locked.contains(PASSWORD), "{locked}");

    assert!(cluster.changes().is_empty() && cluster.orders().is_empty());
    cluster.finish();
}
