//! Test scenarios that run the replicated cluster state with the real scheduler and simulated agents. Incorrect
//! transitions are produced by giving the scheduler a falsified CIB.

use std::sync::Arc;
use std::time::Duration;

use cib_model::DateTime;
use lrm::operation::{CallId, Request as Operation, Resource};
use lrm::outcome::{ExecStatus, OcfExit, Outcome};
use policy_engine::{Options, plan};

use super::*;
use crate::removals::Removals;
use crate::run::Run;

const PLAIN: &str = "<primitive id='r' class='ocf' provider='p' type='T'/>";
const MIGRATES: &str = "<primitive id='r' class='ocf' provider='p' type='T'><meta_attributes id='m'>\
    <nvpair id='migrate' name='allow-migrate' value='true'/></meta_attributes></primitive>";
const PROMOTABLE: &str = "<clone id='c'><meta_attributes id='m'><nvpair id='p' name='promotable' value='true'/>\
    </meta_attributes><primitive id='r' class='ocf' provider='p' type='T'/></clone>";

struct Harness {
    ledger: Ledger,
    /// The exit code of a monitor on each node where the resource is active.
    active: BTreeMap<u32, OcfExit>,
    /// The orders of the latest transition on the resource, except probes that found nothing.
    calls: Vec<String>,
}

/// Bans the resource from all other nodes.
fn only_on(node: u32) -> impl Fn(&mut Document) {
    move |cib| {
        let constraints = cib.elements().find(|one| one.name() == "constraints").unwrap().id();
        for other in (1..=3).filter(|other| *other != node) {
            let ban = cib.append_element(constraints, "rsc_location");
            let (id, name) = (format!("ban{other}"), format!("node{other}"));
            for pair in [("id", &*id), ("rsc", "r"), ("node", &name), ("score", "-INFINITY")] {
                cib.set_attribute(ban, pair.0, pair.1);
            }
        }
    }
}

fn unchanged(_: &mut Document) {}

impl Harness {
    fn new(resource: &str) -> Harness {
        let node = |id| {
            format!(
                "<node id='{id}' uname='node{id}'><instance_attributes id='a{id}'>\
                 <nvpair id='score{id}' name='master-r' value='{}'/></instance_attributes></node>",
                10 - id
            )
        };
        let text = format!(
            "<cib validate-with='pacemaker-4.0' have-quorum='1'><configuration><crm_config/><nodes>{}</nodes>\
             <resources>{resource}<primitive id='power' class='stonith' type='fence_x'/></resources>\
             <constraints/></configuration><status/></cib>",
            (1..=3).map(node).collect::<String>()
        );
        let names = (1..=3).map(|id| (id, format!("node{id}"))).collect();
        let mut ledger = Ledger::new(Document::parse(&text).unwrap(), names);
        (1..=3).for_each(|node| ledger.change(node, 1, Change::Join { start: 1 }).unwrap());
        Harness { ledger, active: BTreeMap::new(), calls: Vec::new() }
    }

    fn running_on_first(resource: &str) -> Harness {
        let mut harness = Harness::new(resource);
        assert_eq!(harness.transition(only_on(1)), ["start 1"]);
        harness
    }

    /// Runs the transition for an edited copy of the CIB.
    fn transition(&mut self, edit: impl Fn(&mut Document)) -> Vec<String> {
        let (mut cib, now) = (self.ledger.cib.clone(), DateTime::from_epoch(1, 0));
        edit(&mut cib);
        let basis = Basis { leader: 3, version: self.ledger.version };
        let mut run = Run::new(basis, plan(&cib, now, &Options::default()).transition);
        while self.ledger.accepts(basis) {
            for order in run.advance(&self.ledger, &BTreeSet::new(), &Removals::default(), now) {
                self.ledger.change(3, 1, order).unwrap();
            }
            if run.is_complete() {
                break;
            }
            let orders: Vec<_> = self.ledger.orders.values().map(|one| one.order.clone()).collect();
            for order in orders {
                let (node, ending) = (order.node, self.execute(order));
                self.ledger.change(node, 1, Change::Report(ending)).unwrap();
            }
        }
        std::mem::take(&mut self.calls)
    }

    fn execute(&mut self, Order { key, node, work }: Order) -> Ending {
        match work {
            Work::Run { resource, request, .. } => {
                let exit = match (resource.id.as_str(), request.action.as_str()) {
                    ("r", action) => self.agent(node, action, &request),
                    (_, "monitor") => OcfExit::NotRunning,
                    _ => OcfExit::Ok,
                };
                Ending::Ran(Box::new(result(resource, request, self.ledger.version, exit)))
            }
            Work::Fence { target, .. } => {
                self.active.remove(&target);
                self.calls.push(format!("fence {target}"));
                Ending::Done { key }
            }
            _ => Ending::Done { key },
        }
    }

