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
#![warn(missing_debug_implementations)]

mod access_view;
#[doc(hidden)]
pub mod adopt;
#[doc(hidden)]
pub mod agent;
#[doc(hidden)]
pub mod alert;
#[doc(hidden)]
pub mod arbiter;
mod arguments;
mod attrd_updater;
#[doc(hidden)]
pub mod check;
mod cibadmin;
mod cibsecret;
#[doc(hidden)]
pub mod claims;
mod commands;
#[doc(hidden)]
pub mod completion;
mod crm_attribute;
mod crm_diff;
mod crm_error;
mod crm_failcount;
mod crm_mon;
mod crm_node;
mod crm_report;
mod crm_resource;
mod crm_rule;
mod crm_shadow;
mod crm_ticket;
mod crm_verify;
mod crmadmin;
#[doc(hidden)]
pub mod demo;
#[doc(hidden)]
pub mod drill;
mod exit;
#[doc(hidden)]
pub mod force_start;
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod host;
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod init;
#[doc(hidden)]
pub mod install;
mod iso8601;
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod join;
#[doc(hidden)]
pub mod keygen;
mod local_node;
#[doc(hidden)]
pub mod maintenance;
#[doc(hidden)]
pub mod manual;
#[doc(hidden)]
pub mod node;
mod options;
mod output;
mod pacemakerd;
#[doc(hidden)]
pub mod page;
mod patch_text;
mod pipeline;
#[doc(hidden)]
pub mod resource;
#[doc(hidden)]
pub mod ring;
#[doc(hidden)]
pub mod roll;
#[doc(hidden)]
pub mod rollback;
#[doc(hidden)]
pub mod self_healing;
#[doc(hidden)]
pub mod simulate;
mod source;
mod spellings;
#[doc(hidden)]
pub mod status;
mod stonith_admin;
#[doc(hidden)]
pub mod token;
mod validity;
mod version;
#[doc(hidden)]
pub mod watchdog;
#[doc(hidden)]
pub mod why;

use std::ffi::OsString;
use std::process::ExitCode;

use cib_model::Document;
use clap::Command;
use cluster_operations::fencing_events;
#[doc(hidden)]
pub use options::daemons;
use understudy_policy::interrupt;

/// A Pacemaker or corosync CLI tool that the binary implements when invoked through a link of that name.
pub struct Tool {
    /// The name of the link, such as `crm_mon`.
    pub name: &'static str,
    run: fn(&[OsString]) -> u8,
    /// Builds the tool's option definitions, for manual pages and shell completion.
    pub command: fn() -> Command,
}

impl std::fmt::Debug for Tool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tool").field("name", &self.name).finish_non_exhaustive()
    }
}

const fn tool(name: &'static str, run: fn(&[OsString]) -> u8, command: fn() -> Command) -> Tool {
    Tool { name, run, command }
}

/// All of them, by name.
pub const TOOLS: &[Tool] = &[
    tool("attrd_updater", attrd_updater::run, attrd_updater::command),
    tool("cibadmin", cibadmin::run, cibadmin::command),
    tool("cibsecret", cibsecret::run, cibsecret::command),
    tool("corosync", check::run_as_corosync, check::classic_command),
    tool("crm_attribute", crm_attribute::run, crm_attribute::command),
    tool("crm_diff", crm_diff::run, crm_diff::command),
    tool("crm_error", crm_error::run, crm_error::command),
    tool("crm_failcount", crm_failcount::run, crm_failcount::command),
    tool("crm_master", crm_attribute::run_as_master, crm_attribute::master_command),
    tool("crm_mon", crm_mon::run, crm_mon::command),
    tool("crm_node", crm_node::run, crm_node::command),
    tool("crm_report", crm_report::run, crm_report::command),
    tool("crm_resource", crm_resource::run, crm_resource::command),
    tool("crm_rule", crm_rule::run, crm_rule::command),
    tool("crm_shadow", crm_shadow::run, crm_shadow::command),
    tool("crm_standby", crm_attribute::run_as_standby, crm_attribute::standby_command),
    tool("crm_ticket", crm_ticket::run, crm_ticket::command),
    tool("crm_verify", crm_verify::run, crm_verify::command),
    tool("crmadmin", crmadmin::run, crmadmin::command),
    tool("iso8601", iso8601::run, iso8601::command),
    tool("pacemakerd", pacemakerd::run, pacemakerd::command),
    tool("stonith_admin", stonith_admin::run, stonith_admin::command),
];

/// The names of all tools with their options, as [`install`] takes them.
#[doc(hidden)]
pub fn links() -> Vec<install::Link> {
    let tools = TOOLS.iter().map(|tool| (tool.name, Some((tool.command)())));
    let of_ring = ring::classic::TOOLS.map(|name| (name, None));
    tools.chain([("crm_simulate", Some(simulate::command()))]).chain(of_ring).collect()
}

/// Runs the named tool and returns its exit code, or `None` if the name is unknown. `arguments` starts with the program
/// name.
pub fn run(name: &str, arguments: &[OsString]) -> Option<ExitCode> {
    if options::is_daemon(name) {
        return Some(ExitCode::from(options::metadata(arguments)));
    }
    if ring::classic::TOOLS.contains(&name) {
        return Some(ExitCode::from(ring::classic::run(name, arguments)));
    }
    let tool = TOOLS.iter().find(|tool| tool.name == name)?;
    Some(ExitCode::from((tool.run)(arguments)))
}

/// A cluster option as it is in force now.
fn cluster_option<'d>(cib: &'d Document, name: &str) -> Option<&'d str> {
    cib_model::settings::Settings::at(cib, source::now()).options().get(name)
}
