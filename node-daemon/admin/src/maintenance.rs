//! `maintenance on` and `off`.

use cib_model::settings::hold::Holder;
use cib_model::settings::{ClusterOption, EditError, MetaAttribute, NodeAttribute, Scope};
use cib_model::{Document, Element};
use cluster_client::edit;
use policy_engine::status::Instance;

use crate::pipeline::goal::Goal;
use crate::pipeline::settings::{Change, switch};
use crate::pipeline::{self, Error, Events, Options, Outcome, Pipeline};

/// Begins or ends the maintenance of the named node or resource, or else of the cluster. Ending it also makes an
/// unmanaged resource managed.
pub fn set(
    name: Option<&str>,
    on: bool,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let node = name.and_then(|name| pipeline.node(name).ok()).map(|node| node.name);
        let top = name.and_then(|name| edit::resource::top(pipeline.status.cib(), name));
        // A remote node and its connection have the same name. Maintenance begins for the node, and ends for both.
        let resource = name.filter(|_| top.is_some() && (node.is_none() || !on));
        let mut scopes = Vec::from_iter(node.as_deref().map(Scope::Node));
        match (name, resource) {
            (None, _) => scopes.push(Scope::Cluster),
            (Some(name), None) if scopes.is_empty() => {
                return Err(pipeline.unknown("node or resource", name));
            }
            (_, None) => {}
            (_, Some(id)) => scopes.push(pipeline.subject(id).map(|_| Scope::Resource(id))?),
        }
        let request = Request { name, scopes };
        if on { request.begin(pipeline) } else { request.end(pipeline) }
    })
}

fn harmful(reason: String) -> Error {
    let [subject, wanted] = ["the end of maintenance", "harmless"].map(str::to_owned);
    Error::Impossible { subject, wanted, reason }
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
    Err(harmful(format!(
        "{node} was shut down with resources running, and would be fenced. Start it, or use `node fence` or `node confirm-down`"
    )))
}

struct Request<'r> {
    name: Option<&'r str>,
    scopes: Vec<Scope<'r>>,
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

    fn end(&self, pipeline: &mut Pipeline<'_>) -> Result<Outcome, Error> {
        let (change, goal) = self.plan(pipeline.status.cib(), false)?;
        let after = change.applied_to(pipeline.status.cib())?;
        refuse_needless_fencing(pipeline, &after)?;
        if pipeline.options.dry_run {
            pipeline.note("a dry run does not probe, so it assumes that nothing was started or stopped by hand");
        } else if let Some(reason) =
            pipeline.cluster.objection_to_managing(&after, pipeline.options.timeout)?
        {
            return Err(harmful(reason));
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

    /// The change also removes the holds that an interrupted `maintenance off` of 0.5.0 has stored.
    fn plan(&self, cib: &Document, on: bool) -> Result<(Change, Goal), Error> {
        let removal = edit::settings(cib, |editor| {
            editor.release(Holder::Probe, |_| true);
            Ok(())
        })?;
        let cib = &edit::applied(cib, &removal)?;
        let (mut change, mut goals) = (Change::default(), Vec::new());
        for &scope in &self.scopes {
            match scope {
                Scope::Node(node) => {
                    change = Change::of_node(cib, node, NodeAttribute::Maintenance.name(), on)?;
                    goals.push(Goal::NodeMaintenance(node.to_owned(), on));
                }
                Scope::Resource(id) => {
                    let edits = edit::settings(cib, |editor| {
                        switch(editor, scope, MetaAttribute::Maintenance.name(), on)?;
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
                    let setting = ClusterOption::MaintenanceMode.name();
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
