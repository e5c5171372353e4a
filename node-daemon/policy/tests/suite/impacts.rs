//! The result of a scenario for each service.

use cib_model::{DateTime, Document};
use cluster_policy::Impact::{Down, Interrupted, Untouched};
use cluster_policy::{
    Affected, Cause, Context, Event, Policy, Prediction, Simulation, Verdict, verify,
};
use policy_engine::expect::{Expectation, Failures};
use policy_engine::survey::{Depth, Survey};

use crate::simulation::{BASE, cluster};

const PINNED: &str = "resource.backup = { agent = 'systemd:backup', avoids = ['a', 'c'] }\n";
const AFTER_WEB: &str = "resource.vm = { agent = 'systemd:vm', after = 'web', prefers.c = 9 }\n";
const CLONE: &str = "resource.dns.agent = 'systemd:dns'\nresource.all.clone = 'dns'\n";

fn result<'p>(prediction: &'p Prediction, id: &str) -> &'p Affected {
    let found = prediction.affected().iter().find(|service| service.resource == id);
    found.unwrap_or_else(|| panic!("{id} is not among {:#?}", prediction.affected()))
}

fn findings(lines: &str) -> Vec<String> {
    let policy = Policy::parse(format!("{BASE}{lines}").as_bytes()).unwrap();
    let verification = verify(&policy, &Context::at(DateTime::from_epoch(0, 0))).unwrap();
    verification.findings.iter().map(|finding| format!("{finding:?}")).collect()
}

#[test]
fn each_service_has_one_result_with_its_reason() {
    let cluster = cluster(&[PINNED, AFTER_WEB, CLONE].concat());
    let failure = cluster.fail_node("b").unwrap();
    let impacts = ["web", "vm", "backup", "dns"].map(|id| failure.impact(id).unwrap());
    assert_eq!(impacts, [Interrupted, Interrupted, Down, Untouched]);
    assert_eq!(result(&failure, "web").reason, "web is lost with b, and starts on a.");
    assert!(result(&failure, "vm").collateral && !result(&failure, "web").collateral);
    assert!(result(&failure, "dns").reduced_redundancy);
    assert!(result(&failure, "backup").reason.contains("allow only b"));
    assert_eq!(cluster.fail_node("a").unwrap().impact("web"), Some(Untouched));
}

#[test]
fn a_survey_gives_the_same_results() {
    let cluster = cluster(&[PINNED, AFTER_WEB, CLONE].concat());
    let surveyor = cluster.survey(&Survey { nodes: Depth::Single, ..Survey::default() }).unwrap();
    assert_eq!(surveyor.services(), ["backup", "dns", "vm", "web"]);
    for scenario in surveyor.scenarios() {
        let alone = cluster.fail_nodes(scenario.nodes()).unwrap();
        assert_eq!(surveyor.run(scenario).1.affected, alone.affected());
    }
}

#[test]
fn a_loss_counts_until_it_is_accepted() {
    let failure = cluster(PINNED).fail_node("b").unwrap();
    assert_eq!(failure.verdict(), Verdict::Fails(Cause::Placement));
    assert!(failure.lost() == ["backup"] && failure.pinned().eq(["backup"]));

    let stored = "suppress = [{ code = 'service-down', subject = 'backup', reason = 'local' }]";
    let unstored = cluster(PINNED).suppress("service-down", "backup").unwrap();
    for accepting in [cluster(&[PINNED, stored].concat()), unstored] {
        let failure = accepting.fail_node("b").unwrap();
        assert_eq!((failure.verdict(), failure.impact("backup")), (Verdict::Survives, Some(Down)));
        assert!(result(&failure, "backup").accepted);
    }
    let mistake = cluster(PINNED).suppress("service-down", "bakup").unwrap_err();
    assert!(mistake.to_string().contains("backup"), "{mistake}");
}

