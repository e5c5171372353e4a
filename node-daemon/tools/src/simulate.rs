//! `crm_simulate`, and the released API of `simulate`.

use std::ffi::OsString;
use std::process::ExitCode;

use cib_model::DateTime;
use clap::{CommandFactory, FromArgMatches, Parser};
use understudy_policy::simulate;
pub use understudy_policy::simulate::{Arguments, Format, Voice};

use crate::exit;
use crate::host::Native;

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
    let given = match crate::commands::parse(Tool::command(), &args) {
        Ok(given) => given,
        Err(code) => return ExitCode::from(code),
    };
    let Ok(tool) = Tool::from_arg_matches(&given) else { return ExitCode::from(exit::USAGE) };
    let arguments = Arguments { input: None, ..tool.arguments }.with_last_source(&given);
    simulate::run(&Native, Voice { tool: "crm_simulate", classic: true }, &arguments)
}

/// Now, with the local offset from UTC.
pub fn now() -> DateTime {
    understudy_policy::time::now()
}

/// Runs with arguments; `tool` is the name in messages.
pub fn run(tool: &'static str, arguments: Arguments) -> ExitCode {
    simulate::run(&Native, Voice { tool, classic: false }, &arguments)
}

/// Reading and preparing the simulator's input.
pub mod input {
    use cib_model::Document;
    use understudy_policy::simulate::input;
    pub use understudy_policy::simulate::input::{InputError, complete, read};

    use super::{Native, Voice};
    pub use crate::source::cause;

    /// Asks the running cluster for its CIB.
    pub fn read_live(voice: Voice) -> Result<Document, InputError> {
        input::read_live(&Native, voice)
    }

    /// Parses, adds a status section, upgrades, validates. `warn` gets lines for standard error.
    pub fn prepare(
        voice: Voice,
        bytes: Vec<u8>,
        warn: &mut dyn FnMut(&str),
    ) -> Result<Document, InputError> {
        input::prepare(&Native, voice, bytes, warn)
    }
}
