//! Why a policy command fails.

use std::io;
use std::path::{Path, PathBuf};

use cluster_policy::{Error, Outcome};

use crate::host::Failure;

#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error("{}: {error}", path.display())]
    File { path: PathBuf, error: Box<dyn std::error::Error> },
    #[error("failed to query the CIB: {}", .0.advice())]
    Query(Failure),
    #[error("ACLs hide part of the CIB from this user")]
    HiddenByAcls,
    #[error("{}", with_advice(.0))]
    Policy(#[from] Error),
    #[error(transparent)]
    Export(#[from] cib_model::configuration::Error),
    #[error(transparent)]
    Votes(#[from] cluster_policy::input::votes::Error),
    #[error(transparent)]
    Agents(#[from] cluster_types::files::FileError),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("failed to {0}: {1}")]
    Io(&'static str, io::Error),
    #[error("--try needs a running cluster, but CIB_file or CIB_shadow is set")]
    TrialOnFile,
    #[error(
        "there is an error or an unmet expectation; nothing was applied (--force overrides this)"
    )]
    Verification,
    #[error("{0} cannot be stopped first; end its maintenance or stop it, or pass --force")]
    Unstoppable(String),
    #[error("with this change, {0}; nothing was applied (--force overrides this)")]
    Replication(String),
    #[error("not confirmed; nothing was applied (--yes skips the question)")]
    NotConfirmed,
    #[error("applied, but the outcome is unknown: {0}")]
    UnknownOutcome(Error),
    #[error("{}", describe(.outcome, .program))]
    Outcome { outcome: Outcome, program: &'static str },
}

pub fn about(path: &Path, error: impl Into<Box<dyn std::error::Error>>) -> CommandError {
    CommandError::File { path: path.to_owned(), error: error.into() }
}

pub fn with_advice(error: &Error) -> String {
    match error {
        Error::Conflict(_) => format!(
            "{error}; remove that from the file, or pass --on-conflict keep or --on-conflict overwrite"
        ),
        Error::OtherCluster(_) => {
            format!("{error} (to rename the cluster, pass --suppress other-cluster:cluster-name)")
        }
        _ => error.to_string(),
    }
}

fn describe(outcome: &Outcome, program: &str) -> String {
    match outcome {
        Outcome::Degraded(cause) if program == env!("CARGO_PKG_NAME") => {
            format!("applied, but {cause}; see `crm_mon`")
        }
        Outcome::Degraded(cause) => format!("applied, but {cause}; see `{program} status`"),
        Outcome::Reverted(cause) => format!("the change was reverted: {cause}"),
        Outcome::RevertFailed(cause) => {
            format!("the trial failed, and the change could not be reverted: {cause}")
        }
        Outcome::TimedOut(cause) => format!("applied, but timed out waiting: {cause}"),
        outcome => format!("applied, with the outcome {outcome:?}"),
    }
}
