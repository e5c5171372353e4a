//! What a simulation knows of a cluster beyond its CIB.

use cluster_infrastructure::Environment;

/// What a [`Simulation`](crate::Simulation) knows of a cluster beyond its CIB. The default knows nothing, so each node
/// has one vote.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Facts(pub(super) Environment);

impl Facts {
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
