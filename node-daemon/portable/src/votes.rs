//! Where forecasts get a cluster's votes from.

use std::path::PathBuf;

use anstream::eprintln;
use cib_model::Document;
use clap::Args;
use cluster_infrastructure::{Environment, Votes};
use cluster_policy::input::report::CorosyncConf;
use cluster_policy::input::votes::{Error, of_file};

use crate::host::Host;

#[derive(Debug, Clone, Default, Args)]
pub struct VotesArguments {
    /// Take the votes from this file, not from the input or the running node
    #[arg(long, value_name = "FILE")]
    corosync_conf: Option<PathBuf>,
    #[arg(skip)]
    of_report: Option<Box<Votes>>,
}

impl VotesArguments {
    /// For the cluster that runs on this node.
    pub fn of_cluster(&self, host: &dyn Host) -> Result<Option<Votes>, Error> {
        Ok(self.given()?.or_else(|| host.votes()))
    }

    /// For a file, which may be of any cluster. This node's votes are the last resort, if it has the same nodes.
    pub fn complete(
        &self,
        host: &dyn Host,
        assumed: Environment,
        cib: &Document,
    ) -> Result<Environment, Error> {
        let local = || host.votes().filter(|votes| votes.are_of(cib));
        Ok(Environment { votes: self.given()?.or(assumed.votes).or_else(local), ..assumed })
    }

    pub fn given(&self) -> Result<Option<Votes>, Error> {
        let named = self.corosync_conf.as_deref().map(of_file).transpose()?;
        Ok(named.or_else(|| self.of_report.as_deref().cloned()))
    }

    /// Makes a report's corosync.conf the default of the option, and prints a note on it.
    #[must_use]
    pub fn or_report(&self, file: Option<&CorosyncConf>) -> VotesArguments {
        let of_report = file.filter(|_| self.corosync_conf.is_none()).and_then(|file| {
            match &file.votes {
                Ok(_) => eprintln!("note: using the votes in {}", file.name),
                Err(error) => eprintln!("warning: ignoring the report's votes: {error}"),
            }
            file.votes.clone().ok().map(Box::new)
        });
        VotesArguments { of_report, ..self.clone() }
    }
}
