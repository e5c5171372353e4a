//! A ready-made main loop for a failover daemon, which combines a replicated on-disk CIB, the scheduler and the agents.

use std::path::Path;
use std::time::Duration;

use cib_model::Document;
use cluster_member::{Cluster, durable};
use lrm::driver::DriverConfig;
use policy_engine::{Options, plan};

use crate::system::wait_for;
use crate::{Agents, DurableCib, Error, Order, Report, Resource, Shutdown, now};

/// An event that [`Daemon::turn`] reports.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Event {
    /// This node has started an action.
    Order(Order),
    /// An action or monitor on this node has produced a result; [`Report::failure`] shows whether it failed.
    Report(Report),
    /// The leader, the nodes or the quorum have changed, or there is a fault.
    Cluster(durable::Event),
}

/// A failover daemon: a [`DurableCib`], the scheduler, and the [`Agents`] of this node.
///
/// To customise scheduling or execution, use these components directly instead:
///
/// ```
/// use cluster_failover::policy_engine::{Options, plan};
/// use cluster_failover::{Agents, DurableCib, Error, now};
///
/// /// Call it when a descriptor is readable or a timeout has passed.
/// fn turn(cib: &mut DurableCib, agents: &mut Agents) -> Result<(), Error> {
///     let epoch = cib.epoch();
///     cib.turn()?;
///     if cib.epoch() != epoch {
///         agents.configure(&cib.document())?;
///     }
///     agents.turn()?;
///     while let Some(order) = cib.next_order() {
///         agents.begin(order)?;
///     }
///     while let Some(report) = agents.next_report() {
///         cib.report(report)?;
///     }
///     if cib.wants_plan() {
///         let transition = plan(&cib.document(), now(), &Options::default()).transition;
///         cib.carry_out(transition)?;
///     }
///     Ok(())
/// }
/// ```
#[derive(Debug)]
pub struct Daemon {
    cib: DurableCib,
    agents: Agents,
    /// The epoch that the agents are configured for.
    epoch: u64,
}

impl Daemon {
    /// Opens the replicated CIB and the agent runner of this node; see [`DurableCib::open`] and [`Agents::open`].
    ///
    /// # Errors
    /// When either of those calls fails.
    pub fn open(
        cluster: &Cluster,
        me: u32,
        directory: impl AsRef<Path>,
        cib: Document,
        config: DriverConfig,
    ) -> Result<Daemon, Error> {
        let cib = DurableCib::open(cluster, me, directory, cib)?;
        Ok(Daemon { agents: Agents::open(&cib, config)?, epoch: cib.epoch(), cib })
    }

    /// Registers a resource agent written in Rust as `ocf:rust:NAME`; see [`Agents::register`]. Call it before the
    /// first [`Daemon::turn`].
    pub fn register<R: Resource>(&mut self, name: &str, new: impl Fn() -> R + Send + 'static) {
        self.agents.register(name, new);
    }

    /// The CIB, for reading it, changing the configuration and setting attributes.
    pub fn cib(&mut self) -> &mut DurableCib {
        &mut self.cib
    }

    /// Runs one iteration of the daemon's main loop: waits up to `longest` for input or a timer, handles it, and
    /// returns the resulting events. Call it again without delay.
    ///
    /// # Errors
    /// When the daemon cannot continue. The process must then exit, and the other nodes will fence this node.
    pub fn turn(&mut self, longest: Option<Duration>) -> Result<Vec<Event>, Error> {
        let Daemon { cib, agents, epoch } = self;
        wait_for(cib, agents, longest.into_iter().chain([cib.timeout()]).min())?;
        // Starting an agent, its journal and the logger can all wait for a disk.
        let _busy = cib.busy();
        cib.turn()?;
        if std::mem::replace(epoch, cib.epoch()) != *epoch {
            agents.configure(&cib.document())?;
        }
        agents.turn()?;
        let mut events: Vec<_> =
            std::iter::from_fn(|| cib.next_event()).map(Event::Cluster).collect();
        while let Some(order) = cib.next_order() {
            events.push(Event::Order(order.clone()));
            agents.begin(order)?;
        }
        while let Some(report) = agents.next_report() {
            events.push(Event::Report(report.clone()));
            cib.report(report)?;
        }
        if cib.wants_plan() {
            let transition = plan(&cib.document(), now(), &Options::default()).transition;
            cib.carry_out(transition)?;
        }
        Ok(events)
    }

    /// Moves or stops this node's managed resources, records its exit so that it is not fenced, and hands over leadership.
    /// Blocks for at most `timeout` and one failure timeout. For up to half of `timeout` it also waits for actions
    /// and shutdowns on other nodes, which may need its vote.
    ///
    /// To see the events, first call [`DurableCib::begin_shutdown`], and [`Daemon::turn`] until there is a result.
    ///
    /// # Errors
    /// As [`Daemon::turn`].
    pub fn shutdown(mut self, timeout: Duration) -> Result<Shutdown, Error> {
        self.cib.begin_shutdown(timeout);
        loop {
            if let Some(result) = self.cib.shutdown_result() {
                return self.cib.close().map(|()| result);
            }
            for event in self.turn(None)? {
                let Event::Report(report) = event else { continue };
                report.failure().iter().for_each(|why| log::warn!("failover: {why}"));
            }
        }
    }
}
