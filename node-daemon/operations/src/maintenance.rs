//! `maintenance on` and `off`.

use std::cell::Cell;

use cib_model::Document;
use cib_model::settings::{EditError, Scope};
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
        let top = name.and_then(|name| edit::resource::top(pipeline.status.cib(), name)?.xml_id());
        let holds = Holds::of(node.as_deref().or(top).unwrap_or_default());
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
        let request = Request { name, scopes, holds };
        if on {
            return request.begin(pipeline);
        }
        let result = request.end(pipeline, &has_probed);
        if has_probed.get() && !matches!(result, Ok(_) | Err(Error::Outdated)) {
            // The holds expire if this fails too.
            let _ = pipeline.release(&request.holds);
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
        let (places, holds) =
            (pipeline.unwatched(pipeline.status.cib(), after)?, Holds::of(" apply"));
        if !places.is_empty() {
            let probed = pipeline.probe(&places, &holds, None);
            probed.and(pipeline.release(&holds))?;
        }
        Ok(Outcome::Reached(String::new()))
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
        // The removal of its holds cancels a `maintenance off`, but they are needed until its probes are complete.
        if self.holds.are_in(status.cib()) && !pipeline.options.dry_run {
            pipeline.wait_for_probes(|_| true)?;
        }
        let (change, goal) = self.plan(pipeline.status.cib(), true)?;
        let subject = self.name.unwrap_or("The cluster");
        pipeline.change(&change, &goal, |_| {
            format!("{subject} is in maintenance, without monitoring or recovery")
        })
    }

    /// `has_probed` carries over to the next attempt if the plan becomes outdated.
    fn end(&self, pipeline: &mut Pipeline<'_>, has_probed: &Cell<bool>) -> Result<Outcome, Error> {
        let (mut change, goal) = self.plan(pipeline.status.cib(), false)?;
        let places = pipeline
            .unwatched(pipeline.status.cib(), &change.applied_to(pipeline.status.cib())?)?;
        if !places.is_empty() && pipeline.options.dry_run {
            pipeline.note("a dry run does not probe, so it assumes that nothing was started or stopped by hand");
        } else if !places.is_empty() && !has_probed.replace(true) {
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
                        if on { Ok(()) } else { editor.reset(scope, "is-managed", "true") }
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