#[test]
fn what_is_down_already_hides_no_verdict() {
    let cluster = cluster(
        "resource.first = { agent = 'systemd:first', meta.target-role = 'Stopped' }
        resource.second.agent = 'systemd:second'
        resource.both.group = ['first', 'second']",
    );
    let surveyor = cluster.survey(&Survey { nodes: Depth::Single, ..Survey::default() }).unwrap();
    assert_eq!(surveyor.idle().len(), 1);
    assert!(surveyor.scenarios().iter().all(|it| surveyor.run(it).0.is_harmless()));
}

#[test]
fn an_expectation_can_demand_that_a_service_is_untouched() {
    let one = || Failures::Nodes(1);
    let expectations = [
        Expectation::untouched("all", one()),
        Expectation::untouched("web", one()),
        Expectation::untouched_by_others("web", one()),
        Expectation::untouched_by_others("vm", one()),
    ];
    let checked = cluster(&[AFTER_WEB, CLONE].concat()).check(&expectations).unwrap();
    assert_eq!(Vec::from_iter(checked.iter().map(|it| it.holds())), [true, false, true, false]);
}

#[test]
fn a_fence_device_that_has_failed_everywhere_fences_nothing() {
    let fails = |node: &str| Event::OperationFails {
        resource: "power".into(),
        action: "start".into(),
        node: node.into(),
        exit_code: 1,
    };
    let monitored = Simulation::parse(BASE.replace("prefers.c = 9", "prefers.c = 9, monitor = 60"));
    let dies = Event::ResourceFails { resource: "power".into(), node: "c".into() };
    let broken =
        monitored.unwrap().inject(&[dies, fails("a"), fails("b"), fails("c")]).unwrap().then();
    for cluster in [Simulation::from_cib(Document::clone(broken.cib())).unwrap(), broken] {
        let failure = cluster.fail_node("b").unwrap();
        assert_eq!(failure.verdict(), Verdict::Fails(Cause::NotFenced));
        assert!(result(&failure, "web").reason.contains("the start of power on"));
    }
}

#[test]
fn a_missing_fact_can_be_stated() {
    let unlisted = Simulation::parse(BASE.replace("pcmk_host_list = 'a b c', ", "")).unwrap();
    assert_eq!(unlisted.fail_node("b").unwrap().verdict(), Verdict::Conditional);
    let failure = unlisted.suppress("unconfirmed", "power").unwrap().fail_node("b").unwrap();
    assert_eq!(failure.verdict(), Verdict::Survives);
    assert!(failure.assumptions().any(|it| it.to_string().contains("power")));
}

#[test]
fn disk_fencing_leaves_an_address_on_both_sides() {
    let text = "nodes = ['a', 'b']
        assume.two-node = true
        resource.disk = { agent = 'stonith:fence_scsi', params.pcmk_host_list = 'a b', meta.provides = 'unfencing' }
        resource.ip = { agent = 'ocf:heartbeat:IPaddr2', params.ip = '192.0.2.1', prefers.b = 9 }
        resource.fs = { agent = 'ocf:heartbeat:Filesystem', prefers.b = 9 }";
    let pair = Simulation::parse(text).unwrap();
    for side in ["a", "b"] {
        let split = pair.split([side]).unwrap();
        assert_eq!(split.verdict(), Verdict::Fails(Cause::Unsafe));
        assert!(result(&split, "ip").reason.contains("ip is active twice"));
        assert_eq!(split.impact("fs"), Some(Interrupted));
    }
    assert_eq!(pair.fail_node("b").unwrap().verdict(), Verdict::Survives);

    let favoured = text
        .replace("params.pcmk_host_list", "params.pcmk_delay_base = 'b:5s', params.pcmk_host_list");
    assert_eq!(Simulation::parse(favoured).unwrap().split(["a"]).unwrap().impact("ip"), Some(Down));
}

