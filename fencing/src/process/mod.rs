//! Agents as processes: started with their parameters on standard input, read without blocking,
//! killed with their whole group when their time is over. What an agent leaves running in its group
//! ends with it. Linux-HA plugins run through the program `stonith` of the same directory.

mod agents;
mod ask;
mod child;
mod program;
mod secrets;

pub use agents::{AGENT_DIRECTORY, Finished, ProcessDriver, installed_agents};
pub use ask::{ask_agent, installed_plugins};
pub use secrets::{SECRETS_DIRECTORY, SecretError, SecretStore};
