//! `why` in simulated incidents whose cause is known. `WHY_INCIDENTS=N` sets how many are played, and `CLUSTER_SEED=S`
//! plays one and prints its timeline.
//!
//! Each seed picks a kind of incident in turn, 3 to 5 nodes, the victim, how long the fault and the fence agent take,
//! and wall clocks that are up to an hour wrong. Every other one has an unrelated incident first. `why` is asked about
//! the affected resource, after all nodes are back. Its latest incident counts as
//!
//! - **right** if the cause is the injected one, on the injected node, resource or constraint. `Halted` names power
//!   loss, crash and freeze together: it is right for a power loss, and for a freeze that lasted until the fencing;
//! - **unknown** if it says that the cause is not known, or shows no incident since the fault;
//! - **wrong** otherwise.
//!
//! The same question is then asked with each node's record withheld in turn, where no answer may be wrong either.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::Document;
use cluster_incident::analysis::explain;
use cluster_incident::event::{Event, Failure};
use cluster_incident::exchange::{Absence, Missing, Records};
use cluster_incident::report::{Cause, Incident, NodeEnd, Timeout, Unavailable};
use cluster_messages::{CibOperation, CibRequest, CibUpdate, NodeId, Scope, SubsystemId};

use crate::agents::Delay;
use crate::scene::{Bed, Scene};
use crate::world::{Fault, id, name};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    PowerLoss,
    /// The node resumes before the fence agent cuts its power.
    Stall,
    /// It does not.
    Freeze,
    Partition,
    OneWayPartition,
    FailedMonitor,
    /// After a ban. `why` is asked about the node, which is fenced for it.
    FailedStop,
    Ban,
    ParameterChange,
    Standby,
    Shutdown,
    ManualFencing,
}

