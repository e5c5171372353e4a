//! The ledger on a member of a cluster.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::path::Path;
use std::time::{Duration, Instant};

use cib_model::Document;
use cluster_member::{Cluster, Member, Replica, Ticket};
use policy_engine::transition::Transition;

use crate::ledger::{Basis, Change, Ledger};
use crate::run::Run;
use crate::{Error, Order, Report, configuration, now};

/// Least time between two plans while fencing fails or orders are refused.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A CIB that all members share, with the status of nodes and resources kept up to date.
pub struct SharedCib {
    replica: Replica<Ledger>,
    me: u32,
    /// Distinguishes this process from the node's earlier ones.
    start: u64,
    /// This member's latest change. Changes are made in order, so all are made when this one is.
    proposed: Option<Ticket>,
    /// The version with which the last turn began to act.
    seen: u64,
    /// The number of the last order that was handed out.
    begun: u64,
    planned: Option<Planned>,
    run: Option<Run>,
}

struct Planned {
    version: u64,
    at: Instant,
    /// Seconds since 1970 at which rules or expired failures may change the plan.
    recheck_by: Option<i64>,
}

impl SharedCib {
    /// Starts node `me`; see [`Member::start`]. A new cluster begins when all its nodes are there, with the `cib` of
    /// the lowest id. A node that joins later takes over the cluster's.
    ///
    /// # Errors
    /// When the CIB is invalid or lists other nodes than the cluster, or the member cannot start.
    pub fn start(
        cluster: &Cluster,
        me: u32,
        directory: impl AsRef<Path>,
        mut cib: Document,
    ) -> Result<SharedCib, Error> {
        let names = configuration::prepare(&mut cib, cluster).map_err(Error::Cib)?;
        Ok(SharedCib {
            replica: Replica::start(cluster, me, directory, Ledger::new(cib, names))?,
            me,
            start: fastrand::u64(..),
            proposed: None,
            seen: 0,
            begun: 0,
            planned: None,
            run: None,
        })
    }

    /// The CIB as this member has it.
    pub fn document(&self) -> &Document {
        &self.replica.state().cib
    }

    /// The name of this node in the CIB.
    pub fn name(&self) -> &str {
        self.replica.state().names.get(&self.me).map_or("", String::as_str)
    }

    /// The member below: who is there, who leads.
    pub fn member(&self) -> &Member {
        self.replica.member()
    }

    /// See [`Replica::take_trouble`].
    pub fn take_trouble(&mut self) -> Option<String> {
        self.replica.take_trouble()
    }

    /// For how long to wait at most for the descriptor before the next [`SharedCib::turn`].
    pub fn timeout(&self) -> Option<Duration> {
        // An own change can take effect at once, and the descriptor does not show that.
        let own =
            if self.seen == self.replica.state().version { RETRY_DELAY } else { Duration::ZERO };
        self.replica.timeout().into_iter().chain([own]).min()
    }

    /// Handles what has arrived, without blocking. The leader also records lost nodes and gives the orders that are due.
    pub fn turn(&mut self) -> Result<(), Error> {
        self.replica.turn(Some(Duration::ZERO))?;
        self.seen = self.replica.state().version;
        if self.name().is_empty() {
            return Err(Error::Cib(
                "the cluster's copy is unreadable or lacks this node; all members must run a compatible release".to_owned(),
            ));
        }
        if !self.member().leads() {
            (self.run, self.planned) = (None, None);
        }
        if !self.is_settled() {
            return Ok(());
        }
        if !self.has_joined() {
            return self.propose(&Change::Join { start: self.start });
        }
        let lost =
            self.replica.state().up().find(|node| !self.members().any(|member| member == *node));
        match lost {
            Some(node) if self.member().leads() => self.propose(&Change::Lose { node }),
            _ => self.advance(),
        }
    }

    /// The next order for this node. Each is handed out once, and must be answered with a report.
    pub fn next_order(&mut self) -> Option<Order> {
        if !self.replica.is_current() || !self.has_joined() {
            return None;
        }
        let mut later = self.replica.state().orders.range(self.begun + 1..);
        let (number, pending) = later.find(|(_, pending)| pending.order.node == self.me)?;
        self.begun = *number;
        Some(pending.order.clone())
    }

    /// Records a result on all members. Without quorum it waits.
    ///
    /// # Errors
    /// When more results wait than a [`Replica`] queues.
    pub fn report(&mut self, report: Report) -> Result<(), Error> {
        self.propose(&Change::Report(report.0))
    }

    /// Whether this member leads, nothing is under way, and the last plan is out of date.
    pub fn wants_plan(&self) -> bool {
        let ledger = self.replica.state();
        let is_due = |last: &Planned| {
            let is_old = last.version != ledger.version
                || last.recheck_by.is_some_and(|by| by <= now().epoch());
            let is_retry = ledger.failed_fencings > 0 || !ledger.refused.is_empty();
            is_old && (!is_retry || last.at.elapsed() >= RETRY_DELAY)
        };
        self.member().leads()
            && self.is_settled()
            && self.run.is_none()
            && !ledger.is_busy()
            && ledger.up().eq(self.members())
            && self.planned.as_ref().is_none_or(is_due)
    }

    /// Begins a transition that was planned for [`SharedCib::document`] with no turn or report since. It is dropped
    /// unless [`SharedCib::wants_plan`] still holds.
    pub fn carry_out(&mut self, transition: Transition) -> Result<(), Error> {
        if !self.wants_plan() {
            return Ok(());
        }
        let version = self.replica.state().version;
        let recheck_by = transition.attribute("recheck-by").and_then(|at| at.parse().ok());
        self.planned = Some(Planned { version, at: Instant::now(), recheck_by });
        self.run = Some(Run::new(Basis { leader: self.me, version }, transition));
        self.advance()
    }

    fn advance(&mut self) -> Result<(), Error> {
        let ledger = self.replica.state();
        let Some(mut run) = self.run.take().filter(|run| ledger.accepts(run.basis)) else {
            return Ok(());
        };
        for order in run.advance(ledger, now()) {
            self.propose(&order)?;
        }
        self.run = (!run.is_complete()).then_some(run);
        Ok(())
    }

    fn members(&self) -> impl Iterator<Item = u32> {
        self.member().standing().members.iter().map(|node| node.get())
    }

    fn has_joined(&self) -> bool {
        self.replica.state().has_joined(self.me, self.start)
    }

    /// Whether the ledger is the latest and has all of this member's changes.
    fn is_settled(&self) -> bool {
        self.replica.is_current() && self.proposed.is_none_or(|ticket| self.replica.is_done(ticket))
    }

    fn propose(&mut self, change: &Change) -> Result<(), Error> {
        let bytes = postcard::to_stdvec(&(now().epoch(), change)).map_err(io::Error::other)?;
        self.proposed = Some(self.replica.propose(&bytes)?);
        Ok(())
    }
}

impl AsFd for SharedCib {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.replica.as_fd()
    }
}

impl AsRawFd for SharedCib {
    fn as_raw_fd(&self) -> RawFd {
        self.as_fd().as_raw_fd()
    }
}
