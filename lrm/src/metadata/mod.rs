//! Agent metadata: parsed for OCF agents, and generated for init scripts and systemd units.

mod ocf;
mod synthesis;

pub use ocf::{ActionAdvice, AgentMetadata, MetadataError, OcfVersion, Parameter, Reload};
pub use synthesis::{lsb_metadata, systemd_metadata};
