//! Parameters, meta-attributes and properties of resources.

use std::collections::BTreeMap;

use cib_model::operation::Operation;
use cib_model::{Document, Element, Score};
use clap::ArgMatches;
use cluster_cli::source;
use cluster_client::edit::Edit;
use cluster_client::edit::resource::{self, Ambiguous, Settings, Targets};
use policy_engine::report::relations::{Relations, relations};
use policy_engine::report::settings::{Purpose, setting};

use super::{Work, changes, failed, refused};
use crate::pacemaker::command_line::{given, last_given, text};
use crate::pacemaker::exit;
use crate::pacemaker::output::{Output, escape};

const META: &str = "meta_attributes";
const UTILIZATION: &str = "utilization";

fn kind(matches: &ArgMatches) -> &'static str {
    match last_given(matches, &["meta", "utilization"]) {
        Some("meta") => META,
        Some(_) => UTILIZATION,
        None => "instance_attributes",
    }
}

fn selected(matches: &ArgMatches) -> Settings<'_> {
    Settings { kind: kind(matches), set: text(matches, "set-name"), id: text(matches, "nvpair") }
}

/// The resources on which to `update` or `delete` a setting; prints why it is not the one named.
fn targets(
    work: &Work,
    matches: &ArgMatches,
    resource: &str,
    name: &str,
    verb: &str,
    out: &mut Output,
) -> Vec<String> {
    if given(matches, "force") {
        return vec![
            work.element(resource).and_then(Element::xml_id).unwrap_or(resource).to_owned(),
        ];
    }
    let settings = selected(matches);
    if let Some(top) = work.top(resource).filter(|_| settings.is_meta() && settings.id.is_none()) {
        let blocks = top.descendants().filter(|e| e.name() == META);
        let named = |e: &Element<'_>| e.attribute("name") == Some(name);
        list(blocks.flat_map(|block| block.children_named("nvpair")).filter(named), name, out);
    }
    let targets = settings.targets(&work.cib, resource, name, verb == "update");
    match &targets {
        Targets::Child(child) => out.line(format!(
            "A value for '{name}' already exists in child '{child}', performing {verb} on that instead \
             of '{resource}'"
        )),
        Targets::Parent(parent) if !out.quiet => out.line(format!(
            "Performing {verb} of '{name}' on '{parent}', the parent of '{resource}'"
        )),
        _ => {}
    }
    targets.into_ids()
}

fn ambiguous(found: Ambiguous<'_>, name: &str, out: &mut Output) -> u8 {
    list(found.0.into_iter(), name, out);
    failed(out, exit::text(exit::MULTIPLE), exit::MULTIPLE)
}

/// Sets a value; returns the resource's element with only this setting, or the exit code.
pub fn assign(
    work: &mut Work,
    settings: Settings<'_>,
    resource: &str,
    (name, value): (&str, &str),
    out: &mut Output,
) -> Result<Document, u8> {
    let assigned = settings.assign(&work.cib, resource, name, value);
    let assigned = assigned.map_err(|found| ambiguous(found, name, out))?;
    work.apply(&[assigned.edit], out)?;
    let set = assigned.added_to.map(|set| format!(" set={set}")).unwrap_or_default();
    out.line(format!("Set '{resource}' option: id={}{set} name={name} value={value}", assigned.id));
    Ok(assigned.excerpt)
}

/// Deletes a setting if it exists; the error is the exit code.
pub fn unset(
    work: &mut Work,
    settings: Settings<'_>,
    resource: &str,
    name: &str,
    out: &mut Output,
) -> Result<(), u8> {
    let found = settings.unset(&work.cib, resource, name);
    if let Some((id, edit)) = found.map_err(|found| ambiguous(found, name, out))? {
        work.apply(&[edit], out)?;
        out.line(format!("Deleted '{resource}' option: id={id} name={name}"));
    }
    Ok(())
}

/// Lists settings of the same name, if there are several.
fn list<'w>(settings: impl Iterator<Item = Element<'w>>, name: &str, out: &mut Output) {
    let all: Vec<Element<'w>> = settings.collect();
    if all.len() < 2 {
        return;
    }
    out.line(format!("Multiple attributes match name={name}"));
    for pair in all {
        let text = |key| pair.attribute(key).unwrap_or_default();
        out.line(format!("  Value: {} \t(id={})", text("value"), text("id")));
    }
    out.line("");
}

/// `-g`
pub fn get(work: &Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let name = text(matches, "get-parameter").unwrap_or_default();
    let place = selected(matches);
    let value = if given(matches, "element") {
        work.element(resource).and_then(|element| element.attribute(name)).map(str::to_owned)
    } else if place.set.is_some() || place.id.is_some() {
        place.value(&work.cib, resource, name).map(str::to_owned)
    } else {
        let purpose = match place.kind {
            META => Purpose::Cluster,
            UTILIZATION => Purpose::Placement,
            _ => Purpose::Agent,
        };
        let several = work
            .element(resource)
            .is_some_and(|element| ["clone", "master", "bundle"].contains(&element.name()));
        if several && changes::active(work, resource, false).len() > 1 {
            out.error(format!(
                "{resource} is active on more than one node, returning the default value for {name}"
            ));
        }
        setting(&work.current, source::now(), resource, purpose, name)
    };
    match value {
        Some(value) => single(out, "attributes", name, &value),
        None => out.error(format!("Attribute '{name}' not found for '{resource}'")),
    }
    exit::OK
}

