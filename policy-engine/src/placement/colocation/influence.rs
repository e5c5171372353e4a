//! Whether the preferences of a dependent count when its primary is placed.

use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, ResourceId};
use crate::placement::Placement;

/// Whether the dependent's node preferences affect the placement of the colocation's primary, or of the given instance
/// of the primary.
pub fn has_influence(
    placement: &Placement<'_, '_>,
    c: ColocationId,
    primary: Option<ResourceId>,
) -> bool {
    let colocation = placement.colocation(c);
    let primary = placement.resource(primary.unwrap_or(colocation.primary));
    let dependent = placement.resource(colocation.dependent);
    let bundle_connection = dependent.flags.remote_connection
        && dependent.parent.is_some_and(|p| placement.resource(p).is_bundle());
    if bundle_connection && !primary.flags.failed && primary.active_on.len() == 1 {
        return false;
    }
    colocation.influence || primary.active_on.is_empty()
}
