use cluster_lab::{Fault, Stack, cib};

use super::shop;
use crate::bed::Bed;

#[test]
#[ignore = "needs root"]
fn start_stop_and_cleanup_reach_their_goal_or_report_why_not() {
    let cluster = shop().without_self_healing().settled();
    cluster.refuses("resource stop shpo", "did you mean shop?");
    cluster.refuses("resource stop node1", "is a node");
    cluster.refuses("resource stop s:0", "is part of s");
    cluster.refuses("node standby shop", "is a resource");
    cluster.refuses("maintenance on nod1", "did you mean node1?");
    assert!(cluster.nodes()[0].sh("node-daemon cleanup d").stderr.contains("'resource cleanup'"));

    assert_eq!(
        cluster.does_once("resource stop shop"),
        ["stop app node1", "stop d node2", "stop ip node2"]
    );
    cluster.refuses("resource start d", "part of shop, which is stopped");
    cluster.refuses("resource start app", "shop");
    cluster.refuses("resource restart d", "not running");
    assert_eq!(cluster.does_once("resource start shop").len(), 3);
    cluster.does("resource stop ip");
    cluster.refuses("resource start d", "ip");

    cluster.agents().inject("app.start", Fault::Exit(1));
    cluster.fails("resource start shop", "start of app on node2 failed");
    cluster.refuses("resource start app", "fail");
    cluster.fails("resource cleanup app", "start of app on node1 failed");
    cluster.agents().clear("app.start");
    assert_eq!(cluster.does_once("resource cleanup app --node node2"), ["start app node2"]);
    assert_eq!(cluster.does("resource cleanup"), ["stop app node2", "start app node1"]);

    assert_eq!(cluster.does("resource stop s").len(), 3);
    let (_, calls) = cluster.command("resource start s", "reached");
    assert!(calls.last().unwrap().starts_with("promote s"), "{calls:?}");
    cluster.finish();
}

#[test]
#[ignore = "needs root"]
fn move_and_restart_leave_no_constraint() {
    let cluster = shop().settled();
    let original = cluster.configuration();
    assert!(cluster.does_once("resource move d node1").contains(&"start ip node1".to_owned()));
    assert_eq!(
        cluster.does("resource restart d"),
        ["stop app node1", "stop d node1", "start d node1", "start app node1"]
    );
    assert_eq!(cluster.does("resource restart shop").len(), 6);
    assert_eq!(cluster.agents().places("d"), ["node1"], "although it prefers node2");

    cluster.refuses("resource move app node2", "app-home");
    assert_eq!(
        cluster.does_once("resource move app node2 --pin"),
        ["stop app node1", "start app node2"]
    );
    assert_eq!(cluster.does_once("resource clear app"), ["stop app node2", "start app node1"]);
    cluster.does("resource move app --pin");
    assert_eq!(cluster.does("resource move app node1").len(), 2);
    cluster.run("crm_resource --ban -r shop -N node2");
    cluster.refuses("resource move shop node2", "cli-ban-shop-on-node2");
    cluster.refuses("resource move shop", "for this move bans it from node1");
    cluster.does("resource clear d --node node2");

    let old = cluster.status().unwrap().promoted("s")[0].to_owned();
    let new = cluster.other_than(&[&old]);
    assert_eq!(
        cluster.does("resource move s"),
        [format!("demote s {old}"), format!("promote s {new}")]
    );
    assert_eq!(
        cluster.does(&format!("resource restart s --node {old}")),
        [format!("stop s {old}"), format!("start s {old}")]
    );
    cluster.run(&format!("crm_resource --restart -r s-clone --node {old}"));
    assert_eq!(cluster.did("s", "start").len(), 2);
    assert_eq!(cluster.command("resource restart s", "reached").1.len(), 6);
    assert!(cluster.does("resource restart F").is_empty());

    cluster.agents().inject("ip.start@node2", Fault::Exit(1));
    cluster.fails("resource move shop node2", "start of ip on node2 failed");
    assert_eq!(cluster.agents().places("d"), ["node1"]);
    assert_eq!(cluster.configuration(), original);
    cluster.finish();
}

#[test]
#[ignore = "needs root"]
fn a_switchover_respects_scores_that_the_agent_does_not_change() {
    let mut bed = shop();
    let resources = &mut bed.resources.as_mut().unwrap().0;
    *resources += "<clone id='db-clone'><meta_attributes id='db-meta'><nvpair id='db-p' name='promotable' value='true'/>\
        </meta_attributes><primitive id='db' class='ocf' provider='lab' type='App'/></clone>";
    let cluster = bed.settled();
    cluster.run("crm_attribute -N node1 -n master-db -v 1000; crm_attribute -N node2 -n master-db --update=-1000");
    cluster.settled_with("db is promoted", |status| status.promoted("db") == ["node1"]);
    cluster.refuses("resource move db node2 --pin", "would not be promoted on node2");
    cluster.run("crm_attribute -N node2 -n master-db -v 5");
    assert_eq!(
        cluster.command("resource move db node2", "pinned").1,
        ["demote db node1", "promote db node2"]
    );
    assert_eq!(cluster.does("resource clear db"), ["demote db node2", "promote db node1"]);
    cluster.finish();
}

