//! A cluster that is simulated offline, with the scheduler, fencer and quorum calculation of a real one.

#![allow(
    clippy::disallowed_methods,
    reason = "this module is the one way to the forecasts of policy-engine"
)]

mod conclusion;
mod edit;
mod facts;
#[cfg(feature = "input")]
mod files;
mod open;
mod prediction;

use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cib_model::configuration::Assumptions as Table;
use cib_model::settings::Settings;
use cib_model::{DateTime, Document};
use cluster_infrastructure::Environment;
use policy_engine::expect::{self, Checked, Expectation};
use policy_engine::forecast::{self, Assumptions, Basis, Event, Forecast, Options};
use policy_engine::lint::Suppression;
use policy_engine::simulate::Bounds;
use policy_engine::survey::{Survey, Surveyor};

use crate::{Context, Error, Plan, Policy, checks};
pub use conclusion::Conclusion;
pub use edit::Edit;
pub use facts::Facts;
pub use prediction::{Cause, Prediction, Verdict};

/// A cluster at one moment, which answers "what if?". No agent runs, and no cluster is contacted.
///
/// A question leaves the simulation unchanged, and returns a [`Prediction`]. [`Prediction::then`] continues from its end.
/// Questions start from the cluster at rest, which is the end of [`Simulation::settle`].
///
/// ```
/// use cluster_policy::{Cause, Edit, Simulation, Verdict};
///
/// let cluster = Simulation::parse(r#"
///     nodes = ["anna", "bert", "cleo"]
///     resource.power = { agent = "stonith:fence_apc", params.pcmk_host_list = "anna bert cleo" }
///     resource.web = { agent = "systemd:nginx", prefers = { bert = 10, cleo = 5 } }
/// "#)?;
/// assert_eq!(cluster.split(["bert"])?.fenced(), ["bert"]);
///
/// let drained = cluster.edit([Edit::standby("cleo")])?.then();
/// assert_eq!(drained.fail_node("bert")?.nodes_of("web"), ["anna"]);
/// assert_eq!(drained.fail_nodes(["bert", "cleo"])?.verdict(), Verdict::Fails(Cause::NoQuorum));
/// # Ok::<(), cluster_policy::Error>(())
/// ```
#[derive(Clone)]
pub struct Simulation {
    /// In the current schema.
    cib: Arc<Document>,
    now: DateTime,
    environment: Environment,
    table: Option<Table>,
    source: Source,
    has_perfect_fencing: bool,
    options: Options,
    /// What the steps that led here rest on.
    basis: Basis,
    notes: Vec<String>,
    rest: OnceLock<Result<Arc<Forecast>, forecast::Error>>,
}

/// What a plan compares a policy with.
#[derive(Clone)]
enum Source {
    /// Before the upgrade of its schema.
    Cib(Arc<Document>),
    Policy(Arc<Policy>),
}

/// Questions.
impl Simulation {
    /// Carries out the actions that are already due. Without a status, all nodes are up and everything has yet to start.
    ///
    /// # Errors
    /// Like every question, if the policy's assumptions name something that it does not have.
    pub fn settle(&self) -> Result<Prediction, Error> {
        self.settle_with(&[])
    }

    /// The same, while these events happen.
    ///
    /// # Errors
    /// If an event names an unknown node, resource or operation.
    pub fn settle_with(&self, events: &[Event]) -> Result<Prediction, Error> {
        Ok(self.prediction(self.recorded(self.options)?.step(events)?))
    }

    /// A cluster node or remote node fails, and stays down.
    ///
    /// # Errors
    /// If there is no such node, or it is not up.
    pub fn fail_node(&self, node: &str) -> Result<Prediction, Error> {
        self.fail_nodes([node])
    }

