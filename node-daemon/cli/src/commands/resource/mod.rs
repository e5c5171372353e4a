//! `resource start`, `stop`, `restart`, `move`, `clear` and `cleanup`.

pub mod cli;
mod relocate;
mod restart;
mod temporary;

pub use relocate::relocate;
pub(crate) use relocate::swapped_scores;
pub use restart::restart;

use std::collections::BTreeSet;

use cib_model::Element;
use cib_model::settings::{EditError, MetaAttribute, Scope};
use cib_text::without_number;
use cluster_admin::pipeline;
use cluster_admin::pipeline::goal::{Goal, final_status, instances, is_promotable, places};
use cluster_admin::pipeline::{Error, Events, Options, Outcome};
use cluster_client::Cleanup;
use cluster_client::edit::{self, location};
use policy_engine::status::{Instance, InstanceKind, Resource, Role, Status};

const TARGET_ROLE: &str = MetaAttribute::TargetRole.name();

/// Enables a resource with all its members, and waits until it runs and, if it is promotable, has a primary.
pub fn start(name: &str, options: &Options<'_>, events: Events<'_>) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let resource = pipeline.subject(name)?;
        let cib = pipeline.status.cib();
        let mut edits = temporary::replace(cib, name, &[]);
        let part_of = |whole: &str| Error::Impossible {
            subject: name.to_owned(),
            wanted: "running".to_owned(),
            reason: format!("it is part of {whole}, which is stopped; start that"),
        };
        let is_limited = |role| matches!(role, Some(Role::Stopped | Role::Unpromoted));
        if is_limited(resource.target_role)
            || resource.instances().any(|part| is_limited(part.target_role))
        {
            match edit::settings(cib, |editor| {
                editor.reset(Scope::Resource(name), TARGET_ROLE, "Started")
            }) {
                Err(EditError::Inherited { from, .. }) => return Err(part_of(&from)),
                enabling => edits.extend(enabling?),
            }
        }
        let forecast = pipeline.forecast(&edits)?;
        let after = final_status(&forecast);
        let outer = edit::resource::find(cib, name).into_iter().flat_map(Element::ancestors);
        let mut outer = outer.filter_map(|it| after.resource(it.xml_id()?));
        if let Some(whole) = outer.find(|it| it.id != name && it.target_role == Some(Role::Stopped))
        {
            return Err(part_of(&whole.id));
        }
        // Each replica of a bundle has a container of its own, and one replica is enough.
        let parts =
            primitives(&resource, |it| it.bundle.is_none() || it.kind == InstanceKind::Ordinary);
        let mut goals = Vec::from_iter(
            parts.into_iter().chain([name.to_owned()]).map(|id| Goal::Running(id, 1)),
        );
        Goal::All(goals.clone()).require(&forecast)?;
        if instances(&after, name).any(is_promotable) && places(&after, name, true).is_empty() {
            pipeline.note(format!("the agent of {name} chooses the primary, so the promotion and its effects are not predicted"));
            goals.push(Goal::Promoted(name.to_owned(), None));
        }
        if !pipeline.announce(&forecast, !edits.is_empty())? {
            return Ok(Outcome::DryRun);
        }
        pipeline.carry_out(&edits.into(), &Goal::All(goals), &forecast)?;
        Ok(Outcome::Reached(describe(pipeline.status.typed(), name)))
    })
}

/// Disables a resource, and waits until it has stopped.
pub fn stop(name: &str, options: &Options<'_>, events: Events<'_>) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        pipeline.subject(name)?;
        let edits = edit::settings(pipeline.status.cib(), |editor| {
            editor.set(Scope::Resource(name), TARGET_ROLE, "Stopped")
        })?;
        let cib = pipeline.status.cib().clone();
        let pairs = edit::resource::find(&cib, name).into_iter().flat_map(Element::descendants);
        let enabling = pairs.filter(|pair| {
            pair.attribute("name") == Some(TARGET_ROLE)
                && pair.attribute("value").is_some_and(|role| !role.eq_ignore_ascii_case("Stopped"))
        });
        for set in enabling
            .filter_map(Element::parent)
            .filter(|set| set.child("rule").is_some())
            .filter_map(Element::xml_id)
        {
            pipeline.note(format!("the set {set} may start {name} again when its rule applies"));
        }
        pipeline
            .change(&edits.into(), &Goal::Stopped(name.to_owned()), |status| describe(status, name))
    })
}

