//! `roll`, with a command that fails once and a node that leaves while its command runs.

use std::fs;
use std::process::{Command, Stdio};

use crate::bed::{Bed, Cluster};

/// Logs each run, fails on its first one, and on node3 lasts until the test lets it go.
const SCRIPT: &str = r#"cd "$0"; echo "$UNDERSTUDY_NODE" >>ran; echo "secret output"
[ -e failed ] || { : >failed; exit 3; }
while [ "$UNDERSTUDY_NODE" = node3 ] && [ ! -e go ]; do sleep 0.1; done"#;

fn roll(cluster: &Cluster, node: &str, arguments: &[&str]) -> Command {
    let mut command = cluster.machine(node).command("node-daemon");
    command.arg("roll").args(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn expect(mut command: Command, status: i32, text: &str) {
    let output = command.output().unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(
        output.status.code() == Some(status) && printed.contains(text),
        "{}\n{printed}",
        output.status
    );
}

#[test]
#[ignore = "needs root, for namespaces; runs a real cluster"]
fn a_roll_stops_at_a_failure_and_is_resumed_from_another_node() {
    let cluster = Bed::three().token(3000).settled();
    let folder = cluster.folder().to_str().unwrap();
    let ran = || fs::read_to_string(cluster.folder().join("ran")).unwrap_or_default();
    let start = ["--node", "node2,node3", "--", "sh", "-c", SCRIPT, folder];
    cluster.run("crm_standby --node node3 --update off");
    cluster.wait("every node sees a healthy cluster", || {
        roll(&cluster, "node1", &["--dry-run", "--", "true"]).output().unwrap().status.success()
    });

    expect(roll(&cluster, "node1", &start), 1, "exited with status 3");
    let first = ran().trim().to_owned();
    assert!(!cluster.run("cibadmin -Q").contains("secret"));
    expect(roll(&cluster, "node1", &start), 1, "another roll is stopped");
    expect(roll(&cluster, "node1", &["--resume"]), 1, "exited with status 3");
    expect(roll(&cluster, "node1", &["--status"]), 1, &format!("{first}| secret output"));
    assert_eq!(ran().lines().count(), 1);
    cluster.wait("node2 has the same record", || {
        let record = |node: &str| cluster.machine(node).run("crm_attribute -q -n understudy-roll");
        record("node2") == record("node1")
    });

    let resumed = roll(&cluster, "node2", &["--resume", "--retry"]).spawn().unwrap();
    cluster.wait("the command runs on node3", || ran().lines().skip(1).any(|node| node == "node3"));
    assert_eq!(cluster.leave("node3"), Some(0));
    fs::write(cluster.folder().join("go"), "").unwrap();
    cluster.start("node3");
    let output = resumed.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");

    let second = if first == "node2" { "node3" } else { "node2" };
    assert_eq!(ran(), format!("{first}\n{first}\n{second}\n"));
    let cib = cluster.machine("node2").run("cibadmin -Q -o configuration");
    assert!(!cib.contains("understudy-roll") && !cib.contains(r#"value="on""#), "{cib}");
    assert!(cib.contains(r#"name="standby" value="off""#), "{cib}");
    expect(roll(&cluster, "node2", &["--status"]), 0, "Roll finished after 2 of 2 nodes");
    assert_eq!(cluster.fenced(), [""; 0]);
    cluster.finish();
}
