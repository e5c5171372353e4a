//! The usual loop around a durable CIB and its agents.

use std::path::Path;
use std::time::Duration;

use cib_model::Document;
use cluster_member::{Cluster, durable};
use lrm::driver::DriverConfig;
use policy_engine::{Options, plan};

use crate::system::wait_for;
use crate::{Agents, DurableCib, Error, Order, Report, Resource, now};

/// What happened during a turn of a [`Daemon`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Event {
    /// This node has started an action.
    Order(Order),
    /// This node has a result; see [`Report::failure`].
    Report(Report),
    /// The leader, the nodes or the quorum have changed, or there is a fault.
    Cluster(durable::Event),
}

/// A failover daemon: a [`DurableCib`], the scheduler, and the [`Agents`] of this node.
///
/// To plan or to execute in your own way, use those parts instead.
pub struct Daemon {
    cib: DurableCib,
    agents: Agents,
    /// The epoch that the agents are configured for.
    epoch: u64,
}

impl Daemon {
    /// See [`DurableCib::open`] and [`Agents::open`].
    ///
    /// # Errors
    /// As those.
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

    /// Makes `ocf:rust:NAME` an agent; see [`Agents::register`]. Call it before the first turn.
    pub fn register<R: Resource>(&mut self, name: &str, new: impl Fn() -> R + Send + 'static) {
        self.agents.register(name, new);
    }

    /// The CIB, for reading it, changing the configuration and setting attributes.
    pub fn cib(&mut self) -> &mut DurableCib {
        &mut self.cib
    }

    /// Waits until something happens or `longest` has passed, and handles it. Call it again without delay.
    ///
    /// # Errors
    /// When the daemon cannot go on. End the process then; the other nodes fence this one.
    pub fn turn(&mut self, longest: Option<Duration>) -> Result<Vec<Event>, Error> {
        let Daemon { cib, agents, epoch } = self;
        wait_for(cib, agents, longest.into_iter().chain([cib.timeout()]).min())?;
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
}
