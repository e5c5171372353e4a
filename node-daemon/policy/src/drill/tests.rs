//! Verdicts and durations for a cluster of three nodes, whose answers the tests supply.

#![allow(clippy::disallowed_methods, reason = "the fixtures come from policy-engine alone")]

use std::collections::BTreeMap;
use std::sync::LazyLock;

use cib_model::{DateTime, Document};
use policy_engine::forecast::{Assumptions, settle};

use crate::drill::answer::*;
use crate::drill::question::Role;
use crate::drill::{Answers, Drill, Finding, Hosts, Report, Start, Verdict};

const NODES: [&str; 3] = ["anna", "bert", "cleo"];

/// `shop` runs on anna and prefers bert to cleo. `db` is promoted on cleo, and bert is next.
const CIB: &str = r#"<cib validate-with="pacemaker-4.0" have-quorum="1" dc-uuid="1" epoch="7"><configuration>
<crm_config><cluster_property_set id="o"><!--option--></cluster_property_set></crm_config>
<nodes><node id="1" uname="anna"/><node id="2" uname="bert"/><node id="3" uname="cleo"/></nodes>
<resources>
  <primitive id="power" class="stonith" type="fence_x"><instance_attributes id="p">
    <nvpair id="p1" name="pcmk_host_map" value="anna:1;bert:2;cleo:3"/><!--power--></instance_attributes></primitive>
  <group id="shop">
    <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="i">
      <nvpair id="i1" name="ip" value="192.0.2.9"/></instance_attributes></primitive>
    <primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"><instance_attributes id="f">
      <nvpair id="f1" name="directory" value="/srv"/></instance_attributes></primitive>
    <primitive id="web" class="ocf" provider="heartbeat" type="nginx"/>
  </group>
  <clone id="dbs"><meta_attributes id="m"><nvpair id="m1" name="promotable" value="true"/></meta_attributes>
    <primitive id="db" class="ocf" provider="x" type="Db"/></clone><!--resource-->
</resources>
<constraints>
  <rsc_location id="l1" rsc="shop" node="anna" score="20"/><rsc_location id="l2" rsc="shop" node="bert" score="10"/>
  <!--constraint-->
</constraints><!--levels--></configuration><status>STATUS</status></cib>"#;

/// Text to replace in the CIB.
type Edits<'e> = &'e [(&'e str, &'e str)];

fn now() -> DateTime {
    DateTime::from_epoch(1_790_000_000, 0)
}

fn cib(edits: Edits<'_>) -> Document {
    let states = NODES.iter().zip(1..).map(|(node, id)| {
        format!(
            r#"<node_state id="{id}" uname="{node}" in_ccm="true" crmd="online" join="member" expected="member">
            <transient_attributes id="{id}"><instance_attributes id="s{id}">
            <nvpair id="s{id}-db" name="master-db" value="{id}"/></instance_attributes></transient_attributes></node_state>"#
        )
    });
    let text = CIB.replace("STATUS", &states.collect::<String>());
    let text = edits.iter().fold(text, |text, (old, new)| text.replace(old, new));
    let stable = settle(&Document::parse(&text).unwrap(), now(), &Assumptions::default()).unwrap();
    Document::parse(&stable.cib().root().to_xml_compact().replace("exec-time=", "unused=")).unwrap()
}

fn hosts() -> Hosts {
    let times = |action: &str, ms| BTreeMap::from([(action.to_owned(), ms)]);
    let host = Host {
        settings: [("the release".to_owned(), "1".to_owned())].into(),
        configuration: Some([("totem.token".to_owned(), "a".to_owned())].into()),
        token_ms: 1000,
        action_limit: 4,
        fencings: vec![Fencing {
            target: "bert".into(),
            device: "power".into(),
            duration_ms: 9000,
            wall_ms: 1,
        }],
        operations: [("ip", 100), ("fs", 400), ("web", 1500)]
            .map(|(id, ms)| (id.to_owned(), times("start", ms)))
            .into_iter()
            .chain([("db".to_owned(), times("promote", 4000))])
            .collect(),
        ..Host::default()
    };
    NODES.map(|node| (node.to_owned(), Ok(host.clone()))).into()
}

