//! Where forecasts get a cluster's votes from.

use std::path::PathBuf;

use cib_model::Document;
use clap::Args;
use cluster_configuration::directories::local_state;
use cluster_infrastructure::{Environment, Votes};
pub use cluster_operations::votes::of_node;
use cluster_operations::votes::{Error, of_file};

#[derive(Debug, Clone, Default, Args)]
pub struct VotesArguments {
    /// Take the votes from this file, instead of from the running node or the policy's assumptions
    #[arg(long, value_name = "FILE")]
    corosync_conf: Option<PathBuf>,
}

impl VotesArguments {
    /// For the cluster that runs on this node.
    pub fn of_cluster(&self) -> Result<Option<Votes>, Error> {
        Ok(self.given()?.or_else(|| of_node(&local_state())))
    }

    /// For a file, which may be of any cluster. This node's votes are the last resort, if it has the same nodes.
    pub fn complete(&self, assumed: Environment, cib: &Document) -> Result<Environment, Error> {
        let local = || of_node(&local_state()).filter(|votes| votes.are_of(cib));
        Ok(Environment { votes: self.given()?.or(assumed.votes).or_else(local), ..assumed })
    }

    pub fn given(&self) -> Result<Option<Votes>, Error> {
        self.corosync_conf.as_deref().map(of_file).transpose()
    }
}
