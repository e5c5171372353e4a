//! Finds stale operation history that the scheduler would misinterpret. The DC deletes such entries from the CIB before
//! it runs the scheduler, and never adds any. This keeps recovery and action ordering correct; protection against
//! starting a resource twice does not depend on it.

use cib_model::{Document, Element, ElementId};
use cluster_messages::NodeId;
use cluster_tenure::State;
use cluster_types::log;
use policy_engine::transition::TransitionKey;

use super::independence::Unfinished;
use crate::attributes;
use crate::context::{Call, Context};
use crate::status::delete_all;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stale {
    /// The history of a node that was fenced while another DC led, or none.
    FencedNode,
    /// A finished `migrate_to` without a `migrate_from` in the target's history. The scheduler would compare the clocks
    /// of both nodes, and recover the resource again and again if the target's is behind.
    FinishedMigration,
    /// The `migrate_to` of a complete migration, after a probe has replaced the stop that followed it. The scheduler
    /// would stop the resource on the source again.
    ProbedSource,
    /// A resource on a remote node with a pending stop of an earlier transition. The scheduler would take it for
    /// running, and start what depends on it. Without history it is probed, and the probe waits for the stop.
    PendingRemoteStop,
    /// A resource with a pending `migrate_from` that the scheduler would overlook, because the source's history is gone
    /// or the target is a remote node. It is probed likewise.
    PendingArrival,
}

/// Deletes it from the CIB and from this copy, and returns its paths. The history of a resource with an unfinished
/// action is not stale: its result will come.
pub(super) fn delete(
    cx: &mut Context,
    cib: &mut Document,
    unfinished: &[Unfinished],
) -> Vec<String> {
    let is_fenced = |node| cx.tenures.state(node) == State::Fenced && !cx.peers.is_active(node);
    let (mut elements, mut paths): (Vec<ElementId>, _) = (Vec::new(), Vec::new());
    for (stale, element) in find(cib, is_fenced) {
        let mut resources = unfinished.iter().filter_map(|work| work.action.resource.as_ref());
        if resources.any(|resource| has(element, "id", &resource.id)) {
            continue;
        }
        let path = path_of(element);
        log::info!("controller: deleting stale resource history ({stale:?}): {path}");
        if let Some(name) = element.parent().and_then(|state| state.attribute("uname"))
            && cx.peers.by_name(name).and_then(|id| cx.peers.get(id)).is_some_and(|it| !it.member)
        {
            attributes::drop_all(cx, name);
        }
        elements.push(element.id());
        paths.push(path);
    }
    elements.into_iter().for_each(|element| cib.remove(element));
    if !paths.is_empty() {
        let updates = paths.iter().cloned().map(delete_all).collect();
        cx.write(updates, Call::Write { what: "stale history" });
    }
    paths
}

/// Whether a successful `migrate_to` has no `migrate_from`. The transition that recovers the resource makes that entry
/// stale, and until it is deleted `crm_mon` may show the resource on both nodes.
pub(super) fn has_interrupted_migration(cib: &Document) -> bool {
    let mut entries = states(cib).flat_map(Element::descendants);
    entries.any(|entry| {
        let arrivals = || history_on(cib, entry.attribute("migrate_target"), entry.parent()?);
        has_succeeded(entry, "migrate_to")
            && !arrivals()
                .is_some_and(|it| it.children().any(|one| has(one, "operation", "migrate_from")))
    })
}

fn find(cib: &Document, is_fenced: impl Fn(NodeId) -> bool) -> Vec<(Stale, Element<'_>)> {
    let mut found = Vec::new();
    for state in states(cib) {
        let Some(history) = state.child("lrm") else { continue };
        let is_remote = has(state, "remote_node", "true");
        if !is_remote && state.xml_id().and_then(|id| id.parse().ok()).is_some_and(&is_fenced) {
            found.push((Stale::FencedNode, history));
            continue;
        }
        for resource in history.children().flat_map(Element::children) {
            let stale = |entry| stale_entry(cib, resource, entry, is_remote);
            found.extend(resource.children().find_map(stale));
        }
    }
    found
}

