//! The planner and the state machine, on simulated clusters.

#![allow(clippy::disallowed_methods, reason = "the fixtures come from policy-engine alone")]

use std::time::Duration;

use cib_model::settings::{Editor, Scope};
use cib_model::{DateTime, Document};
use cluster_policy::health::{Membership, QuorumDevice, Voter};
use policy_engine::forecast::{Assumptions, Event, settle};

use super::machine::{self, Action, Machine};
use super::plan::Planner;
use super::record::{Options, Phase, Record, State};
use super::view::{Concern, Fencing, Job, Kind, Report, View};

const WEB: &str = r#"<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>"#;
const NODES: [&str; 3] = ["a", "b", "c"];

fn prefers(resource: &str, node: &str, score: &str) -> String {
    format!(
        r#"<rsc_location id="{resource}-{node}" rsc="{resource}" node="{node}" score="{score}"/>"#
    )
}

/// Three nodes with sticky resources, seen from c. The fence device can run only on a.
fn cluster(resources: &str, constraints: &str) -> View {
    let bans = prefers("fence", "b", "-INFINITY") + &prefers("fence", "c", "-INFINITY");
    let text = format!(
        r#"<cib><configuration><crm_config/>
        <nodes><node id="1" uname="a"/><node id="2" uname="b"/><node id="3" uname="c"/></nodes>
        <resources><primitive id="fence" class="stonith" type="fence_dummy"/>{resources}</resources>
        <constraints>{bans}{constraints}</constraints>
        <rsc_defaults><meta_attributes id="m"><nvpair id="s" name="resource-stickiness" value="100"/></meta_attributes></rsc_defaults>
        </configuration></cib>"#
    );
    let now = DateTime::from_epoch(1_790_000_000, 0);
    let cib = settle(&Document::parse(&text).unwrap(), now, &Assumptions::default())
        .unwrap()
        .cib()
        .clone();
    let membership = Membership {
        local: "c".into(),
        cluster: None,
        forming: false,
        nodes: NODES.map(|name| Voter { name: name.into(), votes: Some(1) }).into(),
        links: Vec::new(),
        quorate: true,
        votes: 3,
        needed: 2,
        expected: 3,
        wait_for_all: false,
        tie_breaker: false,
        device: None,
    };
    let reports = NODES.map(|name| (name.to_owned(), Ok(Report::default()))).into();
    View { cib, now, membership, fencing: Vec::new(), reports }
}

fn order(view: &View, options: &Options, nodes: &[&str]) -> Result<String, super::Refusal> {
    let nodes: Vec<String> = nodes.iter().map(|node| (*node).to_owned()).collect();
    Ok(Planner::new(view, options)?.plan(&nodes)?.into_iter().map(|step| step.node).collect())
}

#[test]
#[ignore = "slow"]
fn a_resource_moves_once_and_the_local_node_comes_as_late_as_that_allows() {
    for home in NODES {
        let (view, options) = (cluster(WEB, &prefers("web", home, "10")), Options::default());
        let steps = Planner::new(&view, &options).unwrap().plan(&NODES.map(String::from)).unwrap();
        let changes = steps.iter().flat_map(|step| step.on_drain.iter().chain(&step.on_return));
        assert_eq!(changes.filter(|change| change.resource == "web").count(), 1, "{steps:?}");
    }
    assert_eq!(order(&cluster("", ""), &Options::default(), &NODES).unwrap(), "abc");
}

