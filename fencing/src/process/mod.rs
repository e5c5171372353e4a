//! Runs fence agents as child processes. Parameters are passed on standard input, and output is read without blocking.
//! The agent's whole process group is killed on timeout and when the agent exits. Linux-HA plugins run through the
//! `stonith` binary in the agent directory.

mod agents;
mod ask;
mod child;
mod program;
mod secrets;

pub use agents::{AGENT_DIRECTORY, Finished, ProcessDriver, installed_agents};
pub use ask::{ask_agent, installed_plugins};
#[doc(hidden)]
pub use ask::{ask_agent_with, fencer_environment};
#[doc(hidden)]
pub use secrets::redactor;
pub use secrets::{SECRETS_DIRECTORY, SecretError, SecretStore};
