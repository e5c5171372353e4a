//! Ordering: relations between actions, and what follows from them for each action.

mod anti_colocation;
mod blocking;
mod defer;
mod effective;
mod evaluate;
pub mod implicit;
mod interleave;
mod invalid;
mod materialise;
mod probe_order;
mod propagate;
pub mod user;

pub use anti_colocation::anti_colocation;
pub use effective::{Known, effective};
pub use interleave::is_interleaved;

use crate::cluster::Cluster;

/// Creates the relations and applies them until no action changes any more.
pub fn apply(cluster: &mut Cluster<'_>) {
    materialise::materialise(cluster);
    blocking::block_all(cluster);
    probe_order::order_probes(cluster);
    propagate::propagate(cluster);
    invalid::drop_invalid(cluster);
}