fn stale_entry<'d>(
    cib: &Document,
    resource: Element<'d>,
    entry: Element<'d>,
    is_remote: bool,
) -> Option<(Stale, Element<'d>)> {
    let is_pending = || has(entry, "op-status", "-1");
    let is_recorded = |side, operation| {
        let history = history_on(cib, entry.attribute(side), resource);
        history.is_some_and(|it| it.children().any(|other| has(other, "operation", operation)))
    };
    match entry.attribute("operation")? {
        "stop" if is_remote && is_pending() => Some((Stale::PendingRemoteStop, resource)),
        "migrate_from"
            if is_pending() && (is_remote || !is_recorded("migrate_source", "migrate_to")) =>
        {
            Some((Stale::PendingArrival, resource))
        }
        "migrate_to"
            if has(entry, "rc-code", "0")
                && !is_recorded("migrate_target", "migrate_from")
                && is_finished(cib, entry)? =>
        {
            Some((Stale::FinishedMigration, entry))
        }
        "migrate_to"
            if has(entry, "rc-code", "0")
                && found_stopped(later_state(entry)?)
                && history_on(cib, entry.attribute("migrate_target"), resource)?
                    .children()
                    .any(|other| has_succeeded(other, "migrate_from"))
                && is_finished(cib, entry)? =>
        {
            Some((Stale::ProbedSource, entry))
        }
        _ => None,
    }
}

/// The history of the same resource on another node.
fn history_on<'d>(
    cib: &'d Document,
    node: Option<&str>,
    resource: Element<'_>,
) -> Option<Element<'d>> {
    let state = states(cib).find(|state| state.attribute("uname") == node)?;
    state.descendants().find(|it| it.name() == resource.name() && it.xml_id() == resource.xml_id())
}

fn number(entry: Element<'_>, name: &str) -> Option<i64> {
    entry.attribute(name)?.parse().ok()
}

fn is_done(entry: &Element<'_>) -> bool {
    has(*entry, "interval", "0") && has(*entry, "op-status", "0")
}

fn found_stopped(entry: Element<'_>) -> bool {
    has(entry, "operation", "monitor") && has(entry, "rc-code", "7") && is_done(&entry)
}

/// The source's stop, start or probe that has followed a migration.
fn later_state(migration: Element<'_>) -> Option<Element<'_>> {
    migration.parent()?.children().find(|entry| {
        number(*entry, "call-id") > number(migration, "call-id")
            && (has_succeeded(*entry, "stop")
                || has_succeeded(*entry, "start")
                || found_stopped(*entry))
    })
}

/// Whether the source has a later state of the resource, and the target is done with the migration, too.
fn is_finished(cib: &Document, migration: Element<'_>) -> Option<bool> {
    let resource = migration.parent()?;
    let later = later_state(migration)?;
    let (began, ended) = (key(migration)?, key(later)?);
    // A transition stops the source only when the target has taken over.
    if (&began.uuid, began.transition) == (&ended.uuid, ended.transition) {
        return Some(true);
    }
    let history = history_on(cib, migration.attribute("migrate_target"), resource);
    let done: Vec<_> = history.into_iter().flat_map(Element::children).filter(is_done).collect();
    // After a probe of the source, the scheduler takes the resource for failed, wherever it runs, unless it believes
    // that the target is still to be dealt with. A target without history is probed or fenced in any case.
    let is_newer = |entry: &Element<'_>| {
        number(*entry, "last-rc-change") > number(migration, "last-rc-change")
    };
    let is_arrival = |entry: &Element<'_>| {
        has_succeeded(*entry, "migrate_from")
            && key(*entry)
                .is_some_and(|key| key.uuid == began.uuid && key.transition == began.transition)
    };
    if found_stopped(later)
        && (done.is_empty() || done.iter().any(|entry| is_newer(entry) || is_arrival(entry)))
    {
        return Some(true);
    }
    Some(done.into_iter().filter_map(key).any(|key| {
        key.uuid == began.uuid && key.transition > began.transition
            || key.uuid == ended.uuid && key.transition >= ended.transition
    }))
}

