//! The decisions of self-healing, and their part in forecasts.

use std::time::Duration;

use cib_model::records::{DeadLink, FailedStop, LinkBan, NoFailback, Record, Records};
use cib_model::self_healing::OPTION;
use cib_model::settings::{Editor, Scope};
use cib_model::{DateTime, Document};
use policy_engine::forecast::{Assumptions, Event, Forecast, settle};
use policy_engine::healing::{Decision, Memory, Moment, Occasion, Step, apply, backoff, review};
use policy_engine::{Options, plan, simulate};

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

fn set(cib: &mut Document, node: &str, name: &str, value: Option<&str>) {
    apply(
        &[Step::SetAttribute {
            node: node.into(),
            name: name.into(),
            value: value.map(Into::into),
        }],
        cib,
    );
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
    set(&mut cib, "n1", "shutdown", Some("1"));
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
fn a_crashing_worker_leaves_its_database_on_the_node_that_it_has_moved_to() {
    let crashes = |cluster: Forecast, id, node| {
        (0..3).fold(cluster, |it, _| it.then(&[crash(id, node)]).unwrap())
    };
    let moved = crashes(running(&["db", "app"]), "db", "n1");
    assert_eq!(moved.after.nodes_of("db"), ["n2"]);
    assert_eq!(crashes(moved, "app", "n2").after.nodes_of("db"), ["n2"]);
}

#[test]
fn failures_expire_unless_that_would_cause_a_failback() {
    let expiry = |crashes| {
        first_decision(after_crashes(running(&["app"]), crashes).cib(), &[]).map(|(time, _)| time)
    };
    assert_eq!([1, 3].map(expiry), [Some(600), None]);
}

/// The cluster with these texts inserted before the end of the `constraints`, and of the `resources`.
fn with(cluster: &Forecast, resources: &str, constraints: &str) -> Forecast {
    let text = cluster.cib().to_xml().replace("</resources>", &format!("{resources}</resources>"));
    settled(
        &Document::parse(&text.replace("</constraints>", &format!("{constraints}</constraints>")))
            .unwrap(),
    )
}

fn ban(resource: &str, node: &str) -> String {
    format!(
        "<rsc_location id='not-{resource}-{node}' rsc='{resource}' node='{node}' score='-INFINITY'/>"
    )
}

#[test]
fn the_default_threshold_goes_round_the_nodes_without_a_retry() {
    let (mut cluster, mut nodes) = (running(&["app"]), Vec::new());
    for _ in 0..6 {
        cluster = after_crashes(cluster, 3);
        assert!(first_decision(cluster.cib(), &[]).is_none_or(|(time, _)| time >= 600));
        nodes.push(cluster.after.nodes_of("app").concat());
    }
    assert_eq!(nodes, ["n2", "n3", "n1", "n2", "n3", "n1"]);
}

#[test]
fn the_default_threshold_bans_no_node_unless_another_can_take_the_service() {
    let rival = "<primitive id='rival' class='ocf' provider='heartbeat' type='Dummy'/>";
    let apart = "<rsc_colocation id='apart' rsc='g' with-rsc='rival' score='-INFINITY'/>";
    let follower = "<rsc_colocation id='near' rsc='g' with-rsc='rival' score='INFINITY'/>";
    for constraints in [
        [ban("g", "n2"), ban("g", "n3")].concat(),
        [ban("g", "n2"), ban("rival", "n1"), ban("rival", "n2"), apart.into()].concat(),
        [ban("rival", "n2"), ban("rival", "n3"), follower.into()].concat(),
    ] {
        let cluster = after_crashes(with(&running(&["app"]), rival, &constraints), 7);
        assert_eq!(cluster.after.nodes_of("app"), ["n1"], "{constraints}");
    }
}

#[test]
fn a_default_ban_lapses_when_no_other_node_is_usable_and_the_service_then_stays() {
    let standby = |on| ["n2", "n3"].map(|node| Event::Standby { node: node.into(), on });
    let cornered = after_crashes(running(&["app"]), 3).then(&standby(true)).unwrap();
    assert_eq!(cornered.after.nodes_of("app"), ["n1"]);
    assert_eq!(cornered.then(&standby(false)).unwrap().after.nodes_of("app"), ["n1"]);
}

#[test]
fn an_address_leaves_an_instance_that_keeps_crashing_and_the_instance_restarts() {
    let resources = "<clone id='webs'><primitive id='web' class='ocf' provider='heartbeat' type='nginx'><operations>\
        <op id='web-m' name='monitor' interval='5s'/></operations></primitive></clone>";
    let near = "<rsc_colocation id='near' rsc='g' with-rsc='webs' score='INFINITY'/>";
    let mut cluster = with(&running(&["IPaddr2"]), resources, near);
    for count in 1..=4 {
        cluster = cluster.then(&[crash("web", "n1")]).unwrap();
        assert_eq!(cluster.after.nodes_of("web").len(), 3);
        assert_eq!(cluster.after.nodes_of("IPaddr2") == ["n1"], count < 3, "{count}");
    }
}

#[test]
fn an_old_failure_stops_no_service_that_runs_and_refuses_no_move() {
    let mut cib = after_crashes(running(&["app"]), 1).cib().clone();
    set(&mut cib, "n1", "fail-count-app#start_0", Some("INFINITY"));
    assert!(settled(&cib).changes.is_empty());
    let (_, steps) = first_decision(&cib, &[]).unwrap();
    apply(&steps, &mut cib);
    assert!(!cib.to_xml().contains("fail-count-app"));

    let back = "<rsc_location id='cli-prefer-g' rsc='g' node='n1' score='INFINITY'/>";
    assert_eq!(with(&after_crashes(running(&["app"]), 3), "", back).after.nodes_of("app"), ["n1"]);
}

#[test]
fn all_retries_that_are_due_happen_in_one_step() {
    let ids = Vec::from_iter((0..9).map(|number| format!("app{number}")));
    let service =
        |id| format!("<primitive id='{id}' class='ocf' provider='heartbeat' type='Dummy'/>");
    let order = |id| format!("<rsc_order id='{id}-o' first='other' then='{id}'/>");
    let cluster = with(
        &running(&["db"]),
        &String::from_iter(ids.iter().map(service)),
        &String::from_iter(ids.iter().map(order)),
    );
    let starts = ids.iter().flat_map(|id| ["n1", "n2", "n3"].map(|node| fails(id, "start", node)));
    let crashes = ids.iter().map(|id| crash(id, cluster.after.nodes_of(id)[0]));
    let mut cib = cluster.then(&Vec::from_iter(starts.chain(crashes))).unwrap().cib().clone();
    let (_, steps) = first_decision(&cib, &[]).unwrap();
    apply(&steps, &mut cib);
    let after = settled(&cib).after;
    let count = |node| ids.iter().filter(|id| after.nodes_of(id) == [node]).count();
    assert_eq!(["n1", "n2", "n3"].map(count), [2, 4, 3]);
}

#[test]
fn a_forecast_expects_a_failed_start_to_fail_again() {
    assert_eq!(settled(failed_everywhere(&["app"]).cib()).after.nodes_of("app"), [""; 0]);
}

#[test]
fn a_forecast_is_open_if_only_a_retry_can_bring_a_service_back() {
    let starts = ["n1", "n2"].map(|node| fails("app", "start", node));
    let cornered = running(&["app"]).then(&[&starts[..], &[crash("app", "n1")]].concat()).unwrap();
    assert_eq!(cornered.after.nodes_of("app"), ["n3"]);
    let lost = settled(cornered.cib()).then(&[Event::NodeFails("n3".into())]).unwrap();
    assert_eq!(lost.after.nodes_of("app"), ["n1"]);
    assert!(lost.assess().basis.unknown.unwrap().starts_with("app returns only if a retry"));
}

#[test]
fn a_forecast_retries_a_service_that_a_users_threshold_has_banned_everywhere() {
    let chosen = running(&["app"]).cib().to_xml().replace("understudy-default-", "");
    let cluster = after_crashes(settled(&Document::parse(&chosen).unwrap()), 9);
    assert_eq!(cluster.after.nodes_of("app").len(), 1);
}

#[test]
fn a_forecast_fences_for_a_failed_stop_whatever_has_failed_before() {
    for earlier in ["other", "app"] {
        let mut cib = running(&["app"]).cib().clone();
        let (primitive, retried_on) = (earlier.to_owned(), ["shared".to_owned()].into());
        let stop = FailedStop {
            primitive,
            target: None,
            fenced_at: Some(EPOCH),
            retried_on,
            stuck_at: None,
        };
        Records::of([stop]).write(&mut cib);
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
    set(&mut cib, "n1", "fail-count-app#monitor_5000", None);
    let moves = |cib: &Document| !plan(cib, date(0), &Options::live()).summary.resources.is_empty();
    assert!(moves(&cib));
    let hold =
        NoFailback { resource: "g".into(), node: "n1".into(), home: home.into(), lead: None };
    Records::of([hold]).write(&mut cib);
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
        let links = dead.iter().map(|node| DeadLink {
            link: "eth0".into(),
            node: (*node).into(),
            networks: "192.0.2.0/24".into(),
        });
        Records::of(links).write(&mut cib);
        let (_, steps) = first_decision(&cib, &[]).unwrap_or_default();
        apply(&steps, &mut cib);
        LinkBan::read(&cib).any(|ban| ban.node == "n1")
    };
    assert_eq!([is_banned(&["n1"]), is_banned(&["n1", "n2", "n3"])], [true, false]);
}
