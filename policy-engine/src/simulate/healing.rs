//! Executes the steps of self-healing in a simulation.
//!
//! A simulation cannot know that a fault has ended. So a start, stop, promotion or probe that has failed would fail
//! again, and a retry helps only where monitors have reached `migration-threshold`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cib_model::self_healing::Kind;
use cib_model::{DateTime, Document};

use super::working::Working;
use crate::healing::{Decision, INCIDENT, Memory, Moment, Occasion, Step, review};

/// Retries never end, so a simulation follows them only this far. By then a limit on fencing has expired.
const HORIZON: Duration = INCIDENT.saturating_add(Duration::from_secs(30));

pub(super) struct Healing {
    memory: Memory,
    start: DateTime,
    elapsed: Duration,
    /// The primitives that were being retried at the start, whose faults evidently last.
    broken: BTreeSet<String>,
}

impl Healing {
    pub fn new(cib: &Document, start: DateTime) -> Healing {
        let broken =
            Kind::Retry.read(cib).filter(|retry| retry.time.is_some()).map(|retry| retry.subject);
        Healing {
            memory: Memory::default(),
            start,
            elapsed: Duration::ZERO,
            broken: broken.collect(),
        }
    }

    pub fn before_scheduling(&mut self, working: &mut Working) {
        self.review(working, Occasion::BeforeScheduling);
    }

    /// Lets time pass in an idle cluster. Returns whether the scheduler's input has changed.
    pub fn wait(&mut self, working: &mut Working) -> bool {
        while self.elapsed <= HORIZON {
            let (has_changed, deadline) =
                self.review(working, Occasion::Routine { in_flight: &BTreeSet::new() });
            // Whatever is due within an incident is due at its end, so one jump saves all retries in between.
            self.elapsed = match deadline {
                Some(deadline) if deadline <= self.elapsed + crate::healing::CONTINUATION => {
                    deadline
                }
                Some(_) if !has_changed => self.elapsed + INCIDENT,
                _ => return has_changed,
            };
            if has_changed {
                return true;
            }
        }
        false
    }

    fn review(
        &mut self,
        working: &mut Working,
        occasion: Occasion<'_>,
    ) -> (bool, Option<Duration>) {
        let epoch = self.start.epoch().saturating_add_unsigned(self.elapsed.as_secs());
        let now = Moment { date: self.start.zone().at(epoch), elapsed: self.elapsed, occasion };
        let mut review = review(working.document(), now, &mut self.memory);
        let may_help = review.steps.iter().any(|step| {
            matches!(step, Step::Report(Decision::Retry { resource, .. }) if !self.broken.contains(resource))
        });
        review.steps.retain(|step| match step {
            Step::Record(kind, _) => *kind != Kind::Retry,
            Step::SetAttribute { name, .. } => may_help && name.contains("#monitor_"),
            _ => false,
        });
        if !review.steps.is_empty() {
            let mut cib = working.document().clone();
            review.steps.iter().for_each(|step| step.apply(&mut cib));
            *working = Working::live(Arc::new(cib), self.start.epoch());
        }
        (!review.steps.is_empty(), review.deadline)
    }
}
