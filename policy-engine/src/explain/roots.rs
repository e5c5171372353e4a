//! Root causes: the configuration or status that requires an action or makes it unrunnable.

use super::causes::{Because, Kind};
use super::chain::Chains;
use super::placement::state;
use crate::actions::Graph;
use crate::actions::trace::Became;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::model::task::{Key, Task};
use crate::placement::trace::{Candidate, Choice};
use cib_model::Score;

fn root(kind: Kind, text: impl Into<String>) -> Because {
    Because { kind, text: text.into(), action: None, element: None }
}

fn about(kind: Kind, element: Option<&str>, text: impl Into<String>) -> Because {
    Because { element: element.map(str::to_owned), ..root(kind, text) }
}

/// For an action of a whole: an action of a part that stands for it. For a notification: the operation
/// that is told of.
pub(super) fn stands_for(graph: &Graph<'_, '_>, id: ActionId, became: Became) -> Option<ActionId> {
    let a = &graph.actions[id];
    let r = a.resource?;
    let fits = |other: ActionId| {
        let o = &graph.actions[other];
        other != id
            && match became {
                Became::Unrunnable => !o.runnable(),
                _ => o.required() || o.forced(),
            }
    };
    if let Key::Notify { task, .. } = a.key {
        let mut whole = Some(r);
        while let Some(w) = whole {
            let told = [task, task.plain()];
            let found = told.iter().find_map(|t| {
                graph
                    .actions
                    .of(w)
                    .iter()
                    .copied()
                    .find(|x| graph.actions[*x].key == Key::op(*t) && fits(*x))
            });
            if found.is_some() {
                return found;
            }
            whole = graph.resource(w).parent;
        }
    }
    if graph.resource(r).is_primitive() {
        return None;
    }
    let task = a.task.plain();
    let mut parts = vec![r];
    while let Some(part) = parts.pop() {
        let own = graph.actions.of(part).iter().copied();
        let found =
            own.into_iter().find(|x| part != r && graph.actions[*x].task == task && fits(*x));
        if found.is_some() {
            return found;
        }
        parts.extend(graph.children(part).iter().rev());
    }
    None
}

/// What calls for an action that no other action calls for.
pub(super) fn of_required(
    graph: &Graph<'_, '_>,
    chains: &Chains<'_>,
    id: ActionId,
) -> Vec<Because> {
    let a = &graph.actions[id];
    let reason = a.reason.as_deref();
    match (a.task, a.resource) {
        (Task::Stonith, _) => of_fencing(graph, id),
        (Task::DoShutdown, _) => {
            vec![root(Kind::Node, format!("{} is shutting down", node_name(graph, a.node)))]
        }
        (Task::LoadStopped, _) => {
            vec![root(
                Kind::Configuration,
                "placement-strategy requires stops to free capacity before starts use it",
            )]
        }
        (Task::OneOrMore, _) => {
            vec![root(
                Kind::Configuration,
                "an ordering with require-all=false or clone-min needs it",
            )]
        }
        (Task::MaintenanceNodes, _) => {
            vec![root(Kind::Node, "the maintenance state of Pacemaker Remote nodes changed")]
        }
        (Task::ClearFailcount, Some(_)) => {
            vec![root(Kind::CleanUp, reason.unwrap_or("the recorded failures are obsolete"))]
        }
        (Task::Delete | Task::LrmDelete, Some(r)) => of_clean_up(graph, r, reason),
        (Task::Cancel, Some(_)) => vec![root(
            Kind::Configuration,
            match reason {
                Some(reason) => format!("the recurring operation is {reason}"),
                None => {
                    "the recurring operation does not apply to the resource's next role".to_owned()
                }
            },
        )],
        (Task::Monitor, Some(r)) if a.key.interval_ms() == 0 => {
            let (name, node) = (&graph.resource(r).id, node_name(graph, a.node));
            vec![root(Kind::UnknownState, format!("{name} has not been probed on {node}"))]
        }
        (Task::ReloadAgent, Some(r)) => of_definition_change(graph, r),
        (Task::Notify | Task::Notified, Some(r)) => {
            vec![root(
                Kind::Configuration,
                format!("notify is enabled for {}", graph.resource(graph.cluster.top(r)).id),
            )]
        }
        (_, Some(r)) if a.key.interval_ms() > 0 => of_recurring(graph, id, r),
        (_, Some(r)) if graph.resource(r).is_primitive() => of_role_change(graph, chains, id, r),
        (_, Some(r)) => vec![about(
            Kind::Configuration,
            Some(&graph.resource(r).id),
            format!(
                "it marks the start or end of the actions on the members of {}",
                graph.resource(r).id
            ),
        )],
        _ => vec![root(Kind::Unexplained, reason.unwrap_or("unknown"))],
    }
}

