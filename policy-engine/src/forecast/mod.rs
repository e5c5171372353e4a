//! Predicts what a cluster will do after a change or a failure, across all transitions until it is stable.
//!
//! [`settle`] runs a cluster to its stable state, [`predict`] simulates a new configuration, and [`Forecast::then`]
//! continues with further [`Event`]s. Every operation succeeds unless an event makes it fail, and the clock does not
//! advance. Agents are not run. The attributes of this project's agents are simulated, and others are supplied as
//! [`Assumptions`].
//!
//! Quorum and fencing are estimated from the number of nodes and the devices' host lists. **Use
//! `cluster_policy::Simulation`**, which decides them with the real fencer and quorum calculation, and opens any input.
//!
//! ```
//! use cib_model::{DateTime, Document};
//! use policy_engine::forecast::{Assumptions, End, Event, settle};
//!
//! let cib = Document::parse(r#"<cib><configuration><crm_config/>
//!   <nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
//!   <resources>
//!     <primitive id="fence" class="stonith" type="fence_dummy"/>
//!     <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
//!   </resources><constraints/>
//! </configuration></cib>"#)?;
//! let at_rest = settle(&cib, DateTime::from_epoch(1_790_000_000, 0), &Assumptions::default())?;
//! assert_eq!(at_rest.after.nodes_of("web"), ["beta"]);
//!
//! let standby = at_rest.then(&[Event::Standby { node: "beta".into(), on: true }])?;
//! assert_eq!(standby.end, End::Stable);
//! assert_eq!(standby.changes[0].to_string(), "move web from beta to alpha");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod assume;
mod changes;
mod events;
mod replay;
pub(crate) mod split;
mod steps;
pub(crate) mod times;

#[doc(hidden)]
pub mod infrastructure {
    pub use crate::cluster::presumed::members as cluster_nodes;
    pub use crate::model::infrastructure::*;
}

pub use crate::model::assumptions::Assumptions;
pub use crate::model::basis::{Basis, Condition, Topic};
pub use crate::model::impact::{Affected, Impact};
pub use crate::simulate::{Place, Places, TicketChange};
pub use changes::{Change, ChangeKind, Operation};
pub use events::Event;
#[doc(hidden)]
pub use replay::{Replay, replay};
#[doc(hidden)]
pub use {
    crate::simulate::attributes::{pending_dampening, recorded_attributes},
    steps::{Assessment, Execution, Options, unsettled},
};

use crate::cluster::Cluster;
use crate::cluster::input::generate;
use crate::cluster::presumed;
use crate::estimate;
use crate::explain::Record;
use crate::model::impact::Damage;
use crate::model::infrastructure::{Delay, Model};
use crate::simulate::{Ending, Run, Simulation, Working, WorkingError, read};
use crate::simulate::{attributes, faults};
use changes::Log;
use cib_model::{DateTime, Document};
use serde::Serialize;
use std::fmt;
use std::sync::{Arc, OnceLock};

/// The predicted actions and final state of a cluster, across all transitions until it is stable.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Forecast {
    /// The changes to resources, in order.
    pub changes: Vec<Change>,
    /// The calls of resource agents, in an order in which they can run. `cancel` and `delete` call no agent: they end
    /// a recurring operation, and erase a history.
    pub operations: Vec<Operation>,
    /// Nodes that are fenced, in order.
    pub fenced: Vec<String>,
    /// Whether the cluster reaches a stable state.
    pub end: End,
    /// The placement of resources at the start of the forecast.
    pub before: Places,
    /// The placement of resources at the end of the forecast.
    pub after: Places,
    /// The CIB before its configuration was replaced, if it was.
    #[serde(skip)]
    pub(crate) replaced: Option<Arc<Document>>,
    #[serde(skip)]
    pub(crate) basis: Basis,
    /// At the start of the forecast.
    #[serde(skip)]
    earlier: Damage,
    /// The other side of a network split, if either may win.
    #[serde(skip)]
    rival: Option<Arc<Forecast>>,
    /// The delay after which this side of a network split first fences a node of the other.
    #[serde(skip)]
    fencing_delay: Option<Delay>,
    /// Whether the other side could fence back at the same time.
    #[serde(skip)]
    may_race: bool,
    #[serde(skip)]
    execution: Arc<Execution>,
    #[serde(skip)]
    pub(crate) state: State,
    #[serde(skip)]
    record: OnceLock<Record>,
}