#[test]
#[ignore = "needs root and .ci/previous-release"]
fn the_commands_work_with_nodes_of_the_previous_release() {
    let mut bed = shop();
    bed.setup.stack = Stack::Understudy(cluster_lab::Release::previous().daemon());
    let cluster = bed.settled();
    let run = |line: &str| {
        cluster.run(&format!("{} {line} --timeout 2m", env!("CARGO_BIN_EXE_node-daemon")))
    };
    for line in ["maintenance on", "resource cleanup d --refresh", "maintenance off"] {
        run(line);
    }
    run("resource restart d");
    assert_eq!(cluster.did("d", "start").len(), 1);
    for line in ["node standby node2", "node online node2", "resource move shop node2"] {
        run(line);
    }
    assert_eq!(cluster.did("d", "start").len(), 3);
    super::node::reboot_alone(&cluster);
    assert!(run("node confirm-down node2 --yes").contains("  start d on node1\n"));
    assert_eq!(cluster.agents().places("d"), ["node1"]);
}

#[test]
#[ignore = "needs root"]
fn acls_decide_what_a_user_may_change() {
    let mut bed = shop();
    bed.options.push(("enable-acl", "true"));
    let cluster = bed.settled();
    cluster.create(
        "configuration",
        "<acls><acl_role id='operator'><acl_permission id='all' kind='read' xpath='/cib'/>\
         <acl_permission id='own' kind='write' reference='app'/>\
         <acl_permission id='hidden' kind='deny' reference='s-clone'/></acl_role>\
         <acl_target id='nobody'><role id='operator'/></acl_target></acls>",
    );
    let run = |line| {
        cluster.nodes()[0].sh(&format!(
            "setpriv --reuid nobody --regid haclient --clear-groups node-daemon {line}"
        ))
    };
    for line in
        ["resource stop d", "resource restart d", "node standby node2", "node fence node2 --yes"]
    {
        let outcome = run(line);
        assert!(outcome.stderr.contains("permission denied"), "{line}: {}", outcome.text());
    }
    cluster.nodes()[0].run("attrd_updater -n colour -U blue");
    let update = |arguments| {
        cluster.nodes()[0].sh(&format!(
            "setpriv --reuid nobody --regid haclient --clear-groups attrd_updater {arguments}"
        ))
    };
    for arguments in ["-n colour -U red", "-n colour -D", "-n shape -U round"] {
        assert_eq!(update(arguments).status, Some(4), "{arguments}");
    }
    assert!(update("-n colour -Q").unwrap().contains("blue"));
    cluster.run(r#"cibadmin -M -c -X '<acl_role id="operator"><acl_permission id="attributes" kind="write" xpath="//transient_attributes[@id=&apos;1&apos;]"/>
        <acl_permission id="secret" kind="deny" xpath="//nvpair[@name=&apos;colour&apos;]"/></acl_role>'"#);
    for (arguments, status) in [
        ("-n shape -U round", 0),
        ("-n shape -U square", 0),
        ("-N node2 -n shape -U round", 4),
        ("-P col -U red", 4),
    ] {
        assert_eq!(update(arguments).status, Some(status), "{arguments}");
    }
    assert_eq!(cluster.changes(), []);
    run("maintenance on app").unwrap();
    run("maintenance off app").unwrap();
    cluster.agents().inject("app.stop", Fault::Slow(std::time::Duration::from_secs(4)));
    run("resource stop app").unwrap();
    assert_eq!(cluster.did("app", "stop").len(), 1);
    cluster.run("crm_attribute -n enable-acl -v false");
    update("-n colour -U red").unwrap();
    run("resource cleanup").unwrap();
}

/// Mocks stand in for the container and its address, and another host runs the container's remote daemon.
#[test]
#[ignore = "needs root"]
fn a_bundle_is_started_moved_and_restarted() {
    let cluster = shop().settled();
    for node in cluster.nodes() {
        node.run("cd /usr/lib/ocf/resource.d; mkdir -p heartbeat; for agent in podman IPaddr2; do cp --remove-destination lab/App heartbeat/$agent; done");
    }
    let inside = cluster.add_node();
    cluster.stack().start_remote(&inside, "");
    let meta = cib::set(
        "meta_attributes",
        "box",
        &[("target-role", "Stopped"), ("resource-stickiness", "100")],
    );
    let (address, service) = (inside.address(), Bed::service("r", "", 60));
    cluster.create(
        "resources",
        &format!("<bundle id='box'>{meta}<podman image='mock'/><network ip-range-start='{address}'/>{service}</bundle>"),
    );
    let run = |line: &str| cluster.command(line, "reached").1;
    cluster.refuses("resource start r", "part of box");
    assert_eq!(run("resource start box").len(), 3);
    let old = cluster.agents().places("box-podman-0").remove(0);
    let new = cluster.other_than(&[&old]);
    assert!(run(&format!("resource move r {new}")).contains(&format!("start box-podman-0 {new}")));
    assert!(run("resource move box").contains(&format!("start box-podman-0 {old}")));
    assert_eq!(run(&format!("resource restart r --node {old}")).len(), 6);
    assert_eq!(cluster.agents().places("box-podman-0"), [old]);
    assert!(run("maintenance on box").is_empty() && run("maintenance off box").is_empty());
    assert_eq!(run("resource stop box").len(), 3);
}