fn node_name(graph: &Graph<'_, '_>, node: Option<NodeId>) -> String {
    node.map_or_else(|| "no node".to_owned(), |n| graph.node(n).name.to_string())
}

fn of_fencing(graph: &Graph<'_, '_>, id: ActionId) -> Vec<Because> {
    let a = &graph.actions[id];
    let node = node_name(graph, a.node);
    let reason = a.reason.as_deref();
    if a.meta("stonith_action") == Some("on") {
        let text = format!(
            "{node} has to be unfenced: {}",
            reason.unwrap_or("it has not been unfenced yet")
        );
        return vec![root(Kind::Node, text)];
    }
    vec![root(
        Kind::Node,
        format!("{node} is unclean: {}", reason.unwrap_or("its state is not known")),
    )]
}

fn of_clean_up(graph: &Graph<'_, '_>, r: ResourceId, reason: Option<&str>) -> Vec<Because> {
    let res = graph.resource(r);
    let text = match reason {
        Some(reason) => reason.to_owned(),
        None if res.flags.removed => format!("{} is no longer configured", res.id),
        None => format!("the history of {} is obsolete", res.id),
    };
    vec![root(Kind::CleanUp, text)]
}

fn of_definition_change(graph: &Graph<'_, '_>, r: ResourceId) -> Vec<Because> {
    let id = graph.resource(r).id.to_string();
    let entry = graph.trace.redefined.get(&r).map(String::as_str);
    let text = format!("the definition of {id} changed");
    vec![about(Kind::DefinitionChange, entry.or(Some(&id)), text)]
}

fn of_recurring(graph: &Graph<'_, '_>, id: ActionId, r: ResourceId) -> Vec<Because> {
    let a = &graph.actions[id];
    let res = graph.resource(r);
    let definition = &graph.cluster.definitions[res.definition.index()];
    let op = definition.operations.iter().find(|op| {
        op.interval_ms == a.key.interval_ms()
            && Task::from_known_name(op.name).is_none_or(|t| t == a.definition_task)
    });
    let element = op.and_then(|op| op.element.xml_id());
    let (interval, node) = (a.key.interval_ms(), node_name(graph, a.node));
    let text = format!(
        "{} has a recurring operation (every {interval} ms) that is not yet active on {node} as configured",
        res.id
    );
    vec![about(Kind::Configuration, element, text)]
}