/// A list of one value.
fn single(out: &mut Output, list: &str, name: &str, value: &str) {
    out.line(value);
    let name = cib_text::escape::escape(name, cib_text::escape::Place::Attribute);
    let value = escape(value);
    out.xml(&format!(
        "  <list name=\"{list}\" count=\"1\">\n    <item name=\"{name}\">{value}</item>\n  </list>\n"
    ));
}

/// The clone that a resource is the only child of.
pub fn clone_of<'w>(work: &'w Work, resource: &str) -> Option<&'w str> {
    resource::clone_of(&work.cib, resource)
}

/// `-p … -v …`
pub fn set(work: &mut Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let name = text(matches, "set-parameter").unwrap_or_default().to_owned();
    let Some(value) = text(matches, "parameter-value") else {
        out.error("crm_resource: You need to supply a value with the -v option");
        return exit::USAGE;
    };
    if given(matches, "element") {
        let code = set_attribute(work, resource, &name, Some(value), out);
        if code == exit::OK {
            out.line(format!("Set attribute: name={name} value={value}"));
        }
        return code;
    }
    let place = selected(matches);
    let mut resources = vec![resource.to_owned()];
    if given(matches, "recursive") && place.kind == META {
        resources = with_dependents(work, resource);
    }
    let mut settings = Document::new("resource-settings");
    for resource in resources {
        for target in targets(work, matches, &resource, &name, "update", out) {
            match assign(work, place, &target, (&name, value), out) {
                Ok(made) => drop(settings.copy_subtree(settings.root_id(), made.root())),
                Err(code) => return code,
            }
        }
    }
    out.element(settings.root());
    exit::OK
}

/// A resource and what is placed with it, directly or by way of others.
fn with_dependents(work: &Work, resource: &str) -> Vec<String> {
    fn read<'r>(relations: &'r Relations, pairs: &mut BTreeMap<&'r str, Vec<&'r str>>) {
        for colocation in relations.dependents.iter().filter(|c| c.score > Score::ZERO) {
            pairs.entry(&colocation.primary).or_default().push(&colocation.dependent);
        }
        relations.dependents.iter().filter_map(|c| c.beyond.as_ref()).for_each(|r| read(r, pairs));
    }
    let found = relations(&work.current, source::now(), resource, true, true).unwrap_or_default();
    let mut pairs = BTreeMap::new();
    read(&found, &mut pairs);
    let mut all = vec![resource.to_owned()];
    let mut next = pairs.remove(found.resource.as_str()).unwrap_or_default();
    next.reverse();
    while let Some(dependent) = next.pop() {
        if dependent != found.resource && !all.iter().any(|known| known == dependent) {
            all.push(dependent.to_owned());
            next.extend(pairs.remove(dependent).into_iter().flatten().rev());
        }
    }
    all
}

/// Sets an attribute of a resource's element, or removes it.
fn set_attribute(
    work: &mut Work,
    resource: &str,
    name: &str,
    value: Option<&str>,
    out: &mut Output,
) -> u8 {
    let Some(mut data) = work.element(resource).map(Document::from_subtree) else {
        return failed(out, exit::text(exit::NO_SUCH), exit::NO_SUCH);
    };
    let root = data.root_id();
    match value {
        Some(_) if !cib_model::document::is_name(name) => {
            out.error(format!("crm_resource: '{name}' cannot be the name of an attribute"));
            return exit::USAGE;
        }
        Some(value) => data.set_attribute(root, name, value),
        None => drop(data.remove_attribute(root, name)),
    }
    match work.apply(&[Edit::new(Operation::Replace, "resources", data)], out) {
        Ok(()) => exit::OK,
        Err(code) => code,
    }
}

/// `-d`
pub fn delete(work: &mut Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let name = text(matches, "delete-parameter").unwrap_or_default().to_owned();
    if given(matches, "element") {
        let code = set_attribute(work, resource, &name, None, out);
        if code == exit::OK {
            out.line(format!("Deleted attribute: {name}"));
        }
        return code;
    }
    for target in targets(work, matches, resource, &name, "delete", out) {
        if let Err(code) = unset(work, selected(matches), &target, &name, out) {
            return code;
        }
    }
    exit::OK
}

/// `-G`
pub fn get_property(work: &Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let name = text(matches, "get-property").unwrap_or_default();
    match work.element(resource).and_then(|element| element.attribute(name)) {
        Some(value) => single(out, "properties", name, value),
        None => out.error(format!("Property '{name}' not found for '{resource}'")),
    }
    exit::OK
}

/// `-S … -v …`
pub fn set_property(work: &mut Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let name = text(matches, "set-property").unwrap_or_default().to_owned();
    let Some(value) = text(matches, "parameter-value") else {
        out.error("crm_resource: You need to supply a value with the -v option");
        return exit::USAGE;
    };
    if text(matches, "resource-type").is_none() {
        return refused(out, "Must specify -t with resource type", exit::NO_SUCH);
    }
    set_attribute(work, resource, &name, Some(value), out)
}
