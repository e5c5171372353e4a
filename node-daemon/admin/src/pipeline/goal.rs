//! The result that an operation must reach. The same check applies to a forecast and to the running cluster.

use std::collections::BTreeSet;

use cluster_client::now;
use cluster_configuration::program;
use policy_engine::forecast::{End, Forecast};
use policy_engine::status::{Instance, InstanceKind, NodeState, Role, Status};

use super::Error;

/// A condition on resources, by id, or on nodes, by name.
#[derive(Debug, Clone)]
pub enum Goal {
    All(Vec<Goal>),
    /// At least this many instances run.
    Running(String, usize),
    RunningOn(String, String),
    /// An instance is promoted, on this node if there is one.
    Promoted(String, Option<String>),
    Stopped(String),
    StoppedOn(String, String),
    Standby(String, bool),
    /// No resource may be active on the node.
    Drained(String),
    /// The node needs no fencing.
    Clean(String),
    ClusterMaintenance(bool),
    NodeMaintenance(String, bool),
    /// If false, the resource must also be managed.
    ResourceMaintenance(String, bool),
}

/// The first part of a goal that does not hold.
pub struct Unmet {
    pub subject: String,
    /// Follows "is not".
    pub wanted: String,
    is_placement: bool,
}

pub fn instances<'s>(status: &'s Status, id: &str) -> impl Iterator<Item = &'s Instance> + use<'s> {
    status.resource(id).into_iter().flat_map(|it| it.instances())
}

/// The nodes on which an instance is active; for the parts of a bundle, the hosts of their containers.
pub fn hosts<'s>(status: &'s Status, instance: &'s Instance) -> impl Iterator<Item = &'s str> {
    let in_bundle = instance.bundle.is_some();
    let nodes = instance.nodes.iter().chain(&instance.lost_on);
    nodes.filter(move |_| !in_bundle || instance.kind != InstanceKind::Connection).map(
        move |node| {
            status
                .node(node)
                .and_then(|it| it.host.as_deref())
                .filter(|_| in_bundle)
                .unwrap_or(node)
        },
    )
}

/// The nodes on which a resource runs, or is promoted.
pub fn places<'s>(status: &'s Status, id: &str, promoted: bool) -> Vec<&'s str> {
    let all = instances(status, id)
        .filter(|it| if promoted { it.runs_as(Role::Promoted) } else { it.is_running() });
    BTreeSet::from_iter(all.flat_map(|it| hosts(status, it))).into_iter().collect()
}

pub fn is_promotable(instance: &Instance) -> bool {
    matches!(instance.role, Role::Promoted | Role::Unpromoted)
}

pub fn final_status(forecast: &Forecast) -> Status {
    Status::of_current(forecast.cib(), now())
}