/// A start, stop, promotion, demotion or migration.
fn of_role_change(
    graph: &Graph<'_, '_>,
    chains: &Chains<'_>,
    id: ActionId,
    r: ResourceId,
) -> Vec<Because> {
    let a = &graph.actions[id];
    let res = graph.resource(r);
    let name = &res.id;
    let assigned = graph.assigned(r);
    let current = graph.current_node(r);
    if graph.has_failed(r)
        && let Some(failure) = failure_of(graph, r)
        && !(a.task == Task::Stop && assigned.is_none())
    {
        return vec![failure];
    }
    let stays = current == assigned && graph.current_role(r) == graph.next_role(r);
    if graph.is_reloading(r) || (stays && graph.trace.redefined.contains_key(&r)) {
        return of_definition_change(graph, r);
    }
    if res.active_on.len() > 1
        && matches!(a.task, Task::Stop | Task::Start | Task::Demote | Task::Promote)
    {
        let nodes: Vec<&str> = res.active_on.iter().map(|n| &*graph.node(*n).name).collect();
        let text =
            format!("{name} is active on {}, so multiple-active applies", nodes.join(" and "));
        return vec![root(Kind::Node, text)];
    }
    if res.flags.removed {
        return vec![root(Kind::Configuration, format!("{name} is no longer configured"))];
    }
    let abandoned = graph.is_migration_abandoned(r);
    // A migration whose source is its target leaves a stop where the resource stays, and so a start.
    let restarts =
        a.task == Task::Start && stays && a.node.is_some_and(|n| res.dangling_sources.contains(&n));
    let dangling = restarts || (a.task == Task::Stop && !res.dangling_sources.is_empty());
    if a.migration_abort || abandoned || dangling {
        return vec![root(Kind::Interrupted, format!("a migration of {name} was not completed"))];
    }
    if res.pending.is_some() || res.flags.start_pending {
        return vec![root(Kind::Interrupted, format!("an operation of {name} is still pending"))];
    }
    let (role, next) = (graph.current_role(r), graph.next_role(r));
    let stopping = assigned.is_none() || next == Role::Stopped;
    match a.task {
        Task::Stop | Task::Demote if stopping => {
            let mut out = vec![root(Kind::Placement, format!("{name} can run on no node"))];
            out.extend(nowhere(graph, chains, r));
            out
        }
        _ if current.is_some() && assigned.is_some() && current != assigned => {
            let text = format!(
                "{name} is assigned to {} but active on {}",
                node_name(graph, assigned),
                node_name(graph, current)
            );
            let mut out = vec![root(Kind::Placement, text)];
            if let Some(placed) = chains.choice(r)
                && let Choice::ByScore { candidates, .. } = &placed.choice
                && let Some(candidate) = candidates.iter().find(|c| Some(c.node) == current)
            {
                out.push(why_not(graph, chains, r, candidate, placed.at));
            } else if let Some(node) = current.filter(|n| !graph.presence(*n).available()) {
                out.push(root(
                    Kind::Node,
                    format!("{} is {}", graph.node(node).name, state(graph, node).join(", ")),
                ));
            }
            out
        }
        Task::Start if res.active_on.is_empty() => vec![about(
            Kind::Placement,
            Some(&res.base_id),
            format!("{name} is not active and is assigned to {}", node_name(graph, assigned)),
        )],
        _ if role != next => vec![about(
            Kind::Placement,
            Some(&res.base_id),
            format!("{name} is {role} and should be {next}"),
        )],
        Task::Promote | Task::Demote if role != graph.placement.next_role(r) => vec![about(
            Kind::Placement,
            Some(&res.base_id),
            format!("{name} is {role} and was assigned the role {}", graph.placement.next_role(r)),
        )],
        Task::Stop | Task::Start if res.flags.blocked => {
            vec![root(Kind::Failure, format!("{name} is blocked by an earlier failure"))]
        }
        Task::Start | Task::Stop | Task::Promote | Task::Demote => of_restart(graph, id, r),
        Task::MigrateTo | Task::MigrateFrom => {
            vec![root(Kind::Interrupted, format!("a migration of {name} is in progress"))]
        }
        _ => vec![about(
            Kind::Configuration,
            Some(&res.base_id),
            format!("an ordering requires the operation {}", graph.task_text(a)),
        )],
    }
}

