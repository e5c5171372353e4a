//! Waiting until a change has taken effect.

use std::fmt;
use std::time::{Duration, Instant};

use cluster_policy::progress::{Pending, follow, in_flight, scheduled, summary};

use crate::error::Cause;
use crate::replica::Replica;
use crate::{Cluster, Error, ErrorKind, Node, Result, Status};

/// Rules depend on the time, so the scheduler runs this often even if nothing changes.
const RECHECK: Duration = Duration::from_secs(1);
/// Changes within this time share one evaluation of a costly condition.
const BATCH: Duration = Duration::from_millis(50);
/// Keeps the deadline representable for `Duration::MAX`.
const LONGEST: Duration = Duration::from_secs(u32::MAX as u64);

/// Follows the CIB by its notifications. Each wait has the same timeout.
pub(crate) struct Waiter<'c> {
    cluster: &'c Cluster,
    replica: Replica,
    timeout: Duration,
}

impl<'c> Waiter<'c> {
    pub fn new(cluster: &'c Cluster, timeout: Duration) -> Result<Waiter<'c>> {
        Ok(Waiter { cluster, replica: Replica::open(cluster)?, timeout })
    }

    pub fn status(&self) -> &Status {
        self.replica.status()
    }

    /// Whether a new version came in this time. Reconnects once, because the node drops slow readers.
    fn advance(&mut self, within: Duration) -> Result<bool> {
        match self.replica.advance(Instant::now() + within.min(LONGEST)) {
            Ok(step) => Ok(step.is_some()),
            Err(_) => {
                self.replica = Replica::open(self.cluster)?;
                Ok(true)
            }
        }
    }

    fn advance_batch(&mut self, within: Duration) -> Result<()> {
        self.advance(RECHECK.min(within))?;
        let end = Instant::now() + BATCH;
        while let Some(left) = end.checked_duration_since(Instant::now())
            && self.advance(left)?
        {}
        Ok(())
    }

    fn expired(&self, goal: impl fmt::Display) -> Error {
        Error::new(
            ErrorKind::Timeout,
            format!("timed out after {:?} waiting for {goal}", self.timeout),
        )
    }

    /// `goal` describes the condition in the timeout error.
    fn wait(
        &mut self,
        goal: &str,
        advance: fn(&mut Self, Duration) -> Result<()>,
        mut holds: impl FnMut(&Status) -> bool,
    ) -> Result<()> {
        let is_reached = follow(self, self.timeout, advance, |waiter| {
            let is_reached = holds(waiter.status());
            Ok((is_reached, is_reached))
        })?;
        if is_reached { Ok(()) } else { Err(self.expired(goal)) }
    }

    /// Checks every version of the CIB.
    pub fn until(mut self, goal: &str, holds: impl FnMut(&Status) -> bool) -> Result<Status> {
        self.wait(goal, |waiter, left| waiter.advance(left).map(drop), holds)?;
        Ok(self.status().clone())
    }

    /// May skip versions of the CIB, which suits a condition that is expensive to check.
    pub fn eventually(&mut self, goal: &str, holds: impl FnMut(&Status) -> bool) -> Result<()> {
        self.wait(goal, Waiter::advance_batch, holds)
    }

    pub fn until_idle(mut self) -> Result<Status> {
        let timeout = self.timeout;
        let pending = follow(&mut self, timeout, Waiter::advance_batch, |waiter| {
            let pending = outstanding(waiter.status())?;
            let is_idle = pending.is_empty();
            Ok((pending, is_idle))
        })?;
        match pending.is_empty() {
            true => Ok(self.status().clone()),
            false => Err(self.expired(summary(&pending)).caused_by(Cause::NotIdle(pending))),
        }
    }
}

fn outstanding(status: &Status) -> Result<Vec<Pending>> {
    let cib = status.upgraded()?;
    let mut pending = scheduled(&cib, crate::now());
    pending.extend(in_flight(&cib));
    let retried = policy_engine::healing::retried(&cib, crate::now());
    pending.retain(|action| {
        action.action() == Some("stop") || action.primitive().is_none_or(|id| !retried.contains(id))
    });
    // ACLs hide all attributes of the root, or none.
    let may_see_dc = cib.root().attribute("epoch").is_some();
    let has_dc = || status.dc().and_then(|dc| status.node(dc)).is_some_and(Node::is_online);
    if pending.is_empty() && may_see_dc && !has_dc() {
        pending.push(Pending::Election);
    }
    Ok(pending)
}
