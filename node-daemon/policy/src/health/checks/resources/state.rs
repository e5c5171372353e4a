//! How a top-level resource falls short of its configuration.

use policy_engine::status::{Instance, Resource, Role, State};

use crate::health::Severity::{Critical, Note, Warning};
use crate::health::{Code, Severity};

pub(super) struct Shortfall<'s> {
    pub severity: Severity,
    pub code: Code,
    /// A predicate, such as `is not running`.
    pub state: String,
    /// The first primitive that does not run, unless a missing promotion matters more.
    pub stopped: Option<&'s Instance>,
}

/// The primitives that are meant to run.
pub(super) fn wanted(resource: &Resource) -> impl Iterator<Item = &Instance> {
    resource.instances().filter(|one| !one.removed && !one.is_disabled())
}

pub(super) fn shortfall(resource: &Resource) -> Option<Shortfall<'_>> {
    let replicas = resource.replicas();
    let down =
        replicas.iter().filter_map(|parts| parts.iter().copied().find(|it| !it.is_running()));
    let (first, up) = (down.clone().next(), replicas.len() - down.count());
    let (severity, code, state) = match first {
        Some(primitive) if up == 0 => {
            let is_minor = primitive.state == State::Starting || !primitive.managed;
            let state = match (primitive.state, primitive.lost_on.first()) {
                (State::Starting, _) => "is starting".to_owned(),
                (_, Some(node)) => format!("was running on the lost node {node}"),
                (State::Unknown, _) => "is not known to be running".to_owned(),
                _ if wanted(resource).any(Instance::is_running) => {
                    "is only partly running".to_owned()
                }
                _ => "is not running".to_owned(),
            };
            (if is_minor { Warning } else { Critical }, Code::ResourceStopped, state)
        }
        _ if lacks_promotion(resource) => {
            let severity = if resource.managed { Critical } else { Warning };
            (severity, Code::ResourceNotPromoted, "has no promoted instance".to_owned())
        }
        Some(primitive) => {
            // An anonymous clone has an instance for each node by default, banned nodes included.
            let is_usual = primitive.anonymous && primitive.bundle.is_none();
            let state = format!("runs {up} of {} instances", replicas.len());
            (if is_usual { Note } else { Warning }, Code::ResourceDegraded, state)
        }
        None => return None,
    };
    Some(Shortfall {
        severity,
        code,
        state,
        stopped: first.filter(|_| code != Code::ResourceNotPromoted),
    })
}

pub(super) fn is_up(resource: &Resource) -> bool {
    resource.replicas().iter().any(|parts| parts.iter().all(|one| one.is_running()))
}

fn lacks_promotion(resource: &Resource) -> bool {
    let is_promotable =
        |one: &Instance| one.runs_as(Role::Unpromoted) && one.target_role != Some(Role::Unpromoted);
    wanted(resource).any(is_promotable) && !resource.has_primary()
}
