//! The agent's decisions. Nothing here does I/O.

pub mod election;
pub mod facts;
pub mod history;
pub mod integrity;
pub mod record;
pub mod slots;
pub mod standby_names;

pub type Node = String;
pub type Nodes = std::collections::BTreeSet<Node>;
/// The identifier that `initdb` gives a database and all its copies.
pub type System = u64;
/// A setting such as `max_connections`, in which a replica must not be below the primary that wrote its WAL.
pub type Limit = (String, u64);

pub const MIB: u64 = 1 << 20;

pub fn listed<'n>(names: impl IntoIterator<Item = &'n String>) -> String {
    Vec::from_iter(names.into_iter().map(String::as_str)).join(", ")
}
