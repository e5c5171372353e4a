//! Moving, banning, clearing and deleting.

use std::time::SystemTime;

use cib_model::operation::Operation;
use clap::ArgMatches;
use cluster_cli::source;
use cluster_client::Constraint;
use cluster_client::edit::{Edit, location};
use cluster_client::fencer::element;
use policy_engine::report::snapshot::ResourceStatus;

use super::{Work, failed, queries, refused};
use crate::pacemaker::command_line::{given, text};
use crate::pacemaker::exit;
use crate::pacemaker::output::Output;

fn code(result: Result<(), u8>) -> u8 {
    result.err().unwrap_or(exit::OK)
}

/// Where a resource is active: with `promoted`, where it is promoted.
pub fn active(work: &Work, resource: &str, promoted: bool) -> Vec<String> {
    let mut nodes: Vec<String> = Vec::new();
    for primitive in queries::primitives(work, resource) {
        if !primitive.active || promoted && primitive.role != "Promoted" {
            continue;
        }
        for (node, ..) in &primitive.nodes {
            if !nodes.contains(node) {
                nodes.push(node.clone());
            }
        }
    }
    nodes
}

pub fn known_node(
    work: &Work,
    matches: &ArgMatches,
    out: &mut Output,
) -> Result<Option<String>, u8> {
    let Some(name) = text(matches, "node") else { return Ok(None) };
    let nodes = &work.seen.snapshot.nodes;
    match nodes.iter().find(|node| node.name.eq_ignore_ascii_case(name) || node.id == name) {
        Some(node) => Ok(Some(node.name.clone())),
        None => Err(refused(out, &format!("Node '{name}' not found"), exit::NO_SUCH)),
    }
}

/// Whether instances of a resource can be promoted.
fn is_promotable(work: &Work, resource: &str) -> bool {
    let Some(top) = work.top(resource) else { return false };
    if top.name() == "bundle" {
        return top.children().any(|part| {
            let most = part.attribute("promoted-max").or(part.attribute("masters"));
            most.is_some_and(|most| most != "0")
        });
    }
    work.seen.snapshot.resources.iter().any(|status| {
        matches!(status, ResourceStatus::Clone { facts, multi_state: true, .. }
            if top.xml_id() == Some(&facts.id))
    })
}

/// `-B`
pub fn ban(work: &mut Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let edits = known_node(work, matches, out).and_then(|node| {
        let node = node.map_or_else(|| only_place(work, matches, resource, out), Ok)?;
        ban_from(work, matches, resource, &node, given(matches, "promoted"), out)
    });
    code(edits.and_then(|edits| work.apply(&edits, out)))
}

/// Where a resource would move from: where it is promoted, or else active.
fn origins(work: &Work, resource: &str, only_promoted: bool) -> Vec<String> {
    let promoted = active(work, resource, true);
    if only_promoted || !promoted.is_empty() { promoted } else { active(work, resource, false) }
}

fn only_place(
    work: &Work,
    matches: &ArgMatches,
    resource: &str,
    out: &mut Output,
) -> Result<String, u8> {
    let places =
        origins(work, resource, given(matches, "promoted") && is_promotable(work, resource));
    if let [node] = &places[..] {
        return Ok(node.clone());
    }
    let count = active(work, resource, false).len();
    out.error(format!(
        "crm_resource: Resource '{resource}' not moved: active in {count} locations.\n\
         To prevent '{resource}' from running on a specific location, specify a node."
    ));
    Err(exit::USAGE)
}

/// The end of `--lifetime`.
fn end(matches: &ArgMatches, out: &mut Output) -> Result<Option<SystemTime>, u8> {
    let Some(lifetime) = text(matches, "lifetime") else { return Ok(None) };
    let until = lifetime.parse::<jiff::Span>().ok().and_then(|span| {
        let now = jiff::Timestamp::now().to_zoned_datetime(jiff::tz::TimeZone::UTC);
        SystemTime::try_from(now.checked_add(span).ok()?.timestamp()).ok()
    });
    let Some(until) = until else {
        out.error(format!(
            "Invalid duration specified: {lifetime}\nPlease refer to \
             https://en.wikipedia.org/wiki/ISO_8601#Durations for examples of valid durations"
        ));
        return Err(exit::USAGE);
    };
    if !out.quiet {
        out.line(format!("Migration will take effect until: {}", location::date(until)));
    }
    Ok(Some(until))
}

