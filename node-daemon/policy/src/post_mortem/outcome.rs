//! Compares recomputed decisions with the operation history in the next input.

use std::collections::BTreeMap;

use cib_model::Document;
use cib_model::elements::{LrmRscOp, NodeState};
use cib_text::without_number;
use cluster_incident::event::Failure;

use super::{Item, State, Transition};

/// The actions that are compared. A reload is recorded as a start or as a probe.
const ACTIONS: [&str; 6] = ["start", "stop", "promote", "demote", "migrate_to", "migrate_from"];

pub(super) struct Entry<'d> {
    action: &'d str,
    pub key: Option<&'d str>,
    result: Failure,
    time: Option<i64>,
}

/// The recorded operations by resource and node. A recurring one has no action.
pub(super) fn histories(cib: &Document) -> BTreeMap<(&str, &str), Vec<Entry<'_>>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for node in cib.root().children_named("status").flat_map(|it| it.children_named("node_state")) {
        let name = NodeState(node).uname().text().unwrap_or_default();
        for resource in node.descendants().filter(|it| it.name() == "lrm_resource") {
            let entries = resource.children_named("lrm_rsc_op").map(LrmRscOp).map(|op| Entry {
                action: op
                    .operation()
                    .text()
                    .filter(|_| op.interval().get().unwrap_or(0) == 0)
                    .unwrap_or_default(),
                key: op.transition_key().text(),
                result: Failure {
                    exit: op.rc_code().get().unwrap_or(0),
                    status: op.op_status().get().unwrap_or(0),
                },
                time: op.last_rc_change().get(),
            });
            let id = without_number(resource.xml_id().unwrap_or_default());
            all.entry((id, name)).or_default().extend(entries);
        }
    }
    all
}

impl Transition {
    /// Finds the deviations. `next` must directly follow `state`.
    pub fn compare(&mut self, state: &State, next: &State) {
        let fenced = self.decisions.iter().filter(|it| it.kind == "fence").flat_map(|it| &it.nodes);
        let unclean = fenced.filter(|node| next.node(node).is_some_and(|it| it.unclean));
        let mut out = Vec::from_iter(
            unclean.map(|node| Item::new("not_run", format!("fence {node}")).on(node)),
        );
        let mut planned = BTreeMap::<_, Vec<&str>>::new();
        for op in &self.operations {
            planned.entry((without_number(&op.resource), &*op.node)).or_default().push(&op.action);
        }
        let (before, mut after) = (histories(&state.cib), histories(&next.cib));
        for key in planned.keys() {
            after.entry(*key).or_default();
        }
        for (key @ (resource, node), entries) in &after {
            let item = |kind, action: &str| {
                Item::new(kind, format!("{action} {resource} on {node}")).of(resource).on(node)
            };
            let old = before.get(key).map_or(&[][..], Vec::as_slice);
            let planned = planned.get(key).map_or(&[][..], Vec::as_slice);
            let earlier = |entry: &Entry<'_>| {
                old.iter().find(|it| (it.action, it.key) == (entry.action, entry.key))
            };
            let new =
                entries.iter().filter(|it| earlier(it).is_none_or(|it| it.result.is_pending()));
            let new = BTreeMap::from_iter(new.map(|entry| (entry.action, entry)));
            let reloads = planned.iter().any(|action| action.starts_with("reload"));
            for (action, entry) in new.iter().filter(|(action, _)| ACTIONS.contains(action)) {
                // A node that rejoins brings its earlier history along.
                let is_recent = !old.is_empty() || entry.time >= Some(state.now.epoch());
                if planned.contains(action) || reloads && *action == "start" {
                    let is_ok =
                        entry.result == Failure { exit: 0, status: 0 } || entry.result.is_pending();
                    out.extend((!is_ok).then(|| item("failed", action)));
                } else if is_recent && earlier(entry).is_none() {
                    out.push(item("unpredicted", action));
                }
            }
            // Each result overwrites the one before it, so it stands for all earlier actions.
            let actions = Vec::from_iter(planned.iter().filter(|action| ACTIONS.contains(action)));
            let done = actions.iter().rposition(|it| new.contains_key(*it)).map_or(0, |at| at + 1);
            let is_erased = !old.is_empty() && (entries.is_empty() || new.contains_key("monitor"));
            let is_lost = state.node(node).is_some_and(|it| it.online)
                && !next.node(node).is_some_and(|it| it.online);
            let kind = if is_erased || is_lost { "unknown" } else { "not_run" };
            out.extend(actions[done..].iter().map(|action| item(kind, action)));
        }
        out.sort_by(|a, b| a.kind.cmp(&b.kind));
        self.deviations = Some(out);
    }
}
