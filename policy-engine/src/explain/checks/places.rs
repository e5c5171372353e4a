//! Finds resources that cannot run anywhere even with all nodes online, and constraints that have no effect.
//!
//! A resource is reported only if it gets no node under both the most favourable run-time state and the state recorded
//! in the CIB.

use super::{Code, Finding};
use crate::actions::Graph;
use crate::cluster::restrictions::{fixed_attributes, is_volatile};
use crate::cluster::situation::Situation;
use crate::cluster::{Cluster, presumed};
use crate::explain::{Decision, Loss, Outcome, Placement, Record, Source, remarks, with_graph};
use crate::model::ids::ResourceId;
use cib_model::{Document, Element, ElementId, Score};
use std::collections::BTreeSet;

/// Bans that are wanted, or a state of the cluster: no mistake of the configuration.
const WANTED: [&str; 4] = ["target-role", "ticket", "instances", "removed"];
/// Settings by which an administrator holds resources back.
const SWITCHES: [&str; 6] = [
    "target-role",
    "is-managed",
    "maintenance",
    "maintenance-mode",
    "stop-all-resources",
    "standby",
];

pub(super) fn check(cluster: &Cluster<'_>) -> Vec<Finding> {
    if presumed::members(cluster.document).next().is_none() {
        return Vec::new();
    }
    let (fixed, now) = (fixed_attributes(cluster.document), cluster.now);
    let favourable = favourable(cluster.document, &fixed);
    let mut out = ineffective_rules(cluster, &fixed);
    let mut stranded = with_graph(&favourable, now, false, |graph| primitives(graph, false));
    stranded.retain(|id| cluster.resource_named(id).is_some_and(|r| !cluster.is_disabled(r)));
    if !stranded.is_empty() && presumed::has_status(cluster.document) {
        let placed = with_graph(cluster.document, now, false, |graph| primitives(graph, true));
        stranded.retain(|id| !placed.contains(id));
    }
    if !stranded.is_empty() {
        out.extend(findings(&Record::of_document(&favourable, now), stranded));
    }
    out
}

/// The ids of the primitives of which some instance has a node, or of which none has.
fn primitives(graph: &Graph<'_, '_>, placed: bool) -> BTreeSet<String> {
    let leaves = || graph.order().iter().flat_map(|top| graph.leaves(*top));
    let id = |leaf| graph.resource(leaf).base_id.to_string();
    let some: BTreeSet<String> =
        leaves().filter(|r| graph.assigned(*r).is_some()).map(id).collect();
    let counts = |r: &ResourceId| !graph.cluster.is_further_replica(*r);
    if placed {
        some
    } else {
        leaves().filter(counts).map(id).filter(|id| !some.contains(id)).collect()
    }
}

/// Rules that have expired, or that hold on no node whatever happens at run time.
fn ineffective_rules(cluster: &Cluster<'_>, fixed: &BTreeSet<&str>) -> Vec<Finding> {
    let effective = cluster.locations.iter().filter(|location| !location.nodes.is_empty());
    let mut seen: BTreeSet<&str> = effective.map(|location| &*location.id).collect();
    let idle = cluster.locations.iter().filter(|location| seen.insert(&location.id));
    let finding = |Source { constraint, text, .. }| {
        let element = cluster.lookups.location(constraint.as_deref()?)?;
        let has_expired = remarks::end(cluster.lookups.rule_of(element)?, cluster.now).is_some();
        (has_expired || !is_volatile(element, fixed)).then(|| {
            Finding::on(Code::IneffectiveConstraint, element.xml_id().unwrap_or_default(), text)
        })
    };
    idle.filter_map(|location| remarks::without_effect(cluster, location))
        .filter_map(finding)
        .collect()
}

fn findings(record: &Record, mut stranded: BTreeSet<String>) -> Vec<Finding> {
    let first = record.placements.iter().filter(|placement| stranded.remove(&placement.base_id));
    let mut all: Vec<(&Placement, Vec<&Source>)> =
        first.filter_map(|placement| Some((placement, reasons(placement)?))).collect();
    // The dependents of a stranded resource would only repeat its finding.
    let follows = |reasons: &[&Source]| reasons.iter().all(|reason| reason.kind == "colocation");
    if all.iter().any(|(_, reasons)| !follows(reasons)) {
        all.retain(|(_, reasons)| !follows(reasons));
    }
    let finding = |(placement, reasons): (&Placement, Vec<&Source>)| {
        let reasons: Vec<String> = reasons.iter().map(ToString::to_string).collect();
        let id = &placement.base_id;
        let text = format!("{id} can run on no node, even if all are up: {}", reasons.join("; "));
        Finding::on(Code::NoNode, id, text)
    };
    all.into_iter().map(finding).collect()
}

/// What bans a resource from every node; none if it is not to run, or waits for a node that is not up.
fn reasons(placement: &Placement) -> Option<Vec<&Source>> {
    let waits = |outcome: &Outcome| matches!(outcome, Outcome::Lost(Loss::Unavailable(_)));
    if placement.decision != Decision::Scores || placement.nodes.iter().any(|n| waits(&n.outcome)) {
        return None;
    }
    let bans = placement.nodes.iter().filter_map(|node| {
        let mut all = node.contributions.iter().chain(&node.later);
        let first = all.clone().find(|part| part.after == Score::MINUS_INFINITY);
        first.or_else(|| all.rfind(|part| part.change() < 0)).map(|part| &part.source)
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

/// The configuration with all nodes up, nothing held back, and without what depends on run-time state:
/// tickets, roles, times, and attributes that the configuration does not set.
fn favourable(document: &Document, fixed: &BTreeSet<&str>) -> Document {
    let original = presumed::all_up(document);
    let mut out = original.clone();
    let Some(configuration) = original.root().child("configuration") else { return out };
    for pair in configuration.descendants() {
        let is_parameter = pair.parent().is_some_and(|block| block.name() == "instance_attributes")
            && pair.ancestors().any(|element| element.name() == "resources");
        if !is_parameter && pair.attribute("name").is_some_and(|name| SWITCHES.contains(&name)) {
            out.remove(pair.id());
        }
    }
    for constraint in configuration.child("constraints").into_iter().flat_map(Element::children) {
        let is_volatile = is_volatile(constraint, fixed);
        match constraint.name() {
            "rsc_ticket" => out.remove(constraint.id()),
            "rsc_colocation" if is_volatile || has_role(constraint) => out.remove(constraint.id()),
            "rsc_location" if is_volatile => allow_everywhere(&mut out, constraint),
            _ => {}
        }
    }
    out
}

fn has_role(colocation: Element<'_>) -> bool {
    let mut elements = std::iter::once(colocation).chain(colocation.descendants());
    elements.any(|element| {
        let roles = ["rsc-role", "with-rsc-role", "role"].map(|name| element.attribute(name));
        roles.iter().flatten().any(|role| *role != "Started")
    })
}

/// Replaces a constraint's rule by one that allows every node.
fn allow_everywhere(out: &mut Document, location: Element<'_>) {
    let rules: Vec<ElementId> = location.children_named("rule").map(Element::id).collect();
    rules.into_iter().for_each(|rule| out.remove(rule));
    let rule = out.append_element(location.id(), "rule");
    let expression = out.append_element(rule, "expression");
    let id = location.xml_id().unwrap_or_default();
    out.set_attribute(rule, "id", &format!("{id}-anywhere"));
    out.set_attribute(rule, "score", "0");
    out.set_attribute(expression, "id", &format!("{id}-any-node"));
    out.set_attribute(expression, "attribute", "#uname");
    out.set_attribute(expression, "operation", "defined");
}
