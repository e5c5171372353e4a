//! The scheduler subsystem, which runs the policy engine on request. Each transition depends only on the CIB in its
//! request. Inputs can be saved for later analysis.

mod blocked_shutdown;
mod decisions;
pub mod inputs;
mod parting;

pub use policy_engine::transition::read as graph;

use std::time::Duration;

use cib_model::DateTime;
use cib_model::settings::{ClusterOption, Settings};
use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::{
    Body, Ending, Envelope, Now, Outputs, ReviewAnswer, ScheduleAnswer, ScheduleRequest,
    SharedTransition, Subsystem, SubsystemId, ToController, ToScheduler,
};
use policy_engine::transition::Transition;

use self::decisions::Decisions;
use self::inputs::{Input, Inputs, Series};

/// The scheduler subsystem of one node. See the [module](self).
pub struct Scheduler {
    transitions: u32,
    zone: cib_model::date::Zone,
    inputs: Option<Box<dyn Inputs>>,
    unsupported: fn(&cib_model::Document) -> Vec<String>,
    decisions: Decisions,
}

impl std::fmt::Debug for Scheduler {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Scheduler").field("transitions", &self.transitions).finish_non_exhaustive()
    }
}

impl Scheduler {
    /// Creates a scheduler that evaluates dates in the time zone `utc_offset`, in seconds east of UTC.
    pub fn new(utc_offset: i32) -> Scheduler {
        Scheduler {
            transitions: 0,
            zone: cib_model::date::Zone::Fixed(utc_offset),
            inputs: None,
            unsupported: |_| Vec::new(),
            decisions: Decisions::default(),
        }
    }

    /// Sets a time zone whose offset may change.
    #[must_use]
    pub fn with_zone(mut self, zone: cib_model::date::Zone) -> Self {
        self.zone = zone;
        self
    }

    /// Saves the scheduler's inputs to `inputs`.
    #[must_use]
    pub fn keeping(mut self, inputs: Box<dyn Inputs>) -> Scheduler {
        self.inputs = Some(inputs);
        self
    }

    /// Sets a function that finds unsupported features in the scheduler's input CIB. Each feature is logged once as a
    /// warning.
    #[must_use]
    pub fn warning_of(mut self, unsupported: fn(&cib_model::Document) -> Vec<String>) -> Scheduler {
        self.unsupported = unsupported;
        self
    }

    fn plan(&mut self, now: Now, request: ScheduleRequest) -> ScheduleAnswer {
        self.transitions = self.transitions.wrapping_add(1);
        let date = self.zone.at(now.epoch());
        let warnings = (self.unsupported)(&request.cib);
        let kept = self.inputs.is_some().then(|| request.cib.clone());
        let cib = request.cib.into_document();
        let (transition, series) =
            schedule(cib, date, self.transitions, &mut self.decisions, warnings);
        let input = kept.zip(self.inputs.as_mut()).and_then(|(cib, inputs)| {
            let limit = series_limit(&Settings::at(&cib, date), series);
            let idle = transition.as_ref().is_ok_and(|transition| transition.synapses().is_empty());
            inputs.keep(Input { cib, epoch: now.epoch(), series, limit, idle })
        });
        let transition = transition.map(SharedTransition::new);
        ScheduleAnswer { token: request.token, transition, input }
    }
}

/// How many inputs of a series are kept, as the cluster options say.
fn series_limit(settings: &Settings<'_>, series: Series) -> i64 {
    let limit = settings.options().number(match series {
        Series::Error => ClusterOption::PeErrorSeriesMax,
        Series::Warning => ClusterOption::PeWarnSeriesMax,
        Series::Input => ClusterOption::PeInputSeriesMax,
    });
    limit.unwrap_or_default().value().into()
}

fn schedule(
    mut cib: cib_model::Document,
    now: DateTime,
    number: u32,
    decisions: &mut Decisions,
    mut warnings: Vec<String>,
) -> (Result<Transition, String>, Series) {
    if let Err(error) = cib_model::schema::upgrade(&mut cib) {
        return (Err(error.to_string()), Series::Error);
    }
    let options =
        policy_engine::Options { transition_id: number, ..policy_engine::Options::live() };
    let plan = policy_engine::plan(&cib, now, &options);
    warnings.extend(blocked_shutdown::warnings(&cib, now, &plan));
    decisions.log(&plan, warnings);
    let series = match plan.worst() {
        Some(policy_engine::Level::Error) => Series::Error,
        Some(policy_engine::Level::Warning) => Series::Warning,
        _ => Series::Input,
    };
    let mut transition = parting::with_last_probes(plan.transition, &cib, now);
    drop_orderings_if_planted(&mut transition);
    (Ok(transition), series)
}

fn drop_orderings_if_planted(transition: &mut Transition) {
    let mistakes = [
        (Mutation::StartBeforeStop, "start", &["stop"][..]),
        (Mutation::PromoteBeforeDemote, "promote", &["demote", "demoted", "stop", "stopped"]),
        (Mutation::StartBeforeFencing, "stop", &["stonith"]),
        (Mutation::StartBeforeFencing, "start", &["stonith"]),
    ];
    for (_, then, firsts) in mistakes.into_iter().filter(|(mistake, ..)| planted(*mistake)) {
        for step in transition.synapses_mut() {
            if &*step.action.head.operation == then {
                step.inputs.retain(|input| !firsts.contains(&&*input.operation));
            }
        }
    }
}

impl Subsystem for Scheduler {
    fn id(&self) -> SubsystemId {
        SubsystemId::Scheduler
    }

    fn start(&mut self, _: Now, _: &mut Outputs) {}

    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        match envelope.body {
            Body::ScheduleRequest(request) => {
                let answer = self.plan(now, request);
                out.reply(envelope.from, answer);
            }
            Body::ToScheduler(ToScheduler::Review(mut request)) => {
                let mut memory = std::mem::take(&mut request.memory);
                let moment = request.moment(self.zone.at(now.epoch()));
                let review = policy_engine::healing::review(&request.cib, moment, &mut memory);
                let answer = ReviewAnswer { token: request.token, review, memory };
                out.reply(envelope.from, ToController::Reviewed(Box::new(answer)));
            }
            Body::Stop => out.end(Ending::Done),
            _ => {}
        }
    }

    fn handle_timeout(&mut self, _: Now, _: &mut Outputs) {}

    fn poll_timeout(&self) -> Option<Duration> {
        None
    }
}
