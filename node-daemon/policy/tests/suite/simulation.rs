//! The simulation API.

use std::time::Duration;

use cib_model::DateTime;
use cluster_policy::{Cause, Edit, Event, Prediction, Simulation, Topic, Verdict};

pub const BASE: &str = "nodes = ['a', 'b', 'c']
    resource.power = { agent = 'stonith:fence_apc', params = { pcmk_host_list = 'a b c', password = 'hunter2' }, prefers.c = 9 }
    resource.web.agent = 'systemd:web'
    resource.web.monitor = '10s'
    resource.web.prefers = { b = 50, a = 10 }
";

/// On a Sunday at noon.
pub fn cluster(lines: &str) -> Simulation {
    Simulation::parse(format!("{BASE}{lines}")).unwrap().at(DateTime::from_epoch(1_789_905_600, 0))
}

/// A CIB without a history of `power`, so that a transition has its parameters.
pub fn unprobed(cluster: &Simulation) -> cib_model::Document {
    let xml = cluster.settle().unwrap().then().cib().to_xml();
    cib_model::Document::parse(
        &xml.replace("<lrm_resource id=\"power\"", "<lrm_resource id=\"old\""),
    )
    .unwrap()
}

pub fn changes(prediction: &Prediction) -> Vec<String> {
    prediction.changes().iter().map(ToString::to_string).collect()
}

#[test]
fn debug_output_has_no_passwords() {
    let (cluster, policy) = (cluster(""), cluster_policy::Policy::parse(BASE.as_bytes()).unwrap());
    let cib = &unprobed(&cluster);
    let scheduled = policy_engine::plan(cib, cluster.now(), &Default::default());
    assert!(scheduled.transition.to_xml().contains("hunter2"));
    let plan = cluster.plan(&policy).unwrap();
    let values: [&dyn std::fmt::Debug; 6] =
        [&policy, cib, &cib.root(), &cluster.settings(), &scheduled, &plan];
    for text in values.map(|value| format!("{value:?}")) {
        assert!(!text.contains("hunter2"), "{text}");
    }
}

#[test]
fn a_report_supplies_the_votes_that_a_cib_lacks() {
    let pair = Simulation::parse(BASE.replace(", 'c'", "")).unwrap();
    let report = tempfile::tempdir().unwrap();
    let [cib, votes] = ["cib.xml", "corosync.conf"].map(|name| report.path().join(name));
    std::fs::write(&cib, pair.settle().unwrap().then().cib().to_xml()).unwrap();
    let alone = Simulation::open(&cib).unwrap().fail_node("b").unwrap();
    assert_eq!(
        Vec::from_iter(alone.conditions().map(|condition| condition.topic())),
        [Topic::Quorum]
    );
    assert_eq!(
        alone.then().edit([Edit::meta("web", "priority", "1")]).unwrap().verdict(),
        Verdict::Conditional
    );
    for (two_node, verdict) in [(1, Verdict::Survives), (0, Verdict::Fails(Cause::NoQuorum))] {
        std::fs::write(&votes, format!("quorum {{\nexpected_votes: 1\ntwo_node: {two_node}\n}}\n"))
            .unwrap();
        for cluster in [Simulation::open(&report), pair.clone().with_corosync_conf(&votes)] {
            assert_eq!(cluster.unwrap().fail_node("b").unwrap().verdict(), verdict);
        }
    }
}

#[test]
fn fencing_levels_count() {
    let broken = cluster("fencing-level = [{ target = 'b', index = 1, devices = ['powre'] }]");
    let failure = broken.fail_node("b").unwrap();
    assert_eq!(failure.verdict(), Verdict::Fails(Cause::NotFenced));
    assert!(failure.reason("web").unwrap().contains("level 1 needs powre"));
    assert_eq!(
        changes(&broken.with_perfect_fencing().fail_node("b").unwrap()),
        ["move web from b to a"]
    );
}

#[test]
fn a_split_without_fencing_or_quorum_is_unsafe() {
    let split = cluster("options = { fencing-enabled = false, no-quorum-policy = 'ignore' }")
        .split(["b"])
        .unwrap();
    assert_eq!(
        (split.verdict(), split.nodes_of("web")),
        (Verdict::Fails(Cause::Unsafe), vec!["a", "b"])
    );
}

#[test]
fn edits_build_on_each_other() {
    let mut cluster = cluster("");
    for (edit, wanted) in [
        (Edit::standby("b"), "move web from b to a"),
        (Edit::ban("web", "a"), "move web from a to c"),
        (Edit::unstandby("b"), "move web from c to b"),
        (Edit::disable("web"), "stop web on b"),
        (Edit::enable("web"), "start web on b"),
    ] {
        let prediction = cluster.edit([edit]).unwrap();
        assert_eq!(changes(&prediction), [wanted]);
        cluster = prediction.then();
    }
}

