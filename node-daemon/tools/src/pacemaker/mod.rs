//! Our versions of Pacemaker's CLI tools. The name of the link to the binary selects one.

pub mod attrd_updater;
pub mod cibadmin;
pub mod cibsecret;
pub mod crm_attribute;
pub mod crm_diff;
pub mod crm_error;
pub mod crm_failcount;
pub mod crm_mon;
pub mod crm_node;
pub mod crm_report;
pub mod crm_resource;
pub mod crm_rule;
pub mod crm_shadow;
pub mod crm_simulate;
pub mod crm_ticket;
pub mod crm_verify;
pub mod crmadmin;
pub mod iso8601;
pub mod pacemakerd;
pub mod stonith_admin;

// Shared by the tools.
pub mod access_view;
pub mod command_line;
pub mod exit;
pub mod options;
pub mod output;
pub mod patch_text;
pub mod spellings;
pub mod validity;
pub mod version;

use std::ffi::OsString;

use cib_model::Document;
use clap::Command;
use cluster_cli::source;

use crate::corosync;

/// A Pacemaker or corosync CLI tool that the binary implements when invoked through a link of that name.
pub struct Tool {
    /// The name of the link, such as `crm_mon`.
    pub name: &'static str,
    pub(crate) run: fn(&[OsString]) -> u8,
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
    tool("cibsecret", cibsecret::cli::run, cibsecret::cli::command),
    tool("corosync", corosync::daemon::run, corosync::daemon::command),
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

/// A cluster option as it is in force now.
pub(crate) fn cluster_option<'d>(cib: &'d Document, name: &str) -> Option<&'d str> {
    cib_model::settings::Settings::at(cib, source::now()).options().get(name)
}
