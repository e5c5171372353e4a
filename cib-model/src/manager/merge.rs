//! Decides whether a configuration that was changed without quorum can replace the cluster's configuration.
//!
//! CIB versions cannot decide this, because the DC of each partition raises `epoch` with its own automatic updates. The
//! contents are therefore compared, and the automatic updates are merged.

use super::message::{CibUpdate, Scope};
use crate::CibVersion;
use crate::settings::ClusterOption;
use crate::{Document, Element};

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
    Apply(Vec<CibUpdate>),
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

/// Merges the changes from `base` to `local` into `current`. Without a base, any difference is a conflict.
pub(super) fn merge(base: Option<&Document>, local: &Document, current: &Document) -> Merge {
    if is_same(local, current) || base.is_some_and(|base| is_same(base, local)) {
        return Merge::Contained;
    }
    let Some(base) = base else { return Merge::Conflict };
    // A change that was made and reverted with quorum leaves no trace in the content.
    let version = |cib: &Document| CibVersion::of(cib.root(), 0).fields()[..2].to_vec();
    let was_edited = version(current) > version(base)
        && current.root().attribute("update-client") != Some("crmd");
    let theirs = administered(current);
    if theirs != administered(local) && (was_edited || theirs != administered(base)) {
        return Merge::Conflict;
    }
    let mut merged = configuration_of(local);
    let result = merge_nodes(base, current, &mut merged);
    if result.and_then(|()| merge_options(base, current, &mut merged)).is_none() {
        return Merge::Conflict;
    }
    if is_same(&merged, current) {
        return Merge::Contained;
    }
    let Some(configuration) = merged.root().child("configuration") else { return Merge::Conflict };
    let mut root = Document::new("cib");
    for (name, value) in merged.root().attributes().filter(|(name, _)| !MAINTAINED.contains(name)) {
        root.set_attribute(root.root_id(), name, value);
    }
    let scope = Scope::XPath { expression: guard(current), multiple: false };
    let content = Document::from_subtree(configuration).into();
    Merge::Apply(vec![
        CibUpdate::Modify { scope, content: root.into(), create: false, scores: false },
        CibUpdate::Replace { scope: Scope::All, content, keep_version: false },
    ])
}

/// Repeats in `merged` what the cluster did to its node entries. None if that conflicts.
fn merge_nodes(base: &Document, current: &Document, merged: &mut Document) -> Option<()> {
    fn entries(cib: &Document) -> impl Iterator<Item = Element<'_>> {
        section(cib, "nodes").into_iter().flat_map(|nodes| nodes.children_named("node"))
    }
    fn find<'d>(cib: &'d Document, like: Element<'_>) -> Option<Element<'d>> {
        entries(cib).find(|node| node.xml_id() == like.xml_id())
    }
    for removed in entries(base).filter(|node| find(current, *node).is_none()) {
        match find(merged, removed).map(|node| (node.id(), is_bare_node(node))) {
            Some((node, true)) => merged.remove(node),
            Some((_, false)) => return None,
            None => {}
        }
    }
    for node in entries(current) {
        let name = node.attribute("uname");
        if find(base, node).is_some_and(|before| before.attribute("uname") == name) {
            continue;
        }
        match find(merged, node).map(Element::id) {
            Some(own) => merged.set_attribute(own, "uname", name?),
            None => drop(merged.copy_subtree(section(merged, "nodes")?.id(), node)),
        }
    }
    Some(())
}

