//! The commands that need no Understudy node. `understudy-policy` and `understudy` both run them, each with its own
//! [`Host`].
//!
//! **Internal to these binaries.** Programs use `cluster-policy`.

#![doc(hidden)]
#![forbid(unsafe_code)]

// The commands.
pub mod example;
pub mod history;
#[cfg(feature = "page")]
pub mod page;
pub mod policy;
pub mod simulate;
pub mod survey;

// Their access to a cluster.
pub mod agents;
pub mod cib_file;
pub mod cibadmin;
mod failover;
pub mod file;
pub mod host;
mod tool;
pub mod votes;

// Options, output and the terminal.
pub mod change;
pub mod duration;
pub mod exit;
pub mod interrupt;
mod progress;
pub mod xml;

use std::process::ExitCode;

use host::Host;
use simulate::Voice;

// The subcommands of both binaries. A doc comment would become the binaries' description.
#[derive(clap::Subcommand)]
pub enum Command {
    /// Plan and simulate a cluster offline (options of crm_simulate)
    Simulate(Box<simulate::Arguments>),
    /// Predict the outcome of every single and double failure
    Survey(survey::Arguments),
    /// Explain past transitions from a report or from scheduler inputs
    History(history::Arguments),
    /// Print a commented policy file for a common service
    Example(example::Arguments),
    /// Print the configuration of a cluster or a CIB as a TOML policy file
    Export(policy::ExportArguments),
    /// Lint a policy file and check its expectations, without a cluster
    Verify(policy::VerifyArguments),
    /// Show what applying a policy file would change, stop, restart and move
    Plan(policy::PlanArguments),
    /// Apply a policy file to the running cluster
    Apply(policy::ApplyArguments),
    /// Save the metadata of this node's agents, for checks on other hosts
    SaveAgents(agents::SaveArguments),
}

impl Command {
    pub fn run(&self, host: &dyn Host) -> ExitCode {
        match self {
            Command::Simulate(arguments) => {
                simulate::run(host, Voice::of(host, "simulate"), arguments)
            }
            Command::Survey(arguments) => survey::run(host, arguments),
            Command::History(arguments) => history::run(host, arguments),
            Command::Example(arguments) => policy::finish(host, "example", example::run(arguments)),
            Command::Export(arguments) => policy::export(host, arguments),
            Command::Verify(arguments) => policy::verify(host, arguments),
            Command::Plan(arguments) => policy::plan(host, arguments),
            Command::Apply(arguments) => policy::apply(host, arguments),
            Command::SaveAgents(arguments) => {
                policy::finish(host, "save-agents", agents::save(host, arguments))
            }
        }
    }
}