#[test]
fn the_clock_passes_through_rules_and_expires_failures() {
    let hours = |count: u64| Duration::from_secs(3600 * count);
    let window = "location = [{ resource = 'web', score = -inf, rule = { all = ['#uname == b', { date = { start = 2026-09-21, end = 2026-09-22 } }] } }]";
    assert_eq!(
        changes(&cluster(window).advance(hours(72)).unwrap()),
        ["move web from b to a", "move web from a to b"]
    );
    let failure = Event::ResourceFails { resource: "web".into(), node: "b".into() };
    let failed = cluster("resource.web.meta = { migration-threshold = 1, failure-timeout = '2h' }")
        .inject(&[failure])
        .unwrap()
        .then();
    assert_eq!(failed.advance(hours(1)).unwrap().nodes_of("web"), ["a"]);
    assert_eq!(failed.advance(hours(3)).unwrap().nodes_of("web"), ["b"]);
}

#[test]
fn a_wrong_name_or_input_is_an_error() {
    let cluster = cluster("");
    assert!(
        cluster.fail_node("d").is_err()
            && cluster.fail_node("a").unwrap().then().fail_node("a").is_err()
    );
    assert!(cluster.split(["d"]).is_err() && cluster.split(["a", "b", "c"]).is_err());
    assert!(cluster.advance(Duration::MAX).is_err());
    for edit in [
        Edit::disable("wbe"),
        Edit::option("maintenance-mod", "true"),
        Edit::meta("web", "target-rol", "Stopped"),
        Edit::meta("web", "target-role", "Stoped"),
        Edit::standby("d"),
        Edit::ban("web", "d"),
        Edit::ban("wbe", "a"),
    ] {
        assert!(cluster.edit([edit.clone()]).is_err(), "{edit:?}");
    }
    let invalid = cluster.cib().to_xml().replace("<resources>", "<resources><primitiv/>");
    for text in ["", "<html/>", "nodes = 3", &invalid] {
        assert!(Simulation::parse(text).is_err(), "{text}");
    }
    assert!(!format!("{cluster:?}{:?}", cluster.settle()).contains("hunter2"));
}

#[test]
fn one_replica_is_no_loss_but_a_pinned_resource_and_its_dependents_are() {
    let mount = |node, others| {
        format!(
            "resource.mount-{node} = {{ agent = 'ocf:heartbeat:Filesystem', avoids = {others} }}\n"
        )
    };
    let (on_a, on_b) = (mount("a", "['b', 'c']"), mount("b", "['a', 'c']"));
    let beside =
        |node| format!("resource.log-{node} = {{ agent = 'lsb:log', with = 'mount-{node}' }}\n");
    let address = "resource.ip = { agent = 'ocf:heartbeat:IPaddr2', avoids = ['a', 'c'] }";
    for (lines, lost) in [
        ("resource.queue.bundle = { image = 'queue', replicas = 3 }", &[][..]),
        (
            "resource.all = { clone = 'one', meta = { globally-unique = true, clone-node-max = 1 } }\nresource.one.agent = 'ocf:heartbeat:Dummy'",
            &[],
        ),
        (&on_b, &["mount-b"]),
        (&format!("{on_a}{on_b}{}{}", beside("a"), beside("b")), &["log-b", "mount-b"]),
        (&format!("{on_a}{on_b}resource.web.with = 'mount-b'"), &["mount-b", "web"]),
        (&format!("{on_b}resource.web.after = 'mount-b'"), &["mount-b", "web"]),
        (address, &["ip"]),
        (&address.replace("IPaddr2", "aws-vpc-move-ip"), &["ip"]),
    ] {
        let failure = cluster(lines).fail_node("b").unwrap();
        assert_eq!(failure.lost(), lost, "{lines}");
        assert_eq!(failure.verdict() == Verdict::Survives, lost.is_empty(), "{lines}: {failure}");
    }
    let banned = cluster("").edit([Edit::ban("web", "a"), Edit::ban("web", "c")]).unwrap().then();
    assert_eq!(banned.fail_node("b").unwrap().lost(), ["web"]);
}

#[test]
fn a_failed_remote_node_stays_down() {
    let remote = "resource.r = { agent = 'ocf:pacemaker:remote', params.reconnect_interval = 60, monitor = 30 }";
    let cluster =
        Simulation::parse(BASE.replace("a b c", "a b c r").replace("b = 50", "r = 50") + remote)
            .unwrap();
    let later = cluster.fail_node("r").unwrap().then().advance(Duration::from_secs(1000)).unwrap();
    assert_eq!(
        (later.verdict(), later.nodes_of("web")),
        (Verdict::Survives, vec!["a"]),
        "{later:?}"
    );
}

#[test]
fn a_policy_in_maintenance_does_not_survive_by_running_nothing() {
    assert_eq!(
        cluster("options.maintenance-mode = true").fail_node("b").unwrap().verdict(),
        Verdict::Conditional
    );
}

#[test]
fn an_assumed_ticket_does_not_block_the_removal_of_its_constraint() {
    let assumed = "assume.tickets = ['site']\n";
    let before = cluster(&format!("{assumed}ticket = [{{ resource = 'web', ticket = 'site' }}]"));
    let plan = before
        .plan(&cluster_policy::Policy::parse(format!("{BASE}{assumed}").as_bytes()).unwrap())
        .unwrap();
    assert!(plan.verification.notes.concat().contains("remove it from [assume]"));
}
