//! Expectations with their names resolved, and their evaluation in one state.

use super::subject::{Subject, instances};
use super::{Claim, Status};
use crate::cluster::Cluster;
use crate::cluster::input::generate;
use crate::cluster::situation::Situation;
use crate::forecast::{Change, End, Forecast, Impact};
use crate::survey::judge::Judgement;
use crate::survey::services::Services;
use std::collections::BTreeSet;

/// What must hold in each state.
#[derive(Debug)]
pub(super) enum Condition {
    Runs(Subject, Tolerated),
    Together(Subject, Subject),
    Apart(Subject, Subject),
    RunsOn(Subject, BTreeSet<String>),
}

/// The interruptions that an expectation allows.
#[derive(Debug, Clone, Copy)]
pub(super) enum Tolerated {
    All,
    /// Those by a failure of the resource itself, or of its node.
    Own,
    None,
}

/// The end of a scenario.
pub(super) struct Played<'p> {
    pub state: Forecast,
    pub services: &'p Services,
    pub judgement: Judgement,
}

/// What one state shows.
pub(super) enum Evidence<'c> {
    Holds,
    /// It holds, but that depends on something unknown.
    Unknown(String),
    /// The state says nothing about it, as when only one of two resources runs.
    None,
    Broken {
        observed: String,
        /// The resources whose deciding reasons explain it.
        resources: Vec<&'c str>,
    },
}

impl Condition {
    /// Resolves the resource and node names in an expectation. Returns the expectation's status as `Err` if it can be
    /// determined without simulating a scenario, for example because a name is unknown.
    pub fn of(claim: &Claim, cluster: &Cluster<'_>, start: &Forecast) -> Result<Self, Status> {
        let unchecked = |cause| Status::Unchecked { cause };
        let find = |id: &str| Subject::find(cluster, id).map_err(unchecked);
        let node = |name: &String| match cluster.find_node(None, Some(name)) {
            Some(node) => Ok(cluster.node(node).name.to_string()),
            None => Err(unchecked(cluster.no_such_node(name))),
        };
        Ok(match claim {
            Claim::Together { resources: [a, b] } | Claim::Apart { resources: [a, b] }
                if a == b =>
            {
                return Err(unchecked(format!("it names {a} twice")));
            }
            Claim::Survives { resource } => Condition::Runs(find(resource)?, Tolerated::All),
            Claim::Untouched { resource } => Condition::Runs(find(resource)?, Tolerated::None),
            Claim::UntouchedByOthers { resource } => {
                Condition::Runs(find(resource)?, Tolerated::Own)
            }
            Claim::Together { resources: [a, b] } => Condition::Together(find(a)?, find(b)?),
            Claim::Apart { resources: [a, b] } => {
                Condition::Apart(find(a)?.on_hosts(cluster), find(b)?.on_hosts(cluster))
            }
            Claim::RunsOn { resource, nodes } => Condition::RunsOn(
                find(resource)?,
                nodes.iter().map(node).collect::<Result<_, _>>()?,
            ),
            Claim::RestartsOnly { resources } => {
                return Err(restarts_only(resources, cluster, start));
            }
        })
    }

