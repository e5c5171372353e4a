//! Finds dependency cycles among ordering constraints. Resources in a cycle never start.

use super::constraints::named as constraints;
use super::{Code, Finding};
use cib_model::Element;
use cib_model::scalar::parse_boolean;
use std::collections::BTreeSet;

/// A moment in the start of a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Moment<'d> {
    Begins(&'d str),
    Ends(&'d str),
    Promoted(&'d str),
}

impl<'d> Moment<'d> {
    fn resource(self) -> &'d str {
        let (Moment::Begins(id) | Moment::Ends(id) | Moment::Promoted(id)) = self;
        id
    }
}

/// One moment comes before another one, as a constraint wants it or by itself.
#[derive(Debug, Clone, Copy)]
struct Edge<'d> {
    first: Moment<'d>,
    then: Moment<'d>,
    constraint: Option<&'d str>,
}

pub(super) fn check(configuration: Element<'_>) -> Vec<Finding> {
    let mut edges = Vec::new();
    for resource in configuration.child("resources").into_iter().flat_map(Element::children) {
        starts(resource, &mut edges);
    }
    for order in constraints(configuration, "rsc_order") {
        ordering(order, &mut edges);
    }
    cycles(edges).into_iter().map(finding).collect()
}

/// A whole begins before its parts and ends after them; members of a group follow each other.
fn starts<'d>(resource: Element<'d>, edges: &mut Vec<Edge<'d>>) {
    let Some(id) = resource.xml_id() else { return };
    let mut edge = |first, then| edges.push(Edge { first, then, constraint: None });
    edge(Moment::Begins(id), Moment::Ends(id));
    edge(Moment::Ends(id), Moment::Promoted(id));
    let is_resource = |e: &Element<'d>| ["primitive", "group"].contains(&e.name());
    let parts: Vec<Element<'d>> = resource.children().filter(is_resource).collect();
    let ids: Vec<&str> = parts.iter().filter_map(|part| part.xml_id()).collect();
    for part in &ids {
        edge(Moment::Begins(id), Moment::Begins(part));
        edge(Moment::Ends(part), Moment::Ends(id));
    }
    for pair in ids.windows(2) {
        edge(Moment::Ends(pair[0]), Moment::Begins(pair[1]));
    }
    parts.into_iter().for_each(|part| starts(part, edges));
}

fn ordering<'d>(order: Element<'d>, edges: &mut Vec<Edge<'d>>) {
    if order.attribute("kind") == Some("Serialize") {
        return;
    }
    let mut edge = |first: (&'d str, &str), then: (&'d str, &str)| {
        let first = match first.1 {
            "start" => Moment::Ends(first.0),
            "promote" => Moment::Promoted(first.0),
            _ => return,
        };
        let then = match then.1 {
            "start" => Moment::Begins(then.0),
            "promote" => Moment::Promoted(then.0),
            _ => return,
        };
        edges.push(Edge { first, then, constraint: order.xml_id() });
    };
    let first_action = order.attribute("first-action").unwrap_or("start");
    if let (Some(first), Some(then)) = (order.attribute("first"), order.attribute("then")) {
        let then_action = order.attribute("then-action").unwrap_or(first_action);
        return edge((first, first_action), (then, then_action));
    }
    let mut before: Vec<(&str, &str)> = Vec::new();
    for set in order.children_named("resource_set") {
        let action = set.attribute("action").unwrap_or("start");
        let members: Vec<(&str, &str)> = set
            .children_named("resource_ref")
            .filter_map(|member| Some((member.xml_id()?, action)))
            .collect();
        if set.attribute("sequential").and_then(parse_boolean) != Some(false) {
            members.windows(2).for_each(|pair| edge(pair[0], pair[1]));
        }
        for first in &before {
            members.iter().for_each(|then| edge(*first, *then));
        }
        before = members;
    }
}

/// What is left when everything is taken away that nothing comes before, or nothing after; in pieces that hang
/// together.
fn cycles(mut edges: Vec<Edge<'_>>) -> Vec<Vec<Edge<'_>>> {
    loop {
        let firsts: BTreeSet<Moment<'_>> = edges.iter().map(|edge| edge.first).collect();
        let thens: BTreeSet<Moment<'_>> = edges.iter().map(|edge| edge.then).collect();
        let before = edges.len();
        edges.retain(|edge| thens.contains(&edge.first) && firsts.contains(&edge.then));
        if edges.len() == before {
            break;
        }
    }
    let mut out = Vec::new();
    while let Some(edge) = edges.pop() {
        let (mut piece, mut inside) = (vec![edge], BTreeSet::from([edge.first, edge.then]));
        loop {
            let touches =
                |edge: &Edge<'_>| inside.contains(&edge.first) || inside.contains(&edge.then);
            let (near, far): (Vec<_>, Vec<_>) = edges.into_iter().partition(touches);
            edges = far;
            if near.is_empty() {
                break;
            }
            inside.extend(near.iter().flat_map(|edge| [edge.first, edge.then]));
            piece.extend(near);
        }
        out.push(piece);
    }
    out
}

fn finding(cycle: Vec<Edge<'_>>) -> Finding {
    let constraints: BTreeSet<&str> = cycle.iter().filter_map(|edge| edge.constraint).collect();
    let ordered = cycle.iter().filter(|edge| edge.constraint.is_some());
    let resources: BTreeSet<&str> =
        ordered.flat_map(|edge| [edge.first.resource(), edge.then.resource()]).collect();
    let list = |names: &BTreeSet<&str>| names.iter().copied().collect::<Vec<_>>().join(", ");
    let subject = constraints.first().copied().unwrap_or_default();
    let (constraints, resources) = (list(&constraints), list(&resources));
    let text = format!(
        "orderings {constraints} form a cycle: {resources} wait for each other and never start"
    );
    Finding::new(Code::DependencyCycle, subject, text)
}
