//! Actions: what has to be done with resources and nodes. Ordering decides later which of them are
//! needed and possible.

mod collective;
mod fencing;
mod fencing_marks;
mod migration;
pub mod notify;
mod probes;
mod recurring;
pub mod remote;
mod request;
mod roles;
pub mod sweep;

pub use fencing::{clear_removed_failcounts, create as fence_and_shut_down};
pub use probes::{create as probe, sort_by_number};
pub use roles::{adopt_for_summary, because};

use crate::cluster::Cluster;

/// Creates the actions of all resources, in list order.
pub fn create(cluster: &mut Cluster<'_>) {
    // Room for a start, a stop and a monitor of each resource.
    cluster.actions.list.reserve(3 * cluster.resources.len());
    for i in 0..cluster.order.len() {
        let r = cluster.order[i];
        collective::create(cluster, r);
    }
}