/// It stays where it is, in the role it has, and yet something is to be done: another of its own actions is
/// required.
fn of_restart(graph: &Graph<'_, '_>, id: ActionId, r: ResourceId) -> Vec<Because> {
    let name = &graph.resource(r).id;
    let shut_down = graph.actions[id].node.filter(|n| graph.presence(*n).shutdown);
    if let Some(node) = shut_down {
        let text = format!("{} is shutting down", graph.node(node).name);
        return vec![root(Kind::Node, text)];
    }
    if graph.resource(r).lock.is_some() {
        return vec![root(Kind::Node, format!("{name} is locked to a node that is shut down"))];
    }
    let stops = |x: &ActionId| graph.actions[*x].task == Task::Stop && graph.actions[*x].required();
    if graph.actions[id].task == Task::Start && !graph.actions.of(r).iter().any(stops) {
        let node = node_name(graph, graph.actions[id].node);
        let text = format!("{name} did not become active on {node}: a migration was interrupted");
        return vec![root(Kind::Interrupted, text)];
    }
    if let Some(inside) = failed_inside(graph, r)
        && let Some(failure) = failure_of(graph, inside)
    {
        let inside = graph.resource(inside).id.to_string();
        let text = format!("{name} launches {inside}, whose failure restarts it");
        return vec![about(Kind::Placement, Some(&inside), text), failure];
    }
    match graph.actions[id].reason.as_deref() {
        Some(reason) => vec![root(Kind::Configuration, reason)],
        None => vec![root(Kind::Unexplained, format!("{name} has to be restarted"))],
    }
}

/// What a resource launches that has failed: directly, or inside its bundle's replica.
fn failed_inside(graph: &Graph<'_, '_>, r: ResourceId) -> Option<ResourceId> {
    let bundle = graph.cluster.bundle_of(r).and_then(|b| graph.resource(b).as_bundle());
    let replica = bundle.and_then(|b| b.replicas.iter().find(|replica| replica.container == r));
    let child = replica.and_then(|replica| replica.child).map(|child| graph.leaves(child));
    let inside = graph.resource(r).launched.iter().copied().chain(child.into_iter().flatten());
    inside.into_iter().find(|inside| graph.has_failed(*inside))
}

/// The failed operation of a resource.
pub(super) fn failure_of(graph: &Graph<'_, '_>, r: ResourceId) -> Option<Because> {
    let res = graph.resource(r);
    let own = |f: &&crate::cluster::FailedOperation<'_>| f.resource == r;
    let failures = graph.cluster.failed_operations.iter().filter(own);
    // Failures on other nodes are earlier ones.
    if let Some(failed) = failures.max_by_key(|it| Some(it.node) == graph.current_node(r)) {
        let e = failed.element;
        let text = format!(
            "{} of {} failed on {} (rc={})",
            e.attribute("operation").unwrap_or("an operation"),
            res.id,
            graph.node(failed.node).name,
            e.attribute("rc-code").unwrap_or("?"),
        );
        return Some(about(Kind::Failure, e.xml_id(), text));
    }
    Some(root(Kind::Failure, format!("{} has failed, or the guest it launches is lost", res.id)))
}

/// Why a resource can run on no node.
fn nowhere(graph: &Graph<'_, '_>, chains: &Chains<'_>, r: ResourceId) -> Vec<Because> {
    let choice = chains.choice(r);
    match choice.map(|p| &p.choice) {
        Some(Choice::ByScore { candidates, .. }) => {
            if candidates.is_empty() {
                return vec![root(Kind::Configuration, "no node is allowed for it")];
            }
            let at = choice.map_or(0, |p| p.at);
            let alike =
                |candidate| why_not_on(graph, chains, r, candidate, at, "every allowed node");
            let first = alike(&candidates[0]);
            if candidates.len() > 1 && candidates.iter().all(|other| alike(other) == first) {
                return vec![first];
            }
            let mut out: Vec<Because> = Vec::new();
            for candidate in candidates {
                let because = why_not(graph, chains, r, candidate, at);
                if !out.contains(&because) {
                    out.push(because);
                }
            }
            out
        }
        Some(Choice::StopAll) => vec![root(Kind::Configuration, "stop-all-resources is on")],
        Some(Choice::TooManyInstances) => {
            vec![root(Kind::Configuration, "the maximum number of instances is reached")]
        }
        Some(Choice::NoPartner(c)) => {
            let id = graph.placement.colocation(*c).id.to_string();
            vec![about(
                Kind::Configuration,
                Some(&id),
                format!("colocation {id} finds no instance to pair it with"),
            )]
        }
        Some(Choice::Given) => {
            vec![root(
                Kind::Configuration,
                "the clone that it is interleaved with does not run on its node",
            )]
        }
        Some(Choice::Unmanaged(_)) | None => vec![root(Kind::Configuration, "it is not placed")],
    }
}

