//! `maintenance on` and `off`.

use cib_model::scalar::parse_boolean;
use cluster_client::edit::Edit;
use cluster_client::edit::resource::{Settings, clone_of, find, set_meta};
use policy_engine::status::Instance;

use crate::pipeline::goal::Goal;
use crate::pipeline::settings::Change;
use crate::pipeline::{self, Error, Events, Options, Outcome, Pipeline};
use crate::resource::subject;

const MAINTENANCE: &str = "maintenance";
const MANAGED: &str = "is-managed";

/// Begins or ends the maintenance of the named node or resource, or else of the cluster. Ending it also makes an
/// unmanaged resource managed.
pub fn set(
    name: Option<&str>,
    on: bool,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let status = pipeline.status.clone();
        let (change, goal) = match name {
            Some(name) => of_named(pipeline, name, on)?,
            None => (
                Change::of_cluster(status.cib(), "maintenance-mode", on),
                Goal::ClusterMaintenance(on),
            ),
        };
        // An action in flight would interfere with the administrator's work.
        let covered = status.typed().instances().filter(|it| {
            on && name
                .is_none_or(|name| it.nodes.iter().any(|node| node.eq_ignore_ascii_case(name)))
        });
        pipeline.affects(covered.map(Instance::name));
        pipeline.change(&change, &goal, |status| {
            let subject = name.unwrap_or("The cluster");
            let left = status.resources().filter(|it| it.instances().any(|it| !it.managed));
            match Vec::from_iter(left.map(|it| &*it.id)).join(", ") {
                _ if on => format!("{subject} is in maintenance, without monitoring or recovery"),
                left if left.is_empty() => format!("{subject} is out of maintenance"),
                left => format!("{subject} is out of maintenance; still unmanaged: {left}"),
            }
        })
    })
}

/// A remote node and its connection have the same name. Maintenance begins for the node, and ends for both.
fn of_named(pipeline: &mut Pipeline<'_>, name: &str, on: bool) -> Result<(Change, Goal), Error> {
    let (mut change, mut goals) = (Change::default(), Vec::new());
    if let Ok(node) = pipeline.node(name) {
        change = Change::of_node(pipeline.status.cib(), &node, MAINTENANCE, on);
        goals.push(Goal::NodeMaintenance(node.name, on));
    }
    if find(pipeline.status.cib(), name).is_some() && (goals.is_empty() || !on) {
        subject(pipeline, name)?;
        change.edits.extend(match on {
            true => set_meta(pipeline.status.cib(), name, MAINTENANCE, "true")?,
            false => manage(pipeline, name)?,
        });
        goals.push(Goal::ResourceMaintenance(name.to_owned(), on));
    }
    if goals.is_empty() {
        return Err(pipeline.unknown("node or resource", name));
    }
    Ok((change, Goal::All(goals)))
}

/// Removes the settings that suspend a resource or its parts, and overrides those of `rsc_defaults`.
fn manage(pipeline: &Pipeline<'_>, name: &str) -> Result<Vec<Edit>, Error> {
    let cib = pipeline.status.cib();
    let Some(whole) = find(cib, clone_of(cib, name).unwrap_or(name)) else { return Ok(Vec::new()) };
    let defaults = cib.root().child("configuration").and_then(|it| it.child("rsc_defaults"));
    let mut edits = Vec::new();
    for (setting, suspends) in [(MAINTENANCE, true), (MANAGED, false)] {
        let is_suspended = |id: &&str| {
            Settings::META.value(cib, id, setting).and_then(parse_boolean) == Some(suspends)
        };
        // An override would also exempt this part from the next maintenance of the whole.
        let mut outer = whole.ancestors().filter(|it| *it != whole).filter_map(|it| it.xml_id());
        if let Some(outer) = outer.find(is_suspended) {
            return Err(Error::Part { name: name.to_owned(), whole: outer.to_owned() });
        }
        let is_default = defaults.iter().flat_map(|it| it.descendants()).any(|pair| {
            pair.attribute("name") == Some(setting)
                && pair.attribute("value").and_then(parse_boolean) == Some(suspends)
        });
        if is_default {
            edits.extend(set_meta(cib, name, setting, &(!suspends).to_string())?);
            continue;
        }
        let suspended = whole.descendants().filter_map(|it| it.xml_id()).filter(is_suspended);
        edits.extend(
            suspended.filter_map(|id| Some(Settings::META.unset(cib, id, setting).ok()??.1)),
        );
    }
    Ok(edits)
}