/// How a forecast ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[non_exhaustive]
pub enum End {
    /// The cluster is stable: the scheduler has no more actions.
    Stable,
    /// Required actions remain, but cannot be executed.
    Blocked {
        /// The blocked resource changes. Empty if only the fencing of a node is blocked.
        changes: Vec<Change>,
    },
    /// The same operations repeat for ever.
    Loop {
        /// The operations of one iteration of the loop.
        operations: Vec<Operation>,
    },
    /// The cluster was not yet stable when the [`Bounds`](crate::simulate::Bounds) were reached.
    Limit,
}

/// Why a forecast could not be computed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// An event or an assumption does not fit the cluster, such as one that names an unknown node.
    #[error("{0}")]
    Inapplicable(String),
    /// The CIB's status section is inconsistent.
    #[error(transparent)]
    Status(#[from] WorkingError),
}

/// A cluster from which a forecast can start.
#[derive(Debug, Clone)]
pub(crate) struct State {
    pub cib: Arc<Document>,
    pub now: DateTime,
    pub assumptions: Arc<Assumptions>,
    model: Arc<dyn Model>,
    /// The nodes on the other side of a network split.
    rivals: Vec<String>,
    /// Whether the placement comes from a simulated start, and not from a recorded status.
    pub is_presumed: bool,
    /// The remote nodes that have failed. The status may still show them as online.
    lost_remote_nodes: Vec<String>,
    damage: Damage,
    options: Options,
    /// The CIB with its index, of which each forecast from here takes a copy.
    start: OnceLock<Working>,
}

/// Simulates transitions until the cluster is stable. If the status section lists no nodes, all nodes are assumed to be
/// online.
///
/// `cib` must use the current schema. `cluster_policy::Simulation::settle` does the same with the real quorum and fencing.
///
/// # Errors
/// Fails if an assumption names an unknown node, resource or ticket.
pub fn settle(cib: &Document, now: DateTime, assumptions: &Assumptions) -> Result<Forecast, Error> {
    assume::validate(cib, now, assumptions)?;
    let (state, before) = State::new(cib, now, assumptions)?;
    state.forecast(before, &[], true)
}

/// Predicts what happens when the configuration of `proposed` replaces that of `current`.
///
/// The forecast includes actions that were already due in `current`. If `current` has no status, it is first run to its
/// stable state. The status of `proposed` is ignored. `cluster_policy::Simulation::plan` does the same with the real
/// quorum and fencing.
///
/// # Errors
/// Fails if an assumption names a node, resource or ticket that `proposed` does not have.
pub fn predict(
    current: &Document,
    proposed: &Document,
    now: DateTime,
    assumptions: &Assumptions,
) -> Result<Forecast, Error> {
    assume::validate(proposed, now, assumptions)?;
    let (mut state, mut before) = State::new(current, now, assumptions)?;
    if !presumed::has_status(current) {
        Forecast { state, after: before, .. } = state.forecast(before, &[], false)?;
    }
    let mut events = vec![Event::Configuration(Arc::new(proposed.clone()))];
    if !presumed::has_status(current) {
        let names = presumed::members(proposed).filter_map(|node| node.attribute("uname"));
        events.extend(names.map(|name| Event::NodeJoins(name.to_owned())));
    }
    state.forecast(before, &events, true)
}

