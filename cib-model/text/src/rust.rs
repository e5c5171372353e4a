//! The OCF providers of agents that are Rust code in the program of an embedded node.

/// The provider of Rust resources.
pub const RESOURCE: &str = "rust";
/// The provider of tasks, which run under a lease instead of fencing.
pub const TASK: &str = "rust-task";

/// Whether this is one of the two.
pub fn is_provider(provider: &str) -> bool {
    [RESOURCE, TASK].contains(&provider)
}

/// The transient attribute of a node whose last process has ended while it ran this resource.
pub fn interrupted_attribute(resource: &str) -> String {
    format!("understudy-interrupted-{resource}")
}
