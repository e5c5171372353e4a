//! Merges the changes that a node has made without a majority into the cluster's configuration.
//!
//! CIB versions are of no use for this, because the DC of each partition raises `epoch` with its own automatic updates.

use std::collections::{BTreeMap, BTreeSet};

use super::message::{CibUpdate, Scope};
use crate::CibVersion;
use crate::settings::ClusterOption;
use crate::{Document, Element, ElementId};

/// Cluster options that only controllers write.
const BOOKKEEPING: [&str; 4] =
    ["dc-version", "cluster-infrastructure", "have-watchdog", "last-lrm-refresh"];
/// A DC writes this option if it is missing, and an administrator may change it.
const CLUSTER_NAME: &str = ClusterOption::ClusterName.name();
/// Attributes of the `cib` element that the cluster maintains.
const MAINTAINED: [&str; 9] = [
    "epoch",
    "num_updates",
    "crm_feature_set",
    "have-quorum",
    "dc-uuid",
    "cib-last-written",
    "update-origin",
    "update-client",
    "update-user",
];

#[derive(Debug)]
pub(super) enum Merge {
    /// The cluster's configuration lacks none of the local changes.
    Contained,
    /// This transaction makes them. It fails if the configuration changes first.
    Apply {
        updates: Vec<CibUpdate>,
        /// Both sides have changed some element, of which the cluster's version stays.
        is_partial: bool,
    },
    Conflict,
}

/// A copy of a CIB with an empty status section.
pub(super) fn configuration_of(cib: &Document) -> Document {
    let mut copy = Document::new("cib");
    let root = copy.root_id();
    for (name, value) in cib.root().attributes() {
        copy.set_attribute(root, name, value);
    }
    if let Some(configuration) = cib.root().child("configuration") {
        copy.copy_subtree(root, configuration);
    }
    copy.append_element(root, "status");
    copy
}

/// Whether two configurations differ in bookkeeping options at most.
pub(super) fn is_same(one: &Document, other: &Document) -> bool {
    let text = |cib| canonical(cib, &|element| is_option(element, &BOOKKEEPING));
    text(one) == text(other)
}

/// An XPath that selects the `cib` element only while the configuration is this one. Replicas with different histories
/// can have equal epochs, so the signature of the last change is included.
pub(super) fn guard(cib: &Document) -> String {
    let condition = |name: &str| {
        let value = cib.root().attribute(name).filter(|value| !value.contains('\''))?;
        Some(format!("[@{name}='{value}']"))
    };
    let names = ["admin_epoch", "epoch", "cib-last-written", "update-origin"];
    format!("/cib{}", names.into_iter().filter_map(condition).collect::<String>())
}

/// Merges the changes from `base` to `local` into `current`. Without a base, any difference is a conflict. `is_shared`
/// means that the cluster may have had the changes already, and may have reverted them since.
pub(super) fn merge(
    base: Option<&Document>,
    local: &Document,
    current: &Document,
    is_shared: bool,
) -> Merge {
    if is_same(local, current) || base.is_some_and(|base| is_same(base, local)) {
        return Merge::Contained;
    }
    let Some(base) = base else { return Merge::Conflict };
    // A change that was made and reverted with quorum leaves no trace in the content.
    let version = |cib: &Document| CibVersion::of(cib.root(), 0).fields()[..2].to_vec();
    let was_edited = version(current) > version(base)
        && current.root().attribute("update-client") != Some("crmd")
        || administered(current) != administered(base);
    let [base, local] = [base, local].map(|cib| without(cib, &|it| is_option(it, &BOOKKEEPING)));
    let theirs = configuration_of(current);
    let mut merged = theirs.clone();
    let is_partial = !merge_element(&mut merged, Some(base.root()), local.root(), theirs.root());
    if is_same(&merged, current) {
        return if is_partial { Merge::Conflict } else { Merge::Contained };
    }
    let configuration = merged.root().child("configuration");
    let Some(configuration) = configuration.filter(|_| !(is_shared && was_edited)) else {
        return Merge::Conflict;
    };
    let mut root = Document::new("cib");
    for (name, value) in merged.root().attributes().filter(|(name, _)| !MAINTAINED.contains(name)) {
        root.set_attribute(root.root_id(), name, value);
    }
    let scope = Scope::XPath { expression: guard(current), multiple: false };
    let content = Document::from_subtree(configuration).into();
    let updates = vec![
        CibUpdate::Modify { scope, content: root.into(), create: false, scores: false },
        CibUpdate::Replace { scope: Scope::All, content, keep_version: false },
    ];
    Merge::Apply { updates, is_partial }
}

/// Identifies an element among its siblings: its tag, its name or id, and the number of earlier ones with the same.
type Key<'d> = (&'d str, Option<&'d str>, usize);