#[test]
fn disk_fencing_leaves_all_running_that_needs_no_shared_disk() {
    let pair = "nodes = ['a', 'b']
        assume.two-node = true
        resource.disk = { agent = 'stonith:AGENT', params.pcmk_host_list = 'a b', meta.provides = 'unfencing' }
        resource.it.agent = ";
    for (agent, lines, is_twice) in [
        ("fence_wrapper", "'systemd:it'", true),
        ("fence_scsi", "'ocf:heartbeat:Filesystem'\nresource.it.params.fstype = 'nfs'", true),
        ("fence_scsi", "'ocf:heartbeat:Filesystem'\nresource.it.params.fstype = 'xfs'", false),
        ("fence_scsi", "'ocf:linbit:drbd'", true),
        ("fence_scsi", "'systemd:it'\nresource.all = { clone = 'it', meta.clone-max = 1 }", true),
        ("fence_scsi", "'systemd:it'\nresource.all.clone = 'it'", false),
    ] {
        let cluster = Simulation::parse(pair.replace("AGENT", agent) + lines).unwrap();
        let is_down = cluster.split(["a"]).unwrap().impact("it") == Some(Down);
        assert_eq!(is_down, is_twice, "{agent}: {lines}");
    }
}

#[test]
fn a_shared_file_system_is_frozen_until_the_lost_node_is_fenced() {
    let shared = "resource.fs = { agent = 'ocf:heartbeat:Filesystem', params.fstype = 'gfs2' }
        resource.all.clone = 'fs'\n";
    assert_eq!(cluster(shared).fail_node("a").unwrap().impact("fs"), Some(Untouched));
    let level = "fencing-level = [{ target = 'a', index = 1, devices = ['powre'] }]";
    let failure = cluster(&[shared, level].concat()).fail_node("a").unwrap();
    assert_eq!(result(&failure, "fs").reason, "fs is frozen, because DLM waits for fencing.");
}

#[test]
fn the_losing_side_of_a_split_interrupts_the_services_of_its_remote_node() {
    let remote = "resource.r = { agent = 'ocf:pacemaker:remote', monitor = 30, prefers.a = 9 }\n";
    let text =
        BASE.replace("a b c", "a b c r").replace("b = 50", "r = 50") + remote + AFTER_WEB + CLONE;
    let cluster = Simulation::parse(text).unwrap();
    let impacts = |split: Prediction| ["web", "vm"].map(|id| split.impact(id).unwrap());
    assert_eq!(impacts(cluster.split(["a"]).unwrap()), [Interrupted; 2]);
    assert_eq!(impacts(cluster.split(["b"]).unwrap()), [Untouched; 2]);
}

#[test]
fn a_reversed_host_map_is_not_trusted() {
    let text = BASE.replace("pcmk_host_list = 'a b c'", "pcmk_host_map = 'a:1;2:b;c:3'");
    let cluster = Simulation::parse(text).unwrap();
    let verdicts = ["a", "b"].map(|node| cluster.fail_node(node).unwrap().verdict());
    assert_eq!(verdicts, [Verdict::Survives, Verdict::Conditional]);
}

#[test]
fn verify_names_misplaced_settings_and_leaves_the_state_of_agents_alone() {
    let has = |lines: &str, text: &str| findings(lines).iter().any(|it| it.contains(text));
    let device = "resource.apc = { agent = 'stonith:fence_apc', params.pcmk_host_map = 'MAP' }";
    assert!(has(&device.replace("MAP", "1:a;2:b"), "is reversed"));
    assert!(has(&device.replace("MAP", "a:1;2:b"), "is reversed"));
    assert!(has("resource.web.meta.master-maxx = 1", "master-maxx"));
    assert!(has("resource.web.params.health_check = '80'", "belongs among the meta attributes"));
    assert!(!has(&device.replace("MAP", "a:1;b:2"), "is reversed"));
    assert!(has("resource.web.params.health-check = '80'", "belongs among the meta attributes"));
    assert!(!has("options.hana_prd_site_srHook_one = 'SOK'", "hana_prd"));
}