/// Takes over the options that the cluster's controllers wrote. None if that conflicts.
fn merge_options(base: &Document, current: &Document, merged: &mut Document) -> Option<()> {
    fn find<'d>(cib: &'d Document, name: &str) -> Option<Element<'d>> {
        section(cib, "crm_config")?.descendants().find(|pair| is_option(*pair, &[name]))
    }
    let [before, theirs, ours] = [base, current, merged]
        .map(|cib| Some(find(cib, CLUSTER_NAME)?.attribute("value")?.to_owned()));
    if theirs != before && ours != before && ours != theirs {
        return None;
    }
    for name in BOOKKEEPING.into_iter().chain((theirs != before).then_some(CLUSTER_NAME)) {
        match (find(merged, name).map(Element::id), find(current, name)) {
            (Some(own), Some(pair)) => merged.set_attribute(own, "value", pair.attribute("value")?),
            (Some(own), None) => merged.remove(own),
            (None, Some(pair)) => {
                let (options, set_id) = (section(merged, "crm_config")?, pair.parent()?.xml_id()?);
                let set = options.children().find(|set| set.xml_id() == Some(set_id));
                let (options, set) = (options.id(), set.map(Element::id));
                let set = set.unwrap_or_else(|| {
                    let set = merged.append_element(options, "cluster_property_set");
                    merged.set_attribute(set, "id", set_id);
                    set
                });
                merged.copy_subtree(set, pair);
            }
            (None, None) => {}
        }
    }
    Some(())
}

fn section<'d>(cib: &'d Document, name: &str) -> Option<Element<'d>> {
    cib.root().child("configuration")?.child(name)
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

/// A configuration as text, without the ignored elements and without option sets that hold nothing else.
fn canonical(cib: &Document, is_ignored: &dyn Fn(Element<'_>) -> bool) -> String {
    let mut copy = configuration_of(cib);
    let is_left_out = |element: &Element<'_>| {
        is_ignored(*element)
            || element.name() == "cluster_property_set" && element.children().all(is_ignored)
    };
    let outermost = |element: &Element<'_>| !element.parent().is_some_and(|set| is_left_out(&set));
    let left_out = copy.root().descendants().filter(is_left_out).filter(outermost);
    for element in left_out.map(Element::id).collect::<Vec<_>>() {
        copy.remove(element);
    }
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

    #[test]
    fn bookkeeping_is_merged_and_other_changes_conflict() {
        let base = cib(5, "cibadmin", "", "1 2");
        // Options and nodes of the local and the current version, the last writer of that, and the result.
        let cases = [
            (("a=1", "1 2"), ("", "1 2"), "crmd", Some(("a=1", "1 2"))),
            (
                ("a=1", "1 2"),
                ("dc-version=2", "1 2 3"),
                "crmd",
                Some(("a=1 dc-version=2", "1 2 3")),
            ),
            (
                ("dc-version=1 a=1", "1 2"),
                ("dc-version=2", "1"),
                "crmd",
                Some(("dc-version=2 a=1", "1")),
            ),
            (("", "1"), ("cluster-name=c", "1 2"), "crmd", Some(("cluster-name=c", "1"))),
            (("cluster-name=l", "1 2"), ("cluster-name=c", "1 2"), "crmd", None),
            (("a=1", "1 2"), ("b=1", "1 2"), "crmd", None),
            (("a=1", "1 2"), ("", "1 2"), "cibadmin", None),
        ];
        let text = |cib: &Document| cib.root().child("configuration").unwrap().to_xml_compact();
        for (ours, theirs, writer, expected) in cases {
            let local = cib(9, "cibadmin", ours.0, ours.1);
            let mut current = cib(7, writer, theirs.0, theirs.1);
            let merged = match merge(Some(&base), &local, &current) {
                Merge::Apply(updates) => {
                    let mut later = cib(8, writer, theirs.0, theirs.1);
                    assert!(update::apply(&mut later, &updates[0]).is_err(), "the guard holds");
                    for change in &updates {
                        update::apply(&mut current, change).unwrap();
                    }
                    Some(text(&current))
                }
                Merge::Conflict => None,
                Merge::Contained => panic!("{ours:?} is not in {theirs:?}"),
            };
            let expected = expected.map(|(options, nodes)| text(&cib(0, "", options, nodes)));
            assert_eq!(merged, expected, "{ours:?} into {theirs:?}");
        }
    }
}
