//! Repeats the adopted start of a clone instance with `notify`, as Pacemaker does. The post-notification was lost with
//! the start's transition, and the scheduler orders another only for an instance that it takes for stopped.

use std::collections::BTreeMap;

use cib_model::Document;
use policy_engine::transition::{GraphAction, Transition, TransitionKey};

use super::independence::{InFlight, Unfinished, Waiting};
use super::passes::precautions::with_followers;
use super::passes::redefined::subject;
use super::run::{base, task};
use crate::context::Context;
use crate::options::is_true;
use crate::task::Task;

#[derive(Default)]
pub(super) struct RepeatedStarts {
    due: BTreeMap<TransitionKey, GraphAction>,
    /// Those whose instances are stopped in the scheduler's last input.
    requested: Vec<TransitionKey>,
}

impl RepeatedStarts {
    /// The starts that are due after a transition: those whose resources still wait, and the newly adopted ones.
    pub fn after(
        mut self,
        transition: &Transition,
        in_flight: &InFlight,
        waiting: &Waiting<'_>,
    ) -> Self {
        self.due.retain(|_, start| base(start).and_then(|id| waiting.cause(id)).is_some());
        for Unfinished { action: start, adopted, .. } in &in_flight.actions {
            let notifies = |action: &GraphAction| {
                base(action) == base(start)
                    && action.attributes.get("CRM_meta_notify").is_some_and(is_true)
            };
            if let Some(key) = adopted.as_ref().filter(|_| task(start) == Task::Start)
                && transition.synapses().iter().any(|step| notifies(&step.action))
            {
                self.due.insert(key.clone(), start.clone());
            }
        }
        self
    }

    /// Shows the instances whose starts have succeeded as stopped in the scheduler's input.
    pub fn request(&mut self, cx: &Context, cib: &mut Document) {
        // New parameters need a restart, which the second start would hide.
        self.due.retain(|key, _| cx.handover.has_same_configuration(&key.uuid, key.transition));
        self.requested.clear();
        for key in self.due.keys() {
            let success = format!("0:0;{key}");
            let result =
                cib.elements().find(|op| op.attribute("transition-magic") == Some(&success));
            if let Some(result) = result.map(|entry| entry.id()) {
                cib.set_attribute(result, "operation", "stop");
                self.requested.push(key.clone());
            }
        }
    }

    /// The instances are running, so a transition is valid only if it starts them in place and stops nothing first.
    /// Drops the starts for which that does not hold, and returns true if there were any.
    pub fn drop_unsafe(&mut self, transition: &Transition) -> bool {
        if self.requested.is_empty() {
            return false;
        }
        let after_stops = with_followers(transition, |step| {
            step.action.resource.is_some()
                && matches!(task(&step.action), Task::Stop | Task::Demote)
        });
        let before = self.due.len();
        self.due.retain(|key, start| {
            let repeats = |action: &GraphAction| {
                task(action) == Task::Start
                    && subject(action) == subject(start)
                    && !after_stops.contains(&action.head.id)
            };
            !self.requested.contains(key)
                || transition.synapses().iter().any(|step| repeats(&step.action))
        });
        self.due.len() < before
    }
}