    /// Several nodes fail at the same time.
    ///
    /// # Errors
    /// If a node does not exist, or is not up.
    pub fn fail_nodes(
        &self,
        nodes: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<Prediction, Error> {
        let nodes = Vec::from_iter(nodes.into_iter().map(|node| node.as_ref().to_owned()));
        let prediction =
            self.inject(&Vec::from_iter(nodes.iter().cloned().map(Event::NodeFails)))?;
        match nodes.iter().find(|node| !prediction.forecast().before.up.contains(node)) {
            Some(node) => Err(forecast::Error::Inapplicable(format!("{node} is not up")).into()),
            None => Ok(prediction),
        }
    }

    /// These cluster nodes lose contact with the others. Both sides still reach the fence devices and the quorum device.
    /// The changes are those of the side that wins.
    ///
    /// # Errors
    /// If one of them is not a cluster node that is up, or a side would be empty.
    pub fn split(
        &self,
        cut_off: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<Prediction, Error> {
        let nodes = Vec::from_iter(cut_off);
        Ok(self
            .prediction(self.at_rest()?.split(&Vec::from_iter(nodes.iter().map(AsRef::as_ref)))?))
    }

    /// These events happen at the same time: a resource or an operation fails, a node joins or leaves, an attribute or
    /// a ticket changes. A node that joins has only the promotion scores that the policy assumes or an event sets.
    ///
    /// # Errors
    /// If an event names an unknown node, resource or operation.
    pub fn inject(&self, events: &[Event]) -> Result<Prediction, Error> {
        Ok(self.prediction(self.at_rest()?.step(events)?))
    }

    /// An administrator makes these changes in one commit. [`Simulation::plan`] predicts any other change.
    ///
    /// # Errors
    /// If an edit names something that is not configured, has an unknown name or an invalid value, or is overridden.
    pub fn edit(&self, edits: impl IntoIterator<Item = Edit>) -> Result<Prediction, Error> {
        self.inject(&edit::events(self.at_rest()?.cib(), self.now, edits)?)
    }

    /// Time passes: the cluster reacts to each change of a date rule, and failures expire. The UTC offset stays.
    ///
    /// # Errors
    /// If the date rules change more than 500 times.
    pub fn advance(&self, time: Duration) -> Result<Prediction, Error> {
        Ok(self.prediction(self.at_rest()?.advance(time)?))
    }

    /// Checks expectations as `verify` does, and returns one result for each.
    ///
    /// ```no_run
    /// use cluster_policy::policy_engine::expect::{Expectation, Failures};
    ///
    /// let cluster = cluster_policy::Simulation::open("cib.xml")?;
    /// assert!(cluster.check(&[Expectation::survives("web", Failures::Nodes(1))])?[0].holds());
    /// # Ok::<(), cluster_policy::Error>(())
    /// ```
    ///
    /// # Errors
    /// As [`Simulation::settle`].
    pub fn check(&self, expectations: &[Expectation]) -> Result<Vec<Checked>, Error> {
        self.check_with(expectations, &|_, _| {})
    }

    pub(crate) fn check_with(
        &self,
        expectations: &[Expectation],
        progress: &dyn Fn(usize, usize),
    ) -> Result<Vec<Checked>, Error> {
        Ok(expect::check(self.at_rest()?, expectations, progress))
    }

    /// Prepares every failure that `survey` selects, as the command of that name does. Run each of its
    /// [`scenarios`](Surveyor::scenarios) with [`Surveyor::run`], from any number of threads.
    ///
    /// ```no_run
    /// let surveyor = cluster_policy::Simulation::open("cib.xml")?.survey(&Default::default())?;
    /// for scenario in surveyor.scenarios() {
    ///     let (_, basis) = surveyor.run(scenario);
    ///     for service in &basis.affected {
    ///         println!("{scenario}: {}: {}", service.impact, service.reason);
    ///     }
    /// }
    /// # Ok::<(), cluster_policy::Error>(())
    /// ```
    ///
    /// # Errors
    /// As [`Simulation::settle`], or if there are more than 100,000 pairs of failures.
    pub fn survey(&self, survey: &Survey) -> Result<Surveyor, Error> {
        let cib = if self.table.is_some() { self.at_rest()?.cib() } else { &self.cib };
        let surveyor = Surveyor::prepare(cib, self.now, survey, &self.assumptions());
        match surveyor.too_many_pairs() {
            Some(error) => Err(Error::Unsupported(error.to_string())),
            None => Ok(surveyor.after(&self.basis)),
        }
    }

    /// What applying `policy` would do, as `plan --against` prints it.
    ///
    /// # Errors
    /// If the policy is invalid.
    pub fn plan(&self, policy: &Policy) -> Result<Plan, Error> {
        let context = self.context();
        match &self.source {
            Source::Cib(cib) => crate::plan(policy, cib, &context),
            Source::Policy(earlier) => {
                let mut earlier = Policy::clone(earlier);
                earlier.add_nodes_of(policy);
                crate::plan(policy, &earlier.before(policy, &context)?, &context)
            }
        }
    }
}

/// Settings and state.
impl Simulation {
    /// Starts at this time instead. The default is the time recorded in a scheduler input, or else the present.
    #[must_use]
    pub fn at(self, now: DateTime) -> Simulation {
        Simulation { now, rest: OnceLock::new(), ..self }
    }

    /// Accepts the loss of a resource (`service-down`), or states a fact that the input lacks (`unconfirmed`), as the
    /// option `--suppress` does. It does not apply to [`Simulation::plan`]; use [`Policy::suppress`] there.
    ///
    /// # Errors
    /// If the code is another one, or the subject is not a resource.
    pub fn suppress(mut self, code: &str, subject: &str) -> Result<Simulation, Error> {
        let entry = Suppression::new(code, subject).map_err(Error::Ineffective)?;
        if !entry.is_for_forecasts() {
            let text = format!("a simulation has no {code}; it knows service-down and unconfirmed");
            return Err(Error::Ineffective(text));
        }
        if let Some(mistake) = entry.mistake(&self.cib) {
            return Err(Error::Ineffective(mistake));
        }
        entry.add_to(Arc::make_mut(&mut self.cib));
        Ok(Simulation { rest: OnceLock::new(), ..self })
    }

    /// Lets all fencing succeed, to show the recovery that an unfenceable node would block.
    #[must_use]
    pub fn with_perfect_fencing(self) -> Simulation {
        Simulation { has_perfect_fencing: true, rest: OnceLock::new(), ..self }
    }

    /// Gives up a question after so many transitions or actions.
    #[must_use]
    pub fn with_bounds(self, bounds: Bounds) -> Simulation {
        self.with_options(|options| options.bounds = bounds)
    }

    /// Leaves the reasons of changes out, which is faster.
    #[must_use]
    pub fn without_reasons(self) -> Simulation {
        self.with_options(|options| options.omits_reasons = true)
    }

    /// Keeps the graph of each transition for [`Prediction::graphs`], which takes memory.
    #[must_use]
    pub fn with_graphs(self) -> Simulation {
        self.with_options(|options| options.keeps_graphs = true)
    }

    /// The simulated time.
    pub fn now(&self) -> DateTime {
        self.now
    }

    /// The CIB, in the current schema. It contains secrets unmasked.
    pub fn cib(&self) -> &Document {
        &self.cib
    }

    /// The cluster options, node attributes and resource settings that are in force.
    pub fn settings(&self) -> Settings<'_> {
        Settings::at(&self.cib, self.now)
    }

    /// Warnings about the input, such as a damaged member of a report, or a setting that its Pacemaker ignores.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// A context for [`verify`](crate::verify()) and [`plan`](crate::plan()), with this cluster's time and real votes.
    pub fn context<'c>(&self) -> Context<'c> {
        Context::at(self.now)
            .votes(self.environment.votes.clone().filter(|votes| !votes.are_assumed()))
    }

    pub(crate) fn assuming(self, table: Option<Table>) -> Simulation {
        Simulation { table, rest: OnceLock::new(), ..self }
    }

    fn with_options(mut self, change: impl FnOnce(&mut Options)) -> Simulation {
        change(&mut self.options);
        if let Some(Ok(rest)) = self.rest.get_mut() {
            *rest = Arc::new(Forecast::clone(rest).with_options(self.options));
        }
        self
    }

    fn assumptions(&self) -> Assumptions {
        let environment = self.environment.clone();
        let facts = if self.has_perfect_fencing {
            environment.with_perfect_fencing()
        } else {
            environment.assumptions()
        };
        checks::assumptions(self.table.as_ref(), facts)
    }

    fn recorded(&self, options: Options) -> Result<Forecast, forecast::Error> {
        Ok(forecast::unsettled(&self.cib, self.now, &self.assumptions())?
            .with_options(options)
            .resting_on(&self.basis))
    }

    pub(crate) fn at_rest(&self) -> Result<&Forecast, forecast::Error> {
        let rest = self.rest.get_or_init(|| {
            let recorded = self.recorded(Options { omits_reasons: true, ..Options::default() })?;
            Ok(Arc::new(recorded.step(&[])?.with_options(self.options)))
        });
        rest.as_deref().map_err(Clone::clone)
    }

    fn prediction(&self, forecast: Forecast) -> Prediction {
        let forecast = Arc::new(forecast);
        let (cib, now, basis) = forecast.final_state();
        let end = Simulation {
            source: Source::Cib(Arc::clone(&cib)),
            cib,
            now,
            basis: basis.clone(),
            // The status has its values by now, and an event may have deleted one.
            table: None,
            rest: OnceLock::from(Ok(Arc::clone(&forecast))),
            ..self.clone()
        };
        Prediction::new(forecast, end)
    }
}

/// Without the CIB, which has secrets.
impl fmt::Debug for Simulation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Simulation")
            .field("now", &self.now)
            .field("notes", &self.notes)
            .finish_non_exhaustive()
    }
}
