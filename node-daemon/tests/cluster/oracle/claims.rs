//! Compares the claims with what really runs.

use crate::agents::Role;
use crate::world::{WITHOUT_GATE, World, name};

/// In a cluster at rest, every node knows of a claim for everything that runs.
pub fn assert_claimed(world: &World) {
    let reality = world.reality.lock().unwrap();
    if WITHOUT_GATE.get() || !reality.exemptions.falsely_fenced.is_empty() {
        return;
    }
    for (viewer, sim) in &world.nodes {
        let listing = sim.claims();
        for (role, table) in [(Role::Active, &reality.active), (Role::Promoted, &reality.promoted)]
        {
            let running =
                table.iter().flat_map(|(node, all)| all.iter().map(move |it| (*node, it)));
            for (node, resource) in running {
                let is_guest = reality.guests.values().any(|guest| *guest == node);
                let mut holders = listing.iter().filter(|holder| {
                    holder.name == name(node) || is_guest && holder.tenure.is_none()
                });
                let is_claimed = holders.any(|holder| {
                    holder.claims.iter().any(|claim| {
                        claim.resource == *resource
                            && claim.role.to_string() == format!("{role:?}").to_lowercase()
                    })
                });
                assert!(
                    is_claimed || reality.is_stop_ignored(node, resource),
                    "unclaimed resource: {resource} is {role:?} on node {node}; node {viewer} has {listing:?}"
                );
            }
        }
    }
}
