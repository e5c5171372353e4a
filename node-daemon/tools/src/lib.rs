//! The CLI tools of a cluster node: replacements for the Pacemaker and corosync tools, selected by link name, and
//! Understudy's own commands.
//!
//! [`TOOLS`] talk to the node's daemons through [`cluster_ipc`] or, where applicable, work on the file that `CIB_file`
//! names. [`run`] runs one by name. The subcommands of `node-daemon` are in this crate too, but their Rust API is
//! internal.
//!
//! # Example
//! A program that is the tool by whose name it is called; `examples/tool.rs` is one that takes the name as its first
//! word.
//!
//! ```
//! let words = ["crm_error", "--exit", "0"].map(Into::into);
//! assert!(cluster_tools::run("crm_error", &words).is_some());
//! assert!(cluster_tools::run("ls", &words).is_none());
//! ```

#![deny(unsafe_code)]

// What a user can run.
mod commands;
mod corosync;
mod pacemaker;

// Access to the cluster and to other hosts.
mod calls;
mod fencing_events;
mod host;
mod join_channel;
mod local_node;
mod parallel;
mod peers;
mod setup;
mod shell;
mod source;
mod unit_log;

// Options, output and help.
mod arguments;
mod completion;
mod manual;
mod pipeline;

use std::ffi::OsString;
use std::process::ExitCode;

pub use pacemaker::{TOOLS, Tool};

/// What the binary `node-daemon` and its tests need.
#[doc(hidden)]
pub mod internal {
    pub use crate::commands::install::cli::Link;
    pub use crate::commands::roll::Record as RollRecord;
    pub use crate::commands::status::cli::USAGE as STATUS_USAGE;
    pub use crate::commands::{Command, Program, run_hidden};
    pub use crate::join_channel::{Channel, Kind, connect};
    pub use crate::manual::{Sections, TASKS, named};
    pub use crate::pacemaker::crm_simulate::main_as_tool as crm_simulate;
    pub use crate::pacemaker::options::daemons;

    /// The names of all tools with their options.
    pub fn links() -> Vec<Link> {
        let tools = crate::TOOLS.iter().map(|tool| (tool.name, Some((tool.command)())));
        let simulate = ("crm_simulate", Some(crate::pacemaker::crm_simulate::command()));
        tools.chain([simulate]).chain(crate::corosync::TOOLS.map(|name| (name, None))).collect()
    }
}

/// Runs the named tool and returns its exit code, or `None` if the name is unknown. `arguments` starts with the program
/// name.
pub fn run(name: &str, arguments: &[OsString]) -> Option<ExitCode> {
    if pacemaker::options::is_daemon(name) {
        return Some(ExitCode::from(pacemaker::options::metadata(arguments)));
    }
    if corosync::TOOLS.contains(&name) {
        return Some(ExitCode::from(corosync::run(name, arguments)));
    }
    let tool = TOOLS.iter().find(|tool| tool.name == name)?;
    Some(ExitCode::from((tool.run)(arguments)))
}
