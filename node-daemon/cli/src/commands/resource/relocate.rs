//! `resource move`: prefers a node until the resource, or its primary, is there.

use std::time::Instant;

use cib_model::Element;
use cib_model::settings::Settings;
use cib_text::without_number;
use cluster_admin::pipeline;
use cluster_admin::pipeline::goal::{Goal, final_status, is_promotable, places};
use cluster_admin::pipeline::settings::Change;
use cluster_admin::pipeline::{Error, Events, Options, Outcome, Pipeline};
use cluster_client::edit::{self, Edit, location};
use cluster_client::{Cleanup, Constraint};
use policy_engine::forecast::{ChangeKind, Event, Forecast};
use policy_engine::healing::obstacles;
use policy_engine::status::{InstanceKind, NodeState, Resource};

use super::{describe, primitives, temporary};

/// Moves a resource with its group, or the primary of a promotable one, to `node` or else to the best other node. It
/// replaces an earlier move, and leaves a constraint only with `pin`, or with [`Error::Pinned`].
pub fn relocate(
    name: &str,
    node: Option<&str>,
    pin: bool,
    force: bool,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let plan = Move::new(pipeline, name, node)?;
        let Move { resource: Resource { id, .. }, from, to, .. } = &plan;
        let (goal, end) = (plan.goal(), temporary::end(pipeline));
        let mut constraints = vec![plan.for_role(Constraint::move_to(id, to)).temporary(end)];
        let mut push = temporary::replace(pipeline.status.cib(), id, &constraints);
        let mut moved = pipeline.predict(&push)?;
        // The preference only ties with an earlier move, or with infinite stickiness.
        if goal.require(moved.forecast()).is_err() && from != to {
            constraints.push(plan.for_role(Constraint::ban(id, from)).temporary(end));
            push = temporary::replace(pipeline.status.cib(), id, &constraints);
            moved = pipeline.predict(&push)?;
        }
        goal.require(moved.forecast())?;
        let release = pipeline.configuration(&plan.release(pipeline, pin))?;
        let released = pipeline::continued(
            &moved,
            &[vec![release], swapped_scores(moved.forecast())].concat(),
        )?;
        if let Some(reason) = plan.departure(released.forecast()) {
            return Err(Error::WouldReturn { resource: id.clone(), node: to.clone(), reason });
        }
        let forecast = Forecast::from(moved.followed_by(released));
        pipeline.assumed.clear();
        pipeline.protect_replication(&forecast, force)?;
        if !plan.failed.is_empty() {
            pipeline.note(format!(
                "the earlier failures of {} on {to} are cleared",
                plan.failed.join(", ")
            ));
        }
        let release = Change::from(plan.release(pipeline, pin));
        let changes = from != to || release.has_effect_on(pipeline.status.cib());
        if !pipeline.announce(&forecast, changes)? {
            return Ok(Outcome::DryRun);
        }
        let earlier = moves(pipeline, id);
        let departure = temporary::scope(pipeline, id, &constraints, end, |pipeline| {
            if from != to {
                for primitive in &plan.failed {
                    pipeline.cluster.cleanup(Cleanup::resource(primitive).on(to))?;
                }
                pipeline.commit(&push)?;
                pipeline.reach(&goal)?;
            }
            let departure = if pin { None } else { plan.wait_for_scores(pipeline)? };
            if from != to && !constraints[0].is_in(pipeline.status.cib())
                || moves(pipeline, id) != earlier
            {
                return Err(pipeline.superseded());
            }
            pipeline.commit(&plan.release(pipeline, pin || departure.is_some()))?;
            Ok(departure)
        })?;
        pipeline.finish(&goal, &forecast)?;
        if let Some(reason) = departure {
            pipeline.has_changed = false;
            return Err(Error::Pinned { resource: id.clone(), node: to.clone(), reason });
        }
        let pinned = if pin { "; it is pinned there until `resource clear`" } else { "" };
        Ok(Outcome::Reached(describe(pipeline.status.typed(), id) + pinned))
    })
}

