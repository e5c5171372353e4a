//! A policy together with all that it was planned with, so that it can be planned again before a commit.

use std::cell::RefCell;
use std::time::Instant;

use cib_model::configuration::{OnConflict, Rendered, ValueSource};
use cib_model::{DateTime, Document};
use cluster_infrastructure::Environment;

use crate::retry::Retry;
use crate::target::Target;
use crate::{Context, Error, Policy};

#[derive(Debug, Clone)]
pub(crate) struct Proposal {
    pub policy: Policy,
    pub target: Target,
    pub environment: Environment,
    pub on_conflict: OnConflict,
    pub retry: Retry,
    secrets: Vec<(ValueSource, String)>,
    planned_at: (DateTime, Instant),
}

impl Proposal {
    /// Also returns the result of [`Proposal::render`].
    pub fn new(
        policy: &Policy,
        current: &Document,
        context: &Context<'_>,
    ) -> Result<(Proposal, Rendered), Error> {
        let secrets = RefCell::new(Vec::new());
        let lookup = |source: &ValueSource| {
            let known = context.known_secrets.iter().find(|(known, _)| known == source);
            let value = known
                .map_or_else(|| context.secret(source), |(_, value)| Ok(Some(value.clone())))?;
            secrets.borrow_mut().extend(value.clone().map(|value| (source.clone(), value)));
            Ok(value)
        };
        let target = Target::of_policy(&policy.configuration, Some(current))?;
        let rendered =
            target.render(&policy.configuration, Some(current), &lookup, context.on_conflict);
        let rendered = rendered.map_err(|error| policy.locate(error))?;
        let proposal = Proposal {
            policy: policy.clone(),
            target,
            environment: policy.environment_in(&rendered.cib, context)?,
            on_conflict: context.on_conflict,
            retry: match (context.cluster.is_some(), policy.is_rollback) {
                (false, _) => Retry::Never,
                (true, false) => Retry::Redefined,
                (true, true) => Retry::RedefinedOrDown,
            },
            secrets: secrets.into_inner(),
            planned_at: (context.now, Instant::now()),
        };
        Ok((proposal, rendered))
    }

    pub fn render(&self, current: &Document) -> Result<Rendered, Error> {
        let lookup = |source: &ValueSource| {
            Ok(self
                .secrets
                .iter()
                .find(|(known, _)| known == source)
                .map(|(_, value)| value.clone()))
        };
        Ok(self.target.render(
            &self.policy.configuration,
            Some(current),
            &lookup,
            self.on_conflict,
        )?)
    }

    /// A context with the inputs of this proposal, but without the agents' metadata.
    pub fn context(&self) -> Context<'_> {
        let mut context = Context::at(self.now()).on_conflict(self.on_conflict);
        context.known_secrets = &self.secrets;
        context
    }

    /// The context's time, advanced by the age of the plan.
    pub fn now(&self) -> DateTime {
        let (time, instant) = self.planned_at;
        time.zone().at(time.epoch().saturating_add_unsigned(instant.elapsed().as_secs()))
    }
}
