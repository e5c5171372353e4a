//! Replays a recorded series of scheduler inputs, one transition at a time.

use crate::board::Seen;
use crate::picture::Picture;
use cib_model::{DateTime, Document};
use cluster_infrastructure::Environment;
use cluster_policy::post_mortem::{Item, State, Transition};
use cluster_policy::target::Target;
use cluster_policy::{Facts, Simulation};
use policy_engine::report::summary::Summary;
use policy_engine::simulate::Bounds;
use serde::Serialize;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

/// Inputs that stay parsed: the one that is shown and its neighbours.
const KEPT: usize = 3;
/// Lines of news for one transition.
const MOST_NEWS: usize = 30;

/// One recorded scheduler input, from which one transition was calculated.
#[derive(Debug, Clone, Serialize)]
pub struct Input {
    /// The path of the scheduler input file, relative to the report or directory that contains it.
    pub name: String,
    /// When the transition was calculated; rules and expiries are evaluated for this time.
    #[serde(serialize_with = "as_text")]
    pub time: DateTime,
}

fn as_text<S: serde::Serializer>(time: &DateTime, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(time)
}

/// The causes and the outcome of one transition.
#[derive(Debug, Clone, Serialize)]
pub struct Step {
    /// Descriptions of how this transition's scheduler input differs from the previous one, in nodes, quorum, failures,
    /// attributes and configuration.
    pub news: Vec<String>,
    /// The decisions, with the reasons that `history` gives.
    decisions: Vec<Item>,
    /// The predicted cluster state after the transition, if every action succeeds.
    pub after: Picture,
}

type Load = Box<dyn Fn(usize) -> Result<Document, String> + Send + Sync>;

/// A recorded series of scheduler inputs, one per transition, for replay in the web UI. Each input is loaded on demand.
pub struct Incident {
    inputs: Vec<Input>,
    load: Load,
    environment: Environment,
    kept: Mutex<VecDeque<(usize, Arc<Seen>)>>,
}

impl std::fmt::Debug for Incident {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Incident").finish_non_exhaustive()
    }
}

impl Incident {
    /// Creates an incident from scheduler `inputs` in chronological order. `load` returns the CIB of the input at an
    /// index, upgraded to the current schema, or an error message.
    pub fn new(
        inputs: Vec<Input>,
        load: impl Fn(usize) -> Result<Document, String> + Send + Sync + 'static,
    ) -> Incident {
        Incident {
            inputs,
            load: Box::new(load),
            environment: Environment::default(),
            kept: Mutex::default(),
        }
    }

    /// Sets the votes and the watchdogs that forecasts assume.
    #[must_use]
    pub fn with_environment(self, environment: Environment) -> Incident {
        Incident { environment, ..self }
    }

    /// All scheduler inputs of the incident, in chronological order.
    pub fn inputs(&self) -> &[Input] {
        &self.inputs
    }

    /// The cluster snapshot in the input at `index`.
    ///
    /// # Errors
    /// When there is no such input, or it cannot be read.
    pub fn seen(&self, index: usize) -> Result<Arc<Seen>, String> {
        let input = self.inputs.get(index).ok_or("there is no such transition")?;
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, seen)) = kept.iter().find(|(known, _)| *known == index) {
            return Ok(Arc::clone(seen));
        }
        let cib = (self.load)(index).map_err(|reason| format!("{}: {reason}", input.name))?;
        let seen = Arc::new(Seen::new(index as u64 + 1, cib, input.time, self.environment.clone()));
        kept.push_front((index, Arc::clone(&seen)));
        kept.truncate(KEPT);
        Ok(seen)
    }

    /// The transition that is planned for the input at an index.
    ///
    /// # Errors
    /// As [`Incident::seen`].
    pub fn step(&self, index: usize) -> Result<Step, String> {
        let before = index.checked_sub(1).map(|before| self.seen(before));
        let seen = self.seen(index)?;
        let state = |seen: &Seen| {
            let mut cib = seen.cib.clone();
            Target::of(&cib).restrict(&mut cib);
            State::new(cib, seen.now)
        };
        let previous = before.iter().flatten().next().map(|it| state(it));
        let is_native = Target::of(&seen.cib).pacemaker().is_none();
        let Transition { changes, decisions, .. } =
            Transition::new(previous.as_ref(), &state(&seen), is_native);
        let mut news = match before {
            Some(Ok(_)) => changes.into_iter().map(|item| item.text).collect(),
            Some(Err(_)) => vec!["unknown: failed to read the previous scheduler input".to_owned()],
            None => Vec::new(),
        };
        if news.len() > MOST_NEWS {
            let more = news.split_off(MOST_NEWS).len();
            news.push(format!("and {more} more"));
        }
        let cluster = Simulation::new(seen.cib.clone(), seen.now, Facts::default())
            .with_perfect_fencing()
            .without_reasons()
            .with_bounds(Bounds { transitions: 1, ..Bounds::default() });
        let end = cluster.settle().map_err(|error| error.to_string())?.then();
        Ok(Step {
            news,
            decisions,
            after: Picture::before(end.cib(), seen.now, Summary::default()),
        })
    }
}