    fn agent(&mut self, node: u32, action: &str, request: &Operation) -> OcfExit {
        match action {
            "monitor" if !self.active.contains_key(&node) => return OcfExit::NotRunning,
            "start" | "demote" => _ = self.active.insert(node, OcfExit::Ok),
            "promote" => _ = self.active.insert(node, OcfExit::Promoted),
            "stop" => _ = self.active.remove(&node),
            "migrate_to" => {
                let target = request.parameters.get("CRM_meta_migrate_target").unwrap();
                self.active = [(target["node".len()..].parse().unwrap(), OcfExit::Ok)].into();
            }
            _ => {}
        }
        self.calls.push(format!("{action} {node}"));
        if action == "monitor" { self.active[&node] } else { OcfExit::Ok }
    }
}

fn result(resource: Resource, request: Operation, call: u64, exit: OcfExit) -> OperationResult {
    OperationResult {
        resource: resource.id,
        agent: resource.agent,
        action: request.action,
        interval: request.interval,
        timeout: request.timeout,
        start_delay: Duration::ZERO,
        call: CallId(call as u32),
        user_data: Arc::from(&*request.user_data),
        parameters: request.parameters.clone(),
        outcome: Outcome::new(exit, ExecStatus::Done, ""),
        output: None,
        deleted: false,
        last_run: 1,
        last_change: 1,
        exec_time: Duration::ZERO,
        queue_time: Duration::ZERO,
    }
}

/// A scheduler that overlooks node 1.
fn without_first(cib: &mut Document) {
    status::node_was_fenced(cib, "1", "node1");
}

fn start_beside_first(cib: &mut Document) {
    without_first(cib);
    only_on(2)(cib);
}

const NOTHING: [&str; 0] = [];

#[test]
fn a_second_start_is_refused_and_the_holder_is_probed() {
    let mut harness = Harness::running_on_first(PLAIN);
    assert_eq!(harness.transition(start_beside_first), NOTHING);
    assert_eq!(harness.transition(only_on(2)), ["monitor 1"]);
    assert_eq!(harness.transition(only_on(2)), ["stop 1", "start 2"]);
}

#[test]
fn a_stale_claim_is_released_by_the_probe() {
    let mut harness = Harness::running_on_first(PLAIN);
    harness.active.clear();
    assert_eq!(harness.transition(start_beside_first), NOTHING);
    assert_eq!(harness.transition(only_on(2)), ["start 2"]);
}

#[test]
fn a_start_waits_for_the_fencing_of_a_lost_node() {
    let mut harness = Harness::running_on_first(PLAIN);
    harness.ledger.change(3, 1, Change::Lose { node: 1 }).unwrap();
    assert_eq!(harness.transition(start_beside_first), NOTHING);
    assert_eq!(harness.transition(only_on(2)), ["fence 1", "start 2"]);
}

#[test]
fn claims_survive_the_restart_of_a_daemon() {
    let mut harness = Harness::running_on_first(PLAIN);
    harness.ledger.change(1, 1, Change::Join { start: 2 }).unwrap();
    assert_eq!(harness.transition(start_beside_first), NOTHING);
    assert_eq!(harness.transition(unchanged), ["monitor 1"]);
}

#[test]
fn a_resource_that_a_probe_found_is_claimed() {
    let mut harness = Harness::new(PLAIN);
    harness.active.insert(1, OcfExit::Ok);
    assert_eq!(harness.transition(unchanged), ["monitor 1"]);
    assert_eq!(harness.transition(start_beside_first), NOTHING);
}

#[test]
fn a_second_promotion_is_refused() {
    let mut harness = Harness::new(PROMOTABLE);
    assert_eq!(harness.transition(unchanged).last().unwrap(), "promote 1");
    assert_eq!(harness.transition(without_first), NOTHING);
    assert_eq!(harness.transition(unchanged), ["monitor 1"]);
    assert_eq!(harness.transition(only_on(2)).last().unwrap(), "promote 2");
}

#[test]
fn migrations_pass_the_claim_on() {
    let mut harness = Harness::running_on_first(MIGRATES);
    for (from, to) in [(1, 2), (2, 3), (3, 1)] {
        let calls =
            [format!("migrate_to {from}"), format!("migrate_from {to}"), format!("stop {from}")];
        assert_eq!(harness.transition(only_on(to)), calls);
        let claims = harness.ledger.tenures.claims().filter(|(_, claim)| claim.resource == "r");
        assert!(claims.map(|(holder, _)| holder.clone()).eq([holder(to)]));
    }
}

/// Release 0.2.0 does so, and all replicas must agree.
#[test]
fn applying_a_probe_without_an_agent_releases_the_claim() {
    for exit in [OcfExit::NotInstalled, OcfExit::InvalidParameter] {
        let mut harness = Harness::running_on_first(PLAIN);
        harness.active.insert(1, exit);
        harness.ledger.change(1, 1, Change::CleanUp("r".into())).unwrap();
        assert_eq!(harness.transition(unchanged), ["monitor 1"]);
        assert!(!harness.ledger.holds(1, "r"));
    }
}
