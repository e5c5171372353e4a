//! What a running node adds to a CIB: its facts, its record of events, and the result of a drill.

use cib_model::Document;
use cluster_incident::exchange::{Record, Records};
use cluster_page::Board;
use cluster_policy::health::{Drift, Facts, Link, Membership, Probe, Voter, Watchdog, assess};
use serde_json::{Value, json};

use super::now;

/// A board whose node has all votes that the CIB's online nodes have.
pub fn board() -> Board {
    board_after_drill(None)
}

/// The same, with the time of a drill that found a fault.
pub fn board_after_drill(drill_alarm: Option<i64>) -> Board {
    let facts = move |cib: Option<Document>| Facts {
        drill_alarm,
        membership: cib.as_ref().map_or(Probe::NotRunning, |cib| Probe::Known(membership(cib))),
        fencing: Probe::Known(Vec::new()),
        watchdog: Probe::Known(Watchdog::Unused),
        replaced_binary: Probe::Known(None),
        drift: Probe::Known(Drift::default()),
        ..Facts::of_cib(cib.map_or(Probe::NotRunning, Probe::Known), now(), "understudy")
    };
    Board::new("Cluster").with_assessment(move |cib| assess(&facts(cib)))
}

fn membership(cib: &Document) -> Membership {
    // Guest nodes have names as ids, and no votes.
    let states = cib.elements().filter(|element| element.name() == "node_state");
    let nodes: Vec<Voter> = states
        .filter(|state| state.xml_id().is_some_and(|id| id.parse::<u32>().is_ok()))
        .map(|state| Voter {
            name: state.attribute("uname").unwrap_or_default().to_owned(),
            votes: (!matches!(state.attribute("in_ccm"), Some("0" | "false"))).then_some(1),
        })
        .collect();
    let link = |node: &Voter| Link {
        node: node.name.clone(),
        number: 0,
        address: "192.0.2.1".to_owned(),
        connected: node.votes.is_some(),
    };
    let (votes, expected) = (nodes.iter().filter_map(|node| node.votes).sum(), nodes.len() as u32);
    Membership {
        local: nodes[0].name.clone(),
        cluster: None,
        forming: false,
        links: nodes[1..].iter().map(link).collect(),
        nodes,
        quorate: 2 * votes > expected,
        votes,
        needed: expected / 2 + 1,
        expected,
        wait_for_all: false,
        tie_breaker: false,
        device: None,
    }
}

/// The record of `anna`: `lost` stops responding and is fenced, and `resource` starts on `anna`.
pub fn records(lost: &str, resource: &str) -> Records {
    let ring = |sequence| json!({"sequence": sequence, "representative": 1});
    let fencing = json!([{"node": lost, "active": [resource], "promoted": []}]);
    let events = [
        (1, 0, json!({"type": "quorum", "quorate": true, "members": ["anna", "cleo", lost]})),
        (
            2,
            63_000,
            json!({"type": "ring", "previous": ring(1), "members": ["anna", "cleo"], "left": [lost],
            "silence_ms": 3000, "token_ms": 3000}),
        ),
        (2, 63_010, json!({"type": "quorum", "quorate": true, "members": ["anna", "cleo"]})),
        (
            2,
            63_040,
            json!({"type": "decision", "transition": "7:x", "input": null, "fencing": fencing,
            "triggers": [{"type": "node_left", "node": lost}]}),
        ),
        (2, 63_045, json!({"type": "fence_requested", "target": lost, "client": null})),
        (2, 63_060, json!({"type": "fence_agent_started", "target": lost, "device": "power"})),
        (
            2,
            67_300,
            json!({"type": "fenced", "target": lost, "operation": "1", "action": "reboot",
            "executor": "anna", "ok": true}),
        ),
        (
            2,
            68_900,
            json!({"type": "operation", "resource": resource, "node": "anna", "action": "start",
            "key": "3:7:0:x", "call": 9, "failure": null, "duration_ms": 1580}),
        ),
    ];
    let entries = events.into_iter().zip(1..).map(|((sequence, ms, event), serial)| {
        let entry = json!({"node": "anna", "run": 1, "serial": serial, "event": event, "uptime_ms": ms,
            "wall_ms": now().epoch() * 1000 + ms, "position": {"ring": ring(sequence), "packet": serial}});
        serde_json::from_value(entry).expect("an entry")
    });
    let record = Record { node: "anna".to_owned(), entries: entries.collect(), clock: None };
    let other = Record { node: "cleo".to_owned(), entries: Vec::new(), clock: None };
    Records::from_stored(vec![record, other])
}

/// The result of a drill in which the failover from `node` would fail, for this reason.
pub fn drill(node: &str, reason: &str) -> Value {
    let finding =
        json!({"verdict": "would-fail", "check": "validation", "nodes": ["anna"], "text": reason});
    let time =
        json!({"seconds": 9.5, "parts": [{"name": "token", "seconds": 9.5, "measured": true}]});
    json!({"time": now().epoch(), "node": "anna", "cib_version": "0.0.1", "verdict": "would-fail", "findings": [],
    "failures": [
        {"node": "anna", "verdict": "ok", "findings": [], "takeovers": [], "duration": time},
        {"node": node, "verdict": "would-fail", "findings": [], "duration": null, "takeovers": [
            {"resource": "shop-web", "target": "anna", "verdict": "would-fail", "findings": [finding], "duration": null}]},
        {"node": "cleo", "verdict": "would-fail", "findings": [], "duration": null, "takeovers": [
            {"resource": "backup", "target": null, "verdict": "would-fail", "duration": null, "findings": [
                {"verdict": "would-fail", "check": "placement", "nodes": [], "text": "no other node may run it"}]}]},
    ]})
}