fn path_of(element: Element<'_>) -> String {
    let mut steps: Vec<String> = std::iter::successors(Some(element), |step| step.parent())
        .map(|step| match step.xml_id() {
            Some(id) => format!("/{}[@id='{id}']", step.name()),
            None => format!("/{}", step.name()),
        })
        .collect();
    steps.reverse();
    steps.concat()
}

fn states(cib: &Document) -> impl Iterator<Item = Element<'_>> {
    cib.root().child("status").into_iter().flat_map(Element::children)
}

fn has(element: Element<'_>, name: &str, value: &str) -> bool {
    element.attribute(name) == Some(value)
}

fn has_succeeded(entry: Element<'_>, operation: &str) -> bool {
    has(entry, "operation", operation) && has(entry, "rc-code", "0")
}

fn key(entry: Element<'_>) -> Option<TransitionKey> {
    TransitionKey::parse(entry.attribute("transition-key")?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stale(state: &str, entries: &str) -> Vec<(Stale, String)> {
        let text = format!(
            "<cib><status><node_state {state}><lrm><lrm_resources><lrm_resource id='r'>{entries}\
             </lrm_resource></lrm_resources></lrm></node_state></status></cib>"
        );
        let cib = Document::parse(&text).unwrap();
        let found = find(&cib, |node| node.get() == 2).into_iter();
        found.map(|(stale, element)| (stale, element.name().to_owned())).collect()
    }

    #[test]
    fn only_history_that_would_be_misread_is_stale() {
        let pending = |operation| format!("<lrm_rsc_op operation='{operation}' op-status='-1'/>");
        let (node, remote) = ("id='1' uname='n'", "id='2' uname='far' remote_node='true'");
        for (state, entry, expected) in [
            ("id='2'", pending("start"), Some((Stale::FencedNode, "lrm"))),
            (node, pending("stop"), None),
            (remote, pending("start"), None),
            (remote, pending("stop"), Some((Stale::PendingRemoteStop, "lrm_resource"))),
            (node, pending("migrate_from"), Some((Stale::PendingArrival, "lrm_resource"))),
        ] {
            let expected = Vec::from_iter(expected.map(|(stale, name)| (stale, name.to_owned())));
            assert_eq!(stale(state, &entry), expected, "{state} {entry}");
        }
    }

    #[test]
    fn a_probe_of_the_source_finishes_a_migration_unless_the_targets_history_is_older() {
        let probe = |key, time| {
            format!(
                "<lrm_rsc_op operation='monitor' interval='0' op-status='0' rc-code='7' call-id='2' \
                 transition-key='{key}' last-rc-change='{time}'/>"
            )
        };
        let state = |name, entries| {
            format!(
                "<node_state uname='{name}'><lrm><lrm_resources><lrm_resource id='r'>{entries}</lrm_resource></lrm_resources></lrm></node_state>"
            )
        };
        let migration = "<lrm_rsc_op operation='migrate_to' call-id='1' rc-code='0' migrate_target='target' \
                         transition-key='7:3:0:u' last-rc-change='50'/>";
        for (on_target, is_stale) in [
            (String::new(), true),
            (probe("1:1:7:u", 10), false),
            (probe("1:4:7:u", 10), true),
            (probe("1:1:7:third-dc", 60), true),
        ] {
            let source = state("source", migration.to_owned() + &probe("2:1:7:v", 55));
            let text =
                format!("<cib><status>{source}{}</status></cib>", state("target", on_target));
            let cib = Document::parse(&text).unwrap();
            assert_eq!(!find(&cib, |_| false).is_empty(), is_stale, "{text}");
        }
    }

    #[test]
    fn without_the_targets_history_only_its_own_stop_finishes_a_migration() {
        for (key, code, is_stale) in
            [("5:3:0:u", 0, true), ("5:4:0:u", 0, false), ("5:3:0:u", 193, false)]
        {
            let entries = format!(
                "<lrm_rsc_op operation='migrate_to' call-id='1' rc-code='0' transition-key='7:3:0:u'/>\
                 <lrm_rsc_op operation='stop' call-id='2' rc-code='{code}' transition-key='{key}'/>"
            );
            assert_eq!(!stale("id='1' uname='n'", &entries).is_empty(), is_stale, "{entries}");
        }
    }
}
