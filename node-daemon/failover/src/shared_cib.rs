//! The shared cluster state in memory, replicated over the ring.

use std::io;
use std::ops::Deref;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::path::Path;
use std::time::{Duration, Instant};

use cib_model::Document;
use cluster_member::{Cluster, Member, Replica, Ticket};
use policy_engine::transition::Transition;

use crate::coordinator::{Coordinator, Log};
use crate::ledger::{Command, Ledger};
use crate::{Error, Order, Report, configuration};

/// A CIB that all members share in memory. New programs use [`DurableCib`](crate::DurableCib).
pub struct SharedCib(Coordinator<RingLog>, Instant);

struct RingLog {
    replica: Replica<Ledger>,
    /// This member's latest change. Changes are made in order, so all are made when this one is.
    proposed: Option<Ticket>,
}

impl Log for RingLog {
    fn ledger(&self) -> impl Deref<Target = Ledger> {
        self.replica.state()
    }

    fn leads(&self) -> bool {
        self.replica.member().leads()
    }

    fn is_current(&self) -> bool {
        self.replica.is_current()
    }

    fn is_idle(&self) -> bool {
        self.proposed.is_none_or(|ticket| self.replica.is_done(ticket))
    }

    fn reachable(&self) -> impl Iterator<Item = u32> {
        self.replica.member().standing().members.iter().map(|node| node.get())
    }

    fn propose(&mut self, command: &Command) -> Result<(), Error> {
        let bytes = postcard::to_stdvec(command).map_err(io::Error::other)?;
        self.proposed = Some(self.replica.propose(&bytes)?);
        Ok(())
    }
}

impl SharedCib {
    /// Starts node `me`; see [`Member::start`]. A new cluster starts when all its nodes are present, with the `cib`
    /// passed on the node with the lowest id. A node that joins later adopts the cluster's CIB.
    ///
    /// # Errors
    /// When the CIB is invalid or lists other nodes than the cluster, or the member cannot start.
    #[deprecated(since = "0.2.0", note = "the CIB is in memory only; use `DurableCib::open`")]
    pub fn start(
        cluster: &Cluster,
        me: u32,
        directory: impl AsRef<Path>,
        mut cib: Document,
    ) -> Result<SharedCib, Error> {
        let names = configuration::prepare(&mut cib).map_err(Error::Cib)?;
        configuration::check_nodes(&names, cluster).map_err(Error::Cib)?;
        configuration::warnings(&cib).iter().for_each(|text| log::warn!("failover: {text}"));
        if configuration::acts_without_quorum(&cib) {
            log::warn!("failover: no-quorum-policy is ignored; it needs DurableCib");
        }
        let replica = Replica::start_unsaved(cluster, me, directory, Ledger::new(cib, names))?;
        Ok(SharedCib(
            Coordinator::new(RingLog { replica, proposed: None }, me, None),
            Instant::now(),
        ))
    }

    /// This node's copy of the CIB.
    pub fn document(&self) -> &Document {
        &self.0.log.replica.state().cib
    }

    /// The name of this node in the CIB.
    pub fn name(&self) -> &str {
        self.0.log.replica.state().names.get(&self.0.me).map_or("", String::as_str)
    }

    /// The underlying member, for membership and leadership.
    pub fn member(&self) -> &Member {
        self.0.log.replica.member()
    }

    /// Takes the latest operator warning since the last call; see [`Replica::take_trouble`].
    pub fn take_trouble(&mut self) -> Option<String> {
        self.0.log.replica.take_trouble()
    }

    /// How long an event loop may wait for this value's file descriptor to become readable before it must call
    /// [`SharedCib::turn`].
    pub fn timeout(&self) -> Option<Duration> {
        self.0.log.replica.timeout().into_iter().chain([self.0.timeout()]).min()
    }

    /// Handles received messages without blocking. The leader also records lost nodes and issues the actions that are
    /// ready.
    pub fn turn(&mut self) -> Result<(), Error> {
        self.0.log.replica.turn(Some(Duration::ZERO))?;
        if self.name().is_empty() {
            return Err(Error::Cib(
                "the cluster's copy is unreadable or lacks this node; all members must run a compatible release".to_owned(),
            ));
        }
        self.0.turn(self.1.elapsed())
    }

    /// The next action that the leader has assigned to this node. Each action is returned once, and its result must be
    /// passed to `report`.
    pub fn next_order(&mut self) -> Option<Order> {
        self.0.next_order()
    }

    /// Records an action's result in the CIB of all members. Without quorum, the result is queued until quorum returns.
    ///
    /// # Errors
    /// When the underlying [`Replica`]'s queue of pending changes is full.
    pub fn report(&mut self, report: Report) -> Result<(), Error> {
        self.0.report(report)
    }

    /// Whether a new transition is needed: this member is the leader, no action is in flight, and the last transition
    /// is out of date.
    pub fn wants_plan(&self) -> bool {
        self.0.wants_plan()
    }

    /// Starts executing a transition. It must have been calculated from the current [`SharedCib::document`], with no
    /// call to `turn` or `report` since. The transition is discarded unless [`SharedCib::wants_plan`] is still true.
    pub fn carry_out(&mut self, transition: Transition) -> Result<(), Error> {
        self.0.carry_out(transition)
    }
}

impl std::fmt::Debug for SharedCib {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharedCib").field("member", self.member()).finish_non_exhaustive()
    }
}

impl AsFd for SharedCib {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.log.replica.as_fd()
    }
}

impl AsRawFd for SharedCib {
    fn as_raw_fd(&self) -> RawFd {
        self.as_fd().as_raw_fd()
    }
}
