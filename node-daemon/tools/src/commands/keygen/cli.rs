//! `keygen`: a new secret key for the messages between the nodes.

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use anstream::println;
use clap::Args;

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
}

/// Writes the key and says what to do with it.
pub fn run(arguments: &Arguments) -> ExitCode {
    let path = &arguments.file;
    let shown = path.display();
    match write(path, arguments.force) {
        Ok(()) => {
            println!("Wrote a new key to {shown}.");
            println!("Every node needs this same file. Copy it with its permissions:");
            println!("    scp -p {shown} root@OTHER-NODE:{shown}");
            ExitCode::SUCCESS
        }
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            eprintln!(
                "{} keygen: {shown} already exists. All nodes must have the same key: copy \
                 this one to the others, or replace it with --force.",
                cluster_configuration::program::name()
            );
            ExitCode::FAILURE
        }
        Err(error) => {
            eprintln!("{} keygen: {shown}: {error}", cluster_configuration::program::name());
            ExitCode::FAILURE
        }
    }
}
