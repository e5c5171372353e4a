//! Integration tests that share one executable, which builds and runs faster than several.

mod advice;
mod answers;
mod damaged;
mod explain;
mod healing;
mod layers;
mod policy;
mod properties;
mod random;
mod recorded;
mod settings;
mod small_clusters;

use cib_model::{DateTime, Document};
use policy_engine::forecast::{self, Assumptions, Forecast, unsettled};
use policy_engine::simulate::{Bounds, Event};

/// Injects the events, and runs transitions until the cluster is stable or a bound is reached.
fn simulate(
    cib: &Document,
    events: &[Event],
    now: DateTime,
    bounds: Bounds,
) -> Result<Forecast, forecast::Error> {
    let options = forecast::Options { bounds, omits_reasons: true, ..Default::default() };
    let events = Vec::from_iter(events.iter().cloned().map(forecast::Event::Injected));
    unsettled(cib, now, &Assumptions::default())?.with_options(options).step(&events)
}
