//! The decisions of self-healing, and their part in forecasts.

use std::time::Duration;

use cib_model::self_healing::{Kind, OPTION, Record};
use cib_model::settings::{Editor, Scope};
use cib_model::{DateTime, Document};
use policy_engine::forecast::{Assumptions, Event, Forecast, settle};
use policy_engine::healing::{Decision, Memory, Moment, Occasion, Step, backoff, review};
use policy_engine::{Options, plan_live, simulate};

const EPOCH: i64 = 1_790_000_000;

fn date(seconds: u64) -> DateTime {
    DateTime::from_epoch(EPOCH + seconds as i64, 0)
}

/// Three nodes with the defaults of `init`. The group `g` prefers n1, and has one member for each agent, with its name.
/// `other` prefers n3.
fn running(agents: &[&str]) -> Forecast {
    let primitive = |id: &&str| {
        format!(
            "<primitive id='{id}' class='ocf' provider='heartbeat' type='{id}'><operations>\
             <op id='{id}-m' name='monitor' interval='5s'/></operations></primitive>"
        )
    };
    let cib = format!(
        "<cib validate-with='pacemaker-4.0'><configuration><crm_config><cluster_property_set id='o'>
         <nvpair id='h' name='{OPTION}' value='true'/></cluster_property_set></crm_config>
         <nodes><node id='1' uname='n1'/><node id='2' uname='n2'/><node id='3' uname='n3'/></nodes>
         <resources><primitive id='power' class='stonith' type='fence_x'><instance_attributes id='i'>
         <nvpair id='hosts' name='pcmk_host_list' value='n1 n2 n3'/></instance_attributes></primitive>
         <group id='g'>{}</group>{}</resources><constraints><rsc_location id='l' rsc='g' node='n1' score='50'/>
         <rsc_location id='m' rsc='other' node='n3' score='50'/></constraints>
         <rsc_defaults><meta_attributes id='d'><nvpair id='s' name='resource-stickiness' value='1'/>
         <nvpair id='understudy-default-migration-threshold-3' name='migration-threshold' value='3'/>
         </meta_attributes></rsc_defaults></configuration><status/></cib>",
        agents.iter().map(primitive).collect::<String>(),
        primitive(&"other"),
    );
    settled(&Document::parse(&cib).unwrap())
}

fn settled(cib: &Document) -> Forecast {
    settle(cib, date(0), &Assumptions::default()).unwrap()
}

fn crash(resource: &str, node: &str) -> Event {
    Event::ResourceFails { resource: resource.into(), node: node.into() }
}

fn fails(resource: &str, action: &str, node: &str) -> Event {
    Event::OperationFails {
        resource: resource.into(),
        action: action.into(),
        node: node.into(),
        exit_code: 1,
    }
}

fn after_crashes(cluster: Forecast, count: usize) -> Forecast {
    (0..count).fold(cluster, |cluster, _| {
        cluster.then(&[crash("app", cluster.after.nodes_of("app")[0])]).unwrap()
    })
}

fn failed_everywhere(agents: &[&str]) -> Forecast {
    let starts = ["n1", "n2", "n3"].map(|node| fails("app", "start", node));
    running(agents).then(&[&starts[..], &[crash("app", "n1")]].concat()).unwrap()
}

/// The steps of the first review that decides something, with its time in seconds.
fn first_decision(cib: &Document, in_flight: &[&str]) -> Option<(u64, Vec<Step>)> {
    let (mut memory, mut elapsed) = (Memory::default(), Duration::ZERO);
    let occasion =
        Occasion::Routine { in_flight: &in_flight.iter().map(|id| (*id).to_owned()).collect() };
    for _ in 0..12 {
        let review =
            review(cib, Moment { date: date(elapsed.as_secs()), elapsed, occasion }, &mut memory);
        if review.steps.iter().any(|step| matches!(step, Step::Report(_))) {
            return Some((elapsed.as_secs(), review.steps));
        }
        elapsed = review.deadline?;
    }
    None
}

#[test]
fn a_retry_probes_all_nodes_and_moves_only_idle_resources() {
    for (first, allowed, probes_of_first) in
        [("Filesystem", 3, 2), ("IPaddr2", 3, 2), ("my-vip", 1, 0)]
    {
        let (_, steps) =
            first_decision(failed_everywhere(&[first, "app", "IPaddr"]).cib(), &[]).unwrap();
        let probes = |id| {
            steps
                .iter()
                .filter(|step| matches!(step, Step::Probe { resource, .. } if resource.id == id))
                .count()
        };
        assert_eq!([first, "app", "IPaddr"].map(probes), [probes_of_first, 3, 3], "{first}");
        let is_expected = |step: &Step| matches!(step, Step::Report(Decision::Retry { nodes, .. }) if nodes.len() == allowed);
        assert!(steps.iter().any(is_expected), "{first}: {steps:?}");
    }
}

#[test]
fn a_retry_waits_for_related_actions_and_for_a_shutdown() {
    let mut cib = failed_everywhere(&["db", "app"]).cib().clone();
    assert!(first_decision(&cib, &["other"]).is_some());
    assert!(first_decision(&cib, &["db"]).is_none());
    Step::SetAttribute { node: "n1".into(), name: "shutdown".into(), value: Some("1") }
        .apply(&mut cib);
    assert!(first_decision(&cib, &[]).is_none());
}

