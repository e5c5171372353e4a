//! `keygen`: a new secret key for the messages between the nodes.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use cluster_configuration::command_name;
use understudy_policy::change::{ChangeArguments, Failure, Kind};

use crate::commands::keygen::write;

/// Options of `keygen`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// File to write; readable by its owner only
    #[arg(value_name = "FILE", default_value = "/etc/corosync/authkey")]
    file: PathBuf,
    /// Overwrite an existing key; nodes with the old key cannot communicate with nodes that have the new one
    #[arg(long)]
    force: bool,
    /// Succeed without a change if the file exists
    #[arg(long, conflicts_with = "force")]
    if_needed: bool,
    #[command(flatten)]
    change: ChangeArguments,
}

/// Writes the key and says what to do with it.
pub fn run(arguments: &Arguments) -> ExitCode {
    let path = &arguments.file;
    let shown = path.display();
    arguments.change.run(command_name!("keygen"), |out| {
        if path.exists() && arguments.if_needed {
            out.result(format!("{shown} already exists. Nothing was changed."));
        } else if path.exists() && !arguments.force {
            Err(format!(
                "{shown} already exists. All nodes must have the same key: copy \
                 this one to the others, or replace it with --force."
            ))?;
        } else if out.change() {
            write(path, arguments.force)
                .map_err(|error| Failure::new(Kind::Refused, format!("{shown}: {error}")))?;
            out.result(format!("Wrote a new key to {shown}."));
            out.line("Every node needs this same file. Copy it with its permissions:");
            out.line(format!("    scp -p {shown} root@OTHER-NODE:{shown}"));
        } else {
            out.result(format!("Would write a new key to {shown}."));
        }
        Ok(())
    })
}
