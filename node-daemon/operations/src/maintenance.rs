//! `maintenance on` and `off`.

use std::cell::Cell;

use cib_model::settings::{EditError, MetaAttribute, Scope};
use cib_model::{Document, Element};
use cluster_client::edit;
use policy_engine::status::Instance;

use crate::pipeline::goal::Goal;
use crate::pipeline::probe::{Holds, setting_of};
use crate::pipeline::settings::{Change, switch};
use crate::pipeline::{self, Error, Events, Options, Outcome, Pipeline};
use crate::resource::subject;

/// Begins or ends the maintenance of the named node or resource, or else of the cluster. Ending it probes the resources
/// first, and also makes an unmanaged one managed.
pub fn set(
    name: Option<&str>,
    on: bool,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    let has_probed = Cell::new(false);
    pipeline::run(options, events, |pipeline| {
        let node = name.and_then(|name| pipeline.node(name).ok()).map(|node| node.name);
        let top = name.and_then(|name| edit::resource::top(pipeline.status.cib(), name));
        let own = Holds::of(node.as_deref().or(top.and_then(Element::xml_id)).unwrap_or_default());
        let takes_over = !on && !own.are_in(pipeline.status.cib());
        let holds = top.filter(|_| takes_over).and_then(Holds::on).unwrap_or(own);
        // A remote node and its connection have the same name. Maintenance begins for the node, and ends for both.
        let resource = name.filter(|_| top.is_some() && (node.is_none() || !on));
        let mut scopes = Vec::from_iter(node.as_deref().map(Scope::Node));
        match (name, resource) {
            (None, _) => scopes.push(Scope::Cluster),
            (Some(name), None) if scopes.is_empty() => {
                return Err(pipeline.unknown("node or resource", name));
            }
            (_, None) => {}
            (_, Some(id)) => scopes.push(subject(pipeline, id).map(|_| Scope::Resource(id))?),
        }
        // This command replaces the holds of an earlier `maintenance off`, whose probes still need them.
        if holds.are_in(pipeline.status.cib()) && !options.dry_run {
            pipeline.wait_for_probes(|_| true)?;
        }
        let request = Request { name, scopes, holds };
        if on {
            return request.begin(pipeline);
        }
        let result = request.end(pipeline, &has_probed);
        if has_probed.get() && !matches!(result, Ok(_) | Err(Error::Outdated)) {
            if !pipeline.has_changed {
                pipeline.note("the maintenance goes on");
            }
            // A node's maintenance does not cover a resource that was found stopped, so only its hold keeps it from starting.
            if node.is_some() && matches!(result, Err(Error::Impossible { .. })) {
                pipeline.note("its stopped resources stay in maintenance only until the timeout of this command");
            } else {
                // The holds expire if this fails too.
                let _ = pipeline.release(&request.holds);
            }
        }
        result
    })
}

/// Probes the resources that leave maintenance when the configuration becomes that of `after`.
pub fn probe_before(
    after: &Document,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let (places, holds) = (pipeline.unwatched(after)?, Holds::of(" apply"));
        if !places.is_empty() {
            let probed = pipeline.probe(&places, &holds, None);
            probed.and(pipeline.release(&holds))?;
        }
        Ok(Outcome::Reached(String::new()))
    })
}

/// A node whose daemon was stopped in maintenance has left its resources running, and would be fenced for them.
fn refuse_needless_fencing(pipeline: &Pipeline<'_>, after: &Document) -> Result<(), Error> {
    let is_shut_down = |name: &String| {
        let mut states = after.root().children_named("status").flat_map(Element::children);
        states.any(|state| {
            state.attribute("uname") == Some(name) && state.attribute("expected") == Some("down")
        })
    };
    let Some(node) = pipeline.settle(after.clone())?.fenced.into_iter().find(is_shut_down) else {
        return Ok(());
    };
    if pipeline.forecast(&[])?.fenced.contains(&node) {
        return Ok(());
    }
    Err(Error::Impossible {
        subject: "the end of maintenance".to_owned(),
        wanted: "harmless".to_owned(),
        reason: format!(
            "{node} was shut down with resources running, and would be fenced. Start it, or use `node fence` or `node confirm-down`"
        ),
    })
}