#[test]
fn only_an_administrators_threshold_moves_a_healthy_service() {
    for (agents, moves) in
        [(["db", "app"], false), (["Filesystem", "app"], true), (["app", "web"], true)]
    {
        assert_eq!(
            after_crashes(running(&agents), 3).after.nodes_of("app") != ["n1"],
            moves,
            "{agents:?}"
        );
    }
    let chosen = running(&["db", "app"]).cib().to_xml().replace("understudy-default-", "");
    assert_ne!(
        after_crashes(settled(&Document::parse(&chosen).unwrap()), 3).after.nodes_of("db"),
        ["n1"]
    );
}

#[test]
fn failures_expire_unless_that_would_cause_a_failback() {
    let expiry = |crashes| {
        first_decision(after_crashes(running(&["app"]), crashes).cib(), &[]).map(|(time, _)| time)
    };
    assert_eq!([1, 3].map(expiry), [Some(600), None]);
}

#[test]
fn a_forecast_retries_after_crashes_but_expects_a_failed_start_to_fail_again() {
    assert_eq!(after_crashes(running(&["app"]), 9).after.nodes_of("app"), ["n1"]);
    assert_eq!(settled(failed_everywhere(&["app"]).cib()).after.nodes_of("app"), [""; 0]);
}

#[test]
fn a_forecast_fences_for_a_failed_stop_whatever_has_failed_before() {
    for earlier in ["other", "app"] {
        let mut cib = running(&["app"]).cib().clone();
        Kind::FailedStop.write(&mut cib, [&Record::new(earlier, "", Some(EPOCH), "shared")]);
        let events = [
            simulate::Event::Result("app_monitor_5000@n1=1".into()),
            simulate::Event::Fails("app_stop_0@n1=1".into()),
        ];
        let after = crate::simulate(&cib, &events, date(0), Default::default()).unwrap().after;
        assert_eq!(after.up, ["n2", "n3"], "{earlier}");
        assert_eq!(after.nodes_of("app").len(), 1, "{earlier}");
    }
}

#[test]
fn a_hold_of_release_0_4_cancels_only_the_preference_for_its_node() {
    let moved = after_crashes(running(&["app"]), 3);
    let (mut cib, home) = (moved.cib().clone(), moved.after.nodes_of("app")[0]);
    Step::SetAttribute {
        node: "n1".into(),
        name: "fail-count-app#monitor_5000".into(),
        value: None,
    }
    .apply(&mut cib);
    let moves =
        |cib: &Document| !plan_live(cib, date(0), &Options::default()).summary.resources.is_empty();
    assert!(moves(&cib));
    Kind::NoFailback.write(&mut cib, [&Record::new("g", "n1", None, home)]);
    assert!(!moves(&cib));
    let third = if home == "n2" { "n3" } else { "n2" };
    let preference =
        format!("<rsc_location id='new' rsc='g' node='{third}' score='60'/></constraints>");
    assert!(moves(&Document::parse(&cib.to_xml().replace("</constraints>", &preference)).unwrap()));
}

#[test]
fn the_first_retry_follows_a_short_pause_and_later_pauses_are_bounded() {
    let cib = failed_everywhere(&["app"]);
    assert_eq!(first_decision(cib.cib(), &[]).map(|(time, _)| time), Some(1));
    assert_eq!([1, 2, 4, u32::MAX].map(|attempts| backoff(attempts).as_secs()), [3, 6, 15, 15]);
}

#[test]
fn nothing_is_retried_that_is_disabled_or_in_maintenance_or_without_the_option() {
    let failed = failed_everywhere(&["app"]);
    for (scope, name, value) in [
        (Scope::Resource("g"), "target-role", "Stopped"),
        (Scope::Resource("g"), "is-managed", "false"),
        (Scope::Cluster, "maintenance-mode", "true"),
        (Scope::Cluster, OPTION, "false"),
    ] {
        let mut editor = Editor::unconditional(failed.cib());
        editor.set(scope, name, value).unwrap();
        let steps = first_decision(&editor.into_cib(), &[]).map(|(_, steps)| steps);
        let is_retry = |step: &Step| matches!(step, Step::Report(Decision::Retry { .. }));
        assert!(!steps.iter().flatten().any(is_retry), "{name}: {steps:?}");
    }
}

#[test]
fn an_address_leaves_a_dead_link_only_for_a_live_one() {
    let address = "<instance_attributes id='p'><nvpair id='ip' name='ip' value='192.0.2.9'/></instance_attributes>";
    let text = running(&["IPaddr2"]).cib().to_xml().replacen(
        "<operations>",
        &format!("{address}<operations>"),
        1,
    );
    let cluster = settled(&Document::parse(&text).unwrap());
    let is_banned = |dead: &[&str]| {
        let mut cib = cluster.cib().clone();
        let links = dead.iter().map(|node| Record::new("eth0", node, None, "192.0.2.0/24"));
        Kind::DeadLink.write(&mut cib, &Vec::from_iter(links));
        let (_, steps) = first_decision(&cib, &[]).unwrap_or_default();
        steps.iter().for_each(|step| step.apply(&mut cib));
        Kind::LinkBan.read(&cib).any(|ban| ban.node == "n1")
    };
    assert_eq!([is_banned(&["n1"]), is_banned(&["n1", "n2", "n3"])], [true, false]);
}
