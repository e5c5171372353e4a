//! What counts as running, for primitives, groups, clones and bundles.

use cluster_client::leaves;
use policy_engine::report::snapshot::{PrimitiveStatus, ResourceFacts, ResourceStatus};

use crate::Severity::{Critical, Note, Warning};
use crate::{Code, Severity};

/// A top-level resource with its primitives.
pub(super) struct Resource<'s> {
    pub facts: &'s ResourceFacts,
    status: &'s ResourceStatus,
    pub primitives: Vec<&'s PrimitiveStatus>,
}

/// How a resource falls short of its configuration.
pub(super) struct Shortfall<'s> {
    pub severity: Severity,
    pub code: Code,
    /// A predicate, such as `is not running`.
    pub state: String,
    /// If no instance runs, the first primitive that does not.
    pub stopped: Option<&'s PrimitiveStatus>,
}

impl<'s> Resource<'s> {
    pub(super) fn of(status: &'s ResourceStatus) -> Resource<'s> {
        let facts = match status {
            ResourceStatus::Primitive(PrimitiveStatus { facts, .. })
            | ResourceStatus::Group { facts, .. }
            | ResourceStatus::Clone { facts, .. }
            | ResourceStatus::Bundle { facts, .. } => facts,
        };
        Resource { facts, status, primitives: leaves(status) }
    }

    /// The primitives that are meant to run.
    pub(super) fn wanted(&self) -> impl Iterator<Item = &'s PrimitiveStatus> {
        self.primitives.iter().copied().filter(|one| !one.removed && !is_disabled(one))
    }

    /// The wanted primitives of each instance or replica; a primitive or group has one instance.
    pub(super) fn instances(&self) -> Vec<Vec<&'s PrimitiveStatus>> {
        let mut all: Vec<Vec<&PrimitiveStatus>> = match self.status {
            ResourceStatus::Clone { instances, .. } => instances.iter().map(leaves).collect(),
            ResourceStatus::Bundle { replicas, .. } => {
                replicas.iter().map(|parts| parts.iter().flat_map(leaves).collect()).collect()
            }
            _ => vec![self.primitives.clone()],
        };
        for instance in &mut all {
            // A disabled member of a group also stops the members after it.
            instance.truncate(instance.iter().take_while(|one| !is_disabled(one)).count());
            instance.retain(|one| !one.removed);
        }
        all.retain(|instance| !instance.is_empty());
        all
    }

    pub(super) fn shortfall(&self) -> Option<Shortfall<'s>> {
        let instances = self.instances();
        let down = instances.iter().filter_map(|one| one.iter().copied().find(|p| !is_running(p)));
        let (first, up) = (down.clone().next(), instances.len() - down.count());
        let (severity, code, state) = match first {
            Some(primitive) if up == 0 => {
                let is_minor = primitive.role == "Starting" || !primitive.facts.managed;
                let state = match (primitive.role, primitive.nodes.first()) {
                    ("Starting", _) => "is starting".to_owned(),
                    (_, Some((node, _, false))) => format!("was running on the lost node {node}"),
                    _ if self.wanted().any(is_running) => "is only partly running".to_owned(),
                    _ => "is not running".to_owned(),
                };
                (if is_minor { Warning } else { Critical }, Code::ResourceStopped, state)
            }
            _ if lacks_promotion(self) => {
                let severity = if self.facts.managed { Critical } else { Warning };
                (severity, Code::ResourceNotPromoted, "has no promoted instance".to_owned())
            }
            Some(_) => {
                // An anonymous clone has an instance for each node by default, banned nodes included.
                let is_usual = matches!(self.status, ResourceStatus::Clone { unique: false, .. });
                let state = format!("runs {up} of {} instances", instances.len());
                (if is_usual { Note } else { Warning }, Code::ResourceDegraded, state)
            }
            None => return None,
        };
        Some(Shortfall { severity, code, state, stopped: first.filter(|_| up == 0) })
    }

    pub(super) fn is_up(&self) -> bool {
        self.instances().iter().any(|instance| instance.iter().copied().all(is_running))
    }
}

pub(super) fn has_target_role(facts: &ResourceFacts, roles: &[&str]) -> bool {
    facts.target_role.as_ref().is_some_and(|set| roles.iter().any(|r| set.eq_ignore_ascii_case(r)))
}

pub(super) fn is_disabled(primitive: &PrimitiveStatus) -> bool {
    has_target_role(&primitive.facts, &["Stopped"])
}

pub(super) fn has_failed(primitive: &PrimitiveStatus) -> bool {
    primitive.facts.failed && !primitive.facts.failure_ignored
}

/// The history of a lost node still shows its resources as started.
pub(super) fn is_running(primitive: &PrimitiveStatus) -> bool {
    !matches!(primitive.role, "Stopped" | "Starting" | "Stopping")
        && primitive.nodes.iter().any(|(_, _, online)| *online)
        && !has_failed(primitive)
}

fn lacks_promotion(resource: &Resource<'_>) -> bool {
    let is_promotable = |one: &PrimitiveStatus| {
        one.role == "Unpromoted" && !has_target_role(&one.facts, &["Unpromoted", "Slave"])
    };
    let is_promoted =
        |one: &PrimitiveStatus| matches!(one.role, "Promoted" | "Promoting") && is_running(one);
    resource.wanted().any(is_promotable) && !resource.primitives.iter().copied().any(is_promoted)
}
