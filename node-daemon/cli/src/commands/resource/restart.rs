//! `resource restart`: bans a resource until it has stopped.

use std::collections::BTreeSet;

use cluster_admin::pipeline;
use cluster_admin::pipeline::goal::{Goal, final_status, hosts, instances, is_promotable, places};
use cluster_admin::pipeline::{Error, Events, Options, Outcome, Pipeline};
use cluster_client::{Constraint, edit};

use super::relocate::{running_on, swapped_scores};
use super::{describe, primitives, temporary};

/// Stops a resource with all that depends on it, and starts them again. Of a clone or bundle, `node` selects the
/// instances on that node.
pub fn restart(
    name: &str,
    node: Option<&str>,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let id = unit(pipeline, name)?;
        let resource = pipeline.subject(&id)?;
        let node = node.map(|node| pipeline.node(node)).transpose()?.map(|node| node.name);
        let before = pipeline.status.clone();
        let (cib, status) = (before.cib(), before.typed());
        let homes = Vec::from_iter(BTreeSet::from_iter(
            resource.instances().flat_map(|it| hosts(status, it)),
        ));
        // A single replica would move if it were banned from its node only.
        let is_spread = resource.instances().any(|it| it.number > Some(0));
        let (ban, down) = match node.clone().filter(|_| is_spread) {
            Some(node) => (Constraint::ban(&id, &node), Goal::StoppedOn(id.clone(), node)),
            None => (Constraint::ban_everywhere(&id), Goal::Stopped(id.clone())),
        };
        let end = temporary::end(pipeline);
        let ban = ban.temporary(end);
        // Other commands may be restarting other instances.
        let only = matches!(down, Goal::StoppedOn(..)).then(|| ban.id());
        let lift = temporary::removal(cib, &id, only.as_deref());
        // A constraint that is left means that an earlier restart was killed, and this one completes it.
        if !homes.iter().any(|host| node.as_ref().is_none_or(|node| node == host))
            && lift.is_empty()
        {
            return Err(Error::NotRunning { resource: id, node });
        }
        let mut own = vec![ban.clone()];
        let ban = [&lift[..], &[ban.creation()]].concat();
        let stopped = pipeline.predict(&ban)?;
        down.require(stopped.forecast())?;

        let undisturbed = final_status(&pipeline.forecast(&lift)?);
        let up = Goal::as_in(&undisturbed, &primitives(&resource, |_| true));
        let up = Goal::All(vec![up, Goal::Running(id.clone(), 1)]);
        let lifted =
            [vec![pipeline.configuration(&lift)?], swapped_scores(stopped.forecast())].concat();
        let mut started = pipeline::continued(&stopped, &lifted)?;
        // A stopped resource has no stickiness, so it needs a constraint to return to its node.
        if let [home] = homes[..]
            && !is_spread
            && places(&final_status(started.forecast()), &id, false) != [home]
        {
            let prefer = [Constraint::move_to(&id, home).temporary(end)];
            let homing = pipeline.configuration(&temporary::replace(cib, &id, &prefer))?;
            let returned = pipeline::continued(&stopped, &[homing])?;
            let released = pipeline::continued(&returned, &lifted)?;
            if running_on(&resource, home).require(released.forecast()).is_ok() {
                started = returned.followed_by(released);
                own.extend(prefer);
            }
        }
        up.require(started.forecast())?;
        if instances(status, &id).any(is_promotable) && matches!(down, Goal::Stopped(_)) {
            pipeline.note(format!("the agent of {id} may choose another primary"));
        }
        let forecast = policy_engine::forecast::Forecast::from(stopped.followed_by(started));
        if !pipeline.announce(&forecast, true)? {
            return Ok(Outcome::DryRun);
        }
        temporary::scope(pipeline, &id, &own, end, |pipeline| {
            pipeline.commit(&ban)?;
            pipeline.reach(&down)?;
            let mut edits = temporary::own_removal(pipeline.status.cib(), &own);
            let (Some(homing), false) = (own.get(1), edits.is_empty()) else { return Ok(()) };
            edits.push(homing.creation());
            pipeline.commit(&edits)?;
            pipeline.reach(&up)
        })?;
        // The constraints are gone, so no request stays in effect after a failure.
        pipeline
            .finish(&up, &forecast)
            .inspect_err(|error| pipeline.has_changed = !matches!(error, Error::Failed { .. }))?;
        Ok(Outcome::Reached(format!("Restarted; {}", describe(pipeline.status.typed(), name))))
    })
}

/// The resource to ban. Constraints cannot name the parts of a clone or bundle.
fn unit(pipeline: &Pipeline<'_>, name: &str) -> Result<String, Error> {
    pipeline.resource(name)?;
    let top = edit::resource::top(pipeline.status.cib(), name);
    let Some(top) = top.filter(|it| !matches!(it.name(), "primitive" | "group")) else {
        return Ok(name.to_owned());
    };
    let whole = top.xml_id().unwrap_or(name).to_owned();
    match top.children().chain([top]).any(|it| it.xml_id() == Some(name)) {
        true => Ok(whole),
        false => Err(Error::Part { name: name.to_owned(), whole }),
    }
}