fn keyed(parent: Option<Element<'_>>) -> Vec<(Key<'_>, Element<'_>)> {
    let mut counts = BTreeMap::new();
    let children = parent.into_iter().flat_map(Element::children);
    Vec::from_iter(children.map(|child| {
        // Each tool has its own ids for the same setting.
        let name = child.attribute("name").filter(|_| child.name() == "nvpair").or(child.xml_id());
        let count = counts.entry((child.name(), name)).or_insert(0);
        *count += 1;
        ((child.name(), name, *count - 1), child)
    }))
}

fn is_equal(one: Element<'_>, other: Element<'_>) -> bool {
    one.to_xml_compact() == other.to_xml_compact()
}

/// Makes the changes from `base` to `local` in `merged`, a copy of the document of `current` in which that element has
/// the same handle. Returns false if it has left out any, because the cluster has changed the same thing.
fn merge_element(
    merged: &mut Document,
    base: Option<Element<'_>>,
    local: Element<'_>,
    current: Element<'_>,
) -> bool {
    let at = current.id();
    if is_equal(local, current) || base.is_some_and(|base| is_equal(base, local)) {
        return true;
    }
    if let Some(parent) =
        current.parent().filter(|_| base.is_some_and(|base| is_equal(base, current)))
    {
        let position = merged.element(at).as_node().position();
        merged.remove(at);
        merged.copy_node_at(parent.id(), position, local.as_node());
        return true;
    }
    if local.name() == "nvpair" {
        return local.attribute("value") == current.attribute("value");
    }
    let [before, ours, theirs] = [base, Some(local), Some(current)].map(keyed);
    let order = |children: &[(Key<'_>, Element<'_>)]| {
        format!("{:?}", Vec::from_iter(children.iter().map(|it| it.0)))
    };
    let is_reordered = order(&ours) != order(&before) && order(&ours) != order(&theirs);
    if matches!(local.name(), "group" | "resource_set") && is_reordered
        || local.name() == "description"
    {
        return false;
    }
    let mut is_complete = merge_attributes(merged, at, base, local);
    let [mut before, theirs] = [before, theirs].map(BTreeMap::from_iter);
    for (key, child) in ours {
        match (before.remove(&key), theirs.get(&key)) {
            (base, Some(current)) => is_complete &= merge_element(merged, base, child, *current),
            (Some(base), None) => is_complete &= is_equal(base, child),
            (None, None) => drop(merged.copy_subtree(at, child)),
        }
    }
    for (key, deleted) in before {
        match theirs.get(&key) {
            Some(current) if is_equal(deleted, *current) => merged.remove(current.id()),
            Some(_) => is_complete = false,
            None => {}
        }
    }
    is_complete
}

fn merge_attributes(
    merged: &mut Document,
    at: ElementId,
    base: Option<Element<'_>>,
    local: Element<'_>,
) -> bool {
    let names = base.into_iter().chain([local]).flat_map(Element::attributes).map(|(name, _)| name);
    let mut is_complete = true;
    for name in BTreeSet::from_iter(names.filter(|name| !MAINTAINED.contains(name))) {
        let (before, ours) = (base.and_then(|base| base.attribute(name)), local.attribute(name));
        let theirs = merged.element(at).attribute(name);
        match ours {
            _ if ours == before || ours == theirs => {}
            _ if theirs != before => is_complete = false,
            Some(value) => merged.set_attribute(at, name, value),
            None => drop(merged.remove_attribute(at, name)),
        }
    }
    is_complete
}

fn is_option(element: Element<'_>, names: &[&str]) -> bool {
    element.name() == "nvpair"
        && element.attribute("name").is_some_and(|name| names.contains(&name))
        && element.parent().is_some_and(|set| set.name() == "cluster_property_set")
}

/// Whether this is a node entry as a DC writes it.
fn is_bare_node(element: Element<'_>) -> bool {
    element.name() == "node"
        && element.is_empty()
        && element.attributes().all(|(name, _)| matches!(name, "id" | "uname"))
}

/// The part of a configuration that no controller writes.
fn administered(cib: &Document) -> String {
    canonical(cib, &|element| {
        is_option(element, &BOOKKEEPING)
            || is_option(element, &[CLUSTER_NAME])
            || is_bare_node(element)
    })
}

