//! What operators meet in the life of a cluster. Each scenario checks what must follow and what
//! must not.

mod client;
mod double_start;
mod drill;
mod failure;
mod fencing;
mod hanging;
mod leaving;
mod load_balancer;
mod ownership;
mod page;
mod partition;
mod policy;
pub mod remote;
mod roll;
mod rollback;
mod start;
mod subsystem;
mod upgrade;
mod why;