    /// `played` is `None` for the state at rest.
    pub fn evaluate(&self, state: &Forecast, played: Option<&Played<'_>>) -> Evidence<'_> {
        let (places, at_rest) = (&state.after, played.is_none());
        match self {
            Condition::Runs(subject, tolerated) => match runs(subject, state) {
                broken @ Evidence::Broken { .. } => broken,
                other => {
                    played.and_then(|played| harmed(subject, *tolerated, played)).unwrap_or(other)
                }
            },
            Condition::RunsOn(subject, allowed) => {
                let mut nodes = subject.nodes(places);
                nodes.retain(|node| !allowed.contains(*node));
                if !nodes.is_empty() {
                    let observed = format!("{} runs on {}", subject.id, listed(&nodes));
                    return Evidence::Broken { observed, resources: vec![&subject.id] };
                }
                if at_rest { runs(subject, state) } else { Evidence::Holds }
            }
            Condition::Together(a, b) | Condition::Apart(a, b) => {
                let (here, there) = (a.serving(places), b.serving(places));
                let holds = match self {
                    _ if here.is_empty() || there.is_empty() => return Evidence::None,
                    Condition::Apart(..) => here.is_disjoint(&there),
                    _ => here.is_subset(&there) || there.is_subset(&here),
                };
                if holds {
                    return Evidence::Holds;
                }
                let (here, there) = (listed(&here), listed(&there));
                let observed = format!("{} is on {here} and {} is on {there}", a.id, b.id);
                Evidence::Broken { observed, resources: vec![&a.id, &b.id] }
            }
        }
    }
}

fn listed(nodes: &BTreeSet<&str>) -> String {
    Vec::from_iter(nodes.iter().copied()).join(", ")
}

fn harmed(
    subject: &Subject,
    tolerated: Tolerated,
    played: &Played<'_>,
) -> Option<Evidence<'static>> {
    let services = subject.instances().filter_map(|name| played.services.id_of(name));
    let mut results = services.filter_map(|id| played.judgement.of(id));
    let harmed = results.find(|result| match (result.impact, tolerated) {
        (Impact::Untouched, _) | (Impact::Interrupted, Tolerated::All) => false,
        (Impact::Interrupted, Tolerated::Own) => result.collateral,
        _ => true,
    })?;
    let observed = harmed.reason.trim_end_matches('.').to_owned();
    Some(Evidence::Broken { observed, resources: Vec::new() })
}

fn runs<'s>(subject: &'s Subject, state: &Forecast) -> Evidence<'s> {
    if let Some(harm) = state.basis.harm.as_ref().filter(|_| !state.basis.damage.is_harm_limited) {
        return Evidence::Broken { observed: harm.clone(), resources: Vec::new() };
    }
    if let Some(reason) = state.basis.unknown.clone().filter(|_| state.end == End::Limit) {
        return Evidence::Unknown(reason);
    }
    if let Some((member, lacks)) = subject.missing(&state.after, &state.basis.damage) {
        return Evidence::Broken { observed: format!("{member} {lacks}"), resources: vec![member] };
    }
    match state.end {
        End::Loop { .. } => {
            let observed = format!("the cluster does not become stable ({})", state.end);
            Evidence::Broken { observed, resources: Vec::new() }
        }
        _ => state.basis.unknown.clone().map_or(Evidence::Holds, Evidence::Unknown),
    }
}

/// The names under which changes list a resource and its members.
fn primitives(cluster: &Cluster<'_>, id: &str) -> Vec<String> {
    let leaves = instances(cluster, id).into_iter().flat_map(|named| cluster.leaves(named));
    leaves.map(|leaf| cluster.resource(leaf).printable_id().to_owned()).collect()
}

fn restarts_only(listed: &[String], cluster: &Cluster<'_>, forecast: &Forecast) -> Status {
    let Some(replaced) = &forecast.replaced else { return Status::NoChange };
    let generated = generate(replaced);
    let old = Cluster::read_configuration(replaced, &generated, cluster.now);
    let mut allowed = BTreeSet::new();
    for id in listed {
        let named = [primitives(cluster, id), primitives(&old, id)].concat();
        if named.is_empty() {
            return Status::Unchecked { cause: cluster.no_such_resource(id) };
        }
        allowed.extend(named);
    }
    let is_unwanted = |c: &&Change| c.kind.interrupts() && !allowed.contains(&c.resource);
    let unwanted: Vec<&Change> = forecast.changes.iter().filter(is_unwanted).collect();
    let Some(first) = unwanted.first() else { return Status::Holds { scenarios: 1 } };
    let all: Vec<String> = unwanted.iter().map(ToString::to_string).collect();
    Status::Broken {
        scenario: Vec::new(),
        observed: format!("the cluster will {}", all.join(", ")),
        reason: first.reason.as_ref().map(|reason| format!("It will {first} because {reason}.")),
    }
}
