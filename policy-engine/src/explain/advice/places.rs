//! Resources that no node can run though all are up, and constraints without effect.

use super::{Advice, Topic};
use crate::cluster::input::generate;
use crate::cluster::{Cluster, Switches};
use crate::explain::{Decision, Loss, Outcome, Placement, Record, Source};
use crate::{actions, ordering, placement};
use cib_model::{DateTime, Document, Score};

/// What is a state of the cluster, or wanted: no mistake of the configuration.
const WANTED: [&str; 4] = ["target-role", "ticket", "instances", "removed"];

pub(super) fn advice(document: &Document, now: DateTime) -> Vec<Advice> {
    let record = record(&all_up(document), now);
    let mut out: Vec<Advice> = Vec::new();
    let mut stranded: Vec<(&Placement, Vec<&Source>)> = Vec::new();
    for placement in &record.placements {
        let idle = placement.remarks.iter().filter(|remark| remark.kind == "location");
        for remark in idle {
            let advice = Advice::new(Topic::Constraint, remark.constraint.as_deref(), &remark.text);
            if !out.contains(&advice) {
                out.push(advice);
            }
        }
        stranded.extend(reasons(placement).map(|reasons| (placement, reasons)));
    }
    // Whoever depends on a stranded resource is so because of that one.
    let follows = |reasons: &[&Source]| reasons.iter().all(|reason| reason.kind == "colocation");
    let has_cause = stranded.iter().any(|(_, reasons)| !follows(reasons));
    for (placement, reasons) in stranded {
        if has_cause && follows(&reasons) {
            continue;
        }
        let told: Vec<String> = reasons.iter().map(|reason| reason.to_string()).collect();
        let id = &placement.base_id;
        let text = format!("{id} can run on no node, even if all are up: {}", told.join("; "));
        let advice = Advice::new(Topic::Placement, Some(id), text);
        if !out.contains(&advice) {
            out.push(advice);
        }
    }
    out
}

/// What bans a resource from every node; none if it has one, is not to run, or waits for a node that is not up.
fn reasons(placement: &Placement) -> Option<Vec<&Source>> {
    let waits = |outcome: &Outcome| matches!(outcome, Outcome::Lost(Loss::Unavailable(_)));
    if placement.variant != "primitive"
        || placement.assigned.is_some()
        || placement.decision != Decision::Scores
        || placement.nodes.iter().any(|node| waits(&node.outcome))
    {
        return None;
    }
    let bans = placement.nodes.iter().filter_map(|node| {
        let mut all = node.contributions.iter().chain(&node.later);
        all.find(|part| part.after == Score::MINUS_INFINITY).map(|part| &part.source)
    });
    let opt_in = placement.remarks.iter().filter(|remark| remark.kind == "opt-in");
    let mut reasons: Vec<&Source> = Vec::new();
    for reason in bans.chain(opt_in) {
        if !reasons.contains(&reason) {
            reasons.push(reason);
        }
    }
    let is_wanted = reasons.iter().any(|reason| WANTED.contains(&reason.kind));
    (!is_wanted && !reasons.is_empty()).then_some(reasons)
}

/// The configuration with all its nodes online and nothing recorded.
fn all_up(document: &Document) -> Document {
    let mut out = document.clone();
    let root = out.root_id();
    if let Some(status) = out.root().child("status").map(|status| status.id()) {
        out.remove(status);
    }
    let members = out.root().descendants().filter(|node| {
        node.name() == "node" && node.attribute("type").is_none_or(|kind| kind == "member")
    });
    let nodes: Vec<(String, String)> = members
        .filter_map(|node| Some((node.xml_id()?.to_owned(), node.attribute("uname")?.to_owned())))
        .collect();
    out.set_attribute(root, "have-quorum", "1");
    let status = out.append_element(root, "status");
    for (id, name) in nodes {
        let state = out.append_element(status, "node_state");
        for (attribute, value) in [
            ("id", id.as_str()),
            ("uname", &name),
            ("in_ccm", "true"),
            ("crmd", "online"),
            ("join", "member"),
            ("expected", "member"),
        ] {
            out.set_attribute(state, attribute, value);
        }
    }
    out
}

fn record(document: &Document, now: DateTime) -> Record {
    let generated = generate(document);
    let switches = Switches { trace: true, ..Switches::default() };
    let cluster = Cluster::read(document, &generated, now, switches).for_planning();
    let placement = placement::assign(&cluster);
    Record::of(ordering::settle(actions::create(&placement)).graph())
}
