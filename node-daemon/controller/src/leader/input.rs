//! What the DC corrects in its copy of the CIB before a plan is made for it.

use cib_model::{Document, Element, ElementId};
use policy_engine::transition::TransitionKey;

pub(super) fn correct(cib: &mut Document) {
    expect_the_interrupted(cib);
    forget_finished_migrations(cib);
    repeat_remote_stops(cib);
    give_up_unseen_arrivals(cib);
}

/// A node that went during a stop or a probe has not left in order, even if it wanted to leave. The plan would take the
/// service for stopped. A node that is expected is fenced.
fn expect_the_interrupted(cib: &mut Document) {
    let is_under_way = |entry| has(entry, "op-status", "-1") && has(entry, "interval", "0");
    let gone = states(cib).filter(|state| has(*state, "expected", "down"));
    let interrupted = gone.filter(|state| state.descendants().any(is_under_way));
    for state in interrupted.map(Element::id).collect::<Vec<_>>() {
        cib.set_attribute(state, "expected", "member");
    }
}

/// Without a `migrate_from` in the target's history, the plan compares the clocks of both nodes to see whether a
/// migration is over. If the target's is behind, it recovers the resource again and again.
fn forget_finished_migrations(cib: &mut Document) {
    let entries = states(cib).flat_map(Element::descendants);
    let finished = entries
        .filter(|entry| has_succeeded(*entry, "migrate_to"))
        .filter(|entry| is_finished(cib, *entry).unwrap_or(false));
    for entry in finished.map(Element::id).collect::<Vec<_>>() {
        cib.remove(entry);
    }
}

/// Whether the source has stopped or started the resource since, and the transitions show that the target is done, too.
fn is_finished(cib: &Document, migration: Element<'_>) -> Option<bool> {
    let resource = migration.parent()?;
    let call = |entry: Element<'_>| entry.attribute("call-id")?.parse::<i32>().ok();
    let later = resource.children().find(|entry| {
        call(*entry) > call(migration)
            && (has_succeeded(*entry, "stop") || has_succeeded(*entry, "start"))
    })?;
    let (began, ended) = (key(migration)?, key(later)?);
    // A transition stops the source only when the target has taken over.
    if (&began.uuid, began.transition) == (&ended.uuid, ended.transition) {
        return Some(true);
    }
    let target = migration.attribute("migrate_target")?;
    let state = states(cib).find(|state| has(*state, "uname", target))?;
    let history = state
        .descendants()
        .find(|other| other.name() == resource.name() && other.xml_id() == resource.xml_id())?;
    let done = history
        .children()
        .filter(|entry| has(*entry, "interval", "0") && has(*entry, "op-status", "0"));
    Some(done.filter_map(key).any(|key| {
        key.uuid == began.uuid && key.transition > began.transition
            || key.uuid == ended.uuid && key.transition >= ended.transition
    }))
}

/// While a stop of an earlier DC is under way on a Pacemaker Remote node, the plan takes the service for running if it
/// had a monitor, and starts what depends on it. Shown as started with other parameters, it is stopped first.
fn repeat_remote_stops(cib: &mut Document) {
    let started = [
        ("operation", "start"),
        ("rc-code", "0"),
        ("op-digest", "stopping"),
        ("op-restart-digest", "stopping"),
    ];
    let stops = under_way(cib, "stop").filter(|stop| is_remote(*stop)).map(Element::id).collect();
    show_as_ended(cib, stops, &started);
}

/// A plan sees a `migrate_from` that is under way only through the `migrate_to` of its source, whose history may be gone,
/// and only if it knows by then that the target is online, which a Pacemaker Remote node may not be. Shown as failed,
/// the service is stopped on the target, too.
fn give_up_unseen_arrivals(cib: &mut Document) {
    let is_unseen = |arrival: &Element<'_>| {
        let resource = arrival.parent().and_then(Element::xml_id);
        let source = arrival.attribute("migrate_source");
        let mut entries = states(cib)
            .filter(|state| state.attribute("uname") == source)
            .flat_map(Element::descendants);
        is_remote(*arrival)
            || !entries.any(|entry| {
                has(entry, "operation", "migrate_to")
                    && entry.parent().and_then(Element::xml_id) == resource
            })
    };
    let arrivals = under_way(cib, "migrate_from").filter(is_unseen).map(Element::id).collect();
    show_as_ended(cib, arrivals, &[("rc-code", "1")]);
}

fn under_way<'d>(cib: &'d Document, operation: &'d str) -> impl Iterator<Item = Element<'d>> {
    let entries = states(cib).flat_map(Element::descendants);
    entries
        .filter(move |entry| has(*entry, "operation", operation) && has(*entry, "op-status", "-1"))
}

fn is_remote(entry: Element<'_>) -> bool {
    entry.ancestors().any(|state| has(state, "remote_node", "true"))
}

/// Makes each of these operations the latest one of its resource that has ended on its node.
fn show_as_ended(cib: &mut Document, entries: Vec<ElementId>, result: &[(&str, &str)]) {
    let latest = i32::MAX.to_string();
    for entry in entries {
        for (name, value) in [("call-id", &*latest), ("op-status", "0")].iter().chain(result) {
            cib.set_attribute(entry, name, value);
        }
    }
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

    fn corrected(entries: &str) -> String {
        let text = format!(
            "<cib><status><node_state expected='down'><lrm_resource>{entries}</lrm_resource></node_state></status></cib>"
        );
        let mut cib = Document::parse(&text).unwrap();
        correct(&mut cib);
        cib.to_xml()
    }

    #[test]
    fn only_an_unfinished_single_operation_has_a_node_expected() {
        for (status, interval, is_expected) in [(-1, 0, true), (0, 0, false), (-1, 5000, false)] {
            let cib =
                corrected(&format!("<lrm_rsc_op op-status='{status}' interval='{interval}'/>"));
            assert_eq!(cib.contains("member"), is_expected, "{cib}");
        }
    }

    #[test]
    fn without_word_of_the_target_only_its_own_stop_finishes_a_migration() {
        for (key, code, stays) in
            [("5:3:0:u", 0, false), ("5:4:0:u", 0, true), ("5:3:0:u", 193, true)]
        {
            let cib = corrected(&format!(
                "<lrm_rsc_op operation='migrate_to' call-id='1' rc-code='0' transition-key='7:3:0:u'/>\
                 <lrm_rsc_op operation='stop' call-id='2' rc-code='{code}' transition-key='{key}'/>"
            ));
            assert_eq!(cib.contains("migrate_to"), stays, "{cib}");
        }
    }
}
