//! `save-agents`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anstream::eprintln;
use clap::Args;
use cluster_policy::catalog::{STANDARDS, standard_of, used_by};
use cluster_types::files::AtomicFile;

use super::{FILE_NAME, beside, file};
use crate::host::Host;
use crate::policy::error::{CommandError, about};
use crate::policy::{configuration, connect};

/// Options of `save-agents`.
#[derive(Debug, Clone, Args)]
pub struct SaveArguments {
    /// The policy or CIB whose agents are saved; - is standard input [default: the running cluster]
    file: Option<PathBuf>,
    /// Save the metadata of every installed agent
    #[arg(long)]
    all: bool,
    /// The file to write; - is standard output [default: agent-metadata.xml, beside the policy or in this directory]
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

pub(crate) fn save(host: &dyn Host, arguments: &SaveArguments) -> Result<ExitCode, CommandError> {
    let installed = host.agents();
    let unlisted = |error| CommandError::Io("list the agents (run this on a cluster node)", error);
    let mut agents = BTreeMap::new();
    for standard in STANDARDS {
        agents
            .extend(installed.names(standard).map_err(unlisted)?.into_iter().map(|it| (it, None)));
    }
    if agents.is_empty() {
        return Err(unlisted(io::Error::other("none is installed")));
    }
    let mut wanted = match &arguments.file {
        Some(path) => used_by(&configuration(path)?),
        None if arguments.all => BTreeSet::new(),
        None => used_by(&connect(host)?.1),
    };
    if arguments.all {
        wanted.extend(agents.keys().cloned());
    }
    for name in wanted.into_iter().filter(|it| standard_of(it).is_some()) {
        let saved = match agents.get_mut(&name) {
            Some(entry) => installed.metadata(&name).map(|metadata| *entry = Some(metadata)),
            None => Err(io::Error::other("it is not installed on this host")),
        };
        if let Err(error) = saved {
            eprintln!("note: the metadata of {name} is not saved: {error}");
        }
    }
    let default = || arguments.file.as_deref().map_or(FILE_NAME.into(), beside);
    let path = arguments.output.clone().unwrap_or_else(default);
    write(&path, file::to_xml(&agents).as_bytes())
        .map_err(|error| about(&path, cluster_policy::input::cause(&error)))?;
    let (all, described) = (agents.len(), agents.values().flatten().count());
    eprintln!(
        "Saved the names of {all} agents, and the metadata of {described}, to {}",
        path.display()
    );
    Ok(ExitCode::SUCCESS)
}

fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if path == Path::new("-") {
        io::stdout().write_all(bytes)
    } else if path.exists() {
        crate::file::check_output(path)?;
        crate::cib_file::write(path, bytes)
    } else {
        AtomicFile::new(path).mode(0o644).write(bytes)
    }
}