impl Forecast {
    /// Applies `events` simultaneously to the final state of this forecast, and predicts the cluster's reaction.
    ///
    /// # Errors
    /// Fails if an event names an unknown node, resource or operation.
    pub fn then(&self, events: &[Event]) -> Result<Forecast, Error> {
        self.state.forecast(self.after.clone(), events, true)
    }

    /// As [`Forecast::then`], but faster, because changes get no deciding reasons.
    pub(crate) fn then_unexplained(&self, events: &[Event]) -> Result<Forecast, Error> {
        self.state.forecast(self.after.clone(), events, false)
    }

    /// The cluster's reaction once the clock has advanced to `now`.
    pub(crate) fn at(&self, now: DateTime, trace: bool) -> Result<Forecast, Error> {
        let model = estimate::model(&self.state.assumptions, self.cib(), now);
        State { now, model, start: OnceLock::new(), ..self.state.clone() }.forecast(
            self.after.clone(),
            &[],
            trace,
        )
    }

    /// The same, as a faster start for scenarios that keep the resources. `cluster` was read from its CIB.
    pub(crate) fn for_scenarios(&self, cluster: &Cluster<'_>) -> Forecast {
        let mut start = self.clone();
        if self.execution.ending == Ending::Stable {
            let working = Working::live(Arc::clone(&self.state.cib), self.state.now.epoch());
            start.state.start = OnceLock::from(working.with_folded_probes(cluster));
        }
        start
    }

    /// The number of transitions up to the last one that changes or calls anything.
    pub fn transitions(&self) -> usize {
        let changes = self.changes.iter().map(|it| it.transition + 1);
        changes.chain(self.operations.iter().map(|it| it.transition + 1)).max().unwrap_or(0)
    }

    /// Joins this forecast with one that starts from its final state.
    #[must_use]
    pub fn followed_by(self, mut next: Forecast) -> Forecast {
        let offset = self.transitions();
        next.changes.iter_mut().for_each(|it| it.transition += offset);
        next.operations.iter_mut().for_each(|it| it.transition += offset);
        next.changes.splice(..0, self.changes);
        next.operations.splice(..0, self.operations);
        next.fenced.splice(..0, self.fenced);
        next.basis.inherit(&self.basis);
        next.basis.damage.nodes.extend(self.basis.damage.nodes);
        next.basis.damage.killed.extend(self.basis.damage.killed);
        (next.earlier, next.rival) = (self.earlier, next.rival.or(self.rival));
        Arc::make_mut(&mut next.execution).prepend(Arc::unwrap_or_clone(self.execution));
        next.state.is_presumed = self.state.is_presumed;
        Forecast { before: self.before, replaced: self.replaced.or(next.replaced), ..next }
    }

    /// The CIB in the final state of the forecast.
    pub fn cib(&self) -> &Document {
        &self.state.cib
    }

    /// A one-sentence summary of the main reason for a resource's final placement; `None` if there is no such resource.
    pub fn reason(&self, resource: &str) -> Option<String> {
        let record = self.record.get_or_init(|| Record::of_document(self.cib(), self.state.now));
        record.reason(resource).map(str::to_owned)
    }
}

impl Assumptions {
    /// Fails if one names a node, resource or ticket that the CIB does not have.
    pub fn validate(&self, cib: &Document, now: DateTime) -> Result<(), Error> {
        assume::validate(cib, now, self)
    }
}

impl State {
    fn new(
        cib: &Document,
        now: DateTime,
        assumptions: &Assumptions,
    ) -> Result<(State, Places), Error> {
        let is_presumed = !presumed::has_status(cib);
        let mut working = Working::live(Arc::new(presumed::running(cib)), now.epoch());
        assume::apply(&mut working, now, assumptions)?;
        attributes::presume(&mut working, now, assumptions.presumes_agents(!is_presumed))?;
        let cib = working.into_document();
        let places = Places::of(&read(&cib, &generate(&cib), now));
        let model = estimate::model(assumptions, &cib, now);
        Ok((
            State {
                cib,
                now,
                assumptions: Arc::new(assumptions.clone()),
                model,
                rivals: Vec::new(),
                is_presumed,
                lost_remote_nodes: Vec::new(),
                damage: Damage::default(),
                options: Options::default(),
                start: OnceLock::new(),
            },
            places,
        ))
    }

