//! Executes the steps of self-healing in a simulation.
//!
//! A simulation cannot know that a fault has ended. It leaves out the retries of what is down at its beginning, or fails to
//! start in its course. A service that ran is retried once, and the result is open if its start has failed there before.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cib_model::records::{DeadLink, LinkBan, Record, Retry};
use cib_model::self_healing::has_default_threshold;
use cib_model::settings::Settings;
use cib_model::{DateTime, Document};

use super::places::Places;
use super::working::Working;
use crate::healing::{INCIDENT, Memory, Moment, Occasion, Step, apply, failure_attributes, review};

/// Retries never end, so a simulation follows them only this far. By then a limit on fencing has expired.
const HORIZON: Duration = INCIDENT.saturating_add(Duration::from_secs(30));

pub(super) struct Healing {
    memory: Memory,
    start: DateTime,
    elapsed: Duration,
    /// The primitives that were being retried at the start, whose faults evidently last.
    broken: BTreeSet<String>,
    /// The nodes and names of the fail counts for starts that failed earlier, with primitives that have run since.
    old_starts: BTreeSet<(String, String)>,
    /// The first of those primitives that was retried.
    pub assumed_start: Option<String>,
}

impl Healing {
    pub fn new(cib: &Document, start: DateTime) -> Healing {
        let broken = Retry::read(cib).filter(Retry::is_active).map(|retry| retry.primitive);
        Healing {
            memory: Memory::default(),
            start,
            elapsed: Duration::ZERO,
            broken: broken.collect(),
            old_starts: BTreeSet::new(),
            assumed_start: None,
        }
    }

    /// Takes note of the state before the first transition.
    pub fn begin(&mut self, cib: &Document, places: &Places) {
        let counts = failure_attributes(cib).filter(|count| {
            count.name.ends_with("#start_0")
                && !self.broken.contains(count.primitive)
                && !places.nodes_of(count.primitive).is_empty()
        });
        self.old_starts =
            counts.map(|count| (count.node.to_owned(), count.name.to_owned())).collect();
    }

    pub fn before_scheduling(&mut self, working: &mut Working) {
        if working.has_failed_stop() {
            self.review(working, Occasion::BeforeScheduling, &BTreeMap::new());
        }
    }

    /// The nodes and names of the fail counts whose removal could let something run, each with its primitive.
    fn curable(&self, cib: &Document, places: &Places) -> BTreeMap<(String, String), String> {
        let settings = LazyCell::new(|| Settings::at(cib, self.start));
        let counts = failure_attributes(cib)
            .map(|count| ((count.node.to_owned(), count.name.to_owned()), count.primitive));
        let curable = counts.filter(|(key, id)| match key.1.contains("#monitor_") {
            true => !self.broken.contains(*id) && !has_default_threshold(&settings, id),
            false => self.old_starts.contains(key) && places.nodes_of(id).is_empty(),
        });
        curable.map(|(key, id)| (key, id.to_owned())).collect()
    }

    /// Lets time pass in an idle cluster. Returns whether the scheduler's input has changed.
    pub fn wait(&mut self, working: &mut Working, places: &Places) -> bool {
        let has_failed_stop = working.has_failed_stop();
        let cib = working.document();
        let has_dead_links =
            DeadLink::read(cib).next().is_some() || LinkBan::read(cib).next().is_some();
        let curable = self.curable(cib, places);
        let may_change = has_dead_links || has_failed_stop || !curable.is_empty();
        while may_change && self.elapsed <= HORIZON {
            let (has_changed, deadline) =
                self.review(working, Occasion::Routine { in_flight: &BTreeSet::new() }, &curable);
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
        curable: &BTreeMap<(String, String), String>,
    ) -> (bool, Option<Duration>) {
        let epoch = self.start.epoch().saturating_add_unsigned(self.elapsed.as_secs());
        let now = Moment { date: self.start.zone().at(epoch), elapsed: self.elapsed, occasion };
        let mut review = review(working.document(), now, &mut self.memory);
        review.steps.retain(|step| match step {
            Step::Record(records) => records.tag != Retry::TAG,
            Step::SetAttribute { node, name, .. } => {
                let key = (node.clone(), name.clone());
                let Some(id) = curable.get(&key) else { return false };
                if self.old_starts.remove(&key) {
                    self.assumed_start.get_or_insert_with(|| id.clone());
                }
                true
            }
            _ => false,
        });
        if !review.steps.is_empty() {
            let mut cib = working.document().clone();
            apply(&review.steps, &mut cib);
            *working = Working::live(Arc::new(cib), self.start.epoch());
        }
        (!review.steps.is_empty(), review.deadline)
    }
}
