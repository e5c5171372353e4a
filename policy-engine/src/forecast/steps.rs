//! The steps from which `cluster_policy::Simulation` is built.

use super::{
    Assumptions, Basis, Condition, End, Error, Event, Forecast, State, Topic, assume, attributes,
    split, times,
};
use crate::cluster::input::generate;
use crate::lint::{Code, Suppression};
use crate::model::basis::{LOST_NODE_IS_OFF, OPERATIONS_SUCCEED};
use crate::simulate::membership::{has_quorum, members};
use crate::simulate::{Bounds, Ending, Round, read};
use crate::survey::idle;
use crate::survey::judge::{Course, Judgement};
use crate::survey::replication::Replication;
use crate::survey::services::Services;
use crate::transition::Transition;
use cib_model::{DateTime, Document};
use std::sync::Arc;
use std::time::Duration;

/// How a step is calculated.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    /// For each step.
    pub bounds: Bounds,
    /// Whether [`Execution::graphs`] is filled.
    pub keeps_graphs: bool,
    /// Changes get no reasons, which is faster.
    pub omits_reasons: bool,
}

/// The transitions of a step.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Execution {
    /// Their summaries and executed actions.
    pub rounds: Vec<Round>,
    /// One for each round.
    pub graphs: Vec<Transition>,
    /// Why there were no more.
    pub ending: Ending,
    /// What could not be recorded or executed.
    pub skipped: Vec<String>,
}

impl Execution {
    pub(super) fn prepend(&mut self, earlier: Execution) {
        self.rounds.splice(..0, earlier.rounds);
        self.graphs.splice(..0, earlier.graphs);
        self.skipped.splice(..0, earlier.skipped);
    }
}

/// What a step means for the services.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Assessment {
    /// With what it assumes about agents, and the result for each service.
    pub basis: Basis,
    /// As in a survey's outcome.
    pub lost: Vec<String>,
    /// As in a survey's outcome.
    pub unpromoted: Vec<String>,
    /// The other services that should run or be promoted, and are not.
    pub idle: Vec<String>,
}

/// The cluster as it is recorded, as a forecast in which nothing has happened yet.
pub fn unsettled(
    cib: &Document,
    now: DateTime,
    assumptions: &Assumptions,
) -> Result<Forecast, Error> {
    assume::validate(cib, now, assumptions)?;
    let (state, places) = State::new(cib, now, assumptions)?;
    let (changes, operations, fenced, basis, record, rounds, graphs, skipped) = Default::default();
    Ok(Forecast {
        changes,
        operations,
        fenced,
        end: End::Stable,
        before: places.clone(),
        after: places,
        replaced: None,
        basis,
        earlier: Default::default(),
        rival: None,
        fencing_delay: None,
        may_race: false,
        execution: Arc::new(Execution { rounds, graphs, ending: Ending::Stable, skipped }),
        state,
        record,
    })
}

impl Forecast {
    /// Sets the options for the steps that follow.
    #[must_use]
    pub fn with_options(mut self, options: Options) -> Forecast {
        self.state.options = options;
        self
    }

    /// As [`Forecast::then`], and the result rests on all that this forecast rests on.
    pub fn step(&self, events: &[Event]) -> Result<Forecast, Error> {
        Ok(self
            .state
            .forecast(self.after.clone(), events, !self.state.options.omits_reasons)?
            .resting_on(&self.basis))
    }

    /// The step in which these cluster nodes lose contact with the others.
    pub fn split(&self, cut_off: &[&str]) -> Result<Forecast, Error> {
        let generated = generate(self.cib());
        let (cluster, members) =
            (read(self.cib(), &generated, self.state.now), members(self.cib()));
        if let Some(name) =
            cut_off.iter().find(|name| !members.iter().any(|member| member == *name))
        {
            return Err(Error::Inapplicable(match cluster.find_node(None, Some(name)) {
                Some(_) => format!("{name} is not a cluster node that is up"),
                None => cluster.no_such_node(name),
            }));
        }
        if cut_off.is_empty() || members.iter().all(|member| cut_off.contains(&member.as_str())) {
            return Err(Error::Inapplicable("a split needs a node on each side".to_owned()));
        }
        let mut winner =
            split::forecast(self, &cluster, cut_off, !self.state.options.omits_reasons)?;
        winner.state.rivals.retain(|rival| !winner.fenced.contains(rival));
        Ok(winner.resting_on(&self.basis))
    }

