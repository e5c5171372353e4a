//! The last line and the exit status of a command, when more happens than it has announced.

use cluster_lab::{Fault, Signal, TIMEOUT};

use super::shop;

#[test]
#[ignore = "needs root"]
fn unannounced_restarts_and_fencing_are_named() {
    let cluster = shop().settled();
    cluster.agents().inject("app.stop", Fault::Hold);
    let command = cluster.nodes()[0].spawn("command", "node-daemon resource stop app");
    cluster.wait("the stop begins", || cluster.agents().is_delayed("app.stop"));
    cluster.run("crm_resource -r ip -p colour -v red; crm_resource -r d --fail -N node2");
    cluster.wait("the command sees the failure", || command.log().contains("asyncmon of d"));
    cluster.agents().clear("app.stop");
    assert_eq!(command.wait(TIMEOUT), Some(0));
    assert!(
        command.log().ends_with("Not announced: d was restarted on node2.\n"),
        "{}",
        command.log()
    );

    cluster.agents().inject("d.stop", Fault::ExitOnce(1));
    cluster.fails("resource restart d", "was fenced");
    assert_eq!(cluster.fenced(), ["node2"]);
}

#[test]
#[ignore = "needs root"]
fn a_rollback_clears_failures_and_ends_a_trial() {
    let cluster = shop().without_self_healing().settled();
    let node = &cluster.nodes()[0];
    cluster.edit_policy("slow", r#"s/"20s"/"21s"/"#);
    cluster.edit_policy("red", r#"/^.resource.app.$/a params.colour = "red""#);
    node.run("node-daemon apply -y --no-agents /run/slow.toml");
    cluster.agents().inject("app.start", Fault::Exit(1));
    cluster.command("resource restart app", "failed");
    let failed = node.sh("node-daemon rollback previous -y --no-agents");
    assert!(failed.stderr.contains("app is not running"), "{}", failed.text());
    cluster.agents().clear("app.start");
    node.run("node-daemon rollback previous -y --no-agents");
    assert_eq!(cluster.agents().places("app"), ["node1"]);

    let trial = node.spawn("trial", "node-daemon apply -y --no-agents --try 1h /run/red.toml");
    cluster.wait("the trial begins", || trial.log().contains("Applied on trial"));
    trial.signal(Signal::INT);
    assert_eq!(trial.wait(TIMEOUT), Some(1));
    assert!(trial.log().contains("The trial goes on"), "{}", trial.log());
    assert!(node.sh("node-daemon status").stdout.contains("rollback --unfinished"));
    node.run("node-daemon rollback --unfinished");
    assert!(!cluster.configuration().contains("colour"));

    cluster.edit_policy("extra", r#"$a [resource.extra]\nagent = "ocf:lab:Service""#);
    node.spawn("second-trial", "node-daemon apply -y --no-agents --try 1h /run/extra.toml");
    cluster.settled_with("it runs", |status| status.places("extra").len() == 1);
    cluster.does("maintenance on extra");
    assert!(
        node.sh("node-daemon rollback --unfinished").stderr.contains("extra is in maintenance")
    );
    assert_eq!(cluster.agents().places("extra").len(), 1);
    node.run("node-daemon maintenance off extra");
    cluster.wait("the revert ends", || !cluster.configuration().contains("extra"));
    cluster.finish();
}

#[test]
#[ignore = "needs root"]
fn a_healed_resource_returns_to_its_preferred_node_only_by_a_cleanup() {
    let cluster = shop().settled();
    let node = &cluster.nodes()[0];
    cluster.agents().inject("app.start", Fault::Exit(1));
    node.run("crm_resource -r app --fail -N node1");
    node.until("(node-daemon status --json || true) | grep 'The next attempt'");
    cluster.agents().inject("app.start@node1", Fault::Exit(1));
    cluster.agents().clear("app.start");
    node.until("(node-daemon status --json || true) | grep 'Resource app has recorded failures'");
    cluster.settle();
    cluster.agents().clear("app.start@node1");
    assert_ne!(cluster.agents().places("app"), ["node1"]);
    node.run("node-daemon resource cleanup app");
    assert_eq!(cluster.agents().places("app"), ["node1"]);

    // The DC's own record is lost with it.
    let is_dc = node.run("crmadmin -D").contains("node1");
    let (dc, other) = if is_dc { ("node1", &cluster.nodes()[1]) } else { ("node2", node) };
    other.run(&format!("crm_attribute -N {dc} -l reboot -n terminate -v true"));
    cluster.wait("the DC is fenced", || cluster.fenced() == [dc]);
    other.until(&format!("node-daemon why {dc} | grep 'Cause: fencing of {dc} was requested'"));
}