    fn forecast(&self, before: Places, events: &[Event], trace: bool) -> Result<Forecast, Error> {
        let mut state = self.clone();
        let working = self
            .start
            .get_or_init(|| Working::live(Arc::clone(&self.cib), self.now.epoch()).indexed())
            .clone();
        let mut run = Run::new(working, self.now, Arc::clone(&self.model));
        run.lost_remote_nodes.clone_from(&self.lost_remote_nodes);
        run.membership.basis.damage.dead.clone_from(&self.damage.dead);
        for remote in &self.lost_remote_nodes {
            faults::refuse_connections(&mut run, remote)?;
        }
        let mut replaced = None;
        for event in events {
            events::apply(&mut run, self.now, event)?;
            if matches!(event, Event::Configuration(_)) {
                replaced = Some(Arc::clone(&self.cib));
                state.model = estimate::model(&self.assumptions, run.working.document(), self.now);
                run.membership.model = Arc::clone(&state.model);
            }
            if matches!(event, Event::Configuration(_) | Event::NodeJoins(_)) {
                assume::apply(&mut run.working, self.now, &self.assumptions)?;
            }
        }
        (run.membership.rivals, run.trace) = (self.rivals.clone(), trace);
        run.agents.replaced.clone_from(&replaced);
        state.lost_remote_nodes.clone_from(&run.lost_remote_nodes);
        let (mut log, mut graphs) = (Log::default(), Vec::new());
        let (simulation, membership) =
            run.finish(Ok(()), before, &self.options.bounds, &mut |turn| {
                log.add(&turn);
                graphs.extend(turn.transition.filter(|_| self.options.keeps_graphs));
            });
        let (fenced, end) = (simulation.fenced(), End::of(&simulation.ending, &log));
        let Simulation { before, after, cib, rounds, ending, skipped } = simulation;
        let Log { changes, operations, .. } = log;
        if state.model.is_outdated_by(&cib) {
            state.model = estimate::model(&self.assumptions, &cib, self.now);
        }
        let damage = membership.basis.damage.clone();
        let (state, record) =
            (State { cib, damage, start: OnceLock::new(), ..state }, OnceLock::new());
        Ok(Forecast {
            changes,
            operations,
            fenced,
            end,
            before,
            after,
            replaced,
            basis: membership.basis,
            earlier: self.damage.clone(),
            rival: None,
            fencing_delay: membership.fencing_delay,
            may_race: membership.may_race,
            execution: Arc::new(Execution { rounds, graphs, ending, skipped }),
            state,
            record,
        })
    }
}

impl End {
    fn of(ending: &Ending, log: &Log) -> End {
        match ending {
            Ending::Stable if log.waiting.is_empty() => End::Stable,
            Ending::Stable | Ending::Stuck | Ending::Invalid(_) => {
                End::Blocked { changes: log.waiting.clone() }
            }
            Ending::Loop { first, .. } => {
                let period = log.operations.iter().filter(|op| op.transition >= *first);
                End::Loop { operations: period.cloned().collect() }
            }
            Ending::TransitionBound(_) | Ending::ActionBound(_) => End::Limit,
        }
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fn listed<T: ToString>(items: &[T]) -> String {
            items.iter().map(T::to_string).collect::<Vec<_>>().join(", ")
        }
        match self {
            End::Stable => f.write_str("stable"),
            End::Blocked { changes } if changes.is_empty() => f.write_str("blocked"),
            End::Blocked { changes } => write!(f, "blocked: cannot {}", listed(changes)),
            End::Loop { operations } => write!(f, "repeats for ever: {}", listed(operations)),
            End::Limit => f.write_str("not stable within the simulation's limits"),
        }
    }
}