/// Removes the moves and bans that apply to a resource, optionally only those that name `node`.
pub fn clear(
    name: &str,
    node: Option<&str>,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        pipeline.subject(name)?;
        let status = pipeline.status.clone();
        // A constraint may name a node that has been removed.
        let mut found = location::affecting(status.cib(), name, node);
        if let Some(node) = node.filter(|_| found.is_empty()) {
            found = location::affecting(status.cib(), name, Some(&pipeline.node(node)?.name));
        }
        let mut ids = Vec::from_iter(found.iter().map(|it| it.id));
        ids.extend(location::temporary(status.cib(), name).into_iter().filter(|_| node.is_none()));
        let edits = Vec::from_iter(ids.iter().copied().map(location::deletion_by_id));
        let ids = ids.join(", ");
        let ids = if ids.is_empty() { "no constraint" } else { &ids };
        pipeline.change(&edits.into(), &Goal::All(Vec::new()), |status| {
            format!("Removed {ids}; {}", describe(status, name))
        })
    })
}

/// Clears the failures of one resource or of all, and fails if they recur at once. With `refresh`, resources that have
/// not failed are probed too.
pub fn cleanup(
    name: Option<&str>,
    node: Option<&str>,
    refresh: bool,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let mut request = name.map_or_else(Cleanup::all, Cleanup::resource);
        if let Some(node) = node {
            request = request.on(&pipeline.node(node)?.name);
        }
        if refresh {
            request = request.refresh();
        }
        // The request also accepts a deleted resource that still has a history.
        let cleaned = request.preview(&pipeline.status).map_err(|error| {
            name.and_then(|name| pipeline.resource(name).err()).unwrap_or(error.into())
        })?;
        let changes = cleaned.to_xml() != pipeline.status.cib().to_xml();
        let forecast = pipeline.settle(cleaned)?;
        if refresh || !pipeline.status.failures().is_empty() {
            pipeline.note("the forecast assumes that the probes find each resource as it was before any failure");
        }
        if !pipeline.announce(&forecast, changes)? {
            return Ok(Outcome::DryRun);
        }
        let mut erased = pipeline.cluster.cleanup(request)?;
        erased.retain(|it| it.erased);
        pipeline.has_changed = true;
        pipeline.affects(erased.iter().map(|it| &*it.resource));
        // The probes may rightly find that an unmanaged resource has been stopped by hand.
        pipeline.reach(&Goal::All(Vec::new()))?;
        let status = &pipeline.status;
        let recurred = status.failures().iter().filter(|failure| {
            let primitive = without_number(&failure.resource);
            erased
                .iter()
                .any(|it| without_number(&it.resource) == primitive && it.node == failure.node)
        });
        if let Some(failure) = recurred.clone().next() {
            let subject = failure.resource.clone();
            let reason = Vec::from_iter(recurred.map(ToString::to_string)).join("; ");
            return Err(Error::Failed { subject, wanted: "free of failures".to_owned(), reason });
        }
        let state = name.map(|name| format!("; {}", describe(status.typed(), name)));
        Ok(Outcome::Reached(format!("Cleaned up{}", state.unwrap_or_default())))
    })
}

fn primitives(resource: &Resource, is_wanted: impl Fn(&Instance) -> bool) -> BTreeSet<String> {
    resource.instances().filter(|it| is_wanted(it)).map(|it| it.primitive.clone()).collect()
}

fn describe(status: &Status, name: &str) -> String {
    let parts =
        instances(status, name).filter(|part| part.bundle.is_none()).map(|part| &*part.primitive);
    let down = BTreeSet::from_iter(parts.filter(|id| places(status, id, false).is_empty()));
    match [false, true].map(|promoted| places(status, name, promoted).join(", ")) {
        [running, _] if running.is_empty() => format!("{name} is not running"),
        [running, _] if !down.is_empty() => {
            format!("{name} is running on {running}, without {}", Vec::from_iter(down).join(", "))
        }
        [running, promoted] if promoted.is_empty() => format!("{name} is running on {running}"),
        [running, promoted] => {
            format!("{name} is running on {running}, and promoted on {promoted}")
        }
    }
}
