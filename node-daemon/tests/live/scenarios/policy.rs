//! A policy file is applied to a running cluster.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};

use cluster_lab::Fault;

use crate::bed::{Bed, Cluster};

const NEW_SERVICE: &str = "\n[resource.e]\nagent = 'ocf:lab:Service'\nmonitor = '2s'\n";

/// `apply` on a node, with this text as the file.
fn apply(cluster: &Cluster, node: &str, policy: &str, options: &[&str]) -> Command {
    let file = cluster.folder().join("policy.toml");
    fs::write(&file, policy).unwrap();
    let mut command = cluster.machine(node).command(env!("CARGO_BIN_EXE_node-daemon"));
    command.arg("apply").arg(file).args(options);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Whether it succeeded, and all that it printed.
fn result(child: Child) -> (bool, String) {
    let output = child.wait_with_output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Starts a command, and waits for a line of its output.
fn started(mut command: Command, line: &str) -> Child {
    let mut child = command.spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.as_mut().unwrap()).lines();
    if !lines.any(|printed| printed.unwrap().contains(line)) {
        panic!("{}", result(child).1);
    }
    child
}

/// Without the last table, `[assume]`, whose promotion scores change in a failover.
fn export(cluster: &Cluster) -> String {
    let policy = cluster.run("node-daemon export -L");
    policy.split("\n[assume").next().unwrap().to_owned()
}

/// The policy with `d` preferring node3, and a new resource `e`.
fn changed(policy: &str) -> String {
    assert!(policy.contains("node = \"node2\""), "{policy}");
    policy.replace("node = \"node2\"", "node = \"node3\"") + NEW_SERVICE
}

fn break_new_service(cluster: &Cluster) {
    cluster.agents().inject("e.start", Fault::Exit(1));
}

#[test]
#[ignore = "needs root, for namespaces; real time"]
fn a_policy_is_applied_once_and_not_over_a_concurrent_change() {
    let mut cluster = Bed::three().settled();
    let policy = changed(&export(&cluster));

    let mut asking = started(apply(&cluster, "node1", &policy, &[]), "move d from node2 to node3");
    cluster.run("crm_standby -N node1 -v on");
    asking.stdin.take().unwrap().write_all(b"yes\n").unwrap();
    let (is_ok, text) = result(asking);
    assert!(!is_ok && text.contains("has changed since the plan was made"), "{text}");
    assert!(!export(&cluster).contains("[resource.e]"));
    cluster.settle();

    let (is_ok, text) = result(apply(&cluster, "node1", &policy, &["--yes"]).spawn().unwrap());
    assert!(is_ok && text.contains("standby=on of node1"), "{text}");
    assert_eq!(
        cluster.did("d", "start").iter().map(|event| &event.node).collect::<Vec<_>>(),
        ["node3"]
    );
    assert_eq!(cluster.did("e", "start").len(), 1);
    assert_eq!(cluster.run("crm_standby -N node1 -G -q").trim(), "on");

    cluster.settle();
    cluster.mark();
    let before = cluster.run("cibadmin -Q");
    let (is_ok, text) = result(apply(&cluster, "node1", &policy, &[]).spawn().unwrap());
    assert!(is_ok && text.starts_with("No changes\n"), "{text}");
    assert_eq!(cluster.run("cibadmin -Q"), before);
    assert!(cluster.changes().is_empty());
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; real time"]
fn a_trial_is_reverted_if_a_resource_does_not_start_and_kept_otherwise() {
    let cluster = Bed::three().settled();
    let original = export(&cluster);
    break_new_service(&cluster);
    let trial = |policy: &str| {
        result(apply(&cluster, "node1", policy, &["--yes", "--try", "10s"]).spawn().unwrap())
    };

    let (is_ok, text) = trial(&changed(&original));
    assert!(!is_ok && text.contains("the change was reverted: start of e failed on"), "{text}");
    assert!(text.contains("everything that ran before is running again"), "{text}");
    assert!(!cluster.run("cibadmin -Q -o status").contains("fail-count"));
    assert!(
        cluster
            .run("! node-daemon rollback previous --yes 2>&1")
            .contains("did not pass its trial")
    );
    assert_eq!(export(&cluster), original);
    assert_eq!(cluster.place(), "node2");

    let (is_ok, text) = trial(&changed(&original).replace("resource.e", "resource.f"));
    assert!(is_ok, "{text}");
    assert!(export(&cluster).contains("[resource.f]"));
    assert!(!cluster.run("cibadmin -Q -o crm_config").contains("trial"));
    assert_eq!(cluster.place(), "node3");
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; real time"]
fn a_trial_is_reverted_after_its_client_and_the_dc_have_died() {
    let cluster = Bed::three().settled();
    let (original, dc) = (export(&cluster), cluster.settle());

    let command = apply(&cluster, &dc, &changed(&original), &["--yes", "--try", "10m"]);
    let client = started(command, "Applied on trial");
    cluster.kill(&dc);
    assert!(!result(client).0, "the client dies with its node");

    let survivor = cluster.other_than(&[&dc]);
    cluster.wait("the survivors have the change", || export(&cluster).contains("[resource.e]"));
    let (is_ok, text) = result(apply(&cluster, &survivor, &original, &["--yes"]).spawn().unwrap());
    assert!(!is_ok && text.contains("still on trial"), "{text}");

    cluster.agents().inject("e.monitor", Fault::Exit(7));
    cluster.wait("the change is reverted", || export(&cluster) == original);
    assert!(cluster.run("cibadmin -Q -o status").contains("outcome=\"reverted\""));
    assert_ne!(cluster.settle(), dc);
    cluster.finish();
}
