use cluster_lab::{Daemon, Fault, Signal, TIMEOUT, wait_until};

use super::shop;
use crate::bed::Cluster;

/// Returns while the command waits for the stop of `app`.
fn begin(cluster: &mut Cluster, line: &str) -> Daemon {
    cluster.mark();
    cluster.agents().inject("app.stop", Fault::Hold);
    let command = cluster.nodes()[0].spawn("command", line);
    wait_until("the stop begins", || cluster.agents().is_delayed("app.stop"));
    command
}

fn starts_again(cluster: &Cluster) {
    cluster.agents().clear("app.stop");
    cluster.wait("app starts again", || !cluster.did("app", "start").is_empty());
    cluster.settle();
}

#[test]
#[ignore = "needs root"]
fn no_signal_leaves_a_resource_silently_stopped() {
    let mut cluster = shop().settled();
    for (line, signal, text) in [
        ("node-daemon resource restart app", Signal::INT, "constraint was removed"),
        ("node-daemon resource restart shop", Signal::HUP, "constraint was removed"),
        ("node-daemon resource move shop node1", Signal::TERM, "constraint was removed"),
        ("crm_resource --restart -r app", Signal::INT, "is restored"),
    ] {
        let command = begin(&mut cluster, line);
        command.signal(signal);
        assert_eq!(command.wait(TIMEOUT), Some(1), "{line}");
        assert!(command.log().contains(text), "{}", command.log());
        assert!(!cluster.configuration().contains("cli-"));
        starts_again(&cluster);
    }

    cluster.mark();
    cluster.run("node-daemon resource restart app 2>&1 | true");
    assert_eq!(cluster.did("app", "start").len(), 1);

    begin(&mut cluster, "node-daemon resource restart app --timeout 20s").signal(Signal::KILL);
    starts_again(&cluster);
    assert!(cluster.nodes()[0].sh("node-daemon status").stdout.contains("resource clear app"));
    cluster.does("resource clear app");
    assert!(!cluster.configuration().contains("cli-"));

    // The restart of one instance leaves the constraint of another.
    cluster.mark();
    cluster.agents().inject("s.stop", Fault::Hold);
    let restarts = ["node1", "node2"].map(|node| {
        let command = cluster
            .machine(node)
            .spawn("restart", &format!("node-daemon resource restart s --node {node}"));
        cluster.wait("it is banned", || {
            cluster.configuration().contains(&format!("{node}.temporary"))
        });
        command
    });
    cluster.agents().clear("s.stop");
    for command in restarts {
        assert_eq!(command.wait(TIMEOUT), Some(0), "{}", command.log());
    }
    cluster.settled_with("both run", |status| {
        status.places("s").len() == 2 && status.promoted("s").len() == 1
    });
    assert_eq!(cluster.did("s", "start").len(), 2);

    let command = begin(&mut cluster, "node-daemon resource stop app");
    command.signal(Signal::INT);
    assert_eq!(command.wait(TIMEOUT), Some(1));
    assert!(command.log().contains("stays in effect"), "{}", command.log());
    // The stop in flight does not concern another resource.
    cluster.does("resource start s");
    cluster.agents().clear("app.stop");
    cluster.command("resource stop app", "reached");
    cluster.finish();
}