fn limited(constraint: Constraint, promoted: bool, end: Option<SystemTime>) -> Constraint {
    let constraint = if promoted { constraint.promoted_only() } else { constraint };
    end.into_iter().fold(constraint, Constraint::until)
}

/// Prints the warning for a ban, and returns its edits.
fn ban_from(
    work: &Work,
    matches: &ArgMatches,
    resource: &str,
    node: &str,
    promoted: bool,
    out: &mut Output,
) -> Result<Vec<Edit>, u8> {
    let ban = limited(Constraint::ban(resource, node), promoted, end(matches, out)?);
    if !out.quiet {
        let (id, what) = (ban.id(), if promoted { "being promoted" } else { "running" });
        out.line(format!(
            "WARNING: Creating rsc_location constraint '{id}' with a score of -INFINITY for resource {resource} \
             on {node}.\n\tThis will prevent {resource} from {what} on {node} until the constraint is removed \
             using the clear option or by editing the CIB with an appropriate tool\n\tThis will be the case even \
             if {node} is the last node in the cluster"
        ));
    }
    Ok(ban.edits(&work.cib))
}

/// `-U`; without a resource only with `--expired`.
pub fn clear(
    work: &mut Work,
    matches: &ArgMatches,
    resource: Option<&str>,
    out: &mut Output,
) -> u8 {
    let node = match known_node(work, matches, out) {
        Ok(node) => node,
        Err(code) => return code,
    };
    let mut found = location::select(&work.cib, resource, node.as_deref());
    if given(matches, "expired") {
        let now = source::now();
        found.retain(|constraint| constraint.has_expired(now));
    } else {
        found.sort_by_key(|constraint| constraint.id);
    }
    let edits: Vec<Edit> = found.iter().map(location::deletion).collect();
    let ids: Vec<String> = found.iter().map(|constraint| constraint.id.to_owned()).collect();
    if let Err(code) = work.apply(&edits, out) {
        return code;
    }
    ids.iter().for_each(|id| out.line(format!("Removing constraint: {id}")));
    exit::OK
}

/// `-M`
pub fn relocate(work: &mut Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    match known_node(work, matches, out) {
        Ok(Some(node)) => code(move_to(work, matches, resource, &node, out)),
        Ok(None) => ban(work, matches, resource, out),
        Err(code) => code,
    }
}

fn move_to(
    work: &mut Work,
    matches: &ArgMatches,
    resource: &str,
    node: &str,
    out: &mut Output,
) -> Result<(), u8> {
    let mut promoted = given(matches, "promoted");
    if promoted && !is_promotable(work, resource) {
        out.line(format!("Ignoring --promoted option: {resource} is not promotable"));
        promoted = false;
    }
    let (current, force) = (origins(work, resource, promoted), given(matches, "force"));
    if current == [node] && !force {
        return Err(failed(out, exit::text(exit::EXISTS), exit::EXISTS));
    }
    let constraint = limited(Constraint::move_to(resource, node), promoted, end(matches, out)?);
    let mut edits = constraint.edits(&work.cib);
    // Banning a clone from all of its other nodes would stop it there.
    if let [other] = &current[..]
        && force
        && other != node
    {
        edits.extend(ban_from(work, matches, resource, other, promoted, out)?);
    }
    work.apply(&edits, out)
}

/// `-D`
pub fn delete(work: &mut Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let Some(kind) = text(matches, "resource-type") else {
        return refused(out, "You need to specify a resource type with -t", exit::NO_SUCH);
    };
    let edit = Edit::new(Operation::Delete, "resources", element(kind, &[("id", resource)]));
    code(work.apply(&[edit], out))
}
