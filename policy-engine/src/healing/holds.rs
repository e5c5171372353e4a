//! Keeps a replica that is retried from taking the role of a healthy primary. A fail count cannot do that, because it
//! would keep the replica down.

use std::collections::BTreeSet;

use cib_model::self_healing::{Kind, Record};

use super::Step;
use super::view::View;
use crate::model::role::Role;

/// The holds whose resource has not moved.
pub(super) fn current(view: &View<'_>) -> BTreeSet<Record> {
    Kind::NoFailback.read(view.cib).filter_map(|hold| with_lead(view, hold)).collect()
}

/// Holds the primary of a primitive against its replicas on these nodes.
pub(super) fn for_retry(view: &View<'_>, id: &str, nodes: &[&str]) -> Option<Step> {
    let primary = view.instances(id).find(|instance| instance.current_role == Role::Promoted)?;
    let top = &view.cluster.resource(view.cluster.top(primary.parent?)).id;
    let home = &view.cluster.node(*primary.active_on.first()?).name;
    let mut holds = current(view);
    holds.retain(|hold| *hold.subject != **top || !nodes.contains(&&*hold.node));
    holds.extend(
        nodes.iter().filter_map(|node| with_lead(view, Record::new(top, node, None, home))),
    );
    Some(Step::Record(Kind::NoFailback, holds))
}

fn with_lead(view: &View<'_>, mut hold: Record) -> Option<Record> {
    let (top, home) = view.cluster.held_resource(&hold)?;
    let node = view.cluster.find_node(None, Some(&hold.node))?;
    if hold.lead.is_none() && view.cluster.resource(top).flags.promotable {
        hold.lead = Some(view.cluster.lead(top, node, home));
    }
    Some(hold)
}
