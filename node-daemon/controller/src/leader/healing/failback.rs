//! Keeps resources where they run when the failures on a preferred node are cleared.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::self_healing::{Kind, Record};
use policy_engine::status::{Instance, Resource, Role};

use super::view::View;
use super::{STABLE, publish};
use crate::context::Context;

#[derive(Default)]
pub(super) struct Holds {
    known: BTreeSet<Record>,
    /// When a hold was last added, or all were checked. A replica needs some time to get its promotion score.
    checked: Duration,
}

/// The node of a resource, or of its only primary.
fn home<'r>(view: &View<'_>, resource: &'r Resource) -> Option<&'r String> {
    let has_one_primary = || {
        let meta = view.settings.meta(&resource.id);
        meta.get("promoted-max").or(meta.get("master-max")).is_none_or(|count| count == "1")
    };
    let is_located = |part: &&Instance| {
        part.number.is_none()
            || part.bundle.is_none() && part.role == Role::Promoted && has_one_primary()
    };
    resource.instances().filter(is_located).find_map(|part| part.nodes.first())
}

/// The CIB's holds, and those that keep the resources related to `id` from moving to these nodes.
pub(super) fn holds(view: &View<'_>, id: &str, nodes: &BTreeSet<&str>) -> BTreeSet<Record> {
    let mut holds = BTreeSet::from_iter(Kind::NoFailback.read(view.cib));
    for resource in
        view.status().resources().filter(|resource| view.set_of(&resource.id) == view.set_of(id))
    {
        let Some(home) = home(view, resource) else { continue };
        holds.retain(|hold| hold.subject != resource.id || hold.text == *home);
        holds.extend(
            nodes
                .iter()
                .filter(|node| *node != home)
                .map(|node| Record::new(&resource.id, node, None, home)),
        );
    }
    holds
}

impl Holds {
    /// Removes the holds of resources that have moved, and those without which nothing would. Returns whether there
    /// were any.
    pub fn review(&mut self, cx: &mut Context, view: &View<'_>) -> bool {
        let mut holds = BTreeSet::from_iter(Kind::NoFailback.read(view.cib));
        if !holds.is_subset(&self.known) {
            self.checked = view.now;
        }
        // A hold outlasts a restart.
        holds.retain(|hold| {
            view.status()
                .resource(&hold.subject)
                .is_some_and(|resource| home(view, resource).is_none_or(|home| *home == hold.text))
        });
        if !holds.is_empty() && view.is_past(self.checked + STABLE) {
            self.checked = view.now;
            view.review_in(STABLE);
            let mut released = view.cib.clone();
            Kind::NoFailback.write(&mut released, []);
            let changes = view.changes(&released);
            let moving =
                BTreeSet::from_iter(changes.iter().map(|change| view.set_of(&change.subject)));
            let lacks_score = |hold: &Record| {
                let mut primaries =
                    view.instances(&hold.subject).filter(|part| part.role == Role::Promoted);
                let score = |part: &Instance| {
                    view.settings.node(&hold.node).score(&format!("master-{}", part.name()))
                };
                primaries.clone().next().is_some()
                    && !primaries.any(|part| score(part).is_some_and(|score| score.value() > 0))
            };
            holds.retain(|hold| {
                moving.contains(&view.set_of(&hold.subject))
                    || view.is_frozen(&hold.subject, &hold.node)
                    || lacks_score(hold)
            });
        }
        self.known = holds;
        publish(cx, view.cib, Kind::NoFailback, &self.known)
    }
}
