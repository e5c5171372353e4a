//! Recovers tasks while a transition waits for fencing. No other transition may begin then, but tasks need no fencing.

use std::collections::BTreeSet;
use std::sync::Arc;

use cib_model::Document;
use cib_text::rust;
use cluster_messages::SharedDocument;
use cluster_types::log;
use policy_engine::StartRules;
use policy_engine::transition::{ActionKind, GraphAction, Transition};

use super::passes::{self, InputFacts};
use super::run::{Run, task};
use super::stage::Stage;
use super::{Leader, projection};
use crate::context::Context;
use crate::task::Task;

#[derive(Default)]
pub(super) struct Tasks {
    pub are_configured: bool,
    /// Whether the last calculation began beside fencing, and so is only for tasks.
    pub is_planning: bool,
}

pub(super) fn is_of_task(action: &GraphAction) -> bool {
    action.resource.as_ref().is_some_and(|it| it.provider.as_deref() == Some(rust::TASK))
}

/// The actions of tasks that wait for no action of anything else.
fn task_part(transition: Transition) -> Transition {
    let is_kept = |action: &GraphAction| match action.head.kind {
        ActionKind::Pseudo => !matches!(task(action), Task::Fence | Task::Maintain),
        kind => kind == ActionKind::Resource && is_of_task(action),
    };
    let mut dropped = BTreeSet::new();
    loop {
        let count = dropped.len();
        for step in transition.synapses() {
            if !is_kept(&step.action) || step.inputs.iter().any(|input| dropped.contains(&input.id))
            {
                dropped.insert(step.action.head.id);
            }
        }
        if dropped.len() == count {
            return passes::without(transition, |number| dropped.contains(&number));
        }
    }
}

impl Leader {
    /// Whether a new transition is due, and nothing but fencing keeps it from acting on tasks.
    pub(super) fn may_plan_tasks(&self) -> bool {
        let only_fences = |run: &Run| {
            !run.is_over()
                && run.is_aborted()
                && run.is_fencing()
                && run.executor.in_flight().all(|it| task(it) == Task::Fence)
        };
        let has_task =
            |run: &Run| run.executor.in_flight().chain(run.executor.upcoming()).any(is_of_task);
        self.tasks.are_configured
            && self.run.as_ref().is_some_and(only_fences)
            && !self.failover.overtaken.iter().any(has_task)
    }

    /// After an edit, tasks wait too: a new one may replace a resource that has yet to stop.
    pub(super) fn plan_tasks(&mut self, cx: &mut Context, mut cib: Document) {
        let rules = self.start_rules(cx, &cib);
        if !self
            .run
            .as_ref()
            .is_some_and(|run| cx.handover.has_same_configuration(&cx.uuid, run.id))
        {
            return self.enter(cx, Stage::Executing);
        }
        cx.project();
        projection::apply(cx, &mut cib);
        self.calculate(cx, SharedDocument::new(cib), rules, InputFacts::default());
    }

    pub(super) fn run_tasks(
        &mut self,
        cx: &mut Context,
        transition: Transition,
        source: Option<String>,
        rules: Arc<StartRules>,
    ) {
        let mut part = task_part(transition);
        if self.may_plan_tasks() && part.synapses().iter().any(|step| is_of_task(&step.action)) {
            passes::renumber(cx, &mut part);
            let mut run = Run::new(part, source);
            log::info!(
                "controller: transition {} acts on tasks without waiting for fencing",
                run.id
            );
            cx.handover.scheduled(&cx.uuid, run.id);
            run.rules = Some((rules, cx.is_quorate()));
            self.failover.overtaken.push(run);
        }
        // The aborted transition asks for the next whole one when it ends.
        self.enter(cx, Stage::Executing);
    }
}