const KINDS: [Kind; 12] = {
    use Kind::*;
    [
        PowerLoss,
        Stall,
        Freeze,
        Partition,
        OneWayPartition,
        FailedMonitor,
        FailedStop,
        Ban,
        ParameterChange,
        Standby,
        Shutdown,
        ManualFencing,
    ]
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Score {
    Right,
    Unknown,
    Wrong,
}

struct Truth {
    kind: Kind,
    victim: NodeId,
    /// The node on which the administrator works.
    admin: NodeId,
    /// When the fault was injected, on the reader's clock.
    at_ms: i64,
}

impl Truth {
    fn subject(&self) -> String {
        if self.kind == Kind::FailedStop { name(self.victim) } else { "d".to_owned() }
    }

    fn is(&self, cause: &Cause) -> bool {
        use Kind::*;
        let (victim, admin) = (name(self.victim), name(self.admin));
        match (self.kind, cause) {
            (PowerLoss | Freeze, Cause::Halted { node })
            | (Stall, Cause::Stalled { node, .. })
            | (Partition | OneWayPartition, Cause::Partition { node })
            | (Shutdown, Cause::Shutdown { node }) => *node == victim,
            (ManualFencing, Cause::FenceRequest { node, origin, .. }) => {
                (node, origin) == (&victim, &admin)
            }
            (FailedMonitor | FailedStop, Cause::OperationFailed { resource, node, action, .. }) => {
                let failed = if self.kind == FailedStop { "stop" } else { "monitor" };
                resource == "d" && *node == victim && action == failed
            }
            (Ban | ParameterChange | Standby, Cause::Configuration(change)) => {
                let edited = match self.kind {
                    Ban => "cli-ban-d".to_owned(),
                    ParameterChange => "d-password".to_owned(),
                    _ => format!("nodes-{}-standby", self.victim),
                };
                let origin = if self.kind == Standby { victim } else { admin };
                change.origin == origin
                    && change.edits.iter().any(|edit| edit.id.as_ref() == Some(&edited))
            }
            _ => false,
        }
    }

    fn score(&self, records: &Records) -> (Score, Option<Incident>) {
        let latest = explain(records, &self.subject(), 1).incidents.pop();
        // A loss is dated from the last token before it, which is up to a second early.
        let latest = latest.filter(|incident| incident.began_ms > self.at_ms - 1500);
        let score = match &latest {
            Some(incident) if self.is(&incident.cause) => Score::Right,
            Some(incident) if incident.cause.is_known() => Score::Wrong,
            _ => Score::Unknown,
        };
        (score, latest)
    }
}

const SECRET: &str = "xyzzy-plugh";

/// `d` stays where it is when a node returns, so that the injected incident is its latest.
fn cluster(nodes: u32, seed: u64) -> Scene {
    let mut bed = Bed::of(nodes).service("e", id(1));
    bed.meta = vec![("resource-stickiness", "100")];
    bed.settled(seed)
}

fn ban(scene: &mut Scene, admin: NodeId, victim: NodeId) {
    let text =
        format!("<rsc_location id='cli-ban-d' rsc='d' node='{}' score='-INFINITY'/>", name(victim));
    scene.world.modify(admin, 0, "constraints", &text);
}

fn inject(
    scene: &mut Scene,
    Truth { kind, victim, admin, .. }: &Truth,
    random: &mut fastrand::Rng,
) {
    let (victim, admin, world) = (*victim, *admin, &mut scene.world);
    world.fault(Fault::FencingSlow(random.u64(0..2000)));
    match kind {
        Kind::PowerLoss => world.fault(Fault::Kill(victim)),
        Kind::Stall => {
            let stall = random.u64(2500..5000);
            world.fault(Fault::FencingSlow(stall));
            world.fault(Fault::Pause(victim, Duration::from_millis(stall)));
        }
        Kind::Freeze => world.fault(Fault::Pause(victim, Duration::from_secs(30))),
        Kind::Partition => world.fault(Fault::Cut(vec![victim])),
        Kind::OneWayPartition => {
            let is_deaf = random.bool();
            for other in world.everyone.clone().into_iter().filter(|other| *other != victim) {
                world.fault(if is_deaf {
                    Fault::OneWay(other, victim)
                } else {
                    Fault::OneWay(victim, other)
                });
            }
        }
        Kind::FailedMonitor => world.fault(Fault::Fail(victim, "d".to_owned())),
        Kind::FailedStop => {
            let fault = if random.bool() { Fault::Break } else { Fault::Endless };
            world.fault(fault(victim, "d".to_owned(), "stop".to_owned()));
            ban(scene, admin, victim);
        }
        Kind::Ban => ban(scene, admin, victim),
        Kind::ParameterChange => {
            let text = format!(
                "<primitive id='d'><instance_attributes id='d-i'><nvpair id='d-password' name='password' \
                 value='{SECRET}'/></instance_attributes></primitive>"
            );
            world.modify(admin, 0, "resources", &text);
        }
        Kind::Standby => world.fault(Fault::Standby(victim, true)),
        Kind::Shutdown => world.fault(Fault::Shutdown(victim)),
        Kind::ManualFencing => world.fault(Fault::Reboot(admin, victim)),
    }
}

fn recover(scene: &mut Scene) {
    let starts = |world: &crate::World| {
        let reality = world.reality.lock().unwrap();
        reality.deeds.iter().filter(|deed| deed.resource == "d" && deed.action == "start").count()
    };
    let before = starts(&scene.world);
    scene.until("a start of d", |world| starts(world) > before);
    scene.run(4.0);
    scene.world.mend();
    scene.until("one ring", |world| world.is_one_ring());
    scene.settle();
}

fn play(seed: u64) -> (Truth, Records) {
    let mut random = fastrand::Rng::with_seed(seed);
    let nodes = random.u32(3..=5);
    let mut scene = cluster(nodes, seed);
    for node in 1..=nodes {
        scene.world.fault(Fault::Clock(id(node), random.i64(-3600..3600)));
    }
    let mut play_one = |scene: &mut Scene, kind| {
        scene.run(random.f64() * 2.0);
        let victim = scene.place("d");
        let admin = id((victim.get() + random.u32(0..nodes - 1)) % nodes + 1);
        let at_ms = (1_700_000_000 + scene.world.now.as_secs()) as i64 * 1000;
        let truth = Truth { kind, victim, admin, at_ms };
        inject(scene, &truth, &mut random);
        recover(scene);
        truth
    };
    let round = seed as usize / KINDS.len();
    if round % 2 == 1 {
        play_one(
            &mut scene,
            [Kind::PowerLoss, Kind::Partition, Kind::FailedMonitor, Kind::Stall][round / 2 % 4],
        );
    }
    let truth = play_one(&mut scene, KINDS[seed as usize % KINDS.len()]);
    let records = scene.world.records(truth.admin);
    assert_eq!(records.missing, [], "seed {seed}");
    assert!(!format!("{records:?}").contains(SECRET), "seed {seed}");
    (truth, records)
}

fn without(records: &Records, node: &str) -> Records {
    let mut records = records.clone();
    records.records.retain(|record| record.node != node);
    records.missing.push(Missing { node: node.to_owned(), reason: Absence::NotAMember });
    records
}

fn describe(incident: Option<&Incident>) -> String {
    let Some(incident) = incident else { return "no incident".to_owned() };
    let outages = incident.outages.iter().map(|outage| format!("\n  {outage}"));
    let steps =
        incident.timeline.iter().map(|step| format!("\n  {:7} {}", step.offset_ms, step.text));
    outages.chain(steps).fold(incident.summary.clone(), |text, line| text + &line)
}

#[test]
fn why_names_the_right_cause_or_none() {
    let chosen = crate::variable("CLUSTER_SEED");
    let count = crate::variable("WHY_INCIDENTS").unwrap_or(24);
    let mut whole: BTreeMap<Kind, [u64; 3]> = BTreeMap::new();
    let mut partial = [0; 3];
    for seed in chosen.map_or(0..count, |seed| seed..seed + 1) {
        let (truth, records) = play(seed);
        let (score, incident) = truth.score(&records);
        let mut outages = incident.iter().flat_map(|incident| &incident.outages);
        assert!(
            outages.all(|outage| outage.duration_ms.is_some()),
            "seed {seed}: {}",
            describe(incident.as_ref())
        );
        whole.entry(truth.kind).or_default()[score as usize] += 1;
        if score != Score::Right || chosen.is_some() {
            println!("seed {seed}, {:?}: {score:?}: {}", truth.kind, describe(incident.as_ref()));
        }
        for node in records.records.iter().map(|record| &record.node) {
            let (score, incident) = truth.score(&without(&records, node));
            partial[score as usize] += 1;
            if score == Score::Wrong {
                println!(
                    "seed {seed}, {:?} without {node}: wrong: {}",
                    truth.kind,
                    describe(incident.as_ref())
                );
            }
        }
    }
    let [right, unknown, wrong] =
        [0, 1, 2].map(|score| whole.values().map(|row| row[score]).sum::<u64>());
    println!(
        "right, unknown, wrong: {whole:?}\nin all: {right}, {unknown}, {wrong}\none record withheld: {partial:?}"
    );
    assert_eq!((wrong, partial[Score::Wrong as usize]), (0, 0));
    // Only `Halted` is inferred, and is withheld if the others reacted too quickly. A share needs a large sample.
    whole.retain(|kind, _| !matches!(kind, Kind::PowerLoss | Kind::Freeze));
    assert!(whole.values().all(|row| row[Score::Unknown as usize] == 0), "{whole:?}");
    assert!(count < 200 || right * 100 >= count * 95, "{right} right, {unknown} unknown");
}

#[test]
fn a_node_that_never_returns_is_reported_as_silent_whatever_happened_to_it() {
    for fault in [Fault::Kill(id(2)), Fault::Cut(vec![id(2)])] {
        let mut scene = Bed::three().option("stonith-action", "off").settled(1);
        let (failed_at, place) = (scene.world.now, scene.place("d"));
        assert_eq!(place, id(2));
        scene.world.fault(fault);
        let runs_elsewhere = |world: &crate::World| {
            world.reality.lock().unwrap().places("d").iter().any(|on| *on != place)
        };
        scene.until("the failover", runs_elsewhere);
        let outage_ms = (scene.world.now - failed_at).as_millis() as i64;
        scene.settle();
        let report = explain(&scene.world.records(id(1)), "d", 1);
        assert_eq!(
            report.missing,
            [Missing { node: "node2".to_owned(), reason: Absence::NotAMember }]
        );
        let incident = &report.incidents[0];
        assert_eq!(incident.cause, Cause::Silent { node: "node2".to_owned() });
        let of_d =
            incident.outages.iter().find(|outage| outage.of.resource() == Some("d")).unwrap();
        let error = of_d.duration_ms.unwrap() - outage_ms;
        assert!((-50..500).contains(&error), "{error} ms off: {}", describe(Some(incident)));
        let of_node =
            incident.outages.iter().find(|outage| outage.of == Unavailable::Node).unwrap();
        assert_eq!(of_node.duration_ms, None);
    }
}

#[test]
fn two_changes_at_once_are_both_named_as_candidates() {
    let mut scene = cluster(3, 1);
    let victim = scene.place("d");
    scene.world.fault(Fault::Write(id(1), "harmless".to_owned()));
    ban(&mut scene, id(1), victim);
    recover(&mut scene);
    let cause = explain(&scene.world.records(id(1)), "d", 1).incidents.remove(0).cause;
    assert!(matches!(&cause, Cause::Unknown { candidates } if candidates.len() == 2), "{cause}");
}

fn modify_as(scene: &mut Scene, client: &str, section: &str, xml: &str) {
    let (scope, content) =
        (Scope::Section(section.to_owned()), Document::parse(xml).unwrap().into());
    let update = CibUpdate::Modify { scope, content, create: false, scores: false };
    let operation = CibOperation::Update { update, dry_run: false };
    let request = CibRequest {
        token: 0,
        operation,
        client: client.to_owned(),
        user: Some("alice".to_owned()),
    };
    scene.world.deliver(id(3), SubsystemId::Cib, request.into());
}

#[test]
fn the_user_who_changed_the_configuration_is_named() {
    let mut scene = cluster(3, 1);
    let role = "<meta_attributes id='d-meta'><nvpair id='r' name='target-role' value='Stopped'/></meta_attributes>";
    modify_as(&mut scene, "pcs", "resources", role);
    scene.settle();
    let incident = explain(&scene.world.records(id(1)), "d", 1).incidents.remove(0);
    let expected =
        "alice changed the configuration with pcs on node3: created nvpair r (target-role=Stopped)";
    assert_eq!((&*incident.summary, incident.outages[0].duration_ms), (expected, None));
}

#[test]
fn a_failback_is_an_incident_of_its_own_and_the_power_loss_comes_before_it() {
    let mut scene = Bed::three().settled(1);
    scene.world.fault(Fault::Kill(id(2)));
    scene.run(12.0);
    scene.settle();
    assert_eq!(scene.place("d"), id(2));
    let incidents = explain(&scene.world.records(id(1)), "d", 2).incidents;
    assert_eq!(incidents[0].cause, Cause::NodeJoined { node: "node2".to_owned() });
    assert!(matches!(incidents[1].cause, Cause::Halted { .. } | Cause::Silent { .. }));
}

#[test]
fn near_misses_are_counted_and_are_no_incidents() {
    let mut scene = cluster(3, 1);
    scene.run(5.0);
    let node = scene.place("d");
    let ask = |scene: &mut Scene| explain(&scene.world.records(node), &name(node), 9);
    let calm = ask(&mut scene);
    assert_eq!(calm.near_misses, []);
    let delay = Delay { before_ms: 15_000, after_ms: 0 };
    scene.world.fault(Fault::Slow("d".to_owned(), "monitor".to_owned(), delay));
    scene.world.fault(Fault::Pause(node, Duration::from_millis(600)));
    scene.run(26.0);
    let report = ask(&mut scene);
    let monitor = Timeout::Operation { resource: "d".to_owned(), action: "monitor".to_owned() };
    let counted: Vec<_> =
        report.near_misses.iter().map(|miss| (miss.of.clone(), miss.count)).collect();
    assert_eq!(counted, [(Timeout::Token, 1), (monitor, 1)]);
    assert_eq!(report.incidents.len(), calm.incidents.len());
}

#[test]
fn a_notification_that_times_out_is_a_near_miss() {
    let mut scene = cluster(3, 1);
    let notify = "<clone id='s-clone'><meta_attributes id='n'><nvpair id='n-n' name='notify' value='true'/>\
                  </meta_attributes></clone>";
    scene.world.modify(id(1), 0, "resources", notify);
    scene.settle();
    scene.world.fault(Fault::Endless(id(1), "s".to_owned(), "notify".to_owned()));
    scene.world.fault(Fault::Standby(id(3), true));
    scene.run(30.0);
    let misses = explain(&scene.world.records(id(2)), "s", 1).near_misses;
    assert_eq!(misses[0].to_string(), "notify of s on node1: 1 (worst 20.0 s, timeout 20.0 s)");
}

#[test]
fn a_crashed_subsystem_is_named_and_not_its_dependants() {
    let mut scene = cluster(3, 1);
    scene.world.fault(Fault::Crash(id(3), SubsystemId::Executor));
    scene.settle();
    let cause = explain(&scene.world.records(id(1)), "node3", 1).incidents.remove(0).cause;
    assert_eq!(
        cause,
        Cause::SubsystemExited { node: "node3".to_owned(), subsystem: "executor".to_owned() }
    );
}

#[test]
fn the_loss_of_a_promoted_instance_is_an_outage_of_the_role() {
    let mut scene = cluster(3, 1);
    let victim = scene.promoted()[0];
    scene.world.fault(Fault::Kill(victim));
    scene.run(8.0);
    scene.settle();
    let records = scene.world.records(victim);
    let outages = explain(&records, "s", 1).incidents.remove(0).outages;
    let of: Vec<_> = outages.iter().map(|outage| outage.of.clone()).collect();
    let resource = || "s".to_owned();
    let (instance, role) = (
        Unavailable::Resource { resource: resource() },
        Unavailable::PromotedRole { resource: resource() },
    );
    assert_eq!(of, [Unavailable::Node, instance, role]);
    assert_eq!(outages[2].recovered_on, Some(name(scene.promoted()[0])));
    assert_eq!(explain(&records, "s-clone", 1).incidents[0].outages, outages);
}

#[test]
fn without_fencing_the_outage_of_a_lost_resource_is_still_found() {
    let mut scene = Bed::three().option("stonith-enabled", "false").settled(1);
    scene.world.fault(Fault::Kill(id(2)));
    scene.run(10.0);
    let incident = explain(&scene.world.records(id(1)), "d", 1).incidents.remove(0);
    assert_eq!(incident.cause, Cause::Silent { node: "node2".to_owned() });
    let of_d = incident.outages.iter().find(|outage| outage.of.resource() == Some("d")).unwrap();
    assert_eq!(of_d.recovered_on, Some(name(scene.place("d"))));
}

fn latest(scene: &mut Scene, subject: &str) -> Incident {
    let incident = explain(&scene.world.records(id(1)), subject, 1).incidents.remove(0);
    println!("why {subject}: {:?}\n{}", incident.fencing, describe(Some(&incident)));
    incident
}

#[test]
fn the_loss_of_the_whole_cluster_is_explained_for_every_subject() {
    let group =
        "<group id='g'><primitive id='p' class='ocf' provider='virtual' type='Dummy'/></group>";
    let bed = Bed::of(2).quorum("two_node", "1").option("stonith-action", "off");
    let mut scene = bed.resource(group).settled(1);
    for end in [NodeEnd::Halted, NodeEnd::Shutdown, NodeEnd::FencedEachOther, NodeEnd::Halted] {
        if end == NodeEnd::FencedEachOther {
            scene.world.fault(Fault::FencingSlow(9000));
            scene.world.fault(Fault::Cut(vec![id(1)]));
            scene.until("both agents", |world| world.reality.lock().unwrap().power_cuts.len() == 2);
            scene.run(1.0);
        }
        for node in [id(1), id(2)] {
            let fault = if end == NodeEnd::Shutdown { Fault::Shutdown } else { Fault::Kill };
            scene.world.fault(fault(node));
            scene.until("its exit", |world| !world.nodes.contains_key(&node));
        }
        scene.run(20.0);
        scene.world.mend();
        scene.settle();
        let nodes = BTreeMap::from([(end, vec![name(id(1)), name(id(2))])]);
        for (subject, resource) in
            [("d", "d"), ("g", "p"), ("s-clone", "s"), ("node1", "d"), ("", "d")]
        {
            let Incident { cause, outages, .. } = latest(&mut scene, subject);
            assert_eq!(cause, Cause::ClusterDown { nodes: nodes.clone() });
            assert!(outages.iter().any(|outage| outage.of.resource() == Some(resource)));
            assert!(outages.iter().all(|it| matches!(it.duration_ms, Some(20_000..60_000))));
        }
    }
}

#[test]
fn a_missing_record_leaves_the_loss_of_the_whole_cluster_uncertain() {
    let mut scene = Bed::three().option("stonith-action", "off").settled(1);
    (1..=3).for_each(|node| scene.world.fault(Fault::Kill(id(node))));
    (1..=2).for_each(|node| scene.world.fault(Fault::Start(id(node))));
    scene.run(30.0);
    let summary = latest(&mut scene, "d").summary;
    assert!(summary.starts_with("the whole cluster may have been down: node1, node2 stopped"));
    assert!(summary.ends_with("node3 may have kept running (record missing)"));
}

#[test]
fn failed_or_delayed_fencing_has_its_cause_and_repeats_are_folded() {
    let device = |hosts, parameter| Bed {
        devices: Some(Bed::device("F", hosts, parameter)),
        ..Bed::three()
    };
    let watchdog = Bed { watchdogs: true, ..device("node1", None) };
    for (bed, expected) in [
        (device("node1", None), "no fence device can fence it"),
        (
            Bed::three().option("stonith-max-attempts", "5"),
            "failed: the agent exited with code 1 (5 times)",
        ),
        (device("node2", Some(("pcmk_delay_base", "3"))), "device F waits 3s"),
        (device("node2", Some(("delay", "4"))), "the delay parameter of device F is 4s"),
        (watchdog.option("stonith-watchdog-timeout", "20"), "waiting for its watchdog"),
        (Bed::of(2), "node2 could not be fenced while node1 had no quorum"),
    ] {
        let mut scene = bed.dark(1);
        scene.world.watchdog_timeout = bed.watchdogs.then_some(Duration::from_secs(5));
        scene.world.start_all();
        scene.settle();
        scene.world.fault(Fault::Fencing(false));
        scene.world.fault(Fault::Kill(id(2)));
        scene.run(40.0);
        let incident = latest(&mut scene, "node2");
        assert!(incident.fencing.iter().any(|note| note.contains(expected)), "{expected}");
        assert!(incident.folded_timeline().len() < 15, "{expected}");
    }
}

fn with_watchdogs() -> Scene {
    let bed = Bed { watchdogs: true, ..Bed::three() };
    let mut scene = bed.option("stonith-watchdog-timeout", "20").dark(1);
    scene.world.watchdog_timeout = Some(Duration::from_secs(5));
    scene.world.start_all();
    scene.settle();
    scene.world.fault(Fault::Fencing(false));
    scene
}

#[test]
fn a_reset_without_fencing_is_named_and_is_an_outage_of_the_resources() {
    let mut scene = with_watchdogs();
    let slow = Delay { before_ms: 18_000, after_ms: 0 };
    scene.world.fault(Fault::Slow("d".into(), "stop".into(), slow));
    scene.world.fault(Fault::Cut(vec![id(2)]));
    scene.world.fault(Fault::CutLine(id(1), id(3)));
    scene.run(60.0);
    scene.world.mend();
    scene.until("one ring", |world| world.is_one_ring());
    scene.settle();
    for subject in ["node2", "d"] {
        let Incident { summary, outages, .. } = latest(&mut scene, subject);
        assert_eq!(
            summary,
            "network failure: node2 could not reach the other nodes; \
             node2 was reset after it had stopped feeding its watchdog, because its fencer is unfit"
        );
        let of_d = outages.iter().find(|outage| outage.of.resource() == Some("d")).unwrap();
        assert!(matches!(of_d.duration_ms, Some(55_000..90_000)), "{of_d:?}");
    }
}

#[test]
fn a_fenced_node_that_is_back_within_the_wait_has_one_incident() {
    for victim in [id(2), id(3)] {
        let mut scene = with_watchdogs();
        scene.world.fault(Fault::Reboot(id(1), victim));
        scene.run(1.0);
        scene.world.kill(victim);
        scene.run(6.0);
        scene.world.start(victim);
        scene.run(40.0);
        let report = explain(&scene.world.records(id(1)), &name(victim), 9);
        let incidents = Vec::from_iter(report.incidents.iter().map(|it| describe(Some(it))));
        let [incident] = &report.incidents[..] else { panic!("{}", incidents.join("\n")) };
        assert!(matches!(incident.cause, Cause::FenceRequest { .. }), "{incident:?}");
        assert!(incident.fencing.iter().any(|note| note.contains("had rebooted")), "{incident:?}");
    }
}

#[test]
fn a_switchover_by_roll_is_attributed_to_the_roll_alone() {
    let mut scene = cluster(3, 1);
    let option = |id| {
        format!(
            "<cluster_property_set id='cib-bootstrap-options'><nvpair id='{id}' name='{id}' value='1'/></cluster_property_set>"
        )
    };
    let standby = "<node id='2'><instance_attributes id='n2'><nvpair id='n2-s' name='standby' value='on'/></instance_attributes></node>";
    modify_as(&mut scene, "roll", "crm_config", &option("understudy-roll-1"));
    modify_as(&mut scene, "roll", "nodes", standby);
    modify_as(&mut scene, "crm_attribute", "crm_config", &option("replication-state"));
    scene.settle();
    let incident = latest(&mut scene, "d");
    assert_eq!(incident.summary, "a roll, run from node3, put a node in standby");
    assert!(!describe(Some(&incident)).contains("nvpair"));
}

#[test]
fn notifications_are_no_resources() {
    let mut scene = cluster(3, 1);
    let notify = "<meta_attributes id='s-meta'><nvpair id='n' name='notify' value='true'/></meta_attributes>";
    scene.world.modify(id(1), 0, "resources", notify);
    scene.settle();
    scene.world.fault(Fault::Kill(id(2)));
    scene.run(8.0);
    let records = format!("{:?}", scene.world.records(id(1)));
    assert!(records.contains("PlannedFencing") && !records.contains("_notify"));
}

#[test]
fn a_failure_has_its_exit_reason_and_a_pending_result_is_none() {
    let mut scene = cluster(3, 1);
    scene.world.fault(Fault::Endless(id(2), "d".to_owned(), "monitor".to_owned()));
    scene.run(32.0);
    let summary = latest(&mut scene, "d").summary;
    assert!(summary.ends_with("timed out: Resource agent did not complete within 20s"));
    let mut records = scene.world.records(id(1));
    for entry in records.records.iter_mut().flat_map(|record| &mut record.entries) {
        if let Event::Operation(operation) = &mut entry.event {
            operation.failure = operation.failure.and(Some(Failure { exit: 193, status: -1 }));
        }
    }
    assert!(!explain(&records, "d", 1).incidents[0].cause.is_known());
}
