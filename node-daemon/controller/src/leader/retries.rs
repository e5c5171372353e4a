//! What the actions of retries hold up. Retries never end, so that must be far less than for
//! [other actions in flight](super::independence).

use std::collections::{BTreeMap, BTreeSet};

use cib_model::{DateTime, Document, Element};
use cib_text::without_number;
use policy_engine::healing::{self, per_node};
use policy_engine::transition::GraphAction;
use policy_engine::{Conflicts, conflicts};

use super::independence::Unfinished;
use super::run::{base, node, task};
use crate::task::Task;

#[derive(Debug, Default)]
pub(super) struct Retries {
    /// By the primitives that have an action of a retry in flight.
    conflicts: BTreeMap<String, Conflicts>,
    /// Those whose starts the scheduler's input does not show.
    hidden: BTreeSet<String>,
    /// The resources that get all of their actions or none, by number.
    pub groups: BTreeMap<String, usize>,
}

impl Retries {
    /// The scheduler would order all that uses a clone after the start of one more instance. So where that is safe, `cib`
    /// then shows an `optional` start as it would be without the retry: the instance is stopped, and banned from the node.
    pub fn prepare(
        cib: &mut Document,
        date: DateTime,
        actions: &[Unfinished],
        is_optional: impl Fn(&GraphAction) -> bool,
    ) -> Retries {
        let retried = BTreeSet::from_iter(
            actions.iter().filter(|it| it.is_retry).filter_map(|it| base(&it.action)),
        );
        if retried.is_empty() {
            return Retries::default();
        }
        let (conflicts, groups) = conflicts(cib, date, &retried);
        let mut hidden = BTreeSet::new();
        for id in
            retried.into_iter().filter(|id| conflicts.get(*id).is_some_and(|it| it.is_separable))
        {
            let own = actions.iter().filter(|work| base(&work.action) == Some(id));
            if own.clone().all(|work| work.is_retry && is_optional(&work.action)) {
                own.filter_map(|work| node(&work.action.head)).for_each(|node| hide(cib, id, node));
                hidden.insert(id.to_owned());
            }
        }
        Retries { conflicts, hidden, groups }
    }

    /// Whether the conflicts of this action are known.
    pub fn covers(&self, work: &Unfinished) -> bool {
        work.is_retry && base(&work.action).is_some_and(|id| self.conflicts.contains_key(id))
    }

    /// Whether none of the actions of the resource `id` may run beside this one.
    pub fn blocks(&self, work: &Unfinished, id: &str) -> bool {
        let retried =
            base(&work.action).filter(|retried| work.is_retry && !self.hidden.contains(*retried));
        retried
            .and_then(|retried| self.conflicts.get(retried))
            .is_some_and(|it| it.dependents.contains(id))
    }

    /// Whether a start that is ordered after this action need not wait for it. That holds if the action brings up a retried
    /// resource or one of its followers: all that must start after those is [blocked](Self::blocks) anyway.
    pub fn is_optional_input(&self, action: &GraphAction, subjects: &[&str]) -> bool {
        let mut shown = self.conflicts.iter().filter(|(id, _)| !self.hidden.contains(*id));
        shown.any(|(_, conflicts)| match (&*action.head.operation, base(action)) {
            ("start" | "promote", Some(id)) => conflicts.followers.contains(id),
            ("running" | "promoted", None) => {
                subjects.iter().any(|id| conflicts.dependents.contains(*id))
            }
            _ => false,
        })
    }

    /// Whether `other`, an action of the resource `id`, must wait for this one.
    pub fn collides(&self, work: &Unfinished, other: &GraphAction, id: &str) -> bool {
        let Some((retried, conflicts)) =
            base(&work.action).and_then(|id| self.conflicts.get_key_value(id))
        else {
            return true;
        };
        let is_local = node(&other.head) == node(&work.action.head);
        let is_needed =
            conflicts.needs.contains(id) && (is_local || !conflicts.clones.contains(id));
        self.blocks(work, id)
            || id == retried && is_local
            || match task(other) {
                Task::Stop | Task::Demote | Task::MigrateTo => {
                    is_needed || id != retried && conflicts.serialized.contains(id)
                }
                Task::Start | Task::Promote | Task::MigrateFrom => {
                    is_local && (conflicts.rivals.contains(id) || conflicts.dependents.contains(id))
                        || id != retried && conflicts.serialized.contains(id)
                }
                _ => false,
            }
    }
}

fn hide(cib: &mut Document, id: &str, node: &str) {
    let histories = per_node(cib, "lrm_resource")
        .filter(|(on, history)| *on == node && history.xml_id().map(without_number) == Some(id));
    let entries = histories.flat_map(|(_, history)| history.children());
    let starts = entries.filter(|entry| {
        entry.attribute("operation") == Some("start") && entry.attribute("op-status") == Some("-1")
    });
    for entry in Vec::from_iter(starts.map(Element::id)) {
        for (name, value) in
            [("operation", "stop"), ("op-status", "0"), ("rc-code", "0"), ("call-id", "0")]
        {
            cib.set_attribute(entry, name, value);
        }
    }
    healing::apply(&[healing::ban(id, node)], cib);
}