fn drill(cib: &Document, hosts: Hosts) -> Drill {
    Drill::new(&start(cib), hosts).unwrap()
}

fn start(cib: &Document) -> Start<'_> {
    Start { cib, now: now(), node: "anna", skipped: &[], votes: None }
}

fn report(edits: Edits<'_>, hosts: Hosts, plant: impl FnOnce(&mut Answers)) -> Report {
    let cib = cib(edits);
    judge(&drill(&cib, hosts), &cib, plant)
}

/// The same for the unchanged cluster, which is simulated only once.
fn usual(plant: impl FnOnce(&mut Answers)) -> Report {
    static USUAL: LazyLock<Drill> = LazyLock::new(|| drill(&USUAL_CIB, hosts()));
    static USUAL_CIB: LazyLock<Document> = LazyLock::new(|| cib(&[]));
    judge(&USUAL, &USUAL_CIB, plant)
}

fn judge(drill: &Drill, cib: &Document, plant: impl FnOnce(&mut Answers)) -> Report {
    let mut answers = Answers::default();
    for (node, questions) in drill.resource_questions() {
        for question in questions {
            answers.resources.insert((node.to_owned(), question.id), Ok(ResourceAnswer::default()));
        }
    }
    for (node, question) in drill.device_questions() {
        let ready = question.targets.into_iter().map(|target| (target, Reach::Ready(200)));
        answers.devices.insert((node.to_owned(), question.id), Ok(ready.collect()));
    }
    plant(&mut answers);
    drill.judge(&answers, cib)
}

#[track_caller]
fn expect(report: &Report, verdict: Verdict, text: &str) {
    let failures = report.failures.iter();
    let of_takeovers = failures.clone().flat_map(|it| &it.takeovers).flat_map(|it| &it.findings);
    let all =
        report.findings.iter().chain(failures.flat_map(|it| &it.findings)).chain(of_takeovers);
    let line = |it: &Finding| format!("{}: {}", it.nodes.join(","), it.text);
    let lines: Vec<String> = all.filter(|it| it.verdict == verdict).map(line).collect();
    let is_there = verdict == Verdict::Ok || lines.iter().any(|line| line.contains(text));
    assert!(report.verdict == verdict && is_there, "expected {verdict:?} {text}: {report:#?}");
}

fn web<'a>(answers: &'a mut Answers, node: &str) -> &'a mut ResourceAnswer {
    answers.resources.get_mut(&(node.to_owned(), "web".to_owned())).unwrap().as_mut().unwrap()
}

fn host<'h>(hosts: &'h mut Hosts, node: &str) -> &'h mut Host {
    hosts.get_mut(node).unwrap().as_mut().unwrap()
}

fn durations(report: &Report) -> Vec<String> {
    let failures = report.failures.iter().map(|failure| {
        let duration = failure.duration.as_ref().unwrap();
        let parts = duration.parts.iter().map(|part| {
            format!(", {} {}{}", part.name, part.seconds, if part.measured { "" } else { "?" })
        });
        format!("{} {}{}", failure.node, duration.seconds, parts.collect::<String>())
    });
    failures.collect()
}

#[test]
fn a_healthy_cluster_has_durations_along_the_critical_path() {
    let healthy = usual(|_| {});
    expect(&healthy, Verdict::Ok, "");
    let expected = [
        "anna 12, token 1, fencing 9, start 2",
        "bert 10, token 1, fencing 9",
        "cleo 14, token 1, fencing 9, promote 4",
    ];
    assert_eq!(durations(&healthy), expected);

    let mut new = hosts();
    NODES.iter().for_each(|node| host(&mut new, node).fencings.clear());
    let delay = r#"<nvpair id="p2" name="pcmk_delay_max" value="6s"/>"#;
    let delayed = report(&[("<!--power-->", delay)], new, |_| {});
    assert_eq!(durations(&delayed)[1], "bert 4.2, token 1, fencing delay 3, fencing 0.2?");
}

