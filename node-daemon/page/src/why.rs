//! Explains the state of a resource or node, and suggests commands that would change it.

use crate::board::Seen;
use crate::change::command;
use crate::picture::{Column, Row};
use crate::secrets::{MASK, mask_sentence, mask_value};
use cib_model::configuration::Secrets;
use policy_engine::explain::{Contribution, NodeStory, Outcome, Placement};
use policy_engine::report::profile::{Graph, Primitive, profile};
use serde::Serialize;

/// Resources that are told in one answer: a clone has an instance for each node.
const MOST_PARTS: usize = 100;

/// An explanation of the state of a resource or node.
#[derive(Debug, Clone, Serialize)]
pub struct Why {
    /// The resource id or node name that was queried.
    pub id: String,
    /// The kind of object: `node`, `primitive`, `group`, `clone` or `bundle`.
    pub kind: &'static str,
    /// A one-sentence summary of the state of the queried resource or node.
    pub summary: String,
    /// Failures and other unusual conditions.
    pub points: Vec<String>,
    /// The placement of the resource and of its children.
    pub placements: Vec<Placed>,
    /// The pending and blocked actions, grouped by cause.
    pub steps: Vec<Step>,
    /// Suggested commands to restore normal operation.
    pub remedies: Vec<Remedy>,
    /// The scheduler's deciding reason, in one sentence; none for a node.
    reason: Option<String>,
    primitives: Vec<Primitive>,
    graph: Option<Graph>,
}

/// The placement of one resource, with its node scores.
#[derive(Debug, Clone, Serialize)]
pub struct Placed {
    /// The resource id, including the instance number for a clone instance.
    pub id: String,
    /// Where the resource runs now, and where it will run.
    pub summary: String,
    /// Factors other than scores that affect the placement.
    pub remarks: Vec<String>,
    /// The candidate nodes for the resource, best placement score first.
    pub nodes: Vec<Ranked>,
}

/// A candidate node for a resource, with its score.
#[derive(Debug, Clone, Serialize)]
pub struct Ranked {
    /// The name of the node.
    pub node: String,
    /// The node's placement score for the resource: a number or `INFINITY`.
    pub score: String,
    /// Text that says whether the scheduler chose this node for the resource, or why it did not.
    pub verdict: String,
    /// The individual contributions that add up to this node's placement score for the resource.
    pub parts: Vec<Part>,
}

/// One contribution, such as a constraint or stickiness, to a node's placement score for a resource.
#[derive(Debug, Clone, Serialize)]
pub struct Part {
    /// The amount that this contribution adds to the node's placement score.
    pub change: String,
    /// A description of where this contribution to the placement score comes from, such as a constraint or stickiness.
    pub text: String,
    /// The id of the constraint that causes this contribution to the placement score, if a constraint does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub constraint: Option<String>,
}

/// A group of pending or blocked actions that have the same cause.
#[derive(Debug, Clone, Serialize)]
pub struct Step {
    /// A description of the pending or blocked actions in this group.
    pub actions: String,
    /// Whether the actions are required but cannot run.
    pub blocked: bool,
    /// The chain of causes for these actions, starting with the immediate one.
    pub because: Vec<String>,
}

/// A suggested fix, with its command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Remedy {
    /// A description of the fix.
    pub text: String,
    /// The shell command that applies the suggested fix.
    pub command: String,
}

fn remedy(text: impl Into<String>, words: &[&str]) -> Remedy {
    Remedy { text: text.into(), command: command(words) }
}

/// Explains the state of a node or resource; `None` if none has this name.
/// The values of parameters that `secrets` names are masked.
pub fn why(seen: &Seen, id: &str, secrets: &Secrets) -> Option<Why> {
    match seen.picture.nodes.iter().find(|node| node.name == id) {
        Some(node) => Some(of_node(seen, node)),
        None => of_resource(seen, id, secrets),
    }
}