struct Request<'r> {
    name: Option<&'r str>,
    scopes: Vec<Scope<'r>>,
    holds: Holds,
}

impl Request<'_> {
    fn begin(&self, pipeline: &mut Pipeline<'_>) -> Result<Outcome, Error> {
        let status = pipeline.status.clone();
        // An action in flight would interfere with the administrator's work.
        let covered = status.typed().instances().filter(|part| {
            self.name
                .is_none_or(|name| part.nodes.iter().any(|node| node.eq_ignore_ascii_case(name)))
        });
        pipeline.affects(covered.map(Instance::name));
        let (change, goal) = self.plan(pipeline.status.cib(), true)?;
        let subject = self.name.unwrap_or("The cluster");
        pipeline.change(&change, &goal, |_| {
            format!("{subject} is in maintenance, without monitoring or recovery")
        })
    }

    /// `has_probed` carries over to the next attempt if the plan becomes outdated.
    fn end(&self, pipeline: &mut Pipeline<'_>, has_probed: &Cell<bool>) -> Result<Outcome, Error> {
        let (mut change, goal) = self.plan(pipeline.status.cib(), false)?;
        let after = change.applied_to(pipeline.status.cib())?;
        refuse_needless_fencing(pipeline, &after)?;
        let places =
            if has_probed.get() { Default::default() } else { pipeline.unwatched(&after)? };
        if !places.is_empty() && pipeline.options.dry_run {
            pipeline.note("a dry run does not probe, so it assumes that nothing was started or stopped by hand");
        } else if !places.is_empty() {
            has_probed.set(true);
            pipeline.probe(&places, &self.holds, self.scopes.first().copied())?;
            change = self.plan(pipeline.status.cib(), false)?.0;
        }
        if has_probed.get()
            && !self.holds.are_in(pipeline.status.cib())
            && goal.unmet(pipeline.status.typed()).is_some()
        {
            return Err(pipeline.superseded());
        }
        pipeline.change(&change, &goal, |status| {
            let subject = self.name.unwrap_or("The cluster");
            let left =
                status.resources().filter(|whole| whole.instances().any(|part| !part.managed));
            match Vec::from_iter(left.map(|whole| &*whole.id)).join(", ") {
                left if left.is_empty() => format!("{subject} is out of maintenance"),
                left => format!("{subject} is out of maintenance; still unmanaged: {left}"),
            }
        })
    }

    /// The change also removes the holds of this or an earlier `maintenance off`.
    fn plan(&self, cib: &Document, on: bool) -> Result<(Change, Goal), Error> {
        let removal = self.holds.removal(cib)?;
        let cib = &edit::applied(cib, &removal)?;
        let (mut change, mut goals) = (Change::default(), Vec::new());
        for &scope in &self.scopes {
            let setting = setting_of(scope);
            match scope {
                Scope::Node(node) => {
                    change = Change::of_node(cib, node, setting, on)?;
                    goals.push(Goal::NodeMaintenance(node.to_owned(), on));
                }
                Scope::Resource(id) => {
                    let edits = edit::settings(cib, |editor| {
                        switch(editor, scope, setting, on)?;
                        if on {
                            Ok(())
                        } else {
                            editor.reset(scope, MetaAttribute::IsManaged.name(), "true")
                        }
                    });
                    if let Err(EditError::Inherited { from, .. }) = edits {
                        return Err(Error::Part { name: id.to_owned(), whole: from });
                    }
                    change.edits.extend(edits?);
                    goals.push(Goal::ResourceMaintenance(id.to_owned(), on));
                }
                _ => {
                    change.edits =
                        edit::settings(cib, |editor| switch(editor, scope, setting, on))?;
                    goals.push(Goal::ClusterMaintenance(on));
                }
            }
        }
        change.edits.splice(..0, removal);
        Ok((change, Goal::All(goals)))
    }
}