/// Why a resource may not, or would rather not, be on a node. `at`: steps when that was decided.
fn why_not(
    graph: &Graph<'_, '_>,
    chains: &Chains<'_>,
    r: ResourceId,
    candidate: &Candidate,
    at: usize,
) -> Because {
    why_not_on(graph, chains, r, candidate, at, &graph.node(candidate.node).name)
}

/// The same with `place` for the name of the node.
fn why_not_on(
    graph: &Graph<'_, '_>,
    chains: &Chains<'_>,
    r: ResourceId,
    candidate: &Candidate,
    at: usize,
    place: &str,
) -> Because {
    let node = candidate.node;
    if !graph.presence(node).available() {
        return root(Kind::Node, format!("{place} is {}", state(graph, node).join(", ")));
    }
    match chains.ban(r, node, at) {
        Some(step) if candidate.score < Score::ZERO => {
            let source = super::source::of_step(graph, step.cause, r, node);
            let kind = match step.cause {
                Cause::FailLimit
                | Cause::DefaultThreshold(_)
                | Cause::Failure
                | Cause::MaskedProbe => Kind::Failure,
                Cause::ShutdownLock => Kind::Node,
                _ => Kind::Configuration,
            };
            let text = format!("banned from {place}: {}", source.text);
            about(kind, source.constraint.as_deref(), text)
        }
        _ => root(Kind::Placement, format!("its score on {place} is {}", candidate.score)),
    }
}

/// What rules an action out that no other action rules out.
pub(super) fn of_unrunnable(
    graph: &Graph<'_, '_>,
    chains: &Chains<'_>,
    id: ActionId,
) -> Vec<Because> {
    let a = &graph.actions[id];
    let Some(r) = a.resource else {
        return vec![match a.task {
            Task::OneOrMore => root(
                Kind::Configuration,
                "too few of the resources that it is ordered after can start",
            ),
            _ => root(Kind::Node, "no action makes it runnable"),
        }];
    };
    let res = graph.resource(r);
    if a.task == Task::Promote && res.is_clone() && !res.flags.promotable {
        let text =
            format!("{} is never promoted: its meta attribute promotable is not true", res.id);
        return vec![about(Kind::Configuration, Some(&res.id), text)];
    }
    let Some(node) = a.node else {
        let mut out = vec![root(Kind::Placement, format!("{} has no node", res.id))];
        if let Variant::Primitive = res.variant {
            out.extend(nowhere(graph, chains, r));
        }
        return out;
    };
    let n = graph.node(node);
    let can_stop = graph.presence(node).is_sound() && matches!(a.task, Task::Stop | Task::Demote);
    if !graph.presence(node).available() && !can_stop {
        return vec![root(Kind::Node, format!("{} is {}", n.name, state(graph, node).join(", ")))];
    }
    if !graph.is_managed(r) {
        return vec![root(Kind::Configuration, format!("{} is not managed", res.id))];
    }
    if let Some(reason @ ("no quorum" | "quorum freeze")) = a.reason.as_deref() {
        return vec![root(Kind::Quorum, reason)];
    }
    if graph.assigned(r).is_none() {
        let mut out = vec![root(Kind::Placement, format!("{} has no node", res.id))];
        out.extend(nowhere(graph, chains, r));
        return out;
    }
    vec![root(Kind::Node, a.reason.as_deref().unwrap_or("its node cannot run the action now"))]
}
