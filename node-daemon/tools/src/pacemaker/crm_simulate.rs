//! `crm_simulate`.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser};
use cluster_cli::host::Native;
use understudy_policy::simulate::{self, Arguments, Voice};

use crate::pacemaker::exit;

/// The command line of `crm_simulate`.
#[derive(Parser)]
#[command(name = "crm_simulate", version, disable_version_flag = true, about = simulate::ABOUT)]
#[command(args_override_self = true)]
struct Tool {
    #[command(flatten)]
    arguments: Arguments,
    /// Print version
    #[arg(short = '$', long, action = clap::ArgAction::Version)]
    version: Option<bool>,
    /// Print help
    #[arg(short = '?', long, hide = true, action = clap::ArgAction::Help)]
    #[arg(aliases = ["help-source", "help-operation", "help-operations", "help-synthetic", "help-artifact", "help-output"])]
    help_all: Option<bool>,
    #[arg(hide = true)]
    ignored: Vec<OsString>,
}

/// The options of `crm_simulate`.
pub fn command() -> clap::Command {
    Tool::command()
}

/// Runs as `crm_simulate`, which ignores arguments that are no options.
pub fn main_as_tool(args: Vec<OsString>) -> ExitCode {
    let given = match crate::pacemaker::command_line::parse(Tool::command(), &args) {
        Ok(given) => given,
        Err(code) => return ExitCode::from(code),
    };
    let Ok(tool) = Tool::from_arg_matches(&given) else { return ExitCode::from(exit::USAGE) };
    let arguments = Arguments { input: None, ..tool.arguments }.with_last_source(&given);
    simulate::run(&Native, Voice { tool: "crm_simulate", classic: true }, &arguments)
}
