//! Where forecasts get a cluster's votes from.

use std::path::PathBuf;

use cib_model::Document;
use clap::Args;
use cluster_infrastructure::{Environment, Votes};
use cluster_input::votes::{Error, of_file};

use crate::host::Host;

#[derive(Debug, Clone, Default, Args)]
pub struct VotesArguments {
    /// Take the votes from this file, instead of from the running node or the policy's assumptions
    #[arg(long, value_name = "FILE")]
    corosync_conf: Option<PathBuf>,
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
        self.corosync_conf.as_deref().map(of_file).transpose()
    }
}
