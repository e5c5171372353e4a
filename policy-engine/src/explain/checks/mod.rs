//! The checks behind `lint` and `advise`.

mod agents;
mod constraints;
mod cycles;
mod fencing;
mod finding;
mod places;
mod primitives;
mod promotion;
mod settings;
mod suppressions;
mod values;

pub use agents::{Agent, AgentLookup, Agents, NoAgents};
pub use finding::{Code, Finding, Severity, UnknownCode, Urgency};
pub use suppressions::Suppression;

use super::with_graph;
use crate::cluster::input::generate;
use crate::cluster::{Cluster, Switches, presumed};
use crate::model::assumptions::Assumptions;
use crate::model::notes::{Level, Message};
use cib_model::{DateTime, Document, Element};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Checks a CIB of the current schema for mistakes, and returns the findings with errors first.
///
/// The status section is optional and is used only to rule out findings: a running resource evidently has its agent and
/// its required parameters. Findings that the CIB suppresses are left out.
pub fn lint(
    cib: &Document,
    now: DateTime,
    assumptions: &Assumptions,
    agents: &dyn Agents,
) -> Vec<Finding> {
    Suppression::split(lint_all(cib, now, assumptions, agents, &[]), cib, &[]).0
}

/// As [`lint`], including suppressed findings. `ring` has the nodes' own addresses, as far as they are known.
pub fn lint_all(
    cib: &Document,
    now: DateTime,
    assumptions: &Assumptions,
    agents: &dyn Agents,
    ring: &[IpAddr],
) -> Vec<Finding> {
    lint_for(&as_it_is, cib, now, assumptions, agents, ring)
}

/// The word that some software has for the name of a setting, or for a value of it. `None` if it has none.
type Spelling<'s> = &'s dyn Fn(&str, Option<&str>) -> Option<String>;

fn as_it_is(name: &str, value: Option<&str>) -> Option<String> {
    Some(value.unwrap_or(name).to_owned())
}

/// As [`lint_all`], but it suggests only settings that the cluster's software has.
pub fn lint_for(
    spelling: Spelling<'_>,
    cib: &Document,
    now: DateTime,
    assumptions: &Assumptions,
    agents: &dyn Agents,
    ring: &[IpAddr],
) -> Vec<Finding> {
    let mut out = with_cluster(cib, now, |cluster, configuration| {
        let agents = agents::Cache::new(cluster, agents);
        let assumed: Vec<&str> = assumptions.attributes.iter().map(|a| a.name.as_str()).collect();
        let mut out = structure(cluster, configuration, assumptions, &|agent, op| {
            agents.timeout_ms(agent, op)
        });
        out.extend(settings::former_names(configuration, spelling));
        out.extend(settings::check(cluster, configuration, spelling));
        out.extend(primitives::check(cluster, &agents, ring));
        out.extend(values::check(cluster, configuration));
        out.extend(constraints::leftovers(cluster));
        out.extend(constraints::misspelt_attributes(cluster, &assumed));
        out.extend(constraints::unpromotable(cluster, configuration));
        out.extend(constraints::orders_without_colocation(cluster, configuration));
        out.extend(promotion::check(cluster, configuration));
        out.extend(fencing::levels(cluster, configuration));
        out.extend(fencing::reversed_host_maps(cluster));
        let further = scheduler_messages(cluster, configuration, &mut out);
        out.extend(further);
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
    assumptions: &Assumptions,
    advised: &dyn Fn(&str, &str) -> Option<u64>,
) -> Vec<Finding> {
    let findings = with_cluster(cib, now, |cluster, configuration| {
        let mut out = structure(cluster, configuration, assumptions, advised);
        out.extend(settings::former_names(configuration, &as_it_is));
        out
    });
    Suppression::split(findings, cib, &[]).0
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
    out.extend(cycles::check(configuration));
    out.extend(fencing::check(cluster, assumptions));
    out.extend(primitives::short_timeouts(cluster, advised));
    out
}

/// What the scheduler logs about the configuration alone, except for values that `known` reports.
fn scheduler_messages(
    cluster: &Cluster<'_>,
    configuration: Element<'_>,
    known: &mut [Finding],
) -> Vec<Finding> {
    let all_up = presumed::all_up(cluster.document);
    let notes = with_graph(&all_up, cluster.now, false, |graph| graph.all_notes());
    for finding in known.iter_mut().filter(|finding| finding.code == Code::InvalidValue) {
        let own = notes.invalid_values.iter().filter(|(subject, _)| *subject == finding.subject);
        finding.replaces = own.map(|(_, text)| text.clone()).collect();
    }
    let ids: BTreeSet<&str> = configuration.descendants().filter_map(Element::xml_id).collect();
    let finding = |Message { level, text }: Message| {
        if level < Level::Warning || known.iter().any(|finding| finding.explains(&text)) {
            return None;
        }
        let no_fencing = Finding::no_fencing();
        if no_fencing.explains(&text) {
            return Some(no_fencing);
        }
        let subject = words(&text).find(|word| ids.contains(word) && word.parse::<u64>().is_err());
        let severity = if level == Level::Error { Severity::Error } else { Severity::Warning };
        let finding = Finding::new(Code::Scheduler, subject.unwrap_or("cluster"), text.clone());
        Some(Finding { severity, ..finding.at(subject) })
    };
    notes.messages.into_iter().filter_map(finding).collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"-_.".contains(c))
}

/// The `nvpair`s of one block with their names, references resolved.
fn pairs<'d>(cluster: &Cluster<'d>, block: Element<'d>) -> Vec<(&'d str, Element<'d>)> {
    let resolve = |element| cluster.lookups.references.resolve(element).ok();
    let pairs = resolve(block).into_iter().flat_map(|block| block.children_named("nvpair"));
    pairs.filter_map(resolve).filter_map(|pair| Some((pair.attribute("name")?, pair))).collect()
}
