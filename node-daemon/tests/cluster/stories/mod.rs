//! What operators meet in the life of a cluster. Each scenario checks what must follow and what
//! must not.

mod change;
mod claims;
mod cleanup;
mod clock;
mod disk;
mod double_start;
mod failure;
mod fencing;
mod large;
mod leaving;
mod local_changes;
mod loss;
mod lost_requests;
mod maintenance;
mod migration;
mod on_fail;
pub mod outdated;
mod overtaking;
mod partition;
mod prediction;
mod redefinition;
mod remote;
mod removal;
mod start;
mod subsystem;
mod tickets;
mod transient_attributes;
mod trial;