/// The administrators' moves of a resource, as XML.
fn moves(pipeline: &Pipeline<'_>, id: &str) -> Vec<String> {
    let cib = pipeline.status.cib();
    let all = location::affecting(cib, id, None).into_iter().filter(|found| !found.is_ban);
    all.filter_map(|found| Some(cib.get_by_id(found.id)?.to_xml_compact())).collect()
}

struct Move {
    /// A top-level resource.
    resource: Resource,
    is_switchover: bool,
    from: String,
    to: String,
    /// The primitives whose failures on a node that the user has named are in the way.
    failed: Vec<String>,
}

impl Move {
    fn new(pipeline: &mut Pipeline<'_>, name: &str, node: Option<&str>) -> Result<Move, Error> {
        pipeline.resource(name)?;
        let status = pipeline.status.clone();
        let id = edit::resource::top(status.cib(), name).and_then(Element::xml_id).unwrap_or(name);
        let resource = pipeline.subject(id)?;
        let to = node.map(|node| pipeline.node(node)).transpose()?;
        let is_switchover = resource.instances().any(is_promotable);
        let from = match places(status.typed(), id, is_switchover)[..] {
            [from] => from.to_owned(),
            [] if !is_switchover => {
                return Err(Error::NotRunning { resource: id.to_owned(), node: None });
            }
            _ => return Err(Error::NotMovable(id.to_owned())),
        };
        let named = to.iter().filter(|to| to.name != from);
        let (failed, steps): (_, Vec<_>) = named
            .flat_map(|to| obstacles(status.cib(), cluster_client::now(), id, &to.name))
            .unzip();
        pipeline.assumed = steps.concat();
        let mut plan = Move { resource, is_switchover, from, to: String::new(), failed };
        // Bans show whether a node is eligible. An infinite preference would also override a negative promotion score,
        // with which the agent marks a replica as outdated, and the default of an opt-in cluster.
        let others = status.typed().nodes().iter().filter(|it| match &to {
            Some(to) => {
                it.name != to.name
                    && it.host.as_ref().is_none_or(|host| *host != to.name || !is_switchover)
            }
            None => it.name == plan.from,
        });
        let bans =
            others.flat_map(|it| plan.for_role(Constraint::ban(id, &it.name)).edits(status.cib()));
        let forecast = pipeline
            .forecast(&Vec::from_iter(plan.release(pipeline, false).into_iter().chain(bans)))?;
        let after = final_status(&forecast);
        let found = places(&after, id, is_switchover);
        let chosen =
            found.iter().find(|it| to.as_ref().map_or(**it != plan.from, |to| to.name == **it));
        if let Some(chosen) = chosen {
            plan.to = (*chosen).to_owned();
            return Ok(plan);
        }
        plan.to = to.as_ref().map_or("another node", |to| &to.name).to_owned();
        let Err(Error::Impossible { wanted, reason, .. }) = plan.goal().require(&forecast) else {
            return Ok(plan);
        };
        let reason = match to {
            Some(to) if to.state != NodeState::Online => format!("{} is not online", to.name),
            Some(to) if to.standby => format!("{} is in standby", to.name),
            Some(to) if to.maintenance => format!("{} is in maintenance", to.name),
            // The administrator would look in vain for the bans above.
            _ => {
                let is_assumed = |word: &str| {
                    word.starts_with("cli-ban-")
                        && status.cib().get_by_id(word.trim_end_matches(',')).is_none()
                };
                Vec::from_iter(
                    reason
                        .split(' ')
                        .map(|word| if is_assumed(word) { "for this move" } else { word }),
                )
                .join(" ")
            }
        };
        Err(Error::Impossible { subject: id.to_owned(), wanted, reason })
    }

    fn for_role(&self, constraint: Constraint) -> Constraint {
        if self.is_switchover { constraint.promoted_only() } else { constraint }
    }