/// A copy of a configuration without some elements.
fn without(cib: &Document, is_left_out: &dyn Fn(Element<'_>) -> bool) -> Document {
    let mut copy = configuration_of(cib);
    let is_outermost =
        |element: &Element<'_>| is_left_out(*element) && !element.parent().is_some_and(is_left_out);
    for element in Vec::from_iter(copy.root().descendants().filter(is_outermost).map(Element::id)) {
        copy.remove(element);
    }
    copy
}

/// A configuration as text, without the ignored elements and without option sets that hold nothing else.
fn canonical(cib: &Document, is_ignored: &dyn Fn(Element<'_>) -> bool) -> String {
    let copy = without(cib, &|element| {
        is_ignored(element)
            || element.name() == "cluster_property_set" && element.children().all(is_ignored)
    });
    let mut own: Vec<_> =
        cib.root().attributes().filter(|(name, _)| !MAINTAINED.contains(name)).collect();
    own.sort_unstable();
    let configuration = copy.root().child("configuration").map(Element::to_xml_compact);
    format!("{own:?}{}", configuration.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manager::update;

    /// `options` are `name=value` pairs and `nodes` are ids, each separated by blanks.
    fn cib(epoch: u32, client: &str, options: &str, nodes: &str) -> Document {
        let pair = |pair: &str| {
            let (name, value) = pair.split_once('=').unwrap();
            format!("<nvpair id='{name}' name='{name}' value='{value}'/>")
        };
        let mut options: String = options.split_whitespace().map(pair).collect();
        if !options.is_empty() {
            options = format!("<cluster_property_set id='o'>{options}</cluster_property_set>");
        }
        let nodes: String =
            nodes.split_whitespace().map(|id| format!("<node id='{id}' uname='n{id}'/>")).collect();
        Document::parse(&format!(
            "<cib admin_epoch='0' epoch='{epoch}' num_updates='0' update-client='{client}'><configuration>\
             <crm_config>{options}</crm_config><nodes>{nodes}</nodes></configuration><status/></cib>"
        ))
        .unwrap()
    }

    /// The merged configuration, and whether it lacks a local change.
    fn merged(
        base: &Document,
        local: &Document,
        mut current: Document,
        is_shared: bool,
    ) -> (String, bool) {
        let is_partial = match merge(Some(base), local, &current, is_shared) {
            Merge::Apply { updates, is_partial } => {
                assert!(
                    update::apply(&mut cib(8, "", "", ""), &updates[0]).is_err(),
                    "the guard holds"
                );
                for change in &updates {
                    update::apply(&mut current, change).unwrap();
                }
                is_partial
            }
            Merge::Conflict => true,
            Merge::Contained => false,
        };
        (text(&current), is_partial)
    }

    fn text(cib: &Document) -> String {
        cib.root().child("configuration").unwrap().to_xml_compact()
    }

    #[test]
    fn options_and_nodes_of_both_sides_are_kept() {
        let base = cib(5, "cibadmin", "x=0", "1 2");
        // Options and nodes of the local, the current and the merged version, and whether a local change is left out.
        for (ours, theirs, expected, is_partial) in [
            (("x=0 a=1", "1 2"), ("x=0", "1 2"), ("x=0 a=1", "1 2"), false),
            (("x=0 a=1", "1 2"), ("x=0 b=1", "1 2 3"), ("x=0 b=1 a=1", "1 2 3"), false),
            (
                ("dc-version=1 x=1", "1 2"),
                ("x=0 dc-version=2", "1"),
                ("x=1 dc-version=2", "1"),
                false,
            ),
            (("a=1", "1"), ("x=0 b=1", "1 2"), ("b=1 a=1", "1"), false),
            (("x=1 a=1", "1 2"), ("x=2", "1 2"), ("x=2 a=1", "1 2"), true),
            (("x=1", "1 2"), ("b=1", "1 2"), ("b=1", "1 2"), true),
            (("a=1", "1 2"), ("x=2", "1 2"), ("x=2 a=1", "1 2"), true),
        ] {
            let [local, current, expected] = [(9, ours), (7, theirs), (0, expected)]
                .map(|(epoch, (options, nodes))| cib(epoch, "cibadmin", options, nodes));
            assert_eq!(
                merged(&base, &local, current, false),
                (text(&expected), is_partial),
                "{ours:?} into {theirs:?}"
            );
        }
    }

    #[test]
    fn a_change_that_the_cluster_may_have_reverted_does_not_return() {
        let (base, local) = (cib(5, "cibadmin", "", "1"), cib(6, "cibadmin", "a=1", "1"));
        assert_eq!(merged(&base, &local, cib(7, "crmd", "", "1"), true), (text(&local), false));
        assert_eq!(merged(&base, &local, cib(7, "cibadmin", "", "1"), true), (text(&base), true));
    }

    #[test]
    fn the_order_of_a_group_is_never_guessed() {
        let cib = |members: &str, other: &str| {
            let members =
                String::from_iter(members.chars().map(|id| format!("<primitive id='{id}'/>")));
            let resources =
                format!("<resources><group id='g'>{members}</group>{other}</resources>");
            Document::parse(&format!(
                "<cib epoch='1'><configuration>{resources}</configuration><status/></cib>"
            ))
            .unwrap()
        };
        let (base, local, other) = (cib("ab", ""), cib("axb", ""), "<primitive id='z'/>");
        assert_eq!(
            merged(&base, &local, cib("ab", other), false),
            (text(&cib("axb", other)), false)
        );
        assert_eq!(merged(&base, &local, cib("ayb", ""), false), (text(&cib("ayb", "")), true));
    }
}