    /// The step in which time passes, with a scheduler run whenever a date rule changes.
    pub fn advance(&self, time: Duration) -> Result<Forecast, Error> {
        let too_far = |_| Error::Inapplicable("the clock advances by at most 136 years".to_owned());
        let (now, span) =
            (self.state.now, i64::from(u32::try_from(time.as_secs()).map_err(too_far)?));
        let mut times = times::changes(self.cib(), now, span).map_err(Error::Inapplicable)?;
        times.push(now.zone().at(now.epoch() + span));
        let trace = !self.state.options.omits_reasons;
        let mut all = self.at(times[0], trace)?;
        for time in &times[1..] {
            let next = all.at(*time, trace)?;
            all = all.followed_by(next);
        }
        Ok(all.resting_on(&self.basis))
    }

    /// Adds the assumptions of the forecast that this one continues.
    #[must_use]
    pub fn resting_on(mut self, earlier: &Basis) -> Forecast {
        self.basis.inherit(earlier);
        let reason = self.basis.quorum_lost.take().or_else(|| earlier.quorum_lost.clone());
        self.basis.quorum_lost = reason.filter(|_| !self.has_quorum());
        self
    }

    /// Whether the cluster has quorum in the end.
    pub fn has_quorum(&self) -> bool {
        has_quorum(self.cib())
    }

    /// The final CIB and its time, and what quorum and fencing rest on.
    pub fn final_state(&self) -> (Arc<Document>, DateTime, &Basis) {
        (Arc::clone(&self.state.cib), self.state.now, &self.basis)
    }

    /// How the transitions were executed.
    pub fn execution(&self) -> &Execution {
        &self.execution
    }

    /// Each resource whose primary is left without the replicas that its commits need, or moves and thereby ends
    /// something, with a clause that says so.
    pub fn replication_losses(&self) -> Vec<(String, String)> {
        Replication::read(self.cib()).losses(&self.before, &self.after)
    }

    /// What has become of each service.
    pub fn assess(&self) -> Assessment {
        let generated = generate(self.cib());
        let cluster = read(self.cib(), &generated, self.state.now).with_constraints();
        let services = Services::of(&cluster);
        let failed = Vec::from_iter(self.state.lost_remote_nodes.iter().map(String::as_str));
        let Judgement { affected, lost, unpromoted, pinned } = self.judge(&services, true);
        let idle = idle::all(&cluster, &services, &idle::working(&self.after, &self.basis.damage));
        let counted = idle
            .into_iter()
            .filter(|it| !it.instances.iter().any(|name| services.is_accepted(name)));
        let mut idle = Vec::from_iter(counted.map(|idle| idle.resource));
        idle.retain(|id| {
            !(services.is_fence_device(id)
                || failed.contains(&id.as_str())
                || lost.contains(id)
                || unpromoted.contains(id))
        });
        let mut basis = Basis { pinned, affected, ..self.basis.clone() };
        attributes::dependencies(&cluster)
            .into_iter()
            .for_each(|(_, condition)| basis.add(condition));
        basis.add(Condition::assumed(Topic::Agent, OPERATIONS_SUCCEED));
        if cluster.options.is_unprotected() {
            basis.add(Condition::assumed(Topic::Fencing, LOST_NODE_IS_OFF));
        }
        basis.confirm(&Suppression::subjects(self.cib(), Code::Unconfirmed));
        Assessment { basis, lost, unpromoted, idle }
    }

    pub(crate) fn judge(&self, services: &Services, explain: bool) -> Judgement {
        let Forecast { before, earlier, after, basis, execution, .. } = self;
        let (rounds, ending) = (&execution.rounds, &execution.ending);
        let end = explain.then_some((self.cib(), self.state.now));
        let own = services.judge(&Course { before, earlier, rounds, ending, after, basis, end });
        match &self.rival {
            Some(rival) => own.or_worse(rival.judge(services, explain)),
            None => own,
        }
    }
}