fn of_node(seen: &Seen, node: &Column) -> Why {
    let name = node.name.as_str();
    let summary = match node.state {
        "unclean" => "it is unclean: its resources are recovered elsewhere only after it is fenced",
        "offline" if node.kind != "member" => "it is not connected",
        "standby" if node.kind != "member" => "it is connected, but may not run resources",
        "online" if node.kind != "member" => {
            "it is connected and may run resources, but has no vote"
        }
        "offline" => "it is not a member of the cluster",
        "joining" => "it is joining the cluster",
        "leaving" => "it is leaving the cluster, and its resources move",
        "maintenance" => "the cluster leaves the resources on it alone",
        "standby" => "it is a member, but may not run resources",
        _ => "it is a member and may run resources",
    };
    let end = |noun, verb| {
        remedy(format!("Take {name} out of {}", node.state), &["understudy", noun, verb, name])
    };
    let remedies = match node.state {
        "standby" => vec![end("node", "online")],
        "maintenance" => vec![end("maintenance", "off")],
        "offline" if node.kind == "member" => vec![remedy(
            format!("Start the cluster, on {name}"),
            &["systemctl", "start", "understudy"],
        )],
        "unclean" => vec![remedy(
            format!(
                "Confirm the fencing manually, only after verifying that {name} is powered off"
            ),
            &["understudy", "node", "confirm-down", name],
        )],
        _ => Vec::new(),
    };
    let rows = seen.picture.rows();
    let runs = |row: &&&Row| row.parts.is_empty() && row.on.contains_key(name);
    let running: Vec<&str> = rows.iter().filter(runs).map(|row| row.name.as_str()).collect();
    let fencing = seen.picture.next.nodes.iter().filter(|line| line.node == name);
    let mut points: Vec<String> =
        fencing.map(|line| format!("{}: {}", line.task, line.reason)).collect();
    points.push(match &running[..] {
        [] => "no resource is active on it".to_owned(),
        running => format!("active on it: {}", running.join(", ")),
    });
    Why {
        id: node.name.clone(),
        kind: "node",
        summary: format!("{name}: {summary}"),
        points,
        placements: Vec::new(),
        steps: Vec::new(),
        remedies,
        reason: None,
        primitives: Vec::new(),
        graph: None,
    }
}

fn of_resource(seen: &Seen, id: &str, secrets: &Secrets) -> Option<Why> {
    let explanation = seen.explained().explain(id).ok()?;
    let first = explanation.placements.first()?;
    let rows = seen.picture.rows();
    let ids: Vec<&str> = explanation.placements.iter().map(|p| p.resource.as_str()).collect();
    let family: Vec<&Row> = rows.into_iter().filter(|row| ids.contains(&row.id.as_str())).collect();
    let reasons = explanation.reasons();
    let steps = reasons.by_cause.iter().map(|reason| Step {
        actions: reason.names(),
        blocked: reason.is_blocked(),
        because: reason.causes.iter().map(|because| because.text.clone()).collect(),
    });
    let (points, remedies) = trouble(seen, first, &family);
    let mut placements: Vec<Placed> =
        explanation.placements.iter().take(MOST_PARTS).map(Placed::of).collect();
    placements.extend(group_of(seen, first).into_iter().map(Placed::of));
    let reason = seen.explained().record.as_ref().and_then(|record| record.reason(id));
    let profile = profile(&seen.cib, seen.now, id);
    let (primitives, graph) = profile.map(|profile| (profile.primitives, profile.graph)).unzip();
    let mut primitives = primitives.unwrap_or_default();
    let private = &secrets.names;
    for (name, value) in primitives.iter_mut().flat_map(|primitive| &mut primitive.parameters) {
        *value = if private.contains(name) { MASK.to_owned() } else { mask_value(name, value) };
    }
    Some(Why {
        id: id.to_owned(),
        kind: first.variant,
        summary: summary(first, &family),
        points,
        steps: steps.collect(),
        remedies,
        placements,
        reason: reason.map(mask_sentence),
        primitives,
        graph,
    })
}

/// The group of a member, with its first member: these two decide where all of it runs.
fn group_of<'s>(seen: &'s Seen, member: &Placement) -> Vec<&'s Placement> {
    let all = seen.explained().record.iter().flat_map(|record| &record.placements);
    let is_group = |p: &&Placement| p.variant == "group" && p.parts.contains(&member.resource);
    let Some(group) = all.clone().find(is_group) else { return Vec::new() };
    let first =
        all.filter(|p| Some(&p.resource) == group.parts.first() && p.resource != member.resource);
    std::iter::once(group).chain(first).collect()
}

fn summary(placement: &Placement, family: &[&Row]) -> String {
    let id = &placement.resource;
    let Some(row) = family.iter().find(|row| &row.id == id) else {
        return format!("{id} is no longer configured");
    };
    let (nowhere, active) = match row.signs.contains(&"unknown") {
        true => ("is not known to be running", "was last seen"),
        false => ("runs nowhere", "is active"),
    };
    if row.on.is_empty() {
        return format!("{id} {nowhere}");
    }
    let places = row.on.iter().map(|(node, cell)| match cell.role {
        "Started" => node.clone(),
        role => format!("{node} ({role})"),
    });
    format!("{id} {active} on {}", places.collect::<Vec<_>>().join(", "))
}

