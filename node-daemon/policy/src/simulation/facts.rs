//! What a simulation knows of a cluster beyond its CIB.

use std::path::Path;

use cluster_infrastructure::Environment;

use crate::Error;
use crate::input::votes;

/// What a [`Simulation`](crate::Simulation) knows of a cluster beyond its CIB. The default knows nothing, so each node
/// has one vote.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Facts(pub(super) Environment);

impl Facts {
    /// Takes the votes from a `corosync.conf`.
    ///
    /// # Errors
    /// If the file is unreadable, or a node would not start with it.
    pub fn with_corosync_conf(mut self, path: impl AsRef<Path>) -> Result<Facts, Error> {
        let votes =
            votes::of_file(path.as_ref()).map_err(|error| Error::Input(error.to_string()))?;
        self.0.votes = Some(votes);
        Ok(self)
    }

    /// Says whether the nodes have watchdogs. By default they do if `fencing-watchdog-timeout` is set.
    #[must_use]
    pub fn with_watchdogs(mut self, are_present: bool) -> Facts {
        self.0.watchdog = Some(are_present);
        self
    }
}

impl From<Environment> for Facts {
    fn from(environment: Environment) -> Facts {
        Facts(environment)
    }
}
