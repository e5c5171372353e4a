//! Replacements for the CLI tools of Pacemaker and corosync, selected by link name.
//!
//! [`TOOLS`] talk to the node's daemons through [`cluster_ipc`] or, where applicable, work on the file that `CIB_file`
//! names. [`run`] runs one by name.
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

#![forbid(unsafe_code)]

mod corosync;
mod pacemaker;

use std::ffi::OsString;
use std::process::ExitCode;

pub use pacemaker::{TOOLS, Tool};

/// What the binary `node-daemon` needs.
#[doc(hidden)]
pub mod internal {
    use cluster_cli::Link;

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