/// What is out of the ordinary about a resource, and what to do about it.
fn trouble(seen: &Seen, asked: &Placement, family: &[&Row]) -> (Vec<String>, Vec<Remedy>) {
    let (mut points, mut remedies) = (Vec::new(), Vec::new());
    let id = asked.base_id.as_str();
    for failure in &seen.picture.failures {
        let concerned = family.iter().find(|row| {
            let operation = failure
                .op_key
                .strip_prefix(row.name.as_str())
                .or_else(|| failure.op_key.strip_prefix(row.id.as_str()));
            operation.is_some_and(|rest| rest.starts_with('_'))
        });
        let Some(row) = concerned else { continue };
        let reason = failure.exit_reason.as_deref().filter(|reason| !reason.is_empty());
        let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
        let point = format!(
            "{} of {} failed on {} (exit code {}){reason}",
            failure.task, row.name, failure.node, failure.exit_code
        );
        if points.contains(&point) {
            continue;
        }
        points.push(point);
        let words = ["understudy", "resource", "cleanup", &row.name, "--node", &failure.node];
        let forget = remedy(
            format!("Clean up the failure on {} after fixing its cause", failure.node),
            &words,
        );
        if !remedies.contains(&forget) {
            remedies.push(forget);
        }
    }
    let has = |sign: &str| family.iter().any(|row| row.signs.contains(&sign));
    if has("disabled") {
        points.push("its target-role keeps it stopped, or unpromoted".to_owned());
        remedies.push(remedy("Let it run again", &["understudy", "resource", "start", id]));
    }
    if has("unmanaged") {
        points.push("it is not managed: the cluster leaves it alone".to_owned());
        remedies.push(remedy(
            "Let the cluster manage it again",
            &["understudy", "maintenance", "off", id],
        ));
    }
    if has("blocked") {
        points.push(
            "it is blocked by a failure that the cluster cannot recover from; manual intervention is required".to_owned(),
        );
    }
    for constraint in &seen.picture.constraints {
        let concerned = family.iter().any(|row| constraint.resources.contains(&row.name));
        if concerned
            && (constraint.id.starts_with("cli-ban-") || constraint.id.starts_with("cli-prefer-"))
        {
            points.push(format!(
                "{} is left over from a manual move or ban: {}",
                constraint.id, constraint.text
            ));
            remedies.push(remedy(
                "Remove the constraints left by manual moves and bans",
                &["understudy", "resource", "clear", id],
            ));
        }
    }
    let tickets = seen.picture.tickets.iter().filter(|ticket| !ticket.granted);
    for ticket in tickets {
        let needed = |c: &&crate::picture::Constraint| {
            seen.cib.get_by_id(&c.id).and_then(|it| it.attribute("ticket")) == Some(&ticket.id)
                && family.iter().any(|row| c.resources.contains(&row.name))
        };
        if seen.picture.constraints.iter().any(|c| needed(&c)) {
            let words = ["crm_ticket", "--ticket", &ticket.id, "--grant", "--force"];
            remedies.push(remedy(
                format!("Only if no other site has ticket {}: grant it", ticket.id),
                &words,
            ));
        }
    }
    remedies.dedup();
    (points, remedies)
}

impl Placed {
    fn of(placement: &Placement) -> Placed {
        let now = match &placement.active_on[..] {
            [] => "Stopped".to_owned(),
            nodes => format!("{} on {}", placement.role, nodes.join(", ")),
        };
        let then = match &placement.assigned {
            Some(node) => format!("{} on {node}", placement.next_role),
            None => placement.next_role.to_owned(),
        };
        let remarks = placement.decision.text().into_iter();
        Placed {
            id: placement.resource.clone(),
            summary: if now == then { now } else { format!("{now} → {then}") },
            remarks: remarks
                .chain(placement.remarks.iter().map(|remark| remark.text.clone()))
                .collect(),
            nodes: placement.nodes.iter().map(Ranked::of).collect(),
        }
    }
}

impl Ranked {
    fn of(story: &NodeStory) -> Ranked {
        let all = story.contributions.iter().chain(&story.later);
        let verdict = match &story.outcome {
            Outcome::Chosen => "chosen".to_owned(),
            Outcome::NotCompared => String::new(),
            Outcome::Lost(loss) => format!("not chosen: {loss}"),
        };
        Ranked {
            node: story.node.clone(),
            score: story.score.to_string(),
            verdict,
            parts: all
                .filter(|part| part.before.is_some() || part.after.value() != 0)
                .map(Part::of)
                .collect(),
        }
    }
}

impl Part {
    fn of(part: &Contribution) -> Part {
        let is_final = part.after.value().unsigned_abs() >= 1_000_000;
        Part {
            change: if is_final { part.after.to_string() } else { format!("{:+}", part.change()) },
            text: part.source.text.clone(),
            constraint: part.source.constraint.clone(),
        }
    }
}
