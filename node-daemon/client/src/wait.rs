//! Waiting until a change has taken effect.

use std::fmt;
use std::time::{Duration, Instant};

use cluster_census::{Pending, in_flight, scheduled, summary};

use crate::error::Cause;
use crate::replica::Replica;
use crate::{Cluster, Error, ErrorKind, Node, Result, Status};

/// Rules depend on the time, so the scheduler runs this often even if nothing changes.
const RECHECK: Duration = Duration::from_secs(1);
/// Changes within this time share one evaluation of a costly condition.
const BATCH: Duration = Duration::from_millis(50);
/// Keeps the deadline representable for `Duration::MAX`.
const LONGEST: Duration = Duration::from_secs(u32::MAX as u64);

/// Follows the CIB until a deadline.
pub(crate) struct Waiter<'c> {
    cluster: &'c Cluster,
    replica: Replica,
    timeout: Duration,
    deadline: Instant,
}

impl<'c> Waiter<'c> {
    pub fn new(cluster: &'c Cluster, timeout: Duration) -> Result<Waiter<'c>> {
        let deadline = Instant::now() + timeout.min(LONGEST);
        Ok(Waiter { cluster, replica: Replica::open(cluster)?, timeout, deadline })
    }

    pub fn status(&self) -> &Status {
        self.replica.status()
    }

    /// Whether a new version came in this time. Reconnects once, because the node drops slow readers.
    fn advance(&mut self, within: Duration) -> Result<bool> {
        match self.replica.advance(self.deadline.min(Instant::now() + within)) {
            Ok(step) => Ok(step.is_some()),
            Err(_) => {
                self.replica = Replica::open(self.cluster)?;
                Ok(true)
            }
        }
    }

    fn expired(&self, goal: impl fmt::Display) -> Option<Error> {
        let message = || format!("timed out after {:?} waiting for {goal}", self.timeout);
        (Instant::now() >= self.deadline).then(|| Error::new(ErrorKind::Timeout, message()))
    }

    /// Waits until the cluster status satisfies `holds`, checking every version of the CIB. `goal` describes the
    /// condition in the timeout error.
    pub fn until(mut self, goal: &str, mut holds: impl FnMut(&Status) -> bool) -> Result<Status> {
        while !holds(self.status()) {
            loop {
                if let Some(error) = self.expired(goal) {
                    return Err(error);
                }
                if self.advance(LONGEST)? {
                    break;
                }
            }
        }
        Ok(self.status().clone())
    }

    /// Waits until the cluster status satisfies `holds`, with a fresh timeout. It may skip versions of the CIB, which
    /// suits a condition that is expensive to check.
    pub fn eventually(&mut self, goal: &str, mut holds: impl FnMut(&Status) -> bool) -> Result<()> {
        self.deadline = Instant::now() + self.timeout.min(LONGEST);
        while !holds(self.status()) {
            if let Some(error) = self.expired(goal) {
                return Err(error);
            }
            self.advance_batch()?;
        }
        Ok(())
    }

    fn advance_batch(&mut self) -> Result<()> {
        self.advance(RECHECK)?;
        let end = Instant::now() + BATCH;
        while let Some(left) = end.checked_duration_since(Instant::now())
            && self.advance(left)?
        {}
        Ok(())
    }

    pub fn until_idle(mut self) -> Result<Status> {
        loop {
            let pending = outstanding(self.status())?;
            if pending.is_empty() {
                return Ok(self.status().clone());
            }
            if let Some(error) = self.expired(summary(&pending)) {
                return Err(error.caused_by(Cause::NotIdle(pending)));
            }
            self.advance_batch()?;
        }
    }
}

fn outstanding(status: &Status) -> Result<Vec<Pending>> {
    let cib = status.upgraded()?;
    let mut pending = scheduled(&cib, crate::now());
    pending.extend(in_flight(&cib));
    // ACLs hide all attributes of the root, or none.
    let may_see_dc = cib.root().attribute("epoch").is_some();
    let has_dc = || status.dc().and_then(|dc| status.node(dc)).is_some_and(Node::is_online);
    if pending.is_empty() && may_see_dc && !has_dc() {
        pending.push(Pending::Election);
    }
    Ok(pending)
}