impl Goal {
    /// These primitives have as many running instances as in `status`, and a primary if they have one there.
    pub fn as_in<'i>(status: &Status, primitives: impl IntoIterator<Item = &'i String>) -> Goal {
        let goals = primitives.into_iter().flat_map(|id| {
            let running = instances(status, id).filter(|it| it.is_running()).count();
            let promoted =
                (!places(status, id, true).is_empty()).then(|| Goal::Promoted(id.clone(), None));
            [Goal::Running(id.clone(), running)].into_iter().chain(promoted)
        });
        Goal::All(goals.collect())
    }

    pub fn unmet(&self, status: &Status) -> Option<Unmet> {
        let within = |on: &bool, state| format!("{} {state}", if *on { "in" } else { "out of" });
        // The scheduler does not read the attributes of other nodes.
        let online = |name| status.node(name).filter(|it| it.state == NodeState::Online);
        let (subject, wanted, holds): (&str, String, bool) = match self {
            Goal::All(goals) => return goals.iter().find_map(|goal| goal.unmet(status)),
            Goal::Running(id, count) => {
                let wanted = if *count > 1 {
                    format!("running with {count} instances")
                } else {
                    "running".into()
                };
                (id, wanted, instances(status, id).filter(|it| it.is_running()).count() >= *count)
            }
            Goal::RunningOn(id, node) => {
                (id, format!("running on {node}"), places(status, id, false) == [node])
            }
            Goal::Promoted(id, None) => {
                (id, "promoted".into(), !places(status, id, true).is_empty())
            }
            Goal::Promoted(id, Some(node)) => {
                (id, format!("promoted on {node}"), places(status, id, true).contains(&&**node))
            }
            Goal::Stopped(id) => {
                let is_offline = |name: &String| {
                    status.node(name).is_some_and(|it| it.state == NodeState::Offline)
                };
                let is_stopped =
                    |it: &Instance| !it.may_be_active() && it.unprobed_on.iter().all(is_offline);
                (id, "stopped".into(), instances(status, id).all(is_stopped))
            }
            Goal::StoppedOn(id, node) => {
                let mut active = instances(status, id).flat_map(|it| hosts(status, it));
                (id, format!("stopped on {node}"), active.all(|it| it != node))
            }
            Goal::Drained(node) => {
                let left = status
                    .instances()
                    .find(|it| it.nodes.contains(node) || it.lost_on.contains(node))?;
                (left.name(), format!("stopped on {node}"), false)
            }
            Goal::Standby(node, on) => (node, within(on, "standby"), online(node)?.standby == *on),
            Goal::Clean(node) => {
                (node, "known to be down".into(), status.node(node)?.state != NodeState::Unclean)
            }
            Goal::ClusterMaintenance(on) => {
                ("the cluster", within(on, "maintenance"), status.in_maintenance() == *on)
            }
            Goal::NodeMaintenance(node, on) => {
                (node, within(on, "maintenance"), online(node)?.maintenance == *on)
            }
            Goal::ResourceMaintenance(id, true) => {
                let mut own = instances(status, id)
                    .filter(|it| it.bundle.is_none() || it.kind != InstanceKind::Connection);
                (id, "in maintenance".into(), own.all(|it| it.maintenance))
            }
            Goal::ResourceMaintenance(id, false) => (
                id,
                "managed".into(),
                instances(status, id).all(|it| !it.maintenance && (it.managed || it.blocked)),
            ),
        };
        let is_placement = !matches!(
            self,
            Goal::Standby(..)
                | Goal::ClusterMaintenance(_)
                | Goal::NodeMaintenance(..)
                | Goal::ResourceMaintenance(..)
        );
        (!holds).then(|| Unmet { subject: subject.to_owned(), wanted, is_placement })
    }

    /// Fails unless the goal holds at the end of the forecast.
    pub fn require(&self, forecast: &Forecast) -> Result<(), Error> {
        let Some(unmet) = self.unmet(&final_status(forecast)) else { return Ok(()) };
        let mut reason = unmet.reason(forecast);
        let after = final_status(forecast);
        let sets = policy_engine::related_resources(forecast.cib(), cluster_client::now());
        let is_needed_and_down = |id: &str| {
            sets.get(id) == sets.get(&unmet.subject)
                && instances(&after, id).all(|part| part.nodes.is_empty())
        };
        if after.fail_counts().keys().any(|(id, _)| {
            instances(&after, &unmet.subject).any(|part| part.name() == id)
                || is_needed_and_down(id)
        }) {
            reason += ". `resource cleanup` clears the recorded failures";
        }
        Err(Error::Impossible { subject: unmet.subject, wanted: unmet.wanted, reason })
    }
}

impl Unmet {
    /// Why the goal does not hold at the end of the forecast.
    pub fn reason(&self, forecast: &Forecast) -> String {
        let (status, program) = (final_status(forecast), program::name());
        let parts = || instances(&status, &self.subject);
        let suspended = parts().find(|it| !it.managed && !it.blocked);
        let mut nodes = suspended.iter().flat_map(|it| &it.nodes).filter_map(|it| status.node(it));
        if suspended.is_some() && status.in_maintenance() {
            format!("the cluster is in maintenance (`{program} maintenance off` ends that)")
        } else if let Some(node) = nodes.find(|it| it.maintenance).map(|it| &it.name) {
            format!("{node} is in maintenance (`{program} maintenance off {node}` ends that)")
        } else if !self.is_placement {
            "a rule, an inherited setting or a failure overrides the setting".to_owned()
        } else if let Some(part) = suspended {
            let state = if part.maintenance { "in maintenance" } else { "unmanaged" };
            let whole =
                status.resources().find(|it| !it.managed && it.instances().any(|it| it == part));
            let id = whole.map_or(&part.primitive, |it| &it.id);
            format!("{id} is {state} (`{program} maintenance off {id}` ends that)")
        } else if !status.has_quorum() {
            "this partition has no quorum".to_owned()
        } else if let Some(node) = status.nodes().iter().find(|it| it.state == NodeState::Unclean) {
            format!("{} must be fenced first", node.name)
        } else {
            let is_stuck = match &forecast.end {
                End::Blocked { changes } => {
                    changes.iter().any(|change| parts().any(|it| it.name() == change.resource))
                }
                end => *end != End::Stable,
            };
            let blocked = is_stuck.then(|| forecast.end.to_string());
            let reason =
                forecast.reason(&self.subject).map(|it| it.trim_end_matches('.').to_owned());
            Vec::from_iter(reason.into_iter().chain(blocked)).join("; ")
        }
    }
}
