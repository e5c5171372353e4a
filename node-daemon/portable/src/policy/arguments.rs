//! The options of `export`, `verify`, `plan` and `apply`.

use std::path::PathBuf;
use std::time::Duration;

use cib_model::configuration::OnConflict;
use clap::{Args, ValueEnum};

use crate::change::ChangeArguments;
use crate::duration::duration;

/// Options of `export`.
#[derive(Debug, Clone, Args)]
pub struct ExportArguments {
    /// A CIB or a report, which may be compressed, or the directory of a stopped cluster-failover daemon; - is standard input [default: the running cluster]
    pub(super) file: Option<PathBuf>,
    /// Export the running cluster
    #[arg(short = 'L', long, conflicts_with = "file")]
    live: bool,
    /// Leave out standby, maintenance, target roles, moves, bans and what agents have written, so that `apply` leaves them alone
    #[arg(long)]
    pub(super) no_run_time_state: bool,
    /// Print passwords instead of references to environment variables
    #[arg(long)]
    pub(super) show_secrets: bool,
    #[command(flatten)]
    pub(super) votes: crate::votes::VotesArguments,
    #[command(flatten)]
    pub agents: crate::agents::AgentsArguments,
}

#[derive(Debug, Clone, Args)]
pub struct PolicyArguments {
    /// The policy: TOML, the XML of a CIB or of its configuration, or a report; - is standard input
    pub file: PathBuf,
    #[command(flatten)]
    pub checks: CheckArguments,
}

#[derive(Debug, Clone, Args)]
pub struct CheckArguments {
    /// Accept a finding for this run; unlike a `[[suppress]]` table, it is not stored
    #[arg(long, value_name = "CODE:SUBJECT", value_parser = suppression)]
    pub suppress: Vec<(String, String)>,
    #[command(flatten)]
    pub agents: crate::agents::AgentsArguments,
    /// Do not check the names, parameters and operations of agents, and run none of them
    #[arg(long, conflicts_with = "agents")]
    pub no_agents: bool,
    #[command(flatten)]
    pub votes: crate::votes::VotesArguments,
}

/// Options of `verify`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Exit status: 1 if there is an error or an expectation does not hold, otherwise 0."
)]
pub struct VerifyArguments {
    #[command(flatten)]
    pub(super) policy: PolicyArguments,
    /// Print the result as JSON
    #[arg(long)]
    pub(super) json: bool,
    /// Exit with 1 on warnings, on any expectation that is conditional or not checked, and if saved metadata is incomplete, too
    #[arg(long)]
    pub(super) strict: bool,
}

/// Options of `plan`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Exit status: 1 if the change adds an error, has a conflict, or an expectation does not hold, otherwise 0."
)]
pub struct PlanArguments {
    #[command(flatten)]
    pub(super) policy: PolicyArguments,
    /// A saved CIB, a report, or an earlier policy file [default: the running cluster]
    #[arg(long, value_name = "CIB")]
    pub(super) against: Option<PathBuf>,
    #[command(flatten)]
    pub(super) conflicts: ConflictArguments,
    /// Exit with 2 instead of 0 if there are changes
    #[arg(long, alias = "detailed-exit-code")]
    pub(super) detailed_exitcode: bool,
    /// Print the plan as JSON
    #[arg(long)]
    pub(super) json: bool,
    /// Save the new configuration with the current status, for `simulate`, `survey` or `page`; it holds the secrets
    #[arg(long, value_name = "FILE")]
    pub(super) save_cib: Option<PathBuf>,
}

/// Options of `apply`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Exit status: 0 if the cluster has the configuration and runs as predicted, otherwise 1."
)]
pub struct ApplyArguments {
    #[command(flatten)]
    pub(super) policy: PolicyArguments,
    #[command(flatten)]
    pub(super) conflicts: ConflictArguments,
    #[command(flatten)]
    pub(super) commit: CommitArguments,
}

#[derive(Debug, Clone, Args)]
pub(super) struct ConflictArguments {
    /// What to do where the file contradicts a value that an agent has written
    #[arg(long, value_name = "ACTION", default_value = "refuse")]
    on_conflict: Resolution,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Resolution {
    Refuse,
    Keep,
    Overwrite,
}

impl ConflictArguments {
    pub fn action(&self) -> OnConflict {
        match self.on_conflict {
            Resolution::Refuse => OnConflict::Refuse,
            Resolution::Keep => OnConflict::Keep,
            Resolution::Overwrite => OnConflict::Overwrite,
        }
    }
}

#[derive(Debug, Clone, Args)]
pub struct CommitArguments {
    /// Do not ask for confirmation
    #[arg(short, long, alias = "auto-approve")]
    pub(super) yes: bool,
    /// Have the cluster revert the change after this time, unless everything runs without failures
    #[arg(long = "try", value_name = "DURATION", value_parser = duration)]
    pub(super) trial: Option<Duration>,
    /// How long to wait for each stage
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "10m")]
    pub timeout: Duration,
    /// Apply despite a new error, an unmet expectation, a missing agent, or a resource that cannot be stopped first
    #[arg(long)]
    pub(super) force: bool,
    #[command(flatten)]
    pub change: ChangeArguments,
}

pub(crate) fn suppression(text: &str) -> Result<(String, String), &'static str> {
    let (code, subject) = text.split_once(':').ok_or("write CODE:SUBJECT")?;
    Ok((code.to_owned(), subject.to_owned()))
}