#[test]
fn the_action_limit_serializes_independent_starts() {
    let resource = r#"<primitive id="job" class="systemd" type="job"/>"#;
    let constraint = r#"<rsc_colocation id="c" rsc="job" with-rsc="ip" score="INFINITY"/>"#;
    for (limit, seconds) in [(4, 15.0), (1, 17.0)] {
        let mut hosts = hosts();
        host(&mut hosts, "bert").action_limit = limit;
        host(&mut hosts, "anna").operations.insert("job".into(), [("start".into(), 5000)].into());
        let report = report(
            &[("<!--resource-->", resource), ("<!--constraint-->", constraint)],
            hosts,
            |_| {},
        );
        assert_eq!(report.failures[0].duration.as_ref().unwrap().seconds, seconds);
    }
}

#[test]
fn agents_validate_only_where_they_would_take_over() {
    let drill = drill(&cib(&[]), hosts());
    let questions = drill.resource_questions();
    let roles = |id| NODES.map(|node| questions[node].iter().find(|it| it.id == id).unwrap().role);
    assert_eq!(roles("web"), [Role::Active, Role::Standby, Role::Standby]);
    assert_eq!(roles("db"), [Role::Active, Role::Peer, Role::Active]);
    let ip = questions["bert"].iter().find(|it| it.id == "ip").unwrap();
    assert_eq!([&ip.parameters["ip"], &ip.parameters["CRM_meta_on_node"]], ["192.0.2.9", "bert"]);
}