#[test]
fn a_step_that_loses_a_resource_is_refused_unless_that_is_allowed() {
    let bans = prefers("g", "a", "-INFINITY") + &prefers("g", "c", "-INFINITY");
    let view = cluster(&format!(r#"<group id="g">{WEB}</group>"#), &bans);
    let refusal = order(&view, &Options::default(), &NODES).unwrap_err().to_string();
    assert!(refusal.starts_with("without b, web would not be running"), "{refusal}");
    assert_eq!(order(&view, &Options::default(), &["a", "c"]).unwrap(), "ac");
    for id in ["web", "g"] {
        let options = Options { allow_stop: [id.to_owned()].into(), ..Options::default() };
        assert!(order(&view, &options, &NODES).is_ok());
    }
}

#[test]
fn a_step_that_loses_an_instance_of_a_unique_clone_is_refused() {
    let meta = r#"<meta_attributes id="u"><nvpair id="uu" name="globally-unique" value="true"/>
        <nvpair id="un" name="clone-node-max" value="1"/></meta_attributes>"#;
    let view = cluster(&format!(r#"<clone id="all">{meta}{WEB}</clone>"#), "");
    let refusal = order(&view, &Options::default(), &NODES).unwrap_err().to_string();
    assert!(refusal.contains("web:") && refusal.contains("would not be running"), "{refusal}");
}

#[test]
#[ignore = "slow"]
fn clones_and_bundles_may_lose_instances_but_not_their_last_promoted_one() {
    let bundle = r#"<bundle id="box"><podman image="box" replicas="3"/></bundle>"#;
    let clone = format!(
        r#"<clone id="all"><meta_attributes id="p"><nvpair id="pp" name="promotable" value="true"/></meta_attributes>{WEB}</clone>"#
    );
    let mut view = cluster(&(clone + bundle), "");
    let score = |node: &str| Event::Attribute {
        node: node.into(),
        name: "master-web".into(),
        value: Some("5".into()),
    };
    happen(&mut view, score("a"));
    let refusal = order(&view, &Options::default(), &["a"]).unwrap_err().to_string();
    assert!(refusal.starts_with("without a, web would not be promoted"), "{refusal}");
    let value = Some("3".into());
    happen(&mut view, Event::Attribute { node: "b".into(), name: "master-web".into(), value });
    let steps = Planner::new(&view, &Options::default()).unwrap().plan(&["a".into()]).unwrap();
    assert!(steps[0].on_return.iter().all(|change| !change.kind.interrupts()), "{steps:?}");
    assert!(order(&view, &Options::default(), &NODES).is_ok());
}

#[test]
#[ignore = "slow"]
fn the_promoted_node_comes_last() {
    let clone = format!(
        r#"<clone id="all"><meta_attributes id="p"><nvpair id="pp" name="promotable" value="true"/></meta_attributes>{WEB}</clone>"#
    );
    for [primary, second, third] in [["a", "b", "c"], ["b", "a", "c"], ["c", "a", "b"]] {
        let mut view = cluster(&clone, "");
        for (node, score) in [(primary, "1001"), (second, "1000"), (third, "990")] {
            let (name, value) = ("master-web".into(), Some(score.into()));
            happen(&mut view, Event::Attribute { node: node.into(), name, value });
        }
        let order = order(&view, &Options::default(), &NODES).unwrap();
        assert!(order.ends_with(primary), "{order}, with {primary} promoted");
    }
}

#[test]
fn a_remote_node_keeps_its_resources_while_its_connection_moves() {
    let far = r#"<primitive id="far" class="ocf" provider="pacemaker" type="remote"/>"#;
    let view = cluster(&format!("{far}{WEB}"), &prefers("web", "far", "INFINITY"));
    let steps =
        Planner::new(&view, &Options::default()).unwrap().plan(&NODES.map(String::from)).unwrap();
    let changes = steps.iter().flat_map(|step| &step.on_drain).map(|change| &*change.resource);
    assert_eq!(changes.filter(|id| *id != "fence").collect::<Vec<_>>(), ["far"]);
}

#[test]
fn a_resource_that_standby_does_not_move_is_refused() {
    let mut view = cluster(WEB, &prefers("web", "b", "10"));
    let value = Some("true".into());
    happen(&mut view, Event::Attribute { node: "b".into(), name: "maintenance".into(), value });
    let refusal = order(&view, &Options::default(), &["b"]).unwrap_err().to_string();
    assert!(refusal.contains("does not take web off b"), "{refusal}");
}

#[test]
fn quorum_is_counted_without_the_node_and_with_a_device_that_votes() {
    // The votes of a, b and c, the device's, those needed, and whether a may go.
    for (votes, device, needed, may_go) in [
        ([Some(1), None, Some(1)], None, 2, false),
        ([Some(1), None, Some(1)], None, 1, true),
        ([Some(1), None, Some(1)], Some(true), 2, true),
        ([Some(1), None, Some(1)], Some(false), 2, false),
        ([Some(3), Some(1), Some(1)], None, 3, false),
        ([Some(1), None, None], Some(true), 1, false),
    ] {
        let mut view = cluster(WEB, "");
        let membership = &mut view.membership;
        membership.nodes.iter_mut().zip(votes).for_each(|(node, votes)| node.votes = votes);
        membership.device = device.map(|casts| QuorumDevice { votes: 1, casts });
        membership.votes = votes.iter().flatten().sum::<u32>() + u32::from(device == Some(true));
        membership.needed = needed;
        assert_eq!(
            order(&view, &Options::default(), &["a"]).is_ok(),
            may_go,
            "{votes:?} {device:?}"
        );
    }
}

fn happen(view: &mut View, event: Event) {
    let before = settle(&view.cib, view.now, &Assumptions::default()).unwrap();
    view.cib = before.then(&[event]).unwrap().cib().clone();
}

/// A roll of a and b, with web on a.
struct Rolling {
    view: View,
    record: Record,
    machine: Machine,
    now: Duration,
}

impl Rolling {
    fn new() -> Rolling {
        let mut record =
            Record::new(1, Options::default(), ["a", "b"].map(String::from).into_iter());
        record.state = State::Running(super::record::Driver { node: "c".into(), since: 0 });
        let view = cluster(WEB, &prefers("web", "a", "10"));
        Rolling { view, record, machine: Machine::default(), now: Duration::ZERO }
    }

    /// After the command has been launched on a.
    fn launched() -> Rolling {
        let mut rolling = Rolling::new();
        assert_eq!(rolling.run(), Some(Action::Launch));
        rolling.report().job = Job::Running;
        rolling
    }

    fn report(&mut self) -> &mut Report {
        self.view.reports.get_mut("a").unwrap().as_mut().unwrap()
    }

    fn save(&mut self, next: Record) {
        for (old, new) in self.record.steps.iter().zip(&next.steps) {
            if old.standby != new.standby {
                happen(
                    &mut self.view,
                    Event::Standby { node: new.node.clone(), on: new.standby.is_some() },
                );
            }
        }
        self.record = next;
    }

    fn next(&mut self) -> Action {
        self.machine.next(self.now, &self.record, &self.view)
    }

    /// The first action other than saving; `None` if the roll stops.
    fn run(&mut self) -> Option<Action> {
        while matches!(self.record.state, State::Running(_)) {
            match self.next() {
                Action::Save(next) => self.save(next),
                action => return Some(action),
            }
        }
        None
    }

    fn expect_wait(&mut self, text: &str) {
        let action = self.run();
        assert!(
            matches!(&action, Some(Action::Wait(reason)) if reason.contains(text)),
            "{action:?}"
        );
    }

    fn expect_stop(&mut self, text: &str) {
        assert_eq!(self.run(), None);
        assert!(self.record.summary().contains(text), "{}", self.record.summary());
    }

    fn resume(&mut self, next: Record) {
        self.save(Record { state: Rolling::new().record.state, ..next });
    }

    fn phases(&self) -> Vec<(Phase, bool)> {
        self.record.steps.iter().map(|step| (step.phase, step.standby.is_some())).collect()
    }
}

#[test]
fn the_next_node_waits_for_a_pending_reboot_and_for_the_return() {
    let mut roll = Rolling::launched();
    roll.expect_wait("still runs");
    let unsettled = Some("a shutdown is scheduled".to_owned());
    *roll.report() = Report { job: Job::Exited(0), unsettled, ..Report::default() };
    roll.expect_wait("a shutdown is scheduled");
    assert!(!machine::may_release(&roll.record.steps[0].clone(), Some(roll.report())));

    happen(&mut roll.view, Event::NodeLeaves("a".into()));
    roll.view.reports.remove("a");
    roll.expect_wait("offline");
    roll.view.reports.insert("a".into(), Ok(Report { job: Job::Exited(0), ..Report::default() }));
    roll.expect_wait("a is not online");
    assert_eq!(roll.phases(), [(Phase::Returning, true), (Phase::Waiting, false)]);

    happen(&mut roll.view, Event::NodeJoins("a".into()));
    assert_eq!(roll.run(), Some(Action::Launch));
    assert_eq!(roll.phases(), [(Phase::Done, false), (Phase::Running, true)]);
}

#[test]
fn an_expected_reboot_is_waited_for_until_the_timeout() {
    let mut roll = Rolling::launched();
    roll.record.options.expect_reboot = true;
    roll.report().job = Job::Exited(0);
    roll.expect_wait("a has not rebooted");
    roll.now += Duration::from_secs(1200);
    roll.expect_stop("timed out after 1200 s: a has not rebooted");
    roll.resume(machine::skip(&roll.record));
    assert_eq!(roll.run(), Some(Action::Launch));
    assert_eq!(roll.phases()[0], (Phase::Done, false));
}

#[test]
fn a_failed_command_leaves_the_node_in_standby_and_runs_again_only_on_request() {
    for (job, text) in [
        (Job::Exited(3), "status 3"),
        (Job::Signaled(9), "signal 9"),
        (Job::Vanished, "no exit status"),
    ] {
        let mut roll = Rolling::launched();
        roll.report().job = job;
        roll.expect_stop(text);
        roll.resume(roll.record.with_step(|_| ()));
        roll.expect_stop(text);
        assert_eq!((roll.phases()[0], roll.record.steps[0].attempt), ((Phase::Running, true), 0));

        roll.resume(machine::retry(&roll.record).unwrap());
        roll.report().job = Job::NotStarted;
        assert_eq!((roll.run(), roll.record.steps[0].attempt), (Some(Action::Launch), 1));
    }
}

#[test]
fn a_drain_that_loses_a_resource_is_undone() {
    let mut roll = Rolling::new();
    let Action::Save(draining) = roll.next() else { panic!("the first step is not taken") };
    roll.save(draining);
    for node in ["b", "c"] {
        happen(&mut roll.view, Event::Standby { node: node.into(), on: true });
    }
    roll.expect_wait("web was not running");
    roll.now += Duration::from_secs(30);
    roll.expect_stop("web was not running");
    assert_eq!(roll.phases()[0], (Phase::Waiting, false));
}

#[test]
fn fencing_and_new_failures_stop_the_roll_once() {
    let mut roll = Rolling::launched();
    roll.view.fencing.push(Fencing { target: "a".into(), completed: Some(roll.view.now.epoch()) });
    roll.expect_stop("has fenced a");
    roll.resume(roll.record.with_step(|_| ()));
    let [code, subject, text] = ["operation-failed", "web", "web has failed"].map(String::from);
    roll.report().concerns.push(Concern { code, subject, text, kind: Kind::Failure });
    roll.expect_stop("web has failed");
    roll.resume(roll.record.with_step(|_| ()));
    roll.expect_wait("still runs");
}

#[test]
fn an_old_fencing_that_the_driver_learns_late_does_not_stop_the_roll() {
    let mut roll = Rolling::launched();
    let completed = Some(roll.view.now.epoch() - 300);
    roll.view.fencing.push(Fencing { target: "a".into(), completed });
    roll.expect_wait("still runs");
    roll.view.fencing.push(Fencing { target: "a".into(), completed: None });
    roll.expect_stop("has fenced a");
}

#[test]
fn quorum_is_checked_again_before_the_command_starts() {
    let mut roll = Rolling::new();
    assert_eq!(roll.run(), Some(Action::Launch));
    (roll.view.membership.nodes[1].votes, roll.view.membership.votes) = (None, 2);
    roll.expect_wait("quorum would be lost");
}

#[test]
fn only_a_standby_that_the_roll_has_set_is_its_own() {
    let node = Scope::Node("b");
    for (before, meanwhile) in
        [(None, None), (Some("on"), None), (Some("off"), None), (Some("off"), Some("true"))]
    {
        let mut roll = Rolling::new();
        roll.record.steps.remove(0);
        let mut editor = Editor::unconditional(&roll.view.cib);
        before.inspect(|value| editor.set(node, "standby", value).unwrap());
        roll.view.cib = editor.clone().into_cib();
        let Action::Save(next) = roll.next() else { panic!("the first step is not taken") };
        let (free, held) = (&roll.record.steps[0], &next.steps[0]);
        super::store::standby(&mut editor, free, held, false).unwrap();
        assert!(editor.reset(node, "standby", "off").is_err());
        meanwhile.inspect(|value| editor.set(node, "standby", value).unwrap());
        super::store::standby(&mut editor, held, free, false).unwrap();
        assert_eq!(editor.settings().node("b").get("standby"), meanwhile.or(before));
    }
}

#[test]
fn the_driver_hands_its_own_node_over_to_one_that_is_done() {
    let mut roll = Rolling::new();
    roll.record = Record::new(1, Options::default(), ["a", "c", "b"].map(String::from).into_iter());
    roll.record.steps[0].phase = Phase::Done;
    assert_eq!(roll.next(), Action::HandOver);
    assert_eq!(roll.record.drivers(&roll.view.members()), ["a", "b"]);
}
