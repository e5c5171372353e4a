//! Agent specifications, and the standards (classes) of agents.

mod spec;
mod standard;

pub use spec::{AgentSpec, AgentSpecError};
pub use standard::Standard;
