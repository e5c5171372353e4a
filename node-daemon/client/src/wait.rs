//! Waiting until a change has taken effect.

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

use cib_model::{DateTime, Document, Element};
use policy_engine::transition::ActionKind;
use policy_engine::{Options, plan_live};

use crate::error::Cause;
use crate::replica::Replica;
use crate::{Cluster, Error, ErrorKind, Node, Result, Status};

/// Rules depend on the time, so the scheduler runs this often even if nothing changes.
const RECHECK: Duration = Duration::from_secs(1);
/// Changes within this time share one evaluation of a costly condition.
const BATCH: Duration = Duration::from_millis(50);
/// Keeps the deadline representable for `Duration::MAX`.
const LONGEST: Duration = Duration::from_secs(u32::MAX as u64);
/// How many pending actions an error message names.
const NAMED: usize = 5;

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

/// Something that keeps the cluster from being idle.
#[doc(hidden)]
#[derive(Debug)]
pub enum Pending {
    /// The cluster has no DC that has completed its join, so the status is incomplete.
    Election,
    /// An action of the next transition.
    Scheduled { id: u32, key: String, node: Option<String> },
    /// A resource operation that is still running, and that the scheduler therefore does not schedule again.
    InFlight { key: String, node: String },
}

/// The actions that the scheduler calculates from a CIB of the current schema, without those that can never run.
#[doc(hidden)]
pub fn scheduled(cib: &Document, now: DateTime) -> Vec<Pending> {
    let planned = plan_live(cib, now, &Options::default());
    let mut steps = Vec::from_iter(planned.transition.synapses());
    // As in Pacemaker, an action may wait for one that is blocked, and so is not in the transition.
    loop {
        let (present, count) =
            (BTreeSet::from_iter(steps.iter().map(|it| it.action.head.id)), steps.len());
        steps.retain(|step| step.inputs.iter().all(|input| present.contains(&input.id)));
        if steps.len() == count {
            break;
        }
    }
    steps
        .into_iter()
        .map(|step| &step.action.head)
        .filter(|action| action.kind != ActionKind::Pseudo && action.operation != "notify")
        .map(|action| Pending::Scheduled {
            id: action.id,
            key: action.operation_key.to_string(),
            node: action.node.as_deref().map(|(name, _)| name.clone()),
        })
        .collect()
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

/// The resource operations that the CIB shows as pending on cluster members.
#[doc(hidden)]
pub fn in_flight(cib: &Document) -> impl Iterator<Item = Pending> {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    let members = states.filter(|state| !matches!(state.attribute("in_ccm"), Some("0" | "false")));
    let entries = members.flat_map(|state| state.descendants().map(move |entry| (state, entry)));
    entries
        .filter(|(_, entry)| entry.attribute("op-status") == Some("-1"))
        .filter_map(|(state, entry)| entry.attribute("operation_key").zip(state.attribute("uname")))
        .map(|(key, node)| Pending::InFlight { key: key.to_owned(), node: node.to_owned() })
}

/// Describes the first few items that keep the cluster from being idle, for a timeout message.
#[doc(hidden)]
pub fn summary(pending: &[Pending]) -> String {
    let named = pending.iter().take(NAMED).map(|pending| match pending {
        Pending::Election => "the election of a DC".to_owned(),
        Pending::Scheduled { key, node: None, .. } => key.clone(),
        Pending::Scheduled { key, node: Some(node), .. } | Pending::InFlight { key, node } => {
            format!("{key} on {node}")
        }
    });
    let more = (pending.len() > NAMED).then(|| format!("{} more", pending.len() - NAMED));
    named.chain(more).collect::<Vec<_>>().join(", ")
}
