//! Earlier configurations are restored, and agents are looked up, on a running cluster.

use cluster_lab::Fault;
use serde_json::Value;

use crate::bed::{Bed, Cluster};

/// Returns a function that makes the `apply` command for today's configuration plus some text.
fn applier(cluster: &Cluster) -> impl Fn(&str) -> String + use<> {
    let (base, file) = (cluster.run("node-daemon export"), cluster.folder().join("policy.toml"));
    move |more| {
        std::fs::write(&file, format!("{base}\n{more}")).unwrap();
        format!("node-daemon apply --yes {}", file.display())
    }
}

#[test]
#[ignore = "needs root, for namespaces; real time"]
fn a_change_is_rolled_back_from_another_node_and_an_interrupted_one_is_undone() {
    let cluster = Bed::three().settled();
    let (apply, [first, second]) =
        (applier(&cluster), ["node1", "node2"].map(|it| cluster.machine(it)));
    first.run(&apply("[resource.e]\nagent = 'ocf:lab:Service'"));
    first.run(&(apply("") + " && crm_attribute -n db_REPL_INFO -v node3"));

    let list: Value = serde_json::from_str(&second.run("node-daemon rollback --json")).unwrap();
    for (index, kind) in ["removed", "added"].into_iter().enumerate() {
        let it = &list["revisions"][index];
        let found = [&it["user"], &it["client"], &it["node"], &it["changes"][0]["kind"]];
        assert_eq!(found, ["root", "apply", "node1", kind], "{list}");
    }
    assert!(second.run("node-daemon rollback previous --dry-run").contains("start e"));
    let text = second.run("node-daemon rollback");
    assert!(text.lines().nth(1).unwrap().ends_with("node1  - resource.e"), "{text}");
    second.run("node-daemon rollback previous --yes");
    assert_eq!(cluster.did("e", "start").len(), 2);
    assert_eq!(first.run("crm_attribute -n db_REPL_INFO -q").trim(), "node3");

    let interrupt = || {
        cluster.agents().inject("e.stop", Fault::Hold);
        let pid = second.run("node-daemon rollback previous --yes >/dev/null 2>&1 & echo $!");
        cluster.wait("the stop of e", || cluster.agents().is_delayed("e.stop"));
        second.run(&format!("kill -KILL {pid}"));
        cluster.agents().clear("e.stop");
        cluster.settle();
    };
    interrupt();
    assert!(first.run("node-daemon rollback --unfinished").contains("e can start again"));
    cluster.settle();
    assert_eq!(cluster.did("e", "start").len(), 3);

    interrupt();
    let status: Value =
        serde_json::from_str(&first.sh("node-daemon status --json").stdout).unwrap();
    let mut findings = status["findings"].as_array().unwrap().iter();
    let fix = &findings.find(|it| it["code"] == "apply-unfinished").unwrap()["fix"];
    assert!(fix["advice"].as_str().unwrap().ends_with("on node2"), "{fix}");
    second.run(fix["command"].as_str().unwrap());
    let configuration = first.run("cibadmin -Q -o configuration");
    assert!(!configuration.contains("understudy-stage") && !configuration.contains(r#"id="e""#));
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; real time"]
fn a_missing_agent_is_refused_before_anything_changes() {
    let cluster = Bed::three().settled();
    for agent in ["ocf:lab:Srevice", "systemd:ngnix", "lsb:ngnix", "stonith:fence_lba"] {
        let apply = applier(&cluster)(&format!("[resource.e]\nagent = '{agent}'"));
        let text = cluster.run(&format!("! {apply}"));
        assert!(text.contains("error[missing-agent] e: e would start on node"), "{text}");
    }
    assert!(cluster.changes().is_empty());
    let apply = applier(&cluster)("[resource.e]\nagent = 'stonith:fence_lab'");
    let text = cluster.machine("node1").sh(&apply).text();
    assert!(
        text.contains("Applied") && !text.contains("missing-agent") && !text.contains("whether"),
        "{text}"
    );
    cluster.finish();
}