#[test]
#[ignore = "slow"]
fn faults_in_the_cib_are_found() {
    let option =
        |name: &str, value: &str| format!(r#"<nvpair id="x" name="{name}" value="{value}"/>"#);
    let ban = |node| {
        format!(r#"<rsc_location id="ban-{node}" rsc="web" node="{node}" score="-INFINITY"/>"#)
    };
    let level = |devices| {
        format!(
            r#"<fencing-topology><fencing-level id="t" target="bert" index="1" devices="{devices}"/></fencing-topology>"#
        )
    };
    let slow = r#"type="nginx"><operations><op id="w" name="start" interval="0" timeout="1s"/></operations></primitive>"#;
    #[rustfmt::skip]
    let cases = [
        ("<!--constraint-->", ban("bert"), Verdict::Ok, ""),
        ("<!--constraint-->", ban("bert") + &ban("cleo"), Verdict::WouldFail, "it would not be recovered"),
        (r#"name="master-db" value="#, r#"name="other" value="#.into(), Verdict::AtRisk, "db is not promoted even now"),
        ("<!--option-->", option("fencing-enabled", "false"), Verdict::AtRisk, "fencing is disabled"),
        (";cleo:3", String::new(), Verdict::CannotFence, "no enabled fence device"),
        ("cleo:3", "cleo:2".into(), Verdict::CannotFence, "bert, which has the same plug"),
        ("cleo:3", "cleo:anna".into(), Verdict::CannotFence, "would switch off anna instead"),
        ("<!--power-->", option("pcmk_reboot_timeout", "5s"), Verdict::CannotFence, "longer than its timeout"),
        ("fence_x", "fence_kdump".into(), Verdict::CannotFence, "only a kernel crash"),
        ("<!--levels-->", level("power"), Verdict::Ok, ""),
        ("<!--levels-->", level("power,gone"), Verdict::CannotFence, "level 1 needs gone"),
        (r#"type="nginx"/>"#, slow.into(), Verdict::WouldFail, "its last start took 1500 ms"),
    ];
    for (old, new, verdict, text) in cases {
        expect(&report(&[(old, &new)], hosts(), |_| {}), verdict, text);
    }
}

#[test]
fn a_watchdog_fences_a_node_without_a_device() {
    let option = r#"<nvpair id="x" name="fencing-watchdog-timeout" value="20s"/>"#;
    let edits = [(";cleo:3", ""), ("<!--option-->", option)];
    expect(&report(&edits, hosts(), |_| {}), Verdict::CannotFence, "nothing feeds one");
    let mut hosts = hosts();
    host(&mut hosts, "cleo").watchdog_ms = Some(5000);
    assert_eq!(
        durations(&report(&edits, hosts, |_| {}))[2],
        "cleo 25, token 1, watchdog 20, promote 4"
    );
}

#[test]
fn a_device_must_work_from_one_survivor_and_should_from_all() {
    let failed = || Reach::Failed("login refused".into());
    for (anna, bert, verdict, text) in [
        (failed(), failed(), Verdict::CannotFence, "anna,bert: power: login refused"),
        (failed(), Reach::Ready(1), Verdict::AtRisk, "anna: power: login refused"),
        (Reach::Untested("no status".into()), Reach::Ready(1), Verdict::Unknown, "no status"),
    ] {
        let plant = |answers: &mut Answers| {
            for (node, reach) in [("anna", anna), ("bert", bert)] {
                let answer = answers.devices.get_mut(&(node.into(), "power".into())).unwrap();
                answer.as_mut().unwrap().insert("cleo".into(), reach);
            }
        };
        expect(&usual(plant), verdict, text);
    }
}

#[test]
fn quorum_follows_the_votes_of_the_running_cluster() {
    let (cib, device) = (cib(&[]), [("quorum.device.model", "net"), ("quorum.device.votes", "1")]);
    let tie_breaker = [("quorum.auto_tie_breaker", "1")];
    for (keys, of_cleo, casts, verdict, text) in [
        (&[][..], 2, false, Verdict::WouldFail, "2 of the 3 votes"),
        (&tie_breaker, 2, false, Verdict::Ok, ""),
        (&device, 1, true, Verdict::Ok, ""),
        (&device, 1, false, Verdict::WouldFail, "device does not vote"),
    ] {
        let votes = votes(keys, &[1, 1, of_cleo]).with_state(4, casts);
        let drill = Drill::new(&Start { votes: Some(&votes), ..start(&cib) }, hosts()).unwrap();
        expect(&judge(&drill, &cib, |_| {}), verdict, text);
    }
}

fn votes(keys: &[(&str, &str)], weights: &[u32]) -> cluster_infrastructure::Votes {
    let voters = weights.iter().zip(1..).map(|(votes, id)| cluster_infrastructure::Voter {
        id: quorum::NodeId::new(id).unwrap(),
        name: None,
        votes: *votes,
    });
    cluster_infrastructure::Votes::new("the test", keys.iter().copied(), voters.collect()).unwrap()
}

#[test]
fn two_nodes_without_a_delay_are_at_risk() {
    let report = report(&[(r#"<node id="3" uname="cleo"/>"#, "")], hosts(), |_| {});
    expect(&report, Verdict::AtRisk, "may power each other off");
}

#[test]
fn what_is_skipped_is_unknown() {
    let cib = cib(&[]);
    for id in ["web", "power"] {
        let drill = Drill::new(&Start { skipped: &[id.into()], ..start(&cib) }, hosts()).unwrap();
        let report = judge(&drill, &cib, |answers| {
            assert!(answers.resources.keys().chain(answers.devices.keys()).all(|(_, it)| it != id));
        });
        expect(&report, Verdict::Unknown, "--skip");
        assert_eq!(report.failures[0].verdict, Verdict::Unknown);
    }
}

#[test]
fn no_node_is_asked_against_resource_discovery() {
    for (score, mode, verdict, text) in [
        (10, "never", Verdict::Unknown, "resource-discovery"),
        (20, "exclusive", Verdict::WouldFail, "not be recovered"),
    ] {
        let old = format!(r#"score="{score}""#);
        let report =
            report(&[(&old, &format!("{old} resource-discovery='{mode}'"))], hosts(), |answers| {
                assert!(!answers.resources.contains_key(&("bert".into(), "web".into())));
            });
        expect(&report, verdict, text);
    }
}

#[test]
fn questions_have_the_configured_timeouts() {
    let op = |name, timeout| {
        format!(
            "<operations><op id='{name}' name='{name}' interval='0' timeout='{timeout}'/></operations>"
        )
    };
    let edits = [
        (r#"IPaddr2">"#, &*format!(r#"IPaddr2">{}"#, op("start", "70s"))),
        (r#"Filesystem">"#, &format!(r#"Filesystem">{}"#, op("validate-all", "80s"))),
        ("<!--power-->", "<nvpair id='x' name='pcmk_reboot_timeout' value='90s'/>"),
    ];
    let drill = drill(&cib(&edits), hosts());
    let of = |id| drill.resource_questions()["bert"].iter().find(|it| it.id == id).unwrap().timeout;
    let timeouts = [of("ip"), of("fs"), drill.device_questions()[0].1.timeout];
    assert_eq!(timeouts.map(|it| it.unwrap().as_secs()), [70, 80, 90]);
}

#[test]
fn nodes_must_agree() {
    type Plant = fn(&mut Hosts);
    #[rustfmt::skip]
    let cases: [(Plant, _, _); 4] = [
        (|it| host(it, "bert").configuration = Some(BTreeMap::new()), Verdict::AtRisk, "bert: corosync.conf (totem.token) differs"),
        (|it| drop(host(it, "cleo").settings.insert("the release".into(), "2".into())), Verdict::AtRisk, "cleo: the release differs"),
        (|it| host(it, "cleo").remote_key = Some("a".into()), Verdict::Ok, ""),
        (|it| drop(it.insert("bert".into(), Err(NoAnswer("busy".into())))), Verdict::Unknown, "bert: not checked: busy"),
    ];
    for (plant, verdict, text) in cases {
        let mut hosts = hosts();
        plant(&mut hosts);
        expect(&report(&[], hosts, |_| {}), verdict, text);
    }
}

#[test]
fn a_failed_validation_counts_unless_another_resource_brings_what_it_misses() {
    for (node, output, verdict) in [
        ("bert", "/etc/nginx/nginx.conf is missing", Verdict::WouldFail),
        ("cleo", "/etc/nginx/nginx.conf is missing", Verdict::AtRisk),
        ("bert", "open() \"/srv/site.conf\" failed", Verdict::Unknown),
        ("bert", "open() \"/srv2/site.conf\" failed", Verdict::WouldFail),
        ("bert", "bind() to 192.0.2.9:80 failed", Verdict::Unknown),
        ("bert", "bind() to 192.0.2.99:80 failed", Verdict::WouldFail),
        ("bert", "", Verdict::Unknown),
    ] {
        let failed =
            Validation::Failed { exit: 1, reason: "invalid".into(), output: output.into() };
        let report = usual(|answers| web(answers, node).validation = Some(failed));
        expect(&report, verdict, "invalid");
    }
}

#[test]
fn a_validation_that_also_fails_where_the_resource_runs_predicts_nothing() {
    let failed = |exit, reason: &str| {
        Some(Validation::Failed { exit, reason: reason.into(), output: reason.into() })
    };
    let missing = "couldn't find command: nginx";
    for (exit, reason, control, verdict) in [
        (2, "bad URL", "bad URL", Verdict::Unknown),
        (2, "bad URL", "other", Verdict::WouldFail),
        (5, "no daemon", "no daemon", Verdict::Unknown),
        (5, missing, missing, Verdict::WouldFail),
    ] {
        let plant = |answers: &mut Answers| {
            web(answers, "bert").validation = failed(exit, reason);
            let control =
                ResourceAnswer { validation: failed(exit, control), ..ResourceAnswer::default() };
            answers.controls.insert(("anna".into(), "web".into()), Ok(control));
        };
        expect(&usual(plant), verdict, reason);
    }
}

#[test]
fn the_standby_must_have_what_the_active_node_uses() {
    let file = |mode, text: &str| Found::File {
        mode,
        owner: "root".into(),
        fingerprints: vec![text.into()],
    };
    let directory =
        |owner: &str| Found::Directory { mode: 0o700, owner: owner.into(), is_mount: false };
    #[rustfmt::skip]
    let cases = [
        ("config", "/etc/x", file(0o644, "a"), Found::Missing, Verdict::WouldFail, "does not exist, unlike on anna"),
        ("config", "/etc/x", Found::Missing, Found::Missing, Verdict::Ok, ""),
        ("config", "/etc/x", file(0o664, "a"), file(0o644, "a"), Verdict::Ok, ""),
        ("config", "/etc/x", file(0o644, "a"), file(0o644, "b"), Verdict::AtRisk, "differs from that on anna"),
        ("config", "/srv/x", file(0o644, "a"), Found::Missing, Verdict::Unknown, "before fs runs"),
        ("pidfile", "/opt/x", file(0o644, "a"), Found::Missing, Verdict::Ok, ""),
        ("binfile", "/opt/x", file(0o755, "a"), file(0o644, "a"), Verdict::WouldFail, "is not executable"),
        ("datadir", "/opt/x", directory("db"), directory("root"), Verdict::AtRisk, "has owner root"),
        ("device", "/dev/x", Found::Device, Found::Missing, Verdict::WouldFail, "does not exist"),
        ("user", "db", Found::Account { id: 1 }, Found::Account { id: 2 }, Verdict::AtRisk, "has the id 2"),
        ("nic", "eth1", Found::Interface { is_up: true }, Found::Interface { is_up: false }, Verdict::WouldFail, "is down"),
    ];
    for (name, value, active, standby, verdict, text) in cases {
        let plant = |answers: &mut Answers| {
            for (node, found) in [("anna", active), ("bert", standby)] {
                let (name, value, origin) = (name.into(), value.into(), Origin::Configured);
                web(answers, node).needs.push(Need {
                    name,
                    value,
                    origin,
                    found,
                    real: None,
                    unwritable: None,
                });
            }
        };
        expect(&usual(plant), verdict, text);
    }
}

#[test]
fn a_link_need_not_exist_before_its_resource_starts() {
    let report = report(&[("nginx", "symlink")], hosts(), |answers| {
        for (node, found) in [("anna", Found::Device), ("bert", Found::Missing)] {
            let (name, value, origin) = ("link".into(), "/opt/x".into(), Origin::Configured);
            let need = Need { name, value, origin, found, real: None, unwritable: None };
            web(answers, node).needs.push(need);
        }
    });
    expect(&report, Verdict::Ok, "");
}

#[test]
fn a_port_collides_only_on_an_overlapping_address() {
    let listener = |address: &str| Listener {
        protocol: "TCP".into(),
        address: address.parse().unwrap(),
        process: "apache2".into(),
    };
    for (taken, verdict) in [
        ("0.0.0.0:80", Verdict::WouldFail),
        ("127.0.0.1:80", Verdict::Ok),
        ("0.0.0.0:81", Verdict::Ok),
    ] {
        let mut hosts = hosts();
        host(&mut hosts, "bert").listeners.push(listener(taken));
        let report = report(&[], hosts, |answers| {
            web(answers, "anna").listeners.push(listener("192.0.2.9:80"))
        });
        expect(&report, verdict, "TCP port 80 is in use by apache2");
    }
}

#[test]
fn a_remote_node_can_fail_but_cannot_be_asked() {
    let resources = r#"<primitive id="far" class="ocf" provider="pacemaker" type="remote"/>
        <primitive id="job" class="ocf" provider="x" type="Job"/>"#;
    let constraints = r#"<rsc_location id="j" rsc="job" node="far" score="9"/>
        <rsc_location id="k" rsc="dbs" node="far" score="-INFINITY"/>"#;
    let mut hosts = hosts();
    NODES.iter().for_each(|node| host(&mut hosts, node).remote_key = Some("a".into()));
    let edits = [
        ("<!--resource-->", resources),
        ("<!--constraint-->", constraints),
        ("cleo:3", "cleo:3;far:4"),
    ];
    let report = report(&edits, hosts, |_| {});
    expect(&report, Verdict::Unknown, "the failure of a remote node");
    let far = report.failures.iter().find(|failure| failure.node == "far").unwrap();
    assert!(
        matches!(&far.takeovers[..], [job] if job.resource == "job" && job.target.is_some()),
        "{far:?}"
    );
}
