//! The checks behind `lint` and `advise`.

mod agents;
mod circles;
mod constraints;
mod fencing;
mod finding;
mod places;
mod primitives;
mod settings;

pub use agents::{Agent, AgentLookup, Agents, NoAgents};
pub use finding::{Code, Finding, Severity, UnknownCode};

use super::with_graph;
use crate::cluster::input::generate;
use crate::cluster::{Cluster, Switches, presumed};
use crate::model::assumptions::Assumptions;
use crate::model::notes::{Level, Message};
use cib_model::{DateTime, Document, Element};
use std::collections::BTreeSet;

/// Checks a CIB of the current schema for mistakes, and returns the findings with errors first.
///
/// The status section is optional and is used only to rule out findings: a running resource evidently has its agent and
/// its required parameters.
pub fn lint(
    cib: &Document,
    now: DateTime,
    assumptions: &Assumptions,
    agents: &dyn Agents,
) -> Vec<Finding> {
    let mut out = with_cluster(cib, now, |cluster, configuration| {
        let agents = agents::Cache::new(cluster, agents);
        let assumed: Vec<&str> = assumptions.attributes.iter().map(|a| a.name.as_str()).collect();
        let mut out = structure(cluster, configuration, assumptions, &|agent, op| {
            agents.timeout_ms(agent, op)
        });
        out.extend(settings::check(cluster, configuration));
        out.extend(primitives::check(cluster, &agents));
        out.extend(constraints::leftovers(cluster));
        out.extend(constraints::misspelt_attributes(cluster, &assumed));
        out.extend(constraints::unpromotable(cluster, configuration));
        out.extend(constraints::orders_without_colocation(cluster, configuration));
        out.extend(constraints::colocations_without_role(cluster, configuration));
        out.extend(fencing::levels(cluster, configuration));
        out.extend(scheduler_messages(cluster, configuration, &out));
        out
    });
    let mut seen = BTreeSet::new();
    out.retain(|finding| seen.insert((finding.code, finding.message.clone())));
    out.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    out
}

/// The findings that have a topic of advice.
pub(super) fn with_topic(
    cib: &Document,
    now: DateTime,
    advised: &dyn Fn(&str, &str) -> Option<u64>,
) -> Vec<Finding> {
    with_cluster(cib, now, |cluster, configuration| {
        structure(cluster, configuration, &Assumptions::default(), advised)
    })
}

fn with_cluster(
    cib: &Document,
    now: DateTime,
    check: impl for<'d> FnOnce(&Cluster<'d>, Element<'d>) -> Vec<Finding>,
) -> Vec<Finding> {
    let Some(configuration) = cib.root().child("configuration") else { return Vec::new() };
    let generated = generate(cib);
    let cluster = Cluster::read(cib, &generated, now, Switches::for_document(cib)).for_planning();
    check(&cluster, configuration)
}

fn structure(
    cluster: &Cluster<'_>,
    configuration: Element<'_>,
    assumptions: &Assumptions,
    advised: &dyn Fn(&str, &str) -> Option<u64>,
) -> Vec<Finding> {
    let mut out = places::check(cluster);
    out.extend(constraints::contradictions(configuration));
    out.extend(constraints::unknown_nodes(cluster));
    out.extend(circles::check(configuration));
    out.extend(fencing::check(cluster, assumptions));
    out.extend(primitives::short_timeouts(cluster, advised));
    out.extend(settings::former_names(configuration));
    out
}

/// What the scheduler logs about the configuration alone, except for values that `known` reports.
fn scheduler_messages(
    cluster: &Cluster<'_>,
    configuration: Element<'_>,
    known: &[Finding],
) -> Vec<Finding> {
    let all_up = presumed::all_up(cluster.document);
    let messages = with_graph(&all_up, cluster.now, false, |graph| graph.all_notes().messages);
    let ids: BTreeSet<&str> = configuration.descendants().filter_map(Element::xml_id).collect();
    let is_word = |c: char| c.is_alphanumeric() || "-_.".contains(c);
    let finding = |Message { level, text }: Message| {
        let words = || text.split(|c| !is_word(c));
        let is_reported = |f: &Finding| {
            f.code == Code::InvalidValue
                && words().any(|word| word == f.subject)
                && ["invalid", "Invalid", "valid", "cannot"]
                    .iter()
                    .any(|w| words().any(|x| x == *w))
        };
        if level < Level::Warning || known.iter().any(is_reported) {
            return None;
        }
        let subject = words().find(|word| ids.contains(word) && word.parse::<u64>().is_err());
        let severity = if level == Level::Error { Severity::Error } else { Severity::Warning };
        let finding = Finding::new(Code::Scheduler, subject.unwrap_or("cluster"), text.clone());
        Some(Finding { severity, ..finding.at(subject) })
    };
    messages.into_iter().filter_map(finding).collect()
}

/// The `nvpair`s of one block with their names, references resolved.
fn pairs<'d>(cluster: &Cluster<'d>, block: Element<'d>) -> Vec<(&'d str, Element<'d>)> {
    let resolve = |element| cluster.lookups.references.resolve(element).ok();
    let pairs = resolve(block).into_iter().flat_map(|block| block.children_named("nvpair"));
    pairs.filter_map(resolve).filter_map(|pair| Some((pair.attribute("name")?, pair))).collect()
}