    fn goal(&self) -> Goal {
        match self.is_switchover {
            true => Goal::Promoted(self.resource.id.clone(), Some(self.to.clone())),
            false => running_on(&self.resource, &self.to),
        }
    }

    /// The edits that remove the temporary constraints and earlier moves.
    fn release(&self, pipeline: &Pipeline<'_>, pin: bool) -> Vec<Edit> {
        let id = &self.resource.id;
        let old = location::affecting(pipeline.status.cib(), id, None).into_iter();
        let pin = pin.then(|| self.for_role(Constraint::move_to(id, &self.to)).creation());
        let moves = old.filter(|it| !it.is_ban).map(|it| location::deletion(&it));
        moves.chain(temporary::replace(pipeline.status.cib(), id, &[])).chain(pin).collect()
    }

    /// Why the resource leaves its new node in this forecast, if it does.
    fn departure(&self, forecast: &Forecast) -> Option<String> {
        let unmet = self.goal().unmet(&final_status(forecast))?;
        let mut own = forecast
            .changes
            .iter()
            .filter(|it| self.resource.instances().any(|own| own.name() == it.resource));
        let explained = own
            .find_map(|it| Some(format!("the cluster would {it} because {}", it.reason.as_ref()?)));
        Some(explained.unwrap_or_else(|| unmet.reason(forecast)))
    }

    /// Gives agents time to adjust their scores. Returns why the resource would still leave without a constraint.
    fn wait_for_scores(&self, pipeline: &mut Pipeline<'_>) -> Result<Option<String>, Error> {
        let (started, mut departure) = (Instant::now(), None);
        let result = pipeline.until(|now| {
            departure = self.departure(&now.forecast(&self.release(now, false))?);
            let waits = departure.is_some() && started.elapsed() < now.attribute_delay();
            Ok(waits.then(|| format!("the scores of {} to favour {}", self.resource.id, self.to)))
        });
        match result {
            Ok(()) | Err(Error::TimedOut(_)) => Ok(departure),
            Err(error) => Err(error),
        }
    }
}

/// All parts of a resource that run now run on this node.
pub(super) fn running_on(resource: &Resource, node: &str) -> Goal {
    let parts = primitives(resource, |it| {
        it.is_running() && (it.bundle.is_none() || it.kind == InstanceKind::Ordinary)
    });
    let all = parts.into_iter().chain([resource.id.clone()]);
    Goal::All(all.map(|id| Goal::RunningOn(id, node.to_owned())).collect())
}

/// Agents give the promoted instance the highest score. These events do that for the switchovers of a forecast, after
/// which the role would otherwise seem to return.
pub(crate) fn swapped_scores(forecast: &Forecast) -> Vec<Event> {
    let of_kind = |kind| forecast.changes.iter().filter(move |it| it.kind == kind);
    let (status, settings) =
        (final_status(forecast), Settings::at(forecast.cib(), cluster_client::now()));
    let swaps = of_kind(ChangeKind::Promote).filter_map(|promotion| {
        let old = of_kind(ChangeKind::Demote).find(|it| it.resource == promotion.resource)?;
        let name = format!("master-{}", without_number(&promotion.resource));
        let on = |node: &str| Some((node.to_owned(), settings.node(node).get(&name)?.to_owned()));
        // The agent in a bundle may set the score on the host.
        let score = |node: &str| on(node).or_else(|| on(status.node(node)?.host.as_ref()?));
        let (old, new) = (score(old.from.as_ref()?)?, score(promotion.to.as_ref()?)?);
        if cib_model::Score::parse(&new.1).ok() > cib_model::Score::parse(&old.1).ok() {
            return None;
        }
        Some([(old.0, new.1), (new.0, old.1)].map(|(node, value)| Event::Attribute {
            node,
            name: name.clone(),
            value: Some(value),
        }))
    });
    swaps.flatten().collect()
}
