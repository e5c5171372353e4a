//! Builds the command (executable, arguments and standard input) that performs a fence agent action.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use agent_process::{Command, End};

use crate::agent::StdinScript;
use crate::name::{AgentName, is_shell_word};
use crate::outcome::{Outcome, exit};
use crate::secret::Parameters;

/// cluster-glue's program that runs Linux-HA plugins; it is installed beside the fence agents.
pub(super) const STONITH: &str = "stonith";

/// Variables to set, or without a value to unset.
pub(super) type Environment = Vec<(String, Option<OsString>)>;

/// One run. Device parameters are never arguments, which every user could read.
pub(super) struct Program {
    pub path: PathBuf,
    arguments: Vec<String>,
    environment: Environment,
    input: Option<StdinScript>,
}

impl Program {
    /// Builds the command for a fence agent from its parameters, which include `action`. Returns a failed result if the
    /// agent cannot be run with them.
    pub fn new(
        directory: &Path,
        agent: &AgentName,
        parameters: &Parameters,
    ) -> Result<Self, Outcome> {
        let invalid = |reason: String| Outcome::invalid(exit::INVALID_PARAMETER, reason);
        // What does not fit on a line does not fit in a variable either.
        let input = StdinScript::new(parameters).map_err(|error| invalid(error.to_string()))?;
        if !agent.is_plugin() {
            let path = directory.join(agent.as_str());
            return Ok(Self { path, arguments: vec![], environment: vec![], input: Some(input) });
        }
        let mut program = Self::stonith(directory, &["-t", agent.as_str()]);
        let action = plugin_action(parameters).map_err(invalid)?;
        program.arguments.extend(action.into_iter().map(str::to_owned));
        let variables = parameters.iter().filter(|(name, _)| *name != "action");
        program.environment =
            variables.map(|(name, value)| (name.to_owned(), Some(value.expose().into()))).collect();
        Ok(program)
    }

    /// Builds a command that runs cluster-glue's `stonith` binary in `directory` with these arguments.
    pub fn stonith(directory: &Path, arguments: &[&str]) -> Self {
        let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        Self { path: directory.join(STONITH), arguments, environment: vec![], input: None }
    }

    /// Adds environment variables. Variables set from the device's parameters take precedence over them.
    pub fn with_environment(mut self, environment: &Environment) -> Self {
        self.environment.splice(0..0, environment.iter().cloned());
        self
    }

    pub fn command(&self) -> Command<'_> {
        Command {
            arguments: &self.arguments,
            environment: &self.environment,
            input: self.input.as_ref().map_or(&[], StdinScript::as_bytes),
            ..Command::new(&self.path)
        }
    }

    /// Returns a function that converts the command's exit status to a fence agent exit status. For Linux-HA plugins,
    /// every non-zero status becomes 1.
    pub fn exit_convention(&self) -> fn(End) -> End {
        match self.input {
            Some(_) => |end| end,
            // `stonith` has several codes for failure; from an agent's `status`, 2 means "off".
            None => |end| match end {
                End::Exited(code) if code != 0 => End::Exited(exit::ERROR),
                other => other,
            },
        }
    }
}

/// The arguments of `stonith` for an action; with `-E` it reads the parameters from its environment.
fn plugin_action(parameters: &Parameters) -> Result<Vec<&str>, String> {
    let action = parameters.get("action").unwrap_or_default().to_ascii_lowercase();
    let power = match action.as_str() {
        "metadata" => return Ok(vec!["-m"]),
        "list" | "hostlist" => return Ok(vec!["-E", "-l"]),
        "monitor" | "status" | "stat" => return Ok(vec!["-E", "-S"]),
        "reboot" | "reset" => "reset",
        "off" | "poweroff" => "off",
        "on" | "poweron" => "on",
        other => return Err(format!("Linux-HA plugins do not support the action '{other}'")),
    };
    match parameters.get("nodename").filter(|target| is_shell_word(target)) {
        Some(target) => Ok(vec!["-E", "-T", power, target]),
        None => Err("the target of a Linux-HA plugin must be a plain host name".to_owned()),
    }
}
