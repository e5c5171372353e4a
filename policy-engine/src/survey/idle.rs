//! Resources that do not run even without a failure.

use super::services::Services;
use crate::cluster::Cluster;
use crate::cluster::resource::Resource;
use crate::cluster::situation::Situation;
use crate::explain::Record;
use crate::model::ids::ResourceId;
use crate::model::impact::Damage;
use crate::model::role::Role;
use crate::simulate::Places;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;

/// A resource that should be running or promoted, but is not, even in the stable state without failures.
///
/// Resources that are disabled, unmanaged or waiting for a ticket are not included.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Idle {
    /// The id of a primitive, without instance number.
    pub resource: String,
    /// Whether the resource is running and only its promotion is missing.
    pub unpromoted: bool,
    /// A one-sentence explanation of why the resource is not running or not promoted.
    pub reason: String,
    /// The names of its instances in [`Places`].
    #[serde(skip)]
    pub(crate) instances: Vec<String>,
}

impl Idle {
    fn is_so_in(&self, places: &Places) -> bool {
        let mut active = self.instances.iter().filter_map(|id| places.running.get(id)).flatten();
        !active.any(|place| !self.unpromoted || place.is_promoted())
    }
}

impl fmt::Display for Idle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let task = if self.unpromoted { "promotion" } else { "start" };
        write!(f, "{task} of {}, even without a failure", self.resource)
    }
}

/// The instances of `places` that work.
pub(crate) fn working(places: &Places, damage: &Damage) -> Places {
    let mut places = places.clone();
    for (id, instances) in &mut places.running {
        instances.retain(|place| !damage.is_broken(id, &place.node));
    }
    places
}

pub(crate) fn all(cluster: &Cluster<'_>, services: &Services, places: &Places) -> Vec<Idle> {
    let mut instances: BTreeMap<&str, Vec<ResourceId>> = BTreeMap::new();
    for leaf in cluster.order.iter().flat_map(|top| cluster.leaves(*top)) {
        if is_meant_to_run(cluster, leaf) {
            instances.entry(&cluster.resource(leaf).base_id).or_default().push(leaf);
        }
    }
    let missing = instances.into_iter().filter_map(|(id, leaves)| {
        let names = leaves.iter().map(|leaf| cluster.resource(*leaf).printable_id().to_owned());
        let (resource, reason) = (id.to_owned(), String::new());
        let mut idle = Idle { resource, unpromoted: false, reason, instances: names.collect() };
        if !idle.is_so_in(places) {
            idle.unpromoted = is_meant_to_be_promoted(cluster, leaves[0]);
        }
        (idle.is_so_in(places) && !services.is_served(places, id, idle.unpromoted)).then_some(idle)
    });
    missing.collect()
}

pub(super) fn with_reasons(
    cluster: &Cluster<'_>,
    damage: &Damage,
    mut out: Vec<Idle>,
) -> Vec<Idle> {
    if !out.is_empty() {
        let record = Record::of_document(cluster.document, cluster.now);
        for idle in &mut out {
            let id = &idle.resource;
            idle.reason = match damage.failed.iter().find(|(name, _)| idle.instances.contains(name))
            {
                Some((_, node)) => format!("{id} has failed on {node}, and is not recovered."),
                None => record.reason(id).unwrap_or_default().to_owned(),
            };
        }
    }
    out
}

fn is_meant_to_run(cluster: &Cluster<'_>, leaf: ResourceId) -> bool {
    let Resource { flags, .. } = cluster.resource(leaf);
    let whole = cluster.resource(cluster.top(leaf));
    (flags.managed || flags.blocked)
        && !flags.removed
        && !cluster.is_further_replica(leaf)
        && !cluster.options.stop_all_resources
        && cluster.target_role(leaf) != Some(Role::Stopped)
        && whole.as_clone().is_none_or(|clone| clone.clone_max > 0)
        && !lacks_ticket(cluster, leaf, |role| role != Role::Promoted)
}

fn is_meant_to_be_promoted(cluster: &Cluster<'_>, leaf: ResourceId) -> bool {
    let whole = cluster.resource(cluster.top(leaf));
    whole.flags.promotable
        && whole.as_clone().is_some_and(|clone| clone.promoted_max > 0)
        && !cluster.is_disabled(leaf)
        && !lacks_ticket(cluster, leaf, |_| true)
}

fn lacks_ticket(cluster: &Cluster<'_>, leaf: ResourceId, for_role: fn(Role) -> bool) -> bool {
    let lineage = std::iter::successors(Some(leaf), |r| cluster.resource(*r).parent);
    lineage.flat_map(|r| &cluster.resource(r).tickets).any(|needed| {
        let ticket = &cluster.tickets[needed.ticket.index()];
        for_role(needed.role) && (!ticket.granted || ticket.standby)
    })
}
